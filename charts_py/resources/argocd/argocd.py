"""The files under `argocd/`: how the tree reaches the clusters.

Per part, one file is applied by hand, once: `novacron-<part>.yaml` with the root Application and its project.
The root delivers everything that changes with the fleet (the regions' project, one ApplicationSet per
environment or one Application per region), so a new region or kind needs a merge and no kubectl.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.environment import Environment
from charts_py.resources.admission import match_writes, validating_policy
from charts_py.resources.argocd import add_ons as argocd_add_ons
from charts_py.resources.argocd import rollout as argocd_rollout
from charts_py.resources.argocd.applications import (
    application_set,
    creates_namespace,
    region_application,
    rollout_applications,
    rolls_out,
    root_application,
)
from charts_py.resources.argocd.projects import (
    API_VERSION,
    COMPONENT,
    Destination,
    fleet_project,
    region_project,
    rollout_project,
)

LayerObjects = Mapping[tuple[str, str, str], Collection[ObjectId]]
"""What the tree holds, by (environment, region, part)."""

Files = dict[str, list[Manifest]]
"""Objects by file, relative to `argocd/`."""


def files(environments: Sequence[Environment], layer_objects: LayerObjects) -> Files:
    """Every file under `argocd/` for these environments.

    Parts that a region doesn't hold get no Application. UserError if environments on one hub
    differ in what a hub has only once.
    """
    result: Files = {}
    hub = [environment for environment in environments if environment.argocd.mode == "hub"]
    if hub:
        argocd = _shared_settings(hub)
        for layer in names.ALL_PARTS:
            result |= _hub_files(layer, argocd, hub, layer_objects)
        regions = [region for environment in hub for region in environment.regions]
        result |= _add_on_files(
            argocd,
            "applicationsets/add-ons",
            names.argocd_application(names.ADD_ONS),
            [(Destination.named(region.cluster), region) for region in regions],
        )
    for environment in environments:
        if environment.argocd.mode == "per-cluster":
            for region in environment.regions:
                for layer in names.ALL_PARTS:
                    result |= _cluster_files(layer, environment.argocd, region, layer_objects)
                root = f"{region.path}/{names.argocd_application(names.ADD_ONS)}"
                targets = [(Destination.in_cluster(), region)]
                result |= _add_on_files(environment.argocd, f"{region.path}/add-ons", root, targets)
    if result:
        namespaces = sorted({each.argocd.namespace for each in environments if each.argocd.mode != "none"})
        in_order = any(
            rolls_out(each.argocd, each.regions) or any(region.add_ons for region in each.regions)
            for each in environments
        )
        result[SETTINGS_FILE] = [health_config_map(namespace, in_order=in_order) for namespace in namespaces]
        layers = (
            names.ALL_PARTS if any(layer == names.APP_PART for _, _, layer in layer_objects) else names.PARTS
        )
        result[GUARD_FILE] = [
            each for namespace in namespaces for each in single_fleet_policy(namespace, layers)
        ]
    return result


def jsonnet_programs(argocd_files: Mapping[str, Sequence[Manifest]]) -> dict[str, str]:
    """Those of the files under `argocd/` that Argo CD runs, and that make their objects."""
    return {
        path: argocd_rollout.to_jsonnet(objects)
        for path, objects in argocd_files.items()
        if path.endswith(".jsonnet")
    }


def _hub_files(
    layer: str, argocd: ArgoCd, environments: Sequence[Environment], layer_objects: LayerObjects
) -> Files:
    directory = f"applicationsets/{layer}"
    regions_by_env = {
        e.name: [r for r in e.regions if _layer_objects(r, layer, layer_objects)] for e in environments
    }
    objects = [
        (Destination.named(region.cluster_of(layer)), obj)
        for regions in regions_by_env.values()
        for region in regions
        for obj in _layer_objects(region, layer, layer_objects)
    ]
    if not objects:
        return {}
    result = _root_files(
        layer, argocd, directory, ("AppProject", "ApplicationSet"), names.argocd_application(layer)
    )
    namespaces = {
        name: _destination_namespace(
            layer, [obj for region in regions for obj in _layer_objects(region, layer, layer_objects)]
        )
        for name, regions in regions_by_env.items()
        if regions
    }
    targets = [
        (Destination.named(region.cluster_of(layer)), namespace)
        for name, namespace in namespaces.items()
        for region in regions_by_env[name]
    ]
    result |= _project_file(
        directory, argocd, region_project(layer, argocd, _synced_objects(layer, objects), targets)
    )
    for environment in environments:
        regions, env_argocd = regions_by_env[environment.name], environment.argocd
        if not regions:
            continue
        namespace = namespaces[environment.name]
        result[f"{directory}/{environment.name}.yaml"] = [
            application_set(layer, env_argocd, regions, namespace)
        ]
        if rolls_out(env_argocd, regions):
            result |= _project_file(directory, argocd, rollout_project(layer, argocd))
            program = f"{argocd_rollout.directory(environment.name, layer)}/{argocd_rollout.FILE}"
            result[program] = rollout_applications(layer, env_argocd, regions, namespace)
    return result


def _cluster_files(layer: str, argocd: ArgoCd, region: Region, layer_objects: LayerObjects) -> Files:
    objects = _layer_objects(region, layer, layer_objects)
    if not objects:
        return {}
    directory = f"{region.path}/{layer}"
    application = names.region_application(region.environment, region.name, layer)
    root = f"{region.path}/{names.argocd_application(layer)}"
    result = _root_files(layer, argocd, directory, ("AppProject", "Application"), root)
    local_objects = [(Destination.in_cluster(), obj) for obj in objects]
    target = (Destination.in_cluster(), _destination_namespace(layer, objects))
    result |= _project_file(
        directory, argocd, region_project(layer, argocd, _synced_objects(layer, local_objects), [target])
    )
    result[f"{directory}/{application}.yaml"] = [region_application(layer, argocd, region, *target)]
    return result


def _add_on_files(
    argocd: ArgoCd, directory: str, root: str, regions: Sequence[tuple[Destination, Region]]
) -> Files:
    applications = {
        f"{directory}/{region.environment}/{region.name}.yaml": argocd_add_ons.applications(
            region, argocd, destination
        )
        for destination, region in regions
    }
    non_empty = {path: entries for path, entries in applications.items() if entries}
    if not non_empty:
        return {}
    entries = _root_files(names.ADD_ONS, argocd, directory, ("AppProject", "Application"), root)
    return (
        entries | _project_file(directory, argocd, argocd_add_ons.charts_project(argocd, regions)) | non_empty
    )


def _root_files(layer: str, argocd: ArgoCd, directory: str, kinds: tuple[str, ...], root: str) -> Files:
    if argocd.repo_url is None:
        raise UserError("argocd.repoURL is missing: set it to the Git repository that contains generated/")
    projects = [fleet_project(layer, argocd, kinds)] if argocd.project is None else []
    return {f"{root}.yaml": [*projects, root_application(layer, argocd, f"argocd/{directory}")]}


def _project_file(directory: str, argocd: ArgoCd, project: Manifest) -> Files:
    """The file of a project, unless people have one of their own."""
    if argocd.project is not None:
        return {}
    # `_` can't occur in an environment's name, so this never meets an environment's file.
    name = f"AppProject.argoproj.io_{argocd.namespace}_{project['metadata']['name']}.yaml"
    return {f"{directory}/{name}": [project]}


def _layer_objects(region: Region, layer: str, layer_objects: LayerObjects) -> Collection[ObjectId]:
    return layer_objects.get((region.environment, region.name, layer), ())


def _synced_objects(
    layer: str, objects: Sequence[tuple[Destination, ObjectId]]
) -> list[tuple[Destination, ObjectId]]:
    """What the Applications of a part write: what it holds, and its namespace where that is gone."""
    if not creates_namespace(layer):
        return list(objects)
    namespace = _destination_namespace(layer, [obj for _, obj in objects])
    return [*objects, (objects[0][0], ObjectId(group="", kind="Namespace", namespace="", name=namespace))]


def _destination_namespace(layer: str, objects: Collection[ObjectId]) -> str:
    """A namespace for the Application's destination: Argo CD wants one that the project allows."""
    namespaces = {obj.namespace for obj in objects if obj.namespace}
    if not namespaces and layer == names.APP_PART:
        return "default"  # The user's charts may hold only cluster-scoped objects.
    if not namespaces:
        raise UserError(
            f"the {layer} layer has no namespaced object, so its Application has no destination namespace"
        )
    return names.NAMESPACE if names.NAMESPACE in namespaces else min(namespaces)


def _shared_settings(environments: Sequence[Environment]) -> ArgoCd:
    """The delivery settings that the environments of a hub have in common."""
    first = environments[0]
    for other in environments[1:]:
        for key, first_value, other_value in (
            ("repoURL", first.argocd.repo_url, other.argocd.repo_url),
            ("revision", first.argocd.revision, other.argocd.revision),
            ("folder", first.argocd.folder, other.argocd.folder),
            ("namespace", first.argocd.namespace, other.argocd.namespace),
            ("project", first.argocd.project, other.argocd.project),
        ):
            if first_value != other_value:
                raise UserError(
                    f"argocd.{key} is {first_value} in {first.name} and {other_value} in {other.name}, but "
                    "environments that share a hub must use the same value; make them equal, or set "
                    "argocd.mode: per-cluster in one of them"
                )
    return first.argocd


SETTINGS_FILE: Final = "install/argocd-cm.yaml"
"""Below `argocd/`; to be applied once to each Argo CD."""


GUARD_FILE: Final = "install/one-fleet.yaml"
"""Below `argocd/`; applied together with the settings."""

_FLEET_ID: Final = (
    "{}.kind == 'AppProject' ? {}.spec.?sourceRepos.orValue([]).join(' ') : "
    "{}.spec.?source.repoURL.orValue('') + ' ' + {}.spec.?source.path.orValue('').split('argocd/')[0]"
)
"""Whose a root Application or its project is, as CEL: the repository of a fleet, and its folder there."""


def single_fleet_policy(namespace: str, layers: Sequence[str] = names.PARTS) -> list[Manifest]:
    """Keeps the Argo CD of that namespace to one fleet.

    What people apply by hand has the same names in all fleets. Without this, that of a second fleet takes the
    place of the first one's, and Argo CD prunes what the first fleet has there.
    """
    all_layers = (*layers, names.ADD_ONS)
    applied = [
        name(layer) for name in (names.argocd_application, names.fleet_project) for layer in all_layers
    ]
    return validating_policy(
        f"{names.PRODUCT}-one-fleet-{namespace}",
        component=COMPONENT,
        requests=match_writes(
            API_VERSION, "applications", "appprojects", operations=("UPDATE",), resource_names=applied
        ),
        # The regions' own project comes from Git, and is called as the root Application.
        conditions={"applied": "object.kind == 'Application' || object.metadata.name.endsWith('-fleet')"},
        variables={
            variable_name: _FLEET_ID.replace("{}", variable)
            for variable_name, variable in (("before", "oldObject"), ("after", "object"))
        },
        validations=[
            {
                "expression": "variables.before == variables.after",
                "messageExpression": (
                    "'this Argo CD already manages the fleet in ' + variables.before + '; another fleet "
                    "needs its own Argo CD. If the fleet has moved, delete the old object first, which "
                    f"leaves the workloads running: kubectl delete -n {namespace} ' + object.kind + ' ' + "
                    "object.metadata.name"
                ),
            }
        ],
        namespaces=(namespace,),
    )


def health_config_map(namespace: str, *, in_order: bool) -> Manifest:
    """The health checks, for the Argo CD of that namespace. in_order: also the one by which regions, or
    add-ons, wait for each other.

    The object carries no label of ours: it belongs to whoever installed Argo CD.
    """
    ordered = {argocd_rollout.HEALTH_KEY: argocd_rollout.HEALTH_SCRIPT} if in_order else {}
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {
            "name": "argocd-cm",
            "namespace": namespace,
            "labels": {"app.kubernetes.io/part-of": "argocd"},
        },
        "data": {**ordered, **health_scripts()},
    }


# The operator keeps three conditions and `observedGeneration` in the status of our own kinds, as
# `kubectl wait` and kstatus expect them. Argo CD knows neither, so it gets a script for each kind.
HEALTH_KINDS: Final = ("DWCPFederation", "NovaCronCluster", "NovaCronRegion")

HEALTH_SCRIPT: Final = """\
-- Healthy only if the operator has observed the current generation and reports Ready.
local hs = {status = "Progressing", message = "Waiting for the operator"}
local status = obj.status or {}
if status.observedGeneration ~= obj.metadata.generation then
  return hs
end
local found = {}
for _, condition in ipairs(status.conditions or {}) do
  if condition.status == "True" then
    found[condition.type] = condition
  elseif condition.type == "Ready" then
    hs.message = condition.message
  end
end
if found.Degraded then
  hs.status = "Degraded"
  hs.message = found.Degraded.message
elseif found.Ready then
  hs.status = "Healthy"
  hs.message = found.Ready.message
elseif found.Progressing then
  hs.message = found.Progressing.message
end
return hs
"""


def health_scripts() -> dict[str, str]:
    return {
        f"resource.customizations.health.{names.API_GROUP}_{kind}": HEALTH_SCRIPT for kind in HEALTH_KINDS
    }

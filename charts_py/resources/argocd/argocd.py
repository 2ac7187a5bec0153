"""Lay out the files under `argocd/`, which make Argo CD sync the generated manifests to the clusters.

For each layer, an administrator applies one file manually, once: `novacron-<layer>.yaml`, with the root
Application and its project. The root Application syncs everything that changes with the fleet (the regions'
project, and one ApplicationSet per environment or one Application per region), so adding a region or a kind
needs only a merge.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from functools import cached_property
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.environment import Environment
from charts_py.resources.argocd import (
    add_on_order,
    add_on_parents,
    freeze_policy,
    handover,
    health,
    install,
    lost_regions,
    order_policy,
    overrides,
    patches,
    records,
    release_policies,
    stuck_rollouts,
    sync_policies,
)
from charts_py.resources.argocd import add_ons as argocd_add_ons
from charts_py.resources.argocd import rollout as argocd_rollout
from charts_py.resources.argocd.applications import (
    application_set,
    chart_rollout_application,
    charts_application_set,
    creates_namespace,
    region_application,
    rollout_application_set,
    rollout_applications,
    rolls_out,
    root_application,
)
from charts_py.resources.argocd.deployed import ADOPTED, HUB, RELEASED, Deployed
from charts_py.resources.argocd.environment_order import EnvironmentOrder
from charts_py.resources.argocd.layers import (
    LayerObjects,
    RegionLayer,
    dependency_depths,
    destination_namespace,
    namespaces_by_region,
    region_layers,
)
from charts_py.resources.argocd.projects import (
    Destination,
    Grants,
    fleet_project,
    project_file,
    region_project,
    rollout_project,
)

Files = dict[str, list[Manifest]]
"""Manifests by file path, relative to `argocd/`."""

Dependencies = Collection[tuple[str, str]]
"""Pairs of a chart's layer and the layer of a chart that it depends on."""

_NOTHING_DEPLOYED: Final = Deployed()
_HUB_ADD_ONS: Final = "applicationsets/add-ons"


def files(
    environments: Sequence[Environment],
    layer_objects: LayerObjects,
    deployed: Deployed = _NOTHING_DEPLOYED,
    dependencies: Mapping[str, Dependencies] | None = None,
) -> Files:
    """Return `layer_files` for objects of which only the IDs are known."""
    layers = []
    for environment in environments:
        layers += region_layers(environment, layer_objects, deployed)
    return layer_files(environments, layers, deployed, dependencies or {})


def layer_files(
    environments: Sequence[Environment],
    layers: Sequence[RegionLayer],
    deployed: Deployed,
    dependencies: Mapping[str, Dependencies],
) -> Files:
    """Return every file under `argocd/` for these environments.

    Args:
        environments: The environments of the fleet.
        layers: What the Applications of their regions sync.
        deployed: What earlier commits deployed. Argo CD stays able to prune it.
        dependencies: The dependencies between charts, by environment.

    Raises:
        UserError: Environments that share a hub have different values for a hub-wide setting, or charts
            depend on each other.
    """
    environments = install.with_shared_settings(environments)
    result: Files = {}
    hub = [environment for environment in environments if environment.argocd.mode == "hub"]
    hub_settings = _shared_settings(hub) if hub else None
    namespaces = namespaces_by_region(layers)
    by_environment = group_by(layers, lambda layer: layer.region.environment)
    environment_order = EnvironmentOrder(environments, layers)
    for environment in environments:
        own_layers = by_environment.get(environment.name, [])
        order = _ChartOrder(dependencies.get(environment.name, ()))
        for group in _grouped(own_layers).values():
            if group[0].instance == HUB:
                result |= _hub_files(environment.argocd, group, order, environment_order, deployed)
            else:
                result |= _cluster_files(environment.argocd, group[0], order)
        if environment.argocd.mode == "per-cluster":
            result |= _project_files(environment.argocd, own_layers, deployed)
            for region in environment.regions:
                root = f"{region.path}/{names.argocd_application(names.ADD_ONS)}"
                targets = [(Destination.in_cluster(), region)]
                result |= _add_on_files(
                    environment.argocd, f"{region.path}/add-ons", root, targets, deployed, namespaces
                )
    if hub_settings:
        hub_layers = [layer for layer in layers if layer.instance == HUB]
        result |= _project_files(hub_settings, hub_layers, deployed)
        result |= _earlier_rollout_projects(hub_settings, hub_layers, environment_order, deployed)
        targets = []
        for environment in hub:
            targets += [(Destination.named(region.cluster), region) for region in environment.regions]
        root = names.argocd_application(names.ADD_ONS)
        positions = add_on_order.grouped_positions(hub)
        add_ons = _add_on_files(
            hub_settings, _HUB_ADD_ONS, root, targets, deployed, namespaces, positions=positions
        )
        result |= add_ons
        lost_regions.stop_waiting(hub, result.values())
        add_on_order.annotate(hub, add_ons.values())
    lost_regions.withdraw_dns_records(environments, result.values())
    result = add_on_parents.with_parents(result, _HUB_ADD_ONS, hub, deployed)
    return result | _install_files(environments, layers) if result else {}


def _earlier_rollout_projects(
    argocd: ArgoCd, layers: Sequence[RegionLayer], environment_order: EnvironmentOrder, deployed: Deployed
) -> Files:
    """Return the projects of earlier rollouts. Argo CD cannot delete a rollout without its project."""
    result: Files = {}
    for part in {layer.name.partition("/")[0] for layer in layers}:
        if (HUB, names.rollout_project(part)) in deployed.projects:
            project = rollout_project(part, argocd, has_records=environment_order.has_records(part))
            result |= project_file(f"applicationsets/{part}", argocd, project)
    return result


def _install_files(environments: Sequence[Environment], layers: Sequence[RegionLayer]) -> Files:
    """Return the files that configure Argo CD itself: its health checks and its admission policies."""
    synced = [environment.argocd for environment in environments if environment.argocd.mode != "none"]
    health_checks = _health_checks(environments)
    has_app = any(layer.name not in names.PARTS for layer in layers)
    parts = names.ALL_PARTS if has_app else names.PARTS

    result: Files = defaultdict(list)
    for namespace in sorted({argocd.namespace for argocd in synced}):
        result[install.SETTINGS_FILE].append(install.health_config_map(namespace, health_checks))
        if not synced[0].admission_policies:
            continue
        result[install.GUARD_FILE] += install.single_fleet_policy(namespace, parts)
        result[install.CONFIRMATIONS_FILE] += install.confirmation_policy(namespace)
        result[install.SYNCS_FILE] += sync_policies.reject_cached_comparisons(namespace)
        if synced[0].has_mutating_policies:
            result[install.SYNCS_FILE] += sync_policies.mutating_policies(namespace)
        if any(argocd.mode == "hub" and argocd.namespace == namespace for argocd in synced):
            result[install.ORDER_FILE] += order_policy.region_order_policy(namespace)
            result[install.ORDER_FILE] += release_policies.release_policies(
                namespace, has_mutating_policies=synced[0].has_mutating_policies
            )
            result[install.FREEZES_FILE] += freeze_policy.freeze_policy(namespace)
            result[install.RECORDS_FILE] = [records.definition()]
    return {**result, **stuck_rollouts.files(environments)}


def _health_checks(environments: Sequence[Environment]) -> dict[str, str]:
    """Return the health scripts, by their key in `argocd-cm`.

    No Application syncs them, so the checks of a region's objects are there before a region needs them.
    """
    health_checks = {}
    if any(map(_needs_application_health, environments)):
        custom_check = environments[0].argocd.custom_health_check
        synced = [each.argocd for each in environments if each.argocd.mode != "none"]
        health_checks[health.APPLICATION_KEY] = health.application_script(
            custom_check, has_mutating_policies=synced[0].has_mutating_policies
        )
    health_checks |= dict.fromkeys(health.RUNTIME_KEYS, health.script("runtime"))
    health_checks[health.REDIS_KEY] = health.script("redis")
    return health_checks


def _needs_application_health(environment: Environment) -> bool:
    """Regions, add-ons and dependent charts wait for each other only if Applications have a health check."""
    if environment.argocd.mode == "hub" and environment.argocd.region_by_region:
        return True  # A hub needs the check before it gets a second region, which would otherwise not wait.
    return (
        rolls_out(environment.argocd, environment.regions)
        or bool(environment.argocd.freezes)
        or any(region.add_ons for region in environment.regions)
        or environment.regions[0].separate_applications
    )


def jsonnet_programs(argocd_files: Mapping[str, Sequence[Manifest]]) -> dict[str, str]:
    """Return the text of the Jsonnet files under `argocd/`, from which Argo CD creates their objects."""
    return {
        path: argocd_rollout.to_jsonnet(objects)
        for path, objects in argocd_files.items()
        if path.endswith(".jsonnet")
    }


def _grouped(layers: Sequence[RegionLayer]) -> dict[tuple[str, str, str], list[RegionLayer]]:
    """Group layers by Argo CD instance, environment and name. The regions of a group roll out together."""
    return group_by(layers, lambda layer: (layer.instance, layer.region.environment, layer.name))


def _hub_files(
    argocd: ArgoCd,
    layers: Sequence[RegionLayer],
    order: _ChartOrder,
    environment_order: EnvironmentOrder,
    deployed: Deployed,
) -> Files:
    """Return the files for one layer or chart of the regions of one environment, except its project."""
    environment, name = layers[0].region.environment, layers[0].name
    part = name.partition("/")[0]
    directory = f"applicationsets/{part}"
    namespace = destination_namespace(layers)
    result = _root_files(
        part, argocd, directory, ("AppProject", "ApplicationSet"), names.argocd_application(part)
    )
    previous_waves = deployed.rollout_waves(environment, name)
    # A rollout stays even for one region, because deleting it would delete that region's Application.
    has_rollout = (
        rolls_out(argocd, layers) or bool(previous_waves) or environment_order.has_releases(environment, name)
    )
    if has_rollout:
        applications = rollout_applications(argocd, layers, namespace, previous_waves)
        environment_order.annotate(applications, layers)
        result |= _rollout_files(argocd, layers, applications)
        result |= environment_order.record_file(applications, layers)
    if has_rollout or names.is_chart_layer(name):
        project = rollout_project(part, argocd, has_records=environment_order.has_records(part))
        result |= project_file(directory, argocd, project)
    if names.is_chart_layer(name):
        parent = charts_application_set(argocd, environment)
        applications = _chart_applications(argocd, layers, namespace, has_rollout=has_rollout)
        path = f"{argocd_rollout.directory(environment, name)}/applications.yaml"
        result[path] = _after_dependencies(applications, name, order)
        if not has_rollout:
            result[path] = list(map(overrides.with_override, result[path], layers))
    elif has_rollout:
        parent = rollout_application_set(argocd, layers)
    else:
        parent = application_set(argocd, layers, namespace)
    return result | {f"{directory}/{environment}.yaml": [parent]}


def _rollout_files(argocd: ArgoCd, layers: Sequence[RegionLayer], applications: list[Manifest]) -> Files:
    """Return the Applications of a rollout, and the ApplicationSets that release their moved objects."""
    directory = argocd_rollout.directory(layers[0].region.environment, layers[0].name)
    result = {f"{directory}/{argocd_rollout.FILE}": applications}
    for layer, application in zip(layers, applications, strict=True):
        if RELEASED in layer.handovers:
            path = f"{_project_directory(layer)}/released_{application['metadata']['name']}.yaml"
            result[path] = [handover.release_set(argocd, application)]
    return result


def _chart_applications(
    argocd: ArgoCd, layers: Sequence[RegionLayer], namespace: str, *, has_rollout: bool
) -> list[Manifest]:
    """Return what the parent of an environment's charts syncs for one chart."""
    if not has_rollout:
        return [region_application(argocd, layer, namespace) for layer in layers]
    applications = [chart_rollout_application(argocd, layers[0].region.environment, layers[0].name)]
    for layer in layers:
        if ADOPTED in layer.handovers:
            applications.append(handover.skipped_copy(region_application(argocd, layer, namespace)))
    return applications


def _cluster_files(argocd: ArgoCd, layer: RegionLayer, order: _ChartOrder) -> Files:
    """Return the files for one layer or chart of a region with its own Argo CD, except its project."""
    region, part = layer.region, layer.name.partition("/")[0]
    root = f"{region.path}/{names.argocd_application(part)}"
    result = _root_files(part, argocd, f"{region.path}/{part}", ("AppProject", "Application"), root)
    applications = [region_application(argocd, layer, destination_namespace([layer]))]
    path = f"{region.path}/{layer.name}/{applications[0]['metadata']['name']}.yaml"
    if names.is_chart_layer(layer.name):
        applications = _after_dependencies(applications, layer.name, order)
    return result | {path: [overrides.with_override(applications[0], layer)]}


class _ChartOrder:
    """The dependencies between the charts of one environment."""

    def __init__(self, dependencies: Dependencies) -> None:
        self._dependencies = dependencies
        self.awaited: Final = {required for _, required in dependencies}

    @cached_property
    def waves(self) -> Mapping[str, int]:
        """The sync wave of each dependent chart. A cycle is an error only if Argo CD syncs the charts."""
        return dependency_depths(self._dependencies)


def _after_dependencies(applications: list[Manifest], layer: str, order: _ChartOrder) -> list[Manifest]:
    """Put a chart's Applications into a sync wave after those of the charts that it depends on."""
    wave, is_awaited = order.waves.get(layer, 0), layer in order.awaited
    for application in applications:
        application["metadata"]["annotations"] |= {
            labels.SYNC_WAVE: str(wave),
            labels.AWAITED: "true" if is_awaited else "false",
        }
    return applications


def _project_files(argocd: ArgoCd, layers: Sequence[RegionLayer], deployed: Deployed) -> Files:
    """Return the AppProjects that allow the objects of these layers, and their earlier objects."""
    by_project: dict[tuple[str, str], list[list[RegionLayer]]] = {}
    for (instance, environment, name), group in _grouped(layers).items():
        by_project.setdefault((instance, names.layer_project(environment, name)), []).append(group)
    result: Files = {}
    for (instance, project), groups in by_project.items():
        needed = Grants()
        for group in groups:
            needed |= _needed_grants(group)
        grants = needed.with_earlier(deployed.grants(instance, project))
        layer = groups[0][0]
        generated = region_project(project, layer.name, argocd, grants)
        patched = patches.patched_project(generated, [group[0] for group in groups])
        result |= project_file(_project_directory(layer), argocd, patched)
    return result


def _needed_grants(layers: Sequence[RegionLayer]) -> Grants:
    namespace = destination_namespace(layers)
    grants = Grants(namespaces=frozenset((layer.destination, namespace) for layer in layers))
    for layer in layers:
        objects = [*layer.objects, *layer.pinned.objects, *layer.pinned.released]
        grants |= Grants.of_objects(layer.destination, objects)
        if layer.has_delete_hooks and layer.instance == HUB:
            grants |= Grants(delete_hook_clusters=frozenset({layer.destination}))
        if layer.objects and creates_namespace(layer.name):
            grants |= Grants(cluster_objects=frozenset({("", "Namespace", namespace)}))
    return grants


def _project_directory(layer: RegionLayer) -> str:
    if layer.instance != HUB:
        return f"{layer.region.path}/{layer.name}"
    part, is_chart, chart = layer.name.partition("/")
    return f"applicationsets/{part}" + (f"/{layer.region.environment}/{chart}" if is_chart else "")


def _add_on_files(
    argocd: ArgoCd,
    directory: str,
    root: str,
    regions: Sequence[tuple[Destination, Region]],
    deployed: Deployed,
    namespaces: Mapping[str, Collection[str]],
    *,
    positions: Mapping[str, int] | None = None,
) -> Files:
    result: Files = {}
    for destination, region in regions:
        owned = namespaces.get(region.path, ())
        applications = argocd_add_ons.applications(region, argocd, destination, deployed, owned, positions)
        if applications:
            result[f"{directory}/{region.environment}/{region.name}.yaml"] = applications
    if result:
        result |= _root_files(names.ADD_ONS, argocd, directory, ("AppProject", "Application"), root)
        result |= project_file(directory, argocd, argocd_add_ons.charts_project(argocd, regions, deployed))
    return result


def _root_files(layer: str, argocd: ArgoCd, directory: str, kinds: tuple[str, ...], root: str) -> Files:
    if argocd.repo_url is None:
        raise UserError("argocd.repoURL is missing: set it to the Git repository that contains generated/")
    projects = [fleet_project(layer, argocd, kinds)] if argocd.project is None else []
    return {f"{root}.yaml": [*projects, root_application(layer, argocd, f"argocd/{directory}")]}


def _shared_settings(environments: Sequence[Environment]) -> ArgoCd:
    """Return the Argo CD settings that all environments on a hub share, or raise UserError if they differ."""
    contexts = {each.argocd.context: each.name for each in environments if each.argocd.context}
    if len(contexts) > 1:
        values = " and ".join(f"{context} in {name}" for context, name in contexts.items())
        raise UserError(f"argocd.context is {values}, but these environments share a hub; keep one value")

    first = environments[0]
    for other in environments[1:]:
        for key, first_value, other_value in (
            ("repoURL", first.argocd.repo_url, other.argocd.repo_url),
            ("revision", first.argocd.revision, other.argocd.revision),
            ("folder", first.argocd.folder, other.argocd.folder),
            ("namespace", first.argocd.namespace, other.argocd.namespace),
            ("version", first.argocd.version, other.argocd.version),
            ("hubServer", first.argocd.hub_server, other.argocd.hub_server),
            ("project", first.argocd.project, other.argocd.project),
        ):
            if first_value != other_value:
                raise UserError(
                    f"argocd.{key} is {first_value} in {first.name} and {other_value} in {other.name}, but "
                    "environments that share a hub must use the same value; make them equal, or set "
                    "argocd.mode: per-cluster in one of them"
                )
    return first.argocd

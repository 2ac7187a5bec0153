"""Generate an Argo CD Application for each add-on Helm chart that a region needs.

Add-ons have their own root Application, so that an unhealthy add-on does not block changes to the platform.
Sync waves install the charts in dependency order, one region after another. Charts that no other chart
depends on come last, so that they cannot block the others.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import identify, mapping, walk_mappings
from charts_py.contract.argocd import objects as argo
from charts_py.contract.kinds import CLUSTER_SCOPED
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.repository import ARGOCD, INSTALL
from charts_py.contract.settings.add_ons import AddOnSettings
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.fleet.merge import deep_merge
from charts_py.resources.argocd import comparison
from charts_py.resources.argocd.applications import (
    CREATE_NAMESPACE,
    EMPTIED_SYNC_POLICY,
    SYNC_POLICY,
)
from charts_py.resources.argocd.deployed import HUB, Deployed, DeployedApplication
from charts_py.resources.argocd.layers import dependency_depths
from charts_py.resources.argocd.projects import Destination, Grants, argocd_object, git_source
from charts_py.resources.prerequisites import availability
from charts_py.resources.prerequisites.add_ons import ADD_ONS, BUILT_IN_RELEASES, AddOn
from charts_py.resources.prerequisites.helm import COMMON_KINDS, Chart
from charts_py.resources.prerequisites.region_add_ons import (
    chart_dependencies,
    cluster_add_ons,
    region_add_ons,
)

WAVES_PER_REGION: Final = 10
"""The number of sync waves reserved for each region. It must exceed the longest chain of chart
dependencies.
"""

_CONFIRMS_APPLICATIONS_SINCE: Final = (3, 4)
"""Older versions of Argo CD ignore `Prune=confirm` on an Application, so they prune only in a manual sync."""

_VELERO_CLEANUP: Final[Manifest] = {
    "apiVersion": "batch/v1",
    "kind": "Job",
    "metadata": {
        "name": "velero-cleanup-crds",
        "namespace": names.VELERO_NAMESPACE,
        "annotations": {labels.HELM_HOOK: "pre-delete"},
    },
}
"""The hook with which Velero's chart deletes all Backup objects and its CRDs."""


@dataclass(frozen=True, kw_only=True)
class HelmRelease:
    """A chart with the version and values that a region installs."""

    chart: Chart
    version: str
    values: dict[str, Any]


def installed_add_ons(region: Region) -> dict[str, str]:
    """Return the chart version of each add-on that the region's own Applications install, by its key."""
    versions = {}
    for add_on, settings in _configured_add_ons(region):
        if add_on.key and settings.managed:
            versions[add_on.key] = settings.version or add_on.default_version
    return versions


def _configured_add_ons(region: Region) -> Iterator[tuple[AddOn, AddOnSettings]]:
    """Yield each required add-on that Argo CD can install, with its settings under `addOns`."""
    if region.add_ons is None:
        return
    for add_on in region_add_ons(region):
        if add_on.key and add_on.field not in region.cloud.built_in_add_ons:
            yield add_on, region.add_ons[add_on.key]


def helm_releases(region: Region) -> Iterator[HelmRelease]:
    """Yield the charts that the region's settings require, in order, except those that its cluster provides.

    Raises:
        UserError: The fleet file has values for an unknown chart, or lacks a required value.
    """
    for add_on, settings in _configured_add_ons(region):
        chart_names = [chart.name for chart in add_on.charts]
        if unknown := sorted(settings.values.keys() - set(chart_names)):
            raise UserError(
                f"{region.path}: the values of the add-on {add_on.name} have the top-level key "
                f"{', '.join(unknown)}, which is not one of its charts; nest the values under one of: "
                f"{', '.join(chart_names)}"
            )
        if settings.managed:
            yield from (helm_release(region, add_on, chart, settings) for chart in add_on.charts)


def helm_release(region: Region, add_on: AddOn, chart: Chart, settings: AddOnSettings) -> HelmRelease:
    """Return one chart of an add-on with the user's settings applied."""
    user_values = settings.values.get(chart.name, {})
    availability_values = availability.default_values(chart.name, user_values) if add_on.field else {}
    defaults = deep_merge(availability_values, chart.values(region), keep_nulls=True)
    values = deep_merge(defaults, user_values, keep_nulls=True)
    if _is_unset(values, chart.required_value):
        setting = f"addOns.{add_on.key}.values.{chart.name}.{'.'.join(chart.required_value)}"
        raise UserError(
            f"{region.path}: the {chart.name} chart needs a value that NovaCron cannot derive: set {setting}"
        )

    prefix = "v" if chart.version.startswith("v") else ""
    version = prefix + (settings.version or chart.version).removeprefix("v")
    return HelmRelease(chart=_from_repository(chart, settings.repository), version=version, values=values)


def _installed_charts(region: Region) -> list[Chart]:
    """Return the charts of `helm_releases` without computing their values."""
    charts = []
    for add_on, settings in _configured_add_ons(region):
        if settings.managed:
            charts += [_from_repository(chart, settings.repository) for chart in add_on.charts]
    return charts


def _from_repository(chart: Chart, repository: str | None) -> Chart:
    """Return `chart` with its repository overridden, unless `repository` is None.

    Argo CD expects the OCI registry of a Helm chart without a scheme. With `oci://`, it would treat the URL
    as a standalone artifact and ignore the chart's name.
    """
    if repository is None:
        return chart
    if repository.startswith("oci://"):
        repository = repository.removeprefix("oci://").rstrip("/")
    return replace(chart, repository=repository)


def _is_unset(values: Any, path: Sequence[str]) -> bool:
    """Return whether the required value at `path` is unset. An empty path means that no value is required."""
    for key in path:
        if not isinstance(values, Mapping):
            return False
        values = values.get(key)
    return bool(path) and values is None


def removed_charts(region: Region, destination: Destination, deployed: Deployed) -> list[Chart]:
    """Return the charts that Argo CD has installed in the region's cluster and that it no longer needs.

    A chart that the cluster still needs is never removed, because the user or another environment has taken
    it over.
    """
    required = {chart.release_name for add_on in cluster_add_ons(region) for chart in add_on.charts}
    prefix = names.region_application(region.environment, region.name, "")
    namespaces = {}
    for name, application in sorted(deployed.add_ons.items()):
        if (
            name.startswith(prefix)
            and application.destination == destination
            and _belongs_to(region, application)
        ):
            namespaces[name.removeprefix(prefix)] = application.namespace

    # An emptied Application has no source, so only the release and its namespace are known.
    releases = dict.fromkeys([*BUILT_IN_RELEASES, *namespaces])
    return [
        Chart(name=release, repository="", version="", namespace=namespaces[release])
        for release in releases
        if release in namespaces and release not in required
    ]


def _belongs_to(region: Region, application: DeployedApplication) -> bool:
    """Check the labels, because the names of region `eu-west` also start with those of region `eu`."""
    own_labels = mapping(application.definition and application.definition.manifest, "metadata", "labels")
    return (own_labels.get(labels.ENVIRONMENT), own_labels.get(labels.REGION)) == (
        region.environment,
        region.name,
    )


def applications(
    region: Region,
    argocd: ArgoCd,
    destination: Destination,
    deployed: Deployed | None = None,
    owned_namespaces: Collection[str] = (),
    positions: Mapping[str, int] | None = None,
) -> list[Manifest]:
    """Return one Application for each chart of the region, in the sync wave that its dependents require.

    `owned_namespaces` are the Namespaces that the region's manifests contain. `positions` overrides the
    position of regions in the rollout, by `Region.path`.
    """
    # A chart can depend on a chart of another environment, so all charts of a cluster share their waves.
    position = max((positions or {}).get(each.path, each.position) for each in (region, *region.neighbors))
    last_wave = (position + 1 if argocd.region_by_region else 1) * WAVES_PER_REGION - 1
    depths = _dependent_depths(region)

    result = []
    for release in helm_releases(region):
        wave = last_wave - depths.get(release.chart.release_name, 0)
        spec = _chart_spec(region, argocd, release, owned_namespaces)
        result.append(_application(region, argocd, destination, release.chart, wave, spec))
    for chart in removed_charts(region, destination, deployed or Deployed()):
        result.append(_application(region, argocd, destination, chart, last_wave, _emptied_spec(argocd)))
    return result


def delete_hooks(application: Manifest | None) -> list[Manifest]:
    """Return the delete hooks that an Application's values add to its chart, which by default has none."""
    source = mapping(application, "spec", "source")
    values = mapping(source, "helm", "valuesObject")
    hooks = [each for _, each in walk_mappings(values) if identify(each) and argo.is_delete_hook(each)]
    if source.get("chart") == "velero" and values.get("cleanUpCRDs"):
        hooks.append(_VELERO_CLEANUP)
    return hooks


def _dependent_depths(region: Region) -> dict[str, int]:
    """Return, by release name, the length of the longest chain of charts that depend on a chart.

    This is the number of sync waves that must follow the chart's wave.
    """
    members = (region, *region.neighbors)
    installed = {chart.release_name for member in members for chart in _installed_charts(member)}
    pairs = [
        (required, name) for name, required in chart_dependencies(region) if {name, required} <= installed
    ]
    depths = dependency_depths(pairs)
    if max(depths.values(), default=0) >= WAVES_PER_REGION:
        raise UserError(
            f"{region.path}: more than {WAVES_PER_REGION} add-on charts depend on each other in a chain; "
            "move the custom resources of one of them to your own manifests"
        )
    return depths


def charts_project(
    argocd: ArgoCd, regions: Sequence[tuple[Destination, Region]], deployed: Deployed | None = None
) -> Manifest:
    """Return the AppProject that allows the repositories, namespaces and kinds of the add-on charts."""
    deployed = deployed or Deployed()
    project = names.argocd_application(names.ADD_ONS)
    grants = Grants()
    repositories: set[str] = set()
    for destination, region in regions:
        installed = _installed_charts(region)
        removed = removed_charts(region, destination, deployed)
        repositories |= {chart.repository for chart in installed}
        if removed and argocd.repo_url:
            repositories.add(argocd.repo_url)
        # A freeze keeps the Applications, but not this project, and Argo CD would stop healing them.
        if deployed.has_add_on_parent(region.environment):
            repositories |= deployed.chart_repositories

        charts = (*installed, *removed)
        for chart in charts:
            grants |= _chart_grants(destination, chart)
        # Argo CD prunes only what the project allows, and a user's chart may have had other objects.
        if any(chart.release_name not in BUILT_IN_RELEASES for chart in charts):
            instance = HUB if argocd.mode == "hub" else region.path
            grants |= deployed.grants(instance, project).within([destination])

    spec = {
        "description": "Helm charts of the add-ons in NovaCron's clusters",
        "sourceRepos": sorted(repositories),
        "destinations": [
            destination.manifest(namespace) for destination, namespace in sorted(grants.namespaces)
        ],
        "clusterResourceWhitelist": _whitelist(grants.kinds, cluster_scoped=True),
        "namespaceResourceWhitelist": _whitelist(grants.kinds, cluster_scoped=False),
    }
    return argocd_object(argocd, "AppProject", project, spec)


def extra_namespaces(regions: Iterable[Region]) -> dict[str, Sequence[str]]:
    """Return the namespaces that each chart uses besides its own, by the name of its Application."""
    return {
        _application_name(region, chart): chart.extra_namespaces
        for region in regions
        for chart in _installed_charts(region)
    }


def _chart_grants(destination: Destination, chart: Chart) -> Grants:
    # Some charts also create roles in kube-system, for access to the API server's own settings.
    namespaces = (chart.namespace, names.KUBE_NAMESPACE, *chart.extra_namespaces)
    return Grants(
        kinds=_split_kinds(chart.extra_kinds),
        namespaces=frozenset((destination, each) for each in namespaces),
    )


def _split_kinds(kinds: Iterable[str]) -> frozenset[tuple[str, str]]:
    return frozenset((group, kind) for kind, _, group in (each.partition(".") for each in kinds))


def _whitelist(needed: frozenset[tuple[str, str]], *, cluster_scoped: bool) -> list[dict[str, str]]:
    """Allow the kinds of all built-in charts, so that the project rarely changes.

    Any other kind is in both lists, because its scope can be unknown. The wrong entry allows nothing.
    """
    extra = (each for add_on in ADD_ONS for chart in add_on.charts for each in chart.extra_kinds)
    built_in = _split_kinds((*COMMON_KINDS, *extra))
    kinds = {each for each in built_in if (each in CLUSTER_SCOPED) == cluster_scoped} | (needed - built_in)
    return [{"group": group, "kind": kind} for group, kind in sorted(kinds)]


def _application_name(region: Region, chart: Chart) -> str:
    return names.region_application(region.environment, region.name, chart.release_name)


def _application(
    region: Region, argocd: ArgoCd, destination: Destination, chart: Chart, wave: int, spec: dict[str, Any]
) -> Manifest:
    return argocd_object(
        argocd,
        "Application",
        _application_name(region, chart),
        labels={
            labels.ENVIRONMENT: region.environment,
            labels.REGION: region.name,
            labels.PART: names.ADD_ONS,
        },
        annotations={**comparison.diff_annotation(argocd), labels.SYNC_WAVE: str(wave)},
        spec={
            "project": argocd.project or names.argocd_application(names.ADD_ONS),
            "source": spec["source"],
            "destination": destination.manifest(chart.namespace),
            **spec,
        },
    )


def _emptied_spec(argocd: ArgoCd) -> dict[str, Any]:
    """Return a source without objects, and a policy that prunes the chart's objects after a confirmation.

    The chart's PVCs cannot be annotated, and its controller may still have to clean up custom resources. A
    finalizer is no alternative, because it would also delete the add-ons of a renamed region.
    """
    policy = {**EMPTIED_SYNC_POLICY, "syncOptions": [*SYNC_POLICY["syncOptions"], "Prune=confirm"]}
    if argocd.required_version < _CONFIRMS_APPLICATIONS_SINCE:
        policy["automated"] = {**EMPTIED_SYNC_POLICY["automated"], "prune": False}
    source = git_source(argocd, argocd.path(f"{ARGOCD}/{INSTALL}"), {"exclude": "*"})
    return {"source": source, "syncPolicy": policy}


def _ignored_webhook_selectors(region: Region) -> list[dict[str, Any]]:
    """Return `ignoreDifferences` entries for the expressions that the provider adds to webhooks.

    A selector has only one owner, so a chart that sets one would otherwise never be Synced.
    """
    expressions = [
        f'.webhooks[]?.namespaceSelector.matchExpressions[]? | select(.key == "{key}")'
        for key in region.cloud.webhook_selector_keys
    ]
    if not expressions:
        return []
    return [
        {"group": "admissionregistration.k8s.io", "kind": kind, "jqPathExpressions": expressions}
        for kind in ("MutatingWebhookConfiguration", "ValidatingWebhookConfiguration")
    ]


def _chart_spec(
    region: Region, argocd: ArgoCd, helm_release: HelmRelease, owned_namespaces: Collection[str]
) -> dict[str, Any]:
    chart = helm_release.chart
    options = [*SYNC_POLICY["syncOptions"], CREATE_NAMESPACE]
    ignored = _ignored_webhook_selectors(region)
    if not argocd.admission_policies:
        ignored.append(comparison.CLAIM_TEMPLATE_DEFAULTS)
    if chart.ignore_differences:
        options.append("RespectIgnoreDifferences=true")
        ignored += [dict(entry) for entry in chart.ignore_differences]
    policy = {**SYNC_POLICY, "syncOptions": options}
    # All Applications share one field manager, so a second one would erase the owner's labels on every sync.
    if chart.has_privileged_pods(helm_release.values) and chart.namespace not in owned_namespaces:
        policy["managedNamespaceMetadata"] = {"labels": {"pod-security.kubernetes.io/enforce": "privileged"}}
    return {
        "source": chart_source(helm_release),
        "syncPolicy": policy,
        **({"ignoreDifferences": ignored} if ignored else {}),
    }


def chart_source(helm_release: HelmRelease) -> dict[str, Any]:
    """Return the `source` of a chart's Application."""
    return {
        "repoURL": helm_release.chart.repository,
        "chart": helm_release.chart.name,
        "targetRevision": helm_release.version,
        "helm": _helm_options(helm_release),
    }


def _helm_options(helm_release: HelmRelease) -> dict[str, Any]:
    """Return the `helm` field of a source, which passes each null as a parameter.

    Argo CD copies the source to the status with a merge patch, which drops nulls. With a null in
    `valuesObject`, the source would always seem new, and Argo CD would compare it again and again.
    """
    options: dict[str, Any] = {"releaseName": helm_release.chart.release_name}
    if values := _without_nulls(helm_release.values):
        options["valuesObject"] = values
    if paths := list(_null_paths(helm_release.values)):
        options["parameters"] = [{"name": path, "value": "null"} for path in paths]
    return options


def _without_nulls(values: Mapping[str, Any]) -> dict[str, Any]:
    result = {}
    for key, value in values.items():
        if isinstance(value, Mapping):
            result[key] = _without_nulls(value)
        elif value is not None:
            result[key] = value
    return result


def _null_paths(values: Mapping[str, Any], prefix: str = "") -> Iterator[str]:
    """Yield the path of each null in the syntax of `helm --set`."""
    for key, value in values.items():
        if value is not None and not isinstance(value, Mapping):
            continue
        path = prefix + re.sub(r"([.,=\[\\])", r"\\\1", str(key))
        if value is None:
            yield path
        else:
            yield from _null_paths(value, f"{path}.")

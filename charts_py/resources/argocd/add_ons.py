"""Add-ons that Argo CD installs: an Application for each Helm chart that a region needs.

They are a root Application of their own, so that an add-on that doesn't get well holds up no change of the
platform. Waves bring them in the order in which they need each other, one region after the other. What none
of the others needs comes last, so that it holds up none of them.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.schema.setting import setting_keys
from charts_py.contract.settings.add_ons import AddOns
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.fleet.merge import deep_merge
from charts_py.resources.argocd.applications import CREATE_NAMESPACE, SERVER_SIDE_DIFF, SYNC_POLICY
from charts_py.resources.argocd.projects import Destination, argocd_object
from charts_py.resources.prerequisites.add_ons import ADD_ONS
from charts_py.resources.prerequisites.helm import COMMON_KINDS, Chart

WAVES_PER_REGION: Final = 10
"""More than a chain of charts is long that need each other."""

_CLUSTER_KINDS: Final = frozenset(
    {
        *("Namespace", "ClusterRole", "ClusterRoleBinding", "CustomResourceDefinition", "APIService"),
        *("MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"),
    }
)
"""Those of the kinds that charts bring that are in no namespace."""


@dataclass(frozen=True, kw_only=True)
class HelmRelease:
    chart: Chart
    version: str
    values: dict[str, Any]


def helm_releases(region: Region) -> Iterator[HelmRelease]:
    """All charts that the region's settings ask for, in order, without what its cluster brings. Raises
    UserError."""
    if region.add_ons is None:
        return
    for add_on in ADD_ONS:
        if (
            add_on.field is None
            or add_on.field in region.cloud.built_in_add_ons
            or not add_on.is_required(region)
        ):
            continue
        settings = getattr(region.add_ons, add_on.field)
        chart_names = [chart.name for chart in add_on.charts]
        if unknown := sorted(settings.values.keys() - set(chart_names)):
            raise UserError(
                f"{region.path}: the values of the add-on {add_on.name} have the top-level key "
                f"{', '.join(unknown)}, which is not one of its charts; nest the values under one of: "
                f"{', '.join(chart_names)}"
            )
        for chart in add_on.charts if settings.managed else ():
            prefix = "v" if chart.version.startswith("v") else ""
            values = deep_merge(chart.values(region), settings.values.get(chart.name, {}), keep_nulls=True)
            if _is_unset(values, chart.required_value):
                setting = ".".join(
                    (
                        "addOns",
                        dict(setting_keys(AddOns))[add_on.field],
                        "values",
                        chart.name,
                        *chart.required_value,
                    )
                )
                raise UserError(
                    f"{region.path}: the {chart.name} chart needs a value that NovaCron cannot derive: set "
                    f"{setting}"
                )
            yield HelmRelease(
                chart=_from_repository(chart, settings.repository),
                version=chart.version if settings.version is None else f"{prefix}{settings.version}",
                values=values,
            )


def _from_repository(chart: Chart, repository: str | None) -> Chart:
    """Argo CD expects the OCI registry of a Helm chart without a scheme. With `oci://` it would treat the URL
    as an artifact of its own and ignore the chart's name."""
    if repository is None:
        return chart
    if repository.startswith("oci://"):
        repository = repository.removeprefix("oci://").rstrip("/")
    return replace(chart, repository=repository)


def _is_unset(values: Any, path: Sequence[str]) -> bool:
    """Whether the fleet must say what lies there, and doesn't."""
    for key in path:
        if not isinstance(values, Mapping):
            return False
        values = values.get(key)
    return bool(path) and values is None


def applications(region: Region, argocd: ArgoCd, destination: Destination) -> list[Manifest]:
    last_wave = (region.position + 1 if argocd.region_by_region else 1) * WAVES_PER_REGION - 1
    releases = list(helm_releases(region))
    depths = dependent_depths([each.chart for each in releases])
    return [
        _application(region, argocd, destination, each, last_wave - depths[each.chart.name])
        for each in releases
    ]


def dependent_depths(charts: Sequence[Chart]) -> dict[str, int]:
    """By the name of each chart, how many waves come after its own: the longest chain of those that need
    it."""
    depths: dict[str, int] = {}

    def depth(name: str) -> int:
        if name not in depths:
            depths[name] = max(
                (1 + depth(each.name) for each in charts if name in each.depends_on), default=0
            )
        return depths[name]

    return {chart.name: depth(chart.name) for chart in charts}


def charts_project(argocd: ArgoCd, regions: Sequence[tuple[Destination, Region]]) -> Manifest:
    charts = [(destination, each.chart) for destination, region in regions for each in helm_releases(region)]
    # Some let themselves be extended there: roles for the API server's own settings.
    targets = {
        (destination, namespace)
        for destination, chart in charts
        for namespace in (chart.namespace, names.KUBE_NAMESPACE)
    }
    spec = {
        "description": "Helm charts of the add-ons in NovaCron's clusters",
        "sourceRepos": sorted({chart.repository for _, chart in charts}),
        "destinations": [destination.manifest(namespace) for destination, namespace in sorted(targets)],
        "clusterResourceWhitelist": _whitelist(cluster_scoped=True),
        "namespaceResourceWhitelist": _whitelist(cluster_scoped=False),
    }
    return argocd_object(argocd, "AppProject", names.argocd_application(names.ADD_ONS), spec)


def allowed_kinds() -> set[tuple[str, str]]:
    """Group and kind of all that charts bring, installed here or not: so the project seldom changes."""
    extra = (each for add_on in ADD_ONS for chart in add_on.charts for each in chart.extra_kinds)
    split = (each.partition(".") for each in (*COMMON_KINDS, *extra))
    return {(group, kind) for kind, _, group in split}


def _whitelist(*, cluster_scoped: bool) -> list[dict[str, str]]:
    return [
        {"group": group, "kind": kind}
        for group, kind in sorted(allowed_kinds())
        if (kind in _CLUSTER_KINDS) == cluster_scoped
    ]


def _application(
    region: Region, argocd: ArgoCd, destination: Destination, helm_release: HelmRelease, wave: int
) -> Manifest:
    release = helm_release.chart.release or helm_release.chart.name
    options = [*SYNC_POLICY["syncOptions"], CREATE_NAMESPACE]
    ignored: dict[str, Any] = {}
    if helm_release.chart.ignore_differences:
        options.append("RespectIgnoreDifferences=true")
        ignored = {"ignoreDifferences": [dict(each) for each in helm_release.chart.ignore_differences]}
    return argocd_object(
        argocd,
        "Application",
        names.region_application(region.environment, region.name, release),
        labels={
            labels.ENVIRONMENT: region.environment,
            labels.REGION: region.name,
            labels.PART: names.ADD_ONS,
        },
        annotations={**SERVER_SIDE_DIFF, labels.SYNC_WAVE: str(wave)},
        spec={
            "project": argocd.project or names.argocd_application(names.ADD_ONS),
            "source": {
                "repoURL": helm_release.chart.repository,
                "chart": helm_release.chart.name,
                "targetRevision": helm_release.version,
                "helm": {
                    "releaseName": release,
                    **({"valuesObject": helm_release.values} if helm_release.values else {}),
                },
            },
            "destination": destination.manifest(helm_release.chart.namespace),
            "syncPolicy": {**SYNC_POLICY, "syncOptions": options},
            **ignored,
        },
    )

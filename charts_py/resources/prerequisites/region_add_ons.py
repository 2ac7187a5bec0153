"""List the add-ons of a region: the built-in ones that it requires, and the user's charts. No I/O.

`add_ons.py` states the kinds and APIs of each built-in chart. For any other chart, they follow from
`Region.add_on_objects`, which only `synth/add_on_charts.py` sets.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from charts_py.contract.argocd import objects as argo
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.region import Region
from charts_py.contract.settings.add_ons import ChartAddOn
from charts_py.resources.prerequisites.add_ons import ADD_ONS, AddOn
from charts_py.resources.prerequisites.helm import Chart

_CRDS_PATH: Final = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
_GROUP_PATH: Final = re.compile(rf"/apis/([^/]+)/[^/]+|{re.escape(_CRDS_PATH)}/[^.]+\.(.+)")
_WORKLOAD_KINDS: Final = ("DaemonSet.apps", "Deployment.apps", "StatefulSet.apps")


def region_add_ons(region: Region) -> list[AddOn]:
    """Return the add-ons that the region lists or needs, including those that Argo CD does not install."""
    built_in = [add_on for add_on in ADD_ONS if add_on.is_required(region)]
    charts = region.add_ons.charts if region.add_ons is not None else {}
    return built_in + [
        _chart_add_on(key, charts[key], region.add_on_objects.get(key, ())) for key in sorted(charts)
    ]


def cluster_add_ons(region: Region) -> list[AddOn]:
    """Return the add-ons of the region and of the other environments in its cluster."""
    return [add_on for member in (region, *region.neighbors) for add_on in region_add_ons(member)]


def add_on_crds(region: Region) -> list[Manifest]:
    """Return the CRDs of the user's charts in the region's cluster. The other add-ons' are bundled."""
    crds = []
    for member in (*region.neighbors, region):
        for objects in member.add_on_objects.values():
            crds += [dict(each) for each in objects if argo.is_crd(each)]
    return crds


def chart_dependencies(region: Region) -> Iterator[tuple[str, str]]:
    """Yield pairs of a Helm release in the region's cluster and a release that it requires.

    A user's chart requires the add-ons whose custom resources it creates.
    """
    add_ons = [(add_on, _api_groups(add_on, region)) for add_on in cluster_add_ons(region) if add_on.charts]
    for add_on, own_groups in add_ons:
        for chart in add_on.charts:
            yield from ((chart.release_name, required) for required in chart.depends_on)
            if add_on.field is not None:
                continue
            used_groups = {kind.partition(".")[2] for kind in chart.extra_kinds} - own_groups
            for provider, groups in add_ons:
                if groups & used_groups:
                    yield from ((chart.release_name, each.release_name) for each in provider.charts)


def _api_groups(add_on: AddOn, region: Region) -> set[str]:
    matches = filter(None, map(_GROUP_PATH.fullmatch, add_on.paths(region)))
    return {match[1] or match[2] for match in matches}


def _chart_add_on(key: str, settings: ChartAddOn, objects: Sequence[Mapping[str, Any]]) -> AddOn:
    namespace = settings.namespace or key
    identities = sorted(map(ObjectId.of, objects))
    chart = Chart(
        settings.chart,
        settings.repository,
        settings.version,
        namespace,
        release=key,
        extra_kinds=tuple(sorted(set(map(qualified_kind, identities)))),
        extra_namespaces=tuple(sorted({each.namespace for each in identities} - {"", namespace})),
    )

    paths = [f"{_CRDS_PATH}/{each.name}" for each in identities if each.kind == "CustomResourceDefinition"]
    # Another installer may have chosen other names for the workloads.
    for each in identities if settings.managed else ():
        if qualified_kind(each) in _WORKLOAD_KINDS:
            paths.append(f"/apis/apps/v1/namespaces/{each.namespace}/{each.kind.lower()}s/{each.name}")
    return AddOn(
        name=key,
        setting=f"`addOns.{key}`",
        runtime_needs=lambda _: False,
        if_missing="",
        paths=lambda _: tuple(paths) or (f"/api/v1/namespaces/{namespace}",),
        charts=(chart,),
    )

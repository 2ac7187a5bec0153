"""Find the regions of different environments that run in one cluster. Such regions are neighbors.

Only an Argo CD hub gives a cluster name the same meaning in every environment.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from charts_py.contract.accessors import value_at
from charts_py.contract.finding import Finding
from charts_py.contract.region import Region
from charts_py.fleet.check import FleetSource


class HubRegion(NamedTuple):
    """A region that the hub syncs, with its fleet file."""

    file: FleetSource
    region: Region

    @property
    def entry(self) -> object:
        """The region's settings as they are written."""
        return self.file.root.value["regions"][self.region.position]


def hub_clusters(sources: Sequence[FleetSource]) -> dict[str, list[HubRegion]]:
    """Return the regions of each cluster, by the cluster's name in the hub."""
    clusters: dict[str, list[HubRegion]] = {}
    for file in sources:
        if file.environment.argocd.mode != "hub":
            continue
        for region in file.environment.regions:
            clusters.setdefault(region.cluster, []).append(HubRegion(file, region))
    return clusters


def attach_neighbors(sources: Sequence[FleetSource]) -> list[FleetSource]:
    """Return the fleet files with `Region.neighbors` set."""
    neighbors: dict[str, tuple[Region, ...]] = {}
    for members in hub_clusters(sources).values():
        for member in members:
            neighbors[member.region.path] = tuple(other.region for other in members if other is not member)

    result = []
    for file in sources:
        regions = [replace(each, neighbors=neighbors.get(each.path, ())) for each in file.environment.regions]
        result.append(replace(file, environment=replace(file.environment, regions=tuple(regions))))
    return result


def cluster_problems(sources: Sequence[FleetSource]) -> list[Finding]:
    problems: list[Finding] = []
    for members in hub_clusters(sources).values():
        problems += _unintended_sharing(members) or _second_runtimes(members)
    return problems


def _unintended_sharing(members: Sequence[HubRegion]) -> list[Finding]:
    """Report regions that only have the same name. A copied fleet file must not deploy to production."""
    unnamed = [member for member in members if not value_at(member.entry, "cluster")]

    problems = []
    for member in unnamed[1:]:
        cluster = member.region.cluster
        message = (
            f"{unnamed[0].region.path} already uses cluster {cluster}, and the Argo CD hub identifies "
            "clusters by name; give this region a different cluster name, "
            f"or set `cluster: {cluster}` to share it"
        )
        problems.append(_cluster_problem(member, message))
    return problems


def _second_runtimes(members: Sequence[HubRegion]) -> list[Finding]:
    with_runtime = [member for member in members if member.region.runtime]

    problems = []
    for member in with_runtime[1:]:
        first = with_runtime[0]
        message = (
            f"{first.region.path} ({first.file.source.file}) already runs NovaCron's runtime in cluster "
            f"{first.region.cluster}; set `runtime: false` in one of the environments, or use another cluster"
        )
        problems.append(_cluster_problem(member, message))
    return problems


def _cluster_problem(member: HubRegion, message: str) -> Finding:
    file, region = member
    key = "cluster" if value_at(member.entry, "cluster") else "name"
    mark = file.root.mark_of(("regions", region.position, key))
    return file.source.problem(mark, ("regions", region.position, "cluster"), message)

"""Validate the regions that share a cluster together, after each of them was built on its own."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Final

from charts_py.causes.attribution import with_app_cause
from charts_py.contract import names
from charts_py.contract.argocd.objects import is_crd
from charts_py.contract.external import ExternalObject
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.repository import GENERATED
from charts_py.fleet.check import FleetSource
from charts_py.fleet.shared_clusters import hub_clusters
from charts_py.generated_files.git_tree import WorkingTree
from charts_py.resources.additions import user_objects
from charts_py.resources.argocd.deployed import Deployed
from charts_py.resources.federation import member_cluster_objects
from charts_py.resources.prerequisites.externals import externals
from charts_py.resources.prerequisites.region_add_ons import add_on_crds
from charts_py.validation.checks import registry, severity
from charts_py.validation.checks.rules.uniqueness import duplicate_object
from charts_py.validation.schemas.check import RULE, RULE_MISSING, RULE_NOT_EVALUATED, SchemaCheck

if TYPE_CHECKING:
    from charts_py.synth.builder import BuildResult

NeighborObjects = Mapping[str, Sequence[Manifest]]
"""The objects of a region's neighbors, by `Region.path`."""

_REPEATED_RULES: Final = frozenset(
    [RULE, RULE_MISSING, RULE_NOT_EVALUATED, *(rule.id for rule in registry.RULES)]
)
"""The rules that run again with the objects of the neighbors."""


def built_neighbors(region: Region, builds: Mapping[str, BuildResult]) -> NeighborObjects:
    objects = {}
    for neighbor in region.neighbors:
        if neighbor.path in builds:
            objects[neighbor.path] = member_cluster_objects(neighbor, builds[neighbor.path].by_layer())
    return objects


def generated_neighbors(region: Region, root: Path) -> NeighborObjects:
    """Read the neighbors from `generated/`, for a test that builds only one region."""
    objects = {}
    for neighbor in region.neighbors:
        directory = root / GENERATED / neighbor.path
        layers = {layer: list(WorkingTree(directory).in_directory(layer)) for layer in names.ALL_PARTS}
        objects[neighbor.path] = member_cluster_objects(neighbor, layers)
    return objects


def with_neighbors(
    findings: Sequence[Finding],
    region: Region,
    built: BuildResult,
    neighbors: NeighborObjects,
    schemas: SchemaCheck,
) -> list[Finding]:
    """Return a region's findings without those that its neighbors resolve, and with those that they cause."""
    if not neighbors:
        return list(findings)

    own_objects = member_cluster_objects(region, built.by_layer())
    own_ids = set(map(ObjectId.of, own_objects))
    others: dict[ObjectId, Manifest] = {}
    for manifests in neighbors.values():
        others |= {ObjectId.of(each): each for each in manifests if ObjectId.of(each) not in own_ids}

    # A rule reports a conflict at the later object, so the region's own objects come last.
    crds = filter(is_crd, others.values())
    external = _external_objects(region, own_ids, others)
    repeated = [
        *schemas.run(
            region.path, region.kubernetes, [*crds, *built.manifests], add_on_crds=add_on_crds(region)
        ),
        *registry.run(
            region.path,
            [*others.values(), *own_objects],
            external,
            region.kubernetes,
            synced_by_argocd=region.synced_by_argocd,
        ),
        *_duplicates(region, own_ids, neighbors),
    ]

    causes = {(each.rule, each.object, each.field): each.cause for each in findings}
    own_findings = []
    for finding in repeated:
        if finding.object in others:
            continue
        cause = causes.get((finding.rule, finding.object, finding.field))
        if cause is None and finding.object in built.created:
            cause = with_app_cause(finding, built.sources).cause
        own_findings.append(replace(finding, cause=cause, chart=built.charts.get(finding.object, "")))

    kept = [finding for finding in findings if finding.rule not in _REPEATED_RULES]
    return kept + severity.assign_severity(own_findings, region.checks, user_objects(region) | built.created)


def _external_objects(
    region: Region, own: Collection[ObjectId], others: Collection[ObjectId]
) -> list[ExternalObject]:
    """Return the objects that one of the cluster's regions declares as existing, and that none delivers."""
    by_identity = {}
    for neighbor in region.neighbors:
        for item in externals(neighbor):
            if item.identity not in own:
                by_identity[item.identity] = replace(item, needed=False)

    by_identity |= {item.identity: item for item in externals(region)}
    return [item for identity, item in by_identity.items() if identity not in others]


def _duplicates(region: Region, own: set[ObjectId], neighbors: NeighborObjects) -> Iterator[Finding]:
    # Every region gets the same message, so the output has one error that lists all of the sources.
    message = (
        f"more than one environment delivers this object to the cluster {region.cluster}, so they would "
        "overwrite each other. Keep it in one environment, or give it another name or namespace in each."
    )
    duplicates: set[ObjectId] = set()
    for manifests in neighbors.values():
        duplicates |= own.intersection(map(ObjectId.of, manifests))

    for identity in sorted(duplicates):
        yield Finding(duplicate_object.id, message, cluster=region.path, object=identity)


def shares_a_cluster(environment: str | None, sources: Sequence[FleetSource], deployed: Deployed) -> bool:
    """Return whether an environment has neighbors, including deployed ones whose fleet file is invalid."""
    for cluster, members in hub_clusters(sources).items():
        environments = {member.region.environment for member in members}
        if environment not in environments:
            continue
        environments.update(path.partition("/")[0] for path in deployed.hub_regions.get(cluster, ()))
        if len(environments) > 1:
            return True
    return False

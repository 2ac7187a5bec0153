"""Check an object that gains another Application or definition, even if the object does not change."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Sequence, Set

from charts_py.argocd_repository.step3_applications.applications import DiscoveredApplication
from charts_py.argocd_repository.step5_objects.cluster_roots import roots_by_name
from charts_py.argocd_repository.step5_objects.placement import PlacedManifest
from charts_py.contract.argocd.application import IN_CLUSTER
from charts_py.contract.argocd.objects import sync_phases
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.grouping import group_by
from charts_py.contract.region import Region
from charts_py.contract.risks import RiskRule
from charts_py.review.breakage.context import ValidationContext
from charts_py.review.breakage.server_side import server_side_risks
from charts_py.review.repeated_objects import (
    OFTEN_REPEATED,
    distinct_versions,
    further_version_risks,
    has_unknown_name,
)


def handover_refusals(old: PlacedManifest | None, new: PlacedManifest | None) -> list[Finding]:
    if old is None or new is None or old.application is None or new.application is None:
        return []
    if old.application.name == new.application.name:
        return []  # `review/rules/apply_modes.py` reports a change of sync options.
    if not old.is_applied_client_side or new.is_applied_client_side or not sync_phases(new.manifest):
        return []
    return server_side_risks([new.manifest], ValidationContext(schema_version=Region.kubernetes))


def sharing_groups(objects: Iterable[Sequence[PlacedManifest]]) -> set[frozenset[Hashable]]:
    """Return each group of Applications that sync the same object, given the definitions of each object."""
    repeated = [each for each in objects if len(each) > 1 and each[0].identity.kind not in OFTEN_REPEATED]
    return {_group(_owners(definitions)) for definitions in repeated}


def sharing_risks(
    old: Sequence[PlacedManifest], new: Sequence[PlacedManifest], old_groups: Set[frozenset[Hashable]]
) -> list[Finding]:
    """Report an object that gains a further owner or version, given all its definitions in each revision."""
    if len(new) < 2 or has_unknown_name(new[0]):
        return []
    versions = further_version_risks(_versions_in_one_source(old), _versions_in_one_source(new))
    return [*_further_owner(old, new, old_groups), *versions]


def _versions_in_one_source(definitions: Sequence[PlacedManifest]) -> list[PlacedManifest]:
    """Return the differing definitions of the source that has the most."""
    by_source = group_by((each for each in definitions if each.target is not None), lambda each: each.target)
    return max(map(distinct_versions, by_source.values()), key=len, default=[])


def _further_owner(
    old: Sequence[PlacedManifest], new: Sequence[PlacedManifest], old_groups: Set[frozenset[Hashable]]
) -> list[Finding]:
    owners = _owners(new)
    if len(owners) < 2 or len(owners) <= len(_owners(old)):
        return []
    if not old and _group(owners) in old_groups:
        return []  # They overlapped before, so each new object of their common source would repeat the risk.

    first = new[0]
    fix = "change its name or namespace, or keep it in only one Application"
    severity = Severity.DANGER
    if first.identity.kind in OFTEN_REPEATED and all(each.manifest == first.manifest for each in new):
        severity = Severity.WARNING

    # Root Applications in clusters/eu and clusters/us may each bootstrap their own Argo CD.
    environments = {max(roots_by_name([owner.lineage[-1].file], "."), default="") for owner in owners}
    if first.cluster == IN_CLUSTER and len(environments - {""}) == len(owners):
        severity = Severity.WARNING
        fix = f"pass --cluster if they belong to different clusters. Otherwise, {fix}"

    names = " and ".join(sorted(owner.name for owner in owners))
    consequence = f"the Applications {names} each sync it, so one can overwrite or prune it for the other"
    return [Finding(RiskRule.OBJECT_SHARED, consequence, fix, severity=severity)]


def _owners(definitions: Sequence[PlacedManifest]) -> list[DiscoveredApplication]:
    owners = {}
    for placed in definitions:
        if placed.application is not None and sync_phases(placed.manifest):
            owners[placed.application.identity] = placed.application
    return list(owners.values())


def _group(owners: Iterable[DiscoveredApplication]) -> frozenset[Hashable]:
    return frozenset(owner.identity for owner in owners)

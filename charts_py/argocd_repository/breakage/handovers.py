"""Check an object that gains another Application or definition, even if the object does not change."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Sequence, Set

from charts_py.application_sets.placeholders import has_placeholder
from charts_py.argocd_repository.step3_applications.applications import DiscoveredApplication
from charts_py.argocd_repository.step4_sources.targets import Target
from charts_py.argocd_repository.step5_objects.cluster_roots import roots_by_name
from charts_py.argocd_repository.step5_objects.placement import OFTEN_REPEATED, PlacedManifest
from charts_py.contract.argocd.application import IN_CLUSTER
from charts_py.contract.argocd.objects import sync_phases
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.region import Region
from charts_py.contract.risks import RiskRule
from charts_py.renderers.random_marks import RANDOM
from charts_py.review.breakage.context import ValidationContext
from charts_py.review.breakage.server_side import server_side_risks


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
    if len(new) < 2:
        return []
    name = str(new[0].key)
    if "generateName" in new[0].manifest["metadata"] or RANDOM in name or has_placeholder(name):
        return []  # The real names can differ.
    return [*_further_owner(old, new, old_groups), *_further_version(old, new)]


def _further_version(old: Sequence[PlacedManifest], new: Sequence[PlacedManifest]) -> list[Finding]:
    """Argo CD's `NormalizeTargetObjects` keeps the last definition, and the sync succeeds with a warning."""
    versions = _versions_in_one_source(new)
    if len(versions) <= max(1, len(_versions_in_one_source(old))):
        return []
    files = " and ".join(sorted({placed.path for placed in versions}))
    consequence = (
        f"its source has {len(versions)} different definitions of it, in {files}, and Argo CD applies only "
        "the last"
    )
    severity = Severity.WARNING if new[0].identity.kind in OFTEN_REPEATED else Severity.DANGER
    return [Finding(RiskRule.OBJECT_REPEATED, consequence, "rename or remove the others", severity=severity)]


def _versions_in_one_source(definitions: Sequence[PlacedManifest]) -> list[PlacedManifest]:
    """Return the differing definitions of the source that has the most."""
    by_source: dict[Target, list[PlacedManifest]] = {}
    for placed in definitions:
        if placed.target is not None and sync_phases(placed.manifest):
            versions = by_source.setdefault(placed.target, [])
            if all(each.manifest != placed.manifest for each in versions):
                versions.append(placed)
    return max(by_source.values(), key=len, default=[])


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

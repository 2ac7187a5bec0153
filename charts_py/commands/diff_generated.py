"""Review the generated files of a fleet, and the settings with which they are rolled out."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from charts_py.causes.verdicts import Sources
from charts_py.contract.finding import Finding
from charts_py.contract.waivers import utc_today
from charts_py.fleet.shared_file import SHARED_FILE
from charts_py.generated_files.destination_files import read_destinations, with_moved_files
from charts_py.generated_files.destinations import Destinations
from charts_py.generated_files.git_tree import ChangedFile, WorkingTree
from charts_py.inputs.git import file_at, read_file
from charts_py.review.fleet.access_changes import Manifests, access_risks
from charts_py.review.fleet.files import other_files, review_files
from charts_py.review.fleet.takeovers import LiveKey, Takeover
from charts_py.review.fleet.unchanged_images import unchanged_image_notes
from charts_py.review.fleet.validation_contexts import FleetContexts
from charts_py.review.model import Report, Verdict
lazy from charts_py.commands.diff_overrides import review_with_overrides
lazy from charts_py.review.fleet.project_settings import weakened_project_risks
lazy from charts_py.review.fleet.rollout_settings import weakened_rollout_risks


def fleet_destinations(
    root: Path, base: str, files: Sequence[ChangedFile], tree: WorkingTree | None = None
) -> Destinations:
    return read_destinations(
        root,
        files,
        lambda name: file_at(root, base, f"fleet/{name}"),
        lambda name: read_file(root / "fleet" / name),
        tree,
    )


def review_generated(
    root: Path,
    base: str,
    files: Sequence[ChangedFile],
    destinations: Destinations,
    sources: Sources,
    *,
    takeovers: Mapping[LiveKey, Takeover],
) -> Report:
    """Return the verdicts with their causes. A fleet without overrides reads no other commit than `base`."""
    contexts = FleetContexts(root, utc_today()).of_regions
    manifests = with_moved_files(root, files, destinations)

    if _has_overrides(destinations, sources):

        def review(changed: Sequence[ChangedFile], synced: WorkingTree) -> list[Verdict]:
            targets = fleet_destinations(root, base, changed, synced)
            return review_files(changed, synced, targets, takeovers, contexts, files_in_git=manifests)

        return review_with_overrides(root, base, manifests, destinations, sources, review=review)

    tree = WorkingTree(root)
    verdicts = sources.with_causes(review_files(manifests, tree, destinations, takeovers, contexts))
    changed = Manifests(manifests, tree)
    return Report(
        verdicts=verdicts,
        risks=list(access_risks(root, destinations, in_git=changed, synced=changed)),
        other_files=other_files(files, verdicts),
        notes=unchanged_image_notes(verdicts, tree),
    )


def _has_overrides(destinations: Destinations, sources: Sources) -> bool:
    for revision in (destinations.before, destinations.after):
        if any(application.override for application in revision.deployed.applications.values()):
            return True
    return sources.edits_overrides


def argocd_setting_risks(sources: Sources, destinations: Destinations) -> Iterator[Finding]:
    """Yield the risks of edits to `argocd` and the region order. Other edits do not load the generator."""
    for fleet in sources.changed_fleet_files():
        if edits := [edit for edit in fleet.edits if edit.path[0] == "argocd" or edit.path == ("regions",)]:
            is_shared = all(Path(fleet.cause(edit).file).name == SHARED_FILE for edit in edits)
            file = f"fleet/{SHARED_FILE}" if is_shared else f"fleet/{fleet.environment}.yaml"
            change = fleet.environment, fleet.old_settings, fleet.new_settings
            is_awaited = destinations.before.deployed.is_awaited(fleet.environment)
            for risk in (
                *weakened_project_risks(*change),
                *weakened_rollout_risks(*change, is_awaited=is_awaited),
            ):
                yield risk.in_file(file)

"""Compare a directory with its version at a commit, and pass the changed objects to `charts_py.review`."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from charts_py.argocd_repository import settings, waivers
from charts_py.argocd_repository.discovery import read_revisions
from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.step1_git_tree.snapshot import Snapshot
from charts_py.argocd_repository.step2_roots import undeployed
from charts_py.argocd_repository.step5_objects.chart_updates import with_chart_updates
from charts_py.argocd_repository.step5_objects.comparison import ObjectComparison
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement
from charts_py.argocd_repository.step5_objects.selection import Selection
from charts_py.argocd_repository.step6_accounting.evidence import collect_evidence
from charts_py.argocd_repository.step6_accounting.file_report import build_report
from charts_py.argocd_repository.step6_accounting.file_states import decide
from charts_py.argocd_repository.unused_inputs import with_unused_inputs
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.fleet.problem import FleetError
from charts_py.renderers.cache import Cache
from charts_py.review.model import Report


def compare_directory(
    working_tree: Snapshot,
    base: str,
    named_clusters: Mapping[str, str],
    *,
    cache: Cache,
    full: bool,
    omitted: Collection[tuple[str, ObjectId]] = (),
) -> Report:
    """Return the report for the changes since the commit `base`. With `full`, no note is shortened.

    `omitted` are the clusters and identities of objects that the caller reports itself.

    Raises:
        UserError: The directory has no manifests, or the change makes a file invalid.
    """
    base_tree = replace(working_tree, commit=base)
    changed_paths = frozenset(working_tree.changed_paths(base))
    old_file = base_tree.tree.content(settings.FILE)
    new_file = working_tree.tree.content(settings.FILE)
    base_settings = settings.parse_base_settings(old_file)
    effective_settings = settings.settings_for_change(base_settings, settings.parse_settings(new_file))

    # Steps 1 to 4: find what each revision deploys.
    snapshots = base_tree, working_tree
    with read_revisions(snapshots, effective_settings, cache=cache, changed_paths=changed_paths) as revisions:
        _require_manifests(revisions)
        if not named_clusters and undeployed.manages_its_applications(revisions[0]):
            undeployed.set_aside_unused_roots(revisions)

        # Step 5: find the objects that change.
        selection = Selection(revisions, changed_paths)
        _refuse_new_invalid_files(selection)
        placement = ClusterPlacement(selection.targets, named_clusters)
        comparison = ObjectComparison(placement, selection)
        changes = comparison.changed_objects(omitted)
        pairs = [changed.pair for changed in changes]
        changed_objects = [side for pair in pairs for side in (pair.old, pair.new) if side is not None]

        # Step 6: account for each changed file.
        knows_clusters = bool(base_settings.clusters)
        files = list(collect_evidence(selection, placement, changed_objects, knows_clusters=knows_clusters))

        # The risk rules claim less if a part of the change is unknown, so they run last.
        is_known = not any(decide(evidence).obstacles for evidence in files)
        verdicts = comparison.verdicts(changes, is_whole_change_known=is_known)
        report = build_report(selection, files, [pair.latest for pair in pairs], verdicts, full=full)
        report = replace(report, base=base, notes=[*report.notes, *comparison.neighbors.notes()])
        report = with_chart_updates(report, selection, placement)
        report = with_unused_inputs(report, selection)

    report = waivers.apply(report, effective_settings)
    return waivers.with_settings_change(report, old_file, new_file)


def _require_manifests(revisions: Sequence[RepositoryRevision]) -> None:
    if not any(revision.has_manifests() for revision in revisions):
        directory = revisions[-1].contents.snapshot.directory
        raise UserError(
            f"{directory} contains no Kubernetes manifests, either now or at the base commit; pass "
            "the directory of your manifests, kustomizations or charts to --directory. If the repository "
            "has only values files, its Applications are defined elsewhere; commit a copy of them here"
        )


def _refuse_new_invalid_files(selection: Selection) -> None:
    """Refuse a file that the change makes invalid. Ignoring it would report its objects as pruned."""
    before, after = selection.revisions
    known_problems: set[Finding] = set()
    for target in selection.targets[before]:
        known_problems.update(before.reader.output(target).problems)

    problems = set()
    for target in selection.targets[after]:
        for problem in after.reader.output(target).problems:
            is_new = problem not in known_problems or problem.location.file in selection.changed_paths
            if is_new and (after.in_scope(target) or after.contents.in_scope(problem.location.file)):
                problems.add(problem)

    # If an Application that syncs its own file becomes invalid, no source reads that file any more.
    former_definitions = after.retired.intersection(definition.path for definition in before.definitions)
    for path in selection.changed_paths & (after.loose_paths() | former_definitions):
        if before.contents.file(path).documents and not before.contents.file(path).errors:
            problems.update(error.in_file(path) for error in after.contents.file(path).errors)
    if problems:
        raise FleetError(problems)

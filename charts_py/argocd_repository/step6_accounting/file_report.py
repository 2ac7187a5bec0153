"""Build a report that accounts for each changed file."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.step1_git_tree.snapshot import is_below
from charts_py.argocd_repository.step3_applications.expansion import ARGOCD_KINDS
from charts_py.argocd_repository.step5_objects.placement import PlacedManifest
from charts_py.argocd_repository.step5_objects.selection import Outcome, Selection
from charts_py.argocd_repository.step6_accounting import notes, suggestions
from charts_py.argocd_repository.step6_accounting.file_states import Evidence, decide, may_hide_fault
from charts_py.argocd_repository.waivers import waiver_of_entry
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import ObjectId
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.risks import RiskRule
from charts_py.contract.settings.waiver import Waiver
from charts_py.review.model import NotEvaluated, OtherFile, Report, Verdict
from charts_py.review.rules.applications import broken_source_risk, repaired_source_risk


def build_report(
    selection: Selection,
    all_evidence: Sequence[Evidence],
    changed: Sequence[PlacedManifest],
    verdicts: Sequence[Verdict],
    *,
    full: bool,
) -> Report:
    """Return a report with the state of each file, the notes and the suggested settings."""
    after = selection.revisions[-1]
    files = []
    other_files = []
    not_evaluated = set()
    known: dict[Outcome, list[NotEvaluated]] = {Outcome.BROKEN: [], Outcome.REPAIRED: []}
    suggested = [*_working_installations(selection), *_exclusions(after, changed, verdicts)]
    for evidence in all_evidence:
        decision = decide(evidence)
        if evidence.path in selection.changed_paths:
            files.append(decision.file)
        if evidence.is_in_directory and not evidence.changes_objects and not decision.obstacles:
            other_files.append(OtherFile(path=evidence.path))

        for obstacle in decision.obstacles:
            entry = NotEvaluated(
                file=evidence.path,
                application=obstacle.application,
                reason=obstacle.reason,
                remedy=obstacle.remedy,
                needs_fetch=obstacle.needs_fetch,
            )
            if obstacle.outcome in known:
                known[obstacle.outcome].append(entry)
                continue
            not_evaluated.add(entry)
            if obstacle.suggestion and not waiver_of_entry(entry, after.contents.settings):
                suggested.append(obstacle.suggestion)

    changed_files = [evidence for evidence in all_evidence if evidence.path in selection.changed_paths]
    safe = [each for each in set(suggested) if not any(may_hide_fault(each, file) for file in changed_files)]
    return Report(
        verdicts=verdicts,
        files=files,
        other_files=other_files,
        not_evaluated=sorted(not_evaluated),
        risks=[*_broken_risks(known[Outcome.BROKEN], after), *_repair_risks(known[Outcome.REPAIRED])],
        notes=list(notes.change_notes(selection, changed, files, full=full)),
        suggested_settings=suggestions.settings_text(safe),
        location_noun="Cluster",
    )


def _broken_risks(entries: Sequence[NotEvaluated], after: RepositoryRevision) -> Iterator[Finding]:
    def outcome(entry: NotEvaluated) -> tuple[str, str, Waiver | None]:
        return (
            entry.reason,
            entry.remedy,
            waiver_of_entry(entry, after.contents.settings, RiskRule.OBJECT_REFUSED),
        )

    for (reason, remedy, waiver), group in group_by(entries, outcome).items():
        risk = broken_source_risk(_source_names(group), reason, remedy)
        yield risk.waived(waiver.expires, waiver.reason) if waiver else risk


def _repair_risks(entries: Sequence[NotEvaluated]) -> list[Finding]:
    return [repaired_source_risk(_source_names(entries))] if entries else []


def _source_names(entries: Sequence[NotEvaluated]) -> str:
    names = sorted({entry.application or entry.file for entry in entries})
    return f"the source of {join_truncated(names, notes.MAX_NAMES)}"


def _working_installations(selection: Selection) -> list[suggestions.Suggestion]:
    """If a guessed installation of a root chart was already broken, suggest listing the other ones."""
    before = selection.revisions[0]
    wrong_guesses = set()
    for target in selection.affected[before]:
        error = before.reader.output(target).error
        if error is not None and error.is_broken and (installation := before.guessed_installation(target)):
            wrong_guesses.add(installation)

    charts = {installation.path for installation in wrong_guesses}
    working = notes.guessed_installations(before, before.targets) - wrong_guesses
    return [suggestions.root_chart(installation) for installation in working if installation.path in charts]


def _exclusions(
    revision: RepositoryRevision, changed: Sequence[PlacedManifest], verdicts: Sequence[Verdict]
) -> Iterator[suggestions.Suggestion]:
    """Suggest excluding the source of each danger that is only assumed to be deployed."""
    if not revision.definitions:
        return  # All Applications are elsewhere, so a source without one is normal.
    dangers: set[tuple[str, ObjectId]] = set()
    for verdict in verdicts:
        if verdict.severity == Severity.DANGER:
            dangers.update((cluster, verdict.object) for cluster in verdict.clusters)

    for placed in changed:
        if placed.application or placed.key not in dangers or placed.identity.kind in ARGOCD_KINDS:
            continue
        source = placed.target.directory if placed.target else placed.path
        # Excluding the files that bootstrap Argo CD would hide their Applications too.
        if not any(is_below(definition.path, source) for definition in revision.definitions):
            yield suggestions.exclusion(source)

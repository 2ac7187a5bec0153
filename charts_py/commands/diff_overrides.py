"""Review the generated manifests of a fleet that has overrides before or after the change."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from charts_py.causes.verdicts import Sources
from charts_py.contract import names
from charts_py.contract.accessors import mapping, text
from charts_py.contract.finding import Cause, Finding
from charts_py.contract.grouping import group_by
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import ARGOCD, layer_directory
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.generated_files.destinations import Destinations
from charts_py.generated_files.git_tree import ChangedFile, WorkingTree
from charts_py.inputs.git import existing_commits, shallow_advice
from charts_py.review.fleet.access_changes import Manifests, access_risks
from charts_py.review.fleet.files import other_files
from charts_py.review.fleet.overrides import messages
from charts_py.review.fleet.overrides.applications import without_mechanism
from charts_py.review.fleet.overrides.avoided_changes import remaining_changes
from charts_py.review.fleet.overrides.commits import Transition, commit_before_last_release, find_transitions
from charts_py.review.fleet.overrides.effective_files import effective_files
from charts_py.review.fleet.overrides.pins import Pin, RegionLayer, directory_among, find_pins
from charts_py.review.fleet.overrides.verdicts import kept_verdicts, split_by_file, with_override_advice
from charts_py.review.fleet.unchanged_images import unchanged_image_notes
from charts_py.review.model import NotEvaluated, Report, Verdict
from charts_py.synth.overrides import commit_problem

_Review = Callable[[Sequence[ChangedFile], WorkingTree], list[Verdict]]


def review_with_overrides(
    root: Path,
    base: str,
    files: Sequence[ChangedFile],
    destinations: Destinations,
    sources: Sources,
    *,
    review: _Review,
) -> Report:
    """Report what the regions receive, and what overrides keep from them.

    Raises:
        UserError: A new override names a commit that is unknown or not merged.
    """
    before, after = find_pins(destinations.before.deployed), find_pins(destinations.after.deployed)
    for directory, commit in _new_overrides(before, after, sources):
        _check_commit(root, directory, commit, sources)

    transitions = find_transitions(root, base, before, after)
    effective = effective_files(root, base, files, transitions)
    tree = WorkingTree(root, effective.pinned_contents)
    applied = review(effective.applied, tree)
    kept = list(kept_verdicts(review(files, WorkingTree(root)), effective.kept)) if effective.kept else []
    shown = [*without_mechanism(applied, transitions.values()), *kept]

    # A region that is removed together with its override does not return to the branch.
    remaining = {
        key: each for key, each in transitions.items() if key in destinations.after.deployed.applications
    }
    edited = [file for file in files if file.old != file.new]
    kept_from = [effective.kept[path] for verdict in kept for path in verdict.files]
    changed = {directory_among(path, remaining) for verdict in applied for path in verdict.files}
    impacts = {}
    for directory, transition in remaining.items():
        if transition.edits_override:
            impacts[directory] = _impact(root, base, transition, review, changes_objects=directory in changed)

    in_git = Manifests(files, WorkingTree(root))
    access = access_risks(root, destinations, in_git=in_git, synced=Manifests(effective.applied, tree))
    return Report(
        verdicts=_with_causes(shown, transitions, sources),
        other_files=other_files(edited, [*applied, *kept]),
        not_evaluated=list(_missing_history(root, transitions.values())),
        risks=[*access, *_override_risks(remaining, impacts)],
        notes=[
            *messages.hold_notes(remaining.values()),
            *messages.kept_notes(kept_from),
            *unchanged_image_notes(applied, tree),
            *messages.assumption_notes(remaining.values(), kept_from),
            *messages.possible_hold_notes(each for key, each in remaining.items() if key in changed),
        ],
    )


def _new_overrides(
    before: Mapping[str, Pin], after: Mapping[str, Pin], sources: Sources
) -> list[tuple[str, str]]:
    """Return the directory and the commit of each. An older override never fails another team's change."""
    added = set()
    for directory, pin in after.items():
        if pin.override and pin != before.get(directory):
            added.add((directory, pin.override))

    # Synth refuses a bad commit, so it is usually only in the fleet file.
    for fleet in sources.changed_fleet_files():
        old = _written_overrides(fleet.environment, fleet.old_settings)
        added |= _written_overrides(fleet.environment, fleet.new_settings).items() - old.items()
    added |= {(entry.directory, entry.commit) for entry in sources.override_entries if entry.commit}
    return sorted(added)


def _written_overrides(environment: str, settings: Mapping[str, Any]) -> dict[str, str]:
    commits = {}
    for layer, layer_settings in mapping(settings, "argocd", "layers").items():
        for region, commit in mapping(layer_settings, "overrides").items():
            if commit is not None:
                commits[layer_directory(environment, region, layer)] = str(commit)
    return commits


def _check_commit(root: Path, directory: str, commit: str, sources: Sources) -> None:
    place = RegionLayer.of(directory)
    fleet = sources.fleet_file(place.environment)
    revision = text(fleet.root.value if fleet else {}, "argocd", "revision") or ArgoCd().revision

    problem: str | None
    if existing_commits(root, [commit]) == [commit]:
        problem = commit_problem(root, revision, directory, commit)
    else:
        advice = shallow_advice(root) or "run git fetch, or set a merged commit with novacron override"
        problem = f"{commit!r} is not the full hash of a commit in this repository; {advice}"
    if problem:
        files = [entry.file.path for entry in sources.override_entries if entry.directory == directory]
        file = files[0] if files else f"fleet/{place.environment}.yaml"
        raise UserError(f"{file}: the override of {place}: {problem}")


def _with_causes(
    verdicts: Iterable[Verdict], transitions: Mapping[str, Transition], sources: Sources
) -> list[Verdict]:
    """Attribute the changes in a region that gets another commit to the edits of its layer's overrides."""
    causes, by_application = {}, {}
    for directory, transition in transitions.items():
        if not transition.stays:
            causes[directory] = _override_edits(transition, sources)
        if transition.edits_override:
            by_application[names.region_application(*transition.place)] = _override_edits(transition, sources)

    def edits_of(path: str) -> tuple[Cause, ...]:
        return causes.get(directory_among(path, causes), ())

    attributed, others = [], []
    for verdict in verdicts:
        if _changes_only_the_commit(verdict) and by_application.get(verdict.object.name):
            attributed.append(replace(verdict, causes=by_application[verdict.object.name]))
            continue
        for part in split_by_file(verdict, lambda path: tuple(map(str, edits_of(path)))).values():
            edits = edits_of(part.files[0])
            if edits and not part.kept_by_override:
                attributed.append(replace(with_override_advice(part), causes=edits))
            else:
                others.append(part)
    return [*attributed, *sources.with_causes(others)]


def _changes_only_the_commit(verdict: Verdict) -> bool:
    if verdict.clusters[0] != ARGOCD or len(verdict.changes) != 1:
        return False
    return verdict.changes[0].is_under("spec.source.targetRevision")


def _override_edits(transition: Transition, sources: Sources) -> tuple[Cause, ...]:
    environment, region, layer = transition.place
    regions = (region,) if transition.edits_override else transition.old_pin.held_by
    directories = [layer_directory(environment, name, layer) for name in regions]
    if entries := [entry for entry in sources.override_entries if entry.directory in directories]:
        return tuple(entry.cause for entry in entries)

    settings = [("argocd", "layers", layer, "overrides", name) for name in regions]
    for fleet in sources.changed_fleet_files():
        if fleet.environment == environment:
            # The removal of the last override can remove any of its parent keys.
            edits = []
            for edit in fleet.edits:
                if any(path[: len(edit.path)] == edit.path for path in settings):
                    edits.append(edit)
            return tuple(fleet.cause(edit) for edit in edits or fleet.edits)
    return ()


def _impact(
    root: Path, base: str, transition: Transition, review: _Review, *, changes_objects: bool
) -> messages.Impact:
    directory, old_override = transition.directory, transition.old_pin.override
    if not transition.new_pin.override:
        return messages.Impact(remaining=remaining_changes(root, base, directory, old_override))
    if old_override or changes_objects:
        return messages.Impact(changes_objects=changes_objects)

    # An urgent fix, or a rollback after a merged revert, is meant for a region that lacks the last release.
    earlier = commit_before_last_release(root, transition)
    if earlier is None:
        return messages.Impact()
    behind = effective_files(root, base, [], {directory: replace(transition, old_commit=earlier)})
    verdicts = review(behind.applied, WorkingTree(root, behind.pinned_contents))
    return messages.Impact(earlier_commit=earlier, if_behind=verdicts)


def _override_risks(
    transitions: Mapping[str, Transition], impacts: Mapping[str, messages.Impact]
) -> Iterator[Finding]:
    edited = [transitions[directory] for directory in impacts]
    for environment, group in group_by(edited, lambda each: each.place.environment).items():
        for risk in messages.override_risks(group, impacts):
            yield risk.in_file(f"fleet/{environment}.yaml")


def _missing_history(root: Path, transitions: Iterable[Transition]) -> Iterator[NotEvaluated]:
    """A shallow clone can fetch what it lacks. A commit that has vanished must not block the change."""
    for transition in transitions:
        if transition.is_estimate and not transition.stays and (advice := shallow_advice(root)):
            reason = "the commit that an overridden or held region runs is missing"
            yield NotEvaluated(file=transition.directory, reason=reason, remedy=advice)

"""Describe what overrides do to regions, including what Git cannot know about them. No I/O."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from charts_py.contract.finding import Finding, Severity
from charts_py.contract.grouping import group_by
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.risks import RiskRule
from charts_py.review.fleet.overrides.commits import Transition
from charts_py.review.model import Report, Verdict

_MAX_LISTED: Final = 5
_FIND_RUNNING: Final = (
    "if the RUNS column of novacron status shows an earlier commit, pass that commit to novacron diff to see "
    "what the region receives"
)
REVERT_FIRST: Final = "if one of them is the fault, revert or fix it before you remove the override"


@dataclass(frozen=True, kw_only=True)
class Impact:
    """What Git shows about the edit of one region's override."""

    changes_objects: bool = False
    remaining: Sequence[str] = ()
    """The changes that a removed override has avoided, and that the branch still has."""
    earlier_commit: str = ""
    """The commit before the layer's last release, if a new override changes no object."""
    if_behind: Sequence[Verdict] = ()
    """What the region receives if it runs `earlier_commit`."""


def override_risks(edited: Iterable[Transition], impacts: Mapping[str, Impact]) -> Iterator[Finding]:
    """Describe the overrides that are added, changed or removed, once for regions with the same outcome."""
    groups = group_by(edited, lambda each: _risk(each, impacts[each.directory]))
    for risk, group in groups.items():
        yield replace(risk, problem=f"in {_regions(group)}, {risk.problem}")


def _risk(transition: Transition, impact: Impact) -> Finding:
    consequence = f"{transition.place.layer} {_outcome(transition)}"
    old_override = transition.old_pin.override

    if transition.is_estimate and not transition.stays:
        return Finding(
            RiskRule.REGION_OVERRIDDEN,
            f"{consequence}. Its previous commit is missing from this repository, so this report compares "
            f"with {_short(transition.old_commit)} instead",
            "check the region with argocd app diff, because other objects can change too",
        )

    if impact.remaining:
        consequence += f". It {remaining_clause(impact.remaining)}"
        return Finding(RiskRule.REGION_OVERRIDDEN, consequence, REVERT_FIRST)

    if old_override and transition.new_pin.override:
        fix = f"make sure that it has synced {_short(old_override)}, with which this report compares"
    elif old_override:
        fix = "make sure that the branch no longer has the fault for which the override was added"
    elif impact.changes_objects:
        consequence += f". This report assumes that it has synced {_short(transition.old_commit)}"
        fix = _FIND_RUNNING
    else:
        consequence += (
            ". Git does not show whether it already has these manifests. If it does, this is a hold. If it "
            "is behind, it receives every change up to that commit at once"
        )
        fix = _FIND_RUNNING

    if impact.if_behind:
        worst_first = sorted(impact.if_behind, key=lambda verdict: verdict.severity, reverse=True)
        received = join_truncated([_summary(verdict) for verdict in worst_first], _MAX_LISTED)
        consequence += (
            f". If it is one release behind, novacron diff {_short(impact.earlier_commit)} shows what it "
            f"receives: {received}"
        )
    may_be_dangerous = Report(verdicts=impact.if_behind).fails(Severity.DANGER)
    severity = Severity.DANGER if may_be_dangerous else Severity.NOTICE
    return Finding(RiskRule.REGION_OVERRIDDEN, consequence, fix, severity=severity)


def _summary(verdict: Verdict) -> str:
    details = [str(verdict.effect)]
    for old, new in verdict.image_changes:
        if old and new:
            details.append(f"{old.reference} -> {new.reference}")
    details += [f"danger {risk.rule}" for risk in verdict.risks if risk.severity is Severity.DANGER]
    return f"{verdict.object} ({', '.join(details)})"


def remaining_clause(remaining: Sequence[str]) -> str:
    return f"will receive changes that the override has avoided: {join_truncated(remaining, _MAX_LISTED)}"


def _outcome(transition: Transition) -> str:
    pin = transition.new_pin
    if pin.override:
        return f"runs commit {_short(pin.override)}, regardless of the order and the soak"
    if pin.held_by:
        return f"loses its override, but keeps its commit because of {_blocker(transition)}"
    return "loses its override, and follows the branch again, after any earlier waves"


def kept_detail(transition: Transition) -> str:
    return f"{_blocker(transition)} keeps this change from the region until you remove that override"


def kept_notes(transitions: Iterable[Transition]) -> Iterator[str]:
    """Yield a sentence for each override that keeps a part of the change from regions."""
    for blocker, group in group_by(transitions, _blocker).items():
        yield f"This change does not reach {_regions(group)} until you remove {blocker}."


def hold_notes(transitions: Iterable[Transition]) -> Iterator[str]:
    """Yield sentences about the later regions that an override starts or stops holding."""
    for clause, group in group_by(transitions, _hold_clause).items():
        if clause:
            yield f"In {_regions(group)}, {clause}."


def _hold_clause(transition: Transition) -> str:
    old, new, layer = transition.old_pin, transition.new_pin, transition.place.layer
    if new.held_by and not old.held_by:
        return f"{layer} stays at the commit that it has, because it comes after {_blocker(transition)}"
    if old.held_by and transition.new_commit is None:
        return f"{layer} is no longer held, and receives the changes that were merged in the meantime"
    return ""


def assumption_notes(transitions: Iterable[Transition], kept_from: Sequence[Transition]) -> Iterator[str]:
    """Yield the commit that the report assumes for each held region that the change concerns."""
    held = []
    for each in transitions:
        starts_or_ends = bool(each.old_pin.held_by) != bool(each.new_pin.held_by)
        if starts_or_ends or (each.new_pin.held_by and each in kept_from):
            held.append(each)

    for (layer, commit), group in group_by(held, lambda each: (each.place.layer, each.old_commit)).items():
        yield (
            f"This report assumes that {layer} had synced {_short(commit)} in {_regions(group)} when its "
            "hold began. If the rollout stopped earlier, the images, changes and risks there can differ: "
            f"{_FIND_RUNNING}."
        )


def possible_hold_notes(changed: Iterable[Transition]) -> Iterator[str]:
    """Yield a caveat for new overrides that change objects, because the region may never have advanced."""
    added = [each for each in changed if each.new_pin.override and not each.old_pin.override]
    groups = group_by(added, lambda each: (each.place.layer, each.new_pin.override))
    for (layer, commit), group in groups.items():
        yield (
            f"Git does not show whether the override of {layer} in {_regions(group)} is a hold. A region "
            f"that still runs {_short(commit)} does not change: the restarts, downgrades and other changes "
            f"that this report lists for {layer} do not happen there. Check the RUNS column of novacron "
            "status."
        )


def _blocker(transition: Transition) -> str:
    regions = transition.new_pin.held_by or (transition.place.region,)
    return f"the override of {transition.place.layer} in {join_truncated(regions, _MAX_LISTED)}"


def _regions(transitions: Iterable[Transition]) -> str:
    return join_truncated(sorted({each.place.cluster for each in transitions}), _MAX_LISTED)


def _short(commit: str) -> str:
    return commit[:12]

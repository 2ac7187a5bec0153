"""Describe what overrides do to regions, including what Git cannot know about them. No I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from typing import Final

from charts_py.contract.grouping import group_by
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.risks import RiskRule, Severity
from charts_py.review.fleet.overrides.commits import Transition
from charts_py.review.model import Risk

_MAX_LISTED: Final = 5
_FIND_RUNNING: Final = (
    "if novacron status shows the region at an earlier commit, pass that commit to novacron diff to see what "
    "the region receives"
)


def override_risks(edited: Iterable[Transition], changed_directories: Collection[str]) -> Iterator[Risk]:
    """Describe the overrides that are added, changed or removed, once for regions with the same outcome."""
    groups = group_by(edited, lambda each: _risk(each, changes_objects=each.directory in changed_directories))
    for risk, group in groups.items():
        yield replace(risk, consequence=f"in {_regions(group)}, {risk.consequence}")


def _risk(transition: Transition, *, changes_objects: bool) -> Risk:
    consequence = f"{transition.place.layer} {_outcome(transition)}"
    old_override = transition.old_pin.override

    if transition.is_estimate and not transition.stays:
        return Risk(
            RiskRule.REGION_OVERRIDDEN,
            f"{consequence}. Its previous commit is missing from this repository, so this report compares "
            f"with {_short(transition.old_commit)} instead",
            "check the region with argocd app diff, because other objects can change too",
        )

    if old_override and transition.new_pin.override:
        fix = f"make sure that it has synced {_short(old_override)}, with which this report compares"
    elif old_override:
        fix = "make sure that the branch no longer has the fault for which the override was added"
    elif changes_objects:
        consequence += f". This report assumes that it has synced {_short(transition.old_commit)}"
        fix = _FIND_RUNNING
    else:
        consequence += (
            ". Git does not show whether it already has these manifests. If it does, this is a hold. If it "
            "is behind, it receives every change up to that commit at once"
        )
        fix = _FIND_RUNNING
    return Risk(RiskRule.REGION_OVERRIDDEN, consequence, fix, reduced_severity=Severity.NOTICE)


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
        return (
            f"{layer} is no longer held, and receives the changes that were merged in the meantime. This "
            f"report assumes that it had synced {_short(transition.old_commit)}"
        )
    return ""


def _blocker(transition: Transition) -> str:
    regions = transition.new_pin.held_by or (transition.place.region,)
    return f"the override of {transition.place.layer} in {join_truncated(regions, _MAX_LISTED)}"


def _regions(transitions: Iterable[Transition]) -> str:
    return join_truncated(sorted({each.place.cluster for each in transitions}), _MAX_LISTED)


def _short(commit: str) -> str:
    return commit[:12]

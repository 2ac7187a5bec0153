"""Decide to which release a region returns, given what is known about its releases. No I/O."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final, Literal

from charts_py.contract.program.wording import short_duration
from charts_py.hub.events import Health

_HEALTH_LAG_SECONDS: Final = 10
"""For this long after a sync, Argo CD can still report the health of the release before it."""
_LONG_RUN_SECONDS: Final = 24 * 3600
_UNHEALTHY: Final = ("Progressing", "Degraded", "Suspended")

Outcome = Literal["worked", "lasted", "failed", "unclear"]


@dataclass(frozen=True, kw_only=True)
class Run:
    """One period in which a region had one release."""

    commit: str
    content: str
    """Equal for runs of the same manifests."""
    started: str
    synced: str | None
    """When its sync succeeded, or None if it never did."""
    ended: str
    """When the next sync started, or the present."""
    may_have_ended_earlier: bool = False
    """Whether an unfinished sync of another release may have come in between, without leaving a trace."""
    withdrawn: str = ""
    """How the release was rolled back or reverted."""
    doubt: str = ""
    """Why it may be bad, even if it was healthy."""
    promoted_to: str = ""
    """A region that the rollout gave this release only after it was healthy here."""
    has_later_regions: bool = False


@dataclass(frozen=True, kw_only=True)
class Candidate:
    commit: str
    outcome: Outcome
    reason: str
    has_record: bool = True
    """False if nothing at all is known about its health."""


@dataclass(frozen=True, kw_only=True)
class Decision:
    chosen: Candidate | None
    """None if the history is ambiguous, or if every release has failed."""
    others: list[Candidate]
    """The releases that are newer than the chosen one, or else all of them. The newest comes first."""


def decide(runs: Sequence[Run], health: Sequence[Health], bad_content: str) -> Decision:
    """Choose the newest release that worked, unless a newer one may have worked too.

    A release worked if Argo CD's events show it healthy, or if the rollout continued to a later region.
    Without such evidence, a long run in a last region is enough (`lasted`), and the command warns about that.
    """
    candidates = judge_all(runs, health, bad_content)
    for index, candidate in enumerate(candidates):
        if candidate.outcome == "unclear":
            break
        if candidate.outcome != "failed":
            return Decision(chosen=candidate, others=candidates[:index])
    return Decision(chosen=None, others=candidates)


def judge_all(runs: Sequence[Run], health: Sequence[Health], bad_content: str = "") -> list[Candidate]:
    """Return one candidate for each release, newest first. A region can have run a release several times."""
    candidates: dict[str, Candidate] = {}
    for run in reversed(runs):
        if not run.content or run.content == bad_content:
            continue
        earlier = _judge(run, health)
        later = candidates.setdefault(run.content, earlier)
        if later.outcome == "failed" and earlier.outcome != "failed":
            reason = f"the last time, {later.reason}; before that, {earlier.reason}"
            candidates[run.content] = replace(later, outcome="unclear", reason=reason)
        elif not later.has_record and earlier.outcome in ("worked", "lasted"):
            candidates[run.content] = replace(earlier, commit=later.commit)
    return list(candidates.values())


def _judge(run: Run, health: Sequence[Health]) -> Candidate:
    def result(outcome: Outcome, reason: str) -> Candidate:
        return Candidate(commit=run.commit, outcome=outcome, reason=reason)

    if run.withdrawn:
        return result("failed", run.withdrawn)
    if run.synced is None:
        return result("failed", "its sync did not finish")

    known = _health_until_end(run, health)
    unhealthy_since = _unhealthy_since(known)
    if (
        unhealthy_since
        and not run.promoted_to
        and _seconds(run.synced, unhealthy_since) <= _HEALTH_LAG_SECONDS
    ):
        return result("failed", "it did not become healthy")
    if unhealthy_since:
        return result("unclear", f"it was {known[-1].status} at {run.ended}, but may have worked before")
    if run.doubt:
        return result("unclear", run.doubt)

    duration = _seconds(run.synced, run.ended)
    if known and known[-1].status == "Healthy":
        became_healthy = len(known) > 1 and known[-1].since >= run.started
        if became_healthy or duration > _HEALTH_LAG_SECONDS:
            return result("worked", f"it was healthy in this region until {run.ended}")
    if run.promoted_to:
        return result(
            "worked", f"it was healthy in this region, so the rollout continued to {run.promoted_to}"
        )
    if duration >= _LONG_RUN_SECONDS and not run.has_later_regions and not run.may_have_ended_earlier:
        return result("lasted", f"it ran in this region for {short_duration(duration)} without a rollback")
    return replace(result("unclear", "Argo CD has no record of its health"), has_record=False)


def _health_until_end(run: Run, health: Sequence[Health]) -> list[Health]:
    """Return the health up to the end of a run. A change in the same second belongs to the next sync."""
    if run.may_have_ended_earlier:
        return []
    known = [each for each in health if each.since < run.ended]
    if not known and len(health) > 1 and health[0].since == run.ended:
        return [health[0]]  # The oldest event is the start of the next sync.
    return known


def _unhealthy_since(health: Sequence[Health]) -> str:
    since = ""
    for each in reversed(health):
        if each.status not in _UNHEALTHY:
            break
        since = each.since
    return since


def _seconds(start: str, end: str) -> int:
    if not start or not end:
        return 0
    return int((datetime.fromisoformat(end) - datetime.fromisoformat(start)).total_seconds())

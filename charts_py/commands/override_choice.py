"""Choose the commit of each region for `novacron override --previous` and `--current`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from charts_py.contract import labels
from charts_py.contract.finding import Finding, command_warning
from charts_py.contract.program.user_error import UserError
from charts_py.hub import releases
from charts_py.hub.application import LiveApplication
from charts_py.hub.events import Health, health_timeline
from charts_py.hub.previous_release import Candidate, Run, decide, judge_all
from charts_py.hub.release_evidence import Evidence, find_runs, restored_by
from charts_py.hub.rollbacks import Target, find_rejections, rejection_of


@dataclass(frozen=True, kw_only=True)
class Choice:
    target: Target
    commit: str | None
    """None removes the override."""
    rolled_back_from: str | None = None
    reason: str | None = None
    """Why `--previous` believes that the release worked."""
    skipped: Sequence[Candidate] = ()
    """The newer releases that did not work."""
    warnings: tuple[Finding, ...] = ()

    def with_warning(self, problem: str, fix: str = "") -> Choice:
        return replace(self, warnings=(*self.warnings, command_warning(problem, fix)))

    @property
    def warning(self) -> str:
        """The region's warnings in one line, for printing."""
        return "; ".join(
            each.message.removesuffix(".") if each.fix else each.problem for each in self.warnings
        )


class UndecidedError(UserError):
    """The history of a region does not show one release to return to."""

    def __init__(self, target: Target, problem: str, candidates: Sequence[Candidate]) -> None:
        super().__init__(f"{target.region}: {problem}")
        self.target = target
        self.candidates = candidates


def choose_current(target: Target, application: LiveApplication) -> Choice:
    if target.override:
        # The region may not have synced its rollback yet, and would then be held at the bad release.
        return Choice(target=target, commit=target.override)

    commit = releases.current_release(application)
    if not commit:
        raise UserError(f"{target.application} has not synced any commit yet")
    choice = Choice(target=target, commit=commit)
    if commit != application.applied:
        problem = f"the sync of {commit[:8]} has not finished, and continues"
        return choice.with_warning(problem, "to undo it, use --previous")
    return choice


def choose_previous(target: Target, application: LiveApplication, evidence: Evidence | None = None) -> Choice:
    """Return the newest release that worked in the region before its current one, or raise UndecidedError."""
    evidence = evidence or Evidence()
    if current := releases.current_release(application):
        target.git.require_commit(current)
    runs = find_runs(target, application, evidence)
    health = health_timeline(application, evidence.events)

    if rollback := _possible_rollback(target, application, evidence):
        return _keep_override(target, rollback, judge_all(runs, health))
    if not runs:
        raise UndecidedError(target, "its history has no earlier release", [])

    bad = _bad_release(target, application, runs, health, evidence)
    decision = decide(runs, health, target.git.content(bad))
    if decision.chosen is None:
        if any(each.outcome != "failed" for each in decision.others):
            raise UndecidedError(
                target, "its history does not show which release worked last", decision.others
            )
        for sync in releases.syncs(application):
            target.git.require_commit(sync.commit)
        raise UndecidedError(target, "its history has no earlier release that worked", decision.others)

    choice = Choice(
        target=target,
        commit=decision.chosen.commit,
        rolled_back_from=bad,
        reason=decision.chosen.reason,
        skipped=decision.others,
    )
    if decision.chosen.commit == runs[-1].commit:
        return choice.with_warning(
            f"no sync of {bad[:8]} has started, so the region keeps the release that it runs",
            "if that release is the bad one, pass an older commit with --commit",
        )
    if decision.chosen.outcome == "lasted":
        return choice.with_warning(
            "Argo CD no longer has the health of the chosen release, so check that it worked"
        )
    return choice


def _bad_release(
    target: Target,
    application: LiveApplication,
    runs: Sequence[Run],
    health: Sequence[Health],
    evidence: Evidence,
) -> str:
    """Return the commit that the user wants to leave, or raise UndecidedError."""
    git, current = target.git, runs[-1]
    pending = releases.pending_release(application)
    has_failed = any(each.outcome == "failed" for each in judge_all([current], health))

    # A commit that waits behind a failed release is its revert or its fix.
    if pending and git.content(pending) != current.content and not has_failed:
        if application.status("sync", "status") == "Unknown":
            return pending  # The cluster has rejected it.
        problem = f"it has not synced {git.last_change(pending)} yet, so either release can be the bad one"
        raise UndecidedError(target, problem, judge_all(runs, health))

    if not current.withdrawn and (cause := restored_by(target, current, evidence.rejections)):
        problem = f"{cause}, and this region already has the release before it"
        raise UndecidedError(target, problem, judge_all(runs, health))
    return current.commit


def _possible_rollback(target: Target, application: LiveApplication, evidence: Evidence) -> str:
    """Return the region's override if `--previous` may have set it, so that a second run changes nothing."""
    if target.override is None:
        # The checkout can be older than the hub.
        commit = application.annotation(labels.OVERRIDE)
    else:
        commit = target.override if target.git.has_changed_since(target.override) else ""
    rejection = rejection_of(target, commit, evidence.rejections) if commit else None
    return "" if rejection and rejection.is_rollback else commit


def _keep_override(target: Target, override: str, candidates: Sequence[Candidate]) -> Choice:
    git = target.git
    fix = ""
    for each in candidates:
        is_older = git.is_ancestor(each.commit, override) and not git.has_same_manifests(
            each.commit, override
        )
        if is_older and each.outcome != "failed":
            fix = f"to go back further, to {git.last_change(each.commit)}, pass --commit {each.commit[:12]}"
            break
    return Choice(target=target, commit=override).with_warning("the region keeps its override", fix)


def with_rollback_warning(choice: Choice, applications: Mapping[Target, LiveApplication]) -> Choice:
    """Warn if any region of the layer was rolled back from the chosen release."""
    by_region = {target.region: application for target, application in applications.items()}
    rollbacks = [each for each in find_rejections(list(applications), by_region, ()) if each.is_rollback]
    if choice.commit is None or not (rollback := rejection_of(choice.target, choice.commit, rollbacks)):
        return choice

    return choice.with_warning(
        f"release {choice.target.git.last_change(choice.commit)} {rollback}, so it may be bad here too",
        "to leave it, use --previous, or pass an older commit with --commit",
    )


def with_health_warning(choice: Choice, others: Mapping[Target, LiveApplication]) -> Choice:
    """Warn if the chosen release is unhealthy in other regions. An override can hold them at that release."""
    if choice.commit is None:
        return choice

    for target, application in others.items():
        current = releases.current_release(application)
        is_failing = application.health in ("Progressing", "Degraded") and target.git.has_layer(current)
        if is_failing and target.git.has_same_manifests(current, choice.commit):
            choice = choice.with_warning(
                f"{target.region} also runs this release, and is {application.health}",
                "if the release is bad there, override that region too",
            )
    return choice

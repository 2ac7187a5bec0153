"""Work out what each rollout is waiting for. No I/O.

The result comes from the regions' own Applications. The health of their parents is not evidence, because it
depends on a health check that can be missing.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Final, NamedTuple

from charts_py.contract import labels, names
from charts_py.contract.accessors import text
from charts_py.contract.argocd import freezes, order, records
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest
from charts_py.hub.application import LiveApplication, RolloutBlocker
from charts_py.hub.approval import PendingChange
from charts_py.hub.override_status import Override, find_overrides
from charts_py.hub.reachability import with_reachability
from charts_py.hub.rollbacks import Exposure

_UNENFORCED: Final = (
    f"it cannot sync its {records.KIND}, so the hub may not enforce the order, approvals and freezes. Run "
    "`novacron connect`. If you set argocd.project, that project must also allow this kind"
)


class Goal(NamedTuple):
    """The commit that a pipeline waits for."""

    commit: str
    is_contained_in: Callable[[str], bool]


class RolloutId(NamedTuple):
    environment: str
    """Empty for a root Application, which serves all environments."""
    layer: str

    @property
    def part(self) -> str:
        """The layer without the name of a chart, such as `app` for `app/shop`."""
        return self.layer.partition("/")[0]


@dataclass(frozen=True, kw_only=True)
class Rollout:
    """One layer of one environment."""

    identity: RolloutId
    regions: list[LiveApplication]
    """The regions' Applications, in rollout order."""
    parent: LiveApplication | None
    """The Application that gives the regions their sources, or None if they follow the branch themselves."""
    obstacle: RolloutBlocker | None = None
    frozen: freezes.Frozen | None = None
    overrides: Sequence[Override] = ()
    skipped: Sequence[LiveApplication] = ()
    """The overridden, held and lost regions that do not run the awaited commit."""
    releases: Mapping[str, str] = field(default_factory=dict)
    """The commit that introduced the manifests that each Application has applied, by its name."""
    exposures: Sequence[Exposure] = ()
    rollback_command: str | None = None
    """The command that rolls back the regions in `exposures`."""
    change: PendingChange | None = None
    """The change that needs an approval, until the first wave has it."""


def find_rollouts(
    generated: Sequence[Manifest],
    live: Sequence[Manifest],
    now: datetime,
    goal: Goal | None = None,
    *,
    has_mutating_policies: bool = True,
) -> list[Rollout]:
    """Return each rollout with its obstacle. Without a goal, that refers to the commit that Argo CD sees."""
    in_git = {each["metadata"]["name"]: each for each in generated}
    manifests = in_git | {each["metadata"]["name"]: each for each in live}
    applications = [
        LiveApplication(manifest=each, generated=in_git.get(name)) for name, each in manifests.items()
    ]
    by_name = {each.name: each for each in with_reachability(applications, now)}
    lost = {name for name, application in by_name.items() if application.is_lost}

    rollouts = {}
    for identity, members in sorted(group_by(by_name.values(), _rollout_id).items()):
        regions = [each for each in members if each.region]
        regions.sort(key=lambda each: each.wave)
        parent = next((each for each in members if not each.region), None)
        if identity.layer == names.ADD_ONS and parent is None:
            parent = by_name.get(names.argocd_application(names.ADD_ONS))
        rollouts[identity] = Rollout(
            identity=identity,
            regions=regions,
            parent=parent,
            frozen=_frozen(regions, now),
            overrides=find_overrides(regions, parent, has_mutating_policies=has_mutating_policies),
            skipped=[region for region in regions if _is_skipped(region, goal)],
        )
    return [replace(each, obstacle=_obstacle(each, rollouts, lost, now, goal)) for each in rollouts.values()]


def _rollout_id(application: LiveApplication) -> RolloutId:
    layer = application.label(labels.PART)
    if chart := application.label(labels.CHART):
        layer += f"/{chart}"
    return RolloutId(application.label(labels.ENVIRONMENT), layer)


def _frozen(regions: Sequence[LiveApplication], now: datetime) -> freezes.Frozen | None:
    """Read the freezes from Git, because a freeze keeps its own annotation from the live Applications."""
    in_git = next((region.generated for region in regions if region.generated), None)
    return freezes.frozen_at(freezes.of_application(in_git), now)


def _is_skipped(region: LiveApplication, goal: Goal | None) -> bool:
    if region.is_lost:
        commit = region.applied
    elif region.desired_override:
        commit = region.desired_override
    elif region.held_by:
        commit = region.target
    else:
        return False
    return goal is None or not goal.is_contained_in(commit)


def _obstacle(
    rollout: Rollout, rollouts: Mapping[RolloutId, Rollout], lost: set[str], now: datetime, goal: Goal | None
) -> RolloutBlocker | None:
    parent = rollout.parent
    if parent and (obstacle := parent.comparison_obstacle() or commit_obstacle(parent, goal)):
        return obstacle

    # Argo CD cannot compare an object whose kind the hub lacks, or that the project does not allow.
    if parent and parent.record_state == "Unknown":
        return _override_obstacle(rollout) or parent.waiting(_UNENFORCED)

    if obstacle := _override_obstacle(rollout) or _region_obstacle(rollout, rollouts, now, goal):
        if parent and obstacle.since is None and parent.status("operationState", "phase") == "Running":
            return replace(obstacle, since=parent.status("operationState", "startedAt"))
        return obstacle

    if parent is None or not parent.unsynced_objects - lost:
        return None
    if rollout.regions and (parent.is_add_on or (goal and parent.compared != goal.commit)):
        return None  # The remaining work belongs to another environment, or to a newer commit.
    return parent.sync_obstacle()


def _override_obstacle(rollout: Rollout) -> RolloutBlocker | None:
    """An override does not wait for earlier regions, so their problems must not hide its own."""
    for region in rollout.regions:
        if region.is_lost or not region.desired_override:
            continue
        if region.override != region.desired_override or region.target != region.override:
            return region.waiting(f"it has not received the override {region.desired_override[:8]} yet")
        if obstacle := region.obstacle():
            return obstacle
    return None


def _region_obstacle(
    rollout: Rollout, rollouts: Mapping[RolloutId, Rollout], now: datetime, goal: Goal | None
) -> RolloutBlocker | None:
    parent = rollout.parent
    finished: list[LiveApplication] = []
    for region in rollout.regions:
        # Only the awaited commit counts, because a later one may have declared the region lost.
        if parent and goal and parent.compared == goal.commit and _is_rejoining(region):
            return region.waiting("it is no longer in argocd.lostRegions, but has not rejoined the rollout")
        if region.is_lost or region.desired_override or region in rollout.skipped:
            continue
        if region.override and not parent:
            return region.waiting("Argo CD has not removed its override yet")
        if parent and _awaits_source(region, parent, goal):
            if rollout.frozen:
                return region.waiting(f"it is {rollout.frozen}")
            earlier_regions = order.earlier_regions(region.manifest)
            after = text(region.generated or region.manifest, "metadata", "labels", labels.AFTER)
            earlier = rollouts.get(RolloutId(after, rollout.identity.layer)) if after else None
            return (
                (_environment_obstacle(earlier, now) if earlier else None)
                or _soak_obstacle([each for each in finished if each.region in earlier_regions], now)
                or parent.sync_obstacle()
                or region.waiting("it has not received the commit yet")
            )
        if obstacle := region.obstacle() or commit_obstacle(region, None if region.is_add_on else goal):
            return obstacle
        finished.append(region)
    return None


def _is_rejoining(region: LiveApplication) -> bool:
    """Return whether the region is lost in Argo CD, but not in the checkout, and no override holds it."""
    if region.generated is None or region.held_by:
        return False
    return region.is_lost and not replace(region, manifest=region.generated).is_lost


def _awaits_source(region: LiveApplication, parent: LiveApplication, goal: Goal | None) -> bool:
    """Return whether the parent has yet to give the commit to a region."""
    if not region.exists or region.override:
        return True
    if region.is_add_on:
        return region.name in parent.unsynced_objects
    return not goal.is_contained_in(region.target) if goal else region.target != parent.compared


def commit_obstacle(application: LiveApplication, goal: Goal | None) -> RolloutBlocker | None:
    if goal is None or goal.is_contained_in(application.compared):
        return None
    return application.waiting(
        f"Argo CD has not seen commit {goal.commit[:8]} in {application.target}. If it is pushed, "
        "Argo CD finds it at its next poll"
    )


def _environment_obstacle(earlier: Rollout, now: datetime) -> RolloutBlocker | None:
    """Return why the earlier environment has not proved its newest release."""
    pending = earlier.parent.unsynced_objects if earlier.parent else set()
    regions = [region for region in earlier.regions if not region.is_lost]
    behind = f"it is {earlier.frozen}" if earlier.frozen else "it has not received the commit yet"
    obstacles = [
        *(each.waiting("it is under an override") for each in regions if each.desired_override),
        # After an override is removed, the region keeps its commit until its turn.
        *(
            each.waiting(behind) if each.name in pending or each.override else each.obstacle()
            for each in regions
        ),
        _soak_obstacle(regions, now),
        _record_obstacle(earlier.parent),
    ]
    if obstacle := next(filter(None, obstacles), None):
        return replace(obstacle, reason=f"{earlier.identity.environment} comes first, and {obstacle.reason}")
    return None


def _record_obstacle(parent: LiveApplication | None) -> RolloutBlocker | None:
    if parent is None or parent.record_state in ("", "Synced"):
        return None
    return parent.sync_obstacle()


def _soak_obstacle(finished: Sequence[LiveApplication], now: datetime) -> RolloutBlocker | None:
    soaking = {}
    for earlier in finished:
        end = order.soak_end(earlier.manifest)
        if end is not None and end > now:
            soaking[end] = earlier
    if not soaking:
        return None

    end = max(soaking)
    last = soaking[end]
    since = max(last.status("operationState", "finishedAt"), last.status("health", "lastTransitionTime"))
    return last.waiting(f"it soaks until {end:%Y-%m-%dT%H:%M:%SZ}", since)

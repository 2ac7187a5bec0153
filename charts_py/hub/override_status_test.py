from datetime import datetime

import pytest

from charts_py.contract import labels
from charts_py.hub.progress import find_rollouts
from tests.fakes.live_applications import GOAL, LATER, NEW, NEWER, OLD, parent, region, rollout

HELD = region("east", annotations={labels.HELD_BY: "west"})
DEGRADED = {"status": "Degraded"}


def overridden(name, commit=OLD, **status):
    wave = region(name)["metadata"]["annotations"][labels.SYNC_WAVE]
    annotations = {labels.OVERRIDE: commit, labels.SYNC_WAVE: "-1", labels.REGULAR_WAVE: wave}
    return region(name, commit, annotations=annotations, **status)


@pytest.mark.parametrize("parents", [[], [parent()]])
@pytest.mark.parametrize(
    ("desired", "live", "state", "is_awaited"),
    [
        (overridden("west"), overridden("west"), "active", False),
        (overridden("west"), overridden("west", health=DEGRADED), "active", True),
        (overridden("west"), region("west"), "pending", True),
        (overridden("west"), region("west", OLD), "pending", True),
        (overridden("west"), overridden("west", NEW), "pending", True),
        (overridden("west", NEW), overridden("west", NEW, sync={"status": "OutOfSync"}), "pending", True),
        (region("west"), overridden("west", NEW), "removed", True),
    ],
)
def test_override_is_awaited_until_the_region_matches_git_and_is_healthy(
    parents, desired, live, state, is_awaited
):
    result = rollout(*parents, live, generated=[desired])
    assert [each.state for each in result.overrides] == [state]
    assert bool(result.obstacle) == is_awaited


@pytest.mark.parametrize(("commit", "skipped"), [(OLD, ["west", "east"]), (NEW, ["west"])])
def test_held_region_is_awaited_only_if_it_got_the_commit(commit, skipped):
    result = rollout(
        parent(NEWER), overridden("west"), region("east", commit, health=DEGRADED), generated=[HELD]
    )
    assert [each.region for each in result.skipped] == skipped
    assert bool(result.obstacle) == (commit == NEW)
    assert result.overrides[0].holds == ["east"]


def test_region_before_an_override_keeps_its_place_and_is_awaited():
    result = rollout(parent(), overridden("east"), region("west", OLD))
    assert [each.region for each in result.regions] == ["west", "east"]
    assert result.obstacle.application == "west"


def test_lost_region_without_the_commit_is_reported_as_skipped():
    lost = region("east", OLD, annotations={labels.IGNORE_HEALTH: "true"})
    assert [each.region for each in rollout(parent(), region("west"), lost).skipped] == ["east"]


def manual_step(*live, has_policies=False):
    now = datetime.fromisoformat(LATER)
    (result,) = find_rollouts([overridden("west")], live, now, GOAL, has_mutating_policies=has_policies)
    return result.overrides[0].manual_step


@pytest.mark.parametrize(
    ("has_policies", "syncing", "message", "is_needed"),
    [
        (False, NEW, "waiting for healthy state of apps/Deployment/web", True),
        (False, OLD, "waiting for completion of hook batch/Job/test", False),
        (True, NEW, "waiting for healthy state of apps/Deployment/web", False),
        (True, NEW, "waiting for completion of hook batch/Job/test", True),
    ],
)
def test_only_a_sync_of_another_commit_that_no_policy_ends_must_be_terminated(
    has_policies, syncing, message, is_needed
):
    state = {"phase": "Running", "message": message, "operation": {"sync": {"revision": syncing}}}
    step = manual_step(overridden("west", operationState=state), has_policies=has_policies)
    assert step == ("argocd app terminate-op west" if is_needed else None)
    assert manual_step(region("west", operationState=state), has_policies=has_policies) is None


def test_rollout_must_be_terminated_only_if_it_retries_a_self_heal():
    retrying = parent(NEW, "west")
    retrying["status"]["operationState"]["retryCount"] = 2
    assert manual_step(retrying, region("west")) is None
    retrying["status"]["operationState"]["operation"] = {"sync": {"resources": [{"name": "east"}]}}
    assert manual_step(retrying, region("west")) == "argocd app terminate-op rollout"

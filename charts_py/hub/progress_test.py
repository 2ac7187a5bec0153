import pytest

from charts_py.contract import labels
from tests.fakes.live_applications import EARLIER, GOAL, LATER, NEW, NEWER, OLD, parent, region, rollout


@pytest.mark.parametrize(
    ("status", "reason"),
    [
        ({"conditions": [{"type": "ComparisonError", "message": "unsigned\nimage"}]}, "unsigned image"),
        ({"sync": {"comparedTo": {"source": {"targetRevision": OLD}}}}, "not compared"),
        ({"sync": {"status": "OutOfSync"}}, "manual sync"),
        ({"operationState": {"phase": "Running", "message": "a hook"}}, "it is syncing: a hook"),
        ({"operationState": {"phase": "Failed", "syncResult": {"revision": NEW}}}, "sync failed"),
        ({"operationState": {"phase": "Succeeded", "finishedAt": LATER}}, "not checked its health"),
        ({"health": {"status": "Progressing"}}, "Progressing"),
    ],
)
@pytest.mark.parametrize("goal", [GOAL, None])
def test_last_region_holds_a_rollout_that_argo_cd_reports_as_healthy(status, reason, goal):
    obstacle = rollout(parent(), region("west"), region("east", **status), goal=goal).obstacle
    assert obstacle.application == "east"
    assert reason in obstacle.reason


def test_failed_older_sync_matters_only_with_hooks():
    failed = {"operationState": {"phase": "Failed", "syncResult": {"revision": OLD}}}
    assert rollout(region("west", **failed)).obstacle is None
    assert rollout(region("west", annotations={labels.HAS_HOOKS: "true"}, **failed)).obstacle


def test_region_that_rejected_a_commit_runs_the_previous_one():
    result = rollout(parent(), region("east", sync={"status": "Unknown"}), region("west"))
    assert [each.applied for each in result.regions] == [NEW, OLD]


@pytest.mark.parametrize("live", [[parent(OLD), region("west", OLD)], [region("west", OLD)]])
def test_healthy_older_commit_does_not_meet_the_goal(live):
    assert "has not seen commit 22222222" in rollout(*live).obstacle.reason
    assert rollout(*live, goal=None).obstacle is None


def test_goal_is_met_while_a_later_commit_rolls_out():
    live = (parent(NEWER, "east"), region("west", NEWER), region("east"))
    assert rollout(*live).obstacle is None
    assert rollout(*live, goal=None).obstacle


def test_application_that_argo_cd_has_not_created_is_awaited():
    generated = region("east")
    del generated["status"], generated["metadata"]["uid"]
    assert "does not exist" in rollout(region("west"), generated=[generated]).obstacle.reason


def test_lost_region_is_not_awaited():
    lost = region("east", OLD, annotations={labels.IGNORE_HEALTH: "true"}, health={"status": "Unknown"})
    assert rollout(parent(NEW, "east"), region("west"), lost).obstacle is None


def test_region_is_awaited_by_the_commit_that_removes_it_from_the_lost_regions():
    lost = region("east", OLD, annotations={labels.IGNORE_HEALTH: "true"})
    assert "not rejoined" in rollout(parent(NEW, "east"), lost, generated=[region("east")]).obstacle.reason
    assert rollout(parent(NEW, "east"), lost, generated=[lost]).obstacle is None
    assert rollout(parent(NEWER, "east"), lost, generated=[region("east")]).obstacle is None


def test_soak_is_reported_only_while_a_later_region_waits():
    west = region("west", annotations={labels.SOAK: "600s"})
    obstacle = rollout(parent(NEW, "east"), west, region("east", OLD)).obstacle
    assert (obstacle.reason, obstacle.since) == ("it soaks until 2030-01-01T00:10:00Z", EARLIER)
    assert rollout(parent(), west, region("east")).obstacle is None


@pytest.mark.parametrize("pending", [[], ["west"]])
def test_healthy_add_on_is_awaited_until_the_root_has_updated_it(pending):
    root = parent(NEW, *pending, name="novacron-add-ons", part="add-ons")
    del root["metadata"]["labels"][labels.ENVIRONMENT]
    assert bool(rollout(root, region("west", "1.2.3", part="add-ons")).obstacle) == bool(pending)


@pytest.mark.parametrize(
    ("staging", "reason"),
    [
        (region("test", health={"status": "Degraded"}), "its objects are Degraded"),
        (region("test", annotations={labels.OVERRIDE: NEW}), "it is under an override"),
        (region("test", annotations={labels.SOAK: "600s"}), "it soaks until 2030-01-01T00:10:00Z"),
        (region("test", annotations={labels.IGNORE_HEALTH: "true"}, health={"status": "Degraded"}), None),
    ],
)
def test_first_wave_names_what_it_awaits_in_the_earlier_environment(staging, reason):
    staging["metadata"]["labels"][labels.ENVIRONMENT] = "earlier"
    first = region("west", OLD)
    first["metadata"]["labels"][labels.AFTER] = "earlier"
    obstacle = rollout(parent(NEW, "west"), first, staging).obstacle
    assert obstacle.application == ("test" if reason else "rollout")
    assert reason is None or obstacle.reason.startswith(f"earlier comes first, and {reason}")


@pytest.mark.parametrize(
    ("annotations", "reason"),
    [
        ({}, "it has not received the commit yet"),
        (
            {labels.FREEZES: "hold,2029-12-31 00:00,2030-01-02 00:00,UTC"},
            "it is frozen by hold until 2030-01-02 00:00 (UTC)",
        ),
    ],
)
def test_first_wave_does_not_wait_for_a_removed_override_of_the_earlier_environment(annotations, reason):
    staging, in_git = (
        region("test", annotations={labels.OVERRIDE: OLD}),
        region("test", annotations=annotations),
    )
    for each in (staging, in_git):
        each["metadata"]["labels"][labels.ENVIRONMENT] = "earlier"
    first = region("west", OLD)
    first["metadata"]["labels"][labels.AFTER] = "earlier"
    obstacle = rollout(parent(NEW, "west"), first, staging, generated=[in_git]).obstacle
    assert obstacle.reason == f"earlier comes first, and {reason}"


@pytest.mark.parametrize(
    ("policy", "denial", "is_wait"),
    [
        ("novacron-region-order-argocd", "waiting for west, which soaks until 2030-01-01T00:04:30Z", True),
        (
            "novacron-region-order.release-argocd",
            "waiting for staging, which has not proved this release yet",
            True,
        ),
        ("novacron-freezes-argocd", "the environment is frozen by hold until 2030-01-01 00:04 (UTC)", True),
        ("novacron-freezes-argocd", "expression 'variables.active' resulted in error: no such key", False),
        ("company-rules", "waiting for a ticket", False),
    ],
)
def test_denial_that_makes_a_rollout_wait_is_reported_as_its_last_attempt(policy, denial, is_wait):
    error = (
        f"applications.argoproj.io \"east\" is forbidden: ValidatingAdmissionPolicy '{policy}' with binding "
        f"'{policy}.0' denied request: {denial}"
    )
    waiting = parent(NEW, "east")
    result = {"kind": "Application", "name": "east", "hookPhase": "Failed", "message": error}
    waiting["status"]["operationState"]["syncResult"] = {"resources": [result]}

    retry = f'Argo CD tries again within a minute. Its last attempt ended with "{denial}"'
    expected = retry if is_wait else f"it is syncing: Application east: {error}"
    assert rollout(waiting, region("west"), region("east", OLD)).obstacle.reason == expected

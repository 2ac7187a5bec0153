import random
from dataclasses import replace

import pytest

from dwcp_runtime.consensus_client.status import (
    ClusterStatus,
    MemberStatus,
    Phase,
    Quorum,
    Role,
    TimingStatus,
)
from dwcp_runtime.operator.decisions.update_plan import (
    MemberPod,
    ReplacePod,
    UpdateState,
    Wait,
    member_pod,
    next_update_step,
)
from tests.fakes.zone_layouts import layout


def name(ordinal):
    return f"novacron-consensus-{ordinal}"


def cluster(letters, *, now=1000, leader=0):
    """Return a cluster with one letter for each pod, in lower case if the pod is outdated.

    h: healthy, c: crashing, s: silent, u: voting but unready, d: dead, which its probe has yet to notice.
    """
    voting = [name(index) for index, letter in enumerate(letters.lower()) if letter in "hu"]
    held = len(voting) > len(letters) // 2
    pods, members = [], []
    for index, letter in enumerate(letters):
        pod = MemberPod(
            name=name(index),
            outdated=letter.islower(),
            ready=held and letter in "hHdD",
            readiness_changed_at=0,
            created_at=0,
            running=letter not in "cC",
            stuck=letter in "cC",
        )
        pods.append(pod)
        members.append(MemberStatus(name=pod.name, id=index, learner=False, reachable=pod.name in voting))
    reports = {}
    for member in voting:
        leading = voting[leader % len(voting)] if held else None
        reports[member] = ClusterStatus(
            name=member,
            phase=Phase.RUNNING,
            role=Role.LEADER if member == leading else Role.FOLLOWER,
            leader=leading,
            members=tuple(members),
            quorum=Quorum(size=len(pods) // 2 + 1, voters=len(pods), healthy=len(voting), held=held),
            timings_running=TimingStatus(heartbeat_ms=100, election_ms=1000),
        )
    return UpdateState(
        pods=pods,
        reports=reports,
        replicas=len(pods),
        desired_voters=len(pods) | 1,
        min_ready_seconds=10,
        now=now,
    )


@pytest.mark.parametrize(
    ("letters", "ordinal", "evict"),
    [
        ("hhh", 1, True),
        ("hHh", 2, True),
        ("hHH", 0, True),
        ("h", 0, False),
        ("hhc", 2, False),
        ("Ccc", 1, False),
        ("HHu", 2, False),
        ("hss", 1, False),
    ],
)
def test_broken_members_go_first_and_the_leader_last(letters, ordinal, evict):
    assert next_update_step(cluster(letters)) == ReplacePod(name=name(ordinal), evict=evict)


@pytest.mark.parametrize("letters", ["Chh", "Shh", "Dhh", "Uhh", "Cuh", "CCh", "Chhhh"])
def test_update_waits_and_names_the_member_that_is_down(letters):
    assert name(0) in next_update_step(cluster(letters)).reason


@pytest.mark.parametrize(
    "state",
    [cluster("hh"), replace(cluster("h"), desired_voters=3), replace(cluster("hhh"), desired_voters=1)],
)
def test_update_waits_for_a_membership_change(state):
    assert next_update_step(state) == Wait("a membership change is in progress")


def test_member_that_votes_again_is_not_replaced_although_its_pod_status_still_shows_a_crash():
    state = cluster("Cuh")
    recovered = replace(state.pods[1], running=False, stuck=True)
    step = next_update_step(replace(state, pods=[state.pods[0], recovered, state.pods[2]]))
    assert isinstance(step, Wait)


def test_wait_points_to_the_probes_only_if_etcd_works_in_the_unready_pod():
    unready = cluster("Uhh")
    assert f"probes with `kubectl describe pod {name(0)} -n novacron`" in next_update_step(unready).reason

    terminating = replace(unready, pods=[replace(unready.pods[0], deleted_at=1030), *unready.pods[1:]])
    for state in (terminating, cluster("Chh"), cluster("Shh"), cluster("Dhh")):
        assert next_update_step(state) == Wait(f"{name(0)} must first be ready and caught up")


def test_update_waits_for_pods_that_are_new_missing_or_unobserved():
    healthy = cluster("hhh")
    for change in ({"now": 9}, {"pods": healthy.pods[1:]}, {"reports": {}}):
        assert isinstance(next_update_step(replace(healthy, **change)), Wait)


def test_update_waits_for_a_restart_by_the_agents():
    state = cluster("hhh")
    state.reports[name(2)] = replace(state.reports[name(2)], ca_digest="old", ca_file_digest="new")
    assert name(2) in next_update_step(state).reason


@pytest.mark.parametrize(("letters", "seconds"), [("HHs", 30), ("sss", 120), ("Css", 600)])
def test_unready_pod_waits_longer_without_a_quorum_and_longest_for_an_unproven_template(letters, seconds):
    assert isinstance(next_update_step(cluster(letters, now=seconds - 1)), Wait)
    assert isinstance(next_update_step(cluster(letters, now=seconds)), ReplacePod)


def test_slow_members_are_not_replaced_together():
    assert isinstance(next_update_step(cluster("sss", now=119)), Wait)
    state = cluster("sss", now=120)
    assert next_update_step(state).name == name(0)
    state.pods[0] = replace(state.pods[0], deleted_at=180)
    assert isinstance(next_update_step(state), Wait)
    assert isinstance(next_update_step(cluster("Css", now=599)), Wait)


@pytest.mark.parametrize(
    ("reason", "stuck"),
    [("CrashLoopBackOff", True), ("ImagePullBackOff", True), ("ContainerCreating", False)],
)
def test_only_a_reported_failure_makes_a_pod_stuck(reason, stuck):
    created = "1970-01-01T00:00:00Z"
    metadata = {"name": name(0), "uid": "1", "labels": {}, "creationTimestamp": created}
    scheduled = {"type": "PodScheduled", "status": "True", "lastTransitionTime": created}
    container = {"name": "consensus", "state": {"waiting": {"reason": reason}}}
    status = {"phase": "Pending", "conditions": [scheduled], "containerStatuses": [container]}
    assert member_pod({"metadata": metadata, "status": status}, "new", 100).stuck == stuck


def has_quorum(letters):
    return sum(letter in "hHuU" for letter in letters) > len(letters) // 2


def test_no_update_takes_away_a_quorum():
    rng = random.Random(1)
    for _ in range(1000):
        letters = rng.choices("hhhhhhHHHcCsSuUdD", k=rng.choice([2, 3, 3, 4, 5, 7]))
        while isinstance(
            step := next_update_step(cluster("".join(letters), leader=rng.randrange(7))), ReplacePod
        ):
            before, ordinal = list(letters), int(step.name[-1])
            letters[ordinal] = "S"
            assert before[ordinal].islower()
            assert has_quorum(letters) == has_quorum(before), before
            letters[ordinal] = rng.choice("HHHCSUD")


def test_a_good_template_reaches_every_member():
    rng = random.Random(2)
    for _ in range(300):
        letters = rng.choices("hHcsu", k=rng.choice([1, 3, 5, 7]))
        while isinstance(
            step := next_update_step(cluster("".join(letters), leader=rng.randrange(7))), ReplacePod
        ):
            letters[int(step.name[-1])] = "H"
        assert set(letters) == {"H"}


def test_update_keeps_a_member_that_could_not_be_scheduled_again():
    def step(letters, zones):
        return next_update_step(replace(cluster(letters), layout=layout(zones)))

    assert step("Hhhhh", "abccc") == ReplacePod(name=name(1), evict=True)
    assert f"{name(2)} would stay Pending" in step("HHhhh", "abccc").reason
    assert step("HHhhH", "abcca") == ReplacePod(name=name(2), evict=True)

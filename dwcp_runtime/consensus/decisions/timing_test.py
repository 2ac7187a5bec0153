from dataclasses import replace

import pytest

from dwcp_runtime.consensus.decisions.timing import (
    CHANGE_DELAY_SECONDS,
    DEFAULT_TIMINGS,
    HANDOVER_DELAY_SECONDS,
    MAX_ELECTION_MS,
    for_round_trip,
    next_restart,
    next_timings,
    timings_for_restart,
)
from dwcp_runtime.consensus.decisions.view import (
    AllowRestart,
    ClearRestart,
    Memory,
    MoveLeader,
    SetDesiredTimings,
    Timings,
)
from tests.fakes.consensus_views import NOW, down, learner, unstarted, view, voter

WAN = Timings(heartbeat_ms=150, election_ms=1500)
THREE = [voter(o) for o in range(3)]
LONG_AGO = NOW - CHANGE_DELAY_SECONDS


def next_restart_of(cluster, *, in_progress=False):
    return next_restart(cluster, Memory(), in_progress=in_progress)


def three(seconds=0.150):
    """Return three voters that all measure the same round-trip time to each other."""
    trips = {f"c-{ordinal}": seconds for ordinal in range(3)}
    return [voter(ordinal, timings=DEFAULT_TIMINGS, round_trips=trips) for ordinal in range(3)]


@pytest.mark.parametrize("milliseconds", [100, 101, 150, 210.5, 800, 3000])
def test_heartbeat_is_about_one_round_trip_and_election_timeout_ten_heartbeats(milliseconds):
    timings = for_round_trip(milliseconds / 1000)
    assert 0.5 * milliseconds <= timings.heartbeat_ms <= 1.5 * milliseconds
    assert timings.election_ms >= 10 * timings.heartbeat_ms
    assert timings.election_ms >= 10 * milliseconds


@pytest.mark.parametrize("seconds", [0.0, 0.0002, 0.05])
def test_low_latency_keeps_the_etcd_default_timings(seconds):
    assert for_round_trip(seconds) == DEFAULT_TIMINGS


def test_election_timeout_is_capped_at_the_etcd_maximum():
    assert for_round_trip(60.0).election_ms == MAX_ELECTION_MS


def test_longest_round_trip_sets_the_timings_even_if_only_one_end_measures_it():
    members = three(0.001)
    members[0] = replace(members[0], round_trips={"c-1": 0.001})
    members[2] = replace(members[2], round_trips={"c-0": 0.2})
    action = next_timings(view(*members), Memory(timings_since=LONG_AGO)).action
    assert action == SetDesiredTimings(timings=Timings(heartbeat_ms=200, election_ms=2000), generation=1)


def test_timings_change_only_after_the_delay():
    first = next_timings(view(*three()), Memory(timings_since=None))
    assert (first.action, first.memory.timings_since) == (None, NOW)
    assert next_timings(view(*three()), Memory(timings_since=LONG_AGO + 1)).action is None
    assert next_timings(view(*three()), Memory(timings_since=LONG_AGO)).action == SetDesiredTimings(
        timings=WAN, generation=1
    )


@pytest.mark.parametrize(
    ("seconds", "generation"), [(0.116, None), (0.190, None), (0.001, 5), (0.2, 5)], ids=str
)
def test_timings_follow_large_changes_and_ignore_small_ones(seconds, generation):
    agreed = view(*three(seconds), desired_timings=WAN, timings_generation=4)
    decision = next_timings(agreed, Memory(timings_since=LONG_AGO))
    assert (decision.action and decision.action.generation) == generation
    assert generation or decision.memory.timings_since is None


def test_timings_do_not_change_while_a_link_is_unmeasured_or_a_voter_is_down():
    members = three()
    unmeasured = [replace(members[0], round_trips={}), replace(members[1], round_trips={}), members[2]]
    assert next_timings(view(*unmeasured), Memory(timings_since=LONG_AGO)).action is None
    assert next_timings(view(*members[:2], down(members[2])), Memory(timings_since=LONG_AGO)).action is None


def cluster_view(*new, restarting=None, leader=0, count=3, extra=(), **overrides):
    """Return a view in which the voters listed in `new` already use the desired timings."""
    members = [voter(o, timings=WAN if o in new else DEFAULT_TIMINGS) for o in range(count)]
    return view(
        *members, *extra, leader=leader, desired_timings=WAN, timings_generation=7, restarting=restarting
    )


def test_followers_restart_first_in_descending_ordinal_order():
    assert next_restart_of(cluster_view()).action == AllowRestart(name="c-2")
    assert next_restart_of(cluster_view(2)).action == AllowRestart(name="c-1")
    assert next_restart_of(cluster_view(leader=2)).action == AllowRestart(name="c-1")


def test_leader_restarts_last_after_transferring_leadership():
    waiting = next_restart_of(cluster_view(1, 2))
    assert waiting.action is None
    later = replace(cluster_view(1, 2), now=NOW + HANDOVER_DELAY_SECONDS)
    action = next_restart(later, waiting.memory, in_progress=False).action
    assert isinstance(action, MoveLeader)
    assert action.to == 101
    assert next_restart_of(cluster_view(1, 2, leader=1)).action == AllowRestart(name="c-0")


def test_leader_hands_over_at_once_to_the_voter_that_it_restarted_last():
    memory = next_restart_of(cluster_view(1, 2, restarting="c-2")).memory
    assert next_restart(cluster_view(1, 2), memory, in_progress=False).action.to == 102


def test_single_member_cluster_restarts_its_leader():
    assert next_restart_of(cluster_view(count=1)).action == AllowRestart(name="c-0")


def test_only_one_member_restarts_at_a_time():
    gone = replace(cluster_view(restarting="c-2"), members=(*cluster_view().members[:2], down(voter(2))))
    assert next_restart_of(gone).action is None
    assert next_restart_of(cluster_view(restarting="c-2")).action is None


def test_restart_completes_when_the_member_has_new_timings_and_has_caught_up():
    assert next_restart_of(cluster_view(2, restarting="c-2")).action == ClearRestart(name="c-2")
    lagging = cluster_view(2, restarting="c-2")
    lagging = replace(lagging, members=(*lagging.members[:2], replace(lagging.members[2], raft_index=1)))
    assert next_restart_of(lagging).action is None


def test_member_elected_while_allowed_to_restart_transfers_leadership_first():
    action = next_restart_of(cluster_view(restarting="c-0")).action
    assert isinstance(action, MoveLeader)
    assert action.to == 101
    assert next_restart_of(cluster_view(count=1, restarting="c-0")).action is None


def test_restart_permission_of_a_removed_member_is_cleared():
    assert next_restart_of(cluster_view(restarting="c-9")).action == ClearRestart(name="c-9")


@pytest.mark.parametrize(
    "extra", [down(voter(3)), down(learner(3)), unstarted(3), learner(3, behind=10**6)], ids=str
)
def test_no_restart_while_a_member_is_down_or_lagging(extra):
    step = next_restart_of(cluster_view(extra=(extra,)))
    assert step.action is None
    assert step.reasons


def test_unused_restart_permission_is_revoked_when_another_member_fails():
    members = (voter(0, timings=DEFAULT_TIMINGS), down(voter(1)), voter(2, timings=DEFAULT_TIMINGS))
    failed = replace(cluster_view(restarting="c-2"), members=members)
    assert next_restart_of(failed).action == ClearRestart(name="c-2")
    assert next_restart_of(cluster_view(restarting="c-2"), in_progress=True).action == ClearRestart(
        name="c-2"
    )


def test_new_ca_triggers_a_rolling_restart():
    members = [voter(o, ca_digest="old", ca_file_digest="new") for o in range(3)]
    assert next_restart_of(view(*members)).action == AllowRestart(name="c-2")
    current = [voter(o, ca_digest="new", ca_file_digest="new") for o in range(3)]
    assert next_restart_of(view(*current)).action is None


def test_member_whose_agent_reports_nothing_is_not_restarted():
    assert next_restart_of(view(*THREE, desired_timings=WAN)).action is None


def restart_timings(observed, *, restarting="c-0", desired=WAN, running=DEFAULT_TIMINGS, trust_current=True):
    return timings_for_restart(
        name="c-0",
        restarting=restarting,
        desired=desired,
        view=observed,
        running=running,
        trust_current=trust_current,
    )


def test_follower_restarts_only_when_it_has_permission():
    assert restart_timings(view(*THREE, leader=1, me=100)) == WAN
    assert restart_timings(view(*THREE, leader=1, me=100), restarting="c-2") is None
    assert restart_timings(view(*THREE, leader=1, me=100), restarting=None) is None


def test_leader_of_several_voters_does_not_restart():
    assert restart_timings(view(*THREE)) is None


@pytest.mark.parametrize("others", [[], [learner(1)]], ids=["alone", "beside a learner"])
def test_single_voter_restarts_although_it_is_the_leader(others):
    assert restart_timings(view(voter(0), *others)) == WAN


def test_learner_restarts_when_it_has_permission():
    assert restart_timings(None) == WAN


def test_ca_change_alone_triggers_a_restart():
    alone = view(voter(0))
    assert restart_timings(alone, desired=None) is None
    assert restart_timings(alone, desired=None, trust_current=False) == DEFAULT_TIMINGS

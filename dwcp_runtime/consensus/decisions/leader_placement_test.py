from dataclasses import replace
from math import inf

import pytest

from dwcp_runtime.consensus.decisions.leader_placement import MIN_STABLE_SECONDS, commit_seconds, place_leader
from dwcp_runtime.consensus.decisions.view import Memory, MoveLeader
from tests.fakes.consensus_views import NOW, down, view, voter

LONG_AGO = NOW - MIN_STABLE_SECONDS


def waited(candidate, since):
    return Memory(placement_candidate=candidate, placement_since=since)


def voters_at(*seconds, **overrides):
    """Return a view of voters on a line, at these round-trip times from the first. The leader is c-0."""
    members = []
    for ordinal, position in enumerate(seconds):
        trips = {f"c-{o}": abs(position - other_position) for o, other_position in enumerate(seconds)}
        members.append(voter(ordinal, round_trips=trips))
    return view(*members, **overrides)


def test_commit_latency_depends_on_the_fastest_voters_that_form_a_quorum():
    cluster = voters_at(0.0, 0.100, 0.110, 0.120, 0.900)
    assert commit_seconds(cluster, cluster.members[0]) == pytest.approx(0.110)
    assert commit_seconds(cluster, cluster.members[2]) == pytest.approx(0.010)


def test_commit_latency_includes_disk_latency():
    cluster = view(
        voter(0, commit_seconds=0.030, round_trips={"c-1": 0.001, "c-2": 0.050}),
        voter(1, commit_seconds=0.004, round_trips={"c-2": 0.050}),
        voter(2, commit_seconds=0.001),
    )
    assert commit_seconds(cluster, cluster.members[0]) == pytest.approx(0.030)
    assert commit_seconds(cluster, cluster.members[1]) == pytest.approx(0.031)


def test_commit_latency_of_a_single_voter_is_its_disk_latency():
    cluster = view(voter(0, commit_seconds=0.007))
    assert commit_seconds(cluster, cluster.members[0]) == 0.007


def test_commit_latency_is_infinite_with_too_few_measured_round_trips():
    cluster = view(voter(0), voter(1), voter(2))
    assert commit_seconds(cluster, cluster.members[0]) == inf
    assert place_leader(cluster, waited(101, LONG_AGO)).action is None


def test_leadership_moves_to_a_better_voter_only_after_the_stable_period():
    cluster = voters_at(0.0, 0.100, 0.110)
    first = place_leader(cluster, Memory())
    assert (first.action, first.memory) == (None, waited(101, NOW))
    assert place_leader(cluster, waited(101, LONG_AGO + 1)).action is None
    action = place_leader(cluster, waited(101, LONG_AGO)).action
    assert isinstance(action, MoveLeader)
    assert action.to == 101
    assert action.for_placement


def test_new_candidate_restarts_the_stable_period():
    assert place_leader(voters_at(0.0, 0.100, 0.110), waited(102, LONG_AGO)).action is None


@pytest.mark.parametrize("seconds", [(0.0, 0.050, 0.092), (0.0, 0.004, 0.005)])
def test_small_gain_does_not_move_leadership(seconds):
    assert place_leader(voters_at(*seconds), waited(101, LONG_AGO)).memory.placement_candidate is None


def test_leadership_moves_are_limited_per_hour():
    cluster = voters_at(0.0, 0.100, 0.110, placement_moves=3)
    decision = place_leader(cluster, waited(101, LONG_AGO))
    assert decision.action is None
    assert "in the last hour" in decision.reasons[0]
    assert place_leader(replace(cluster, placement_moves=2), waited(101, LONG_AGO)).action is not None


def test_down_lagging_or_surplus_voter_is_not_a_leader_candidate():
    cluster = voters_at(0.0, 0.100, 0.110)
    leader, second, third = cluster.members

    def candidate(**overrides):
        return place_leader(replace(cluster, **overrides), Memory()).memory.placement_candidate

    assert candidate() == 101
    assert candidate(members=(leader, down(second), third)) is None
    assert candidate(members=(leader, replace(second, raft_index=1), third)) == 102
    assert candidate(desired_voters=1) is None

from dataclasses import replace

import pytest

from dwcp_runtime.consensus.decisions.membership import (
    EVEN_VOTERS_TIMEOUT_SECONDS,
    LEARNER_TIMEOUT_SECONDS,
    MAX_LEARNERS,
    next_step,
    voter_count_refusal,
)
from dwcp_runtime.consensus.decisions.quorum import MAX_LEARNER_LAG_ENTRIES
from dwcp_runtime.consensus.decisions.view import AddLearner, Memory, Promote, Remove
from tests.fakes.consensus_views import NOW, down, joiner, learner, unstarted, url, view, voter

LONG_AGO = NOW - EVEN_VOTERS_TIMEOUT_SECONDS


def voters(*ordinals):
    return tuple(voter(ordinal) for ordinal in ordinals)


def step(*members, even_since=None, **overrides):
    return next_step(view(*members, **overrides), Memory(even_since=even_since))


def removed(action):
    assert isinstance(action, Remove), action
    return action.id - 100


# Valid numbers of voters.


@pytest.mark.parametrize(
    ("desired", "reason"), [(4, "even"), (8, "even"), (0, "at least one"), (13, "the maximum")]
)
def test_invalid_voter_count_is_refused_with_the_allowed_sizes(desired, reason):
    refusal = voter_count_refusal(desired)
    assert reason in refusal
    assert "1, 3, 5, 7, 9, 11" in refusal


def test_stored_invalid_voter_count_changes_nothing():
    decision = step(*voters(0, 1, 2), desired_voters=4, joiners=[joiner(3)])
    assert decision.action is None
    assert "even" in decision.reasons[0]


# Scaling up.


def test_joiners_become_learners_lowest_ordinal_first():
    decision = step(voter(0), joiners=[joiner(10), joiner(2), joiner(1)])
    assert decision.action == AddLearner(name="c-1", peer_url=url(1), instance="disk-1")


def test_two_caught_up_learners_are_promoted_one_at_a_time():
    assert step(voter(0), learner(1, behind=MAX_LEARNER_LAG_ENTRIES), learner(2)).action == Promote(id=101)
    assert step(*voters(0, 1), learner(2)).action == Promote(id=102)
    assert step(*voters(0, 1, 2)).action is None


@pytest.mark.parametrize(
    "second",
    [
        learner(4, behind=MAX_LEARNER_LAG_ENTRIES + 1),
        learner(4, raft_index=None),
        down(learner(4)),
        unstarted(4),
    ],
)
def test_no_promotion_until_two_learners_have_caught_up(second):
    assert step(*voters(0, 1, 2), learner(3), second).action is None


def test_scale_up_stops_at_eleven_voters():
    members = voters(*range(11))
    decision = step(*members, joiners=[joiner(11)])
    assert decision.action is None
    assert "at most 11" in decision.reasons[0]


def test_scale_up_with_too_few_pods_stops_at_the_largest_odd_number():
    members = (*voters(0, 1, 2), learner(3), learner(4), learner(5))
    assert step(*members, desired_voters=11).action == Promote(id=103)
    decision = step(*voters(0, 1, 2, 3, 4), learner(5), desired_voters=11)
    assert decision.action is None
    assert not decision.in_progress
    assert "5 of 11 desired voters" in decision.reasons[0]


def test_no_learner_is_added_while_a_voter_is_down():
    decision = step(voter(0), voter(1), down(voter(2)), joiners=[joiner(3)])
    assert decision.action is None
    assert "c-2" in decision.reasons[0]


@pytest.mark.parametrize(
    "members",
    [
        (*voters(0, 1), down(voter(2)), learner(3), learner(4)),
        (*voters(0, 1, 2), down(voter(4)), learner(3)),
        (*voters(0, 1, 2, 4), down(voter(5)), learner(3), learner(6)),
    ],
)
def test_dead_voter_does_not_block_promotion(members):
    assert step(*members).action == Promote(id=103)


def test_joiner_without_an_ordinal_is_not_admitted():
    decision = step(voter(0), joiners=[joiner(None)])
    assert decision.action is None
    assert "ordinal" in decision.reasons[0]


def test_learners_are_not_added_beyond_the_etcd_limit():
    learners = [learner(o, behind=10**6, ordinal=1) for o in range(1, 1 + MAX_LEARNERS)]
    decision = step(
        voter(0), *learners, joiners=[joiner(12, "d"), replace(joiner(10), name="x", peer_url="x")]
    )
    assert decision.action is None


# Scaling down.


def test_scale_down_removes_the_highest_ordinal_first():
    assert removed(step(*voters(0, 1, 2, 3, 4), desired_voters=3).action) == 4
    assert removed(step(*voters(0, 1, 2, 3), desired_voters=3).action) == 3
    assert removed(step(*voters(0, 1), desired_voters=1).action) == 1
    assert step(*voters(0, 1, 2), desired_voters=3).action is None


def test_leader_transfers_to_a_remaining_caught_up_voter_before_removal():
    stuck = voter(0, raft_index=1)
    assert step(stuck, *voters(1, 2, 3, 4), desired_voters=3, leader=4).action.to == 101


def test_leader_without_a_successor_is_not_removed():
    decision = step(voter(0, raft_index=1), voter(1), desired_voters=1, leader=1)
    assert decision.action is None
    assert "take over" in decision.reasons[0]


def test_healthy_voter_is_not_removed_if_fault_tolerance_would_be_lost():
    decision = step(*voters(0, 2, 3, 4), down(voter(1)), desired_voters=3)
    assert decision.action is None
    assert decision.in_progress
    assert "not survive" in decision.reasons[0]


def test_dead_surplus_voter_is_removed_before_a_healthy_one():
    assert removed(step(*voters(0, 1, 2, 4), down(voter(3)), desired_voters=3).action) == 3


def test_dead_voter_is_not_removed_automatically():
    members = (*voters(0, 1), down(voter(2), seconds=10**6))
    assert step(*members).action is None
    assert step(*members, desired_voters=3).action is None


def test_surplus_learners_are_removed_before_voters():
    assert removed(step(*voters(0, 1, 2, 3, 4), learner(5), desired_voters=3).action) == 5


def test_pod_above_desired_voters_is_not_admitted():
    decision = step(*voters(0, 1, 2), joiners=[joiner(3)], desired_voters=3)
    assert decision.action is None
    assert "below 3" in decision.reasons[0]


def test_restarting_member_counts_as_down_and_is_not_removed():
    assert step(*voters(0, 1, 2, 3, 4), desired_voters=3, restarting="c-1").action is None
    assert step(*voters(0, 1, 2), desired_voters=1, restarting="c-1").action is None
    assert step(*voters(0, 1, 2), desired_voters=1, restarting="c-2").action is None
    assert removed(step(*voters(0, 1, 2, 3, 4, 5, 6), desired_voters=5, restarting="c-1").action) == 6
    assert step(*voters(0, 1, 2), joiners=[joiner(3)], restarting="c-1").action is None
    assert step(*voters(0, 1, 2), down(voter(3)), desired_voters=3, restarting="c-1").action is None


# Interrupted changes.


@pytest.mark.parametrize("desired", [None, 5])
def test_incomplete_scale_up_is_rolled_back_after_the_timeout(desired):
    members = voters(0, 1, 2, 3)
    first = step(*members, desired_voters=desired)
    assert first.action is None
    assert first.memory.even_since == NOW
    waiting = step(*members, desired_voters=desired, even_since=LONG_AGO + 1)
    assert waiting.action is None
    assert removed(step(*members, desired_voters=desired, even_since=LONG_AGO).action) == 3


@pytest.mark.parametrize(
    ("members", "joiners"),
    [
        ((learner(4, behind=10**6),), ()),
        ((unstarted(4),), ()),
        ((), (joiner(4),)),
    ],
)
def test_even_voters_wait_while_another_member_is_joining(members, joiners):
    decision = step(*voters(0, 1, 2, 3), *members, joiners=joiners, even_since=LONG_AGO)
    assert not isinstance(decision.action, Remove | Promote)
    assert decision.memory.even_since is None
    assert decision.in_progress


def test_two_voters_are_not_reduced_to_one_unless_desired():
    assert step(*voters(0, 1), even_since=LONG_AGO).action is None
    assert step(*voters(0, 1), desired_voters=3, even_since=LONG_AGO).action is None


def test_even_voters_are_kept_while_another_voter_is_down():
    decision = step(voter(0), down(voter(1)), *voters(2, 3), even_since=LONG_AGO)
    assert decision.action is None
    assert "c-1" in decision.reasons[-1]


def test_voter_that_fails_right_after_promotion_is_removed():
    assert removed(step(*voters(0, 1, 2), down(voter(3)), even_since=LONG_AGO).action) == 3


def test_unstarted_learner_is_removed_after_the_timeout():
    lost = replace(unstarted(3), unreachable_since=NOW - LEARNER_TIMEOUT_SECONDS)
    assert removed(step(*voters(0, 1, 2), lost).action) == 3
    assert step(*voters(0, 1, 2), unstarted(3)).action is None


def test_learner_is_kept_while_its_pod_requests_to_join_with_the_same_disk():
    overdue = replace(unstarted(3), unreachable_since=NOW - LEARNER_TIMEOUT_SECONDS)
    assert step(*voters(0, 1, 2), overdue, joiners=[joiner(3)]).action is None


# Lost disks.


def test_pod_that_lost_its_disk_replaces_its_old_member():
    members = (*voters(0, 1), down(voter(2)))
    request = joiner(2, "new")
    assert removed(step(*members, joiners=[request]).action) == 2
    assert step(*voters(0, 1), joiners=[request]).action == AddLearner(
        name="c-2", peer_url=url(2), instance="new"
    )
    admitted = unstarted(2, instance="new")
    assert step(*voters(0, 1), admitted, joiners=[request]).action is None
    assert step(*voters(0, 1), learner(2, instance="new")).action == Promote(id=102)


def test_learner_with_an_unrecorded_admission_is_removed_to_rejoin():
    assert removed(step(*voters(0, 1, 2), unstarted(3, instance=None), joiners=[joiner(3)]).action) == 3


def test_lost_disk_is_matched_by_name_when_the_address_changed():
    moved = replace(joiner(2, "new"), peer_url="https://elsewhere:2380")
    assert removed(step(*voters(0, 1), down(voter(2)), joiners=[moved]).action) == 2


def test_reachable_member_is_not_removed_for_a_joiner_with_its_name():
    decision = step(*voters(0, 1, 2), joiners=[joiner(2, "new")])
    assert decision.action is None
    assert "still responding" in decision.reasons[0]


# Replacing voters.


def test_surplus_voter_is_replaced_by_a_pod_with_a_lower_ordinal():
    assert step(*voters(0, 1, 4), learner(2), desired_voters=3).action == Promote(id=102)
    assert removed(step(*voters(0, 1, 2, 4), desired_voters=3).action) == 4


def test_surplus_voter_stays_until_its_replacement_is_ready():
    decision = step(*voters(0, 1, 4), desired_voters=3)
    assert decision.action is None
    assert not decision.in_progress
    assert "c-4" in decision.reasons[0]


def test_unreachable_surplus_voter_is_removed_so_that_its_replacement_can_join():
    gone = down(voter(3), seconds=EVEN_VOTERS_TIMEOUT_SECONDS)
    assert removed(step(*voters(0, 1), gone, desired_voters=3, joiners=[joiner(2)]).action) == 3
    assert step(*voters(0, 1), down(voter(3)), desired_voters=3, joiners=[joiner(2)]).action is None
    assert step(*voters(0, 1), gone, desired_voters=3).action is None


def test_member_without_an_ordinal_is_removed_first():
    guest = voter(9, ordinal=None, name="guest")
    assert removed(step(*voters(0, 1, 2), guest, desired_voters=3).action) == 9

from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec import structs

from dwcp_runtime.consensus.etcd.formats.database import StoreMember
from dwcp_runtime.consensus.status import cluster_status
from dwcp_runtime.consensus.status.cluster_status import group_of
from dwcp_runtime.consensus_client.status import GroupStatus, Phase, Quorum, Role, TimingStatus
from tests.fakes.consensus_statuses import ANY_STATUS, told
from tests.fakes.consensus_views import INDEX, down, learner, observation, view, voter


def test_the_role_follows_from_who_leads():
    both = view(voter(0), voter(1))
    assert cluster_status.role(both, learner=False) is Role.LEADER
    assert cluster_status.role(replace(both, leader=101), learner=False) is Role.FOLLOWER
    assert cluster_status.role(replace(both, leader=None), learner=False) is Role.NONE
    assert cluster_status.role(None, learner=True) is Role.LEARNER
    assert cluster_status.role(None, learner=False) is Role.NONE


def test_lag_is_told_for_those_that_answer_and_never_below_zero():
    listed = cluster_status.members(view(down(voter(2)), voter(1, raft_index=INDEX + 1), voter(0)))
    assert [(each.name, each.lag) for each in listed] == [("c-0", 0), ("c-1", 0), ("c-2", None)]


def test_a_quorum_is_held_by_a_leader_and_a_majority_of_voters():
    two = view(voter(0), voter(1), down(voter(2)))
    assert cluster_status.quorum_of(two).held
    assert not cluster_status.quorum_of(replace(two, leader=None)).held
    assert not cluster_status.quorum_of(view(voter(0), down(voter(1)), down(voter(2)))).held
    learners = cluster_status.quorum_of(view(voter(0), learner(1), learner(2)))
    assert (learners.voters, learners.size, learners.held) == (1, 1, True)


LEADER, LEARNER = 101, 100
OWN = structs.replace(observation(LEADER).status, learner=True)
WORD = told(LEADER, 102, 103, learners=[LEARNER], cluster_id=OWN.cluster_id, term=3)
WORD = replace(WORD, leader=WORD.name)
FOLLOWER = replace(WORD, name="c-2", role=Role.FOLLOWER)


def test_the_leader_is_believed_before_its_followers_and_a_newer_term_before_an_older_one():
    assert cluster_status.best_report([FOLLOWER, WORD], OWN) == WORD
    newer = replace(FOLLOWER, term=4)
    assert cluster_status.best_report([newer, WORD], OWN) == newer


@pytest.mark.parametrize(
    "word",
    [
        replace(WORD, role=Role.LEARNER),
        replace(WORD, phase=Phase.STOPPING),
        replace(WORD, quorum=None),
        replace(WORD, cluster_id=8),
        replace(WORD, members=WORD.voters),
        replace(WORD, leader=WORD.members[1].name),
    ],
    ids=["of a learner", "of one that ends", "of none", "of another group", "not of it", "another leader"],
)
def test_no_word_is_taken_that_says_nothing_of_this_learners_quorum(word):
    assert cluster_status.best_report([word], OWN) is None


def test_a_lost_quorum_is_believed_though_the_learner_still_names_the_dead_leader():
    lost = replace(
        FOLLOWER, role=Role.NONE, leader=None, quorum=Quorum(size=2, voters=3, healthy=1, held=False)
    )
    assert cluster_status.best_report([lost], OWN) == lost
    assert cluster_status.best_report([lost, replace(WORD, term=2)], OWN) == lost


@pytest.mark.slow
@settings(max_examples=30)
@given(st.lists(ANY_STATUS, max_size=4))
def test_whatever_is_said_the_word_is_one_of_those_and_has_a_quorum_to_tell(said):
    word = cluster_status.best_report(said, OWN)
    assert word is None or (word in said and word.quorum is not None)


FIVE = tuple(StoreMember(id=number, name=f"c-{number}", learner=False) for number in range(5))
RUNS = GroupStatus(
    name="c-1",
    phase=Phase.STARTING,
    cluster_id=7,
    timings_running=TimingStatus(heartbeat_ms=100, election_ms=1000),
)


def seen(members=FIVE, **reports):
    named = {f"c-{name.removeprefix('c')}": report for name, report in reports.items()}
    return group_of(members, me=0, cluster_id=7, reports=named)


def test_the_only_survivor_counts_itself():
    found = seen()
    assert found.quorum == Quorum(size=3, voters=5, healthy=1, held=False)
    assert [each.name for each in found.members if each.reachable] == ["c-0"]


def test_another_member_counts_while_its_etcd_runs_in_the_same_group():
    assert seen(c1=RUNS).quorum.healthy == 2
    assert seen(c1=replace(RUNS, timings_running=None)).quorum.healthy == 1
    assert seen(c1=replace(RUNS, cluster_id=8)).quorum.healthy == 1


def test_learners_are_members_and_do_not_count():
    another = StoreMember(id=9, name="c-9", learner=True)
    assert seen((*FIVE, another), c9=RUNS).quorum == seen().quorum
    assert seen((another,)) is None


def test_nothing_is_said_of_a_lost_quorum_while_another_member_is_in_one():
    assert seen(c1=replace(RUNS, quorum=Quorum(size=3, voters=5, healthy=4, held=True))) is None

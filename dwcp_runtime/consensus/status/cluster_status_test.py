from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec import structs

from dwcp_runtime.consensus.etcd.formats.database import DatabaseMember
from dwcp_runtime.consensus.status import cluster_status
from dwcp_runtime.consensus.status.cluster_status import cluster_from_disk
from dwcp_runtime.consensus_client.status import ClusterStatus, Phase, Quorum, Role, TimingStatus
from tests.fakes import consensus_statuses
from tests.fakes.consensus_statuses import ANY_STATUS
from tests.fakes.consensus_views import INDEX, down, learner, observation, view, voter


def test_role_depends_on_the_leader_and_learner_flag():
    both = view(voter(0), voter(1))
    assert cluster_status.local_role(both, learner=False) is Role.LEADER
    assert cluster_status.local_role(replace(both, leader=101), learner=False) is Role.FOLLOWER
    assert cluster_status.local_role(replace(both, leader=None), learner=False) is Role.NONE
    assert cluster_status.local_role(None, learner=True) is Role.LEARNER
    assert cluster_status.local_role(None, learner=False) is Role.NONE


def test_lag_is_reported_for_reachable_members_and_is_never_negative():
    statuses = cluster_status.member_statuses(view(down(voter(2)), voter(1, raft_index=INDEX + 1), voter(0)))
    assert [(each.name, each.lag) for each in statuses] == [("c-0", 0), ("c-1", 0), ("c-2", None)]


def test_quorum_requires_a_leader_and_a_majority_of_voters():
    two = view(voter(0), voter(1), down(voter(2)))
    assert cluster_status.quorum_status(two).held
    assert not cluster_status.quorum_status(replace(two, leader=None)).held
    assert not cluster_status.quorum_status(view(voter(0), down(voter(1)), down(voter(2)))).held
    learners = cluster_status.quorum_status(view(voter(0), learner(1), learner(2)))
    assert (learners.voters, learners.size, learners.held) == (1, 1, True)


LEADER, LEARNER = 101, 100
LEARNER_STATUS = structs.replace(observation(LEADER).status, learner=True)
LEADER_REPORT = consensus_statuses.cluster_status(
    LEADER, 102, 103, learners=[LEARNER], cluster_id=LEARNER_STATUS.cluster_id, term=3
)
LEADER_REPORT = replace(LEADER_REPORT, leader=LEADER_REPORT.name)
FOLLOWER_REPORT = replace(LEADER_REPORT, name="c-2", role=Role.FOLLOWER)


def test_best_report_prefers_the_newer_term_and_then_the_leader():
    assert cluster_status.best_report([FOLLOWER_REPORT, LEADER_REPORT], LEARNER_STATUS) == LEADER_REPORT
    newer = replace(FOLLOWER_REPORT, term=4)
    assert cluster_status.best_report([newer, LEADER_REPORT], LEARNER_STATUS) == newer


@pytest.mark.parametrize(
    "report",
    [
        replace(LEADER_REPORT, role=Role.LEARNER),
        replace(LEADER_REPORT, phase=Phase.STOPPING),
        replace(LEADER_REPORT, quorum=None),
        replace(LEADER_REPORT, cluster_id=8),
        replace(LEADER_REPORT, members=LEADER_REPORT.voters),
        replace(LEADER_REPORT, leader=LEADER_REPORT.members[1].name),
    ],
    ids=["learner", "stopping", "no quorum field", "another cluster", "not a member", "another leader"],
)
def test_best_report_ignores_reports_that_do_not_describe_the_learners_quorum(report):
    assert cluster_status.best_report([report], LEARNER_STATUS) is None


def test_report_of_lost_quorum_is_trusted_although_the_learner_names_a_leader():
    lost = replace(
        FOLLOWER_REPORT, role=Role.NONE, leader=None, quorum=Quorum(size=2, voters=3, healthy=1, held=False)
    )
    assert cluster_status.best_report([lost], LEARNER_STATUS) == lost
    assert cluster_status.best_report([lost, replace(LEADER_REPORT, term=2)], LEARNER_STATUS) == lost


@pytest.mark.slow
@settings(max_examples=30)
@given(st.lists(ANY_STATUS, max_size=4))
def test_best_report_is_one_of_the_inputs_and_describes_the_quorum(said):
    report = cluster_status.best_report(said, LEARNER_STATUS)
    assert report is None or (report in said and report.quorum is not None)


FIVE = tuple(DatabaseMember(id=number, name=f"c-{number}", learner=False) for number in range(5))
ETCD_RUNNING = ClusterStatus(
    name="c-1",
    phase=Phase.STARTING,
    cluster_id=7,
    timings_running=TimingStatus(heartbeat_ms=100, election_ms=1000),
)


def from_disk(members=FIVE, **reports):
    named = {f"c-{name.removeprefix('c')}": report for name, report in reports.items()}
    return cluster_from_disk(members, me=0, cluster_id=7, reports=named)


def test_only_survivor_counts_itself_as_reachable():
    cluster = from_disk()
    assert cluster.quorum == Quorum(size=3, voters=5, healthy=1, held=False)
    assert [each.name for each in cluster.members if each.reachable] == ["c-0"]


def test_peer_is_reachable_while_its_etcd_runs_in_the_same_cluster():
    assert from_disk(c1=ETCD_RUNNING).quorum.healthy == 2
    assert from_disk(c1=replace(ETCD_RUNNING, timings_running=None)).quorum.healthy == 1
    assert from_disk(c1=replace(ETCD_RUNNING, cluster_id=8)).quorum.healthy == 1


def test_learners_do_not_count_toward_the_quorum():
    another = DatabaseMember(id=9, name="c-9", learner=True)
    assert from_disk((*FIVE, another), c9=ETCD_RUNNING).quorum == from_disk().quorum
    assert from_disk((another,)) is None


def test_lost_quorum_is_not_reported_while_another_member_has_one():
    assert from_disk(c1=replace(ETCD_RUNNING, quorum=Quorum(size=3, voters=5, healthy=4, held=True))) is None

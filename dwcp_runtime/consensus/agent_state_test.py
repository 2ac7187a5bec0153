from dataclasses import replace

import pytest
from msgspec import structs

from dwcp_runtime.consensus.agent_state import AgentState
from dwcp_runtime.consensus.decisions.bootstrap import DiskState
from dwcp_runtime.consensus.etcd.formats.database import DatabaseMember
from dwcp_runtime.consensus.member.startup import NotReady
from dwcp_runtime.consensus.status import health
from dwcp_runtime.consensus.status.cluster_status import cluster_from_disk
from dwcp_runtime.consensus_client.status import ConditionStatus, Phase, Role
from tests.fakes import consensus_statuses
from tests.fakes.consensus_observer import LOCAL_STATUS
from tests.fakes.consensus_views import observation


def status_of(state: AgentState):
    return state.status(DiskState(epoch=2))


def test_leader_changes_ignore_periods_without_a_leader():
    state = AgentState()
    for leader in (100, 100, 0, 100, 101):
        state.record_observation(observation(leader))
    assert status_of(state).leader_changes == 1


def test_observation_sets_running_phase_and_failure_clears_it():
    state = AgentState()
    state.record_observation(observation(100))
    assert (status_of(state).phase, status_of(state).role, status_of(state).term) == (
        Phase.RUNNING,
        Role.LEADER,
        3,
    )
    state.record_failure("refused")
    status = status_of(state)
    assert (status.phase, status.role, status.term, status.quorum) == (Phase.STARTING, Role.NONE, None, None)
    assert status.waiting_for == ("the local etcd is not responding: refused",)


def test_learner_status_uses_a_voters_report():
    report = consensus_statuses.cluster_status(101, leader="c-1")
    state, observed = AgentState(), replace(observation(101), view=None, voter_report=report)
    state.record_observation(replace(observed, status=structs.replace(observed.status, learner=True)))
    status = status_of(state)
    assert status.role is Role.LEARNER
    assert (status.leader, status.members, status.quorum) == ("c-1", report.members, report.quorum)


def test_timings_are_reported_only_while_etcd_runs():
    state = AgentState(local_status=LOCAL_STATUS)
    assert status_of(state).timings_running is not None
    state.record_exit()
    assert status_of(state).timings_running is None


@pytest.mark.parametrize(
    ("step", "phase"),
    [
        (NotReady(reason="x"), Phase.WAITING),
        (NotReady(reason="x", joining=True), Phase.JOINING),
        (NotReady(reason="x", retired=True, joining=True), Phase.RETIRED),
    ],
    ids=["waiting", "joining", "retired"],
)
def test_waiting_reason_counts_as_new_only_when_it_changes(step, phase):
    state = AgentState()
    assert state.record_waiting(step)
    assert not state.record_waiting(step)
    assert state.record_waiting(replace(step, reason="y"))
    assert (state.phase, state.waiting) == (phase, ("y",))


def test_unresponsive_etcd_without_quorum_links_to_the_quorum_runbook():
    listed = (DatabaseMember(id=number, name=f"c-{number}", learner=False) for number in range(5))
    alone = cluster_from_disk(listed, me=0, cluster_id=7, reports={})
    status = status_of(AgentState(on_disk=alone))
    condition = health.quorum_condition(status)
    assert (condition.status, condition.reason) == (ConditionStatus.FALSE, "MajorityLost")
    assert condition.message.startswith(
        "1 of 5 voters are reachable, 3 required: c-1, c-2, c-3, c-4 cannot be"
    )
    assert condition.runbook == health.RUNBOOK_QUORUM
    assert not health.is_healthy(status)

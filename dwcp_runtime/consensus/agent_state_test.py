from dataclasses import replace

import pytest
from msgspec import structs

from dwcp_runtime.consensus.agent_state import AgentState
from dwcp_runtime.consensus.decisions.bootstrap import DiskState
from dwcp_runtime.consensus.etcd.formats.database import StoreMember
from dwcp_runtime.consensus.member.startup import NotYet
from dwcp_runtime.consensus.observe_test import OWN
from dwcp_runtime.consensus.status import health
from dwcp_runtime.consensus.status.cluster_status import group_of
from dwcp_runtime.consensus_client.status import Phase, Role, Truth
from tests.fakes import consensus_statuses
from tests.fakes.consensus_views import observation


def told(state: AgentState):
    return state.status(DiskState(epoch=2))


def test_a_leader_change_is_one_to_another_leader_and_not_to_none():
    state = AgentState()
    for leader in (100, 100, 0, 100, 101):
        state.observed(observation(leader))
    assert told(state).leader_changes == 1


def test_a_look_makes_it_running_and_a_failed_one_forgets_what_was_seen():
    state = AgentState()
    state.observed(observation(100))
    assert (told(state).phase, told(state).role, told(state).term) == (Phase.RUNNING, Role.LEADER, 3)
    state.observation_failed("refused")
    status = told(state)
    assert (status.phase, status.role, status.term, status.quorum) == (Phase.STARTING, Role.NONE, None, None)
    assert status.waiting_for == ("the local etcd is not responding: refused",)


def test_a_learner_tells_what_it_was_told_of_its_group():
    word = consensus_statuses.told(101, leader="c-1")
    state, look = AgentState(), replace(observation(101), view=None, voter_report=word)
    state.observed(replace(look, status=structs.replace(look.status, learner=True)))
    status = told(state)
    assert status.role is Role.LEARNER
    assert (status.leader, status.members, status.quorum) == ("c-1", word.members, word.quorum)


def test_timings_are_told_only_while_etcd_runs():
    state = AgentState(own=OWN)
    assert told(state).timings_running is not None
    state.ended()
    assert told(state).timings_running is None


@pytest.mark.parametrize(
    ("step", "phase"),
    [
        (NotYet(why="x"), Phase.WAITING),
        (NotYet(why="x", joining=True), Phase.JOINING),
        (NotYet(why="x", retired=True, joining=True), Phase.RETIRED),
    ],
    ids=["waiting", "joining", "retired"],
)
def test_why_a_start_waits_is_new_once(step, phase):
    state = AgentState()
    assert state.wait(step)
    assert not state.wait(step)
    assert state.wait(replace(step, why="y"))
    assert (state.phase, state.waiting) == (phase, ("y",))


def test_a_member_whose_etcd_answers_nobody_leads_to_the_runbook_of_the_lost_quorum():
    listed = (StoreMember(id=number, name=f"c-{number}", learner=False) for number in range(5))
    alone = group_of(listed, me=0, cluster_id=7, reports={})
    status = told(AgentState(on_disk=alone))
    condition = health.quorum_held(status)
    assert (condition.status, condition.reason) == (Truth.FALSE, "MajorityLost")
    assert condition.message.startswith(
        "1 of 5 voters are reachable, 3 required: c-1, c-2, c-3, c-4 cannot be"
    )
    assert condition.runbook == health.RUNBOOK_QUORUM
    assert not health.healthy(status)

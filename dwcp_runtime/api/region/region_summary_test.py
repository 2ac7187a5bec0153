from dataclasses import replace
from datetime import UTC, datetime

from dwcp_runtime.api.models.region_status import Agent, AgentTransfer, Link
from dwcp_runtime.api.region.region_summary import MOST_TRANSFERS, AgentAnswer, Answers, NoAnswer, summary
from dwcp_runtime.consensus_client.status import Condition, Truth
from tests.fakes.consensus_statuses import ALONE, STEADY
from tests.repository import ROOT

REFUSED = NoAnswer(reason="connection refused")


def link(**values):
    return Link(**{"region": "lab-2", "endpoint": "two:8888", "transfers": 0, "streams": 0, **values})


def transfer(name, state="running", *, peer="lab-2", error=None):
    return AgentTransfer(id=name, name=name, peer=peer, direction="out", state=state, size=10, error=error)


def summed(**parts):
    answers = Answers(**{"consensus": STEADY, "agents": {}, **parts})
    return summary(answers, region="lab-1", environment="lab", seen_at=datetime(2030, 1, 1, tzinfo=UTC))


def test_where_all_is_well_there_is_no_problem():
    now = summed(agents={"10.0.0.1": AgentAnswer()})
    assert now.problems == ()
    assert (now.consensus.leader, len(now.consensus.members)) == ("b", 3)


def test_consensus_that_is_away_takes_nothing_else_along():
    now = summed(
        consensus=REFUSED, agents={"10.0.0.1": AgentAnswer(links=(link(),), transfers=(transfer("x"),))}
    )
    assert now.problems == ("consensus status is unavailable: connection refused",)
    assert now.consensus.error == "connection refused"
    assert [len(now.links), now.transfers.running] == [1, 1]


def test_an_agent_that_is_away_is_named_first_and_with_its_reason():
    now = summed(agents={"10.0.0.1": AgentAnswer(), "10.0.0.2": REFUSED})
    assert now.problems == ("agent 10.0.0.2 is unavailable: connection refused",)
    assert now.agents.reachable == 1
    assert now.agents.each == (
        Agent(address="10.0.0.2", error="connection refused"),
        Agent(address="10.0.0.1"),
    )


def test_agents_that_cannot_be_found_are_a_problem_and_agents_that_nobody_wants_are_none():
    assert summed(agents=NoAnswer(reason="no such name")).problems == (
        "cannot discover the agents: no such name",
    )
    nobody = summed(agents=None)
    assert (nobody.agents, nobody.problems) == (None, ())


def test_a_lost_quorum_is_told_with_the_members_own_words_and_their_runbook():
    why = {"reason": "MajorityLost", "message": "1 of 3", "runbook": "docs/x.md"}
    lost = replace(ALONE, conditions=(Condition(type="QuorumHeld", status=Truth.FALSE, **why),))
    assert summed(consensus=lost).problems == (
        "consensus has no quorum: 1 of 3; see docs/x.md",
        "consensus member b is unreachable from the other members",
        "consensus member c is unreachable from the other members",
    )


def test_each_problem_leads_to_a_page_that_is_there():
    away = (transfer("a", "connecting", error="connection refused"),)
    agents = {"10.0.0.1": AgentAnswer(transfers=away), "10.0.0.2": REFUSED}
    for consensus in (REFUSED, replace(ALONE, conditions=())):
        now = summed(consensus=consensus, agents=agents)
        assert list(now.runbooks) == list(now.problems)
        for url in now.runbooks.values():
            _, _, page = url.partition("/blob/main/")
            assert (ROOT / page).is_file(), url


def test_another_region_is_reached_if_every_agent_that_tried_reaches_it():
    def reached(*tries):
        agents = {str(at): AgentAnswer(links=(link(reached=each),)) for at, each in enumerate(tries)}
        return summed(agents=agents).links[0].reached

    assert [reached(None), reached(None, True), reached(True, False)] == [None, True, False]


def test_a_link_is_what_all_agents_know_of_it():
    agents = {
        "10.0.0.1": AgentAnswer(links=(link(transfers=1, streams=4, rtt=0.1, path_mtu=9000),)),
        "10.0.0.2": AgentAnswer(links=(link(transfers=2, streams=8, rtt=0.2, loss=0.01, path_mtu=1500),)),
    }
    expected = Link(
        region="lab-2", endpoint="two:8888", transfers=3, streams=12, rtt=0.2, loss=0.01, path_mtu=1500
    )
    assert summed(agents=agents).links == (expected,)


def test_transfers_that_have_ended_are_left_out():
    states = ("connecting", "running", "done", "failed", "cancelled")
    agents = {"10.0.0.1": AgentAnswer(transfers=tuple(transfer(state, state) for state in states))}
    assert [each.name for each in summed(agents=agents).transfers.each] == ["connecting", "running"]


def test_a_region_that_transfers_can_not_reach_is_one_problem_however_many_wait_for_it():
    away = [transfer(name, "connecting", error="connection refused") for name in "ab"]
    other = transfer("c", "connecting", peer="lab-3", error="no such name")
    no_problem = (transfer("d", "connecting"), transfer("e", "failed", error="cancelled there"))
    agents = {
        "10.0.0.1": AgentAnswer(transfers=(away[0], other)),
        "10.0.0.2": AgentAnswer(transfers=(away[1], *no_problem)),
    }
    assert summed(agents=agents).problems == (
        "2 transfers are waiting for a connection to lab-2: connection refused",
        "1 transfer is waiting for a connection to lab-3: no such name",
    )


def test_of_very_many_transfers_all_are_counted_and_some_listed():
    many = tuple(transfer(str(number)) for number in range(MOST_TRANSFERS + 5))
    transfers = summed(agents={"10.0.0.1": AgentAnswer(transfers=many)}).transfers
    assert (transfers.running, len(transfers.each)) == (MOST_TRANSFERS + 5, MOST_TRANSFERS)

import re
from dataclasses import replace
from datetime import UTC, datetime

from dwcp_runtime.api.models.region_status import Agent, AgentTransfer, Link
from dwcp_runtime.api.region.region_summary import (
    MAX_LISTED_TRANSFERS,
    AgentStatus,
    ComponentStatuses,
    QueryFailure,
    summarize,
)
from dwcp_runtime.consensus_client.status import Condition, ConditionStatus
from tests.fakes.consensus_statuses import HEALTHY, NO_QUORUM
from tests.repository import ROOT

REFUSED = QueryFailure(reason="connection refused")


def link(**values):
    return Link(**{"region": "lab-2", "endpoint": "two:8888", "transfers": 0, "streams": 0, **values})


def transfer(name, state="running", *, peer="lab-2", error=None):
    return AgentTransfer(id=name, name=name, peer=peer, direction="out", state=state, size=10, error=error)


def summarize_with(**components):
    answers = ComponentStatuses(**{"consensus": HEALTHY, "agents": {}, **components})
    return summarize(answers, region="lab-1", environment="lab", seen_at=datetime(2030, 1, 1, tzinfo=UTC))


def test_healthy_region_has_no_problems():
    status = summarize_with(agents={"10.0.0.1": AgentStatus()})
    assert status.problems == ()
    assert (status.consensus.leader, len(status.consensus.members)) == ("b", 3)


def test_unavailable_consensus_does_not_hide_links_and_transfers():
    status = summarize_with(
        consensus=REFUSED, agents={"10.0.0.1": AgentStatus(links=(link(),), transfers=(transfer("x"),))}
    )
    assert status.problems == ("consensus status is unavailable: connection refused",)
    assert status.consensus.error == "connection refused"
    assert [len(status.links), status.transfers.running] == [1, 1]


def test_unavailable_agent_is_listed_first_with_its_reason():
    status = summarize_with(agents={"10.0.0.1": AgentStatus(), "10.0.0.2": REFUSED})
    assert status.problems == ("agent 10.0.0.2 is unavailable: connection refused",)
    assert status.agents.reachable == 1
    assert status.agents.each == (
        Agent(address="10.0.0.2", error="connection refused"),
        Agent(address="10.0.0.1"),
    )


def test_failed_agent_discovery_is_a_problem_but_a_region_without_agents_is_not():
    assert summarize_with(agents=QueryFailure(reason="no such name")).problems == (
        "cannot discover the agents: no such name",
    )
    without_agents = summarize_with(agents=None)
    assert (without_agents.agents, without_agents.problems) == (None, ())


def test_lost_quorum_is_reported_with_the_condition_message_and_runbook():
    details = {"reason": "MajorityLost", "message": "1 of 3", "runbook": "docs/x.md"}
    lost = replace(
        NO_QUORUM, conditions=(Condition(type="QuorumHeld", status=ConditionStatus.FALSE, **details),)
    )
    assert summarize_with(consensus=lost).problems == (
        "consensus has no quorum: 1 of 3; see docs/x.md",
        "consensus member b is unreachable from the other members",
        "consensus member c is unreachable from the other members",
    )


def test_every_problem_links_to_an_existing_runbook():
    waiting = (transfer("a", "connecting", error="connection refused"),)
    agents = {"10.0.0.1": AgentStatus(transfers=waiting), "10.0.0.2": REFUSED}
    for consensus in (REFUSED, replace(NO_QUORUM, conditions=())):
        status = summarize_with(consensus=consensus, agents=agents)
        assert list(status.runbooks) == list(status.problems)
        for url in status.runbooks.values():
            _, _, page = url.partition("/blob/main/")
            file, _, anchor = page.partition("#")
            headings = re.findall(r"^#+ (.+)", (ROOT / file).read_text().lower(), re.MULTILINE)
            assert not anchor or anchor in headings, url


def test_link_is_reached_only_if_every_agent_that_tried_succeeded():
    def reached(*tries):
        agents = {str(index): AgentStatus(links=(link(reached=each),)) for index, each in enumerate(tries)}
        return summarize_with(agents=agents).links[0].reached

    assert [reached(None), reached(None, True), reached(True, False)] == [None, True, False]


def test_link_statistics_are_aggregated_over_agents():
    agents = {
        "10.0.0.1": AgentStatus(links=(link(transfers=1, streams=4, rtt=0.1, path_mtu=9000),)),
        "10.0.0.2": AgentStatus(links=(link(transfers=2, streams=8, rtt=0.2, loss=0.01, path_mtu=1500),)),
    }
    expected = Link(
        region="lab-2", endpoint="two:8888", transfers=3, streams=12, rtt=0.2, loss=0.01, path_mtu=1500
    )
    assert summarize_with(agents=agents).links == (expected,)


def test_finished_transfers_are_not_listed():
    states = ("connecting", "running", "done", "failed", "cancelled")
    agents = {"10.0.0.1": AgentStatus(transfers=tuple(transfer(state, state) for state in states))}
    assert [each.name for each in summarize_with(agents=agents).transfers.each] == ["connecting", "running"]


def test_waiting_transfers_are_reported_as_one_problem_per_peer():
    waiting = [transfer(name, "connecting", error="connection refused") for name in "ab"]
    other = transfer("c", "connecting", peer="lab-3", error="no such name")
    no_problem = (transfer("d", "connecting"), transfer("e", "failed", error="cancelled there"))
    agents = {
        "10.0.0.1": AgentStatus(transfers=(waiting[0], other)),
        "10.0.0.2": AgentStatus(transfers=(waiting[1], *no_problem)),
    }
    assert summarize_with(agents=agents).problems == (
        "2 transfers are waiting for a connection to lab-2: connection refused",
        "1 transfer is waiting for a connection to lab-3: no such name",
    )


def test_transfer_list_is_truncated_but_the_count_is_complete():
    many = tuple(transfer(str(number)) for number in range(MAX_LISTED_TRANSFERS + 5))
    transfers = summarize_with(agents={"10.0.0.1": AgentStatus(transfers=many)}).transfers
    assert (transfers.running, len(transfers.each)) == (MAX_LISTED_TRANSFERS + 5, MAX_LISTED_TRANSFERS)

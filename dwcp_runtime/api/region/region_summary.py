"""What the parts of a region say of themselves, and the one answer that follows from it. Pure.

Of an agent's answers only what the API tells on is read; whatever else is in them, now or in later versions,
is left out.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Final

from msgspec import Struct, structs

from charts_py.contract import names
from dwcp_runtime.api.models.region_status import (
    Agent,
    Agents,
    AgentTransfer,
    Consensus,
    Link,
    Member,
    Quorum,
    RegionNow,
    Transfer,
    Transfers,
)
from dwcp_runtime.consensus_client.status import GroupStatus

MOST_TRANSFERS: Final = 1000
"""How many transfers are listed; all are counted."""

_UNDER_WAY: Final = frozenset({"connecting", "running"})


@dataclass(frozen=True, kw_only=True)
class NoAnswer:
    reason: str


class AgentAnswer(Struct, frozen=True, kw_only=True):
    links: tuple[Link, ...] = ()
    transfers: tuple[AgentTransfer, ...] = ()


@dataclass(frozen=True, kw_only=True)
class Answers:
    consensus: GroupStatus | NoAnswer
    agents: Mapping[str, AgentAnswer | NoAnswer] | NoAnswer | None = field(default_factory=dict)
    """By address. NoAnswer: nobody knows the addresses. None: the region is to have no agents."""


def summary(answers: Answers, *, region: str, environment: str, seen_at: datetime) -> RegionNow:
    """The answer of `GET /v1/region`."""
    told = answers.agents if isinstance(answers.agents, Mapping) else {}
    by_agent = {address: each for address, each in told.items() if isinstance(each, AgentAnswer)}
    agents = _agents(answers.agents)
    problems = {
        **dict.fromkeys(_quorum_problems(answers.consensus), "consensus-quorum-lost"),
        **dict.fromkeys(_member_problems(answers.consensus), "consensus-member-away"),
        **dict.fromkeys(_agent_problems(agents), "dwcp-down"),
        **dict.fromkeys(
            _connection_problems(each for agent in by_agent.values() for each in agent.transfers),
            "dwcp-connections-degraded",
        ),
    }
    return RegionNow(
        region=region,
        environment=environment,
        seen_at=seen_at,
        problems=tuple(problems),
        runbooks={problem: runbook(page) for problem, page in problems.items()},
        consensus=_consensus(answers.consensus),
        agents=agents,
        links=_links(link for each in by_agent.values() for link in each.links),
        transfers=_transfers(by_agent),
    )


def runbook(page: str) -> str:
    """Where the page is that an alert of this name has."""
    return f"{names.RUNBOOKS}/{names.PRODUCT}-{page}.md"


def _quorum_problems(group: GroupStatus | NoAnswer) -> Iterator[str]:
    if isinstance(group, NoAnswer):
        yield f"consensus status is unavailable: {group.reason}"
    elif not group.held:
        why = f"{group.name} is {group.phase}"
        for each in group.conditions:
            if each.type == "QuorumHeld":
                why = f"{each.message}; see {each.runbook}" if each.runbook else each.message
        yield f"consensus has no quorum: {why}"


def _member_problems(group: GroupStatus | NoAnswer) -> Iterator[str]:
    for member in () if isinstance(group, NoAnswer) else group.members:
        if not member.reachable:
            name = (
                f"consensus member {member.name}" if member.name else "a consensus member that never started"
            )
            yield f"{name} is unreachable from the other members"


def _agent_problems(agents: Agents | None) -> Iterator[str]:
    if agents is not None and agents.error is not None:
        yield f"cannot discover the agents: {agents.error}"
    elif agents is not None:
        away = (each for each in agents.each if each.error is not None)
        yield from (f"agent {each.address} is unavailable: {each.error}" for each in away)


def _connection_problems(transfers: Iterable[AgentTransfer]) -> Iterator[str]:
    """One for each other end: all files on their way there wait for the same."""
    waiting: dict[str, list[str]] = {}
    for each in transfers:
        if each.state == "connecting" and each.error is not None:
            waiting.setdefault(each.peer, []).append(each.error)
    for peer, errors in sorted(waiting.items()):
        files = "1 transfer is waiting" if len(errors) == 1 else f"{len(errors)} transfers are waiting"
        yield f"{files} for a connection to {peer}: {errors[0]}"


def _consensus(group: GroupStatus | NoAnswer) -> Consensus:
    if isinstance(group, NoAnswer):
        return Consensus(error=group.reason)
    return Consensus(
        leader=group.leader,
        quorum=None if group.quorum is None else Quorum(**vars(group.quorum)),
        members=tuple(
            Member(name=each.name, learner=each.learner, reachable=each.reachable, lag=each.lag)
            for each in group.members
        ),
    )


def _agents(agents: Mapping[str, AgentAnswer | NoAnswer] | NoAnswer | None) -> Agents | None:
    if agents is None:
        return None
    if isinstance(agents, NoAnswer):
        return Agents(error=agents.reason)
    listed = [
        Agent(address=address, error=each.reason if isinstance(each, NoAnswer) else None)
        for address, each in agents.items()
    ]
    return Agents(
        reachable=sum(each.error is None for each in listed),
        each=tuple(sorted(listed, key=lambda each: each.error is None)),
    )


def _links(links: Iterable[Link]) -> tuple[Link, ...]:
    """What all agents together know of each region."""
    by_region: dict[str, list[Link]] = {}
    for each in links:
        by_region.setdefault(each.region, []).append(each)
    return tuple(
        Link(
            region=region,
            endpoint=entries[0].endpoint,
            transfers=sum(each.transfers for each in entries),
            streams=sum(each.streams for each in entries),
            rtt=max((each.rtt for each in entries if each.rtt is not None), default=None),
            loss=max((each.loss for each in entries if each.loss is not None), default=None),
            path_mtu=min((each.path_mtu for each in entries if each.path_mtu is not None), default=None),
            reached=min((each.reached for each in entries if each.reached is not None), default=None),
            reached_reason=next((each.reached_reason for each in entries if each.reached is False), None),
        )
        for region, entries in sorted(by_region.items())
    )


def _transfers(by_agent: Mapping[str, AgentAnswer]) -> Transfers:
    running = [
        Transfer(agent=address, **structs.asdict(each))
        for address, agent in by_agent.items()
        for each in agent.transfers
        if each.state in _UNDER_WAY
    ]
    return Transfers(running=len(running), each=tuple(running[:MOST_TRANSFERS]))

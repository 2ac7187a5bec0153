"""Aggregate the statuses of a region's components into the response to `GET /v1/region`. No I/O.

Only the fields that the API exposes are read from an agent's response. All others, including those of later
versions, are ignored.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Final

from msgspec import Struct, structs

from charts_py.contract import runbooks
from dwcp_runtime.api.models.region_status import (
    Agent,
    Agents,
    AgentTransfer,
    Consensus,
    Link,
    Member,
    Quorum,
    RegionStatusResponse,
    Transfer,
    Transfers,
)
from dwcp_runtime.consensus_client.status import ClusterStatus

MAX_LISTED_TRANSFERS: Final = 1000
"""The limit on listed transfers. The count includes all of them."""

_ACTIVE_STATES: Final = frozenset({"connecting", "running"})


@dataclass(frozen=True, kw_only=True)
class QueryFailure:
    """The reason why a component's status could not be obtained."""

    reason: str
    is_store: bool = False
    """Whether the component is the replica store, which is listed among the agents."""


class AgentStatus(Struct, frozen=True, kw_only=True):
    links: tuple[Link, ...] = ()
    transfers: tuple[AgentTransfer, ...] = ()


@dataclass(frozen=True, kw_only=True)
class ComponentStatuses:
    """The result of querying each component of a region."""

    consensus: ClusterStatus | QueryFailure
    agents: Mapping[str, AgentStatus | QueryFailure] | QueryFailure | None = field(default_factory=dict)
    """The results by agent address. QueryFailure if the addresses could not be resolved, and None if the
    region is configured without agents.
    """


def summarize(
    statuses: ComponentStatuses, *, region: str, environment: str, seen_at: datetime
) -> RegionStatusResponse:
    """Return the region status, with a runbook link for each problem."""
    agent_results = statuses.agents if isinstance(statuses.agents, Mapping) else {}
    by_agent = {address: each for address, each in agent_results.items() if isinstance(each, AgentStatus)}
    problems = {
        **dict.fromkeys(_quorum_problems(statuses.consensus), "NovaCronConsensusQuorumLost"),
        **dict.fromkeys(_member_problems(statuses.consensus), "NovaCronConsensusMemberAway"),
        **_agent_problems(statuses.agents),
        **dict.fromkeys(
            _connection_problems(each for agent in by_agent.values() for each in agent.transfers),
            "NovaCronDwcpConnectionsDegraded",
        ),
    }
    return RegionStatusResponse(
        region=region,
        environment=environment,
        seen_at=seen_at,
        problems=tuple(problems),
        runbooks={problem: runbooks.url(alert) for problem, alert in problems.items()},
        consensus=_consensus(statuses.consensus),
        agents=_agents(statuses.agents),
        links=_links(link for each in by_agent.values() for link in each.links),
        transfers=_transfers(by_agent),
    )


def _quorum_problems(cluster: ClusterStatus | QueryFailure) -> Iterator[str]:
    if isinstance(cluster, QueryFailure):
        yield f"consensus status is unavailable: {cluster.reason}"
    elif not cluster.has_quorum:
        reason = f"{cluster.name} is {cluster.phase}"
        for condition in cluster.conditions:
            if condition.type == "QuorumHeld":
                reason = (
                    f"{condition.message}; see {condition.runbook}"
                    if condition.runbook
                    else condition.message
                )
        yield f"consensus has no quorum: {reason}"


def _member_problems(cluster: ClusterStatus | QueryFailure) -> Iterator[str]:
    for member in () if isinstance(cluster, QueryFailure) else cluster.members:
        if not member.reachable:
            name = (
                f"consensus member {member.name}" if member.name else "a consensus member that never started"
            )
            yield f"{name} is unreachable from the other members"


def _agent_problems(agents: Mapping[str, AgentStatus | QueryFailure] | QueryFailure | None) -> dict[str, str]:
    """Return each problem with the alert whose runbook covers it."""
    if isinstance(agents, QueryFailure):
        return {f"cannot discover the agents: {agents.reason}": "NovaCronDwcpDown"}
    problems = {}
    for address, result in (agents or {}).items():
        if isinstance(result, QueryFailure) and result.is_store:
            problems[f"the replica store at {address} is unavailable: {result.reason}"] = (
                "NovaCronDwcpStoreAway"
            )
        elif isinstance(result, QueryFailure):
            problems[f"agent {address} is unavailable: {result.reason}"] = "NovaCronDwcpDown"
    return problems


def _connection_problems(transfers: Iterable[AgentTransfer]) -> Iterator[str]:
    """Yield one problem per peer, because all transfers to a peer wait for the same cause."""
    waiting: dict[str, list[str]] = {}
    for transfer in transfers:
        if transfer.state == "connecting" and transfer.error is not None:
            waiting.setdefault(transfer.peer, []).append(transfer.error)
    for peer, errors in sorted(waiting.items()):
        subject = "1 transfer is waiting" if len(errors) == 1 else f"{len(errors)} transfers are waiting"
        yield f"{subject} for a connection to {peer}: {errors[0]}"


def _consensus(cluster: ClusterStatus | QueryFailure) -> Consensus:
    if isinstance(cluster, QueryFailure):
        return Consensus(error=cluster.reason)
    return Consensus(
        leader=cluster.leader,
        quorum=None if cluster.quorum is None else Quorum(**vars(cluster.quorum)),
        members=tuple(
            Member(name=each.name, learner=each.learner, reachable=each.reachable, lag=each.lag)
            for each in cluster.members
        ),
    )


def _agents(agents: Mapping[str, AgentStatus | QueryFailure] | QueryFailure | None) -> Agents | None:
    if agents is None:
        return None
    if isinstance(agents, QueryFailure):
        return Agents(error=agents.reason)
    listed = [
        Agent(address=address, error=each.reason if isinstance(each, QueryFailure) else None)
        for address, each in agents.items()
    ]
    return Agents(
        reachable=sum(each.error is None for each in listed),
        each=tuple(sorted(listed, key=lambda each: each.error is None)),
    )


def _links(links: Iterable[Link]) -> tuple[Link, ...]:
    """Merge the link statistics of all agents into one entry per remote region."""
    by_region: dict[str, list[Link]] = {}
    for link in links:
        by_region.setdefault(link.region, []).append(link)
    return tuple(
        Link(
            region=region,
            endpoint=entries[0].endpoint,
            transfers=sum(link.transfers for link in entries),
            streams=sum(link.streams for link in entries),
            rtt=max((link.rtt for link in entries if link.rtt is not None), default=None),
            loss=max((link.loss for link in entries if link.loss is not None), default=None),
            path_mtu=min((link.path_mtu for link in entries if link.path_mtu is not None), default=None),
            reached=min((link.reached for link in entries if link.reached is not None), default=None),
            reached_reason=next((link.reached_reason for link in entries if link.reached is False), None),
        )
        for region, entries in sorted(by_region.items())
    )


def _transfers(by_agent: Mapping[str, AgentStatus]) -> Transfers:
    running = [
        Transfer(agent=address, **structs.asdict(each))
        for address, agent in by_agent.items()
        for each in agent.transfers
        if each.state in _ACTIVE_STATES
    ]
    return Transfers(running=len(running), each=tuple(running[:MAX_LISTED_TRANSFERS]))

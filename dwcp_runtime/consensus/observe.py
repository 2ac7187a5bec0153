"""Observe the cluster from one member, combining etcd's and the other agents' responses into a `View`."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Final

import aiohttp
from msgspec import structs

from charts_py.contract.access import http_paths
from dwcp_runtime.consensus.decisions import cluster_identity
from dwcp_runtime.consensus.decisions.peer_map import PeerAddress, PeerMap, ordinal_of
from dwcp_runtime.consensus.decisions.view import Member, SharedState, View
from dwcp_runtime.consensus.etcd.client import EtcdClient, TlsContextFactory
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.etcd.formats.messages import (
    NO_SPACE_ALARM,
    EtcdStatus,
    MemberEntry,
    RaisedAlarm,
)
from dwcp_runtime.consensus.leader_probe import LeaderProbe
from dwcp_runtime.consensus.member.options import DEFAULT_QUOTA_BYTES
from dwcp_runtime.consensus.status import cluster_status, health
from dwcp_runtime.consensus_client.status import ClusterStatus, Phase, read_status

STATUS_TIMEOUT_SECONDS: Final = 1.5
"""The timeout for a member's status. A slower member counts as unreachable in that observation."""

QUORUM_READ_TIMEOUT_SECONDS: Final = 3.0
"""The timeout for a read that a quorum must confirm."""

PEER_POLL_INTERVAL_SECONDS: Final = 5.0
"""The minimum interval between polls of the other agents, and of the other etcd members.

The leader polls the etcd members in every observation, and so does a follower while they disagree on the
leader.
"""


_EMPTY_REPORT: Final = ClusterStatus(name="", phase=Phase.WAITING)
"""Stands in for the report of an agent that does not respond."""


@dataclass(frozen=True, kw_only=True)
class Observation:
    status: EtcdStatus
    shared: SharedState
    view: View | None
    """None for a learner, because its etcd does not serve the member list."""
    leader_responsive: bool = True
    """Whether the leader responds to the local member. See `leader_probe`."""
    voter_report: ClusterStatus | None = None
    """For a learner, the cluster status from a voter's agent. It is only displayed, never used for
    decisions.
    """


class Observer:
    """Observes the cluster through the etcd at `local_url`. Call `close` when done."""

    def __init__(
        self,
        local_url: str,
        peers: PeerMap,
        *,
        contexts: TlsContextFactory,
        clock: Callable[[], float] = time.monotonic,
        store_bytes: int = DEFAULT_QUOTA_BYTES,
    ) -> None:
        self._local_url = local_url
        self._store_bytes = store_bytes
        self._peers = peers
        self._contexts = contexts
        self._clock = clock
        self._clients: dict[str, EtcdClient] = {}
        self._leader_probe = LeaderProbe(self.etcd(local_url), clock=clock)
        self._session: aiohttp.ClientSession | None = None
        self._unreachable_since: dict[int, float] = {}
        self._statuses: dict[int, EtcdStatus | None] = {}
        self._reports: dict[str, ClusterStatus] = {}
        self._members_polled_at = float("-inf")
        self._agents_polled_at = float("-inf")

    async def close(self) -> None:
        await asyncio.gather(*(etcd.close() for etcd in self._clients.values()))
        self._clients.clear()
        if self._session is not None:
            await self._session.close()
            self._session = None

    def etcd(self, url: str) -> EtcdClient:
        return self._clients.setdefault(url, EtcdClient(url, self._contexts))

    def member(self, name: str) -> EtcdClient | None:
        """Return the client of another member, or None if its address is unknown."""
        peer = self._peers.by_name(name)
        return (
            self.etcd(peer.client_url(tls=self._local_url.startswith("https"))) if peer is not None else None
        )

    async def observe(self, local_status: ClusterStatus, *, snapshot_age: float | None = None) -> Observation:
        """Observe the cluster once.

        Args:
            local_status: What the agent knows about its member without querying etcd.
            snapshot_age: See `View.snapshot_age`.

        Raises:
            EtcdError: The local member did not respond.
        """
        etcd = self.etcd(self._local_url)
        status = await etcd.status(timeout=STATUS_TIMEOUT_SECONDS)
        leading = status.leader == status.member_id != 0
        if status.learner:
            shared = await etcd.shared_state(serializable=True, timeout=STATUS_TIMEOUT_SECONDS)
            report = await self._voter_report(status)
            return Observation(status=status, shared=shared, view=None, voter_report=report)
        try:
            entries, shared = await self._read_cluster(etcd, confirmed=leading)
        except EtcdError:
            if not leading:
                raise
            # This leader has lost its quorum but has not noticed yet. It must not make decisions.
            status = structs.replace(status, leader=0)
            leading = False
            entries, shared = await self._read_cluster(etcd, confirmed=False)
        leader_responsive = True
        if leading or not status.leader:
            self._leader_probe.reset()
        else:
            leader_responsive = await self._leader_probe.is_responsive()
        now = self._clock()
        # After a leader change, cached statuses still name the old leader, as if the new one had no
        # followers.
        outdated = status.leader and any(
            each is not None and each.leader != status.leader for each in self._statuses.values()
        )
        others = (each.name for each in entries if each.id != status.member_id)
        # The polls run concurrently, so that a silent member delays the observation by only one timeout.
        async with asyncio.TaskGroup() as polls:
            polls.create_task(self._poll_agents(others, status.cluster_id))
            if leading or outdated or now - self._members_polled_at >= PEER_POLL_INTERVAL_SECONDS:
                self._members_polled_at = now
                polls.create_task(self._poll_members(entries, status))
        self._statuses[status.member_id] = status
        alarms = (
            await etcd.alarms()
            if leading and any(each is not None and each.errors for each in self._statuses.values())
            else ()
        )
        view = self._build_view(status, entries, shared, alarms, local_status)
        view = replace(view, snapshot_age=snapshot_age)
        return Observation(status=status, shared=shared, view=view, leader_responsive=leader_responsive)

    async def _read_cluster(
        self, etcd: EtcdClient, *, confirmed: bool
    ) -> tuple[tuple[MemberEntry, ...], SharedState]:
        """Read the member list and the shared state, through a quorum if `confirmed`, or else locally."""
        entries = await etcd.members(linearizable=confirmed, timeout=QUORUM_READ_TIMEOUT_SECONDS)
        return entries, await etcd.shared_state(
            serializable=not confirmed, timeout=QUORUM_READ_TIMEOUT_SECONDS
        )

    async def _poll_members(self, entries: tuple[MemberEntry, ...], local_status: EtcdStatus) -> None:
        others = [entry for entry in entries if entry.id != local_status.member_id]
        responses = await asyncio.gather(*(self._fetch_status(entry) for entry in others))
        self._statuses = {entry.id: response for entry, response in zip(others, responses, strict=True)}

    async def _fetch_status(self, entry: MemberEntry) -> EtcdStatus | None:
        if not entry.client_urls:
            return None
        etcd = self.etcd(entry.client_urls[0])
        try:
            status = await etcd.status(timeout=STATUS_TIMEOUT_SECONDS)
        except EtcdError:
            return None
        if status.member_id != entry.id:
            # After a restart, DNS can still return an address that another member has taken. Polling would
            # keep that connection alive forever, and the name would never be resolved again.
            await etcd.close()
            return None
        return status

    async def _voter_report(self, learner: EtcdStatus) -> ClusterStatus | None:
        before = cluster_status.best_report(self._reports.values(), learner)
        # Poll the members in the last report. Without one, poll every address, although few of them have a
        # pod.
        await self._poll_agents((each.name for each in (before or self._peers).members), learner.cluster_id)
        return cluster_status.best_report(self._reports.values(), learner)

    async def reports(self, members: Iterable[str], cluster_id: int | None) -> Mapping[str, ClusterStatus]:
        """Return the reports of these members' agents, by name.

        Used while the local etcd is not responding.
        """
        await self._poll_agents(members, cluster_id)
        return self._reports

    async def _poll_agents(self, members: Iterable[str], cluster_id: int | None) -> None:
        """Poll the agents unless they were polled recently. Ignore reports from other clusters."""
        if self._clock() - self._agents_polled_at < PEER_POLL_INTERVAL_SECONDS:
            return
        self._agents_polled_at = self._clock()
        names = [name for name in members if name]
        reports = await asyncio.gather(*(self._fetch_report(name) for name in names))
        self._reports = {
            name: report
            for name, report in zip(names, reports, strict=True)
            if report is not None and report.cluster_id == cluster_id and report.name == name
        }
        if self._session is not None and len(self._reports) < sum(each is not None for each in reports):
            # The wrong agent responded, so resolve the names again.
            await self._session.close()
            self._session = None

    async def _fetch_report(self, name: str) -> ClusterStatus | None:
        address = self._peers.by_name(name)
        if address is None:
            return None
        if self._session is None:
            self._session = aiohttp.ClientSession(
                timeout=aiohttp.ClientTimeout(total=STATUS_TIMEOUT_SECONDS), trust_env=False
            )
        return await fetch_agent_status(address, self._session)

    def _build_view(
        self,
        status: EtcdStatus,
        entries: tuple[MemberEntry, ...],
        shared: SharedState,
        alarms: tuple[RaisedAlarm, ...],
        local_status: ClusterStatus,
    ) -> View:
        now, leader = self._clock(), next((each.name for each in entries if each.id == status.leader), None)
        members = []
        for entry in entries:
            report = (
                local_status if entry.id == status.member_id else self._reports.get(entry.name, _EMPTY_REPORT)
            )
            # A member that receives from the leader but cannot reach it has no effective vote.
            reaches_leader = report.leader != leader or not health.leader_unresponsive(report)
            raised = frozenset(each.alarm for each in alarms if each.member == entry.id)
            member = self._build_member(entry, report, leader=status.leader if reaches_leader else None)
            members.append(replace(member, instance=shared.admitted.get(entry.id), alarms=raised))
        self._unreachable_since = {
            each.id: self._unreachable_since.get(each.id, now) for each in members if not each.reachable
        }
        refusals = {
            each: cluster_identity.join_refusal(each, shared.mark, self._peers) for each in shared.joiners
        }
        full = {each.member for each in alarms if each.alarm == NO_SPACE_ALARM}
        return View(
            **{**vars(shared), "joiners": tuple(each for each, reason in refusals.items() if reason is None)},
            join_refusals=tuple(reason for reason in refusals.values() if reason is not None),
            now=now,
            me=status.member_id,
            leader=status.leader or None,
            term=status.term,
            members=tuple(
                replace(each, unreachable_since=self._unreachable_since.get(each.id)) for each in members
            ),
            revision=status.header.revision,
            # etcd 3.5 does not report its quota.
            quota=status.db_quota or self._store_bytes,
            removed_without_space=tuple(sorted(full - {entry.id for entry in entries})),
        )

    def _build_member(self, entry: MemberEntry, report: ClusterStatus, *, leader: int | None) -> Member:
        """Build a `Member` from its etcd status and its agent's report.

        It counts as reachable only if it reports `leader`. A `leader` of 0 matches a member that also knows
        of no leader, and would therefore vote in an election.
        """
        status = self._statuses.get(entry.id)
        peer_url = next(iter(entry.peer_urls), "")
        return Member(
            id=entry.id,
            name=entry.name,
            ordinal=ordinal_of(entry.name) if entry.name else self._peers.ordinal_of_url(peer_url),
            peer_url=peer_url,
            learner=entry.learner,
            reachable=status is not None and status.leader == leader,
            raft_index=status.raft_index if status is not None else None,
            db_size=status.db_size if status is not None else None,
            db_in_use=status.db_in_use if status is not None else None,
            commit_seconds=report.commit_seconds,
            round_trips=report.round_trips,
            timings=cluster_status.timings_from_status(report.timings_running),
            ca_digest=report.ca_digest,
            ca_file_digest=report.ca_file_digest,
            restart_due=report.restart_due,
        )


async def fetch_agent_status(peer: PeerAddress, session: aiohttp.ClientSession) -> ClusterStatus | None:
    """Return an agent's status, or None if the request fails or times out, or the response is invalid."""
    try:
        async with session.get(peer.http_url + http_paths.CONSENSUS_STATUS) as response:
            return read_status(await response.read())
    except (aiohttp.ClientError, OSError, TimeoutError, ValueError):
        return None

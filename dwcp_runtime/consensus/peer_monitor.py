"""Reset the Raft streams between the local member and a peer that responds again after an outage.

etcd does not notice that a stream has gone silent. Its read timeout has no effect, because
`NewTimeoutTransport` sets `Dial`, which `DialContext` overrides. Its write timeout expires only when the
socket's buffer is full. After a partition, messages therefore wait for the kernel's next retransmission,
whose interval doubles up to two minutes.

No setting avoids this. etcd has no option for TCP_USER_TIMEOUT and overrides the keepalive sysctls,
Kubernetes does not count `tcp_retries2` as a safe sysctl, and the default seccomp profile denies the agent
access to etcd's sockets.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from typing import Final

from dwcp_runtime.consensus.agent_state import AgentState
from dwcp_runtime.consensus.decisions.view import Member
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.etcd.peer_client import PeerClient, Streams
from dwcp_runtime.consensus.observe import Observation
from dwcp_runtime.process import logs

PROBE_INTERVAL_SECONDS: Final = 2.0
"""Shorter than the 5 s after which etcd closes an idle connection, so that probes reuse their connection."""

MIN_OUTAGE_SECONDS: Final = 8.0
"""One slow response is not an outage. After a shorter outage, the kernel retransmits within about 6 s."""

_log = logs.logger("consensus")


class PeerMonitor:
    """Probes the other members' peer ports, and resets the streams to and from a peer once per outage.

    Args:
        client: The client for all peer ports. `run` closes it.
        local_url: The URL of the local etcd's peer port.
    """

    def __init__(
        self, client: PeerClient, local_url: str, *, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._client = client
        self._local_url = local_url
        self._clock = clock
        self._silent_since: dict[int, float] = {}

    async def run(self, state: AgentState) -> None:
        """Probe until cancelled, taking the current members from `state`."""
        observation = None
        try:
            while True:
                # An outage must not be forgotten because the local etcd missed one observation.
                observation = (state.observation or observation) if state.process is not None else None
                await asyncio.gather(self.check(observation), asyncio.sleep(PROBE_INTERVAL_SECONDS))
        finally:
            await self._client.close()

    async def check(self, observation: Observation | None) -> None:
        """Probe each peer once. A learner knows no peers, so the voters' agents reset its streams."""
        if observation is None or observation.view is None:
            self._silent_since.clear()
            return
        view = observation.view
        # A member without a name has never started, so it has no streams.
        peers = {member.id: member for member in view.members if member.id != view.me and member.name}
        self._silent_since = {each: since for each, since in self._silent_since.items() if each in peers}
        await asyncio.gather(*(self._check_peer(peer, observation) for peer in peers.values()))

    async def _check_peer(self, peer: Member, observation: Observation) -> None:
        started_at = self._clock()
        try:
            await self._client.probe(peer.peer_url)
            now = self._clock()
            outage = now - self._silent_since.get(peer.id, now)
            if outage >= MIN_OUTAGE_SECONDS:
                await self._reset(peer, observation, outage)
        except EtcdError:
            self._silent_since.setdefault(peer.id, started_at)
            return
        except Exception as error:
            # A bug must not stop the probes.
            logs.fault(_log, "peer-monitor-fault", error)
        self._silent_since.pop(peer.id, None)

    async def _reset(self, peer: Member, observation: Observation, outage: float) -> None:
        """Reset both directions, because the peer's agent may not have seen the outage.

        It may be a learner's, belong to an earlier release, or have been suspended with its host.
        """
        cluster_id, me = observation.status.cluster_id, observation.status.member_id
        inbound = Streams(cluster_id=cluster_id, sender_id=peer.id, sender_url=peer.peer_url, receiver_id=me)
        outbound = Streams(
            cluster_id=cluster_id, sender_id=me, sender_url=self._local_url, receiver_id=peer.id
        )
        if await self._client.reset(inbound) and await self._client.reset(outbound):
            logs.event(_log, "peer-streams-reset", peer=peer.name, outage_seconds=round(outage))

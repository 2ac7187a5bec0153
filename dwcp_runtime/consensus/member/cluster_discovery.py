"""Find the member's cluster through its peers, without the local etcd, and request to join it.

Every peer is asked for a linearizable member list, which requires a quorum. `cluster_identity` then decides
which of the responding clusters is this member's.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from dwcp_runtime.consensus.decisions import cluster_identity
from dwcp_runtime.consensus.decisions.bootstrap import Cluster, DiscoveredClusters, Disk, Grant, ListedMember
from dwcp_runtime.consensus.decisions.peer_map import PeerAddress, PeerMap
from dwcp_runtime.consensus.decisions.view import Joiner, SharedState
from dwcp_runtime.consensus.etcd.client import EtcdClient, TlsContextFactory
from dwcp_runtime.consensus.etcd.errors import EtcdError, LeaseEndedError
from dwcp_runtime.consensus.etcd.formats import cluster_keys
from dwcp_runtime.consensus.etcd.formats.messages import MemberEntry

PEER_TIMEOUT_SECONDS: Final = 3.0
"""How long to wait for a peer's response."""

JOIN_REQUEST_TTL_SECONDS: Final = 30
"""How long a join request remains after its agent stops renewing it."""


def cluster_from_members(
    entries: Iterable[MemberEntry],
    shared: SharedState,
    *,
    cluster_id: int,
    peers: PeerMap,
    responder: PeerAddress | None = None,
) -> Cluster:
    """Build a `Cluster` from its member list and shared state."""
    members = tuple(
        ListedMember(id=entry.id, name=entry.name, peer_url=next(iter(entry.peer_urls), ""))
        for entry in entries
    )
    matches_peers = cluster_identity.members_match_peers(members, peers)
    fields = {**vars(shared), "cluster_id": cluster_id, "responder": responder}
    return Cluster(**fields, members=members, matches_peers=matches_peers)


class ClusterFinder:
    """Looks for the cluster at all `peers` except `me`. Call `close` when done."""

    def __init__(self, peers: PeerMap, *, me: str, contexts: TlsContextFactory, tls: bool) -> None:
        self._peers = peers
        self._clients = {
            peer: EtcdClient(peer.client_url(tls=tls), contexts, timeout=PEER_TIMEOUT_SECONDS)
            for peer in peers.members
            if peer.name != me
        }
        self._lease: tuple[str, int] | None = None
        self.foreign_addresses: tuple[str, ...] = ()
        """The addresses at which another cluster responded during the last search."""

    async def close(self) -> None:
        await asyncio.gather(*(etcd.close() for etcd in self._clients.values()))

    async def find(self, disk: Disk, grant: Grant) -> DiscoveredClusters:
        """Query all peers, and classify the responding clusters against the disk and the grant."""
        responses = await asyncio.gather(*(self._query_peer(*each) for each in self._clients.items()))
        discovered = cluster_identity.classify_clusters(
            [each for each in responses if each is not None], disk, grant
        )
        foreign_peers = (each.responder for each in discovered.others if each.responder is not None)
        self.foreign_addresses = tuple(f"{peer.host}:{peer.client_port}" for peer in foreign_peers)
        return discovered

    async def request_join(self, cluster: Cluster, joiner: Joiner) -> None:
        """Create or renew the request to be admitted as a learner.

        Raises:
            EtcdError: A request failed.
        """
        etcd = self._client_for(cluster)
        key = cluster_keys.joining_key(joiner.name)
        if self._lease is not None and self._lease[0] == joiner.instance:
            try:
                await etcd.renew_lease(self._lease[1])
                if (await etcd.range(key)).kvs:
                    return
            except LeaseEndedError:
                pass
            except EtcdError:
                self._lease = None
                raise
        lease = (await etcd.grant_lease(JOIN_REQUEST_TTL_SECONDS)).id
        await etcd.put(key, cluster_keys.joiner_value(joiner), lease=lease)
        self._lease = (joiner.instance, lease)

    async def withdraw(self, cluster: Cluster, name: str) -> None:
        """Delete a join request that was granted. If this fails, the request expires with its lease.

        A cluster recovered from a disk that still held the request would treat it as a new one.
        """
        self._lease = None
        with suppress(EtcdError):
            await self._client_for(cluster).delete(cluster_keys.joining_key(name))

    def _client_for(self, cluster: Cluster) -> EtcdClient:
        assert cluster.responder is not None
        return self._clients[cluster.responder]

    async def _query_peer(self, peer: PeerAddress, etcd: EtcdClient) -> Cluster | None:
        try:
            async with asyncio.timeout(PEER_TIMEOUT_SECONDS):
                response = await etcd.member_list()
                shared = await etcd.shared_state()
        except (EtcdError, TimeoutError):
            return None
        cluster_id = response.header.cluster_id
        return cluster_from_members(
            response.members, shared, cluster_id=cluster_id, peers=self._peers, responder=peer
        )

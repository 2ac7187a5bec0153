"""Finds the group without the own member: asks all others who has a quorum, and tells the own group by its
mark."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from dwcp_runtime.consensus.decisions import cluster_identity
from dwcp_runtime.consensus.decisions.bootstrap import Answering, Disk, Grant, Group, ListedMember
from dwcp_runtime.consensus.decisions.peer_map import PeerAddress, PeerMap
from dwcp_runtime.consensus.decisions.view import Joiner, SharedState
from dwcp_runtime.consensus.etcd.client import Contexts, EtcdClient
from dwcp_runtime.consensus.etcd.errors import EtcdError, LeaseEndedError
from dwcp_runtime.consensus.etcd.formats import cluster_keys
from dwcp_runtime.consensus.etcd.formats.messages import MemberEntry

ANSWER_SECONDS: Final = 3.0
"""How long a member has to answer."""

JOINING_SECONDS: Final = 30
"""How long a request to join stays when its agent has gone."""


def listed(
    entries: Iterable[MemberEntry],
    shared: SharedState,
    *,
    cluster_id: int,
    peers: PeerMap,
    through: PeerAddress | None = None,
) -> Group:
    """The group with this id, by its member list."""
    members = tuple(
        ListedMember(id=entry.id, name=entry.name, peer_url=next(iter(entry.peer_urls), ""))
        for entry in entries
    )
    in_place = cluster_identity.in_place(members, peers)
    known = {**vars(shared), "cluster_id": cluster_id, "through": through}
    return Group(**known, members=members, in_place=in_place)


class GroupFinder:
    """Looks for the group of `peers` without the member `me`. Close it."""

    def __init__(self, peers: PeerMap, *, me: str, contexts: Contexts, tls: bool) -> None:
        self._peers = peers
        self._clients = {
            peer: EtcdClient(peer.client_url(tls=tls), contexts, timeout=ANSWER_SECONDS)
            for peer in peers.members
            if peer.name != me
        }
        self._lease: tuple[str, int] | None = None
        self.strangers: tuple[str, ...] = ()
        """Addresses at which another group answered when it was last looked for."""

    async def close(self) -> None:
        await asyncio.gather(*(etcd.close() for etcd in self._clients.values()))

    async def find(self, disk: Disk, grant: Grant) -> Answering:
        """The group that the disk and the grant speak of, and who answers besides."""
        answers = await asyncio.gather(*(self._ask(*each) for each in self._clients.items()))
        found = cluster_identity.sort_out([each for each in answers if each is not None], disk, grant)
        there = (each.through for each in found.others if each.through is not None)
        self.strangers = tuple(f"{peer.host}:{peer.client_port}" for peer in there)
        return found

    async def ask_to_join(self, group: Group, joiner: Joiner) -> None:
        """Ask to be admitted, or go on asking. Raises EtcdError."""
        etcd = self._through(group)
        key = cluster_keys.joining_key(joiner.name)
        if self._lease is not None and self._lease[0] == joiner.instance:
            try:
                await etcd.keep_lease(self._lease[1])
                if (await etcd.range(key)).kvs:
                    return
            except LeaseEndedError:
                pass
            except EtcdError:
                self._lease = None
                raise
        lease = (await etcd.grant_lease(JOINING_SECONDS)).id
        await etcd.put(key, cluster_keys.joiner_value(joiner), lease=lease)
        self._lease = (joiner.instance, lease)

    async def withdraw(self, group: Group, name: str) -> None:
        """Delete the request, because it was granted: a group that is recovered from a disk of that time
        would take it for a new one. If that fails, its lease ends it."""
        self._lease = None
        with suppress(EtcdError):
            await self._through(group).delete(cluster_keys.joining_key(name))

    def _through(self, group: Group) -> EtcdClient:
        assert group.through is not None
        return self._clients[group.through]

    async def _ask(self, peer: PeerAddress, etcd: EtcdClient) -> Group | None:
        try:
            async with asyncio.timeout(ANSWER_SECONDS):
                found = await etcd.group()
                shared = await etcd.shared()
        except (EtcdError, TimeoutError):
            return None
        cluster_id = found.header.cluster_id
        return listed(found.members, shared, cluster_id=cluster_id, peers=self._peers, through=peer)

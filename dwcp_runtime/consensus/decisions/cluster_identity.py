"""Whether a group that answers is the member's own. An address only says where to ask.

A group's *mark* is decided at its founding: the name of the disk that founded it. It lies in the founding
grant, in the group's data and on each member's disk, and a recovery keeps it. Versions before the mark left
none. What they wrote is compared by what else can't be equal by chance, and where that says nothing, by
nothing.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from enum import Enum, auto

from dwcp_runtime.consensus.decisions.bootstrap import (
    Cluster,
    DiscoveredClusters,
    Disk,
    DiskState,
    Grant,
    GrantState,
    ListedMember,
)
from dwcp_runtime.consensus.decisions.peer_map import PeerMap, ordinal_of
from dwcp_runtime.consensus.decisions.view import Joiner


class ClusterMatch(Enum):
    OWN = auto()
    OTHER = auto()
    UNCLEAR = auto()
    """It may be either. Then neither its members nor its data may be taken for the own ones."""


def classify_clusters(clusters: Iterable[Cluster], disk: Disk, grant: Grant) -> DiscoveredClusters:
    """Of several answers of the own group that of the highest epoch counts."""
    by_match: dict[ClusterMatch, list[Cluster]] = {match: [] for match in ClusterMatch}
    for cluster in clusters:
        by_match[match_cluster(cluster, disk, grant)].append(cluster)
    own = by_match[ClusterMatch.OWN]
    if len({cluster.mark for cluster in own}) > 1:
        # Nothing tells which of the two it is.
        by_match[ClusterMatch.UNCLEAR] += own
        own = []
    return DiscoveredClusters(
        own=max(own, key=lambda cluster: cluster.epoch, default=None),
        unclear=next(iter(by_match[ClusterMatch.UNCLEAR]), None),
        others=tuple(by_match[ClusterMatch.OTHER]),
    )


def match_cluster(cluster: Cluster, disk: Disk, grant: Grant) -> ClusterMatch:
    """What the group is to the member with this disk and this grant."""
    mark = disk.mark or grant.mark
    if mark is not None and cluster.mark is not None:
        return ClusterMatch.OWN if mark == cluster.mark else ClusterMatch.OTHER
    if disk.cluster_id is None:
        return _match_for_empty_disk(cluster, disk, grant)
    if disk.cluster_id == cluster.cluster_id:
        return ClusterMatch.OWN if _may_share_members(disk, cluster) else ClusterMatch.UNCLEAR
    if disk.instance is not None and cluster.admitted.get(disk.member_id or 0) == disk.instance:
        return ClusterMatch.OWN
    if not cluster.matches_peers:
        return ClusterMatch.OTHER
    unmarked = disk.mark is None and cluster.mark is None
    return ClusterMatch.OWN if unmarked and cluster.epoch > (disk.epoch or 1) else ClusterMatch.UNCLEAR


def _match_for_empty_disk(cluster: Cluster, disk: Disk, grant: Grant) -> ClusterMatch:
    """Without a grant that says which group it is, the disk is invited by the pattern of its peers."""
    if cluster.admitted_for(disk.instance) is not None:
        return ClusterMatch.OWN
    if not cluster.matches_peers:
        return ClusterMatch.OTHER
    return ClusterMatch.UNCLEAR if grant.state is GrantState.UNKNOWN else ClusterMatch.OWN


def _may_share_members(disk: Disk, cluster: Cluster) -> bool:
    """Groups that were founded without a mark at the same address have the same id, and so have their
    founders. The ids of all other members have the time of their admission in them. So a disk whose database
    knows none of the others is of another group with the same id."""
    others = {member.id for member in cluster.members if cluster_id_for(member.id) != cluster.cluster_id}
    return not others or not disk.database_members or not others.isdisjoint(disk.database_members)


def cluster_id_for(member_id: int) -> int:
    """The id of the group that this member founds alone: `genID` in etcd's membership/cluster.go."""
    return etcd_id_hash(member_id.to_bytes(8))


def etcd_id_hash(content: bytes) -> int:
    """How etcd makes ids."""
    return int.from_bytes(hashlib.sha1(content, usedforsecurity=False).digest()[:8])


def grant_for_disk(grant: Grant, disk: DiskState) -> Grant:
    """The grant as far as it says something of the group that the disk's data is of. One with which nobody
    has founded a group yet is free for a group that lives."""
    if grant.mark is None or disk.mark is None or grant.mark == disk.mark or not grant.founded:
        return grant
    reason = (
        f"the bootstrap grant belongs to cluster {grant.mark}, but the data belongs to cluster "
        f"{disk.mark}. Pass this cluster's grant with --founding-grant, or move the data away if you do "
        "not need it"
    )
    return Grant(state=GrantState.UNKNOWN, problem=reason)


def members_match_peers(members: Iterable[ListedMember], peers: PeerMap) -> bool:
    """Whether each member is where the own pattern has the one with its ordinal. One that has never started
    has no name."""
    return all(
        peers.ordinal_of_url(member.peer_url) == ordinal_of(member.name) for member in members if member.name
    )


def join_refusal(joiner: Joiner, mark: str | None, peers: PeerMap) -> str | None:
    """Why a pod that asks to join is not one of this group's; None if it may be. `peers`: the leader's own.

    A disk without a grant says the mark of whichever group answers it, so that alone proves nothing. An agent
    that knows of no marks says none.
    """
    prefix = f"{joiner.name} at {joiner.peer_url} requested to join, but"
    if None not in (joiner.mark, mark) and joiner.mark != mark:
        return f"{prefix} it belongs to another cluster"
    peer = peers.by_name(joiner.name)
    if peer is None or joiner.peer_url not in (peer.peer_url(tls=False), peer.peer_url(tls=True)):
        listed_as = "no member with that name" if peer is None else f"it at {peer.host}:{peer.peer_port}"
        return f"{prefix} the leader's --peers lists {listed_as}; give all members the same --peers"
    return None

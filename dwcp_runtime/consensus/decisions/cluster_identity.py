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
    Answering,
    Disk,
    DiskState,
    Grant,
    GrantState,
    Group,
    ListedMember,
)
from dwcp_runtime.consensus.decisions.peer_map import PeerMap, ordinal_of
from dwcp_runtime.consensus.decisions.view import Joiner


class Kin(Enum):
    OWN = auto()
    OTHER = auto()
    UNCLEAR = auto()
    """It may be either. Then neither its members nor its data may be taken for the own ones."""


def sort_out(groups: Iterable[Group], disk: Disk, grant: Grant) -> Answering:
    """Of several answers of the own group that of the highest epoch counts."""
    found: dict[Kin, list[Group]] = {kin: [] for kin in Kin}
    for group in groups:
        found[kin_of(group, disk, grant)].append(group)
    own = found[Kin.OWN]
    if len({group.mark for group in own}) > 1:
        # Nothing tells which of the two it is.
        found[Kin.UNCLEAR] += own
        own = []
    return Answering(
        own=max(own, key=lambda group: group.epoch, default=None),
        unclear=next(iter(found[Kin.UNCLEAR]), None),
        others=tuple(found[Kin.OTHER]),
    )


def kin_of(group: Group, disk: Disk, grant: Grant) -> Kin:
    """What the group is to the member with this disk and this grant."""
    mark = disk.mark or grant.mark
    if mark is not None and group.mark is not None:
        return Kin.OWN if mark == group.mark else Kin.OTHER
    if disk.cluster_id is None:
        return _to_an_empty_disk(group, disk, grant)
    if disk.cluster_id == group.cluster_id:
        return Kin.OWN if _may_have_met(disk, group) else Kin.UNCLEAR
    if disk.instance is not None and group.admitted.get(disk.member_id or 0) == disk.instance:
        return Kin.OWN
    if not group.in_place:
        return Kin.OTHER
    unmarked = disk.mark is None and group.mark is None
    return Kin.OWN if unmarked and group.epoch > (disk.epoch or 1) else Kin.UNCLEAR


def _to_an_empty_disk(group: Group, disk: Disk, grant: Grant) -> Kin:
    """Without a grant that says which group it is, the disk is invited by the pattern of its peers."""
    if group.admitted_for(disk.instance) is not None:
        return Kin.OWN
    if not group.in_place:
        return Kin.OTHER
    return Kin.UNCLEAR if grant.state is GrantState.UNKNOWN else Kin.OWN


def _may_have_met(disk: Disk, group: Group) -> bool:
    """Groups that were founded without a mark at the same address have the same id, and so have their
    founders. The ids of all other members have the time of their admission in them. So a disk whose database
    knows none of the others is of another group with the same id."""
    others = {member.id for member in group.members if founded_by(member.id) != group.cluster_id}
    return not others or not disk.store_members or not others.isdisjoint(disk.store_members)


def founded_by(member_id: int) -> int:
    """The id of the group that this member founds alone: `genID` in etcd's membership/cluster.go."""
    return hashed(member_id.to_bytes(8))


def hashed(content: bytes) -> int:
    """How etcd makes ids."""
    return int.from_bytes(hashlib.sha1(content, usedforsecurity=False).digest()[:8])


def of_this_group(grant: Grant, disk: DiskState) -> Grant:
    """The grant as far as it says something of the group that the disk's data is of. One with which nobody
    has founded a group yet is free for a group that lives."""
    if grant.mark is None or disk.mark is None or grant.mark == disk.mark or not grant.founded:
        return grant
    why = (
        f"the bootstrap grant belongs to cluster {grant.mark}, but the data belongs to cluster "
        f"{disk.mark}. Pass this cluster's grant with --founding-grant, or move the data away if you do "
        "not need it"
    )
    return Grant(state=GrantState.UNKNOWN, problem=why)


def in_place(members: Iterable[ListedMember], peers: PeerMap) -> bool:
    """Whether each member is where the own pattern has the one with its ordinal. One that has never started
    has no name."""
    return all(
        peers.ordinal_of_url(member.peer_url) == ordinal_of(member.name) for member in members if member.name
    )


def why_not_invited(joiner: Joiner, mark: str | None, peers: PeerMap) -> str | None:
    """Why a pod that asks to join is not one of this group's; None if it may be. `peers`: the leader's own.

    A disk without a grant says the mark of whichever group answers it, so that alone proves nothing. An agent
    that knows of no marks says none.
    """
    asks = f"{joiner.name} at {joiner.peer_url} requested to join, but"
    if None not in (joiner.mark, mark) and joiner.mark != mark:
        return f"{asks} it belongs to another cluster"
    known = peers.by_name(joiner.name)
    if known is None or joiner.peer_url not in (known.peer_url(tls=False), known.peer_url(tls=True)):
        where = "no member with that name" if known is None else f"it at {known.host}:{known.peer_port}"
        return f"{asks} the leader's --peers lists {where}; give all members the same --peers"
    return None

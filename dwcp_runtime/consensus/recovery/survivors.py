"""What is left of a group: members that answer, disks, snapshots. A recovery plan is made from it.

A member that runs says up to where it knows entries to be committed (raftIndex, see Status in etcd's
server/etcdserver/api/v3rpc/maintenance.go). Its log may hold more entries, and acknowledged writes may be
among them. So its agent is also asked where the log ends. One that was started without a quorum answers no
client at all: its agent alone says what it has, and the own one's files are read past it.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

import aiohttp

from dwcp_runtime.consensus.decisions import cluster_identity
from dwcp_runtime.consensus.decisions.bootstrap import DiskState, Group
from dwcp_runtime.consensus.decisions.cluster_identity import Kin
from dwcp_runtime.consensus.decisions.peer_map import PeerAddress
from dwcp_runtime.consensus.decisions.recovery_plan import Remains, Survivor
from dwcp_runtime.consensus.etcd import files
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.etcd.formats.write_ahead_log import LogEnd
from dwcp_runtime.consensus.etcd.tools import EtcdutlError, store_revision
from dwcp_runtime.consensus.member import snapshot_files, stored_data
from dwcp_runtime.consensus.member.cluster_discovery import listed
from dwcp_runtime.consensus.member.data_dir import DataDir
from dwcp_runtime.consensus.member.local_member import OwnMember
from dwcp_runtime.consensus.member.stored_data import StoredData
from dwcp_runtime.consensus.observe import agent_report
from dwcp_runtime.consensus_client.status import GroupStatus

ANSWER_SECONDS: Final = 3.0
"""How long a member or its agent may take to answer."""

READ_SECONDS: Final = 60.0
"""How long etcdutl may take to open a database. The time to read it comes on top."""

READ_BYTES_PER_SECOND: Final = 20e6
"""With slower reading a database counts as one that can't be read."""


@dataclass(frozen=True, kw_only=True)
class MemberAnswer:
    """What a member says of itself and the group, or what its disk says."""

    survivor: Survivor
    voters: tuple[str, ...] = ()
    learners: tuple[str, ...] = ()
    leader: str | None = None
    """Its name, or its id if the member list has no name for it."""
    term: int = 0
    """The member's term, which may be newer than that of its last entry."""
    group: Group | None = None
    """Of whom it speaks; None for the own disk."""


def remains_of(
    answers: Iterable[MemberAnswer], *, voters: tuple[str, ...], learners: tuple[str, ...]
) -> Remains:
    """The group as its newest voter knows it. If none knows it, it is `voters` and `learners`.

    Answers of learners don't count: they give no member list, and they go on naming a leader that has died,
    since a learner never starts an election.
    """
    of_voters = [answer for answer in answers if answer.survivor.voter]
    leader = next((answer.leader for answer in of_voters if answer.leader is not None), None)
    newest = max(
        (answer for answer in of_voters if answer.voters),
        key=lambda each: (each.survivor.epoch, each.term, each.survivor.raft_index or 0),
        default=None,
    )
    if newest is not None:
        voters, learners = newest.voters, newest.learners
    return Remains(voters=voters, learners=learners, leader=leader)


async def find_survivors(own: OwnMember, snapshots: Iterable[Path] = ()) -> Remains:
    """Ask every member that answers, and read the own disk and the snapshots there and in `snapshots`. Those
    get absolute paths: the agent that carries a plan out may work in another folder."""
    data, me = own.data, own.name
    asked = await asyncio.gather(*(_member(peer, own) for peer in own.options.peers.members))
    disk, grant = await own.known()
    mark = disk.mark or grant.mark
    answers, problems = [], []
    for answer in asked:
        if answer is None:
            continue
        if answer.group is None or cluster_identity.kin_of(answer.group, disk, grant) is not Kin.OTHER:
            answers.append(answer)
        else:
            problems.append(
                f"skipped {answer.survivor.name}: the member at its address belongs to another cluster"
            )
    if not data.root.is_dir():
        problems.append(f"--data {data.root} does not exist, so the disk of {me} was not read")
    if all(answer.survivor.name != me for answer in answers):
        state = data.state()
        stored = await asyncio.to_thread(stored_data.read, data.etcd, state, me)
        if stored is not None:
            answers.append(_on_disk(stored, data.etcd, state, me))
            problems += _problems(stored, data)
    survivors = [answer.survivor for answer in answers]
    for folder, then in data.aside():
        if None not in (mark, then.mark) and then.mark != mark:
            problems.append(
                f"skipped {folder}: its data belongs to cluster {then.mark}, but this is cluster {mark}"
            )
            continue
        stored = await asyncio.to_thread(stored_data.read, folder, then, me)
        if stored is not None:
            # It votes no more: what the group has written since is not in it.
            survivors.append(replace(_on_disk(stored, folder, then, me).survivor, voter=False))
    for kept in snapshot_files.of_group(snapshot_files.stored(data.snapshots), mark):
        age = max(0.0, time.time() - kept.status.taken_at)
        known = {"epoch": kept.epoch, "revision": kept.status.revision, "age": age}
        intact = await readable_revision(own.tools.etcdutl, kept.path) is not None
        survivors.append(_snapshot(kept.path, kept.member, intact=intact, **known))
    for path in snapshots:
        revision = await readable_revision(own.tools.etcdutl, path)
        if revision is None:
            problems.append(f"{path} is not a snapshot that etcdutl can read")
        known = {"epoch": disk.epoch or 1, "revision": revision or 0}
        survivors.append(_snapshot(path, me, intact=revision is not None, **known))
    left = remains_of(answers, voters=disk.voters, learners=disk.learners)
    return replace(left, survivors=tuple(survivors), problems=tuple(problems), mark=mark)


def _snapshot(path: Path, member: str, **known: Any) -> Survivor:
    return Survivor(kind="snapshot", name=member, path=str(path.absolute()), **known)


async def readable_revision(etcdutl: Path, path: Path) -> int | None:
    """The revision of a snapshot; None if etcdutl can't read it, or not in time."""
    try:
        seconds = READ_SECONDS + path.stat().st_size / READ_BYTES_PER_SECOND
        return await asyncio.wait_for(store_revision(etcdutl, path), seconds)
    except (EtcdutlError, OSError):
        return None


async def _member(peer: PeerAddress, own: OwnMember) -> MemberAnswer | None:
    """By its etcd, or else by its agent. The own one's agent isn't asked: its disk is here."""
    mine, peers = peer.name == own.name, own.options.peers
    url = peer.client_url(tls=own.trust is not None)
    async with EtcdClient(url, own.context, timeout=ANSWER_SECONDS) as etcd:
        try:
            status = await etcd.status()
            shared = await etcd.shared(serializable=True)
            entries = () if status.learner else await etcd.members(linearizable=False)
        except EtcdError:
            return None if mine else _by_agent(peer, await _report(peer))
    names = {entry.id: entry.name for entry in entries}
    end = await _own_end(own.data) if mine else _end(await _report(peer), status.member_id)
    if end is not None and end.index < status.raft_index:
        end = None
    survivor = Survivor(
        kind="data-dir",
        name=peer.name,
        path=str(own.data.etcd) if mine else f"the data of {peer.name}",
        intact=True,
        epoch=shared.epoch,
        voter=not status.learner,
        revision=status.revision,
        raft_term=end.term if end is not None else None,
        raft_index=end.index if end is not None else status.raft_index,
    )
    return MemberAnswer(
        survivor=survivor,
        group=listed(entries, shared, cluster_id=status.cluster_id, peers=peers),
        term=status.term,
        voters=tuple(sorted(entry.name for entry in entries if not entry.learner)),
        learners=tuple(sorted(entry.name for entry in entries if entry.learner and entry.name)),
        leader=names.get(status.leader, f"{status.leader:x}") if status.leader else None,
    )


async def _own_end(data: DataDir) -> LogEnd | None:
    try:
        return await asyncio.to_thread(files.log_end, data.etcd)
    except OSError:
        return None


async def _report(peer: PeerAddress) -> GroupStatus | None:
    timeout = aiohttp.ClientTimeout(total=ANSWER_SECONDS)
    async with aiohttp.ClientSession(timeout=timeout, trust_env=False) as session:
        return await agent_report(peer, session)


def _end(report: GroupStatus | None, member_id: int) -> LogEnd | None:
    """Where the log ends, by the report of the member's agent. None if it doesn't say it."""
    if report is None or report.log_end is None or report.member_id != member_id:
        return None
    return LogEnd(term=report.log_end.term, index=report.log_end.index)


def _by_agent(peer: PeerAddress, report: GroupStatus | None) -> MemberAnswer | None:
    """A member whose etcd answers nobody. None if its agent speaks of no data either."""
    if report is None or report.member_id is None:
        return None
    end, epoch = report.log_end, report.epoch or 1
    learners = tuple(sorted(each.name for each in report.members if each.learner and each.name))
    survivor = Survivor(
        kind="data-dir",
        name=peer.name,
        path=f"the data of {peer.name}",
        intact=end is None or end.whole or end.revision is not None,
        whole=end is None or end.whole,
        epoch=epoch,
        voter=peer.name not in learners,
        revision=end.revision or 0 if end is not None else 0,
        raft_term=end.term if end is not None else None,
        raft_index=end.index if end is not None else None,
    )
    in_place = report.name == peer.name
    return MemberAnswer(
        survivor=survivor,
        group=Group(
            cluster_id=report.cluster_id or 0, epoch=epoch, mark=report.mark, members=(), in_place=in_place
        ),
        term=end.term if end is not None else 0,
        voters=tuple(sorted(each.name for each in report.voters)),
        learners=learners,
        leader=report.leader,
    )


def _on_disk(stored: StoredData, etcd: Path, state: DiskState, me: str) -> MemberAnswer:
    term, index = stored.end
    # What people have put there says nothing of the group. But it may be all that is left.
    known = stored.store.members if stored.store is not None and stored.foreign is None else ()
    learners = tuple(each.name for each in known if each.learner and each.name)
    survivor = Survivor(
        kind="data-dir",
        name=me,
        path=str(etcd),
        intact=stored.store is not None,
        whole=stored.whole,
        epoch=state.epoch or 1,
        voter=me not in (learners if known else state.learners),
        revision=stored.store.revision if stored.store is not None else 0,
        raft_term=term,
        raft_index=index,
    )
    voters = tuple(each.name for each in known if not each.learner)
    return MemberAnswer(survivor=survivor, term=term, voters=voters, learners=learners)


def _problems(stored: StoredData, data: DataDir) -> tuple[str, ...]:
    if stored.foreign is not None:
        return (
            f"the data in {data.etcd} was replaced: {stored.foreign}; recovering from it loses all later "
            "writes",
        )
    if stored.store is None:
        return (
            f"the database in {data.etcd} is missing or corrupt, and the log alone is not enough for a "
            "recovery",
        )
    if not stored.whole:
        what = f"corrupt after index {stored.log.index}" if stored.log.index else "missing"
        return (
            f"the log in {data.etcd} is {what}; recovering from this disk loses the writes committed after "
            f"index {stored.end[1]}",
        )
    return ()

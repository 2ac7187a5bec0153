"""Find the data from which a cluster can be recovered: responding members, disks and snapshots.

Each copy of the data is a *survivor*. Two flags describe its condition:

- `intact`: its database is readable, so a recovery can start from it.
- `whole`: it also has an undamaged log and is the member's own data, so etcd can simply restart with it.
  Recovering from a disk that is intact but not whole can lose committed writes. Snapshots ignore this flag.

An address or a disk may have been reused by another cluster, so the origin of the data matters too:

- The *mark* is a cluster's permanent ID. Unlike etcd's cluster ID, it stays the same after a recovery. Data
  that an older agent wrote has no mark.
- The *epoch* starts at 1 and increases with each recovery.
- The *bootstrap grant* is the record that allowed the first member to create the cluster. It outlives the
  members' disks, so it supplies the mark when the local disk is empty.
- *Set-aside data* is an earlier etcd directory that the agent moved away instead of deleting it.

A running member reports only its commit index (raftIndex; see `Status` in etcd's
server/etcdserver/api/v3rpc/maintenance.go). Its log may have later entries, including acknowledged writes, so
its agent is also asked where the log ends. An etcd that was started without a quorum does not respond to
clients at all. In that case only its agent can describe its data, and the local member's files are read
directly.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

import aiohttp

from charts_py.contract import path_checks
from dwcp_runtime.consensus.decisions import cluster_identity
from dwcp_runtime.consensus.decisions.bootstrap import Cluster, Disk, DiskState, Grant
from dwcp_runtime.consensus.decisions.cluster_identity import ClusterMatch
from dwcp_runtime.consensus.decisions.peer_map import PeerAddress
from dwcp_runtime.consensus.decisions.recovery_plan import SurvivingState, Survivor
from dwcp_runtime.consensus.etcd import files
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.etcd.formats.write_ahead_log import LogEnd
from dwcp_runtime.consensus.etcd.tools import EtcdutlError, database_revision
from dwcp_runtime.consensus.member import snapshot_files, stored_data
from dwcp_runtime.consensus.member.cluster_discovery import cluster_from_members
from dwcp_runtime.consensus.member.data_dir import DataDir
from dwcp_runtime.consensus.member.local_member import LocalMember
from dwcp_runtime.consensus.member.stored_data import StoredData
from dwcp_runtime.consensus.observe import fetch_agent_status
from dwcp_runtime.consensus_client.status import ClusterStatus

RESPONSE_TIMEOUT_SECONDS: Final = 3.0
"""How long a member or its agent may take to respond."""

OPEN_TIMEOUT_SECONDS: Final = 60.0
"""How long etcdutl may take to open a database. The time to read it is added to this."""

MIN_READ_BYTES_PER_SECOND: Final = 20e6
"""A database that is read more slowly than this counts as unreadable."""


@dataclass(frozen=True, kw_only=True)
class MemberReport:
    """The state of one member and its view of the cluster, from its etcd, its agent or its disk."""

    survivor: Survivor
    voters: tuple[str, ...] = ()
    learners: tuple[str, ...] = ()
    leader: str | None = None
    """The leader's name, or its ID if the member list has no name for it."""
    term: int = 0
    """The member's current term, which may be newer than the term of its last entry."""
    cluster: Cluster | None = None
    """The cluster that the member belongs to, or None for the local disk."""


def merge_reports(
    reports: Iterable[MemberReport], *, voters: tuple[str, ...], learners: tuple[str, ...]
) -> SurvivingState:
    """Return the membership known to the most up-to-date voter, or `voters` and `learners` if there is none.

    Reports from learners are ignored. A learner returns no member list, and because it never starts an
    election, it keeps reporting a leader that has died.
    """
    voter_reports = [report for report in reports if report.survivor.voter]
    leader = next((report.leader for report in voter_reports if report.leader is not None), None)
    newest = max(
        (report for report in voter_reports if report.voters),
        key=lambda each: (each.survivor.epoch, each.term, each.survivor.raft_index or 0),
        default=None,
    )
    if newest is not None:
        voters, learners = newest.voters, newest.learners
    return SurvivingState(voters=voters, learners=learners, leader=leader)


async def find_survivors(member: LocalMember, snapshots: Iterable[Path] = ()) -> SurvivingState:
    """Query all members, and read the local disk, its snapshots and the extra `snapshots`.

    Snapshot paths are made absolute, because the agent that executes the plan may have another working
    directory.
    """
    data, me = member.data, member.name
    results = await asyncio.gather(*(_query_member(peer, member) for peer in member.options.peers.members))
    disk, bootstrap_grant = await member.read_disk_and_grant()
    cluster_mark = disk.mark or bootstrap_grant.mark

    # Keep the responses from this cluster's members.
    reports, problems = [], []
    for report in results:
        if report is None:
            continue
        if _is_from_another_cluster(report, disk, bootstrap_grant):
            problems.append(
                f"skipped {report.survivor.name}: the member at its address belongs to another cluster"
            )
        else:
            reports.append(report)

    # Read the local member's files if its etcd gave no report.
    if not path_checks.is_dir(data.root):
        problems.append(f"--data {data.root} does not exist, so the disk of {me} was not read")
    if all(report.survivor.name != me for report in reports):
        state = data.state()
        stored = await asyncio.to_thread(stored_data.read, data.etcd, state, me)
        if stored is not None:
            reports.append(_report_from_disk(stored, data.etcd, state, me))
            problems += _disk_problems(stored, data)
    survivors = [report.survivor for report in reports]

    # Add set-aside data, unless its mark proves that it belongs to another cluster.
    for etcd_dir, old_state in data.list_set_aside():
        if None not in (cluster_mark, old_state.mark) and old_state.mark != cluster_mark:
            problems.append(
                f"skipped {etcd_dir}: its data belongs to cluster {old_state.mark}, but this is cluster "
                f"{cluster_mark}"
            )
            continue
        stored = await asyncio.to_thread(stored_data.read, etcd_dir, old_state, me)
        if stored is not None:
            # Data that was set aside no longer votes, and lacks everything that was written since.
            survivors.append(
                replace(_report_from_disk(stored, etcd_dir, old_state, me).survivor, voter=False)
            )

    # Add the agent's own snapshots, and then the files that the user specified.
    for snapshot in snapshot_files.for_cluster(snapshot_files.list_snapshots(data.snapshots), cluster_mark):
        age = max(0.0, time.time() - snapshot.status.taken_at)
        fields = {"epoch": snapshot.epoch, "revision": snapshot.status.revision, "age": age}
        is_readable = await readable_revision(member.tools.etcdutl, snapshot.path) is not None
        survivors.append(_snapshot_survivor(snapshot.path, snapshot.member, intact=is_readable, **fields))
    for path in snapshots:
        revision = await readable_revision(member.tools.etcdutl, path)
        if revision is None:
            problems.append(f"{path} is not a snapshot that etcdutl can read")
        fields = {"epoch": disk.epoch or 1, "revision": revision or 0}
        survivors.append(_snapshot_survivor(path, me, intact=revision is not None, **fields))

    surviving = merge_reports(reports, voters=disk.voters, learners=disk.learners)
    return replace(surviving, survivors=tuple(survivors), problems=tuple(problems), mark=cluster_mark)


def _is_from_another_cluster(report: MemberReport, disk: Disk, bootstrap_grant: Grant) -> bool:
    """Return whether the member definitely belongs to a different cluster than the local member."""
    if report.cluster is None:
        return False
    return cluster_identity.match_cluster(report.cluster, disk, bootstrap_grant) is ClusterMatch.OTHER


def _snapshot_survivor(path: Path, member: str, **fields: Any) -> Survivor:
    return Survivor(kind="snapshot", name=member, path=str(path.absolute()), **fields)


async def readable_revision(etcdutl: Path, path: Path) -> int | None:
    """Return the revision of a snapshot, or None if etcdutl cannot read it in time."""
    try:
        seconds = OPEN_TIMEOUT_SECONDS + path.stat().st_size / MIN_READ_BYTES_PER_SECOND
        return await asyncio.wait_for(database_revision(etcdutl, path), seconds)
    except (EtcdutlError, OSError):
        return None


async def _query_member(peer: PeerAddress, member: LocalMember) -> MemberReport | None:
    """Query a member's etcd, or otherwise its agent.

    The local agent is skipped, as its disk is read directly.
    """
    is_local, peers = peer.name == member.name, member.options.peers
    url = peer.client_url(tls=member.trust is not None)
    async with EtcdClient(url, member.client_context, timeout=RESPONSE_TIMEOUT_SECONDS) as etcd:
        try:
            status = await etcd.status()
            shared = await etcd.shared_state(serializable=True)
            entries = () if status.learner else await etcd.members(linearizable=False)
        except EtcdError:
            return None if is_local else _report_from_agent(peer, await _fetch_agent_status(peer))
    names = {entry.id: entry.name for entry in entries}
    end = (
        await _local_log_end(member.data)
        if is_local
        else _reported_log_end(await _fetch_agent_status(peer), status.member_id)
    )
    if end is not None and end.index < status.raft_index:
        end = None
    survivor = Survivor(
        kind="data-dir",
        name=peer.name,
        path=str(member.data.etcd) if is_local else f"the data of {peer.name}",
        intact=True,
        epoch=shared.epoch,
        voter=not status.learner,
        revision=status.revision,
        raft_term=end.term if end is not None else None,
        raft_index=end.index if end is not None else status.raft_index,
    )
    return MemberReport(
        survivor=survivor,
        cluster=cluster_from_members(entries, shared, cluster_id=status.cluster_id, peers=peers),
        term=status.term,
        voters=tuple(sorted(entry.name for entry in entries if not entry.learner)),
        learners=tuple(sorted(entry.name for entry in entries if entry.learner and entry.name)),
        leader=names.get(status.leader, f"{status.leader:x}") if status.leader else None,
    )


async def _local_log_end(data: DataDir) -> LogEnd | None:
    try:
        return await asyncio.to_thread(files.log_end, data.etcd)
    except OSError:
        return None


async def _fetch_agent_status(peer: PeerAddress) -> ClusterStatus | None:
    timeout = aiohttp.ClientTimeout(total=RESPONSE_TIMEOUT_SECONDS)
    async with aiohttp.ClientSession(timeout=timeout, trust_env=False) as session:
        return await fetch_agent_status(peer, session)


def _reported_log_end(status: ClusterStatus | None, member_id: int) -> LogEnd | None:
    """Return the end of the log from an agent's status, or None if it reports none for this member."""
    if status is None or status.log_end is None or status.member_id != member_id:
        return None
    return LogEnd(term=status.log_end.term, index=status.log_end.index)


def _report_from_agent(peer: PeerAddress, status: ClusterStatus | None) -> MemberReport | None:
    """Describe a member whose etcd is unresponsive. Return None if its agent reports no data either."""
    if status is None or status.member_id is None:
        return None
    end, epoch = status.log_end, status.epoch or 1
    learners = tuple(sorted(each.name for each in status.members if each.learner and each.name))

    # An agent inspects its files only after some time without a leader. Without a result, assume no damage.
    is_undamaged = end is None or end.whole
    has_readable_database = end is not None and end.revision is not None
    survivor = Survivor(
        kind="data-dir",
        name=peer.name,
        path=f"the data of {peer.name}",
        intact=is_undamaged or has_readable_database,
        whole=is_undamaged,
        epoch=epoch,
        voter=peer.name not in learners,
        revision=end.revision or 0 if end is not None else 0,
        raft_term=end.term if end is not None else None,
        raft_index=end.index if end is not None else None,
    )
    matches_peers = status.name == peer.name
    return MemberReport(
        survivor=survivor,
        cluster=Cluster(
            cluster_id=status.cluster_id or 0,
            epoch=epoch,
            mark=status.mark,
            members=(),
            matches_peers=matches_peers,
        ),
        term=end.term if end is not None else 0,
        voters=tuple(sorted(each.name for each in status.voters)),
        learners=learners,
        leader=status.leader,
    )


def _report_from_disk(stored: StoredData, etcd_dir: Path, state: DiskState, me: str) -> MemberReport:
    """Describe a local etcd directory from its files."""
    term, index = stored.end
    database = stored.store
    is_own_data = stored.foreign is None

    # Data that was copied here manually says nothing about this cluster, but it may be all that is left.
    members = database.members if database is not None and is_own_data else ()
    learners = tuple(each.name for each in members if each.learner and each.name)
    survivor = Survivor(
        kind="data-dir",
        name=me,
        path=str(etcd_dir),
        intact=database is not None,
        whole=stored.whole,
        epoch=state.epoch or 1,
        voter=me not in (learners if members else state.learners),
        revision=database.revision if database is not None else 0,
        raft_term=term,
        raft_index=index,
    )
    voters = tuple(each.name for each in members if not each.learner)
    return MemberReport(survivor=survivor, term=term, voters=voters, learners=learners)


def _disk_problems(stored: StoredData, data: DataDir) -> tuple[str, ...]:
    """Explain why the local data is not whole, and what that means for a recovery."""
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
        damage = f"corrupt after index {stored.log.index}" if stored.log.index else "missing"
        return (
            f"the log in {data.etcd} is {damage}; recovering from this disk loses the writes committed after "
            f"index {stored.end[1]}",
        )
    return ()

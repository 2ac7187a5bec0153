"""Compute a cluster's members and quorum from the local view, a voter's report or the local disk. No I/O.

A learner relies on a voter's report. Its own etcd returns no member list, and because it never starts an
election, it keeps reporting a leader that has died.

An etcd that was started without a quorum does not respond at all. The member list then comes from the local
database, and the other agents report whether their members are running.

In `/status`, `mark` is the cluster's permanent ID. If members of another cluster respond at the peer
addresses, the `AddressesAreOwn` condition lists those addresses. `quorum.held` shows whether the member has a
quorum, and `quorum.healthy` counts the voters that respond on their client port.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from charts_py.contract.settings.dwcp import quorum
from dwcp_runtime.consensus.decisions.view import Timings, View
from dwcp_runtime.consensus.etcd.formats.database import DatabaseMember
from dwcp_runtime.consensus.etcd.formats.messages import EtcdStatus
from dwcp_runtime.consensus_client.status import (
    ClusterStatus,
    EtcdId,
    MemberStatus,
    Phase,
    Quorum,
    Role,
    TimingStatus,
)


def local_role(view: View | None, *, learner: bool) -> Role:
    if learner:
        return Role.LEARNER
    if view is None:
        return Role.NONE
    if view.leading:
        return Role.LEADER
    return Role.FOLLOWER if view.leader is not None else Role.NONE


def member_statuses(view: View) -> tuple[MemberStatus, ...]:
    leader = view.member(view.leader)
    leader_index = leader.raft_index if leader is not None else None
    return tuple(
        MemberStatus(
            name=member.name,
            id=EtcdId(member.id),
            learner=member.learner,
            reachable=member.reachable,
            lag=max(0, leader_index - member.raft_index)
            if leader_index is not None and member.raft_index is not None
            else None,
        )
        for member in sorted(view.members, key=lambda member: (member.rank, member.id))
    )


def quorum_status(view: View, *, leader_responsive: bool = True) -> Quorum:
    """Return the quorum, which is held if the leader is known and responsive, and a majority is reachable."""
    voters = view.voters
    healthy = sum(member.reachable for member in voters)
    size = quorum(len(voters))
    held = view.leader is not None and leader_responsive and healthy >= size
    return Quorum(size=size, voters=len(voters), healthy=healthy, held=held)


def summarize_view(
    view: View, *, leader_responsive: bool
) -> tuple[str | None, tuple[MemberStatus, ...], Quorum]:
    """Return the leader's name, the members and the quorum, as seen by the local member."""
    leader = view.member(view.leader)
    return (
        leader.name if leader is not None else None,
        member_statuses(view),
        quorum_status(view, leader_responsive=leader_responsive),
    )


def timings_from_status(status: TimingStatus | None) -> Timings | None:
    return Timings(status.heartbeat_ms, status.election_ms) if status is not None else None


def timings_to_status(timings: Timings | None) -> TimingStatus | None:
    return TimingStatus(**timings._asdict()) if timings is not None else None


def best_report(reports: Iterable[ClusterStatus], learner: EtcdStatus) -> ClusterStatus | None:
    """Choose the report that a learner should trust: by newest term, then with a quorum, then the leader's.

    Return None if no voter lists the learner as a member, or if all of them follow a different leader.
    """
    relevant = [report for report in reports if _is_relevant(report, learner)]
    return max(relevant, key=_rank, default=None)


def _is_relevant(report: ClusterStatus, learner: EtcdStatus) -> bool:
    if report.phase is not Phase.RUNNING or report.role is Role.LEARNER or report.quorum is None:
        return False
    if report.cluster_id != learner.cluster_id:
        return False
    if all(member.id != learner.member_id for member in report.members):
        return False
    if not report.quorum.held:
        return True
    leader = next((member.id for member in report.members if member.name == report.leader), None)
    return leader == learner.leader


def _rank(report: ClusterStatus) -> tuple[int, bool, bool]:
    return report.term or 0, report.has_quorum, report.role is Role.LEADER


class ClusterOnDisk(NamedTuple):
    members: tuple[MemberStatus, ...]
    quorum: Quorum


def cluster_from_disk(
    members: Iterable[DatabaseMember],
    *,
    me: int | None,
    cluster_id: int | None,
    reports: Mapping[str, ClusterStatus],
) -> ClusterOnDisk | None:
    """Return the cluster's status from the member list in the local database.

    Args:
        members: The members in the database.
        me: The ID of the local member, whose etcd is running.
        cluster_id: The ID of the local member's cluster.
        reports: The other agents' statuses, by name.

    Returns:
        None if there are no voters, or if another member has a quorum and this one has yet to rejoin it.
    """
    same_cluster = {name: report for name, report in reports.items() if report.cluster_id == cluster_id}
    if any(report.has_quorum for report in same_cluster.values()):
        return None
    statuses = tuple(
        MemberStatus(
            name=member.name,
            id=EtcdId(member.id),
            learner=member.learner,
            reachable=member.id == me
            or (member.name in same_cluster and same_cluster[member.name].timings_running is not None),
        )
        for member in members
    )
    voters = [member for member in statuses if not member.learner]
    if not voters:
        return None
    reachable = sum(member.reachable for member in voters)
    return ClusterOnDisk(
        members=statuses,
        quorum=Quorum(size=quorum(len(voters)), voters=len(voters), healthy=reachable, held=False),
    )

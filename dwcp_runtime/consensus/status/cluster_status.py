"""What an agent says of its group: by the own member's last view, by a voter's report, or by the own disk.
Pure.

A learner's etcd is no source for it. It gives no member list, and it never starts an election, so it goes on
naming a leader that has died. An etcd that was started without a quorum answers nobody; the own database has
the member list then, and the agents of the others say whether their members run.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from charts_py.contract.settings.dwcp import quorum
from dwcp_runtime.consensus.decisions.view import Timings, View
from dwcp_runtime.consensus.etcd.formats.database import StoreMember
from dwcp_runtime.consensus.etcd.formats.messages import EtcdStatus
from dwcp_runtime.consensus_client.status import (
    GroupStatus,
    Id,
    MemberStatus,
    Phase,
    Quorum,
    Role,
    TimingStatus,
)


def role(view: View | None, *, learner: bool) -> Role:
    if learner:
        return Role.LEARNER
    if view is None:
        return Role.NONE
    if view.leading:
        return Role.LEADER
    return Role.FOLLOWER if view.leader is not None else Role.NONE


def members(view: View) -> tuple[MemberStatus, ...]:
    leader = view.member(view.leader)
    newest = leader.raft_index if leader is not None else None
    return tuple(
        MemberStatus(
            name=member.name,
            id=Id(member.id),
            learner=member.learner,
            reachable=member.reachable,
            lag=max(0, newest - member.raft_index)
            if newest is not None and member.raft_index is not None
            else None,
        )
        for member in sorted(view.members, key=lambda member: (member.rank, member.id))
    )


def quorum_of(view: View, *, answered: bool = True) -> Quorum:
    """Whether a majority of the voters follows the leader that the own member knows, and is `answered` by."""
    voters = view.voters
    healthy = sum(member.reachable for member in voters)
    size = quorum(len(voters))
    held = view.leader is not None and answered and healthy >= size
    return Quorum(size=size, voters=len(voters), healthy=healthy, held=held)


def seen(view: View, *, answered: bool) -> tuple[str | None, tuple[MemberStatus, ...], Quorum]:
    """Who leads, the members and the quorum, as the own member sees them."""
    leader = view.member(view.leader)
    return leader.name if leader is not None else None, members(view), quorum_of(view, answered=answered)


def timings_of(told: TimingStatus | None) -> Timings | None:
    return Timings(told.heartbeat_ms, told.election_ms) if told is not None else None


def timing(timings: Timings | None) -> TimingStatus | None:
    return TimingStatus(**timings._asdict()) if timings is not None else None


def best_report(reports: Iterable[GroupStatus], learner: EtcdStatus) -> GroupStatus | None:
    """The report to believe: of the newest term; then one with a quorum; then the leader's. None if no voter
    lists the learner as a member, or all of them follow another leader than it does."""
    fitting = [report for report in reports if _fits(report, learner)]
    return max(fitting, key=_rank, default=None)


def _fits(report: GroupStatus, learner: EtcdStatus) -> bool:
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


def _rank(report: GroupStatus) -> tuple[int, bool, bool]:
    return report.term or 0, report.held, report.role is Role.LEADER


class GroupOnDisk(NamedTuple):
    members: tuple[MemberStatus, ...]
    quorum: Quorum


def group_of(
    members: Iterable[StoreMember],
    *,
    me: int | None,
    cluster_id: int | None,
    reports: Mapping[str, GroupStatus],
) -> GroupOnDisk | None:
    """`me`: the id of the own member, whose etcd runs. `reports`: what the other agents say, by name. None if
    one of them is in a quorum: then only this member is not there yet."""
    same = {name: report for name, report in reports.items() if report.cluster_id == cluster_id}
    if any(report.held for report in same.values()):
        return None
    listed = tuple(
        MemberStatus(
            name=each.name,
            id=Id(each.id),
            learner=each.learner,
            reachable=each.id == me or (each.name in same and same[each.name].timings_running is not None),
        )
        for each in members
    )
    voters = [each for each in listed if not each.learner]
    if not voters:
        return None
    answering = sum(each.reachable for each in voters)
    return GroupOnDisk(
        members=listed,
        quorum=Quorum(size=quorum(len(voters)), voters=len(voters), healthy=answering, held=False),
    )

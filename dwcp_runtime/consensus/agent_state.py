"""What an agent knows from one reconciliation to the next. Its status is made from it at any time."""

from __future__ import annotations

from dataclasses import dataclass, field, replace

from dwcp_runtime.consensus.decisions.bootstrap import DiskState
from dwcp_runtime.consensus.decisions.hang_detection import ANSWERED, Silence
from dwcp_runtime.consensus.decisions.view import Memory, View
from dwcp_runtime.consensus.etcd.process import EtcdProcess
from dwcp_runtime.consensus.member.startup import NotYet
from dwcp_runtime.consensus.observe import Observation
from dwcp_runtime.consensus.status import cluster_status, health
from dwcp_runtime.consensus.status.cluster_status import GroupOnDisk
from dwcp_runtime.consensus_client.status import GroupStatus, Id, MemberStatus, Phase, Quorum


@dataclass(kw_only=True)
class AgentState:
    own: GroupStatus = field(default_factory=lambda: GroupStatus(name="", phase=Phase.STARTING))
    """What it knows of its member without asking etcd."""
    observation: Observation | None = None
    """The last one; None while the own etcd doesn't answer."""
    on_disk: GroupOnDisk | None = None
    """The group by the own database, while an etcd runs that doesn't answer for lack of a quorum."""
    phase: Phase = Phase.STARTING
    waiting: tuple[str, ...] = ()
    """Why the agent does nothing now, a sentence each."""
    memory: Memory = field(default_factory=Memory)
    leaders: list[int] = field(default_factory=list)
    """Member ids of all leaders since the agent started, one after another."""
    process: EtcdProcess | None = None
    """The own etcd, once it was started and until it has ended."""
    silence: Silence = field(default_factory=Silence)
    """What it has not answered."""

    @property
    def view(self) -> View | None:
        """The group as the own member last saw it. None for a learner, whose etcd gives no member list."""
        return self.observation.view if self.observation is not None else None

    def observed(self, observation: Observation) -> None:
        self.observation, self.on_disk = observation, None
        self.phase = Phase.RUNNING
        self.silence = ANSWERED
        leader = observation.status.leader
        if leader and leader != (self.leaders[-1] if self.leaders else 0):
            self.leaders.append(leader)

    def observation_failed(self, why: str) -> None:
        self.observation = None
        self.phase = Phase.STARTING
        self.waiting = (f"the local etcd is not responding: {why}",)

    def wait(self, step: NotYet) -> bool:
        """Keep why etcd can't be started yet. True if that is another reason than before."""
        self.phase = Phase.RETIRED if step.retired else Phase.JOINING if step.joining else Phase.WAITING
        before, self.waiting = self.waiting, (step.why,)
        return before != self.waiting

    def ended(self) -> None:
        self.process = self.observation = self.on_disk = None
        self.own = replace(self.own, timings_running=None)
        self.silence = Silence()

    def status(self, disk: DiskState) -> GroupStatus:
        """The agent's status, as far as it follows from all this."""
        last, view = self.observation, self.view
        told = replace(
            self.own,
            phase=self.phase,
            member_id=None if disk.member_id is None else Id(disk.member_id),
            cluster_id=None if disk.cluster_id is None else Id(disk.cluster_id),
            epoch=disk.epoch,
            mark=disk.mark,
            leader_changes=max(0, len(self.leaders) - 1),
            waiting_for=self.waiting,
        )
        if last is None:
            members, quorum = self.on_disk or ((), None)
            return replace(told, members=members, quorum=quorum)
        leader, members, quorum = (
            cluster_status.seen(view, answered=last.answered) if view else _reported(last)
        )
        return replace(
            told,
            role=cluster_status.role(view, learner=last.status.learner),
            member_id=Id(last.status.member_id),
            cluster_id=Id(last.status.cluster_id),
            leader=leader,
            term=last.status.term,
            raft_index=last.status.raft_index,
            members=members,
            quorum=quorum,
            wanted_voters=last.shared.wanted_voters,
            timings_wanted=cluster_status.timing(last.shared.wanted_timings),
            db_size=last.status.db_size,
            db_in_use=last.status.db_in_use,
            db_limit=view.quota if view is not None else None,
            conditions=(health.takes_writes(last.status.errors),),
        )


def _reported(seen: Observation) -> tuple[str | None, tuple[MemberStatus, ...], Quorum | None]:
    """The leader, the members and the quorum, by a voter's report."""
    report = seen.voter_report
    return (report.leader, report.members, report.quorum) if report is not None else (None, (), None)

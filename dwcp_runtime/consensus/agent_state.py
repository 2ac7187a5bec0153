"""What an agent knows from one reconciliation to the next. Its status is made from it at any time."""

from __future__ import annotations

from dataclasses import dataclass, field, replace

from dwcp_runtime.consensus.decisions.bootstrap import DiskState
from dwcp_runtime.consensus.decisions.hang_detection import RESPONSIVE, HangDetector
from dwcp_runtime.consensus.decisions.view import Memory, View
from dwcp_runtime.consensus.etcd.process import EtcdProcess
from dwcp_runtime.consensus.member.startup import NotReady
from dwcp_runtime.consensus.observe import Observation
from dwcp_runtime.consensus.status import cluster_status, health
from dwcp_runtime.consensus.status.cluster_status import ClusterOnDisk
from dwcp_runtime.consensus_client.status import ClusterStatus, EtcdId, MemberStatus, Phase, Quorum


@dataclass(kw_only=True)
class AgentState:
    local_status: ClusterStatus = field(default_factory=lambda: ClusterStatus(name="", phase=Phase.STARTING))
    """What it knows of its member without asking etcd."""
    observation: Observation | None = None
    """The last one; None while the own etcd doesn't answer."""
    on_disk: ClusterOnDisk | None = None
    """The group by the own database, while an etcd runs that doesn't answer for lack of a quorum."""
    phase: Phase = Phase.STARTING
    waiting: tuple[str, ...] = ()
    """Why the agent does nothing now, a sentence each."""
    memory: Memory = field(default_factory=Memory)
    leaders: list[int] = field(default_factory=list)
    """Member ids of all leaders since the agent started, one after another."""
    process: EtcdProcess | None = None
    """The own etcd, once it was started and until it has ended."""
    hang_detector: HangDetector = field(default_factory=HangDetector)
    """What it has not answered."""

    @property
    def view(self) -> View | None:
        """The group as the own member last saw it. None for a learner, whose etcd gives no member list."""
        return self.observation.view if self.observation is not None else None

    def record_observation(self, observation: Observation) -> None:
        self.observation, self.on_disk = observation, None
        self.phase = Phase.RUNNING
        self.hang_detector = RESPONSIVE
        leader = observation.status.leader
        if leader and leader != (self.leaders[-1] if self.leaders else 0):
            self.leaders.append(leader)

    def record_failure(self, reason: str) -> None:
        self.observation = None
        self.phase = Phase.STARTING
        self.waiting = (f"the local etcd is not responding: {reason}",)

    def record_waiting(self, step: NotReady) -> bool:
        """Keep why etcd can't be started yet. True if that is another reason than before."""
        self.phase = Phase.RETIRED if step.retired else Phase.JOINING if step.joining else Phase.WAITING
        before, self.waiting = self.waiting, (step.reason,)
        return before != self.waiting

    def record_exit(self) -> None:
        self.process = self.observation = self.on_disk = None
        self.local_status = replace(self.local_status, timings_running=None)
        self.hang_detector = HangDetector()

    def status(self, disk: DiskState) -> ClusterStatus:
        """The agent's status, as far as it follows from all this."""
        last, view = self.observation, self.view
        status = replace(
            self.local_status,
            phase=self.phase,
            member_id=None if disk.member_id is None else EtcdId(disk.member_id),
            cluster_id=None if disk.cluster_id is None else EtcdId(disk.cluster_id),
            epoch=disk.epoch,
            mark=disk.mark,
            leader_changes=max(0, len(self.leaders) - 1),
            waiting_for=self.waiting,
        )
        if last is None:
            members, quorum = self.on_disk or ((), None)
            return replace(status, members=members, quorum=quorum)
        leader, members, quorum = (
            cluster_status.summarize_view(view, leader_responsive=last.leader_responsive)
            if view
            else _from_voter_report(last)
        )
        return replace(
            status,
            role=cluster_status.local_role(view, learner=last.status.learner),
            member_id=EtcdId(last.status.member_id),
            cluster_id=EtcdId(last.status.cluster_id),
            leader=leader,
            term=last.status.term,
            raft_index=last.status.raft_index,
            members=members,
            quorum=quorum,
            wanted_voters=last.shared.desired_voters,
            timings_wanted=cluster_status.timings_to_status(last.shared.desired_timings),
            db_size=last.status.db_size,
            db_in_use=last.status.db_in_use,
            db_limit=view.quota if view is not None else None,
            conditions=(health.writes_condition(last.status.errors),),
        )


def _from_voter_report(
    observation: Observation,
) -> tuple[str | None, tuple[MemberStatus, ...], Quorum | None]:
    """The leader, the members and the quorum, by a voter's report."""
    report = observation.voter_report
    return (report.leader, report.members, report.quorum) if report is not None else (None, (), None)

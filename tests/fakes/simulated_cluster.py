"""Simulate a consensus cluster, with its pods, disks, agents and Raft log, without processes or real time.

The simulation stands in for etcd and Kubernetes around `dwcp_runtime.consensus.decisions`. It does not refuse
actions that the decision logic should have avoided: a violated invariant raises `InvariantError`.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from math import inf
from random import Random

from dwcp_runtime.consensus.decisions import bootstrap, cluster_identity
from dwcp_runtime.consensus.decisions.policy import decide
from dwcp_runtime.consensus.decisions.timing import DEFAULT_TIMINGS, timings_for_restart
from dwcp_runtime.consensus.decisions.view import (
    Action,
    AddLearner,
    AllowRestart,
    ClearRestart,
    Defragment,
    DisarmNoSpace,
    Joiner,
    Member,
    Memory,
    MoveLeader,
    Promote,
    Remove,
    SetDesiredTimings,
    TakeSnapshot,
    Timings,
    View,
)

LEASE_SECONDS = 30.0
HOUR = 3600.0
QUOTA = 1 << 30
"""An etcd database of this size accepts no more writes."""


class InvariantError(AssertionError):
    """The simulated cluster violated a safety invariant."""


@dataclass(kw_only=True)
class Pod:
    """A pod, its volume and the processes that run in it."""

    ordinal: int
    exists: bool = False
    down_until: float = 0.0
    side: int = 0
    """The pod's side of a network partition. Pods reach only those on the same side."""
    instance: str | None = None
    has_data: bool = False
    started: bool = False
    member_id: int | None = None
    log_member_id: int | None = None
    """The member whose log is on the volume. It differs from `member_id` after files were copied there."""
    epoch: int | None = None
    mark: str | None = None
    cluster_id: int | None = None
    etcd_up: bool = False
    timings: Timings = DEFAULT_TIMINGS
    ca: int = 0
    restart_due_at: float = inf
    """When the member starts to need a restart for a reason that only its own agent knows."""
    position: float = 0.0
    """The round-trip time between two pods is the difference of their positions, in seconds."""
    db_size: int = 0

    def __post_init__(self) -> None:
        self.name = f"c-{self.ordinal}"
        self.url = f"https://{self.name}:2380"


@dataclass(kw_only=True)
class MemberEntry:
    """An entry of the cluster's member list, with the index that the member's log has reached."""

    id: int
    pod: Pod
    learner: bool
    instance: str | None
    ever_started: bool = False
    index: int = 0


@dataclass(kw_only=True)
class PendingDecision:
    """A leader's decision, and the state in which it was made."""

    term: int
    action: Action
    voters: int
    healthy: int
    desired_voters: int | None
    failures: int
    """The number of failures in the whole run up to this decision."""


@dataclass(kw_only=True)
class SimulatedCluster:
    """The whole simulated state. `failures` counts member failures that the leader did not cause."""

    random: Random
    pods: list[Pod]
    now: float = 1000.0
    entries: dict[int, MemberEntry] = field(default_factory=dict)
    next_id: int = 1
    location: int = 1
    """The network location, which determines the pods' addresses and is the prefix of the etcd cluster ID."""
    neighbour: SimulatedCluster | None = None
    """Another cluster that responds at the addresses of this cluster's peers."""
    epoch: int = 1
    mark: str | None = None
    readdressed: bool = False
    """Whether the members now have the addresses that the neighbour's peer pattern gives their ordinals."""
    marks: bool = True
    """Whether the agents support `mark`, the persistent cluster ID. Earlier versions do not."""
    instances: int = 0
    grant: bootstrap.Grant = field(default_factory=lambda: bootstrap.Grant(state=bootstrap.GrantState.ABSENT))
    bootstrap_count: int = 0
    leader: int | None = None
    term: int = 0
    committed: int = 0
    desired_voters: int | None = None
    joining: dict[str, tuple[Joiner, float]] = field(default_factory=dict)
    desired_timings: Timings | None = None
    generation: int = 0
    restarting: str | None = None
    ca: int = 0
    moves: list[float] = field(default_factory=list)
    no_space: set[int] = field(default_factory=set)
    """Members with a NOSPACE alarm. While there are any, etcd refuses all writes except deletions."""
    memory: Memory = field(default_factory=Memory)
    unreachable_since: dict[int, float] = field(default_factory=dict)
    report_interval: float = 0.0
    """The seconds between two polls in which an agent learns whether its peers need a restart."""
    decider: int | None = None
    failures: int = 0
    reasons: tuple[str, ...] = ()
    listed: tuple[bootstrap.ListedMember, ...] | None = None
    """The member list, cached for this round after an agent has requested it."""
    history: list[str] = field(default_factory=list)

    # State queries.

    def up(self, pod: Pod) -> bool:
        """Return whether the pod's agent is running."""
        return pod.exists and pod.down_until <= self.now

    def alive(self, entry: MemberEntry) -> bool:
        """Return whether the member's etcd is running."""
        pod = entry.pod
        return pod.etcd_up and pod.member_id == entry.id and self.up(pod)

    def voters(self) -> list[MemberEntry]:
        return [entry for entry in self.entries.values() if not entry.learner]

    def quorum(self) -> int:
        return len(self.voters()) // 2 + 1

    def healthy(self, side: int) -> list[MemberEntry]:
        """Return the running voters on one side of a partition."""
        return [entry for entry in self.voters() if entry.pod.side == side and self.alive(entry)]

    def steady(self, side: int) -> int:
        """Count the healthy voters, except the one that has permission to restart."""
        return sum(entry.pod.name != self.restarting for entry in self.healthy(side))

    def current_leader(self) -> MemberEntry | None:
        """Return the leader if it has a quorum, and None otherwise."""
        entry = self.entries.get(self.leader) if self.leader is not None else None
        if entry is None or entry.learner or not self.alive(entry):
            return None
        return entry if len(self.healthy(entry.pod.side)) >= self.quorum() else None

    # Raft.

    def elect(self) -> None:
        """Elect a member with the newest log in a quorum, and check that it has all acknowledged entries."""
        if self.current_leader() is not None:
            return
        self.leader = None
        for side in (0, 1):
            electors = self.healthy(side)
            if electors and len(electors) >= self.quorum():
                newest = max(entry.index for entry in electors)
                if newest < self.committed:
                    raise InvariantError(
                        f"entries up to {self.committed} were acknowledged, only {newest} survive"
                    )
                candidates = [entry for entry in electors if entry.index == newest]
                self.leader = self.random.choice(candidates).id
                self.term += 1

    def write(self) -> None:
        """Commit some entries on a quorum, and often on no other member."""
        leader = self.current_leader()
        if leader is None:
            return
        # On a client write, each voter compares the size of its own database with the quota.
        self.no_space |= {e.id for e in self.healthy(leader.pod.side) if e.pod.db_size >= QUOTA}
        self.committed += 0 if self.no_space else self.random.choice((0, 5, 900))
        leader.index = self.committed
        followers = [entry for entry in self.healthy(leader.pod.side) if entry is not leader]
        self.random.shuffle(followers)
        needed = self.quorum() - 1
        for count, follower in enumerate(followers):
            if count < needed or self.random.random() < 0.7:
                follower.index = self.committed
        for entry in self.entries.values():
            if entry.learner and self.alive(entry) and entry.pod.side == leader.pod.side:
                behind = self.committed - entry.index
                entry.index += behind if self.random.random() < 0.5 else behind // 2

    # Agents.

    def view(self, leader: MemberEntry) -> View:
        if self.decider != leader.id:
            self.decider, self.unreachable_since, self.memory = leader.id, {}, Memory()
        self.moves = [at for at in self.moves if self.now - at < HOUR]
        return View(
            now=self.now,
            me=leader.id,
            leader=leader.id,
            term=self.term,
            members=tuple(self.member(entry, leader) for entry in self.entries.values()),
            joiners=tuple(joiner for joiner, _ in self.joining.values()),
            desired_voters=self.desired_voters,
            desired_timings=self.desired_timings,
            timings_generation=self.generation,
            restarting=self.restarting,
            placement_moves=len(self.moves),
            snapshot_age=0.0,
            quota=QUOTA,
            removed_without_space=tuple(sorted(self.no_space - self.entries.keys())),
        )

    def member(self, entry: MemberEntry, leader: MemberEntry) -> Member:
        pod = entry.pod
        reachable = self.alive(entry) and pod.side == leader.pod.side
        if reachable:
            self.unreachable_since.pop(entry.id, None)
        else:
            self.unreachable_since.setdefault(entry.id, self.now)
        trips = {}
        if reachable:
            others = (other.pod for other in self.entries.values() if other is not entry)
            trips = {other.name: abs(other.position - pod.position) for other in others}
        return Member(
            id=entry.id,
            name=pod.name if entry.ever_started else "",
            ordinal=pod.ordinal,
            peer_url=pod.url,
            learner=entry.learner,
            reachable=reachable,
            unreachable_since=self.unreachable_since.get(entry.id),
            instance=entry.instance,
            raft_index=entry.index if reachable else None,
            round_trips=trips,
            timings=pod.timings if reachable else None,
            ca_digest=str(pod.ca) if reachable else None,
            ca_file_digest=str(self.ca) if reachable else None,
            restart_due=reachable and pod.restart_due_at <= self.reported_at(pod, leader.pod),
            db_size=pod.db_size if reachable else None,
            db_in_use=1 << 20 if reachable else None,
            alarms=frozenset({"NOSPACE"}) if entry.id in self.no_space else frozenset(),
        )

    def reported_at(self, pod: Pod, observer: Pod) -> float:
        """Return the time of the observer's latest report of a pod. Each agent polls at its own times."""
        if pod is observer or not self.report_interval:
            return self.now
        return self.now - (self.now + observer.ordinal) % self.report_interval

    def reconcile(self, between: Callable[[], None] = lambda: None) -> None:
        """Let each agent reconcile once. `between` runs after the leader has decided and before it acts."""
        for pod in self.pods:
            if self.up(pod):
                self.agent(pod)
        self.listed = None
        self.joining = {name: request for name, request in self.joining.items() if request[1] > self.now}
        self.elect()
        self.write()
        leader = self.current_leader()
        if leader is None or not self.grant.founded:
            return
        decision = decide(self.view(leader), self.memory)
        self.memory, self.reasons = decision.memory, decision.reasons
        if decision.action is None:
            return
        decided = PendingDecision(
            term=self.term,
            action=decision.action,
            voters=len(self.voters()),
            healthy=self.steady(leader.pod.side),
            desired_voters=self.desired_voters,
            failures=self.failures,
        )
        between()
        self.elect()
        if self.current_leader() is leader and self.term == decided.term:
            self.history.append(f"{self.now:.0f} {decision.action}")
            self.act(decided, leader)

    def agent(self, pod: Pod) -> None:
        if pod.etcd_up:
            self.supervise(pod)
            return
        disk = bootstrap.Disk(
            instance=pod.instance,
            has_data=pod.has_data,
            started=pod.started,
            epoch=pod.epoch if pod.has_data else None,
            mark=pod.mark if pod.has_data else None,
            cluster_id=pod.cluster_id if pod.has_data else None,
            member_id=pod.member_id,
            member_name=pod.name,
            log_cluster_id=pod.cluster_id if pod.has_data else None,
            log_member_id=pod.log_member_id,
        )
        grant = self.grant
        if self.random.random() < 0.05:
            grant = bootstrap.Grant(state=bootstrap.GrantState.UNKNOWN)
        local = self.reported_cluster(pod)
        foreign = self.neighbour.reported_cluster(None) if self.neighbour is not None else None
        responders = cluster_identity.classify_clusters(
            [each for each in (foreign, local) if each is not None], disk, grant
        )
        if foreign is not None and responders.own is foreign:
            raise InvariantError(f"{pod.name} mistakes another cluster for its own")
        start = bootstrap.decide_start(
            pod.name, disk, cluster_identity.grant_for_disk(grant, disk), responders
        )
        self.apply_start(pod, start, killed=self.random.random() < 0.05)

    def reported_cluster(self, pod: Pod | None) -> bootstrap.Cluster | None:
        """Return what the cluster reports to one of its pods, or to a neighbour's pod if `pod` is None."""
        leader = self.current_leader()
        if leader is None or (pod is not None and leader.pod.side != pod.side):
            return None
        if self.listed is None:
            self.listed = tuple(
                bootstrap.ListedMember(id=e.id, name=e.pod.name, peer_url=e.pod.url)
                for e in self.entries.values()
            )
        return bootstrap.Cluster(
            cluster_id=self.cluster_id,
            epoch=self.epoch,
            mark=self.mark,
            members=self.listed,
            admitted={e.id: e.instance for e in self.entries.values() if e.instance is not None},
            desired_voters=self.desired_voters,
            matches_peers=pod is not None or self.readdressed,
        )

    @property
    def cluster_id(self) -> int:
        return 100 * self.location + self.epoch

    def supervise(self, pod: Pod) -> None:
        """Supervise a running etcd: stop it if removed, publish its name, and restart it if allowed."""
        leader = self.current_leader()
        entry = self.entries.get(pod.member_id) if pod.member_id is not None else None
        if leader is None or leader.pod.side != pod.side:
            return
        if entry is None or pod.cluster_id != self.cluster_id:
            pod.etcd_up = False
            return
        if self.marks and self.mark is None:
            self.mark = pod.mark or pod.instance
        pod.mark = self.mark
        if not self.grant.founded or self.grant.mark != self.mark:
            self.grant = replace(self.grant, founded=True, mark=self.mark)
        entry.ever_started = True
        if self.restarting == pod.name:
            # Build the view only for this pod, because that costs more than the rest of a round.
            self.restart(pod, None if entry.learner else replace(self.view(leader), me=entry.id))

    def restart(self, pod: Pod, view: View | None) -> None:
        timings = timings_for_restart(
            name=pod.name,
            restarting=self.restarting,
            desired=self.desired_timings,
            view=view,
            running=pod.timings,
            trust_current=pod.ca == self.ca and self.now < pod.restart_due_at,
        )
        if timings is not None:
            pod.timings, pod.ca, pod.restart_due_at = timings, self.ca, inf
            pod.etcd_up = False
            pod.down_until = self.now + self.random.choice((0.5, 3.0))

    def apply_start(self, pod: Pod, start: bootstrap.StartAction, *, killed: bool) -> None:
        """Carry out a start decision, or only its first half if the agent is `killed`."""
        match start:
            case bootstrap.AssignDiskId():
                self.instances += 1
                pod.instance = f"disk-{self.location}-{self.instances}"
            case bootstrap.TakeGrant(instance=instance):
                if self.grant.state is bootstrap.GrantState.ABSENT:
                    mark = instance if self.marks else None
                    self.grant = bootstrap.Grant(state=bootstrap.GrantState.GIVEN, holder=instance, mark=mark)
            case bootstrap.StartNewCluster(mark=mark):
                pod.mark = mark if self.marks else None
                self.bootstrap_cluster(pod, killed=killed)
            case bootstrap.Restart():
                self.run(pod)
            case bootstrap.RequestJoin(instance=instance) if not self.no_space:
                joiner = Joiner(name=pod.name, peer_url=pod.url, instance=instance)
                self.joining[pod.name] = (joiner, self.now + LEASE_SECONDS)
            case bootstrap.StartAdmitted(member_id=member_id):
                pod.started = True
                if not killed:
                    self.start_admitted(pod, member_id)
            case bootstrap.SetAside(reason=reason):
                self.check_set_aside(pod, reason)
                wipe_disk(pod)
            case bootstrap.Wait() | bootstrap.RequestJoin():
                pass

    def bootstrap_cluster(self, pod: Pod, *, killed: bool) -> None:
        if killed:
            return
        self.bootstrap_count, self.listed = self.bootstrap_count + 1, None
        if self.bootstrap_count > 1:
            raise InvariantError(f"{pod.name} bootstrapped a second cluster")
        entry = MemberEntry(id=self.next_id, pod=pod, learner=False, instance=None)
        self.entries[entry.id] = entry
        self.next_id += 1
        pod.has_data, pod.member_id, pod.log_member_id = True, entry.id, entry.id
        pod.epoch, pod.cluster_id = self.epoch, self.cluster_id
        self.run(pod)

    def check_set_aside(self, pod: Pod, reason: str) -> None:
        """Check that a current member's data is set aside only if it is not that member's own data."""
        entry = self.entries.get(pod.member_id) if pod.member_id is not None else None
        current = pod.has_data and pod.cluster_id == self.cluster_id and pod.log_member_id == pod.member_id
        if entry is not None and entry.pod is pod and current:
            raise InvariantError(f"{pod.name} sets the data of a member aside: {reason}")

    def recover_from(self, pod: Pod, index: int) -> None:
        """Recover a new cluster from this pod's data or from a snapshot, with the log up to `index`."""
        self.epoch += 1
        self.committed, self.leader, self.listed = index, None, None
        self.joining.clear()
        self.no_space.clear()
        self.restarting = None
        self.grant = replace(self.grant, epoch=self.epoch, holder=f"recovery-{self.location}-{self.epoch}")
        entry = MemberEntry(id=self.next_id, pod=pod, learner=False, instance=None, index=index)
        self.entries = {entry.id: entry}
        self.next_id += 1
        mark = pod.mark if pod.has_data else None
        pod.instance = pod.instance or f"disk-{self.location}-of-{self.epoch}"
        pod.mark, self.mark = (mark or self.grant.mark) if self.marks else None, None
        pod.has_data, pod.member_id, pod.log_member_id = True, entry.id, entry.id
        pod.epoch, pod.cluster_id, pod.etcd_up = self.epoch, self.cluster_id, False
        self.history.append(f"{self.now:.0f} {pod.name} is recovered as a cluster of epoch {self.epoch}")

    def start_admitted(self, pod: Pod, member_id: int) -> None:
        entry = self.entries[member_id]
        if entry.ever_started:
            raise InvariantError(f"{pod.name} resumed as member {member_id} without that member's log")
        if entry.pod is not pod:
            raise InvariantError(f"{pod.name} started as a member of {entry.pod.name}")
        entry.ever_started = True
        pod.has_data, pod.member_id, pod.log_member_id = True, member_id, member_id
        pod.epoch, pod.cluster_id, pod.mark = self.epoch, self.cluster_id, self.mark
        self.run(pod)

    def run(self, pod: Pod) -> None:
        if pod.log_member_id != pod.member_id:
            raise InvariantError(f"{pod.name} started with the log of member {pod.log_member_id}")
        pod.etcd_up = True
        pod.timings, pod.ca = self.desired_timings or DEFAULT_TIMINGS, self.ca

    # The leader's actions.

    def act(self, decided: PendingDecision, leader: MemberEntry) -> None:
        """Check that an action is safe and carry it out, unless etcd would refuse it."""
        writes = isinstance(decided.action, SetDesiredTimings | AllowRestart)
        if self.no_space and (writes or getattr(decided.action, "for_placement", False)):
            return
        match decided.action:
            case AddLearner(name=name, peer_url=url, instance=instance):
                self.add(name, url, instance)
            case Promote(id=member_id):
                self.promote(decided, self.entries[member_id], leader)
            case Remove(id=member_id):
                self.remove(decided, self.entries[member_id], leader)
            case MoveLeader(to=member_id, for_placement=for_placement):
                self.move(decided, self.entries[member_id], leader, for_placement)
            case SetDesiredTimings(timings=timings, generation=generation):
                if generation <= self.generation:
                    raise InvariantError(f"generation {generation} after {self.generation}")
                self.desired_timings, self.generation = timings, generation
            case AllowRestart(name=name):
                self.allow_restart(decided, name, leader)
            case ClearRestart():
                self.restarting = None
            case Defragment(id=member_id):
                self.defragment(decided, self.entries[member_id], leader)
            case DisarmNoSpace(id=member_id):
                self.no_space.discard(member_id)
            case TakeSnapshot():
                pass

    def add(self, name: str, url: str, instance: str) -> None:
        """Add a learner. The agent may crash before it records the learner's disk."""
        pod = next(pod for pod in self.pods if pod.name == name)
        if any(entry.pod is pod for entry in self.entries.values()):
            raise InvariantError(f"{name} is a member already")
        recorded = self.random.random() > 0.1 and not self.no_space
        entry = MemberEntry(id=self.next_id, pod=pod, learner=True, instance=instance if recorded else None)
        self.entries[entry.id] = entry
        self.next_id += 1

    def promote(self, decided: PendingDecision, entry: MemberEntry, leader: MemberEntry) -> None:
        if not entry.learner:
            raise InvariantError("a voter is promoted")
        if decided.failures == self.failures and self.committed - entry.index > 1000:
            raise InvariantError(f"{entry.pod.name} votes {self.committed - entry.index} entries behind")
        entry.learner = False
        self.check_step(decided, leader, f"promoting {entry.pod.name}")

    def remove(self, decided: PendingDecision, entry: MemberEntry, leader: MemberEntry) -> None:
        if entry is leader:
            raise InvariantError("the leader is removed")
        if not entry.learner and decided.failures == self.failures:
            self.check_removal_reason(decided, entry, leader)
        del self.entries[entry.id]
        if not entry.learner:
            self.check_step(decided, leader, f"removing {entry.pod.name}")

    def check_removal_reason(self, decided: PendingDecision, entry: MemberEntry, leader: MemberEntry) -> None:
        """Check that a voter is removed only for a lost disk, a scale-down, or to make the count odd."""
        voters = len(self.voters())
        lost = entry.pod.instance is None or entry.pod.member_id != entry.id
        surplus = decided.desired_voters is not None and entry.pod.ordinal >= decided.desired_voters
        if not (lost or surplus or voters % 2 == 0):
            raise InvariantError(f"{entry.pod.name} is removed without need")
        if not lost and not surplus:
            if voters == 2:
                raise InvariantError("two voters became one without a scale-down")
            if len(self.entries) > voters or self.joining:
                raise InvariantError(f"{entry.pod.name} is removed while another member is joining")
        if surplus and not lost:
            higher = [
                e
                for e in self.voters()
                if e.pod.ordinal > entry.pod.ordinal and self.alive(e) and e is not leader
            ]
            if higher and self.alive(entry) and entry.pod.side == leader.pod.side:
                raise InvariantError(f"{entry.pod.name} is removed before {higher[0].pod.name}")

    def check_step(self, decided: PendingDecision, leader: MemberEntry, description: str) -> None:
        """Check that the cluster survives the change, and also a concurrent failure if it could before."""
        if decided.healthy < decided.voters // 2 + 1:
            raise InvariantError(f"{description} without a quorum")
        failed = self.failures - decided.failures
        spare = self.steady(leader.pod.side) - self.quorum()
        spare_before = decided.healthy - (decided.voters // 2 + 1)
        required_spare = 1 if spare_before >= 1 and decided.desired_voters != 1 else 0
        if spare + failed < required_spare:
            raise InvariantError(
                f"{description} took {decided.healthy}/{decided.voters} voters to {spare} spare ones"
            )

    def move(
        self, decided: PendingDecision, entry: MemberEntry, leader: MemberEntry, for_placement: bool
    ) -> None:
        """Transfer leadership to another voter. etcd refuses a transfer to an unreachable member."""
        if entry.learner or entry is leader:
            raise InvariantError("leadership goes to a learner, or to the leader")
        if decided.failures == self.failures and (not self.alive(entry) or entry.pod.side != leader.pod.side):
            raise InvariantError("leadership goes to an unreachable member")
        if for_placement:
            self.moves.append(self.now)
            if len(self.moves) > 3:
                raise InvariantError("leadership moved four times within an hour")
            if decided.desired_voters is not None and entry.pod.ordinal >= decided.desired_voters:
                raise InvariantError("leadership moved to a member that is about to be removed")
        if self.alive(entry) and entry.pod.side == leader.pod.side:
            entry.index = leader.index
            self.leader = entry.id
            self.term += 1

    def allow_restart(self, decided: PendingDecision, name: str, leader: MemberEntry) -> None:
        if self.restarting is not None:
            raise InvariantError("two members restart")
        if decided.failures == self.failures:
            self.check_stable(leader, "a member restarts")
        if name == leader.pod.name and len(self.healthy(leader.pod.side)) > 1:
            raise InvariantError("the leader restarts as the leader")
        self.restarting = name

    def defragment(self, decided: PendingDecision, entry: MemberEntry, leader: MemberEntry) -> None:
        """Defragment a member's database. The member is unavailable while this runs."""
        if entry.learner:
            raise InvariantError(f"{entry.pod.name} is defragmented, which etcd refuses to a learner")
        if decided.failures == self.failures and not self.no_space:
            self.check_stable(leader, "a member is defragmented")
        if entry is leader and len(self.voters()) > 1:
            raise InvariantError("the leader is defragmented as the leader")
        entry.pod.db_size = 1 << 20

    def check_stable(self, leader: MemberEntry, description: str) -> None:
        for entry in self.entries.values():
            if not self.alive(entry) or entry.pod.side != leader.pod.side:
                raise InvariantError(f"{description} while {entry.pod.name} is down")
        if self.restarting is not None:
            raise InvariantError(f"{description} while {self.restarting} restarts")
        if len(self.voters()) % 2 == 0 and len(self.voters()) > 2:
            raise InvariantError(f"{description} while the members change")


def wipe_disk(pod: Pod) -> None:
    pod.epoch = pod.mark = pod.cluster_id = None
    pod.instance, pod.has_data, pod.started, pod.etcd_up = None, False, False, False
    pod.member_id = pod.log_member_id = None

"""How a member starts: it founds the group, goes on, joins, waits, or gives up what it holds.

A disk gets a name of its own, its *instance*, before anything else is done with it. The grant to found a
group is given to one instance, and a learner is admitted for one instance; so a disk that was lost and came
back empty can claim neither.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from dwcp_runtime.consensus.decisions.peer_map import PeerAddress, ordinal_of
from dwcp_runtime.consensus.decisions.view import SharedState, Timings

BOOTSTRAP_ORDINAL: Final = 0
GRANT_UNREADABLE: Final = "the bootstrap grant cannot be read"


@dataclass(frozen=True, kw_only=True)
class DiskState:
    """What the agent writes down of a disk."""

    instance: str | None = None
    """None: nobody has named this disk yet."""
    started: bool = False
    """Whether an etcd was ever started on it as a member that joined. It is written down before the start."""
    epoch: int | None = None
    """Of the group that the data belongs to: see `Grant.epoch`."""
    mark: str | None = None
    """That group's: see `kinship`. None: no agent has written it down yet."""
    cluster_id: int | None = None
    member_id: int | None = None
    member_name: str | None = None
    """The member whose disk it is. None: an agent that doesn't write it down was the last one here."""
    runs: int = 0
    """Counts the starts and ends of etcd on this disk."""
    timings: Timings | None = None
    """With which etcd starts next."""
    voters: tuple[str, ...] = ()
    """Names of the group's voters when the member last saw them."""
    learners: tuple[str, ...] = ()
    """Names of its learners, likewise."""


@dataclass(frozen=True, kw_only=True)
class Disk(DiskState):
    """The same, with what etcd's own files say."""

    has_data: bool = False
    log_cluster_id: int | None = None
    """Like `cluster_id`, but by etcd's log itself, which people may have put there. None: it doesn't say."""
    log_member_id: int | None = None
    database_members: frozenset[int] = frozenset()
    """Ids of all members that etcd's database has ever known. Empty: it doesn't say."""
    log_runs: int | None = None
    """The same as it is written beside the log. It is behind if people have put back older data."""


class GrantState(StrEnum):
    ABSENT = "absent"
    """It was looked for and isn't there."""
    GIVEN = "given"
    UNKNOWN = "unknown"
    """It could not be read."""
    UNUSED = "unused"
    """Nobody has said where it is: such a member founds nothing, and only what its peers say fences it."""


@dataclass(frozen=True, kw_only=True)
class Grant:
    """The grant to found the group: given once, and it outlives pods and volumes."""

    state: GrantState
    holder: str | None = None
    """The instance that it was given to."""
    epoch: int = 1
    """Raised when the group is made anew out of what an outage left."""
    mark: str | None = None
    """Of the group that was founded with it: see `kinship`. None: an agent without marks has written it."""
    founded: bool = False
    """Whether the holder's group has had a leader: then nobody founds it a second time."""
    problem: str = ""


@dataclass(frozen=True, kw_only=True)
class ListedMember:
    """An entry of the group's member list."""

    id: int
    name: str
    """Empty for one that has never started."""
    peer_url: str


@dataclass(frozen=True, kw_only=True)
class Cluster(SharedState):
    """A group that answered a linearizable member list, so a quorum of it stands."""

    cluster_id: int
    members: tuple[ListedMember, ...]
    matches_peers: bool = True
    """Whether its members are where those of the own pattern are to be."""
    responder: PeerAddress | None = None
    """Who has answered for it."""

    @property
    def label(self) -> str:
        """What people call it: its mark, or its id as long as it has none."""
        return self.mark or f"{self.cluster_id:x}"

    def admitted_for(self, instance: str | None) -> ListedMember | None:
        """The member that was admitted for this disk."""
        matches = (member for member in self.members if self.admitted.get(member.id) == instance)
        return next(matches, None) if instance is not None else None


@dataclass(frozen=True, kw_only=True)
class DiscoveredClusters:
    """The groups that answer at the peers' addresses, by what they are to a member: see `kinship`."""

    own: Cluster | None = None
    unclear: Cluster | None = None
    """One that may be the own group."""
    others: tuple[Cluster, ...] = ()


@dataclass(frozen=True, kw_only=True)
class AssignDiskId:
    """Give the empty disk an instance, and have it on the disk before anything else is done."""


@dataclass(frozen=True, kw_only=True)
class TakeGrant:
    """Ask for the grant on behalf of this instance; whoever creates it has it."""

    instance: str


@dataclass(frozen=True, kw_only=True)
class StartNewCluster:
    """Start etcd as the only member of a new group, then record that the group is founded."""

    epoch: int
    mark: str


@dataclass(frozen=True, kw_only=True)
class Restart:
    """Start etcd with the data that it has."""

    record_grant: bool = False
    """The grant is gone, or doesn't say yet that its group lives: once there is a leader, write that."""


@dataclass(frozen=True, kw_only=True)
class RequestJoin:
    """Ask the group to admit this instance as a learner, and keep asking."""

    instance: str


@dataclass(frozen=True, kw_only=True)
class StartAdmitted:
    """Sync that this disk was started, then start etcd as the member that was added for it."""

    member_id: int


@dataclass(frozen=True, kw_only=True)
class SetAside:
    """Move the data away, so that it can't come back by itself, and begin with an empty, unnamed disk."""

    reason: str


@dataclass(frozen=True, kw_only=True)
class Wait:
    """Change nothing, and decide again later."""

    reason: str
    retired: bool = False
    """Whether it waits because the group wants fewer voters, and not because something is missing."""


StartAction = (
    AssignDiskId | TakeGrant | StartNewCluster | Restart | RequestJoin | StartAdmitted | SetAside | Wait
)


def decide_start(name: str, disk: Disk, grant: Grant, discovered: DiscoveredClusters) -> StartAction:
    """What the member `name` does next on its way up."""
    ordinal, cluster, unclear = ordinal_of(name), discovered.own, discovered.unclear
    if disk.has_data:
        foreign = foreign_data_reason(name, disk, cluster)
        return (
            _decide_with_foreign_data(foreign, cluster)
            if foreign
            else _decide_with_data(disk, grant, cluster, unclear)
        )
    if disk.instance is None:
        return AssignDiskId()
    if disk.started:
        return SetAside(reason="etcd has run on this disk before, but its data is missing")
    if cluster is not None:
        return _decide_join(cluster, name, ordinal, disk.instance, grant)
    return _decide_without_cluster(
        ordinal,
        disk.instance,
        grant,
        unclear or next((g for g in discovered.others if g.matches_peers), None),
    )


def foreign_data_reason(name: str, disk: Disk, cluster: Cluster | None = None) -> str | None:
    """Why the data is not what the member `name` had when its etcd ended, as a part of a sentence; None if
    nothing speaks against it. Such data was put there by people. Started, it would be a second group, another
    member twice, or a voter that has forgotten what it acknowledged.

    Names are compared by their ordinals: the members of a group may all be renamed.
    """
    recorded_ids, log_ids = (disk.member_id, disk.cluster_id), (disk.log_member_id, disk.log_cluster_id)
    if disk.instance is None or (disk.cluster_id is None and disk.epoch is None):
        return f"it belongs to {_describe_owner(*log_ids)} and was not created by an agent"
    if None not in (*recorded_ids, *log_ids) and recorded_ids != log_ids:
        return f"it belongs to {_describe_owner(*log_ids)}, but this disk last held {_describe_owner(*recorded_ids)}"
    if disk.database_members and disk.log_member_id and disk.log_member_id not in disk.database_members:
        return f"its database belongs to another cluster, which has no member {disk.log_member_id:x}"
    if disk.runs > (disk.log_runs or 0):
        return "it is older than the data that this disk last held, or it was recreated"
    listed = cluster.members if cluster is not None and cluster.cluster_id == disk.cluster_id else ()
    owners = (disk.member_name, *(member.name for member in listed if member.id == disk.member_id))
    other = next((owner for owner in owners if owner and ordinal_of(owner) != ordinal_of(name)), None)
    return f"it belongs to {other}" if other is not None else None


def _describe_owner(member_id: int | None, cluster_id: int | None) -> str:
    return f"member {member_id or 0:x} of cluster {cluster_id or 0:x}"


def _decide_with_foreign_data(reason: str, cluster: Cluster | None) -> StartAction:
    if cluster is not None:
        return SetAside(
            reason=f"this member's data was replaced: {reason}. The cluster has a quorum without it"
        )
    return Wait(
        reason=f"this member's data was replaced, so etcd will not start: {reason}. Start the other members: "
        "once they have a quorum, this member sets its data aside and joins them. If their data is "
        "lost, rebuild the cluster from this data with `dwcp-runtime consensus recover`, or from a "
        "snapshot with `dwcp-runtime consensus recover --snapshot FILE`"
    )


def _decide_with_data(
    disk: Disk, grant: Grant, cluster: Cluster | None, unclear: Cluster | None
) -> StartAction:
    epoch = disk.epoch or 1
    newest = max(
        grant.epoch if grant.state is GrantState.GIVEN else 0, cluster.epoch if cluster is not None else 0
    )
    if newest > epoch:
        return SetAside(
            reason=f"the data is from epoch {epoch}, but the cluster was recovered as epoch {newest}; a "
            "member of the old cluster must not vote again"
        )
    conflicting = cluster if cluster is not None and disk.cluster_id != cluster.cluster_id else unclear
    if conflicting is not None and disk.cluster_id is not None:
        return Wait(
            reason=f"the data belongs to cluster {disk.cluster_id:x}, but the peers belong to cluster "
            f"{conflicting.label}, and no recovery links the two. Move the data away manually if you do "
            "not need it, or stop those peers"
        )
    if cluster is not None and disk.cluster_id is not None:
        if disk.member_id is not None and all(m.id != disk.member_id for m in cluster.members):
            return SetAside(reason=f"member {disk.member_id:x} was removed from the cluster")
        return Restart(record_grant=_needs_recording(grant))
    if grant.state is GrantState.UNKNOWN:
        return Wait(
            reason=f"{grant.problem or GRANT_UNREADABLE}, and no peer responds, so the agent cannot tell whether "
            "the cluster was recovered without this data"
        )
    return Restart(record_grant=_needs_recording(grant))


def _needs_recording(grant: Grant) -> bool:
    return grant.state is GrantState.ABSENT or (grant.state is GrantState.GIVEN and not grant.founded)


def _decide_join(
    cluster: Cluster, name: str, ordinal: int | None, instance: str, grant: Grant
) -> StartAction:
    if (admitted := cluster.admitted_for(instance)) is not None:
        return StartAdmitted(member_id=admitted.id)
    if grant.state is GrantState.ABSENT and ordinal == BOOTSTRAP_ORDINAL:
        return Wait(
            reason=f"the bootstrap grant does not exist, and the peers belong to cluster {cluster.label}. If "
            "this member belongs to that cluster, its agents will write the grant within seconds; if "
            "they use a different grant or none, start this member with the same setting. To bootstrap "
            "a separate cluster, stop those peers"
        )
    if ordinal is not None and cluster.desired_voters is not None and ordinal >= cluster.desired_voters:
        return Wait(
            reason=f"retired: the desired number of voters is {cluster.desired_voters}, so only ordinals below "
            f"{cluster.desired_voters} can join; raise the number to admit {name}",
            retired=True,
        )
    return RequestJoin(instance=instance)


def _decide_without_cluster(
    ordinal: int | None, instance: str, grant: Grant, other_cluster: Cluster | None
) -> StartAction:
    """`there`: a group that is not known to be the own one, and whose members are in the own ones' places."""
    if other_cluster is not None:
        return Wait(
            reason=f"the peers belong to cluster {other_cluster.label}, and this member is not known to belong to it. "
            "To join it, pass that cluster's grant with --founding-grant; otherwise stop those peers"
        )
    if grant.state is GrantState.UNUSED:
        return Wait(reason="no peer responds, and bootstrapping a new cluster requires --founding-grant")
    if grant.state is GrantState.UNKNOWN:
        return Wait(reason=f"no peer responds, and {grant.problem or GRANT_UNREADABLE}")
    if grant.state is GrantState.ABSENT:
        if ordinal != BOOTSTRAP_ORDINAL:
            return Wait(
                reason=f"no peer responds, and only the member with ordinal {BOOTSTRAP_ORDINAL} can bootstrap "
                "a new cluster"
            )
        return TakeGrant(instance=instance)
    if grant.holder == instance and not grant.founded and ordinal == BOOTSTRAP_ORDINAL:
        return StartNewCluster(epoch=grant.epoch, mark=grant.mark or instance)
    return Wait(
        reason="no peer responds, and this disk is empty. The cluster was bootstrapped from another disk, so "
        "this member will not bootstrap a second one. Bring the other members back, or follow the "
        "runbook"
    )

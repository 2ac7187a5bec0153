"""Derive health, readiness and Kubernetes-style conditions from an agent's status. No I/O."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from dwcp_runtime.consensus.etcd.formats import messages
from dwcp_runtime.consensus_client.status import ClusterStatus, Condition, ConditionStatus, Phase, Role

RUNBOOK_QUORUM: Final = "docs/runbooks/novacron-consensus-quorum-lost.md"
RUNBOOK_MEMBER: Final = "docs/runbooks/etcd.md#novacronconsensusmemberaway"

QUORUM: Final = "QuorumHeld"
TOLERANCE: Final = "ToleratesFailure"
SERVING: Final = "Serving"
WRITES: Final = "TakesWrites"

_ALARMS: Final = (
    (
        messages.CORRUPT_ALARM,
        "StoreDamaged",
        "one member's database is inconsistent with the others, and all writes are rejected until it is "
        "replaced; the leader's /status names the member and the steps",
    ),
    (
        messages.NO_SPACE_ALARM,
        "StoreFull",
        "the etcd database is full: puts are rejected until keys are deleted; reads and deletions still work",
    ),
)


def conditions(status: ClusterStatus) -> tuple[Condition, ...]:
    """Return the conditions derived from the status fields, followed by those that the agent has set."""
    quorum_state = quorum_condition(status)
    reported = status.conditions
    if quorum_state.status is ConditionStatus.FALSE:
        writes_rejected = Condition(
            WRITES, ConditionStatus.FALSE, quorum_state.reason, "all writes are rejected without a quorum"
        )
        reported = tuple(writes_rejected if each.type == WRITES else each for each in reported)
    return (quorum_state, _tolerance_condition(status), _serving_condition(status), *reported)


def quorum_condition(status: ClusterStatus) -> Condition:
    """Return whether a majority of the voters follows a leader, as seen by this member."""
    quorum = status.quorum
    if status.phase is Phase.RUNNING and status.role is Role.LEARNER and quorum is None:
        message = (
            "this member is a learner, and no voter's agent reports a cluster with a quorum that includes it"
        )
        return Condition(QUORUM, ConditionStatus.UNKNOWN, "NotTold", message)
    # An etcd that was started without a quorum does not respond, so it never leaves this phase.
    lost = status.phase is Phase.STARTING and quorum is not None and not quorum.held
    if quorum is None or not (lost or status.phase is Phase.RUNNING):
        return Condition(QUORUM, ConditionStatus.UNKNOWN, "NotAMember", _phase_message(status))
    counts = f"{quorum.healthy} of {quorum.voters} voters are reachable, {quorum.size} required"
    if quorum.held:
        return Condition(QUORUM, ConditionStatus.TRUE, "MajorityAnswers", counts)
    if leader_unresponsive(status):
        message = (
            f"the leader {status.leader} does not respond to this member: one of them cannot reach the "
            "other's peer port (2380 by default). This member cannot serve reads or writes; other members "
            "are not affected"
        )
        return Condition(QUORUM, ConditionStatus.FALSE, "LeaderDoesNotAnswer", message)
    if quorum.healthy >= quorum.size:
        # A voter counts as reachable if its client port responds, but votes use the peer port.
        reason = "NoLeader"
        message = (
            f"there is no quorum: {quorum.healthy} of {quorum.voters} voters respond to status requests, but "
            "they have not elected a leader. If this lasts longer than a few election timeouts, check that "
            "they can reach each other's peer port (2380 by default)"
        )
    else:
        reason, message = "MajorityLost", f"{counts}: {_unreachable_message(status)}"
    message += ". All writes are rejected, but the data is safe: do not delete volumes"
    return Condition(QUORUM, ConditionStatus.FALSE, reason, message, RUNBOOK_QUORUM)


def leader_unresponsive(status: ClusterStatus) -> bool:
    """Return whether the member follows a leader that has a majority but does not respond to it."""
    quorum = status.quorum
    if status.role is not Role.FOLLOWER or quorum is None or status.leader is None:
        return False
    return not quorum.held and quorum.healthy >= quorum.size


def is_healthy(status: ClusterStatus) -> bool:
    """Return whether the member, voter or learner, is in a cluster that has a quorum."""
    return quorum_condition(status).status is ConditionStatus.TRUE and status.role is not Role.NONE


def is_ready(status: ClusterStatus) -> bool:
    """Return whether clients should use this member. A learner cannot serve linearizable reads."""
    return is_healthy(status) and status.role is not Role.LEARNER


def blocking_condition(status: ClusterStatus) -> Condition | None:
    """Return the condition that prevents this member from serving keys, or None."""
    quorum_state = quorum_condition(status)
    if quorum_state.status is not ConditionStatus.TRUE:
        return quorum_state
    serving = _serving_condition(status)
    return None if serving.status is ConditionStatus.TRUE else serving


def writes_condition(errors: tuple[str, ...]) -> Condition:
    """Return whether writes are accepted, given the alarms among the `errors` in etcd's status.

    Reads still work during an alarm, so the member stays ready.
    """
    text = " ".join(errors)
    for alarm, reason, message in _ALARMS:
        if alarm in text:
            return Condition(WRITES, ConditionStatus.FALSE, reason, message)
    return Condition(WRITES, ConditionStatus.TRUE, "NoAlarm", "etcd has no active alarms")


def _tolerance_condition(status: ClusterStatus) -> Condition:
    quorum = status.quorum
    if quorum is None or not quorum.held:
        return Condition(TOLERANCE, ConditionStatus.UNKNOWN, "NoQuorum", "the cluster has no quorum")
    spare = quorum.healthy - quorum.size
    if spare >= 1:
        message = (
            f"the cluster tolerates {spare} more voter failures"
            if spare > 1
            else "the cluster tolerates one more voter failure"
        )
        return Condition(TOLERANCE, ConditionStatus.TRUE, "Spare", message)
    if quorum.voters == quorum.healthy:
        message = f"the cluster has too few voters ({quorum.voters}) to tolerate a failure"
        return Condition(TOLERANCE, ConditionStatus.FALSE, "TooFewVoters", message)
    message = f"the cluster cannot tolerate another voter failure: {_unreachable_message(status)}"
    return Condition(TOLERANCE, ConditionStatus.FALSE, "VotersAway", message, RUNBOOK_MEMBER)


def _serving_condition(status: ClusterStatus) -> Condition:
    if is_ready(status):
        return Condition(SERVING, ConditionStatus.TRUE, "Member", "the member is serving reads and writes")
    if status.phase is not Phase.RUNNING:
        reason, message = status.phase.value.capitalize(), _phase_message(status)
    elif status.role is Role.LEARNER:
        reason = "Learner"
        message = "this member is a learner and does not serve reads or writes yet; use another member"
    else:
        reason, message = "NoQuorum", "reads and writes need a quorum"
    return Condition(SERVING, ConditionStatus.FALSE, reason, message)


def _phase_message(status: ClusterStatus) -> str:
    reasons = "; ".join(status.waiting_for)
    return f"the member is {status.phase.value}" + (f": {reasons}" if reasons else "")


def _unreachable_message(status: ClusterStatus) -> str:
    unreachable = [
        each.name or f"{each.id:x}" for each in status.members if not each.learner and not each.reachable
    ]
    return (
        f"{', '.join(unreachable)} cannot be reached"
        if unreachable
        else "the other members cannot be reached"
    )


def foreign_cluster_conditions(foreign_addresses: Iterable[str]) -> Iterator[Condition]:
    """Yield a condition if members of other clusters are at this cluster's peer addresses."""
    if addresses := ", ".join(foreign_addresses):
        message = f"ignoring members of another cluster at these peer addresses: {addresses}"
        yield Condition("AddressesAreOwn", ConditionStatus.FALSE, "AnotherGroup", message)


RUNBOOK_MEMORY: Final = "docs/runbooks/pods.md#novacronoutofmemory"
RUNBOOK_SNAPSHOT: Final = "docs/runbooks/etcd.md#novacronconsensussnapshotlate"


def maintenance_conditions(*, kills: int, snapshot_problem: str) -> Iterator[Condition]:
    """Yield conditions for OOM kills and failed snapshots.

    Args:
        kills: The number of processes that were OOM-killed since the container started.
        snapshot_problem: Why a snapshot cannot be taken, or empty if no problem is known.
    """
    if kills:
        message = (
            f"the kernel OOM-killed {kills} of this member's processes; raise consensus.resources in the "
            "fleet file"
        )
        yield Condition("EnoughMemory", ConditionStatus.FALSE, "Killed", message, RUNBOOK_MEMORY)
    if snapshot_problem:
        message = f"the scheduled snapshot failed: {snapshot_problem}"
        yield Condition("SnapshotTaken", ConditionStatus.FALSE, "Failed", message, RUNBOOK_SNAPSHOT)

"""Perform a decided action through the local etcd member. Any action may be interrupted.

The leader's agent first checks that its decision is still valid, because an observation takes seconds when
members are slow, and etcd forwards a former leader's requests to the new leader. If the term or the
membership has changed, the action is dropped and the next reconciliation decides again.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final

from dwcp_runtime.consensus.decisions.view import (
    Action,
    AddLearner,
    AllowRestart,
    ClearRestart,
    Compact,
    Defragment,
    DisarmNoSpace,
    Member,
    MoveLeader,
    Promote,
    Remove,
    SetDesiredTimings,
    TakeSnapshot,
    View,
)
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import CompactedError, EtcdError
from dwcp_runtime.consensus.etcd.formats import cluster_keys
from dwcp_runtime.consensus.etcd.formats.messages import (
    EtcdStatus,
    MemberEntry,
    compare_revision,
    compare_value,
    delete_op,
    put_op,
)
from dwcp_runtime.process import logs

MOVE_WINDOW_SECONDS: Final = 3600
"""How long a leadership transfer counts toward the hourly limit. This is the TTL of its key's lease."""


async def execute(
    action: Action,
    local: EtcdClient,
    *,
    member: Callable[[int], EtcdClient | None],
    snapshot: Callable[[], Awaitable[object]],
) -> None:
    """Perform one action.

    Args:
        action: The action to perform.
        local: The client of the local member.
        member: Returns the client of another member, given its ID.
        snapshot: Starts a snapshot of the local member.

    Raises:
        EtcdError: A request failed.
    """
    match action:
        case AddLearner(peer_url=peer_url, instance=instance):
            added = await local.add_learner(peer_url)
            await local.put(cluster_keys.admitted_key(added.id), instance.encode())
        case Promote(id=learner):
            await local.promote(learner)
        case Remove(id=removed_id):
            await local.remove(removed_id)
            await local.delete(cluster_keys.admitted_key(removed_id))
        case MoveLeader(to=to, for_placement=counted):
            if counted:
                # Count the transfer first, because this member is not the leader afterward. Failed transfers
                # count too.
                lease = (await local.grant_lease(MOVE_WINDOW_SECONDS)).id
                await local.put(cluster_keys.MOVES + f"{lease:x}".encode(), b"", lease=lease)
            await local.move_leader(to)
        case SetDesiredTimings(timings=timings, generation=generation):
            await local.put(cluster_keys.TIMINGS, cluster_keys.timings_value(timings, generation))
        case AllowRestart(name=name):
            # A former leader's delayed request must not take the turn of a member that is restarting.
            is_free = [compare_revision(cluster_keys.RESTARTING, 0)]
            await local.txn(is_free, [put_op(cluster_keys.RESTARTING, name.encode())])
        case ClearRestart(name=name):
            compare = [compare_value(cluster_keys.RESTARTING, name.encode())]
            await local.txn(compare, [delete_op(cluster_keys.RESTARTING)])
        case TakeSnapshot():
            await snapshot()
        case Compact(revision=revision):
            # etcd's periodic compaction may have passed this revision in the meantime.
            with suppress(CompactedError):
                await local.compact(revision)
        case Defragment(id=fragmented_id):
            etcd = member(fragmented_id)
            if etcd is not None:
                await etcd.defragment()
        case DisarmNoSpace(id=alarmed_id):
            await local.disarm(alarmed_id, "NOSPACE")


CHECK_TIMEOUT_SECONDS: Final = 1.5
"""The timeout for each of the two requests in `check_view`. If either times out, the action is not
performed.
"""


async def check_view(view: View, etcd: EtcdClient) -> str | None:
    """Query a quorum and the local member, and return why `view` is stale, or None if it is current.

    Raises:
        EtcdError: A request failed.
    """
    entries = await etcd.members(linearizable=True, timeout=CHECK_TIMEOUT_SECONDS)
    # Get the status last, because leadership may have changed during the quorum read.
    status = await etcd.status(timeout=CHECK_TIMEOUT_SECONDS)
    return stale_reason(view, status, entries)


def stale_reason(view: View, status: EtcdStatus, entries: tuple[MemberEntry, ...]) -> str | None:
    """Return the change since `view` that invalidates a leader's decision, or None if there is none."""
    if status.term != view.term:
        return f"the Raft term changed from {view.term} to {status.term}"
    if status.leader != status.member_id:
        return "this member is no longer the leader"
    if {(entry.id, entry.learner) for entry in entries} != {(m.id, m.learner) for m in view.members}:
        return "the membership has changed"
    return None


TRANSFER_TIMEOUT_SECONDS: Final = 5.0
"""How long to wait for a leadership transfer before stopping etcd anyway."""

_log = logs.logger("consensus")


def successor(view: View | None) -> Member | None:
    """Return the other reachable voter with the newest log.

    The result is None if there is none, or if this member is not the leader.
    """
    if view is None or not view.leading:
        return None
    others = [m for m in view.voters if m.id != view.me and m.reachable]
    return max(others, key=lambda member: member.raft_index or 0, default=None)


async def transfer_leadership(view: View | None, etcd: EtcdClient) -> None:
    """Transfer leadership away from the local member.

    If that fails, the other members will hold an election.
    """
    new_leader = successor(view)
    if new_leader is None:
        return
    try:
        async with asyncio.timeout(TRANSFER_TIMEOUT_SECONDS):
            await etcd.move_leader(new_leader.id)
        logs.event(_log, "leadership-transferred", to=new_leader.name)
    except (EtcdError, TimeoutError) as error:
        logs.event(_log, "leadership-transfer-failed", level=logging.WARNING, error=str(error))

"""Carries out what the leader's agent has decided, through its own member. Each action may be cut short.

Before an action it is checked that the decision still holds. An observation takes seconds when members are
slow, and etcd forwards the requests of a former leader to the new one. So an action is dropped if the term or
the members have changed since, and the next reconciliation decides anew.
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
    SetWantedTimings,
    TakeSnapshot,
    View,
)
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import CompactedError, EtcdError
from dwcp_runtime.consensus.etcd.formats import cluster_keys
from dwcp_runtime.consensus.etcd.formats.messages import (
    EtcdStatus,
    MemberEntry,
    compare_value,
    delete_op,
    put_op,
)
from dwcp_runtime.process import logs

MOVE_WINDOW_SECONDS: Final = 3600
"""How long a move of leadership counts among the last ones: the lease of its key."""


async def execute(
    action: Action,
    local: EtcdClient,
    *,
    member: Callable[[int], EtcdClient | None],
    snapshot: Callable[[], Awaitable[object]],
) -> None:
    """`own` is the leader; `member` gives the client of another member by its id. Raises EtcdError."""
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
                # Counted before the move, after which this member doesn't lead. A failed move counts, too.
                lease = (await local.grant_lease(MOVE_WINDOW_SECONDS)).id
                await local.put(cluster_keys.MOVES + f"{lease:x}".encode(), b"", lease=lease)
            await local.move_leader(to)
        case SetWantedTimings(timings=timings, generation=generation):
            await local.put(cluster_keys.TIMINGS, cluster_keys.timings_value(timings, generation))
        case AllowRestart(name=name):
            await local.txn([], [put_op(cluster_keys.RESTARTING, name.encode())])
        case ClearRestart(name=name):
            compare = [compare_value(cluster_keys.RESTARTING, name.encode())]
            await local.txn(compare, [delete_op(cluster_keys.RESTARTING)])
        case TakeSnapshot():
            await snapshot()
        case Compact(revision=revision):
            # etcd may have done it meanwhile, by its clock.
            with suppress(CompactedError):
                await local.compact(revision)
        case Defragment(id=fragmented_id):
            etcd = member(fragmented_id)
            if etcd is not None:
                await etcd.defragment()
        case DisarmNoSpace(id=alarmed_id):
            await local.disarm(alarmed_id, "NOSPACE")


CHECK_TIMEOUT_SECONDS: Final = 1.5
"""How long each of the check's two requests may take. Without an answer the action is not carried out."""


async def check_view(view: View, etcd: EtcdClient) -> str | None:
    """Asks the own member and a quorum why `view` is out of date; None if it isn't. Raises EtcdError."""
    entries = await etcd.members(linearizable=True, timeout=CHECK_TIMEOUT_SECONDS)
    # Asked last: leadership may have changed while the quorum was asked.
    status = await etcd.status(timeout=CHECK_TIMEOUT_SECONDS)
    return stale_reason(view, status, entries)


def stale_reason(view: View, status: EtcdStatus, entries: tuple[MemberEntry, ...]) -> str | None:
    """What has changed since `view` and matters for a leader's decision; None if nothing has."""
    if status.term != view.term:
        return f"the Raft term changed from {view.term} to {status.term}"
    if status.leader != status.member_id:
        return "this member is no longer the leader"
    if {(entry.id, entry.learner) for entry in entries} != {(m.id, m.learner) for m in view.members}:
        return "the membership has changed"
    return None


TRANSFER_TIMEOUT_SECONDS: Final = 5.0
"""How long leadership may take to go to another member before etcd is stopped anyway."""

_log = logs.logger("consensus")


def successor(view: View | None) -> Member | None:
    """The next leader: of the other voters that answer, the one with the newest log. None if there is none,
    or if the own member doesn't lead."""
    if view is None or not view.leading:
        return None
    others = [m for m in view.voters if m.id != view.me and m.reachable]
    return max(others, key=lambda member: member.raft_index or 0, default=None)


async def transfer_leadership(view: View | None, etcd: EtcdClient) -> None:
    """Hand leadership over through the own member. If that fails, the others elect a leader."""
    new_leader = successor(view)
    if new_leader is None:
        return
    try:
        async with asyncio.timeout(TRANSFER_TIMEOUT_SECONDS):
            await etcd.move_leader(new_leader.id)
        logs.event(_log, "leadership-transferred", log=new_leader.name)
    except (EtcdError, TimeoutError) as error:
        logs.event(_log, "leadership-transfer-failed", level=logging.WARNING, error=str(error))

"""What stores need from time to time: a snapshot, their unused pages given back, an alarm ended.

What keys were is kept for an hour: each member is started with `--auto-compaction-retention`. Where that
would fill the store, it is kept for minutes.

A learner's store is left as it is. etcd refuses to defragment it (isRPCSupportedForLearner in
server/etcdserver/api/v3rpc/util.go), and no write is refused for its size: only the member that a client
writes to compares its store with the quota, and a learner takes no writes. Once it votes it counts like any
other.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from dwcp_runtime.consensus.decisions.quorum import QuorumHealth, next_leader, unhealthy_members
from dwcp_runtime.consensus.decisions.view import (
    Action,
    Compact,
    Decision,
    Defragment,
    DisarmNoSpace,
    Member,
    Memory,
    MoveLeader,
    TakeSnapshot,
    View,
)

SNAPSHOT_INTERVAL_SECONDS: Final = 3600.0
"""The age at which the last snapshot is followed by another one."""

SNAPSHOT_RETRY_SECONDS: Final = 300.0
"""Between two attempts, when the first one failed."""

MIN_DEFRAGMENT_BYTES: Final = 64 << 20
"""A smaller store is not defragmented: its member would answer nothing meanwhile, for little space."""

DEFRAGMENT_IN_USE_SHARE: Final = 0.5
"""A store is defragmented when at most this share of it is in use: its size is then at least halved."""

FILLING_SHARE: Final = 0.6
"""From this share of the quota on, space counts more than history, and than an answer that comes late."""

FILLING_IN_USE_SHARE: Final = 0.8
"""`DEFRAGMENT_IN_USE_SHARE` of a store that is filling."""

FILLING_RETENTION_SECONDS: Final = 300.0
"""How long a filling store keeps what keys were: a watch that breaks goes on within that time."""

FULL_RETENTION_SECONDS: Final = 60.0
"""The same where it is all but full."""

DEFRAGMENT_RETRY_SECONDS: Final = 3600.0
"""Between two attempts at the same store."""

NO_SPACE_IN_USE_SHARE: Final = 0.9
"""The same share while NOSPACE is raised. Every write is refused then, so a tenth of the store is enough."""

NO_SPACE_RETRY_SECONDS: Final = 60.0
"""Between two attempts at the same store meanwhile. It may be full for the second time within an hour."""

DISARM_SHARE: Final = 0.8
"""The alarm is ended when each store is below this share of the quota. With more it would soon come again."""

MEMBER_GONE_AFTER_SECONDS: Final = 60.0
"""A member that has been away for so long doesn't keep the alarm raised. Its disk may be lost, and a new disk
can't ask to join while every write is refused. A member that comes back full raises the alarm again."""


def snapshot(view: View, memory: Memory) -> Decision:
    """A snapshot of the agent's own member, whenever the last one is an hour old."""
    key = ("snapshot", view.me)
    if view.snapshot_age is not None and view.snapshot_age < SNAPSHOT_INTERVAL_SECONDS:
        return Decision(memory=memory)
    if _tried_within(view, memory, key, SNAPSHOT_RETRY_SECONDS):
        return Decision(memory=memory, reasons=("the last snapshot failed and will be retried",))
    return _attempt(view, memory, TakeSnapshot(), key)


def report_corruption(view: View, memory: Memory) -> Decision:
    """Says whose store differs from the others'. People decide whether its disk is given up, and end the
    alarm themselves: while it is raised etcd refuses the write by which a new disk asks to join."""
    names = [m.label for m in view.members if "CORRUPT" in m.alarms]
    if not names:
        return Decision(memory=memory)
    reason = (
        f"writes are rejected: the database of {', '.join(names)} is inconsistent with the other members. "
        "Stop its pod, empty its volume, run `etcdctl alarm disarm` on another member, then start the pod "
        "so that it rejoins"
    )
    return Decision(memory=memory, reasons=(reason,))


def compact_history(view: View, memory: Memory) -> Decision:
    """In a store that is filling, forget what keys were some minutes ago. Else an hour of large writes, long
    deleted, would fill it."""
    memory = _record_revision(view, memory)
    in_use = max((m.db_in_use or 0 for m in view.voters), default=0)
    if not view.quota or in_use < FILLING_SHARE * view.quota:
        return Decision(memory=memory)
    is_full = in_use > DISARM_SHARE * view.quota or any("NOSPACE" in m.alarms for m in view.members)
    seconds = FULL_RETENTION_SECONDS if is_full else FILLING_RETENTION_SECONDS
    old = [revision for at, revision in memory.revisions if view.now - at >= seconds]
    key = ("compact", view.me)
    if not old or _tried_within(view, memory, key, seconds):
        return Decision(memory=memory)
    return _attempt(view, memory, Compact(revision=old[-1]), key)


def _record_revision(view: View, memory: Memory) -> Memory:
    """Once within `FULL_RETENTION_SECONDS`, for as long as it can be needed."""
    recorded = memory.revisions
    if recorded and view.now - recorded[-1][0] < FULL_RETENTION_SECONDS:
        return memory
    retained = [
        each for each in recorded if view.now - each[0] <= FILLING_RETENTION_SECONDS + FULL_RETENTION_SECONDS
    ]
    return replace(memory, revisions=(*retained, (view.now, view.revision)))


def resolve_no_space(view: View, memory: Memory) -> Decision:
    """What ends NOSPACE, once each voter's store is small enough. It doesn't wait for a membership change:
    that may be waiting for a write itself."""
    alarmed = [m for m in view.members if "NOSPACE" in m.alarms]
    ids = (*(m.id for m in alarmed), *view.removed_without_space)
    if not ids:
        return Decision(memory=memory)
    large = [m for m in view.voters if _share(m.db_size, view.quota) > DISARM_SHARE and not _is_gone(view, m)]
    if not large:
        return Decision(memory=memory, action=DisarmNoSpace(id=ids[0]))
    names = ", ".join(m.label for m in alarmed or large)
    full = Decision(
        memory=memory,
        reasons=(f"writes are rejected: the database of {names} is full; delete keys or raise the quota",),
    )
    mostly_unused = [
        m for m in large if m.reachable and _share(m.db_in_use, m.db_size) <= NO_SPACE_IN_USE_SHARE
    ]
    voter_may_return = any(not m.reachable and not _is_gone(view, m) for m in view.voters)
    if voter_may_return and QuorumHealth.from_voters(view.voters).tolerance < 1:
        # The group would stand still meanwhile. For a member that is gone, see GONE_SECONDS, nobody waits.
        return full
    return _defragment_next(view, memory, mostly_unused, NO_SPACE_RETRY_SECONDS) or full


def defragment(view: View, memory: Memory, *, in_progress: bool) -> Decision:
    """The next member whose store is mostly unused: one at a time, the leader last and only as a follower."""
    mostly_unused = [
        m
        for m in view.voters
        if (m.db_size or 0) >= MIN_DEFRAGMENT_BYTES
        and _share(m.db_in_use, m.db_size)
        <= (FILLING_IN_USE_SHARE if _is_filling(view, m) else DEFRAGMENT_IN_USE_SHARE)
    ]
    if not mostly_unused:
        return Decision(memory=memory)
    if in_progress or view.restarting is not None or unhealthy_members(view):
        names = ", ".join(m.label for m in mostly_unused)
        return Decision(
            memory=memory,
            reasons=(
                f"defragmentation of {names} is postponed until all members are healthy and the membership "
                "is stable",
            ),
        )
    is_filling = any(_is_filling(view, m) for m in mostly_unused)
    retry_seconds = FILLING_RETENTION_SECONDS if is_filling else DEFRAGMENT_RETRY_SECONDS
    return _defragment_next(view, memory, mostly_unused, retry_seconds) or Decision(memory=memory)


def _defragment_next(
    view: View, memory: Memory, mostly_unused: list[Member], retry_seconds: float
) -> Decision | None:
    """`pause`: seconds between two attempts at the same store."""
    due = [m for m in mostly_unused if not _tried_within(view, memory, ("defragment", m.id), retry_seconds)]
    if not due:
        return None
    chosen = min(due, key=lambda m: (m.id == view.leader, -m.rank))
    if chosen.id == view.leader and (successor := next_leader(view, chosen)) is not None:
        reason = f"the leader {chosen.label} is the last member to be defragmented"
        return Decision(memory=memory, action=MoveLeader(to=successor.id, why=reason))
    return _attempt(view, memory, Defragment(id=chosen.id), ("defragment", chosen.id))


def _attempt(view: View, memory: Memory, action: Action, key: tuple[str, int]) -> Decision:
    """`key`: under which the time of the attempt is remembered."""
    return Decision(action=action, memory=replace(memory, tried={**memory.tried, key: view.now}))


def _is_filling(view: View, member: Member) -> bool:
    return bool(view.quota) and (member.db_size or 0) >= FILLING_SHARE * (view.quota or 0)


def _is_gone(view: View, member: Member) -> bool:
    return (
        member.unreachable_since is not None
        and view.now - member.unreachable_since >= MEMBER_GONE_AFTER_SECONDS
    )


def _tried_within(view: View, memory: Memory, key: tuple[str, int], seconds: float) -> bool:
    at = memory.tried.get(key)
    return at is not None and view.now - at < seconds


def _share(part: int | None, whole: int | None) -> float:
    return 1.0 if part is None or not whole else part / whole

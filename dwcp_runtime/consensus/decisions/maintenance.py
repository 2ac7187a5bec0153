"""Decide on etcd database maintenance: snapshots, compaction, defragmentation and clearing alarms.

Every member keeps an hour of key history through `--auto-compaction-retention`. If that would fill the
database, the leader compacts the history to a few minutes.

A learner's database is left alone. etcd refuses to defragment it (isRPCSupportedForLearner in
server/etcdserver/api/v3rpc/util.go), and its size never causes a write to be rejected: only the member that
receives a write checks the quota, and a learner accepts no writes. After promotion, it is treated like any
other voter.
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
"""A new snapshot is due when the last one reaches this age."""

SNAPSHOT_RETRY_SECONDS: Final = 300.0
"""Delay before a failed snapshot is retried."""

MIN_DEFRAGMENT_BYTES: Final = 64 << 20
"""Smaller databases are not defragmented, because the member would be unresponsive for little gain."""

DEFRAGMENT_IN_USE_SHARE: Final = 0.5
"""A database is defragmented when at most this fraction is in use, which at least halves its size."""

FILLING_SHARE: Final = 0.6
"""Above this fraction of the quota, a database is *filling*: space takes priority over history and
latency.
"""

FILLING_IN_USE_SHARE: Final = 0.8
"""Replaces `DEFRAGMENT_IN_USE_SHARE` for a database that is filling."""

FILLING_RETENTION_SECONDS: Final = 300.0
"""How long a filling database keeps key history. An interrupted watch can resume within this time."""

FULL_RETENTION_SECONDS: Final = 60.0
"""How long a nearly full database keeps key history."""

DEFRAGMENT_RETRY_SECONDS: Final = 3600.0
"""Minimum delay between two attempts to defragment the same database."""

NO_SPACE_IN_USE_SHARE: Final = 0.9
"""Replaces `DEFRAGMENT_IN_USE_SHARE` during NOSPACE. All writes are rejected, so a 10% gain is worthwhile."""

NO_SPACE_RETRY_SECONDS: Final = 60.0
"""Replaces `DEFRAGMENT_RETRY_SECONDS` during NOSPACE, because a database can fill up twice within an hour."""

DISARM_SHARE: Final = 0.8
"""NOSPACE is cleared when every database is below this fraction of the quota. Otherwise it would soon
recur.
"""

MEMBER_GONE_AFTER_SECONDS: Final = 60.0
"""A member that has been unreachable for this long does not keep NOSPACE raised.

Its disk may be lost, and a new disk cannot request to join while all writes are rejected. A member that
returns with a full database raises the alarm again.
"""


def snapshot(view: View, memory: Memory) -> Decision:
    """Take a snapshot of the local member if there is none or the last one is an hour old."""
    key = ("snapshot", view.me)
    if view.snapshot_age is not None and view.snapshot_age < SNAPSHOT_INTERVAL_SECONDS:
        return Decision(memory=memory)
    if _tried_within(view, memory, key, SNAPSHOT_RETRY_SECONDS):
        return Decision(memory=memory, reasons=("the last snapshot failed and will be retried",))
    return _attempt(view, memory, TakeSnapshot(), key)


def report_corruption(view: View, memory: Memory) -> Decision:
    """Report members that have a CORRUPT alarm.

    An administrator must decide whether to discard the disk, and must clear the alarm. While it is raised,
    etcd rejects the write with which a new disk requests to join.
    """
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
    """Compact a filling database to a few minutes of history.

    Otherwise an hour of large writes could fill it, even though the keys were deleted long ago.
    """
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
    """Sample the revision once per `FULL_RETENTION_SECONDS`, and drop samples that are no longer needed."""
    recorded = memory.revisions
    if recorded and view.now - recorded[-1][0] < FULL_RETENTION_SECONDS:
        return memory
    retained = [
        each for each in recorded if view.now - each[0] <= FILLING_RETENTION_SECONDS + FULL_RETENTION_SECONDS
    ]
    return replace(memory, revisions=(*retained, (view.now, view.revision)))


def resolve_no_space(view: View, memory: Memory) -> Decision:
    """Defragment until every voter's database is small enough, then clear the NOSPACE alarm.

    This does not wait for a membership change, which may itself be waiting for a write.
    """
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
        # Defragmenting now would stall the cluster. Do not wait for a member that is gone, though: see
        # MEMBER_GONE_AFTER_SECONDS.
        return full
    return _defragment_next(view, memory, mostly_unused, NO_SPACE_RETRY_SECONDS) or full


def defragment(view: View, memory: Memory, *, in_progress: bool) -> Decision:
    """Defragment the next mostly unused database. The leader goes last, after transferring leadership."""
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
    """Choose the next database to defragment, skipping any attempted within `retry_seconds`."""
    due = [m for m in mostly_unused if not _tried_within(view, memory, ("defragment", m.id), retry_seconds)]
    if not due:
        return None
    chosen = min(due, key=lambda m: (m.id == view.leader, -m.rank))
    if chosen.id == view.leader and (successor := next_leader(view, chosen)) is not None:
        reason = f"the leader {chosen.label} is the last member to be defragmented"
        return Decision(memory=memory, action=MoveLeader(to=successor.id, why=reason))
    return _attempt(view, memory, Defragment(id=chosen.id), ("defragment", chosen.id))


def _attempt(view: View, memory: Memory, action: Action, key: tuple[str, int]) -> Decision:
    """Return a decision for `action`, and remember the time of the attempt under `key`."""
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

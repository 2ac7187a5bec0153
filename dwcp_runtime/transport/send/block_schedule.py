"""Track which blocks are waiting, in flight and durable, and choose the next one to send. No I/O.

A block is *pending* until it is *taken* for encoding. It is *sent* from the moment a stream starts to send it
until the receiver has it on disk, and then it is *durable*. When a stream dies, the blocks that it sent may
or may not have arrived. These blocks are *doubtful*: they are resent only if the receiver does not
acknowledge them within a grace period, so an interruption costs only the bytes that were actually lost.

Streams take and update blocks from their own threads, so every update holds a lock.
"""

from __future__ import annotations

import heapq
import re
import threading
from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable
from functools import wraps
from typing import Concatenate, Final

from dwcp_runtime.transport.wire.runs import Run

_PENDING, _TAKEN, _SENT, _DURABLE = range(4)
_PENDING_RUN: Final = re.compile(b"\0+")
_UNSENT_RUN: Final = re.compile(b"\0+")
_NOT_DURABLE_RUN: Final = re.compile(b"[^\3]+")

_ALL_PENDING: Final = bytes(_DURABLE if state == _DURABLE else _PENDING for state in range(256))
"""A table for `translate` that makes every block pending unless it is durable."""

_ONCE: Final = 1
"""Marks a block that `duplicate` made pending and that has been resent since. A block is duplicated only
once.
"""

_LATE: Final = 2
"""Marks a block that `duplicate` made pending and that has not been resent yet."""

_NOT_LATE: Final = bytes(_ONCE if mark == _LATE else mark for mark in range(256))
"""A table for `translate` that turns `_LATE` into `_ONCE`."""


ACK_GRACE_SECONDS: Final = 1.0
"""Time that the receiver has to acknowledge the blocks that a lost stream had sent."""


def _synchronized[**Params, Result](
    method: Callable[Concatenate[BlockSchedule, Params], Result],
) -> Callable[Concatenate[BlockSchedule, Params], Result]:
    """Decorate a method so that it holds the schedule's lock."""

    @wraps(method)
    def locked(self: BlockSchedule, /, *args: Params.args, **kwargs: Params.kwargs) -> Result:
        with self._lock:
            return method(self, *args, **kwargs)

    return locked


class BlockSchedule:
    """The state of `count` blocks.

    It uses three bytes per block, plus one record per block in flight. A run that was sent in one frame needs
    only one record.
    """

    def __init__(self, count: int) -> None:
        self.count = count
        self.growing = False
        """Whether more blocks will be added. While this is set, the schedule is always `pending` and never
        `done`.
        """
        self.durable_count = 0
        self.resent = 0
        self.duplicated = 0
        """The number of `resent` blocks that were slow, not lost: `duplicate` made them pending."""
        self._lock = threading.RLock()
        self._state = bytearray(count)
        self._next = 0
        self._ever_sent = bytearray(count)
        self._marks = bytearray(count)
        self._sent = SentRuns()
        self._resend_queue: list[int] = []
        self._lost_runs: list[Run] = []
        """Runs to resend that were originally sent as one frame of zeros."""
        self._doubtful: list[tuple[float, list[Run]]] = []
        """The runs that lost streams had sent, each with the time at which they are resent unless
        acknowledged.
        """

    @property
    def done(self) -> bool:
        return self.durable_count == self.count and not self.growing

    @_synchronized
    def extend(self, count: int) -> None:
        self.count += count
        for states in (self._state, self._ever_sent, self._marks):
            states.extend(bytes(count))

    @property
    def unconfirmed(self) -> int:
        """The number of blocks that a stream has taken and that are not durable yet."""
        return self._sent.blocks

    @property
    def in_flight(self) -> int:
        """Like `unconfirmed`, but each run counts as one."""
        return len(self._sent)

    def is_durable(self, start: int, count: int = 1) -> bool:
        """Return whether the receiver has all of these blocks on disk."""
        return self._state.count(_DURABLE, start, start + count) == count

    def is_pending(self, index: int) -> bool:
        return self._state[index] == _PENDING

    def next_pending(self, position: int) -> int | None:
        index = self._state.find(_PENDING, position)
        return index if index >= 0 else None

    @_synchronized
    def oldest(self) -> dict[int | None, int]:
        """Return one unacknowledged block for each stream.

        It stays the same until a block becomes durable.
        """
        return self._sent.first_by_stream()

    def was_sent(self, index: int) -> bool:
        return bool(self._ever_sent[index])

    def never_sent(self, start: int, count: int) -> list[Run]:
        """Return the parts of a run that no stream has sent."""
        spans = (match.span() for match in _UNSENT_RUN.finditer(self._ever_sent, start, start + count))
        return [(first, end - first) for first, end in spans]

    @_synchronized
    def take(self) -> int | None:
        """Take the next block to send, or return None if there is none.

        Blocks to resend come first, lowest index first.
        """
        while self._resend_queue:
            index = heapq.heappop(self._resend_queue)
            if self._state[index] == _PENDING:
                self._state[index] = _TAKEN
                return index
        index = self._state.find(_PENDING, self._next)
        if index < 0:
            self._next = self.count
            return None
        self._next = index + 1
        self._state[index] = _TAKEN
        return index

    @_synchronized
    def take_run(self, start: int, count: int) -> list[Run]:
        """Take the pending blocks in a range, and return them as runs."""
        spans = [match.span() for match in _PENDING_RUN.finditer(self._state, start, start + count)]
        taken = [(first, end - first) for first, end in spans]
        for run in taken:
            self._fill(*run, _TAKEN)
        return taken

    @_synchronized
    def take_lost_run(self) -> Run | None:
        """Take a run that was sent as one frame and must be resent, or return None if there is none."""
        while self._lost_runs:
            start, count = heapq.heappop(self._lost_runs)
            match = _PENDING_RUN.search(self._state, start, start + count)
            if match is not None:
                first, end = match.span()
                self._fill(first, end - first, _TAKEN)
                if end < start + count:
                    heapq.heappush(self._lost_runs, (end, start + count - end))
                return first, end - first
        return None

    @_synchronized
    def mark_sending(self, stream: int, start: int, count: int = 1) -> None:
        """Record that a stream is starting to send taken blocks.

        Some of them may have become durable in the meantime.
        """
        end = start + count
        self.resent += self._ever_sent.count(1, start, end)
        if late := self._marks.count(_LATE, start, end):
            self.duplicated += late
            self._marks[start:end] = self._marks[start:end].translate(_NOT_LATE)
        self._ever_sent[start:end] = b"\1" * count
        for match in list(_NOT_DURABLE_RUN.finditer(self._state, start, end)):
            first, stop = match.span()
            self._sent.add(first, stop - first, stream)
            self._fill(first, stop - first, _SENT)

    @_synchronized
    def mark_durable(self, start: int, count: int = 1) -> int:
        """Record that the receiver has these blocks on disk, and return how many are newly durable."""
        newly_durable = count - self._state.count(_DURABLE, start, start + count)
        if newly_durable:
            self._sent.remove_range(start, count)
            self._fill(start, count, _DURABLE)
            self.durable_count += newly_durable
        return newly_durable

    @_synchronized
    def resend(self, index: int) -> bool:
        """Queue a block for resending because the receiver could not use it.

        Return False if the block is not in flight: it is already durable or about to be resent anyway.
        """
        if self._state[index] != _SENT:
            return False
        self._sent.remove_range(index, 1)
        self._requeue(index)
        return True

    @_synchronized
    def send_failed(self, stream: int, start: int, count: int = 1) -> None:
        """Requeue blocks that a stream could not send completely, unless another stream took them over."""
        self._requeue_of(stream, start, count)

    @property
    def pending(self) -> bool:
        """Whether any block is waiting to be taken, or was taken but is not on a stream yet."""
        with self._lock:
            return self.growing or self.durable_count + self.unconfirmed < self.count

    @property
    def has_next(self) -> bool:
        """Whether there is a block to take."""
        return bool(self._resend_queue) or self._state.find(_PENDING, self._next) >= 0

    @_synchronized
    def duplicate(self, stream: int) -> int:
        """Make a stream's unacknowledged blocks pending again, at most once per block. Return how many."""
        runs = [run for run in self._sent.of_stream(stream) if not self._marks[run[0]]]
        for start, count in runs:
            self._marks[start : start + count] = bytes([_LATE]) * count
        return sum(self._requeue_of(stream, *run) for run in runs)

    @_synchronized
    def stream_lost(self, stream: int, now: float, *, grace: float = ACK_GRACE_SECONDS) -> None:
        """Record that a stream has ended.

        Its blocks are resent unless they are acknowledged within `grace` seconds.
        """
        runs = self._sent.of_stream(stream)
        for run in runs:
            self._sent.remove_range(*run)
            self._sent.add(*run, None)
        self._doubtful.append((now + grace, runs))

    @_synchronized
    def connection_lost(self) -> None:
        """Make every block pending unless it is durable.

        The receiver reports what it has in the next session.
        """
        self._resend_queue, self._lost_runs, self._doubtful = [], [], []
        self._sent = SentRuns()
        self._state = self._state.translate(_ALL_PENDING)
        self._marks = self._marks.translate(_NOT_LATE)
        self._next = 0

    @_synchronized
    def mark_lost(self, index: int) -> bool:
        """Requeue a durable block that the receiver no longer has.

        Return False if the block was not durable.
        """
        if self._state[index] != _DURABLE:
            return False
        self.durable_count -= 1
        self._requeue(index)
        return True

    @_synchronized
    def requeue_overdue(self, now: float) -> int:
        """Make doubtful blocks pending if their grace period has expired. Return how many."""
        due = [runs for deadline, runs in self._doubtful if deadline <= now]
        self._doubtful = [(deadline, runs) for deadline, runs in self._doubtful if deadline > now]
        return sum(self._requeue_of(None, *run) for runs in due for run in runs)

    def _requeue_of(self, stream: int | None, start: int, count: int) -> int:
        """Make the blocks that `stream` still owns in a range pending, and return how many.

        None owns the doubtful blocks.
        """
        requeued = 0
        for first, length, owner in self._sent.remove_range(start, count):
            if owner == stream:
                self._requeue(first, length)
                requeued += length
            else:
                self._sent.add(first, length, owner)
        return requeued

    def _requeue(self, start: int, count: int = 1) -> None:
        self._fill(start, count, _PENDING)
        if count > 1:
            heapq.heappush(self._lost_runs, (start, count))
        else:
            heapq.heappush(self._resend_queue, start)

    def _fill(self, start: int, count: int, state: int) -> None:
        self._state[start : start + count] = bytes([state]) * count


class SentRuns:
    """Non-overlapping runs of blocks, each with the stream that sent it, or None.

    Memory and time grow with the number of runs, not with the number of blocks.
    """

    def __init__(self) -> None:
        self.blocks = 0
        self._starts: list[int] = []
        self._runs: dict[int, tuple[int, int | None]] = {}

    def __len__(self) -> int:
        return len(self._starts)

    def add(self, start: int, count: int, stream: int | None) -> None:
        insort(self._starts, start)
        self._runs[start] = (count, stream)
        self.blocks += count

    def of_stream(self, stream: int) -> list[Run]:
        """Return the runs of one stream in ascending order."""
        return [(start, self._runs[start][0]) for start in self._starts if self._runs[start][1] == stream]

    def first_by_stream(self) -> dict[int | None, int]:
        first_blocks: dict[int | None, int] = {}
        for start, (_, stream) in self._runs.items():
            first_blocks.setdefault(stream, start)
        return first_blocks

    def remove_range(self, start: int, count: int) -> list[tuple[int, int, int | None]]:
        """Remove a range, and return the removed parts as (start, count, stream).

        The parts of runs outside the range stay.
        """
        end = start + count
        first = bisect_right(self._starts, start) - 1
        if first < 0 or self._starts[first] + self._runs[self._starts[first]][0] <= start:
            first += 1
        last = bisect_left(self._starts, end)
        overlapping = self._starts[first:last]
        del self._starts[first:last]
        removed = []
        for begin in overlapping:
            length, stream = self._runs.pop(begin)
            self.blocks -= length
            overlap_start, stop = max(begin, start), min(begin + length, end)
            removed.append((overlap_start, stop - overlap_start, stream))
            if begin < overlap_start:
                self.add(begin, overlap_start - begin, stream)
            if stop < begin + length:
                self.add(stop, begin + length - stop, stream)
        return removed

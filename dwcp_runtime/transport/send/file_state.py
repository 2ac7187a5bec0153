"""What a sender knows of the file's blocks from one session to the next, and counts for its progress."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from dwcp_runtime.encoding.digest_table import UNKNOWN, DigestTable
from dwcp_runtime.encoding.encoded import EncodedBlock
from dwcp_runtime.transport.buffer_pool import GARBAGE_TRACKER
from dwcp_runtime.transport.progress import BlockTally
from dwcp_runtime.transport.send.block_schedule import BlockSchedule
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.runs import Run

_MAX_BYTES_PER_BLOCK: Final = 19
"""A digest, and three bytes of the schedule."""


class FileState:
    """The schedule, the digests known so far and the counters of one transfer. Bytes."""

    def __init__(self, *, size: int, block_size: int) -> None:
        self.size = size
        self.block_size = block_size
        blocks = -(-size // block_size)
        GARBAGE_TRACKER.expect(blocks * _MAX_BYTES_PER_BLOCK)
        self.schedule = BlockSchedule(blocks)
        self.digests = DigestTable(self.schedule.count)
        self.durable = 0
        """Bytes that the receiver has on disk."""
        self.gained = 0
        """Like `durable`, but it never falls. While it grows there is progress."""
        self.resumed = 0
        """Bytes that the receiver had before this run."""
        self.lost_streams = 0
        self.baseline_used: bool | None = None
        """Whether the receiver has the baseline that was given; None before it said so, and without one."""
        self.source_changed = False
        """Whether the file was written to since the transfer began."""
        self.may_be_published = False
        """Whether a session that ended had said FINISH and did not hear what came of it."""
        self.tally = BlockTally()

    @property
    def resent(self) -> int:
        """Bytes sent more than once, the last block counted as a whole one."""
        return self.schedule.resent * self.block_size

    @property
    def duplicated(self) -> int:
        """Bytes of `resent` that were only late: they went by a second stream beside a slow one."""
        return self.schedule.duplicated * self.block_size

    def grow(self, size: int) -> None:
        """There are more whole blocks by now, which come to so many bytes."""
        new_blocks = size // self.block_size - self.schedule.count
        self.digests.resize(self.digests.count + new_blocks)
        self.size = size
        # From now on threads take them.
        self.schedule.extend(new_blocks)

    def set_final_size(self, size: int) -> None:
        """The file has `size` bytes, and its last block was filled up."""
        self.size = size
        self.durable = min(self.durable, size)

    def length(self, index: int, count: int = 1) -> int:
        return min(self.block_size * count, self.size - index * self.block_size)

    def confirm(self, run: Run) -> int:
        """The receiver has these blocks on disk. How many bytes of them it did not have before."""
        start, count = run
        last = start + count - 1
        shortfall = 0 if self.schedule.is_durable(last) else self.block_size - self.length(last)
        new_bytes = self.schedule.mark_durable(start, count) * self.block_size - shortfall
        self.durable += new_bytes
        self.gained += new_bytes
        return new_bytes

    def confirm_all_except(self, changes: Sequence[Run]) -> None:
        """The receiver has these blocks as they were, and of all others the content of now."""
        present = bytearray(b"\1" * self.schedule.count)
        for start, count in changes:
            present[start : start + count] = bytes(count)
        begin = 0
        for start, count in [*changes, (self.schedule.count, 0)]:
            if start > begin:
                self.resumed += self.confirm((begin, start - begin))
            begin = start + count
        self.requeue_missing(present)

    def requeue_missing(self, present: bytes | bytearray) -> None:
        """The receiver has exactly the blocks whose byte is not 0: what it had and lost goes again, as after
        a crash of a machine whose disk had promised too much."""
        if present.count(0) + self.schedule.durable_count == self.schedule.count:
            return
        for index, is_present in enumerate(present):
            if not is_present and self.schedule.mark_lost(index):
                self.durable -= self.length(index)
                self.resumed -= 0 if self.schedule.was_sent(index) else self.length(index)

    def count_sent(self, start: int, count: int, encoded: EncodedBlock, wire: int) -> None:
        self.tally.add(encoded.codec.label, count=count, file=self.length(start, count), wire=wire)

    def cancellation_error(self, peer: str) -> DwcpError:
        """How the transfer ends by the wish of this side."""
        message = "the transfer was cancelled locally"
        if self.may_be_published:
            message += (
                f"; {peer} may have stored the file before it received the cancellation, so check there"
            )
        return DwcpError(ErrorCode.CANCELLED, message)

    def digest(self, index: int) -> bytes | None:
        """None while the block was never read."""
        stored = self.digests.get(index)
        return None if stored == UNKNOWN else stored

    def set_digest(self, index: int, digest: bytes) -> None:
        self.digests.fill(index, 1, digest)

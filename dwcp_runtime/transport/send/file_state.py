"""The sender's per-block state and progress counters, which persist across sessions."""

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
"""One digest, plus three bytes in the schedule."""


class FileState:
    """The block schedule, the digests known so far and the counters of one transfer. Sizes are in bytes."""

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
        """Like `durable`, but never decreases. The transfer is making progress as long as this grows."""
        self.resumed = 0
        """Bytes that the receiver had before this run."""
        self.lost_streams = 0
        self.baseline_used: bool | None = None
        """Whether the receiver has the given baseline; None until it has responded, or if there is no
        baseline.
        """
        self.source_changed = False
        """Whether the file was modified after the transfer began."""
        self.may_be_published = False
        """Whether a session ended after it sent FINISH but before it received the result."""
        self.tally = BlockTally()

    @property
    def resent(self) -> int:
        """Bytes sent more than once. The last block counts as a full block."""
        return self.schedule.resent * self.block_size

    @property
    def duplicated(self) -> int:
        """The part of `resent` that was slow, not lost, and was also sent on a second stream."""
        return self.schedule.duplicated * self.block_size

    def grow(self, size: int) -> None:
        """Extend the file to `size` bytes, which must be a whole number of blocks."""
        new_blocks = size // self.block_size - self.schedule.count
        self.digests.resize(self.digests.count + new_blocks)
        self.size = size
        # Do this last, because other threads can take the new blocks immediately.
        self.schedule.extend(new_blocks)

    def set_final_size(self, size: int) -> None:
        """Set the real size of a file whose last block was padded."""
        self.size = size
        self.durable = min(self.durable, size)

    def length(self, index: int, count: int = 1) -> int:
        return min(self.block_size * count, self.size - index * self.block_size)

    def confirm(self, run: Run) -> int:
        """Record that the receiver has these blocks on disk, and return the number of newly durable bytes."""
        start, count = run
        last = start + count - 1
        shortfall = 0 if self.schedule.is_durable(last) else self.block_size - self.length(last)
        new_bytes = self.schedule.mark_durable(start, count) * self.block_size - shortfall
        self.durable += new_bytes
        self.gained += new_bytes
        return new_bytes

    def confirm_all_except(self, changes: Sequence[Run]) -> None:
        """Record that the receiver has the current content of every block except those in `changes`."""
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
        """Requeue each durable block whose byte in `present` is 0.

        A receiver can lose acknowledged blocks, for example if its host crashes and its disk had confirmed
        writes too early.
        """
        if present.count(0) + self.schedule.durable_count == self.schedule.count:
            return
        for index, is_present in enumerate(present):
            if not is_present and self.schedule.mark_lost(index):
                self.durable -= self.length(index)
                self.resumed -= 0 if self.schedule.was_sent(index) else self.length(index)

    def count_sent(self, start: int, count: int, encoded: EncodedBlock, wire: int) -> None:
        self.tally.add(encoded.codec.label, count=count, file=self.length(start, count), wire=wire)

    def cancellation_error(self, peer: str) -> DwcpError:
        """Return the error for a transfer that was cancelled locally."""
        message = "the transfer was cancelled locally"
        if self.may_be_published:
            message += (
                f"; {peer} may have stored the file before it received the cancellation, so check there"
            )
        return DwcpError(ErrorCode.CANCELLED, message)

    def digest(self, index: int) -> bytes | None:
        """Return the digest of a block, or None if the block has not been read yet."""
        stored = self.digests.get(index)
        return None if stored == UNKNOWN else stored

    def set_digest(self, index: int, digest: bytes) -> None:
        self.digests.fill(index, 1, digest)

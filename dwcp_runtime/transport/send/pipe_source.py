"""A block source that reads from a pipe.

The size is known only at the end, and each byte can be read only once.

If the sender cannot tell that a pipe is complete, it may replace no existing file (`replaces` is `nothing`).
"""

from __future__ import annotations

import os
import secrets
import select
import threading
import time
from collections.abc import Callable
from typing import Final

from dwcp_runtime.transport.send.block_source import BlockSource
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.limits import ID

PIPE_BLOCK: Final = 4 << 20
"""Block size in bytes. It is larger than for files, because the receiver tracks every block up to the maximum
size.
"""

MAX_PIPE_BYTES: Final = PIPE_BLOCK << 20
"""The maximum amount of data that can be sent from a pipe."""

_MAX_BUFFERED_BLOCKS: Final = 32
"""Maximum number of blocks that are held in memory until the receiver has them on disk."""

_READ_TIMEOUT_SECONDS: Final = 0.2
"""How long a thread waits for the pipe in one call."""


class PipeSource(BlockSource):
    """A source that grows with each call to `read_more`.

    The last block is padded with zeros, and `length` is the real size. At the end of the pipe, `check_end` is
    called with the number of bytes read. It can raise DwcpError to fail the transfer.
    """

    mode = 0o666

    def __init__(self, pipe: int, *, check_end: Callable[[int], None] = lambda length: None) -> None:
        self.size = 0
        """Total size of the available blocks, all of which are full."""
        self.length = 0
        """Bytes read from the pipe."""
        self.ended = False
        self._pipe = pipe
        self._check_end = check_end
        self._id = secrets.token_bytes(ID)
        self._blocks: dict[int, bytes | bytearray] = {}
        self._next = bytearray(PIPE_BLOCK)
        self._filled = 0
        self._reading = threading.Lock()

    @property
    def is_full(self) -> bool:
        return len(self._blocks) >= _MAX_BUFFERED_BLOCKS

    def read_more(self) -> None:
        """Read until another block is complete, the pipe ends, or the read timeout expires."""
        with self._reading:
            end = time.monotonic() + _READ_TIMEOUT_SECONDS
            while not self.ended and self._filled < PIPE_BLOCK and time.monotonic() < end:
                if not select.select([self._pipe], [], [], _READ_TIMEOUT_SECONDS)[0]:
                    continue
                try:
                    count = os.readv(self._pipe, [memoryview(self._next)[self._filled :]])
                except OSError as error:
                    raise DwcpError(
                        ErrorCode.IO, f"cannot read standard input: {error.strerror or error}"
                    ) from error
                if not count:
                    self._check_end(self.length)
                self.ended = not count
                self._filled += count
                self.length += count
            if self._filled == PIPE_BLOCK or (self.ended and self._filled):
                self._blocks[self.size // PIPE_BLOCK] = self._next
                self._next, self._filled = bytearray(PIPE_BLOCK), 0
                self.size += PIPE_BLOCK

    def release_durable(self, is_durable: Callable[[int], bool]) -> None:
        """Free the blocks that the receiver has on disk."""
        for index in [index for index in self._blocks if is_durable(index)]:
            del self._blocks[index]

    def read(self, offset: int, into: memoryview) -> None:
        block = self._blocks.get(offset // PIPE_BLOCK)
        if block is None:
            raise DwcpError(
                ErrorCode.IO,
                "the receiver lost the partial file, and a pipe cannot be read twice; run the command again",
            )
        into[:] = block

    def transfer_id(self, name: str, block_size: int) -> bytes:
        """Return an ID that is random for each pipe, because the content is not known in advance."""
        return self._id

    def stored_bytes(self) -> int:
        """Return 0, because the size is not known in advance."""
        return 0

"""What a sender reads blocks from: a file, or another thing that has a size and stays as it is."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterator

from dwcp_runtime.encoding.digest_table import DigestTable
from dwcp_runtime.transport.wire.runs import Run


class BlockSource(ABC):
    """Its methods are called in worker threads, several at once. What can't be read is a DwcpError. One that
    says no more than it must is written to by nobody, has no holes, and is closed by who opened it."""

    size: int
    mode = 0o600
    """Permission bits of the file that the receiver makes."""

    @abstractmethod
    def transfer_id(self, name: str, block_size: int) -> bytes:
        """16 bytes that are the same only for the same content under the same name."""

    def known_digests(self, block_size: int) -> DigestTable | None:
        """The digests that are known without reading, or None if there are none."""
        return None

    def check_unchanged(self, sent: DigestTable, block_size: int) -> None:  # noqa: B027
        """DwcpError `source-changed` if it was written to since it was opened, and what was sent may be of
        several moments. `sent` has the digests of all blocks."""

    def was_written(self) -> bool:
        """The same, as far as it can be seen quickly."""
        return False

    def holes(self, block_size: int) -> Iterator[Run]:
        """Runs of whole blocks that are zero and need no read."""
        return iter(())

    def stored_bytes(self) -> int:
        """How much of it is no hole."""
        return self.size

    def is_hole(self, offset: int, length: int) -> bool:
        """Whether `length` bytes from `offset` on are zero and need no read."""
        return False

    @abstractmethod
    def read(self, offset: int, into: memoryview) -> None:
        """Fill `into` from `offset` bytes on."""

    def close(self) -> None:  # noqa: B027
        """Nothing is read any more."""

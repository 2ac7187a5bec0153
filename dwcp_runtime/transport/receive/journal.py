"""The journal of a stage, which records the blocks that are on disk and their digests.

A header identifies the transfer. Records are appended after the blocks have been synced. A record that a
crash truncated is ignored, along with everything after it.
"""

from __future__ import annotations

import fcntl
import os
import struct
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

import xxhash

from dwcp_runtime.transport.receive.file_system import write_all
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

_MAGIC: Final = b"DWCPJRN1"
_HEADER: Final = struct.Struct(">8s16sQI32s")
_RECORD: Final = struct.Struct(">QQ16s")
_CHECKSUM_BYTES: Final = 8
"""The size of the checksum that follows the header and each record."""
HEADER_SIZE: Final = _HEADER.size + _CHECKSUM_BYTES
RECORD_SIZE: Final = _RECORD.size + _CHECKSUM_BYTES


class StageIdentity(NamedTuple):
    transfer: bytes
    size: int
    block_size: int
    name_hash: bytes
    """The BLAKE3 hash of the file name."""


@dataclass(frozen=True, slots=True)
class Record:
    """A run of `count` durable blocks from `start`, which all have the same `digest`."""

    start: int
    count: int
    digest: bytes


def encode_header(identity: StageIdentity) -> bytes:
    return _with_checksum(_HEADER.pack(_MAGIC, *identity))


def encode_record(record: Record) -> bytes:
    return _with_checksum(_RECORD.pack(record.start, record.count, record.digest))


def _with_checksum(body: bytes) -> bytes:
    return body + xxhash.xxh3_64_digest(body)


def read_header(data: bytes) -> StageIdentity | None:
    """Return the identity in a journal's header, or None if the header is incomplete or corrupt."""
    header = data[:HEADER_SIZE]
    if (
        len(header) < HEADER_SIZE
        or header[:8] != _MAGIC
        or header != _with_checksum(header[:-_CHECKSUM_BYTES])
    ):
        return None
    return StageIdentity(*_HEADER.unpack_from(header)[1:])


def read_records(data: bytes, *, blocks: int) -> Iterator[Record]:
    """Yield the records up to the first one that is truncated, corrupt or beyond the file's `blocks`."""
    for offset in range(HEADER_SIZE, len(data) - RECORD_SIZE + 1, RECORD_SIZE):
        encoded = data[offset : offset + RECORD_SIZE]
        if encoded != _with_checksum(encoded[:-_CHECKSUM_BYTES]):
            return
        record = Record(*_RECORD.unpack_from(encoded))
        if record.count == 0 or record.start + record.count > blocks:
            return
        yield record


class Journal:
    """A journal file, created if it is missing and locked until `close`.

    Raises:
        DwcpError: `busy` if another receiver holds the lock.
        OSError: Any other failure.
    """

    def __init__(self, path: Path, name: str) -> None:
        self._path = path
        self._file = os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
        self._end = 0
        with ExitStack() as cleanup:
            cleanup.callback(self.close)
            try:
                fcntl.flock(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                # The previous holder of the lock may have deleted the file before releasing it.
                acquired = os.fstat(self._file).st_nlink > 0
            except BlockingIOError:
                acquired = False
            if not acquired:
                raise DwcpError(ErrorCode.BUSY, f"{name} is already being received", retryable=True)
            cleanup.pop_all()

    def read(self) -> bytes:
        return self._path.read_bytes()

    def write_header(self, header: bytes) -> None:
        """Overwrite the header and keep the records."""
        write_all(self._file, header, 0)

    def truncate(self, length: int) -> None:
        """Keep the first `length` bytes, and append after them from now on."""
        os.ftruncate(self._file, length)
        self._end = length

    def append(self, data: bytes) -> None:
        """Append `data`, which is not durable until `sync`."""
        write_all(self._file, data, self._end)
        self._end += len(data)

    def sync(self) -> None:
        os.fdatasync(self._file)

    def copy_to(self, destination: Path) -> None:
        """Copy the journal to another file atomically."""
        temporary = destination.with_suffix(".new")
        temporary.write_bytes(os.pread(self._file, self._end, 0))
        temporary.replace(destination)

    def remove(self) -> None:
        """Delete the file, so that no later attempt resumes from it. The lock is still held until `close`."""
        self._path.unlink(missing_ok=True)

    def close(self) -> None:
        os.close(self._file)

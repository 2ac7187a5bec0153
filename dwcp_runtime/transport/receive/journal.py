"""The journal of a stage: which blocks are on disk, and what they contain.

A header says what is being received; records are appended after the blocks' bytes were synced. A record that
a crash cut short, and all that follows it, counts for nothing.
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
"""Bytes of the hash behind each."""
HEADER_SIZE: Final = _HEADER.size + _CHECKSUM_BYTES
RECORD_SIZE: Final = _RECORD.size + _CHECKSUM_BYTES


class StageIdentity(NamedTuple):
    transfer: bytes
    size: int
    block_size: int
    name_hash: bytes
    """BLAKE3 of the file's name."""


@dataclass(frozen=True, slots=True)
class Record:
    """`count` blocks from `start` on that are durable, all with the content of `digest`."""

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
    """What a journal is of; None if it was never completely written or is damaged."""
    header = data[:HEADER_SIZE]
    if (
        len(header) < HEADER_SIZE
        or header[:8] != _MAGIC
        or header != _with_checksum(header[:-_CHECKSUM_BYTES])
    ):
        return None
    return StageIdentity(*_HEADER.unpack_from(header)[1:])


def read_records(data: bytes, *, blocks: int) -> Iterator[Record]:
    """The records after the header, up to the first that is cut, damaged or not within `blocks`."""
    for offset in range(HEADER_SIZE, len(data) - RECORD_SIZE + 1, RECORD_SIZE):
        encoded = data[offset : offset + RECORD_SIZE]
        if encoded != _with_checksum(encoded[:-_CHECKSUM_BYTES]):
            return
        record = Record(*_RECORD.unpack_from(encoded))
        if record.count == 0 or record.start + record.count > blocks:
            return
        yield record


class Journal:
    """Made if it is missing, and held until `close`. DwcpError `busy` while another receiver holds it;
    whatever else fails is an OSError."""

    def __init__(self, path: Path, name: str) -> None:
        self._path = path
        self._file = os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
        self._end = 0
        with ExitStack() as cleanup:
            cleanup.callback(self.close)
            try:
                fcntl.flock(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                # Whoever held it before may have removed it on leaving.
                acquired = os.fstat(self._file).st_nlink > 0
            except BlockingIOError:
                acquired = False
            if not acquired:
                raise DwcpError(ErrorCode.BUSY, f"{name} is already being received", retryable=True)
            cleanup.pop_all()

    def read(self) -> bytes:
        return self._path.read_bytes()

    def write_header(self, header: bytes) -> None:
        """Put another header in the place of the one that is there."""
        write_all(self._file, header, 0)

    def truncate(self, length: int) -> None:
        """Keep the first `length` bytes; what is appended follows them."""
        os.ftruncate(self._file, length)
        self._end = length

    def append(self, data: bytes) -> None:
        """Write at the end. Not durable before `sync`."""
        write_all(self._file, data, self._end)
        self._end += len(data)

    def sync(self) -> None:
        os.fdatasync(self._file)

    def copy_to(self, destination: Path) -> None:
        """Have the same in another file, whole or not at all."""
        temporary = destination.with_suffix(".new")
        temporary.write_bytes(os.pread(self._file, self._end, 0))
        temporary.replace(destination)

    def remove(self) -> None:
        """Leave nothing for the next run. It is held until `close` all the same."""
        self._path.unlink(missing_ok=True)

    def close(self) -> None:
        os.close(self._file)

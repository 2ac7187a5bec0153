"""A minimal NBD client that reads a disk's data and block status over a Unix socket.

It implements the subset that QEMU needs: the fixed newstyle handshake and structured replies, with one
request at a time per connection. The protocol is specified in
https://github.com/NetworkBlockDevice/nbd/blob/master/doc/proto.md.

libnbd is not used, because it has no wheels.
"""

from __future__ import annotations

import asyncio
import os
import socket
import struct
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from dwcp_runtime.vms.errors import RetryableError

ALLOCATION: Final = "base:allocation"
"""The metadata context that reports holes and zeros."""

ZERO: Final = 2
"""The flag of the allocation context for extents that read as zeros."""

DIRTY: Final = 1
"""The flag of a dirty bitmap's context for extents that were written since the bitmap was created."""

RESPONSE_TIMEOUT_SECONDS: Final = 60.0
"""A disk that takes longer to respond to one request is considered failed."""

MAX_READ_BYTES: Final = 32 << 20
"""QEMU rejects larger read requests."""

CONNECTIONS_PER_DISK: Final = 2
"""More connections would take too much of the disk's throughput away from the VM."""

_MAX_STATUS_BYTES: Final = 2 << 30
"""The range of one block status request. Lengths are 32 bits on the wire."""

_DRAIN_BYTES: Final = 1 << 20

_GREETING: Final = b"NBDMAGICIHAVEOPT"
_FIXED_NEWSTYLE: Final = 1
_NO_ZEROES: Final = 2

_OPTION: Final = struct.Struct(">8sII")
_OPTION_REPLY: Final = struct.Struct(">QIII")
_OPTION_REPLY_MAGIC: Final = 0x3E889045565A9
_GO: Final = 7
_STRUCTURED_REPLY: Final = 8
_SET_META_CONTEXT: Final = 10
_ACKNOWLEDGED: Final = 1
_INFORMATION: Final = 3
_META_CONTEXT: Final = 4
_REFUSED: Final = 1 << 31
_EXPORT_INFORMATION: Final = 0

_REQUEST: Final = struct.Struct(">IHHQQI")
_REQUEST_MAGIC: Final = 0x25609513
_READ: Final = 0
_FLUSH: Final = 3
_BLOCK_STATUS: Final = 7

_SIMPLE: Final = struct.Struct(">IQ")
_SIMPLE_MAGIC: Final = 0x67446698
"""A reply without a payload may be a simple reply: an error number or 0, and the request's cookie."""

_CHUNK: Final = struct.Struct(">HHQI")
_CHUNK_MAGIC: Final = 0x668E33EF
_DONE: Final = 1
_NOTHING: Final = 0
_DATA: Final = 1
_ZEROS: Final = 2
_STATUS: Final = 5
_ERROR: Final = 1 << 15


class NbdError(RetryableError):
    """The server rejected a request, violated the protocol, or disconnected."""


@dataclass(frozen=True)
class Extent:
    start: int
    length: int
    flags: int


class Connection:
    """One connection to one export. Only one thread at a time may use it."""

    def __init__(self, path: Path, export: str, *, contexts: Sequence[str] = ()) -> None:
        """Connect. Raises NbdError if the server lacks the export or one of the metadata contexts."""
        self._socket = socket.socket(socket.AF_UNIX)
        self._socket.settimeout(RESPONSE_TIMEOUT_SECONDS)
        self._requests = 0
        self.size = 0
        self._contexts: dict[str, int] = {}
        try:
            with self._translate_socket_errors():
                self._socket.connect(str(path))
            self._handshake()
            if contexts:
                self._negotiate_contexts(export, contexts)
            for kind, content in self._option(_GO, _encode_string(export) + struct.pack(">H", 0)):
                if kind == _INFORMATION and struct.unpack_from(">H", content)[0] == _EXPORT_INFORMATION:
                    (self.size,) = struct.unpack_from(">Q", content, 2)
        except BaseException:
            self._socket.close()
            raise

    def _handshake(self) -> None:
        if self._receive(len(_GREETING)) != _GREETING:
            raise NbdError("the server did not send a supported NBD greeting")
        (flags,) = struct.unpack(">H", self._receive(2))
        if not flags & _FIXED_NEWSTYLE or not flags & _NO_ZEROES:
            raise NbdError("the NBD server is too old")
        self._send(struct.pack(">I", _FIXED_NEWSTYLE | _NO_ZEROES))
        for kind, _ in self._option(_STRUCTURED_REPLY, b""):
            if kind != _ACKNOWLEDGED:
                raise NbdError("the NBD server does not support structured replies")

    def _option(self, option: int, data: bytes) -> Iterator[tuple[int, bytes]]:
        self._send(_OPTION.pack(b"IHAVEOPT", option, len(data)) + data)
        while True:
            magic, reply_option, kind, length = _OPTION_REPLY.unpack(self._receive(_OPTION_REPLY.size))
            if magic != _OPTION_REPLY_MAGIC or reply_option != option:
                raise NbdError("the NBD server sent an unexpected reply")
            content = self._receive(length)
            if kind & _REFUSED:
                reason = content.decode(errors="replace") or f"error {kind & ~_REFUSED}"
                raise NbdError(f"the NBD server refused the request: {reason}")
            yield kind, content
            if kind == _ACKNOWLEDGED:
                return

    def _negotiate_contexts(self, export: str, contexts: Sequence[str]) -> None:
        payload = (
            _encode_string(export)
            + struct.pack(">I", len(contexts))
            + b"".join(map(_encode_string, contexts))
        )
        for kind, content in self._option(_SET_META_CONTEXT, payload):
            if kind == _META_CONTEXT:
                (context_id,) = struct.unpack_from(">I", content)
                self._contexts[content[4:].decode()] = context_id
        if missing := set(contexts) - set(self._contexts):
            raise NbdError(f"the NBD export {export} does not provide {', '.join(sorted(missing))}")

    def read(self, offset: int, into: memoryview) -> None:
        for start in range(0, len(into), MAX_READ_BYTES):
            part = into[start : start + MAX_READ_BYTES]
            self._request(_READ, offset + start, len(part))
            filled = 0
            for kind, length in self._chunks():
                if kind == _DATA:
                    (chunk_offset,) = struct.unpack(">Q", self._receive(8))
                    count = length - 8
                    self._receive_into(_checked_slice(part, chunk_offset - offset - start, count))
                elif kind == _ZEROS:
                    chunk_offset, count = struct.unpack(">QI", self._receive(12))
                    _checked_slice(part, chunk_offset - offset - start, count)[:] = bytes(count)
                else:
                    raise NbdError(f"the NBD server sent reply type {kind} for a read")
                filled += count
            if filled != len(part):
                raise NbdError(f"the NBD server sent {filled} of {len(part)} bytes")

    def status(self, context: str, start: int, length: int) -> Iterator[Extent]:
        """Yield a context's extents for `length` bytes from `start`, in order and without gaps."""
        context_id, end = self._contexts[context], start + length
        while start < end:
            self._request(_BLOCK_STATUS, start, min(end - start, _MAX_STATUS_BYTES))
            extents: list[Extent] = []
            for kind, size in self._chunks():
                content = self._receive(size)
                if kind != _STATUS or size < 12 or size % 8 != 4:
                    raise NbdError("the NBD server sent an invalid block status")
                if struct.unpack_from(">I", content)[0] != context_id:
                    continue
                for count, flags in struct.iter_unpack(">II", content[4:]):
                    count = min(count, end - start)
                    extents.append(Extent(start, count, flags))
                    start += count
            if not any(each.length for each in extents):
                raise NbdError("the NBD server sent no block status")
            yield from extents

    def flush(self) -> None:
        self._request(_FLUSH, 0, 0)
        for kind, _ in self._chunks():
            raise NbdError(f"the NBD server sent reply type {kind} for a flush")

    def _request(self, kind: int, offset: int, length: int) -> None:
        self._requests += 1
        self._send(_REQUEST.pack(_REQUEST_MAGIC, 0, kind, self._requests, offset, length))

    def _chunks(self) -> Iterator[tuple[int, int]]:
        """Yield the type and length of each reply chunk.

        The caller must read each payload before the next.
        """
        failure = None
        flags = 0
        while not flags & _DONE:
            (magic,) = struct.unpack(">I", self._receive(4))
            if magic == _SIMPLE_MAGIC:
                error_number, request = _SIMPLE.unpack(self._receive(_SIMPLE.size))
                flags, kind, length = _DONE, _NOTHING, 0
                failure = self._server_error(error_number, "") if error_number else None
            else:
                flags, kind, request, length = _CHUNK.unpack(self._receive(_CHUNK.size))
            if magic not in (_CHUNK_MAGIC, _SIMPLE_MAGIC) or request != self._requests:
                raise NbdError("the NBD server violated the protocol")
            if kind & _ERROR:
                content = self._receive(length)
                error_number, message_length = struct.unpack_from(">IH", content)
                failure = self._server_error(
                    error_number, content[6 : 6 + message_length].decode(errors="replace")
                )
            elif kind != _NOTHING:
                yield kind, length
        if failure is not None:
            raise failure

    def _server_error(self, error_number: int, reason: str) -> NbdError:
        return NbdError(f"cannot read the disk: {reason or os.strerror(error_number)}")

    def _receive(self, count: int) -> bytes:
        buffer = bytearray(count)
        self._receive_into(memoryview(buffer))
        return bytes(buffer)

    def _receive_into(self, into: memoryview) -> None:
        with self._translate_socket_errors():
            while into:
                received = self._socket.recv_into(into)
                if not received:
                    raise NbdError("the NBD server closed the connection")
                into = into[received:]

    def _send(self, data: bytes) -> None:
        with self._translate_socket_errors():
            self._socket.sendall(data)

    @contextmanager
    def _translate_socket_errors(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            raise NbdError(f"lost the connection to the NBD server: {error.strerror or error}") from error

    def is_connected(self) -> bool:
        """Return whether the server still has the connection open."""
        self._socket.settimeout(0)
        try:
            return self._socket.recv(1, socket.MSG_PEEK) != b""
        except BlockingIOError:
            return True
        except OSError:
            return False

    def wait_closed(self, timeout: float) -> bool:
        """Return whether the server closes the connection within the timeout.

        Pending replies are discarded.
        """
        self._socket.settimeout(timeout)
        try:
            while self._socket.recv(_DRAIN_BYTES):
                pass
        except ConnectionError:
            return True
        except OSError:
            return False
        return True

    def close(self) -> None:
        self._socket.close()


async def connect(path: Path, export: str, contexts: Sequence[str]) -> tuple[Connection, ...]:
    return tuple(
        [
            await asyncio.to_thread(Connection, path, export, contexts=contexts)
            for _ in range(CONNECTIONS_PER_DISK)
        ]
    )


def _encode_string(text: str) -> bytes:
    encoded = text.encode()
    return struct.pack(">I", len(encoded)) + encoded


def _checked_slice(part: memoryview, start: int, count: int) -> memoryview:
    if start < 0 or count < 0 or start + count > len(part):
        raise NbdError("the NBD server sent data outside the requested range")
    return part[start : start + count]

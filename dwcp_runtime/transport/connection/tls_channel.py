"""A channel under TLS, by OpenSSL over memory.

`ssl.SSLSocket` reads each record of 16 KiB by two system calls and writes it by one. Here many records are
read or written at once, and only what OpenSSL needs is copied.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
import ssl
import threading
from collections.abc import Callable, Iterable
from typing import Final, cast

from dwcp_runtime.encoding.block_digest import Bytes
from dwcp_runtime.encoding.page_buffer import page_buffer
from dwcp_runtime.transport.connection.channel import Channel, as_byte_views, closed_error
from dwcp_runtime.transport.connection.tls_errors import from_ssl_error
from dwcp_runtime.transport.connection.tls_identity import dns_names
from dwcp_runtime.transport.wire.limits import PREAMBLE

SEND_CHUNK_BYTES: Final = 1 << 18
"""Bytes encrypted before they are handed to the kernel."""

RECEIVE_CHUNK_BYTES: Final = 1 << 19
"""Bytes read from the kernel before they are decrypted: half a block, so that few wakeups are needed for one,
and little enough to stay in the cache of a core."""

MAX_RECORD_BYTES: Final = (1 << 14) + 256
"""Bytes of the longest record on the wire, without its header (RFC 8446, section 5.2)."""


class TlsChannel(Channel):
    """A TLS stream over a connected socket. `handshake` comes first."""

    def __init__(self, sock: socket.socket, context: ssl.SSLContext, *, server_side: bool) -> None:
        super().__init__(sock)
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=server_side)
        # OpenSSL's state is for one thread at a time, and a task may read while a thread sends.
        self._tls_lock = threading.Lock()
        self._write_lock = asyncio.Lock()
        self._names: frozenset[str] = frozenset()
        self.first_bytes = b""
        """The first bytes that came in the handshake."""

    @property
    def peer_names(self) -> frozenset[str]:
        return self._names

    async def handshake(self) -> None:
        """Agree on keys and verify the peer's certificate against the context's authorities.

        Raises a typed error that says what is wrong with whose certificate. In TLS 1.3 the dialler is done
        before its own certificate is judged: it learns of a refusal when it first reads.
        """
        while True:
            try:
                self._tls.do_handshake()
                break
            except ssl.SSLWantReadError:
                await self._flush()
                scratch = _scratch_buffer()
                count = await self._receive(scratch)
                self.first_bytes = self.first_bytes or bytes(scratch[: min(count, PREAMBLE)])
                self._feed_ciphertext(scratch, count)
            except ssl.SSLError as error:
                raise from_ssl_error(error, self.peer) from error
        await self._flush()
        self._names = dns_names(self._tls.getpeercert())

    async def read_some(self, view: memoryview) -> int:
        filled = await super().read_some(view)
        if self._outgoing.pending and self._borrower is None and not self._write_lock.locked():
            # Such as that OpenSSL has new keys. While somebody sends, that goes with the next record: between
            # two parts of one it would break it. Nothing of what arrives waits for it.
            async with self._write_lock:
                await self._flush()
        return filled

    async def send(self, *buffers: Bytes) -> None:
        async with self._write_lock:
            await super().send(*buffers)

    def _try_read(self, view: memoryview, waited: bool) -> int | None:
        filled = self._try_decrypt(view)
        if filled is None and waited:
            scratch = _scratch_buffer()
            if (count := self._try_recv(scratch)) is not None:
                self._feed_ciphertext(scratch, count)
                filled = self._try_decrypt(view)
        return filled

    def _wire_chunks(self, buffers: tuple[Bytes, ...]) -> Iterable[list[memoryview]]:
        for buffer in as_byte_views(buffers):
            for start in range(0, len(buffer), SEND_CHUNK_BYTES):
                yield [self._encrypt(buffer[start : start + SEND_CHUNK_BYTES])]

    def _try_decrypt(self, view: memoryview) -> int | None:
        """What can be decrypted now, 0 at the end; None when OpenSSL needs more first."""
        if self._closed:
            # What is left would go into memory that may have another use by now.
            raise self._local_close_error()
        try:
            with self._tls_lock:
                return self._decrypt(view)
        except ssl.SSLWantReadError:
            return None
        except ssl.SSLError as error:
            raise from_ssl_error(error, self.peer) from error

    def _min_expected_bytes(self, view: memoryview) -> int:
        """Bytes that are on their way for sure. OpenSSL may have taken a part of a record already."""
        return max(1, len(view) - MAX_RECORD_BYTES - self._incoming.pending)

    def _decrypt(self, view: memoryview) -> int:
        """As much as is there: OpenSSL gives a record of 16 KiB at a time."""
        read = cast(Callable[[int, memoryview], int], self._tls.read)
        filled, size = 0, len(view)
        while filled < size:
            try:
                count = read(size - filled, view[filled:])
            except ssl.SSLWantReadError:
                if filled:
                    return filled
                raise
            if not count:
                return filled
            filled += count
        return filled

    def _encrypt(self, view: memoryview) -> memoryview:
        """`view` as records, behind what OpenSSL itself had to say."""
        try:
            with self._tls_lock:
                while view:
                    view = view[self._tls.write(view) :]
                return memoryview(self._outgoing.read())
        except ssl.SSLError as error:
            raise from_ssl_error(error, self.peer) from error

    def _feed_ciphertext(self, scratch: memoryview, count: int) -> None:
        if not count:
            raise closed_error(self.peer, "was interrupted by the peer or the network")
        self._incoming.write(scratch[:count])

    async def _flush(self) -> None:
        if self._outgoing.pending:
            await self._transmit([memoryview(self._outgoing.read())])

    async def _send_close_notify(self) -> None:
        # `unwrap` says close_notify. After a failed handshake it cannot, but the alert that tells the peer
        # why must still be sent.
        with contextlib.suppress(ssl.SSLError):
            self._tls.unwrap()
        await self._flush()


_local = threading.local()


def _scratch_buffer() -> memoryview:
    """Where bytes from the kernel lie until OpenSSL has copied them, before anything else is waited for: one
    for all channels of a thread."""
    if not hasattr(_local, "scratch"):
        _local.scratch = page_buffer(RECEIVE_CHUNK_BYTES)
    return cast(memoryview, _local.scratch)

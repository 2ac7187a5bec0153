"""A TLS channel that drives OpenSSL through memory buffers.

`ssl.SSLSocket` needs two system calls to read each 16 KiB record and one to write it. This module reads and
writes many records per call, and copies only what OpenSSL requires.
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
"""Bytes that are encrypted at a time before they are passed to the kernel."""

RECEIVE_CHUNK_BYTES: Final = 1 << 19
"""Bytes that are read from the kernel at a time before they are decrypted. Half a block needs few wakeups per
block and still fits in the cache of one core.
"""

MAX_RECORD_BYTES: Final = (1 << 14) + 256
"""The size of the longest record on the wire, without its header (RFC 8446, section 5.2)."""


class TlsChannel(Channel):
    """A TLS stream over a connected socket. Call `handshake` before reading or writing."""

    def __init__(self, sock: socket.socket, context: ssl.SSLContext, *, server_side: bool) -> None:
        super().__init__(sock)
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=server_side)
        # OpenSSL's state is not thread-safe, and a task may read while a thread sends.
        self._tls_lock = threading.Lock()
        self._write_lock = asyncio.Lock()
        self._names: frozenset[str] = frozenset()
        self.first_bytes = b""
        """The first bytes received during the handshake, to recognize a peer that does not use TLS."""

    @property
    def peer_names(self) -> frozenset[str]:
        return self._names

    async def handshake(self) -> None:
        """Run the TLS handshake and verify the peer's certificate against the context's CAs.

        In TLS 1.3, the client finishes before the server has verified the client certificate. The client
        therefore learns of a rejection on its first read.

        Raises:
            DwcpError: The handshake failed. The message states which certificate is at fault, and why.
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
            # OpenSSL has output of its own, such as a key update. While a send is in progress, it goes out
            # with the next record instead, because it would corrupt a partly written record. Reading does not
            # depend on it.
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
        """Decrypt into `view`. Return the byte count, 0 at the end, or None if OpenSSL needs more input."""
        if self._closed:
            # The remaining data would be written to memory that may have been reused by now.
            raise self._local_close_error()
        try:
            with self._tls_lock:
                return self._decrypt(view)
        except ssl.SSLWantReadError:
            return None
        except ssl.SSLError as error:
            raise from_ssl_error(error, self.peer, after_handshake=True) from error

    def _min_expected_bytes(self, view: memoryview) -> int:
        """Return how many more bytes are certain to arrive.

        OpenSSL may already have consumed part of a record.
        """
        return max(1, len(view) - MAX_RECORD_BYTES - self._incoming.pending)

    def _decrypt(self, view: memoryview) -> int:
        """Decrypt all available data that fits in `view`. OpenSSL returns one 16 KiB record per call."""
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
        """Return `view` as TLS records, preceded by any pending output of OpenSSL."""
        try:
            with self._tls_lock:
                while view:
                    view = view[self._tls.write(view) :]
                return memoryview(self._outgoing.read())
        except ssl.SSLError as error:
            raise from_ssl_error(error, self.peer, after_handshake=True) from error

    def _feed_ciphertext(self, scratch: memoryview, count: int) -> None:
        if not count:
            raise closed_error(self.peer, "was interrupted by the peer or the network")
        self._incoming.write(scratch[:count])

    async def _flush(self) -> None:
        if self._outgoing.pending:
            await self._transmit([memoryview(self._outgoing.read())])

    async def _send_close_notify(self) -> None:
        # `unwrap` produces close_notify. It fails after a failed handshake, but the alert with the reason
        # must still be sent.
        with contextlib.suppress(ssl.SSLError):
            self._tls.unwrap()
        await self._flush()


_local = threading.local()


def _scratch_buffer() -> memoryview:
    """Return this thread's buffer for ciphertext from the kernel.

    All channels of a thread share it, so its content must be passed to OpenSSL before the next `await`.
    """
    if not hasattr(_local, "scratch"):
        _local.scratch = page_buffer(RECEIVE_CHUNK_BYTES)
    return cast(memoryview, _local.scratch)

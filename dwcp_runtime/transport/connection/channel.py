"""A flow-controlled byte stream between two agents, fast enough for gigabytes per second.

The caller owns all memory: reads fill the caller's buffer, writes take a list of buffers, and nothing is
queued in between. A slow peer therefore also slows down reads from the sender's disk.
"""

from __future__ import annotations

import array
import asyncio
import contextlib
import fcntl
import os
import select
import socket
import termios
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable
from concurrent.futures import Executor
from typing import Any, Final

from dwcp_runtime.encoding.block_digest import Bytes
from dwcp_runtime.process.shield import shield
from dwcp_runtime.transport.connection.in_thread import discard_exception, in_thread
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

YIELD_AFTER_BYTES: Final = 1 << 20
"""Yield to the event loop after sending this many bytes without blocking. Otherwise a peer that reads as fast
as this side writes would starve the other streams, the control connection and the timers.
"""

LINGER_SECONDS: Final = 2.0

WAKE_BYTES: Final = 1 << 18
"""Wake a reader with a large buffer only after this many bytes have arrived: a quarter of a default-size
block. A lower threshold would wake it for nearly every packet.
"""

SMALL_READ_BYTES: Final = 1 << 12
"""A read of up to this size is attempted before waiting for the socket. Such a read is for a frame header,
which usually arrives together with the end of the previous frame.
"""

_DISCARD_BUFFER_BYTES: Final = 1 << 16

_MAX_BUFFERS_PER_CALL: Final = 64
"""Buffers passed to one `sendmsg` call. The kernel accepts up to 1024 (IOV_MAX)."""


class Channel(ABC):
    """A connected TCP socket, with or without TLS. Created by `dial` and `listen`.

    One reader and one writer may be active at the same time. Each is a task, or a thread that has borrowed
    the channel through `lend_to_thread`. Concurrent readers or concurrent writers are a bug in the caller.

    A cancelled `read_some` consumes nothing. After a cancelled or failed `read_into` or `send`, the position
    in the stream is unknown and the channel can only be closed.
    """

    def __init__(self, sock: socket.socket) -> None:
        sock.setblocking(False)
        self._sock = sock
        self._loop = asyncio.get_running_loop()
        self._reader: asyncio.Future[None] | None = None
        self._writer: asyncio.Future[None] | None = None
        self._bytes_until_yield = YIELD_AFTER_BYTES
        self._low_watermark = 1
        """The socket's current SO_RCVLOWAT: how many bytes must arrive before it counts as readable."""
        self._closed = False
        self._closed_event = asyncio.Event()
        self._borrower: asyncio.Future[Any] | None = None
        self._polls: dict[int, select.poll] = {}
        self.peer = _peer_address(sock)
        self.bytes_in = 0
        self.bytes_out = 0

    @property
    def sock(self) -> socket.socket:
        """The TCP socket, for socket options and TCP_INFO.

        Reading or writing it directly corrupts the stream.
        """
        return self._sock

    @property
    def closed(self) -> bool:
        """Whether this side has closed the channel. Only a read or a write detects that the peer is gone."""
        return self._closed

    async def wait_closed(self) -> None:
        await self._closed_event.wait()

    @property
    @abstractmethod
    def peer_names(self) -> frozenset[str]:
        """The DNS names in the peer's verified certificate. Empty without TLS."""

    @abstractmethod
    def _try_read(self, view: memoryview, waited: bool) -> int | None:
        """Read available bytes into `view` without blocking.

        Args:
            waited: Whether the caller has already waited for the socket to become readable.

        Returns:
            The number of bytes, 0 at the end of the stream, or None if the caller must wait.
        """

    @abstractmethod
    def _min_expected_bytes(self, view: memoryview) -> int:
        """Return how many more bytes are certain to arrive on the socket before `view` can be filled."""

    async def read_some(self, view: memoryview) -> int:
        """Wait for data and read up to `len(view)` bytes into `view`.

        Return the count, or 0 at the end of the stream.

        `view` must be a non-empty, writable view of bytes, and no larger than the data that the peer is going
        to send: a large read may wait until it can be filled or `WAKE_BYTES` have arrived.

        Raises:
            DwcpError: `closed` if the connection broke.
        """
        waited = False
        while (count := self._try_read(view, waited)) is None:
            self._set_low_watermark(self._min_expected_bytes(view))
            await self._wait_readable()
            waited = True
        return count

    def read_blocking(self, view: memoryview, timeout: float) -> int | None:
        """Like `read_some`, for a thread that has borrowed the channel.

        Return None if too little data arrives within `timeout` seconds.
        """
        waited = False
        while (count := self._try_read(view, waited)) is None:
            self._set_low_watermark(self._min_expected_bytes(view))
            if not self._poll(select.POLLIN, int(timeout * 1000)):
                return None
            waited = True
        return count

    async def read_into(self, view: memoryview) -> None:
        """Fill `view` completely.

        Raises:
            DwcpError: `closed` if the stream ends first.
        """
        filled = 0
        while filled < len(view):
            count = await self.read_some(view[filled:])
            if not count:
                raise closed_error(self.peer, f"closed with {len(view) - filled} bytes still expected")
            filled += count

    @abstractmethod
    def _wire_chunks(self, buffers: tuple[Bytes, ...]) -> Iterable[list[memoryview]]:
        """Return the bytes to send over TCP for `buffers`, as lists of non-empty buffers.

        They may be produced lazily, while earlier ones are sent.
        """

    async def send(self, *buffers: Bytes) -> None:
        """Pass all buffers to the kernel in order, waiting whenever the peer reads too slowly.

        The buffers must not change until the call returns, and can be reused afterwards.

        Raises:
            DwcpError: `closed` if the connection broke.
        """
        for chunk in self._wire_chunks(buffers):
            await self._transmit(chunk)

    def send_blocking(self, *buffers: Bytes) -> None:
        """Like `send`, for a thread that has borrowed the channel. It has no timeout."""
        for chunk in self._wire_chunks(buffers):
            while chunk:
                self._try_send(chunk)
                if chunk:
                    self._poll(select.POLLOUT, None)

    async def lend_to_thread[T](self, threads: Executor, work: Callable[..., T], *arguments: Any) -> T:
        """Run `work(*arguments)` in a thread, where it may call `read_blocking` or `send_blocking`.

        The thread can then move many blocks without returning to the event loop after each one. Cancellation
        closes the channel, because the position in the stream is then unknown. The thread notices the next
        time it uses the channel.
        """
        if self._closed:
            raise self._local_close_error()
        running = in_thread(threads, work, *arguments)
        self._borrower = running
        running.add_done_callback(self._on_thread_done)
        try:
            return await shield(running)
        except asyncio.CancelledError:
            self.close()
            raise

    def _on_thread_done(self, running: asyncio.Future[Any]) -> None:
        self._borrower = None
        discard_exception(running)
        if self._closed:
            self._sock.close()

    @property
    def unread_bytes(self) -> int:
        """The number of received bytes that are waiting in the socket, or 0 if the channel is closed."""
        if self._closed:
            return 0
        count = array.array("i", [0])
        fcntl.ioctl(self._sock, termios.FIONREAD, count)
        return count[0]

    async def close_gracefully(self, linger: float = LINGER_SECONDS) -> None:
        """End the stream so that the peer can read everything that was sent, then close.

        Errors are suppressed.

        Closing a socket that has unread bytes makes the kernel reset the connection, and the reset can
        overtake the last data sent, such as an ERROR frame. Incoming bytes are therefore discarded until the
        peer closes too, for at most `linger` seconds.

        A task that is waiting to read fails with `closed`. So does a task that is in the middle of a send, or
        a thread that has borrowed the channel; in those two cases the connection is closed abruptly.
        """
        try:
            if self._closed or self._borrower is not None or _is_pending(self._writer):
                return
            if self._reader is not None and _is_pending(self._reader):
                self._reader.set_exception(self._local_close_error())
                # The event loop allows one reader per socket, so let that task finish before reading here.
                await asyncio.sleep(0)
            with contextlib.suppress(Exception):
                async with asyncio.timeout(linger):
                    await self._send_close_notify()
                    self._sock.shutdown(socket.SHUT_WR)
                    discarded = bytearray(_DISCARD_BUFFER_BYTES)
                    while await self._receive(memoryview(discarded)):
                        pass
        finally:
            self.close()

    def close(self) -> None:
        """Close the connection immediately; waiting tasks fail with `closed`. Safe to call more than once."""
        if self._closed:
            return
        self._closed = True
        self._closed_event.set()
        self._loop.remove_reader(self._sock.fileno())
        self._loop.remove_writer(self._sock.fileno())
        for waiter in (self._reader, self._writer):
            if waiter is not None and _is_pending(waiter):
                waiter.set_exception(self._local_close_error())
        if self._borrower is None:
            self._sock.close()
            return
        # The thread still uses the file descriptor, which would be reused for another file once it is closed.
        # So only wake the thread here; `_on_thread_done` closes the socket after the thread has finished.
        with contextlib.suppress(OSError):
            self._sock.shutdown(socket.SHUT_RDWR)

    @abstractmethod
    async def _send_close_notify(self) -> None:
        """Send the protocol's end-of-stream message, if it has one, before the TCP shutdown."""

    async def _receive(self, view: memoryview) -> int:
        """Read raw TCP bytes into `view`. Return the count, or 0 at the end of the stream.

        This yields to the event loop even if data is available, so that a peer that never stops sending
        cannot starve other tasks.
        """
        while True:
            self._set_low_watermark(1)
            await self._wait_readable()
            if (count := self._try_recv(view)) is not None:
                return count

    def _try_recv(self, view: memoryview) -> int | None:
        """Read raw TCP bytes into `view` without blocking. Return the count, or None if none arrived."""
        if self._closed:
            raise self._local_close_error()
        try:
            count = self._sock.recv_into(view)
        except (BlockingIOError, InterruptedError):
            return None
        except OSError as error:
            raise closed_error(self.peer, f"failed while reading: {describe_os_error(error)}") from error
        if not count and self._closed:
            # The event loop closed the channel while a thread was reading. The peer did not end the stream.
            raise self._local_close_error()
        self.bytes_in += count
        return count

    def _set_low_watermark(self, min_bytes: int) -> None:
        """Make the socket readable once `min_bytes` (at most `WAKE_BYTES`) arrive or the stream ends."""
        min_bytes = min(min_bytes, WAKE_BYTES)
        if min_bytes != self._low_watermark and not self._closed:
            self._sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, min_bytes)
            self._low_watermark = min_bytes

    async def _transmit(self, buffers: list[memoryview]) -> None:
        """Write all `buffers` to the socket, emptying the list. No buffer may be empty."""
        while buffers:
            count = self._try_send(buffers)
            if buffers:
                await self._wait_writable()
                self._bytes_until_yield = YIELD_AFTER_BYTES
                continue
            self._bytes_until_yield -= count
            if self._bytes_until_yield <= 0:
                self._bytes_until_yield = YIELD_AFTER_BYTES
                await asyncio.sleep(0)

    def _try_send(self, buffers: list[memoryview]) -> int:
        """Send as much as the kernel accepts now, remove it from `buffers`, and return the byte count."""
        if self._closed:
            raise self._local_close_error()
        try:
            count = self._sock.sendmsg(buffers[:_MAX_BUFFERS_PER_CALL])
        except (BlockingIOError, InterruptedError):
            return 0
        except OSError as error:
            raise closed_error(self.peer, f"failed while sending: {describe_os_error(error)}") from error
        self.bytes_out += count
        _consume(buffers, count)
        return count

    def _poll(self, event: int, milliseconds: int | None) -> bool:
        """Block the thread until the `select.poll` event occurs or the connection ends.

        Return False on timeout.
        """
        poll = self._polls.get(event)
        if poll is None:
            poll = self._polls[event] = select.poll()
            poll.register(self._sock, event)
        return bool(poll.poll(milliseconds))

    async def _wait_readable(self) -> None:
        self._reader = self._loop.create_future()
        await self._wait_for_io(self._reader, self._loop.add_reader, self._loop.remove_reader)

    async def _wait_writable(self) -> None:
        self._writer = self._loop.create_future()
        await self._wait_for_io(self._writer, self._loop.add_writer, self._loop.remove_writer)

    async def _wait_for_io(
        self, waiter: asyncio.Future[None], watch: Callable[..., object], unwatch: Callable[..., object]
    ) -> None:
        if self._closed:
            raise self._local_close_error()
        descriptor = self._sock.fileno()
        watch(descriptor, _wake, waiter)
        try:
            await waiter
        finally:
            # A closed socket's descriptor may already belong to another socket, whose watcher must stay.
            if not self._closed:
                unwatch(descriptor)

    def _local_close_error(self) -> Exception:
        return closed_error(self.peer, "was closed locally")


class PlainChannel(Channel):
    """An unencrypted channel with an unauthenticated peer.

    Use it for loopback and for networks that are secured by other means.
    """

    @property
    def peer_names(self) -> frozenset[str]:
        return frozenset()

    def _try_read(self, view: memoryview, waited: bool) -> int | None:
        # A large read waits even if data is available, so that one system call also picks up what arrives in
        # the meantime. That doubles the throughput over loopback, and no stream can starve the others.
        return self._try_recv(view) if waited or len(view) <= SMALL_READ_BYTES else None

    def _min_expected_bytes(self, view: memoryview) -> int:
        # A small frame may arrive byte by byte, and each byte shows that the peer is alive.
        return len(view) if len(view) > SMALL_READ_BYTES else 1

    def _wire_chunks(self, buffers: tuple[Bytes, ...]) -> Iterable[list[memoryview]]:
        return [as_byte_views(buffers)]

    async def _send_close_notify(self) -> None:
        """Send nothing: the TCP shutdown is enough."""


def closed_error(peer: str, detail: str) -> DwcpError:
    """Return a `closed` error that reads "the connection with <peer> <detail>". `peer` is `host:port`."""
    return DwcpError(ErrorCode.CLOSED, f"the connection with {peer} {detail}")


def timeout_error(operation: str, seconds: float, advice: str) -> DwcpError:
    return DwcpError(ErrorCode.TIMEOUT, f"{operation} timed out after {seconds:g} s: {advice}")


def as_byte_views(buffers: tuple[Bytes, ...]) -> list[memoryview]:
    """Return the non-empty buffers as flat views of bytes."""
    return [memoryview(buffer).cast("B") for buffer in buffers if len(buffer)]


def describe_os_error(error: OSError) -> str:
    """Return the system's description of an error in lowercase, without the exception's class name."""
    if isinstance(error, socket.gaierror):
        # Its error numbers come from the resolver and are not errno values.
        return (error.strerror or "unknown name").lower()
    return (os.strerror(error.errno) if error.errno else str(error) or "unknown error").lower()


def _consume(buffers: list[memoryview], count: int) -> None:
    """Remove the first `count` bytes from `buffers`, in place."""
    done = 0
    for buffer in buffers:
        if count < len(buffer):
            break
        count -= len(buffer)
        done += 1
    del buffers[:done]
    if count:
        buffers[0] = buffers[0][count:]


def _is_pending(waiter: asyncio.Future[None] | None) -> bool:
    return waiter is not None and not waiter.done()


def _wake(waiter: asyncio.Future[None]) -> None:
    if not waiter.done():
        waiter.set_result(None)


def format_endpoint(host: str, port: int) -> str:
    """Return `host:port`, with an IPv6 address in brackets."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _peer_address(sock: socket.socket) -> str:
    try:
        name = sock.getpeername()
    except OSError:
        return "a disconnected peer"
    if isinstance(name, tuple):
        return format_endpoint(*name[:2])
    return str(name) or "a local peer"

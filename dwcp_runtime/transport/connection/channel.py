"""A connected byte stream between two agents, for gigabytes per second and under flow control.

The caller owns the memory: reads fill a buffer that it gives, writes take a list of buffers, and nothing is
queued in between. What the peer does not read is not read from the disk either.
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
from typing import Any, Final, TypeVar

from dwcp_runtime.encoding.block_digest import Bytes
from dwcp_runtime.transport.connection.in_thread import discard_exception, in_thread
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

T = TypeVar("T")

YIELD_AFTER_BYTES: Final = 1 << 20
"""Bytes that a channel sends without waiting before it lets other tasks run. A peer that reads as fast as
this end writes would otherwise starve the other streams, the control connection and the timers."""

LINGER_SECONDS: Final = 2.0

WAKE_BYTES: Final = 1 << 18
"""Bytes that must have come before a reader who wants as many is woken: a quarter of a block of the default
size. With fewer it would be woken for nearly every packet."""

SMALL_READ_BYTES: Final = 1 << 12
"""A read of up to so many bytes is tried before it waits for the socket. It is for the header of a frame,
which has mostly come together with the end of the frame before."""

_DISCARD_BUFFER_BYTES: Final = 1 << 16

_MAX_BUFFERS_PER_CALL: Final = 64
"""Buffers that one `sendmsg` gets. The kernel takes 1024 (IOV_MAX)."""


class Channel(ABC):
    """One connected TCP socket, plain or TLS. Made by `dial` and `listen`.

    One may read while another writes, each a task or a thread that the channel is lent to; two readers or
    two writers at once are a mistake of the caller. A cancelled `read_some` has taken nothing. After a
    cancelled or failed `read_into` or `send` the place in the stream is lost, and closing is all that is
    left to do.
    """

    def __init__(self, sock: socket.socket) -> None:
        sock.setblocking(False)
        self._sock = sock
        self._loop = asyncio.get_running_loop()
        self._reader: asyncio.Future[None] | None = None
        self._writer: asyncio.Future[None] | None = None
        self._bytes_until_yield = YIELD_AFTER_BYTES
        """Bytes that may still be sent before other tasks have their turn."""
        self._low_watermark = 1
        """With how many bytes the kernel now calls the socket readable (SO_RCVLOWAT)."""
        self._closed = False
        self._closed_event = asyncio.Event()
        self._borrower: asyncio.Future[Any] | None = None
        self._polls: dict[int, select.poll] = {}
        self.peer = _peer_address(sock)
        self.bytes_in = 0
        self.bytes_out = 0

    @property
    def sock(self) -> socket.socket:
        """The TCP socket, for its options and TCP_INFO. Reading or writing it breaks the stream."""
        return self._sock

    @property
    def closed(self) -> bool:
        """Whether this end was closed. A peer that went away is noticed by reading or writing."""
        return self._closed

    async def wait_closed(self) -> None:
        await self._closed_event.wait()

    @property
    @abstractmethod
    def peer_names(self) -> frozenset[str]:
        """DNS names in the peer's verified certificate; none on a plain channel."""

    @abstractmethod
    def _try_read(self, view: memoryview, waited: bool) -> int | None:
        """What is there now, into `view`: how many bytes, 0 at the end; None when it has to be waited for.
        `waited`: whether that was done already."""

    @abstractmethod
    def _min_expected_bytes(self, view: memoryview) -> int:
        """Bytes that are on their way for sure when somebody wants to fill `view`."""

    async def read_some(self, view: memoryview) -> int:
        """Wait for bytes, put up to `len(view)` of them into `view`, and say how many; 0 at the end.

        `view` is writable, of bytes, and not empty. As many bytes must be on their way as it
        takes: of a large one it may wait for all, or for `WAKE_BYTES`. Raises the typed error `closed`
        when the connection broke.
        """
        waited = False
        while (count := self._try_read(view, waited)) is None:
            self._set_low_watermark(self._min_expected_bytes(view))
            await self._wait_readable()
            waited = True
        return count

    def read_blocking(self, view: memoryview, timeout: float) -> int | None:
        """`read_some` for the thread that has the channel: None when too little came in time."""
        waited = False
        while (count := self._try_read(view, waited)) is None:
            self._set_low_watermark(self._min_expected_bytes(view))
            if not self._poll(select.POLLIN, int(timeout * 1000)):
                return None
            waited = True
        return count

    async def read_into(self, view: memoryview) -> None:
        """Fill the whole of `view`; the typed error `closed` when the stream ends before."""
        filled = 0
        while filled < len(view):
            count = await self.read_some(view[filled:])
            if not count:
                raise closed_error(self.peer, f"closed with {len(view) - filled} bytes still expected")
            filled += count

    @abstractmethod
    def _wire_chunks(self, buffers: tuple[Bytes, ...]) -> Iterable[list[memoryview]]:
        """What goes over TCP for them, made while it is sent: lists of buffers, none of them empty."""

    async def send(self, *buffers: Bytes) -> None:
        """Hand all bytes of all buffers, in order, to the kernel; waits while the peer reads too slowly.

        The buffers must not change before it returns; then they may be used again.
        Raises the typed error `closed` when the connection broke.
        """
        for chunk in self._wire_chunks(buffers):
            await self._transmit(chunk)

    def send_blocking(self, *buffers: Bytes) -> None:
        """`send` for the thread that has the channel: it waits as long as the peer makes it wait."""
        for chunk in self._wire_chunks(buffers):
            while chunk:
                self._try_send(chunk)
                if chunk:
                    self._poll(select.POLLOUT, None)

    async def lend_to_thread(self, threads: Executor, work: Callable[..., T], *arguments: Any) -> T:
        """Run `work(*arguments)` in a thread that reads by `read_now` or sends by `send_now`: what moves many
        blocks so need not come back to the event loop with each.

        Cancelled, it closes the channel, whose place in the stream is lost; the thread learns of that as soon
        as it next uses the channel.
        """
        if self._closed:
            raise self._local_close_error()
        running = in_thread(threads, work, *arguments)
        self._borrower = running
        running.add_done_callback(self._on_thread_done)
        try:
            return await asyncio.shield(running)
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
        """Bytes that have come and that nobody has read yet; none of a closed channel."""
        if self._closed:
            return 0
        count = array.array("i", [0])
        fcntl.ioctl(self._sock, termios.FIONREAD, count)
        return count[0]

    async def close_gracefully(self, linger: float = LINGER_SECONDS) -> None:
        """End the stream so that the peer reads everything sent, then close. Raises nothing of its own.

        Closing a socket with unread bytes makes the kernel reset the connection, and a reset may overtake
        what was sent last, such as the reason for the end. Hence bytes that still arrive are read and dropped
        until the peer ends too, at most for `linger` seconds. A task that waits to read gets the typed error
        `closed`. One that is in the middle of sending does too, and then there is no end to send, only a cut;
        so does a thread that has the channel.
        """
        try:
            if self._closed or self._borrower is not None or _is_pending(self._writer):
                return
            if self._reader is not None and _is_pending(self._reader):
                self._reader.set_exception(self._local_close_error())
                # The event loop has one reader for a socket: that task must have left before this one reads.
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
        """Drop the connection at once. Tasks that wait on it get the typed error `closed`. Repeatable."""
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
        # The thread knows the socket by its number, which a closed socket leaves to the next one that is
        # opened. So this only wakes the thread; `_given_back` closes the socket when the thread has ended.
        with contextlib.suppress(OSError):
            self._sock.shutdown(socket.SHUT_RDWR)

    @abstractmethod
    async def _send_close_notify(self) -> None:
        """Send what the protocol says at the end of a stream, before TCP's own end."""

    async def _receive(self, view: memoryview) -> int:
        """Bytes as they come from TCP into `view`; 0 at the end. It waits also when bytes are there, so that
        a peer that sends without end keeps no other task from its turn."""
        while True:
            self._set_low_watermark(1)
            await self._wait_readable()
            if (count := self._try_recv(view)) is not None:
                return count

    def _try_recv(self, view: memoryview) -> int | None:
        """Bytes that are there, into `view`; None when there are none."""
        if self._closed:
            raise self._local_close_error()
        try:
            count = self._sock.recv_into(view)
        except (BlockingIOError, InterruptedError):
            return None
        except OSError as error:
            raise closed_error(self.peer, f"failed while reading: {describe_os_error(error)}") from error
        if not count and self._closed:
            # Closed from the event loop while a thread was reading: that is no end that the peer sent.
            raise self._local_close_error()
        self.bytes_in += count
        return count

    def _set_low_watermark(self, min_bytes: int) -> None:
        """Let the kernel call the socket readable when `least` bytes are there, or `WAKE_BYTES`, or no more
        will come."""
        min_bytes = min(min_bytes, WAKE_BYTES)
        if min_bytes != self._low_watermark and not self._closed:
            self._sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, min_bytes)
            self._low_watermark = min_bytes

    async def _transmit(self, buffers: list[memoryview]) -> None:
        """All bytes of `buffers`, none of them empty, to TCP. Uses up the list."""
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
        """As much of `buffers` as the kernel takes now; drops it from the list, and says how much."""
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
        """Wait in a thread for what `select.poll` calls `event`, or for the end; False when neither came."""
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
            # A closed socket's number may already belong to another one, whose watch must stay.
            if not self._closed:
                unwatch(descriptor)

    def _local_close_error(self) -> Exception:
        return closed_error(self.peer, "was closed locally")


class PlainChannel(Channel):
    """Without TLS: what is sent is what TCP carries. For loopback and for networks that are protected by
    other means. Nothing says who the peer is."""

    @property
    def peer_names(self) -> frozenset[str]:
        return frozenset()

    def _try_read(self, view: memoryview, waited: bool) -> int | None:
        # What is large is waited for also when bytes are there: what arrives meanwhile comes with the same
        # call. Over loopback that doubles the rate, and no stream can keep the others from their turn.
        return self._try_recv(view) if waited or len(view) <= SMALL_READ_BYTES else None

    def _min_expected_bytes(self, view: memoryview) -> int:
        # A small frame may come byte by byte, and each byte shows that the peer is alive.
        return len(view) if len(view) > SMALL_READ_BYTES else 1

    def _wire_chunks(self, buffers: tuple[Bytes, ...]) -> Iterable[list[memoryview]]:
        return [as_byte_views(buffers)]

    async def _send_close_notify(self) -> None:
        """Nothing: the end of the TCP stream is enough."""


def closed_error(peer: str, detail: str) -> DwcpError:
    """`peer` is host and port, `why` completes the sentence."""
    return DwcpError(ErrorCode.CLOSED, f"the connection with {peer} {detail}")


def timeout_error(operation: str, seconds: float, advice: str) -> DwcpError:
    return DwcpError(ErrorCode.TIMEOUT, f"{operation} timed out after {seconds:g} s: {advice}")


def as_byte_views(buffers: tuple[Bytes, ...]) -> list[memoryview]:
    """The buffers that hold anything, as views of single bytes."""
    return [memoryview(buffer).cast("B") for buffer in buffers if len(buffer)]


def describe_os_error(error: OSError) -> str:
    """What the system says of an error, without the name of a Python class."""
    if isinstance(error, socket.gaierror):
        # Its numbers are those of the name service, not of the system.
        return (error.strerror or "unknown name").lower()
    return (os.strerror(error.errno) if error.errno else str(error) or "unknown error").lower()


def _consume(buffers: list[memoryview], count: int) -> None:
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
    """Host and port as people write them: an IPv6 address in brackets."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _peer_address(sock: socket.socket) -> str:
    try:
        name = sock.getpeername()
    except OSError:
        return "a disconnected peer"
    if isinstance(name, tuple):
        return format_endpoint(*name[:2])
    return str(name) or "a local peer"

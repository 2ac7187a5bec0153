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
from dwcp_runtime.transport.connection.in_thread import drop_failure, in_thread
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

T = TypeVar("T")

TURN_BYTES: Final = 1 << 20
"""Bytes that a channel sends without waiting before it lets other tasks run. A peer that reads as fast as
this end writes would otherwise starve the other streams, the control connection and the timers."""

LINGER_SECONDS: Final = 2.0

WAKE_BYTES: Final = 1 << 18
"""Bytes that must have come before a reader who wants as many is woken: a quarter of a block of the default
size. With fewer it would be woken for nearly every packet."""

SMALL_READ_BYTES: Final = 1 << 12
"""A read of up to so many bytes is tried before it waits for the socket. It is for the header of a frame,
which has mostly come together with the end of the frame before."""

_DROPPED_BYTES: Final = 1 << 16

_BUFFERS_PER_CALL: Final = 64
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
        self._turn_left = TURN_BYTES
        """Bytes that may still be sent before other tasks have their turn."""
        self._wake_bytes = 1
        """With how many bytes the kernel now calls the socket readable (SO_RCVLOWAT)."""
        self._closed = False
        self._end = asyncio.Event()
        self._borrower: asyncio.Future[Any] | None = None
        self._polls: dict[int, select.poll] = {}
        self.peer = _peer(sock)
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
        await self._end.wait()

    @property
    @abstractmethod
    def peer_names(self) -> frozenset[str]:
        """DNS names in the peer's verified certificate; none on a plain channel."""

    @abstractmethod
    def _take(self, view: memoryview, waited: bool) -> int | None:
        """What is there now, into `view`: how many bytes, 0 at the end; None when it has to be waited for.
        `waited`: whether that was done already."""

    @abstractmethod
    def _least(self, view: memoryview) -> int:
        """Bytes that are on their way for sure when somebody wants to fill `view`."""

    async def read_some(self, view: memoryview) -> int:
        """Wait for bytes, put up to `len(view)` of them into `view`, and say how many; 0 at the end.

        `view` is writable, of bytes, and not empty. As many bytes must be on their way as it
        takes: of a large one it may wait for all, or for `WAKE_BYTES`. Raises the typed error `closed`
        when the connection broke.
        """
        waited = False
        while (count := self._take(view, waited)) is None:
            self._wake_at(self._least(view))
            await self._readable()
            waited = True
        return count

    def read_now(self, view: memoryview, timeout: float) -> int | None:
        """`read_some` for the thread that has the channel: None when too little came in time."""
        waited = False
        while (count := self._take(view, waited)) is None:
            self._wake_at(self._least(view))
            if not self._ready(select.POLLIN, int(timeout * 1000)):
                return None
            waited = True
        return count

    async def read_into(self, view: memoryview) -> None:
        """Fill the whole of `view`; the typed error `closed` when the stream ends before."""
        have = 0
        while have < len(view):
            count = await self.read_some(view[have:])
            if not count:
                raise closed(self.peer, f"closed with {len(view) - have} bytes still expected")
            have += count

    @abstractmethod
    def _pieces(self, buffers: tuple[Bytes, ...]) -> Iterable[list[memoryview]]:
        """What goes over TCP for them, made while it is sent: lists of buffers, none of them empty."""

    async def send(self, *buffers: Bytes) -> None:
        """Hand all bytes of all buffers, in order, to the kernel; waits while the peer reads too slowly.

        The buffers must not change before it returns; then they may be used again.
        Raises the typed error `closed` when the connection broke.
        """
        for piece in self._pieces(buffers):
            await self._transmit(piece)

    def send_now(self, *buffers: Bytes) -> None:
        """`send` for the thread that has the channel: it waits as long as the peer makes it wait."""
        for piece in self._pieces(buffers):
            while piece:
                self._push(piece)
                if piece:
                    self._ready(select.POLLOUT, None)

    async def lend(self, threads: Executor, work: Callable[..., T], *arguments: Any) -> T:
        """Run `work(*arguments)` in a thread that reads by `read_now` or sends by `send_now`: what moves many
        blocks so need not come back to the event loop with each.

        Cancelled, it closes the channel, whose place in the stream is lost; the thread learns of that as soon
        as it next uses the channel.
        """
        if self._closed:
            raise self._gone()
        running = in_thread(threads, work, *arguments)
        self._borrower = running
        running.add_done_callback(self._given_back)
        try:
            return await asyncio.shield(running)
        except asyncio.CancelledError:
            self.close()
            raise

    def _given_back(self, running: asyncio.Future[Any]) -> None:
        self._borrower = None
        drop_failure(running)
        if self._closed:
            self._sock.close()

    @property
    def waiting(self) -> int:
        """Bytes that have come and that nobody has read yet; none of a closed channel."""
        if self._closed:
            return 0
        count = array.array("i", [0])
        fcntl.ioctl(self._sock, termios.FIONREAD, count)
        return count[0]

    async def shut(self, linger: float = LINGER_SECONDS) -> None:
        """End the stream so that the peer reads everything sent, then close. Raises nothing of its own.

        Closing a socket with unread bytes makes the kernel reset the connection, and a reset may overtake
        what was sent last, such as the reason for the end. Hence bytes that still arrive are read and dropped
        until the peer ends too, at most for `linger` seconds. A task that waits to read gets the typed error
        `closed`. One that is in the middle of sending does too, and then there is no end to send, only a cut;
        so does a thread that has the channel.
        """
        try:
            if self._closed or self._borrower is not None or _waits(self._writer):
                return
            if self._reader is not None and _waits(self._reader):
                self._reader.set_exception(self._gone())
                # The event loop has one reader for a socket: that task must have left before this one reads.
                await asyncio.sleep(0)
            with contextlib.suppress(Exception):
                async with asyncio.timeout(linger):
                    await self._send_end()
                    self._sock.shutdown(socket.SHUT_WR)
                    dropped = bytearray(_DROPPED_BYTES)
                    while await self._receive(memoryview(dropped)):
                        pass
        finally:
            self.close()

    def close(self) -> None:
        """Drop the connection at once. Tasks that wait on it get the typed error `closed`. Repeatable."""
        if self._closed:
            return
        self._closed = True
        self._end.set()
        self._loop.remove_reader(self._sock.fileno())
        self._loop.remove_writer(self._sock.fileno())
        for waiter in (self._reader, self._writer):
            if waiter is not None and _waits(waiter):
                waiter.set_exception(self._gone())
        if self._borrower is None:
            self._sock.close()
            return
        # The thread knows the socket by its number, which a closed socket leaves to the next one that is
        # opened. So this only wakes the thread; `_given_back` closes the socket when the thread has ended.
        with contextlib.suppress(OSError):
            self._sock.shutdown(socket.SHUT_RDWR)

    @abstractmethod
    async def _send_end(self) -> None:
        """Send what the protocol says at the end of a stream, before TCP's own end."""

    async def _receive(self, view: memoryview) -> int:
        """Bytes as they come from TCP into `view`; 0 at the end. It waits also when bytes are there, so that
        a peer that sends without end keeps no other task from its turn."""
        while True:
            self._wake_at(1)
            await self._readable()
            if (count := self._pull(view)) is not None:
                return count

    def _pull(self, view: memoryview) -> int | None:
        """Bytes that are there, into `view`; None when there are none."""
        if self._closed:
            raise self._gone()
        try:
            count = self._sock.recv_into(view)
        except (BlockingIOError, InterruptedError):
            return None
        except OSError as error:
            raise closed(self.peer, f"failed while reading: {reason(error)}") from error
        if not count and self._closed:
            # Closed from the event loop while a thread was reading: that is no end that the peer sent.
            raise self._gone()
        self.bytes_in += count
        return count

    def _wake_at(self, least: int) -> None:
        """Let the kernel call the socket readable when `least` bytes are there, or `WAKE_BYTES`, or no more
        will come."""
        least = min(least, WAKE_BYTES)
        if least != self._wake_bytes and not self._closed:
            self._sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, least)
            self._wake_bytes = least

    async def _transmit(self, buffers: list[memoryview]) -> None:
        """All bytes of `buffers`, none of them empty, to TCP. Uses up the list."""
        while buffers:
            count = self._push(buffers)
            if buffers:
                await self._writable()
                self._turn_left = TURN_BYTES
                continue
            self._turn_left -= count
            if self._turn_left <= 0:
                self._turn_left = TURN_BYTES
                await asyncio.sleep(0)

    def _push(self, buffers: list[memoryview]) -> int:
        """As much of `buffers` as the kernel takes now; drops it from the list, and says how much."""
        if self._closed:
            raise self._gone()
        try:
            count = self._sock.sendmsg(buffers[:_BUFFERS_PER_CALL])
        except (BlockingIOError, InterruptedError):
            return 0
        except OSError as error:
            raise closed(self.peer, f"failed while sending: {reason(error)}") from error
        self.bytes_out += count
        _drop(buffers, count)
        return count

    def _ready(self, event: int, milliseconds: int | None) -> bool:
        """Wait in a thread for what `select.poll` calls `event`, or for the end; False when neither came."""
        poll = self._polls.get(event)
        if poll is None:
            poll = self._polls[event] = select.poll()
            poll.register(self._sock, event)
        return bool(poll.poll(milliseconds))

    async def _readable(self) -> None:
        self._reader = self._loop.create_future()
        await self._woken(self._reader, self._loop.add_reader, self._loop.remove_reader)

    async def _writable(self) -> None:
        self._writer = self._loop.create_future()
        await self._woken(self._writer, self._loop.add_writer, self._loop.remove_writer)

    async def _woken(
        self, waiter: asyncio.Future[None], watch: Callable[..., object], forget: Callable[..., object]
    ) -> None:
        if self._closed:
            raise self._gone()
        number = self._sock.fileno()
        watch(number, _wake, waiter)
        try:
            await waiter
        finally:
            # A closed socket's number may already belong to another one, whose watch must stay.
            if not self._closed:
                forget(number)

    def _gone(self) -> Exception:
        return closed(self.peer, "was closed locally")


class PlainChannel(Channel):
    """Without TLS: what is sent is what TCP carries. For loopback and for networks that are protected by
    other means. Nothing says who the peer is."""

    @property
    def peer_names(self) -> frozenset[str]:
        return frozenset()

    def _take(self, view: memoryview, waited: bool) -> int | None:
        # What is large is waited for also when bytes are there: what arrives meanwhile comes with the same
        # call. Over loopback that doubles the rate, and no stream can keep the others from their turn.
        return self._pull(view) if waited or len(view) <= SMALL_READ_BYTES else None

    def _least(self, view: memoryview) -> int:
        # A small frame may come byte by byte, and each byte shows that the peer is alive.
        return len(view) if len(view) > SMALL_READ_BYTES else 1

    def _pieces(self, buffers: tuple[Bytes, ...]) -> Iterable[list[memoryview]]:
        return [flat(buffers)]

    async def _send_end(self) -> None:
        """Nothing: the end of the TCP stream is enough."""


def closed(peer: str, why: str) -> DwcpError:
    """`peer` is host and port, `why` completes the sentence."""
    return DwcpError(ErrorCode.CLOSED, f"the connection with {peer} {why}")


def timed_out(what: str, seconds: float, advice: str) -> DwcpError:
    return DwcpError(ErrorCode.TIMEOUT, f"{what} timed out after {seconds:g} s: {advice}")


def flat(buffers: tuple[Bytes, ...]) -> list[memoryview]:
    """The buffers that hold anything, as views of single bytes."""
    return [memoryview(buffer).cast("B") for buffer in buffers if len(buffer)]


def reason(error: OSError) -> str:
    """What the system says of an error, without the name of a Python class."""
    if isinstance(error, socket.gaierror):
        # Its numbers are those of the name service, not of the system.
        return (error.strerror or "unknown name").lower()
    return (os.strerror(error.errno) if error.errno else str(error) or "unknown error").lower()


def _drop(buffers: list[memoryview], count: int) -> None:
    done = 0
    for buffer in buffers:
        if count < len(buffer):
            break
        count -= len(buffer)
        done += 1
    del buffers[:done]
    if count:
        buffers[0] = buffers[0][count:]


def _waits(waiter: asyncio.Future[None] | None) -> bool:
    return waiter is not None and not waiter.done()


def _wake(waiter: asyncio.Future[None]) -> None:
    if not waiter.done():
        waiter.set_result(None)


def endpoint(host: str, port: int) -> str:
    """Host and port as people write them: an IPv6 address in brackets."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _peer(sock: socket.socket) -> str:
    try:
        name = sock.getpeername()
    except OSError:
        return "a disconnected peer"
    if isinstance(name, tuple):
        return endpoint(*name[:2])
    return str(name) or "a local peer"

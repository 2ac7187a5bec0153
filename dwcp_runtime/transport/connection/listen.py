"""Accept connections from agents, with limits for those that have not yet said who they are."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import socket
import ssl
import time
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass
from functools import partial
from typing import Final

from dwcp_runtime.process.pending_connections import ConnectionRoom, accepted
from dwcp_runtime.process.tls_context import TlsContexts
from dwcp_runtime.transport.connection import socket_options
from dwcp_runtime.transport.connection.channel import Channel, PlainChannel, reason, timed_out
from dwcp_runtime.transport.connection.connection_reports import ConnectionReports, Report
from dwcp_runtime.transport.connection.proxy import has_spoken, pass_on
from dwcp_runtime.transport.connection.resolve import Resolved, resolve
from dwcp_runtime.transport.connection.socket_options import SocketPlan
from dwcp_runtime.transport.connection.tls_channel import TlsChannel
from dwcp_runtime.transport.connection.tls_identity import authorise, refusal
from dwcp_runtime.transport.wire import preamble
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.handshake import error_without_handshake

BACKLOG_CONNECTIONS: Final = 1024

_WITHOUT_TLS: Final = DwcpError(
    ErrorCode.NOT_DWCP, "this side requires TLS: use certificates on both sides or on neither"
)


@dataclass(frozen=True, kw_only=True)
class ConnectionLimits:
    """How many connections there may be, and how much time those have that are not welcomed yet."""

    strangers: int = 256
    """Most connections whose peers are not known yet: by a certificate, or without TLS by what they want.
    `ConnectionRoom` shares them among the addresses that they come from."""
    patience_seconds: float = 2.0
    """Seconds after which a stranger may have to go for another one of the same address. A certificate takes
    three round trips, and 0.3 s is a long one."""
    total: int = 4096
    greeting_seconds: float = 10.0
    """Seconds until a stranger has shown a valid certificate, and as many again until it is welcomed."""
    error_seconds: float = 5.0
    """Seconds more in which a handler may tell a stranger that it took too long."""


@dataclass(frozen=True, kw_only=True)
class Arrival:
    """A connection whose peer may come in, by its certificate or because there is no TLS."""

    channel: Channel
    name: str | None
    """The allowed name in the peer's certificate; None without TLS."""
    welcome: Callable[[], None]
    """Say that the peer speaks the protocol: it is no stranger any more and has all the time it wants.
    Until then the connection counts among the strangers, and is ended when their time is over."""


Handler = Callable[[Arrival], Awaitable[None]]
Refuse = Callable[[Channel, DwcpError], Awaitable[None]]


@dataclass(eq=False, kw_only=True)
class _Visit:
    sock: socket.socket
    source: str
    task: asyncio.Task[None] | None = None
    welcomed: bool = False
    authenticated: tuple[str, Channel] | None = None
    """The allowed name in the peer's certificate, and the connection."""


class Listener:
    """A listening socket and the connections that came by it. Made by `listen`."""

    def __init__(
        self,
        sock: socket.socket,
        handler: Handler,
        *,
        contexts: Callable[[], TlsContexts] | None,
        allowed: Callable[[], Collection[str]],
        refuse: Refuse | None,
        report: Report | None,
        elsewhere: str | None,
        limits: ConnectionLimits,
    ) -> None:
        self._sock = sock
        self._handler = handler
        self._contexts = contexts
        self._allowed = allowed
        self._refuse = refuse
        self._elsewhere = elsewhere
        self._limits = limits
        strangers = f"{limits.strangers} unauthenticated connections"
        self._reports = ConnectionReports(report, most=f"{strangers} and {limits.total} in total")
        self._strangers = ConnectionRoom[_Visit](most=limits.strangers, patience=limits.patience_seconds)
        self._visits: set[_Visit] = set()
        self._accepting = asyncio.get_running_loop().create_task(self._accept())

    @property
    def port(self) -> int:
        """Where it listens, also when any free port was asked for."""
        return int(self._sock.getsockname()[1])

    @property
    def turned_away(self) -> int:
        """Connections closed unheard because there were too many."""
        return self._reports.turned_away

    @property
    def strangers(self) -> int:
        return len(self._strangers)

    @property
    def connections(self) -> int:
        return len(self._visits)

    async def close(self, *, grace: float = 0.0) -> None:
        """Accept nothing more, give the connections `grace` seconds to end, then end them."""
        self._accepting.cancel()
        await asyncio.gather(self._accepting, return_exceptions=True)
        self._sock.close()
        self._reports.close()
        tasks = [visit.task for visit in self._visits if visit.task is not None]
        if tasks and grace > 0:
            await asyncio.wait(tasks, timeout=grace)
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def disconnect_removed(self) -> set[str]:
        """Close the connections of peers whose names are no longer allowed, and return those names."""
        allowed = {name.lower() for name in self._allowed()}
        removed = set()
        for name, channel in filter(None, (visit.authenticated for visit in self._visits)):
            if name not in allowed:
                channel.close()
                removed.add(name)
        return removed

    async def _accept(self) -> None:
        async for sock, where in accepted(self._sock, failed=self._cannot_accept):
            visit = _Visit(sock=sock, source=where)
            if self._has_room(visit):
                self._begin(visit)
            else:
                sock.close()

    def _cannot_accept(self, error: OSError) -> None:
        """Out of file descriptors or of kernel memory: another connection has to end first."""
        why = f"cannot accept connections: {reason(error)}; retrying"
        self._reports.ended("the listener", DwcpError(ErrorCode.LIMIT, why))

    def _has_room(self, visit: _Visit) -> bool:
        """Whether this one may stay. Another one may have to go for it."""
        if self.connections >= self._limits.total:
            gone: _Visit | None = visit
        else:
            gone = self._strangers.take_in(visit, visit.source, time.monotonic())
        if gone is not None:
            self._reports.note_turned_away(gone.source)
            if gone.task is not None:
                gone.task.cancel()
        return gone is not visit

    def _begin(self, visit: _Visit) -> None:
        work = self._serve(visit) if self._elsewhere is None else self._pass_on(visit, self._elsewhere)
        visit.task = asyncio.get_running_loop().create_task(work)
        self._visits.add(visit)

        def forget(_: asyncio.Task[None]) -> None:
            self._visits.discard(visit)
            self._strangers.leave(visit)

        visit.task.add_done_callback(forget)

    async def _pass_on(self, visit: _Visit, place: str) -> None:
        """Who it is is judged there. Only one that speaks gets so far: there all come from this agent."""
        try:
            try:
                async with asyncio.timeout(self._limits.greeting_seconds):
                    spoken = await has_spoken(visit.sock)
            except TimeoutError:
                self._reports.ended(visit.source, self._silent())
                return
            self._strangers.leave(visit)
            if spoken:
                await pass_on(visit.sock, place)
        except DwcpError as error:
            self._reports.ended(place, error)
        finally:
            visit.sock.close()

    async def _serve(self, visit: _Visit) -> None:
        try:
            channel = self._channel(visit.sock)
        except BaseException:
            visit.sock.close()
            raise
        limit = asyncio.timeout(self._limits.greeting_seconds)
        try:
            async with limit:
                name = await self._admit(channel)
                if name is not None:
                    visit.authenticated = name, channel
                    self._strangers.leave(visit)
                now = asyncio.get_running_loop().time()
                limit.reschedule(now + self._limits.greeting_seconds + self._limits.error_seconds)
                welcome = partial(self._welcome, visit, limit)
                await self._handler(Arrival(channel=channel, name=name, welcome=welcome))
        except DwcpError as error:
            if visit.welcomed or not _left(error):
                self._reports.ended(channel.peer, error, welcomed=visit.welcomed)
        except Exception as error:
            if limit.expired():
                self._reports.ended(channel.peer, self._silent(), welcomed=visit.welcomed)
            else:
                failure = DwcpError(
                    ErrorCode.INTERNAL, f"a connection failed with an internal error: {error!r}"
                )
                failure.__cause__ = error
                self._reports.ended(channel.peer, failure, welcomed=visit.welcomed)
        finally:
            channel.close()

    def _silent(self) -> DwcpError:
        advice = "reconnect, and start the handshake immediately"
        return timed_out("the handshake", self._limits.greeting_seconds, advice)

    def _welcome(self, visit: _Visit, limit: asyncio.Timeout) -> None:
        if not visit.welcomed:
            visit.welcomed = True
            self._strangers.leave(visit)
            limit.reschedule(None)

    def _channel(self, sock: socket.socket) -> Channel:
        socket_options.apply(sock, SocketPlan())
        if self._contexts is None:
            return PlainChannel(sock)
        return TlsChannel(sock, self._contexts().server, server_side=True)

    async def _admit(self, channel: Channel) -> str | None:
        if not isinstance(channel, TlsChannel):
            return None
        try:
            await channel.handshake()
        except DwcpError as error:
            if error.code is ErrorCode.NOT_DWCP and preamble.may_be_ours(channel.opening):
                # It speaks DWCP without TLS: it would not understand a TLS alert.
                with contextlib.suppress(DwcpError):
                    await PlainChannel(channel.sock).send(error_without_handshake(_WITHOUT_TLS))
            # Not closed at once: the TLS alert that tells the peer why is still on its way.
            await channel.shut(linger=1.0)
            raise
        try:
            return authorise(channel.peer_names, self._allowed(), channel.peer)
        except DwcpError:
            if self._refuse is not None:
                with contextlib.suppress(DwcpError):
                    await self._refuse(channel, refusal(channel.peer_names, channel.peer))
            await channel.shut(linger=1.0)
            raise


async def listen(
    host: str,
    port: int,
    handler: Handler,
    *,
    contexts: Callable[[], TlsContexts] | None,
    allowed: Callable[[], Collection[str]] = frozenset,
    refuse: Refuse | None = None,
    report: Report | None = None,
    elsewhere: str | None = None,
    limits: ConnectionLimits = ConnectionLimits(),
) -> Listener:
    """Listen on the address `host` (empty for all) and `port` (0 for a free one).

    Every connection gets a task that runs `handler`; when it returns, the connection is closed. `contexts`
    is asked for every connection, as `TlsFolder.contexts` is meant to be; None is no TLS. `allowed` are the
    names of which a certificate must have one; it too is asked every time. A peer whose valid certificate has
    none of them is given to `refuse`, which may say so in the protocol's words. `report` gets the address and
    what ended a connection, of refused ones as of those that the handler raised for, but not of those that
    left before they were welcomed: they probed the port, or were dialled ahead by a sender that was refused
    by another connection or has no use for them any more. Of strangers of one host that are refused for one
    reason, one a second is reported; the third argument is how many it stands for. To
    `elsewhere`, a `host:port`, connections are passed on, unopened.

    Beyond the limits a connection is closed unheard: see `ConnectionRoom` for which one. `report` gets the
    source that most of them came from, at most every ten seconds. Raises the typed error `io` if the address
    cannot be had.
    """
    try:
        found = await resolve(host, port, flags=socket.AI_PASSIVE | socket.AI_ADDRCONFIG)
        # An IPv6 socket for every address takes IPv4 too, so one socket is enough.
        found.sort(key=lambda each: each.family != socket.AF_INET6)
        sock = _bound(found[0])
    except OSError as error:
        raise cannot_listen(host, port, error) from error
    return Listener(
        sock,
        handler,
        contexts=contexts,
        allowed=allowed,
        refuse=refuse,
        report=report,
        elsewhere=elsewhere,
        limits=limits,
    )


def cannot_listen(host: str, port: int, error: OSError) -> DwcpError:
    """The typed error `io` for an address that cannot be had. `host` is empty for all of them."""
    advice = {
        errno.EADDRINUSE: "use another port, or stop the process that is using this one",
        errno.EACCES: "use a port that this user can bind, such as one above 1023",
    }
    return DwcpError(
        ErrorCode.IO,
        f"cannot listen on {host or 'any address'}, port {port}: {reason(error)}; "
        + advice.get(error.errno or 0, "use an address of this host"),
    )


def _left(error: DwcpError) -> bool:
    """Whether the peer only went away, and TLS found nothing wrong with it."""
    return error.code is ErrorCode.CLOSED and not isinstance(error.__cause__, ssl.SSLError)


def _bound(found: Resolved) -> socket.socket:
    family, kind, protocol, address = found
    sock = socket.socket(family, kind, protocol)
    try:
        sock.setblocking(False)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if family == socket.AF_INET6:
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        # What has to be known before the handshake of TCP is inherited from here.
        socket_options.apply(sock, SocketPlan())
        sock.bind(address)
        sock.listen(BACKLOG_CONNECTIONS)
    except BaseException:
        sock.close()
        raise
    return sock

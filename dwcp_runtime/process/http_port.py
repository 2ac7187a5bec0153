"""An HTTP port that no crowd can shut.

It may take requests over TLS and plain ones. The first byte of a connection tells which it is. There is room
for so many connections, and who has shown a certificate has room of its own: however many others come, say
nothing or stay, neither clients nor probes are kept out.
"""

from __future__ import annotations

import asyncio
import os
import resource
import socket
import ssl
import time
from collections.abc import Callable, Coroutine
from dataclasses import dataclass
from typing import Any, Final, Self

from aiohttp import web

from dwcp_runtime.process.pending_connections import PendingConnectionLimiter, accept_forever

TLS_HANDSHAKE_BYTE: Final = b"\x16"
"""What TLS begins with. No HTTP request does."""

HANDSHAKE_TIMEOUT_SECONDS: Final = 10.0
"""How long a client may take to show its certificate."""

EVICTION_GRACE_SECONDS: Final = 2.0
"""How long each connection may stay, whoever else comes from the same place."""

MAX_CONNECTIONS: Final = 2000
"""Of clients. An idle one with TLS takes some ten kB."""

MAX_UNAUTHENTICATED: Final = 256
"""Of those without a certificate, where clients have one. Probes, and whoever asks how things are."""

LINGER_SECONDS: Final = 1.0
"""How long the rest of a body is read that was answered early: else the client might not see the answer."""


def connection_limit() -> int:
    """Where the process may have few descriptors, its connections leave half of them to all else."""
    return min(MAX_CONNECTIONS, resource.getrlimit(resource.RLIMIT_NOFILE)[0] // 2)


@dataclass(eq=False)
class _Connection:
    """One connection."""

    source: str
    setup_task: asyncio.Task[None] | None = None
    handler: web.RequestHandler | None = None
    """Who serves it, once it has said something."""

    @property
    def is_closed(self) -> bool:
        if self.setup_task is None or not self.setup_task.done():
            return False
        return self.handler is None or self.handler.transport is None

    def end(self) -> None:
        if self.handler is not None and self.handler.transport is not None:
            self.handler.transport.abort()
        elif self.setup_task is not None:
            self.setup_task.cancel()


class HttpListener:
    """Takes the connections of a port. Each goes on with a handler of `serving`.

    `contexts` gives the TLS context for the next connection, which is to demand a certificate; without it
    none has TLS. `wait_seconds`: how long a connection may say nothing at first. `strangers`: how many may be
    there without a certificate; None: as many as with one.
    """

    def __init__(
        self,
        contexts: Callable[[], ssl.SSLContext] | None,
        handler_factory: Callable[[], web.RequestHandler],
        *,
        wait_seconds: float,
        max_unauthenticated: int | None = None,
    ) -> None:
        self._contexts = contexts
        self._handler_factory = handler_factory
        self._wait_seconds = wait_seconds
        limit = connection_limit()
        self._unauthenticated = PendingConnectionLimiter[_Connection](
            limit=min(max_unauthenticated or limit, limit), grace_seconds=EVICTION_GRACE_SECONDS
        )
        self._authenticated = PendingConnectionLimiter[_Connection](
            limit=limit, grace_seconds=EVICTION_GRACE_SECONDS
        )
        self._tasks: set[asyncio.Task[None]] = set()

    def open(self, bound: asyncio.Server) -> None:
        """Listen in place of a server that has its addresses, and serves nobody yet."""
        for bound_socket in bound.sockets:
            # The event loop keeps the descriptor itself for the server.
            listening = socket.socket(fileno=os.dup(bound_socket.fileno()))
            listening.setblocking(False)
            listening.listen(1024)
            self._spawn(self._accept_loop(listening))

    async def close(self) -> None:
        """Take no more connections, and end those that have not told yet what they are."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def mark_authenticated(self, handler: web.RequestHandler) -> None:
        """Its client has shown otherwise than by a certificate who it is."""
        connection = next((each for each in self._unauthenticated.all() if each.handler is handler), None)
        if connection is not None:
            self._promote(connection)

    def _promote(self, connection: _Connection) -> None:
        self._unauthenticated.release(connection)
        if not _admit(self._authenticated, connection):
            connection.end()

    def _spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = asyncio.get_running_loop().create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def _accept_loop(self, listening: socket.socket) -> None:
        with listening:
            async for sock, source in accept_forever(listening):
                connection = _Connection(source)
                if _admit(self._unauthenticated, connection):
                    connection.setup_task = self._spawn(self._set_up(sock, connection))
                else:
                    sock.close()

    async def _set_up(self, sock: socket.socket, connection: _Connection) -> None:
        loop = asyncio.get_running_loop()
        try:
            sock.setblocking(False)
            async with asyncio.timeout(self._wait_seconds):
                first = await _peek_first_byte(sock)
            if first == TLS_HANDSHAKE_BYTE and self._contexts is not None:
                _, connection.handler = await loop.connect_accepted_socket(
                    self._handler_factory,
                    sock,
                    ssl=self._contexts(),
                    ssl_handshake_timeout=HANDSHAKE_TIMEOUT_SECONDS,
                )
                self._promote(connection)
            else:
                _, connection.handler = await loop.connect_accepted_socket(self._handler_factory, sock)
        except (OSError, TimeoutError):
            # Also ssl.SSLError: no certificate, or none that is trusted here.
            sock.close()
        except asyncio.CancelledError:
            sock.close()
            raise


def _admit(limiter: PendingConnectionLimiter[_Connection], connection: _Connection) -> bool:
    """Whether there is room for this one. Another one may have to go for it."""
    if limiter.full:
        for existing in limiter.all():
            if existing.is_closed:
                limiter.release(existing)
    evicted = limiter.admit(connection, connection.source, time.monotonic())
    if evicted is not None and evicted is not connection:
        evicted.end()
    return evicted is not connection


async def _peek_first_byte(sock: socket.socket) -> bytes:
    """It stays unread. Empty where the client has closed."""
    loop = asyncio.get_running_loop()
    ready = asyncio.Event()
    loop.add_reader(sock.fileno(), ready.set)
    try:
        await ready.wait()
    finally:
        loop.remove_reader(sock.fileno())
    return sock.recv(1, socket.MSG_PEEK)


IDLE_TIMEOUT_SECONDS: Final = 75.0
"""How long a connection may be idle."""


@dataclass(frozen=True, kw_only=True)
class HttpPort:
    """Close it."""

    number: int
    _listener: HttpListener
    _server: asyncio.Server
    _runner: web.AppRunner

    @classmethod
    async def open(
        cls,
        application: web.Application,
        host: str | None,
        port: int,
        *,
        close_seconds: float,
        contexts: Callable[[], ssl.SSLContext] | None = None,
        max_unauthenticated: int | None = MAX_UNAUTHENTICATED,
    ) -> Self:
        """Listen on `host` (None: every address); port 0 is any free one. `close_seconds`: how long requests
        may still take at the end. The others as `HttpListener` has them. OSError if the port can't be had."""
        runner = web.AppRunner(
            application,
            access_log=None,
            shutdown_timeout=close_seconds,
            keepalive_timeout=IDLE_TIMEOUT_SECONDS,
            lingering_time=LINGER_SECONDS,
        )
        await runner.setup()
        handler_factory = runner.server
        assert handler_factory is not None
        try:
            # It only has the addresses: the doorway takes their connections.
            server = await asyncio.get_running_loop().create_server(
                handler_factory, host, port, backlog=1024, start_serving=False
            )
        except OSError:
            await runner.cleanup()
            raise
        listener = HttpListener(
            contexts,
            handler_factory,
            wait_seconds=IDLE_TIMEOUT_SECONDS,
            max_unauthenticated=max_unauthenticated,
        )
        listener.open(server)
        number = int(server.sockets[0].getsockname()[1])
        return cls(number=number, _listener=listener, _server=server, _runner=runner)

    def mark_authenticated(self, request: web.Request) -> None:
        """Keep room for whoever asks this, as for one with a certificate: it has shown who it is."""
        self._listener.mark_authenticated(request.protocol)

    async def close(self) -> None:
        """Answer what is under way, and close the port."""
        await self._listener.close()
        self._server.close()
        await self._runner.cleanup()

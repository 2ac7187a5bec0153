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

from dwcp_runtime.process.pending_connections import ConnectionRoom, accepted

HANDSHAKE: Final = b"\x16"
"""What TLS begins with. No HTTP request does."""

HANDSHAKE_SECONDS: Final = 10.0
"""How long a client may take to show its certificate."""

PATIENCE_SECONDS: Final = 2.0
"""How long each connection may stay, whoever else comes from the same place."""

MOST_CONNECTIONS: Final = 2000
"""Of clients. An idle one with TLS takes some ten kB."""

MOST_STRANGERS: Final = 256
"""Of those without a certificate, where clients have one. Probes, and whoever asks how things are."""

LINGER_SECONDS: Final = 1.0
"""How long the rest of a body is read that was answered early: else the client might not see the answer."""


def most_connections() -> int:
    """Where the process may have few descriptors, its connections leave half of them to all else."""
    return min(MOST_CONNECTIONS, resource.getrlimit(resource.RLIMIT_NOFILE)[0] // 2)


@dataclass(eq=False)
class _Visit:
    """One connection."""

    source: str
    entering: asyncio.Task[None] | None = None
    handler: web.RequestHandler | None = None
    """Who serves it, once it has said something."""

    @property
    def over(self) -> bool:
        if self.entering is None or not self.entering.done():
            return False
        return self.handler is None or self.handler.transport is None

    def end(self) -> None:
        if self.handler is not None and self.handler.transport is not None:
            self.handler.transport.abort()
        elif self.entering is not None:
            self.entering.cancel()


class Doorway:
    """Takes the connections of a port. Each goes on with a handler of `serving`.

    `contexts` gives the TLS context for the next connection, which is to demand a certificate; without it
    none has TLS. `wait_seconds`: how long a connection may say nothing at first. `strangers`: how many may be
    there without a certificate; None: as many as with one.
    """

    def __init__(
        self,
        contexts: Callable[[], ssl.SSLContext] | None,
        serving: Callable[[], web.RequestHandler],
        *,
        wait_seconds: float,
        strangers: int | None = None,
    ) -> None:
        self._contexts = contexts
        self._serving = serving
        self._wait_seconds = wait_seconds
        most = most_connections()
        self._strangers = ConnectionRoom[_Visit](most=min(strangers or most, most), patience=PATIENCE_SECONDS)
        self._known = ConnectionRoom[_Visit](most=most, patience=PATIENCE_SECONDS)
        self._tasks: set[asyncio.Task[None]] = set()

    def open(self, bound: asyncio.Server) -> None:
        """Listen in place of a server that has its addresses, and serves nobody yet."""
        for each in bound.sockets:
            # The event loop keeps the descriptor itself for the server.
            listening = socket.socket(fileno=os.dup(each.fileno()))
            listening.setblocking(False)
            listening.listen(1024)
            self._begin(self._take(listening))

    async def close(self) -> None:
        """Take no more connections, and end those that have not told yet what they are."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def let_in(self, handler: web.RequestHandler) -> None:
        """Its client has shown otherwise than by a certificate who it is."""
        visit = next((each for each in self._strangers.all() if each.handler is handler), None)
        if visit is not None:
            self._make_known(visit)

    def _make_known(self, visit: _Visit) -> None:
        self._strangers.leave(visit)
        if not _let_in(self._known, visit):
            visit.end()

    def _begin(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = asyncio.get_running_loop().create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def _take(self, listening: socket.socket) -> None:
        with listening:
            async for taken, where in accepted(listening):
                visit = _Visit(where)
                if _let_in(self._strangers, visit):
                    visit.entering = self._begin(self._enter(taken, visit))
                else:
                    taken.close()

    async def _enter(self, taken: socket.socket, visit: _Visit) -> None:
        loop = asyncio.get_running_loop()
        try:
            taken.setblocking(False)
            async with asyncio.timeout(self._wait_seconds):
                first = await _first_byte(taken)
            if first == HANDSHAKE and self._contexts is not None:
                _, visit.handler = await loop.connect_accepted_socket(
                    self._serving, taken, ssl=self._contexts(), ssl_handshake_timeout=HANDSHAKE_SECONDS
                )
                self._make_known(visit)
            else:
                _, visit.handler = await loop.connect_accepted_socket(self._serving, taken)
        except (OSError, TimeoutError):
            # Also ssl.SSLError: no certificate, or none that is trusted here.
            taken.close()
        except asyncio.CancelledError:
            taken.close()
            raise


def _let_in(there: ConnectionRoom[_Visit], visit: _Visit) -> bool:
    """Whether there is room for this one. Another one may have to go for it."""
    if there.full:
        for each in there.all():
            if each.over:
                there.leave(each)
    gone = there.take_in(visit, visit.source, time.monotonic())
    if gone is not None and gone is not visit:
        gone.end()
    return gone is not visit


async def _first_byte(taken: socket.socket) -> bytes:
    """It stays unread. Empty where the client has closed."""
    loop = asyncio.get_running_loop()
    ready = asyncio.Event()
    loop.add_reader(taken.fileno(), ready.set)
    try:
        await ready.wait()
    finally:
        loop.remove_reader(taken.fileno())
    return taken.recv(1, socket.MSG_PEEK)


KEEP_SECONDS: Final = 75.0
"""How long a connection may be idle."""


@dataclass(frozen=True, kw_only=True)
class HttpPort:
    """Close it."""

    number: int
    _doorway: Doorway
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
        strangers: int | None = MOST_STRANGERS,
    ) -> Self:
        """Listen on `host` (None: every address); port 0 is any free one. `close_seconds`: how long requests
        may still take at the end. The others as `Doorway` has them. OSError if the port can't be had."""
        runner = web.AppRunner(
            application,
            access_log=None,
            shutdown_timeout=close_seconds,
            keepalive_timeout=KEEP_SECONDS,
            lingering_time=LINGER_SECONDS,
        )
        await runner.setup()
        serving = runner.server
        assert serving is not None
        try:
            # It only has the addresses: the doorway takes their connections.
            server = await asyncio.get_running_loop().create_server(
                serving, host, port, backlog=1024, start_serving=False
            )
        except OSError:
            await runner.cleanup()
            raise
        doorway = Doorway(contexts, serving, wait_seconds=KEEP_SECONDS, strangers=strangers)
        doorway.open(server)
        number = int(server.sockets[0].getsockname()[1])
        return cls(number=number, _doorway=doorway, _server=server, _runner=runner)

    def let_in(self, request: web.Request) -> None:
        """Keep room for whoever asks this, as for one with a certificate: it has shown who it is."""
        self._doorway.let_in(request.protocol)

    async def close(self) -> None:
        """Answer what is under way, and close the port."""
        await self._doorway.close()
        self._server.close()
        await self._runner.cleanup()

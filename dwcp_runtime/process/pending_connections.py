"""Room for connections whose peers have not said who they are, shared among their addresses."""

from __future__ import annotations

import asyncio
import ipaddress
import socket
from collections import OrderedDict
from collections.abc import AsyncIterator, Callable, Hashable
from typing import Final, Generic, TypeVar

IPV6_SOURCE_BITS: Final = 64
"""Of an IPv6 address, those that name a source (RFC 6177)."""

ACCEPT_RETRY_SECONDS: Final = 0.1
"""Until connections are taken again, when the process had no descriptor left for one."""

ConnectionT = TypeVar("ConnectionT", bound=Hashable)


def source_key(host: str) -> str:
    """What an address counts as: an IPv4 address itself, an IPv6 one as its network."""
    address = ipaddress.ip_address(host.partition("%")[0])
    if isinstance(address, ipaddress.IPv4Address):
        return str(address)
    if address.ipv4_mapped is not None:
        return str(address.ipv4_mapped)
    return str(ipaddress.ip_network((address, IPV6_SOURCE_BITS), strict=False))


async def accept_forever(
    listening: socket.socket, *, on_error: Callable[[OSError], None] = lambda error: None
) -> AsyncIterator[tuple[socket.socket, str]]:
    """The connections that come, each with its source, for ever. `failed` hears why one could not be
    taken."""
    loop = asyncio.get_running_loop()
    while True:
        try:
            sock, address = await loop.sock_accept(listening)
        except OSError as error:
            on_error(error)
            await asyncio.sleep(ACCEPT_RETRY_SECONDS)
            continue
        yield sock, source_key(address[0])
        # To accept what is there doesn't wait: a flood of connections would keep the others from their turn,
        # and a task that is ended before its first turn would leave its socket open.
        await asyncio.sleep(0)


class PendingConnectionLimiter(Generic[ConnectionT]):
    """At most `most` of them. While there is room, a source may have all of it.

    Without room, somebody has to go for each one that comes: the oldest of the source that has most, so that
    a source with few always gets in. The newcomer goes itself if its own source has most, unless the oldest
    there has had `patience` seconds: who means it has said who it is by then. Behind a balancer or NAT that
    shows one address for all, this alone keeps idle connections from locking the others out.
    """

    def __init__(self, *, limit: int, grace_seconds: float) -> None:
        self._limit = limit
        self._grace_seconds = grace_seconds
        self._admitted_at: dict[str, OrderedDict[ConnectionT, float]] = {}
        self._sources: dict[ConnectionT, str] = {}

    def __len__(self) -> int:
        return len(self._sources)

    @property
    def full(self) -> bool:
        return len(self) >= self._limit

    def all(self) -> tuple[ConnectionT, ...]:
        return tuple(self._sources)

    def admit(self, connection: ConnectionT, source: str, now: float) -> ConnectionT | None:
        """Take `who` in, and say who has to go for it: nobody, another one, or `who` itself.

        `now` is in seconds of any clock that never goes back.
        """
        evicted = self._choose_eviction(source, now) if self.full else None
        if self.full and evicted is None:
            return connection
        if evicted is not None:
            self.release(evicted)
        self._admitted_at.setdefault(source, OrderedDict())[connection] = now
        self._sources[connection] = source
        return evicted

    def release(self, connection: ConnectionT) -> None:
        """It has said who it is, or has gone. Repeatable."""
        source = self._sources.pop(connection, None)
        if source is not None:
            del self._admitted_at[source][connection]
            if not self._admitted_at[source]:
                del self._admitted_at[source]

    def _choose_eviction(self, source: str, now: float) -> ConnectionT | None:
        busiest = max(self._admitted_at.values(), key=len)
        same_source = self._admitted_at.get(source) or OrderedDict[ConnectionT, float]()
        # With one place more or less they would only take turns.
        if not same_source or len(busiest) > len(same_source) + 1:
            return next(iter(busiest))
        oldest, admitted_at = next(iter(same_source.items()))
        return oldest if now - admitted_at >= self._grace_seconds else None

"""Accept connections, and limit the unauthenticated ones so that no source address can lock out others."""

from __future__ import annotations

import asyncio
import ipaddress
import socket
from collections import OrderedDict
from collections.abc import AsyncIterator, Callable, Hashable
from typing import Final

IPV6_SOURCE_BITS: Final = 64
"""The prefix length that identifies an IPv6 source (RFC 6177)."""

ACCEPT_RETRY_SECONDS: Final = 0.1
"""Delay before accepting again after an error, such as running out of file descriptors."""


def source_key(host: str) -> str:
    """Return the source that an address counts toward: itself for IPv4, or its /64 network for IPv6."""
    address = ipaddress.ip_address(host.partition("%")[0])
    if isinstance(address, ipaddress.IPv4Address):
        return str(address)
    if address.ipv4_mapped is not None:
        return str(address.ipv4_mapped)
    return str(ipaddress.ip_network((address, IPV6_SOURCE_BITS), strict=False))


async def accept_forever(
    listening: socket.socket, *, on_error: Callable[[OSError], None] = lambda error: None
) -> AsyncIterator[tuple[socket.socket, str]]:
    """Yield each accepted socket with its source key, forever. `on_error` is called when `accept` fails."""
    loop = asyncio.get_running_loop()
    while True:
        try:
            sock, address = await loop.sock_accept(listening)
        except OSError as error:
            on_error(error)
            await asyncio.sleep(ACCEPT_RETRY_SECONDS)
            continue
        yield sock, source_key(address[0])
        # Accepting a queued connection does not yield to the event loop. Without this, a flood would starve
        # other tasks, and a task that is cancelled before it first runs would leak its socket.
        await asyncio.sleep(0)


class PendingConnectionLimiter[ConnectionT: Hashable]:
    """Tracks at most `limit` connections. While slots are free, one source may use all of them.

    When it is full, each new connection evicts the oldest connection of the source that has the most, so a
    source with few connections is always admitted. If the new connection's own source has the most, it is
    rejected, unless that source's oldest connection is at least `grace_seconds` old. A legitimate client has
    authenticated by then. Behind a load balancer or NAT, where all clients share one address, only this rule
    stops idle connections from locking out the others.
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
        """Try to admit `connection`.

        Return the connection that must be closed: None, an evicted one, or this one.

        `now` is a monotonic time in seconds.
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
        """Free the slot of a connection that has authenticated or closed. Idempotent."""
        source = self._sources.pop(connection, None)
        if source is not None:
            del self._admitted_at[source][connection]
            if not self._admitted_at[source]:
                del self._admitted_at[source]

    def _choose_eviction(self, source: str, now: float) -> ConnectionT | None:
        busiest = max(self._admitted_at.values(), key=len)
        same_source = self._admitted_at.get(source) or OrderedDict[ConnectionT, float]()
        # With a difference of only one slot, the two sources would keep evicting each other.
        if not same_source or len(busiest) > len(same_source) + 1:
            return next(iter(busiest))
        oldest, admitted_at = next(iter(same_source.items()))
        return oldest if now - admitted_at >= self._grace_seconds else None

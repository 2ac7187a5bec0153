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

AGAIN_SECONDS: Final = 0.1
"""Until connections are taken again, when the process had no descriptor left for one."""

Who = TypeVar("Who", bound=Hashable)


def source(host: str) -> str:
    """What an address counts as: an IPv4 address itself, an IPv6 one as its network."""
    address = ipaddress.ip_address(host.partition("%")[0])
    if isinstance(address, ipaddress.IPv4Address):
        return str(address)
    if address.ipv4_mapped is not None:
        return str(address.ipv4_mapped)
    return str(ipaddress.ip_network((address, IPV6_SOURCE_BITS), strict=False))


async def accepted(
    listening: socket.socket, *, failed: Callable[[OSError], None] = lambda error: None
) -> AsyncIterator[tuple[socket.socket, str]]:
    """The connections that come, each with its source, for ever. `failed` hears why one could not be
    taken."""
    loop = asyncio.get_running_loop()
    while True:
        try:
            taken, address = await loop.sock_accept(listening)
        except OSError as error:
            failed(error)
            await asyncio.sleep(AGAIN_SECONDS)
            continue
        yield taken, source(address[0])
        # To accept what is there doesn't wait: a flood of connections would keep the others from their turn,
        # and a task that is ended before its first turn would leave its socket open.
        await asyncio.sleep(0)


class ConnectionRoom(Generic[Who]):
    """At most `most` of them. While there is room, a source may have all of it.

    Without room, somebody has to go for each one that comes: the oldest of the source that has most, so that
    a source with few always gets in. The newcomer goes itself if its own source has most, unless the oldest
    there has had `patience` seconds: who means it has said who it is by then. Behind a balancer or NAT that
    shows one address for all, this alone keeps idle connections from locking the others out.
    """

    def __init__(self, *, most: int, patience: float) -> None:
        self._most = most
        self._patience = patience
        self._since: dict[str, OrderedDict[Who, float]] = {}
        self._sources: dict[Who, str] = {}

    def __len__(self) -> int:
        return len(self._sources)

    @property
    def full(self) -> bool:
        return len(self) >= self._most

    def all(self) -> tuple[Who, ...]:
        return tuple(self._sources)

    def take_in(self, who: Who, source: str, now: float) -> Who | None:
        """Take `who` in, and say who has to go for it: nobody, another one, or `who` itself.

        `now` is in seconds of any clock that never goes back.
        """
        gone = self._to_go(source, now) if self.full else None
        if self.full and gone is None:
            return who
        if gone is not None:
            self.leave(gone)
        self._since.setdefault(source, OrderedDict())[who] = now
        self._sources[who] = source
        return gone

    def leave(self, who: Who) -> None:
        """It has said who it is, or has gone. Repeatable."""
        source = self._sources.pop(who, None)
        if source is not None:
            del self._since[source][who]
            if not self._since[source]:
                del self._since[source]

    def _to_go(self, source: str, now: float) -> Who | None:
        greedy = max(self._since.values(), key=len)
        own = self._since.get(source) or OrderedDict[Who, float]()
        # With one place more or less they would only take turns.
        if not own or len(greedy) > len(own) + 1:
            return next(iter(greedy))
        oldest, since = next(iter(own.items()))
        return oldest if now - since >= self._patience else None

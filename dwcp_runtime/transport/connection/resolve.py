"""The addresses of a host."""

from __future__ import annotations

import asyncio
import socket
from typing import Any, NamedTuple


class ResolvedAddress(NamedTuple):
    """What a socket is made of, and its address."""

    family: int
    kind: int
    protocol: int
    address: tuple[Any, ...]


async def resolve(host: str, port: int, *, flags: int = 0) -> list[ResolvedAddress]:
    """All of them; without a host those of this machine. OSError, UnicodeError."""
    if "%" in host:
        # No name, so this asks nobody. uvloop forgets the interface of a link-local address, unless that is
        # written into it.
        flags |= socket.AI_NUMERICHOST
        numeric_results: list[Any] = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=flags)
        return [
            ResolvedAddress(family, kind, protocol, (f"{address[0]}%{address[3]}", *address[1:]))
            for family, kind, protocol, _, address in numeric_results
        ]
    loop = asyncio.get_running_loop()
    results = await loop.getaddrinfo(host or None, port, type=socket.SOCK_STREAM, flags=flags)
    return [
        ResolvedAddress(family, kind, protocol, address) for family, kind, protocol, _, address in results
    ]

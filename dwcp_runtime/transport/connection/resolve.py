"""Resolve a host name to TCP addresses, preserving the interface of IPv6 link-local addresses."""

from __future__ import annotations

import asyncio
import socket
from typing import Any, NamedTuple


class ResolvedAddress(NamedTuple):
    """The arguments for creating a socket, and the address to bind or connect it to."""

    family: int
    kind: int
    protocol: int
    address: tuple[Any, ...]


async def resolve(host: str, port: int, *, flags: int = 0) -> list[ResolvedAddress]:
    """Return all addresses of `host`, or local addresses if `host` is empty.

    Raises:
        OSError: The name cannot be resolved.
        UnicodeError: The name is not valid.
    """
    if "%" in host:
        # This is a numeric address, so the call makes no DNS query. uvloop drops the interface of a
        # link-local address unless it is part of the address string.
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

"""Whether a plain HTTP request was meant for this program, by its `Host` header.

A web page can let its own name lead to an address that only the browser beside it reaches (DNS rebinding).
The browser then takes the program's answers for those of the page's own server, and the page reads them.
Its requests bear the page's name. So a name that a stranger can own on the internet is refused, unless it is
known to be the program's. Addresses and private names are taken.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Collection
from http import HTTPStatus
from typing import Final

REJECTED_STATUS: Final = HTTPStatus.MISDIRECTED_REQUEST
"""The status for a request that was meant for somebody else."""

PRIVATE_SUFFIXES: Final = frozenset({"localhost", "local", "internal", "svc", "lan", "home.arpa"})
"""No public name ends so: this machine, the local network, clouds' own names, Services of Kubernetes."""


def is_allowed(host: str | None, names: Collection[str] = ()) -> bool:
    """Whether a request with this `Host` is to be answered.

    `host`: as it came, with or without a port; None or empty if there is none, which no browser does.
    `names`: what the program is called besides, without ports. Each stands for the names below it, too.
    """
    if not host:
        return True
    name = _without_port(host)
    if _is_address(name):
        return True
    name = _normalize(name)
    if name and "." not in name:
        return True
    suffixes = PRIVATE_SUFFIXES.union(filter(None, map(_normalize, names)))
    return any(name == suffix or name.endswith(f".{suffix}") for suffix in suffixes)


def rejection_message(host: str) -> str:
    """What is wrong with a `Host` that is refused."""
    return f"Host {_without_port(host)[:255]!r} is not an allowed name for this server"


def describe_allowed(names: Collection[str], option: str) -> str:
    """What may stand there instead. `option`: the one that allows further names."""
    known = sorted(filter(None, map(_normalize, names)))
    return ", ".join(
        ["an IP address, localhost, a cluster-internal name", *known, f"or a name allowed with {option}"]
    )


def _without_port(host: str) -> str:
    if host.startswith("["):
        return host[1:].partition("]")[0]
    name, colon, port = host.rpartition(":")
    return name if colon and ":" not in name and (port.isdecimal() or not port) else host


def _normalize(name: str) -> str:
    return name.strip().lower().removesuffix(".")


def _is_address(name: str) -> bool:
    try:
        ipaddress.ip_address(name)
    except ValueError:
        return False
    return True

"""Validate the `Host` header of plain HTTP requests to prevent DNS rebinding.

A web page can point its own DNS name at an address that only the visitor's browser can reach. The browser
then treats this program's responses as same-origin, and the page can read them. Such requests carry the
page's name as `Host`. Any name that could be registered on the internet is therefore rejected, unless it is
known to belong to this program. IP addresses and private names are accepted.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Collection
from http import HTTPStatus
from typing import Final

REJECTED_STATUS: Final = HTTPStatus.MISDIRECTED_REQUEST
"""The status for a request with a rejected `Host`."""

PRIVATE_SUFFIXES: Final = frozenset({"localhost", "local", "internal", "svc", "lan", "home.arpa"})
"""Suffixes that no public name has: localhost, local networks, cloud-internal names and Kubernetes
Services.
"""


def is_allowed(host: str | None, names: Collection[str] = ()) -> bool:
    """Return True if a request with this `Host` header may be served.

    Args:
        host: The header value, with or without a port. A missing or empty header is allowed, because browsers
            always send one.
        names: Additional allowed names, without ports. Each also allows its subdomains.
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
    """Return the error message for a rejected `Host` header."""
    return f"Host {_without_port(host)[:255]!r} is not an allowed name for this server"


def describe_allowed(names: Collection[str], option: str) -> str:
    """Describe the allowed `Host` values. `option` is the command-line option that allows more names."""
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

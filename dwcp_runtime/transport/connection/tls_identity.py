"""Who a peer is: the DNS names in its certificate, compared exactly, whatever address it has.

Agents are known by `agent_name(environment, region)` of the contract. A wildcard in a certificate is a name
like any other here: it matches nothing but itself, so that a certificate stands for one agent.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

_MAX_NAMES_SHOWN = 4
"""Names that a message lists before it says how many more there are."""


def dns_names(certificate: Mapping[str, Any] | None) -> frozenset[str]:
    """The DNS names of a certificate as `SSLObject.getpeercert` gives it, in lower case; none without one."""
    entries = (certificate or {}).get("subjectAltName", ())
    return frozenset(value.lower() for kind, value in entries if kind == "DNS")


def authorise(names: frozenset[str], allowed: Iterable[str], peer: str) -> str:
    """The name by which a peer with a verified certificate may come in.

    `names` are those of its certificate, `allowed` the names that may, `peer` its address for the message.
    Raises `unauthorised` for a stranger. If several names are allowed, the first in order of `allowed`.
    """
    allowed_names = [name.lower() for name in allowed]
    for name in allowed_names:
        if name in names:
            return name
    raise _not_allowed_error(names, peer, _format_names(allowed_names))


def refusal_error(names: frozenset[str], peer: str) -> DwcpError:
    """The error to send to a peer that `authorise` rejected. It does not disclose the allowed names."""
    return _not_allowed_error(names, peer, "only other names")


def _not_allowed_error(names: frozenset[str], peer: str, allowed: str) -> DwcpError:
    return DwcpError(
        ErrorCode.UNAUTHORISED,
        f"{peer} has a valid certificate for {_format_names(names)}, but this side allows {allowed}: add "
        "the peer's region to this agent's peers, allow the name with `dwcp receive --allow`, or give the "
        "peer a certificate with its agent name",
    )


def require_expected_name(names: frozenset[str], expected: Collection[str], peer: str) -> None:
    """Raise `unauthorised` unless a peer with these names is one of `expected`."""
    if names.isdisjoint(name.lower() for name in expected):
        raise DwcpError(
            ErrorCode.UNAUTHORISED,
            f"{peer} has a valid certificate for {_format_names(names)}, "
            f"but {_format_names(expected)} was expected: the "
            "endpoint points to another agent; correct the endpoint or its certificate, or set the "
            "expected name with `dwcp send --peer`",
        )


def _format_names(names: Iterable[str]) -> str:
    ordered = sorted(names)
    if not ordered:
        return "no DNS name"
    more = len(ordered) - _MAX_NAMES_SHOWN
    return ", ".join(ordered[:_MAX_NAMES_SHOWN]) + (f" and {more} more" if more > 0 else "")

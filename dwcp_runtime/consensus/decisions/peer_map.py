"""Expand the `--peers` pattern into the name, host and ports of every member. No I/O.

Members are numbered from 0, like the pods of a StatefulSet.
"""

from __future__ import annotations

import ipaddress
import re
from dataclasses import dataclass
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import certificates, ports
from charts_py.contract.program.user_error import UserError
from charts_py.contract.settings.dwcp import CONSENSUS_SIZES

MAX_MEMBERS: Final = CONSENSUS_SIZES[-1]

LISTED_ORDINALS: Final = 2 * MAX_MEMBERS
"""The number of pods whose addresses are known. There may be more pods than members; the extra pods wait."""

_PLACEHOLDER: Final = re.compile(r"\{i(?:\*(\d{1,5}))?(?:\+(\d{1,5}))?\}")
_ORDINAL: Final = re.compile(r"(?a:^(.*)-(\d{1,4})$)")
_SYNTAX: Final = "NAME-{i}=HOST[:PEER[:CLIENT[:HTTP[:METRICS]]]]"
_PORTS: Final = (ports.ETCD_PEER, ports.ETCD_CLIENT, ports.CONSENSUS_HTTP, ports.CONSENSUS_METRICS)


@dataclass(frozen=True, kw_only=True)
class PeerAddress:
    name: str
    ordinal: int
    host: str
    peer_port: int
    client_port: int
    http_port: int
    metrics_port: int

    @property
    def address(self) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
        """The host as an IP address, or None if it is a DNS name."""
        try:
            return ipaddress.ip_address(self.host)
        except ValueError:
            return None

    def url(self, port: int, *, tls: bool) -> str:
        return f"{'https' if tls else 'http'}://{bracketed(self.host)}:{port}"

    def peer_url(self, *, tls: bool) -> str:
        """Return the URL to which other members send Raft messages."""
        return self.url(self.peer_port, tls=tls)

    def client_url(self, *, tls: bool) -> str:
        """Return the URL at which the member's etcd serves clients."""
        return self.url(self.client_port, tls=tls)

    @property
    def http_url(self) -> str:
        """The URL at which the member's agent serves its API."""
        return self.url(self.http_port, tls=False)


@dataclass(frozen=True, kw_only=True)
class PeerMap:
    members: tuple[PeerAddress, ...]

    def by_name(self, name: str) -> PeerAddress | None:
        return next((member for member in self.members if member.name == name), None)

    def ordinal_of_url(self, peer_url: str) -> int | None:
        bare = peer_url.partition("://")[2]
        for member in self.members:
            if bare == f"{bracketed(member.host)}:{member.peer_port}":
                return member.ordinal
        return None


def ordinal_of(name: str) -> int | None:
    """Return the number at the end of a pod name, or None if there is none."""
    match = _ORDINAL.match(name)
    return int(match[2]) if match else None


def bracketed(host: str) -> str:
    """Return a host as written in a URL, with brackets around an IPv6 address."""
    return f"[{host}]" if ":" in host else host


def parse(pattern: str, *, count: int = LISTED_ORDINALS) -> PeerMap:
    """Expand a pattern such as `a-{i}=127.0.0.1:{i*10+42380}:{i*10+42379}`.

    `{i}` is the ordinal, and `{i+N}`, `{i*M}` and `{i*M+N}` are computed from it. Omitted ports default to
    those in `charts_py.contract`.

    Raises:
        UserError: The pattern is malformed or assigns an address twice.
    """
    if _PLACEHOLDER.search(pattern.partition("=")[0]) is None:
        raise UserError(
            f"{pattern!r} has no ordinal in the member name; expected {_SYNTAX}, where {{i}} is the ordinal"
        )
    members = []
    for ordinal in range(count):
        members.append(_parse_member(_expand(pattern, ordinal), ordinal, pattern))
    port_owners: dict[tuple[str, int], str] = {}
    for member in members:
        for port in (member.peer_port, member.client_port, member.http_port, member.metrics_port):
            other = port_owners.setdefault((member.host, port), member.name)
            if other != member.name:
                raise UserError(
                    f"{pattern!r} assigns {member.host}:{port} to both {other} and {member.name}; use the "
                    "ordinal in the host or the ports, for example 127.0.0.1:{i*10+42380}"
                )
            if [member.peer_port, member.client_port, member.http_port, member.metrics_port].count(port) > 1:
                raise UserError(
                    f"{pattern!r} assigns port {port} to {member.name} twice; a member's ports must all "
                    "differ"
                )
    return PeerMap(members=tuple(members))


def in_namespace(namespace: str) -> PeerMap:
    """Return the StatefulSet's pods, addressed through their headless Service."""
    service = f"{names.CONSENSUS_HEADLESS}.{namespace}.svc.{certificates.CLUSTER_DOMAIN}"
    return parse(f"{names.CONSENSUS}-{{i}}={names.CONSENSUS}-{{i}}.{service}")


def _expand(pattern: str, ordinal: int) -> str:
    return _PLACEHOLDER.sub(
        lambda placeholder: str(ordinal * int(placeholder[1] or 1) + int(placeholder[2] or 0)), pattern
    )


def _parse_member(text: str, ordinal: int, pattern: str) -> PeerAddress:
    name, equals, address = text.partition("=")
    if address.startswith("["):
        host, bracket, rest = address[1:].partition("]")
    else:
        host, colon, rest = address.partition(":")
        bracket, rest = "]", colon + rest
    numbers = rest.split(":")[1:]
    if (
        not equals
        or not bracket
        or not re.fullmatch(r"[A-Za-z0-9._-]+", name)
        or not re.fullmatch(r"[A-Za-z0-9.:_-]+", host)
        or (rest and not rest.startswith(":"))
        or len(numbers) > len(_PORTS)
        or not all(re.fullmatch(r"(?a:\d{1,5})", each) and 0 < int(each) < 65536 for each in numbers)
    ):
        raise UserError(
            f"{pattern!r} expands to {text!r}, which is not a valid member; expected {_SYNTAX} with ports "
            "from 1 to 65535"
        )
    if ordinal_of(name) != ordinal:
        raise UserError(
            f"{pattern!r} gives member {ordinal} the name {name!r}, but the name must end in -{ordinal}"
        )
    given = [int(each) for each in numbers]
    peer, client, http, metrics = given + [port.number for port in _PORTS[len(given) :]]
    return PeerAddress(
        name=name,
        ordinal=ordinal,
        host=host,
        peer_port=peer,
        client_port=client,
        http_port=http,
        metrics_port=metrics,
    )

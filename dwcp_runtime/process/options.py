"""What the options of every program have in common: their error, addresses, and who reaches plain ports."""

from __future__ import annotations

import ipaddress
import os
import re
from dataclasses import dataclass
from typing import Final

from charts_py.contract.processes import commands
from charts_py.contract.program.user_error import UserError


@dataclass(frozen=True, kw_only=True)
class Address:
    host: str
    """Empty for every address of the machine."""
    port: int
    """0 for any free one."""

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host or '*'}:{self.port}"


_ADDRESS: Final = re.compile(r"(?:\[([^]]*:[^]]*)\]|([^][:]*))(?::([0-9]{1,5}))?")


def parse_address(text: str, *, port: int | None = None) -> Address:
    """`host:port` or `[v6]:port`; no host, or `*`, is every address. `port`: where the text has none. Raises
    UserError."""
    match = _ADDRESS.fullmatch(text)
    number = (match[3] or port) if match else None
    if match is None or number is None or int(number) > 65535:
        raise UserError(
            f"{text!r} is not a valid address; expected HOST:PORT or [IPv6]:PORT with a port from 0 to 65535"
        )
    host = match[1] or match[2]
    return Address(host="" if host == "*" else host, port=int(number))


def peer_address(text: str) -> Address:
    """Where somebody else listens. Raises UserError."""
    address = parse_address(text)
    try:
        # As every look-up of the name does. It would fail at each request.
        address.host.encode("idna")
    except UnicodeError:
        raise UserError(
            f"{text!r} is not a valid peer address; a label in the host name is empty or longer than 63 "
            "characters"
        ) from None
    if not address.host or not address.port:
        raise UserError(f"{text!r} is not a valid peer address; expected HOST:PORT")
    return address


def check_insecure(host: str, *, address: str, danger: str, forced: bool) -> None:
    """Refuse to serve without TLS where other machines reach it. Raises UserError.

    `host` is what the agent listens on, `address` how people know it, `danger` what anybody could do there.
    """
    if not forced and not is_loopback(host):
        raise UserError(
            f"--insecure would let anyone who can reach {address} {danger}; use a loopback address, use "
            "certificates (--tls DIR), or pass --force-insecure if the network is protected by other means"
        )


def default_plain_http_host() -> str:
    """Where a port without certificates listens if nobody names an address, as people write it."""
    return os.environ.get(commands.PLAIN_HOST_VARIABLE) or "127.0.0.1"


def is_loopback(host: str) -> bool:
    """Whether only the machine itself reaches this host. A name other than `localhost` may be any address."""
    if host == "localhost":
        return True
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False

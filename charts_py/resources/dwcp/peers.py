"""Derive the networks that may connect to a region's gateway, and those that its agents connect to."""

from __future__ import annotations

import ipaddress
from functools import cache
from typing import Final

from charts_py.contract.region import Region
from charts_py.contract.settings.dwcp import Peer

ANYWHERE: Final = ("0.0.0.0/0", "::/0")


def sender_cidrs(region: Region) -> list[str] | None:
    """Return the sorted CIDRs from which peer regions and hypervisor hosts connect.

    The list is empty if there are no senders. None means any address, because a sender lists no CIDRs.
    """
    if not all(sender.cidrs for sender in region.senders):
        return None
    return sorted({cidr for sender in region.senders for cidr in sender.cidrs})


def gateway_port(peer: Peer) -> int:
    return int(peer.endpoint.rpartition(":")[2])


def gateway_cidrs(peer: Peer) -> tuple[str, ...]:
    """Return the CIDRs of a peer's gateway: its IP address, or all addresses if its endpoint is a DNS name.

    A load balancer's addresses change, and a NetworkPolicy cannot match DNS names.
    """
    return host_cidrs(peer.endpoint.rpartition(":")[0])


@cache
def host_cidrs(host: str) -> tuple[str, ...]:
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return ANYWHERE
    return (f"{address}/{address.max_prefixlen}",)

"""Other regions, as addresses: who may connect to a region's gateway, and where its agents connect to."""

from __future__ import annotations

import ipaddress
from functools import cache
from typing import Final

from charts_py.contract.region import Region
from charts_py.contract.settings.dwcp import Host, Peer

ANYWHERE: Final = ("0.0.0.0/0", "::/0")


def sender_cidrs(region: Region) -> list[str]:
    """The networks that peers and hosts with VMs connect from, sorted; empty if there is nobody or one of
    them doesn't say."""
    senders: tuple[Peer | Host, ...] = (*region.peers, *region.store.hosts, *region.vm_hosts)
    if not all(sender.cidrs for sender in senders):
        return []
    return sorted({cidr for sender in senders for cidr in sender.cidrs})


def gateway_port(peer: Peer) -> int:
    return int(peer.endpoint.rpartition(":")[2])


def gateway_cidrs(peer: Peer) -> tuple[str, ...]:
    """Where a peer's gateway may answer: its address, or anywhere if it is known by a name, because a load
    balancer's addresses change and a network policy knows no names."""
    return host_cidrs(peer.endpoint.rpartition(":")[0])


@cache
def host_cidrs(host: str) -> tuple[str, ...]:
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return ANYWHERE
    return (f"{address}/{address.max_prefixlen}",)

"""Decide which certificate names identify a cluster member. No I/O.

One CA signs for members and for many other clients: hosts, agents, user applications and members in other
regions. Operations reserved for members, including all access to etcd's ports, therefore require a
certificate with one of these names.
"""

from __future__ import annotations

from collections.abc import Collection
from functools import lru_cache
from ipaddress import ip_address
from typing import Final

LOOPBACK_NAMES: Final = frozenset({"localhost", "127.0.0.1", "::1"})
"""These names do not identify a member, because other clients' certificates contain them too."""


@lru_cache(maxsize=4)
def allowed_names(
    hosts: frozenset[str], local_names: frozenset[str], *, role: str | None = None, rolled_out: bool = True
) -> frozenset[str]:
    """Return the names of which a member's certificate must contain at least one.

    Once all members have `role`, it is the only accepted name. Until then, `hosts` and the local
    certificate's names are accepted too.

    Args:
        hosts: The members' hosts, as returned by `normalize_host`. Each member's certificate must cover its
            host, or the other members could not connect to it.
        local_names: The names in the local certificate. A single member may have any name, and Kubernetes
            pods share one certificate with wildcards.
        role: The name that only the members in this region have.
        rolled_out: Whether all members present a certificate of the same kind as the local one.
    """
    role_names = frozenset({role} if role is not None else ())
    if role_names and role_names <= local_names and rolled_out:
        return role_names
    return hosts | role_names | (local_names - LOOPBACK_NAMES or local_names)


def matches_any(members: Collection[str], certified: Collection[str]) -> bool:
    """Return whether a certificate with the names `certified` matches one of `members`, by etcd's rules."""
    if not frozenset(members).isdisjoint(certified):
        return True
    domains = {name[2:] for name in certified if name.startswith("*.")}
    return bool(domains) and any(name.partition(".")[2] in domains for name in members)


def normalize_host(host: str) -> str:
    """Return a host in the form that certificates use: a canonical IP address or a lowercase name."""
    try:
        return str(ip_address(host))
    except ValueError:
        return host.lower()

"""By which names in its certificate a member is known. Pure.

One authority signs for members and for many others: hosts, agents, programs of users, and members of other
regions. So what only members may do, as everything at etcd's ports, needs a certificate with one of these
names.
"""

from __future__ import annotations

from collections.abc import Collection
from functools import lru_cache
from ipaddress import ip_address
from typing import Final

LOOPBACK_NAMES: Final = frozenset({"localhost", "127.0.0.1", "::1"})
"""Each machine calls itself so: certificates of others have these names, too."""


@lru_cache(maxsize=4)
def allowed_names(
    hosts: frozenset[str], local_names: frozenset[str], *, role: str | None = None, rolled_out: bool = True
) -> frozenset[str]:
    """`role`: the name that no other region's members have. `spread`: whether all members show a certificate
    that was made as the own one was.

    It counts alone once all members have it. Else `hosts` do, where the members are dialled, as `spelled`
    gives them: each one's certificate is for its host, or no other member could speak to it. And the names in
    the `own` certificate: a member alone may have any, and Kubernetes' pods share one with wildcards.
    """
    role_names = frozenset({role} if role is not None else ())
    if role_names and role_names <= local_names and rolled_out:
        return role_names
    return hosts | role_names | (local_names - LOOPBACK_NAMES or local_names)


def matches_any(members: Collection[str], certified: Collection[str]) -> bool:
    """Whether a certificate with the names `certified` is for one of `members`, as etcd compares them."""
    if not frozenset(members).isdisjoint(certified):
        return True
    domains = {name[2:] for name in certified if name.startswith("*.")}
    return bool(domains) and any(name.partition(".")[2] in domains for name in members)


def normalize_host(host: str) -> str:
    """A host as certificates spell it."""
    try:
        return str(ip_address(host))
    except ValueError:
        return host.lower()

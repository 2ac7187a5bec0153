"""What whoever shows a certificate is to a member's API. Pure."""

from __future__ import annotations

from enum import Enum, auto
from functools import lru_cache
from typing import Final

from charts_py.contract import names
from charts_py.contract.access.certificates import REDIS_SERVICES, Identity, parse_identities
from dwcp_runtime.consensus.decisions.member_names import matches_any

_REDIS: Final = frozenset(REDIS_SERVICES)


class CallerKind(Enum):
    MEMBER = auto()
    """Or who got its certificate to do what members do: the operator, a backup, people in a member's pod."""
    API = auto()
    """The region's own."""
    PLATFORM = auto()
    """Another part of the platform, or a host that brings copies. None of them has any business here."""
    ELSEWHERE = auto()
    """Whatever belongs to another region. One authority may sign for several."""
    PROGRAM = auto()
    """Of users."""


@lru_cache(maxsize=256)
def classify_caller(
    certified: frozenset[str], *, members: frozenset[str], me: Identity | None, hosts: frozenset[str]
) -> CallerKind:
    """By the names in the certificate. `me`: the own member's role and region, None for a group that was
    started by hand. `hosts`: those that may bring copies, whose older certificates don't say so."""
    identities = parse_identities(certified)
    if (
        me is not None
        and identities
        and all(
            (identity.environment, identity.region) != (me.environment, me.region) for identity in identities
        )
    ):
        return CallerKind.ELSEWHERE
    if matches_any(members, certified):
        return CallerKind.MEMBER
    if any(identity.role == "api" for identity in identities) or (not identities and names.API in certified):
        return CallerKind.API
    if identities or not _REDIS.isdisjoint(certified) or not hosts.isdisjoint(certified):
        return CallerKind.PLATFORM
    return CallerKind.PROGRAM

"""Classify a client of the member's API by the names in its certificate. No I/O."""

from __future__ import annotations

from enum import Enum, auto
from functools import lru_cache

from charts_py.contract import names
from charts_py.contract.access.certificates import Identity, parse_identities
from dwcp_runtime.consensus.decisions.member_names import matches_any


class CallerKind(Enum):
    MEMBER = auto()
    """A member, or a client with a member's certificate: the operator, a backup job, or a user in a member's
    pod.
    """
    API = auto()
    """The API server of this region."""
    ELSEWHERE = auto()
    """Any client from another region. One CA may sign for several regions."""
    PROGRAM = auto()
    """Any other client, such as a user's application. It has only the permissions for its names."""


@lru_cache(maxsize=256)
def classify_caller(certified: frozenset[str], *, members: frozenset[str], me: Identity | None) -> CallerKind:
    """Classify the client whose certificate has the names `certified`.

    Args:
        certified: The names in the client's certificate.
        members: The names that identify a member's certificate.
        me: The local member's role and region, or None for a manually started cluster.
    """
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
    return CallerKind.PROGRAM

"""Ids of leases. Those of the API's clients are apart from those of the agents' own, so none that a client
names is an agent's.

Any member may be asked to end a lease, and etcd remembers nothing of who made it. So the id says it: after
the bit that all clients' leases have come 16 that say so, 16 of the maker, and 30 by chance. The id of a
lease that was made without a certificate, or by an older version, is all by chance.
"""

from __future__ import annotations

import hashlib
import re
import secrets
from collections.abc import Iterable
from typing import Final

_CLIENT_BIT: Final = 1 << 62
"""This bit is set in ids of clients alone. etcd's ids have 63 bits."""

_OWNER_MARKER: Final = 0xC3A5
_RANDOM_BITS: Final = 30
_CLIENT_ID_PATTERN: Final = re.compile(r"[4-7][0-9a-f]{15}")


def new_agent_lease_id() -> int:
    return secrets.randbelow(_CLIENT_BIT - 1) + 1


def new_client_lease_id(owner: str | None = None) -> int:
    """`maker`: a name in its certificate."""
    if owner is None:
        return _CLIENT_BIT | secrets.randbits(62)
    return (
        _CLIENT_BIT
        | (_OWNER_MARKER << 16 | _name_hash(owner)) << _RANDOM_BITS
        | secrets.randbits(_RANDOM_BITS)
    )


def is_owned_by(lease: int, cert_names: Iterable[str]) -> bool | None:
    """Whether a certificate with these names made the lease; None if the id says nothing."""
    marker, owner_hash = divmod((lease ^ _CLIENT_BIT) >> _RANDOM_BITS, 1 << 16)
    return any(_name_hash(name) == owner_hash for name in cert_names) if marker == _OWNER_MARKER else None


def _name_hash(name: str) -> int:
    return int.from_bytes(hashlib.sha256(name.encode()).digest()[:2])


def as_text(lease: int) -> str:
    return f"{lease:016x}"


def from_text(text: str) -> int | None:
    """The id; None if it is no client's."""
    return int(text, 16) if _CLIENT_ID_PATTERN.fullmatch(text) else None

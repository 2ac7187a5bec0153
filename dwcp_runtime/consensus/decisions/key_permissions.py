"""Which certificate may read and change which keys."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final
from urllib.parse import unquote_to_bytes

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.consensus_client import key_encoding

_PATTERN: Final = re.compile(r"([^:\s]+):(read|write):((?:[^%\s]|%[0-9A-Fa-f]{2})*)")


@dataclass(frozen=True, kw_only=True)
class KeyPermission:
    """Whoever has a certificate for `name` may read keys that begin with `prefix`, and change them, too, if
    it `writes`."""

    name: str
    writes: bool
    prefix: bytes

    def __str__(self) -> str:
        return f"{'write' if self.writes else 'read'} {key_encoding.encode(self.prefix) or 'all keys'}"


def parse(text: str) -> KeyPermission:
    """A right as text, with a percent-encoded prefix. Raises UserError."""
    match = _PATTERN.fullmatch(text)
    if match is None:
        raise UserError(
            f"invalid value {text!r} for --right: expected NAME:read:PREFIX or NAME:write:PREFIX with a "
            "percent-encoded prefix, for example novacron-api:write:api/"
        )
    return KeyPermission(name=match[1].lower(), writes=match[2] == "write", prefix=unquote_to_bytes(match[3]))

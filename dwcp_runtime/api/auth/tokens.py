"""Tokens of the API: how one is made, what is kept of it, and whether a request has one. Pure.

A token is `novacron.NAME.SECRET`. What is kept is a line `ROLE sha256:DIGEST` under its name, with
`until YYYY-MM-DD` behind it if the token ends: a program that doesn't know this lets nobody in by such a
line. The secret has 256 random bits, so that nobody finds it by trying, and a plain hash is enough.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import re
import secrets
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from enum import StrEnum
from typing import Final

from charts_py.contract import names
from charts_py.contract.program.user_error import UserError
from charts_py.contract.schema.patterns import DNS_LABEL

_PREFIX: Final = names.PRODUCT
_SECRET_BYTES: Final = 32
_LINE: Final = re.compile(r"([a-z]+) +sha256:([0-9a-f]{64})(?: +until +([0-9]{4}-[0-9]{2}-[0-9]{2}))?")
_NAME: Final = re.compile(DNS_LABEL)
_DUMMY_DIGEST: Final = bytes(32)
_TOKEN: Final = re.compile(rf"({_PREFIX}\.[^.]*\.)[\w-]+")


class Role(StrEnum):
    READER = "reader"
    ADMIN = "admin"


@dataclass(frozen=True, kw_only=True)
class TokenRecord:
    role: Role
    digest: bytes
    until: date | None = None
    """The last day on which it lets in, in UTC; None if it never ends."""

    def is_expired(self, today: date) -> bool:
        return self.until is not None and today > self.until


@dataclass(frozen=True, kw_only=True)
class Caller:
    name: str
    record: TokenRecord
    point: str | None = None
    """The only copy that it may get; None: it may do what its role allows."""
    issued: datetime | None = None
    """When the scoped token for that recovery point was issued."""


@dataclass(frozen=True, kw_only=True)
class IssuedToken:
    """A new token, and the line that makes it valid."""

    token: str
    line: str


def issue_token(name: str, role: Role, until: date | None = None) -> IssuedToken:
    """A new token for `name`. Raises UserError for a name that can't be a key."""
    check_name(name)
    token = f"{_PREFIX}.{name}.{secrets.token_urlsafe(_SECRET_BYTES)}"
    suffix = "" if until is None else f" until {until.isoformat()}"
    return IssuedToken(token=token, line=f"{role.value} sha256:{_digest(token).hex()}{suffix}")


def expiry_time(until: date) -> datetime:
    """When a token ends whose last day this is."""
    return datetime.combine(until, time(), UTC) + timedelta(days=1)


def check_name(name: str) -> None:
    """Raise UserError unless a token may have this name."""
    if not _is_valid_name(name):
        raise UserError(
            f"{name[:80]!r} is not a valid token name; allowed: up to 63 lowercase letters, digits and "
            "hyphens, such as ci or ann-laptop"
        )


def parse_record(line: str) -> TokenRecord:
    """The line of one token. Raises UserError, whose text never holds the line."""
    match = _LINE.fullmatch(line.strip())
    if match is None:
        raise UserError(
            "invalid token entry; allowed: ROLE sha256:DIGEST, or ROLE sha256:DIGEST until YYYY-MM-DD, as "
            "printed by `dwcp-runtime api token`"
        )
    role, digest, until = match.groups()
    if role not in set(Role):
        raise UserError(f"unknown role {role[:40]!r}; allowed: {', '.join(Role)}")
    try:
        last_day = None if until is None else date.fromisoformat(until)
    except ValueError:
        raise UserError(f"until {until}: invalid date; allowed: YYYY-MM-DD") from None
    return TokenRecord(role=Role(role), digest=bytes.fromhex(digest), until=last_day)


def authenticate(authorization: str | None, records: Mapping[str, TokenRecord]) -> Caller | None:
    """Whose token the header `Authorization` holds, ended or not; None for none that is known."""
    token = extract_token(authorization)
    name = _token_name(token)
    record = records.get(name)
    # An unknown name takes as long as a wrong secret, and a comparison doesn't end at the first difference.
    matches = hmac.compare_digest(_digest(token), record.digest if record else _DUMMY_DIGEST)
    return Caller(name=name, record=record) if record is not None and matches else None


def extract_token(authorization: str | None) -> str:
    """What the header gives as token; empty if it gives none. QEMU and importers of disks can only give a
    password: then the token is that, and the user may be called anything."""
    scheme, _, credentials = (authorization or "").partition(" ")
    match scheme.lower():
        case "bearer":
            return credentials.strip()
        case "basic":
            try:
                return base64.b64decode(credentials.strip(), validate=True).decode().partition(":")[2]
            except ValueError:
                return ""
    return ""


def claimed_name(authorization: str | None) -> str:
    """The name in the header's token, which may be anybody's; empty if it has none. It holds no secret: what
    is no token of ours has no name."""
    return _token_name(extract_token(authorization))


def _token_name(token: str) -> str:
    parts = token.split(".")
    return parts[1] if len(parts) == 3 and parts[0] == _PREFIX and _is_valid_name(parts[1]) else ""


def redact_tokens(text: str) -> str:
    """A text of somebody else's, such as a path, without the secrets of tokens in it."""
    return _TOKEN.sub(r"\1***", text)


def _is_valid_name(text: str) -> bool:
    return len(text) <= 63 and _NAME.fullmatch(text) is not None


def _digest(token: str) -> bytes:
    return hashlib.sha256(token.encode(errors="replace")).digest()

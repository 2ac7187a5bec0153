"""Create, parse and verify API tokens. No I/O.

A token has the form `novacron.NAME.SECRET`. The server stores only the line `ROLE sha256:DIGEST` under the
token's name, followed by `until YYYY-MM-DD` if the token expires. Version 3.7 also wrote the suffix `proxy`,
which restricts a token to single sign-on. A version that does not know a suffix rejects the whole line. The
secret has 256 random bits and cannot be guessed, so a plain hash is sufficient.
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
_LINE: Final = re.compile(
    r"([a-z]+) +sha256:([0-9a-f]{64})(?: +until +([0-9]{4}-[0-9]{2}-[0-9]{2}))?( +proxy)?"
)
_NAME: Final = re.compile(DNS_LABEL)
_DUMMY_DIGEST: Final = bytes(32)
_TOKEN: Final = re.compile(rf"({_PREFIX}\.[^.]*\.)[\w-]+")


class Role(StrEnum):
    READER = "reader"
    ADMIN = "admin"


@dataclass(frozen=True, kw_only=True)
class TokenRecord:
    """The stored form of a token: its role, hash and expiry."""

    role: Role
    digest: bytes
    until: date | None = None
    """The last valid day in UTC, or None if the token never expires."""
    is_proxy: bool = False
    """Whether the token grants access only while `api.signOn` names it."""

    def is_expired(self, today: date) -> bool:
        return self.until is not None and today > self.until


@dataclass(frozen=True, kw_only=True)
class Caller:
    """The authenticated sender of a request."""

    name: str
    record: TokenRecord
    point: str | None = None
    """The only recovery point that a scoped token may access. None if only the role limits the caller."""
    issued: datetime | None = None
    """When the scoped token for that recovery point was issued."""


@dataclass(frozen=True, kw_only=True)
class IssuedToken:
    """A new token, and the line to store for it on the server."""

    token: str
    line: str


def issue_token(name: str, role: Role, until: date | None = None) -> IssuedToken:
    """Create a token, or raise UserError if `name` is not a valid token name."""
    check_name(name)
    token = f"{_PREFIX}.{name}.{secrets.token_urlsafe(_SECRET_BYTES)}"
    suffix = "" if until is None else f" until {until.isoformat()}"
    return IssuedToken(token=token, line=f"{role.value} sha256:{_digest(token).hex()}{suffix}")


def expiry_time(until: date) -> datetime:
    """Return the moment at which a token with this last valid day expires."""
    return datetime.combine(until, time(), UTC) + timedelta(days=1)


def check_name(name: str) -> None:
    """Raise UserError if `name` is not a valid token name."""
    if not _is_valid_name(name):
        raise UserError(
            f"{name[:80]!r} is not a valid token name; allowed: up to 63 lowercase letters, digits and "
            "hyphens, such as ci or ann-laptop"
        )


def parse_record(line: str) -> TokenRecord:
    """Parse the stored line of a token.

    Raises:
        UserError: The line is invalid. The message never includes the line.
    """
    match = _LINE.fullmatch(line.strip())
    if match is None:
        raise UserError(
            "invalid token entry; allowed: ROLE sha256:DIGEST [until YYYY-MM-DD], as "
            "printed by `dwcp-runtime api token`"
        )
    role, digest, until, proxy = match.groups()
    if role not in set(Role):
        raise UserError(f"unknown role {role[:40]!r}; allowed: {', '.join(Role)}")
    try:
        last_day = None if until is None else date.fromisoformat(until)
    except ValueError:
        raise UserError(f"until {until}: invalid date; allowed: YYYY-MM-DD") from None
    return TokenRecord(role=Role(role), digest=bytes.fromhex(digest), until=last_day, is_proxy=bool(proxy))


def authenticate(authorization: str | None, records: Mapping[str, TokenRecord]) -> Caller | None:
    """Return the owner of the token in an `Authorization` header, or None. Expiry is not checked."""
    token = extract_token(authorization)
    name = _token_name(token)
    record = records.get(name)
    # Compare in constant time, and make an unknown name take as long as a wrong secret.
    matches = hmac.compare_digest(_digest(token), record.digest if record else _DUMMY_DIGEST)
    return Caller(name=name, record=record) if record is not None and matches else None


def extract_token(authorization: str | None) -> str:
    """Return the token in an `Authorization` header, or an empty string.

    QEMU and disk importers support only Basic authentication. They send the token as the password, and the
    user name is ignored.
    """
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
    """Return the unverified name in the header's token, which is safe to log.

    A value that is not a NovaCron token has an empty name, so foreign secrets cannot leak.
    """
    return _token_name(extract_token(authorization))


def _token_name(token: str) -> str:
    parts = token.split(".")
    return parts[1] if len(parts) == 3 and parts[0] == _PREFIX and _is_valid_name(parts[1]) else ""


def redact_tokens(text: str) -> str:
    """Mask the secrets of any tokens in client-supplied text, such as a path."""
    return _TOKEN.sub(r"\1***", text)


def _is_valid_name(text: str) -> bool:
    return len(text) <= 63 and _NAME.fullmatch(text) is not None


def _digest(token: str) -> bytes:
    return hashlib.sha256(token.encode(errors="replace")).digest()

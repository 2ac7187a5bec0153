"""Issue and verify scoped tokens, which give a failover script access to one recovery point of one VM.

A scoped token has the form `novacron.NAME.copy-EXPIRY-POINT-SIGNATURE`. The VM is not in the token: the
signature is checked against the VM in the request path. Nothing is stored. The signing key is the replica
store's token, which every API server of the region has, and the signature covers the hash of the issuing API
token. A scoped token therefore becomes invalid at EXPIRY, or as soon as either of those tokens does.

A token that a single sign-on user requested has the user's name, in base64url, before the signature.

A scoped token cannot replace a later failover from another recovery point.
"""

from __future__ import annotations

import base64
import hmac
import json
import re
import secrets
from collections.abc import Mapping
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from http import HTTPStatus
from pathlib import Path
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import http_paths
from dwcp_runtime.api.auth.tokens import Caller, Role, TokenRecord, claimed_name, extract_token
from dwcp_runtime.process.http_error import HttpError

LIFETIME_SECONDS: Final = 24 * 3600
"""Large disks take hours to download, and an administrator reviews the script first."""

_FALLBACK_KEY: Final = secrets.token_bytes(32)
"""The key if the replica store needs no token. The worker processes share it, because they are forked after
it is created.
"""

_TOKEN_PATTERN: Final = re.compile(
    rf"{names.PRODUCT}\.[^.]+\.copy-(\d{{1,12}})-(\d{{8}}T\d{{6}})(\d{{3}}Z)"
    r"(?:-(?P<user>[\w-]+))?-(?P<signature>[0-9a-f]{64})",
    re.ASCII,
)
_POINT_FILE_PATH: Final = re.compile(rf"{http_paths.API_VMS}/([^/]+)/points/([^/]+)/[^/]+", re.DOTALL)
_FAILOVER_PATH: Final = re.compile(rf"{http_paths.API_VMS}/([^/]+)/takeover", re.DOTALL)


class TokenExpiredError(Exception):
    """The scoped token is authentic but has expired."""


@dataclass(frozen=True, kw_only=True)
class RecoveryPointToken:
    """A newly issued scoped token and its expiry time."""

    token: str
    until: datetime


def load_signing_key(store_token: Path | None) -> bytes:
    """Return the key that signs scoped tokens. It is read each time, because the store's token can change."""
    try:
        return (b"" if store_token is None else store_token.read_bytes().strip()) or _FALLBACK_KEY
    except OSError:
        return _FALLBACK_KEY


def issue(
    signing_key: bytes, caller: Caller, vm: str, point: str, now: datetime, *, user: str | None = None
) -> RecoveryPointToken:
    """Issue a scoped token for one recovery point.

    `vm` is the VM's name in API paths. If `caller` is a single sign-on proxy, `user` is the person on whose
    behalf it makes the request.
    """
    encoded_user = base64.urlsafe_b64encode(user.encode()).decode().rstrip("=") if user else None
    expires = int(now.timestamp()) + LIFETIME_SECONDS
    signature = _signature(signing_key, caller.name, caller.record, vm, point, expires, encoded_user)
    # A token has exactly two dots, so drop the one in the recovery point's name.
    fields = filter(None, ("copy", str(expires), point.replace(".", ""), encoded_user, signature))
    token = f"{names.PRODUCT}.{caller.name}.{'-'.join(fields)}"
    return RecoveryPointToken(token=token, until=datetime.fromtimestamp(expires, UTC))


def is_scoped_token(authorization: str) -> bool:
    """Return True if the `Authorization` header has the form of a scoped token. This does not verify it."""
    return _TOKEN_PATTERN.fullmatch(extract_token(authorization)) is not None


def verify(
    signing_key: bytes,
    authorization: str,
    records: Mapping[str, TokenRecord],
    method: str,
    path: str,
    now: datetime,
) -> Caller | None:
    """Return the caller that issued the scoped token, or None if the token is not valid for this request.

    Raises:
        TokenExpiredError: The token would be valid but has expired.
    """
    match, name = _TOKEN_PATTERN.fullmatch(extract_token(authorization)), claimed_name(authorization)
    record = records.get(name)
    path_match = (_POINT_FILE_PATH if method in ("GET", "HEAD") else _FAILOVER_PATH).fullmatch(path)
    if match is None or path_match is None or method not in ("GET", "HEAD", "POST"):
        return None
    if record is None or record.role is not Role.ADMIN or record.is_expired(now.date()):
        return None
    expires, point = int(match[1]), f"{match[2]}.{match[3]}"
    if path_match.re is _POINT_FILE_PATH and path_match[2] != point:
        return None
    user = match["user"]
    if not hmac.compare_digest(
        _signature(signing_key, name, record, path_match[1], point, expires, user), match["signature"]
    ):
        return None
    if now.timestamp() >= expires:
        raise TokenExpiredError
    return Caller(
        name=base64.urlsafe_b64decode(f"{user}==").decode() if user else name,
        record=replace(record, is_proxy=True) if user else record,
        point=point,
        issued=datetime.fromtimestamp(expires - LIFETIME_SECONDS, UTC),
    )


def check_point(caller: Caller, point: str | None) -> None:
    """Raise HttpError if the caller's scoped token is for a recovery point other than `point`."""
    if caller.point not in (None, point):
        raise HttpError(
            HTTPStatus.FORBIDDEN,
            f"this scoped token is valid only for recovery point {caller.point}",
            "that recovery point as `point`",
        )


def _signature(
    signing_key: bytes, name: str, record: TokenRecord, vm: str, point: str, expires: int, user: str | None
) -> str:
    payload = json.dumps(
        [names.PRODUCT, name, record.digest.hex(), vm, point, expires, *([user] if user else [])]
    )
    return hmac.new(signing_key, payload.encode(), "sha256").hexdigest()

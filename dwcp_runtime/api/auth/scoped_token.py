"""The right to one copy of one machine, for a script that starts it. Pure.

It is written as a token, `novacron.NAME.copy-END-POINT-SIGNATURE`, and holds for the machine of the path that
is asked for. Nothing is stored: the signature is made of the store's token, which every server of the region
has, and of the line of the token that asked for it. So a right ends with either of them, and at END.
A token that a single sign-on user requested has the user's name, in base64url, before the signature.
"""

from __future__ import annotations

import base64
import hmac
import json
import re
import secrets
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from http import HTTPStatus
from pathlib import Path
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import http_paths
from dwcp_runtime.api.auth.tokens import Caller, Kept, Role, claimed_name, given_token
from dwcp_runtime.process.http_error import HttpError

LASTS_SECONDS: Final = 24 * 3600
"""Large disks take hours, and somebody reads the script before."""

_ALONE: Final = secrets.token_bytes(32)
"""For a server whose store wants no token. Its processes are forked from one that has this, and share it."""

_RIGHT: Final = re.compile(
    rf"{names.PRODUCT}\.[^.]+\.copy-(\d{{1,12}})-(\d{{8}}T\d{{6}})(\d{{3}}Z)"
    r"(?:-(?P<user>[\w-]+))?-(?P<signature>[0-9a-f]{64})",
    re.ASCII,
)
_PARTS: Final = re.compile(rf"{http_paths.API_VMS}/([^/]+)/points/([^/]+)/[^/]+", re.DOTALL)
_TAKEOVER: Final = re.compile(rf"{http_paths.API_VMS}/([^/]+)/takeover", re.DOTALL)


class EndedError(Exception):
    """The right was one until a moment that is past."""


@dataclass(frozen=True, kw_only=True)
class CopyRight:
    token: str
    until: datetime


def key(store_token: Path | None) -> bytes:
    """What rights are signed by. The store's token may change."""
    try:
        return (b"" if store_token is None else store_token.read_bytes().strip()) or _ALONE
    except OSError:
        return _ALONE


def give(
    signed_by: bytes, caller: Caller, vm: str, point: str, now: datetime, *, user: str | None = None
) -> CopyRight:
    """For `vm` as the paths call it. `user` is the person for whom `caller`, a sign-on proxy, requests it."""
    encoded_user = base64.urlsafe_b64encode(user.encode()).decode().rstrip("=") if user else None
    end = int(now.timestamp()) + LASTS_SECONDS
    signature = _signature(signed_by, caller.name, caller.kept, vm, point, end, encoded_user)
    # A token has two dots.
    fields = filter(None, ("copy", str(end), point.replace(".", ""), encoded_user, signature))
    token = f"{names.PRODUCT}.{caller.name}.{'-'.join(fields)}"
    return CopyRight(token=token, until=datetime.fromtimestamp(end, UTC))


def is_one(authorization: str) -> bool:
    """Whether the header gives something that is written as a right, whoever made it."""
    return _RIGHT.fullmatch(given_token(authorization)) is not None


def holder(
    signed_by: bytes,
    authorization: str,
    known: Mapping[str, Kept],
    method: str,
    path: str,
    now: datetime,
) -> Caller | None:
    """Who gave the right to do this, None where there is none. EndedError."""
    found, name = _RIGHT.fullmatch(given_token(authorization)), claimed_name(authorization)
    kept = known.get(name)
    asked = (_PARTS if method in ("GET", "HEAD") else _TAKEOVER).fullmatch(path)
    if found is None or asked is None or method not in ("GET", "HEAD", "POST"):
        return None
    if kept is None or kept.role is not Role.ADMIN or kept.ended(now.date()):
        return None
    end, point = int(found[1]), f"{found[2]}.{found[3]}"
    if asked.re is _PARTS and asked[2] != point:
        return None
    user = found["user"]
    if not hmac.compare_digest(
        _signature(signed_by, name, kept, asked[1], point, end, user), found["signature"]
    ):
        return None
    if now.timestamp() >= end:
        raise EndedError
    return Caller(
        name=base64.urlsafe_b64decode(f"{user}==").decode() if user else name,
        kept=kept,
        point=point,
        issued=datetime.fromtimestamp(end - LASTS_SECONDS, UTC),
    )


def check_point(caller: Caller, point: str | None) -> None:
    """Raise HttpError if the right is to another copy than the one that was started."""
    if caller.point not in (None, point):
        raise HttpError(
            HTTPStatus.FORBIDDEN,
            f"this scoped token is valid only for recovery point {caller.point}",
            "that recovery point as `point`",
        )


def _signature(
    signed_by: bytes, name: str, kept: Kept, vm: str, point: str, end: int, user: str | None
) -> str:
    what = json.dumps([names.PRODUCT, name, kept.digest.hex(), vm, point, end, *([user] if user else [])])
    return hmac.new(signed_by, what.encode(), "sha256").hexdigest()

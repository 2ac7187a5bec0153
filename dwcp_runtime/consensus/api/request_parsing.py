"""Parse a request's path, query, conditional headers and JSON body. No I/O.

Every function raises HttpError for invalid input.
"""

from __future__ import annotations

import re
from typing import Any, Final

import msgspec

from charts_py.contract.access import http_paths
from dwcp_runtime.consensus.api import key_encoding
from dwcp_runtime.consensus.etcd import lease_ids
from dwcp_runtime.process.http_error import HttpError, bad_request

MAX_REVISION: Final = (1 << 63) - 1
"""etcd revisions have 63 bits."""

_KEY_PATH_PREFIX: Final = http_paths.CONSENSUS_KEYS + "/"
_ETAG: Final = re.compile(r'"(0|[1-9][0-9]{0,18})"')


def path_key(target: str) -> bytes:
    """Return the key in a path. `target` is the raw path and query, because a key can contain any bytes."""
    path = target.partition("?")[0]
    if not path.startswith(_KEY_PATH_PREFIX):
        raise bad_request("the path is not in origin form", f"{_KEY_PATH_PREFIX}KEY")
    return parse_key(path[len(_KEY_PATH_PREFIX) :])


def parse_key(raw: str) -> bytes:
    """Decode a key, which must not be empty."""
    key = key_encoding.decode(raw)
    if not key:
        raise bad_request("the key is empty", key_encoding.ALLOWED)
    return key


def parse_query(target: str, *allowed: str) -> dict[str, str]:
    """Return the query parameters, with their values still percent-encoded."""
    _, separator, text = target.partition("?")
    params: dict[str, str] = {}
    for part in text.split("&") if separator else ():
        name, _, value = part.partition("=")
        if name in params or name not in allowed:
            problem = "given twice" if name in params else "not supported"
            names_allowed = ", ".join(sorted(allowed)) or "no query parameters"
            raise bad_request(f"query parameter {name[:40]!r} is {problem}", names_allowed)
        params[name] = value
    return params


def query_int(values: dict[str, str], name: str, *, default: int, maximum: int, minimum: int = 0) -> int:
    """Return an integer query parameter."""
    raw = values.get(name)
    if raw is None:
        return default
    number = int(raw) if raw.isascii() and raw.isdigit() and len(raw) < 20 else -1
    if not minimum <= number <= maximum:
        raise bad_request(f"{name}={raw[:40]}", f"{minimum} to {maximum}")
    return number


def query_revision(values: dict[str, str]) -> int:
    """Return the `revision` parameter. 0 means the current revision."""
    return query_int(values, "revision", default=0, maximum=MAX_REVISION)


def parse_lease(text: str) -> int:
    """Parse a client's lease ID."""
    lease_id = lease_ids.from_text(text)
    if lease_id is None:
        raise bad_request(
            f"{text[:40]!r} is not a valid lease ID",
            f"a lease ID returned by POST {http_paths.CONSENSUS_LEASES}",
        )
    return lease_id


def parse_body[Body](document: bytes, kind: type[Body], problem: str, *, allowed: str, **extra: Any) -> Body:
    """Decode a JSON body. The error for an invalid body starts with `problem` and gives the location."""
    try:
        return msgspec.json.decode(document, type=kind)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise bad_request(f"{problem}: {error}", allowed, **extra) from None


def expected_revision(if_match: str | None, if_none_match: str | None) -> int | None:
    """Return the revision at which the conditional headers require the key to have been last written.

    Returns:
        The revision, 0 if the key must not exist, or None if there is no condition.
    """
    if if_match is not None and if_none_match is not None:
        raise _invalid_condition("If-Match and If-None-Match cannot be combined")
    if if_none_match is not None:
        if if_none_match.strip() != "*":
            raise _invalid_condition(f"invalid If-None-Match header: {if_none_match:.40}")
        return 0
    if if_match is None:
        return None
    match = _ETAG.fullmatch(if_match.strip())
    if match is None:
        raise _invalid_condition(f"invalid If-Match header: {if_match:.40}")
    number = int(match[1])
    # 0 would mean that the key must not exist.
    if not 0 < number <= MAX_REVISION:
        raise _invalid_condition(f"invalid If-Match header: {if_match:.40}: the revision is out of range")
    return number


def _invalid_condition(error: str) -> HttpError:
    if_match_hint = 'If-Match: "REVISION" to require the key\'s current revision'
    return bad_request(error, f"{if_match_hint}, or If-None-Match: * to require that the key does not exist")

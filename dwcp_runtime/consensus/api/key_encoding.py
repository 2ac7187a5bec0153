"""Convert API keys between raw bytes, percent-encoded text, etcd keys and pagination cursors.

The agent adds `PREFIX` to every API key, so no request can reach the keys that the agents share among
themselves.

A *cursor* marks where the next page of a listing starts. It means the same whether a client pastes it into a
query or lets an HTTP library encode it. A key that needs no percent-encoding is its own cursor. Any other key
is written in base64url and padded with leading dots until it is longer than any key. No text is therefore
both a key and a padded cursor, and keys that clients encode themselves are read as keys.
"""

from __future__ import annotations

import re
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Sequence
from typing import Final
from urllib.parse import quote_from_bytes, unquote_to_bytes

from dwcp_runtime.consensus.etcd.formats.messages import prefix_end
from dwcp_runtime.consensus_client.key_encoding import encode as encode
from dwcp_runtime.process.http_error import bad_request

PREFIX: Final = b"/novacron/keys/"
"""The prefix of every API key in etcd."""

MAX_KEY_BYTES: Final = 1024
"""Measured after decoding, without the prefix."""

ALLOWED: Final = f"1 to {MAX_KEY_BYTES} bytes after percent-decoding"

_UNESCAPED_BYTES: Final = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-~/\n"
_INVALID_ESCAPE: Final = re.compile(r"%(?![0-9A-Fa-f]{2})")
_CURSOR: Final = re.compile(rb"\.+([A-Za-z0-9_-]+)")


def decode(text: str, label: str = "the key") -> bytes:
    """Decode percent-encoded text, which may be empty. If it is invalid, raise HttpError naming `label`."""
    if invalid := _INVALID_ESCAPE.search(text):
        raise bad_request(
            f"{label}: '%' at character {invalid.start() + 1} is not followed by two hexadecimal digits",
            "percent-encoding (RFC 3986, section 2.1); write a literal percent sign as %25",
        )
    data = unquote_to_bytes(text)
    if len(data) > MAX_KEY_BYTES:
        raise bad_request(f"{label} is too long: {len(data)} bytes", ALLOWED)
    return data


def encode_all(keys: Sequence[bytes]) -> list[str]:
    """Percent-encode each key. Most keys need no escaping, and one scan detects that for thousands."""
    lines = b"\n".join([b"", *keys])
    if (
        lines.translate(None, _UNESCAPED_BYTES)
        or b"\n." in lines
        or b"/." in lines
        or lines.count(b"\n") > len(keys)
    ):
        return [encode(key) for key in keys]
    return lines.decode("ascii").split("\n")[1:]


def to_cursor(key: bytes) -> str:
    """Return the cursor of the page that starts after `key`."""
    plain = quote_from_bytes(key)
    if "%" not in plain:
        return plain
    return f".{urlsafe_b64encode(key).decode().rstrip('=')}".rjust(MAX_KEY_BYTES + 1, ".")


def from_cursor(text: str) -> bytes:
    """Decode a cursor or a percent-encoded key. Raises HttpError if the text is neither."""
    match = _CURSOR.fullmatch(unquote_to_bytes(text))
    if match is None or match.end() <= MAX_KEY_BYTES:
        return decode(text, "after")
    encoded = match[1]
    key = urlsafe_b64decode(encoded + b"=" * (-len(encoded) % 4)) if len(encoded) % 4 != 1 else b""
    # Any other text of this length is treated as a key, and rejected as too long.
    return key if to_cursor(key) == match[0].decode() else decode(text, "after")


def to_etcd_key(key: bytes) -> bytes:
    return PREFIX + key


def from_etcd_key(etcd_key: bytes) -> bytes:
    return etcd_key[len(PREFIX) :]


def prefix_range(prefix: bytes) -> tuple[bytes, bytes]:
    """Return the half-open etcd range of all API keys that start with `prefix`."""
    return PREFIX + prefix, prefix_end(PREFIX + prefix)

"""Encode requests and decode responses of the routes in docs/reference/consensus-api.md. No I/O."""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from typing import Any, Final
from urllib.parse import unquote_to_bytes

import msgspec

from charts_py.contract.access import http_paths
from dwcp_runtime.consensus_client import key_encoding
from dwcp_runtime.consensus_client.entries import Changes, Delete, Entry, Put, Write
from dwcp_runtime.consensus_client.errors import (
    ConflictError,
    ConsensusError,
    HistoryLostError,
    LeaseEndedError,
    NotDoneError,
    RefusedError,
)

REVISION_HEADER: Final = "Novacron-Revision"
"""The response header with the current etcd revision."""

MAX_BODY_BYTES: Final = 4 << 20
"""The limit for a transaction's request body. Percent-encoding can triple the size of a key."""

_LASTING_REFUSALS: Final = frozenset({*range(300, 400), 400, 401, 403, 414, 431})
"""Statuses with which a proxy would also reject the next attempt."""

_MAX_QUOTED_BYTES: Final = 200


@dataclass(frozen=True, kw_only=True)
class Response:
    status: int
    headers: Mapping[str, str]
    body: bytes

    def fields(self) -> dict[str, Any]:
        """Return the body as a JSON object, or an empty dict if it is not one."""
        try:
            document = msgspec.json.decode(self.body)
        except ValueError:
            return {}
        return document if isinstance(document, dict) else {}

    def is_from_member(self) -> bool:
        """Return whether a member wrote this response. Proxies replace `Server`, so it is no evidence."""
        if REVISION_HEADER in self.headers:
            return True
        if self.status < 300:
            return bool(self.fields())
        return {"error", "allowed"} <= self.fields().keys()


class Outcome(Enum):
    """What the client can conclude from a response."""

    DEFINITIVE = "every member would give the same response"
    NOT_DONE = "this member did nothing; another one may succeed"
    UNKNOWN = "the request may or may not have taken effect"


def classify(response: Response, *, writes: bool) -> tuple[Outcome, str]:
    """Return the outcome of a response, and its error message.

    A proxy can respond after a member has committed a write, so only a member can report it as not done.
    """
    if not response.is_from_member():
        is_refused = not writes and response.status in _LASTING_REFUSALS
        return Outcome.DEFINITIVE if is_refused else Outcome.UNKNOWN, _describe_foreign(response)
    fields = response.fields() if response.status >= 400 else {}
    message = str(fields.get("error") or f"HTTP status {response.status}")
    if response.status == 404 and REVISION_HEADER not in response.headers:
        # The route exists only in newer versions, which another member may run.
        return Outcome.NOT_DONE, message
    if response.status < 500 or response.status == 507:
        return Outcome.DEFINITIVE, message
    return Outcome.NOT_DONE if response.status == 503 else Outcome.UNKNOWN, message


def to_error(response: Response, target: str) -> ConsensusError:
    """Return the exception for a definitive error response to a request for `target`."""
    if not response.is_from_member():
        return RefusedError(_describe_foreign(response))
    fields = response.fields()
    if response.status == 412:
        revisions = {decode_key(each["key"]): each["revision"] for each in fields["conflicts"]}
        return ConflictError(revisions, at=fields["revision"])
    message = f"{fields.get('error') or f'HTTP status {response.status}'}"
    if "allowed" in fields:
        message += f"; hint: {fields['allowed']}"
    if response.status == 410:
        is_read = target.startswith((http_paths.CONSENSUS_KEYS, http_paths.CONSENSUS_WATCH))
        return HistoryLostError(message) if is_read else LeaseEndedError(message)
    return NotDoneError(message) if response.status == 507 else RefusedError(message)


def _describe_foreign(response: Response) -> str:
    text = response.body[:_MAX_QUOTED_BYTES].decode(errors="replace").strip()
    return f"HTTP status {response.status} is not from the consensus API, but possibly a proxy: {text!r}"


def encode_transaction(conditions: Mapping[str, int], writes: Sequence[Write]) -> bytes:
    """Return the request body, or raise RefusedError if no member would read it.

    A member responds before such a body has arrived. The connection can then break, which would leave the
    outcome unknown.
    """
    comparisons = [{"key": encode_key(key), "revision": revision} for key, revision in conditions.items()]
    body = msgspec.json.encode({"if": comparisons, "do": [_encode_write(write) for write in writes]})
    if len(body) > MAX_BODY_BYTES:
        raise RefusedError(
            f"the write is too large: its request takes {len(body)} bytes; hint: at most 1 MiB per value, "
            "and 1.4 MB per transaction"
        )
    return body


def is_repeatable(conditions: Mapping[str, int], writes: Sequence[Write]) -> bool:
    """Return whether the writes cannot take effect twice.

    That is the case if they change a key that must be at a specific revision. A condition that a key is
    absent is not enough, because it can become true again.
    """
    return any(isinstance(write, Put | Delete) and conditions.get(write.key) for write in writes)


def parse_entry(fields: Mapping[str, Any]) -> Entry:
    return Entry(key=decode_key(fields["key"]), value=b64decode(fields["value"]), revision=fields["revision"])


def parse_changes(fields: Mapping[str, Any]) -> Changes:
    """Parse any line of a watch except the final error line."""
    revision, events = fields["revision"], fields["events"]
    put = (parse_entry({**each, "revision": revision}) for each in events if each["type"] == "put")
    deleted = (decode_key(each["key"]) for each in events if each["type"] == "delete")
    return Changes(revision=revision, put=tuple(put), deleted=tuple(deleted))


def encode_key(key: str) -> str:
    """Percent-encode a key for a path, query or JSON body."""
    return key_encoding.encode(key.encode("utf-8", "surrogateescape"))


def decode_key(text: str) -> str:
    """Decode a percent-encoded key."""
    return unquote_to_bytes(text).decode("utf-8", "surrogateescape")


def _encode_write(write: Write) -> dict[str, str]:
    if isinstance(write, Put):
        put = {"put": encode_key(write.key), "value": b64encode(write.value).decode()}
        return put if write.lease is None else {**put, "lease": write.lease.id}
    if isinstance(write, Delete):
        return {"delete": encode_key(write.key)}
    return {"delete_prefix": encode_key(write.prefix)}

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

REVISION: Final = "Novacron-Revision"
"""The header with the store's revision."""


@dataclass(frozen=True, kw_only=True)
class Answer:
    status: int
    headers: Mapping[str, str]
    body: bytes

    def fields(self) -> dict[str, Any]:
        """The body as JSON; empty where it is none."""
        try:
            found = msgspec.json.decode(self.body)
        except ValueError:
            return {}
        return found if isinstance(found, dict) else {}


class Kind(Enum):
    """What may be concluded from an answer."""

    TOLD = "the group's answer: any member would say the same"
    NOT_DONE = "this member did nothing; another one may"
    UNKNOWN = "whether it was done is not known"


def kind_of(answer: Answer) -> tuple[Kind, str]:
    """Its kind, and the member's words."""
    fields = answer.fields() if answer.status >= 400 else {}
    words = str(fields.get("error") or f"HTTP status {answer.status}")
    if answer.status == 404 and REVISION not in answer.headers:
        # The path is one that later versions have.
        return Kind.NOT_DONE, words
    if answer.status < 500 or answer.status == 507:
        return Kind.TOLD, words
    return Kind.NOT_DONE if answer.status == 503 else Kind.UNKNOWN, words


def failure(answer: Answer, target: str) -> ConsensusError:
    """Why a member did not do what it was asked for at `target`, where another one would say the same."""
    fields = answer.fields()
    if answer.status == 412:
        revisions = {decoded(each["key"]): each["revision"] for each in fields["conflicts"]}
        return ConflictError(revisions, at=fields["revision"])
    told = f"{fields.get('error') or f'HTTP status {answer.status}'}"
    if "allowed" in fields:
        told += f"; hint: {fields['allowed']}"
    if answer.status == 410:
        reads = target.startswith((http_paths.CONSENSUS_KEYS, http_paths.CONSENSUS_WATCH))
        return HistoryLostError(told) if reads else LeaseEndedError(told)
    return NotDoneError(told) if answer.status == 507 else RefusedError(told)


def transaction(conditions: Mapping[str, int], writes: Sequence[Write]) -> bytes:
    asked = [{"key": encoded(key), "revision": revision} for key, revision in conditions.items()]
    return msgspec.json.encode({"if": asked, "do": [_write(write) for write in writes]})


def repeatable(conditions: Mapping[str, int], writes: Sequence[Write]) -> bool:
    """Whether the writes can't take effect a second time: they change a key that is to be as it was written
    once. That a key is not there may come true again."""
    return any(isinstance(write, Put | Delete) and conditions.get(write.key) for write in writes)


def listed(fields: Mapping[str, Any]) -> Entry:
    return Entry(key=decoded(fields["key"]), value=b64decode(fields["value"]), revision=fields["revision"])


def changes(fields: Mapping[str, Any]) -> Changes:
    """A line of a watch, but for the last one."""
    revision, events = fields["revision"], fields["events"]
    put = (listed({**each, "revision": revision}) for each in events if each["type"] == "put")
    deleted = (decoded(each["key"]) for each in events if each["type"] == "delete")
    return Changes(revision=revision, put=tuple(put), deleted=tuple(deleted))


def encoded(key: str) -> str:
    """A key for a path, a query or a JSON of the API."""
    return key_encoding.encode(key.encode("utf-8", "surrogateescape"))


def decoded(text: str) -> str:
    """The key of an encoded one."""
    return unquote_to_bytes(text).decode("utf-8", "surrogateescape")


def _write(write: Write) -> dict[str, str]:
    if isinstance(write, Put):
        put = {"put": encoded(write.key), "value": b64encode(write.value).decode()}
        return put if write.lease is None else {**put, "lease": write.lease.id}
    if isinstance(write, Delete):
        return {"delete": encoded(write.key)}
    return {"delete_prefix": encoded(write.prefix)}

"""Parse a transaction request, and convert it into one atomic etcd transaction. No I/O.

```json
{"if": [{"key": "locks/disk-7", "revision": 0}],
 "do": [{"put": "locks/disk-7", "text": "node-7"}, {"delete": "old/disk-7"}, {"delete_prefix": "tmp/"}]}
```
"""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from http import HTTPStatus
from typing import Annotated, Final

from msgspec import Meta, Struct, field

from charts_py.contract.processes.consensus_memory import MAX_ENTRY_BYTES
from dwcp_runtime.consensus.api import key_encoding, request_parsing
from dwcp_runtime.consensus.api.responses import NOT_DONE
from dwcp_runtime.consensus.etcd.formats.messages import Json, TxnResult, compare_revision, delete_op, put_op
from dwcp_runtime.process.http_error import HttpError

MAX_VALUE_BYTES: Final = 1 << 20

MAX_OPERATIONS: Final = 128
"""The limit for conditions, and separately for writes. etcd's --max-txn-ops is 128 by default."""

MAX_TRANSACTION_BYTES: Final = MAX_ENTRY_BYTES
"""The total size of all keys and values. etcd's --max-request-bytes is 1.5 MiB by default."""

MAX_DELETED_KEYS: Final = 20_000
"""The limit for one prefix deletion. Watchers receive all the deleted keys as one change."""

OPERATION_OVERHEAD_BYTES: Final = 64
"""An upper bound for etcd's encoding of a condition or write, excluding its key and value."""

ALLOWED: Final = (
    f'{{"if": [{{"key": KEY, "revision": REVISION}}], "do": [WRITE]}}, with at most {MAX_OPERATIONS} '
    "entries in each list. REVISION is the revision of the key's last write, or 0 if the key must not "
    'exist. WRITE is {"put": KEY, "value": BASE64} or {"put": KEY, "text": TEXT} (both accept '
    '"lease": LEASE), {"delete": KEY} or {"delete_prefix": PREFIX}'
)


class _Condition(Struct, forbid_unknown_fields=True):
    key: str
    revision: Annotated[int, Meta(ge=0, le=request_parsing.MAX_REVISION)]


class _Body(Struct, forbid_unknown_fields=True):
    do: Annotated[list[dict[str, str]], Meta(min_length=1, max_length=MAX_OPERATIONS)]
    conditions: Annotated[list[_Condition], Meta(max_length=MAX_OPERATIONS)] = field(
        name="if", default_factory=list
    )


@dataclass(frozen=True, kw_only=True)
class Condition:
    """Requires that the key was last written at `revision`, or that it does not exist if that is 0."""

    key: bytes
    revision: int


@dataclass(frozen=True, kw_only=True)
class Put:
    key: bytes
    value: bytes
    lease: int = 0
    """The lease that the key is attached to, or 0 for none."""


@dataclass(frozen=True, kw_only=True)
class Delete:
    """Deletes a key, or all keys with a prefix."""

    key: bytes
    prefix: bool = False

    def touches(self, keys: Collection[bytes]) -> bool:
        return any(key.startswith(self.key) for key in keys) if self.prefix else self.key in keys


@dataclass(frozen=True, kw_only=True)
class Transaction:
    conditions: tuple[Condition, ...] = ()
    writes: tuple[Put | Delete, ...]

    @property
    def puts(self) -> tuple[Put, ...]:
        """The writes that need space in the database."""
        return tuple(write for write in self.writes if isinstance(write, Put))

    @property
    def deletions(self) -> tuple[Delete, ...]:
        return tuple(write for write in self.writes if isinstance(write, Delete))

    def etcd_request(self) -> tuple[list[Json], list[Json], list[Json]]:
        """Return etcd's comparisons, its writes, and the reads that report the keys if a comparison fails."""
        keys = [key_encoding.to_etcd_key(each.key) for each in self.conditions]
        return (
            [compare_revision(key, each.revision) for key, each in zip(keys, self.conditions, strict=True)],
            [_etcd_operation(write) for write in self.writes],
            [{"request_range": {"key": key, "keys_only": True}} for key in keys],
        )

    def conflicts(self, result: TxnResult) -> list[Condition]:
        """Return the current revision of each key whose condition failed."""
        ranges = [condition.response_range.kvs for condition in result.responses]
        revisions = [kvs[0].mod_revision if kvs else 0 for kvs in ranges]
        return [
            Condition(key=condition.key, revision=current)
            for condition, current in zip(self.conditions, revisions, strict=True)
            if condition.revision != current
        ]


def parse(body: bytes) -> Transaction:
    """Parse a request body. Raises HttpError if it is not a valid transaction or is too large."""
    decoded = request_parsing.parse_body(
        body, _Body, "the request body is not a valid transaction", allowed=ALLOWED, outcome=NOT_DONE
    )
    conditions = tuple(
        Condition(key=request_parsing.parse_key(each.key), revision=each.revision)
        for each in decoded.conditions
    )
    if len({each.key for each in conditions}) < len(conditions):
        raise _invalid("the transaction has two conditions for the same key", "one condition per key")
    transaction = Transaction(conditions=conditions, writes=tuple(map(_parse_write, decoded.do)))
    puts = {put.key: len(put.value) for put in transaction.puts}
    # etcd rejects a transaction that writes a key twice, because the final value would be ambiguous.
    if len(puts) < len(transaction.puts) or any(each.touches(puts) for each in transaction.deletions):
        raise _invalid("the transaction writes the same key twice", "one write per key")
    size = sum(OPERATION_OVERHEAD_BYTES + 2 * len(each.key) for each in conditions)
    size += sum(OPERATION_OVERHEAD_BYTES + len(write.key) for write in transaction.writes) + sum(
        puts.values()
    )
    if size > MAX_TRANSACTION_BYTES:
        raise _too_large(
            f"the transaction is too large: its keys and values take {size} bytes",
            f"at most {MAX_TRANSACTION_BYTES} bytes per transaction",
        )
    return transaction


def _etcd_operation(write: Put | Delete) -> Json:
    if isinstance(write, Put):
        return put_op(key_encoding.to_etcd_key(write.key), write.value, lease=write.lease)
    if write.prefix:
        return delete_op(*key_encoding.prefix_range(write.key))
    return delete_op(key_encoding.to_etcd_key(write.key))


def _parse_write(fields: Mapping[str, str]) -> Put | Delete:
    match fields:
        case {"put": key, "value": value, **extra} if extra.keys() <= {"lease"}:
            try:
                return _parse_put(key, b64decode(value, validate=True), extra)
            except ValueError:
                raise _invalid(f"the value of {key!r:.60} is not valid base64", ALLOWED) from None
        case {"put": key, "text": text, **extra} if extra.keys() <= {"lease"}:
            return _parse_put(key, text.encode(), extra)
        case {"delete": key, **extra} if not extra:
            return Delete(key=request_parsing.parse_key(key))
        case {"delete_prefix": key, **extra} if not extra:
            return Delete(key=request_parsing.parse_key(key), prefix=True)
    raise _invalid(f"invalid write operation: {fields!r:.80}", ALLOWED)


def _parse_put(key: str, value: bytes, extra: Mapping[str, str]) -> Put:
    if len(value) > MAX_VALUE_BYTES:
        raise _too_large(f"the value is too large: {len(value)} bytes", f"at most {MAX_VALUE_BYTES} bytes")
    lease = request_parsing.parse_lease(extra["lease"]) if "lease" in extra else 0
    return Put(key=request_parsing.parse_key(key), value=value, lease=lease)


def _invalid(error: str, allowed: str) -> HttpError:
    return HttpError(HTTPStatus.BAD_REQUEST, error, allowed, outcome=NOT_DONE)


def _too_large(error: str, allowed: str) -> HttpError:
    return HttpError(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, error, allowed, outcome=NOT_DONE)

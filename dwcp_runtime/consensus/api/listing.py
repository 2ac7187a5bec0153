"""List keys in pages, all as of one revision.

A page can have thousands of keys, and etcd reads their values into memory even for a keys-only listing. The
size of the values is unknown in advance, except that their total cannot exceed the size of the database. A
small database is therefore read one page at a time, and a large one in small batches.

etcd counts every key in the requested range. To keep that cheap, each batch after the first requests a narrow
range: the keys that share a prefix with the previous batch.
"""

from __future__ import annotations

from binascii import b2a_base64
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from dwcp_runtime.consensus.api import key_encoding
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.formats.messages import prefix_end

MAX_PAGE_KEYS: Final = 1000

MAX_PAGE_KEYS_WITH_VALUES: Final = 5000

MAX_PAGE_BYTES: Final = 6 << 20
"""A page ends early once its keys and values reach this size, which is 8 MB in base64."""

SMALL_DATABASE_BYTES: Final = 16 << 20
"""A database up to this size is read with one request per page."""

SMALL_BATCH_KEYS: Final = 16
"""The batch size for a larger database. Each value can have `transactions.MAX_VALUE_BYTES`."""

LARGE_BATCH_KEYS: Final = 64
"""The batch size after a batch of small values. The next values may still be large."""

SMALL_RESPONSE_BYTES: Final = 1 << 18
"""A batch up to this total size counts as small."""


@dataclass(frozen=True, kw_only=True)
class Page:
    revision: int
    """The etcd revision at which the keys were read."""
    entries: Sequence[Mapping[str, Any]]
    """The keys in the API's JSON format."""
    last: bytes
    count: int
    """The number of matching keys from the start of this page onward."""
    more: bool


class KeyLister:
    """Reads pages of keys. `database_bytes` returns the size of the database, or None if it is unknown."""

    def __init__(self, etcd: EtcdClient, database_bytes: Callable[[], int | None]) -> None:
        self._etcd = etcd
        self._database_bytes = database_bytes

    async def page(
        self, prefix: bytes, *, after: bytes | None, limit: int, revision: int, values: bool
    ) -> Page:
        """Return a page of the keys that start with `prefix` and sort after `after`.

        A `revision` of 0 reads the current state. Raises EtcdError if a read fails.
        """
        start, end = key_encoding.prefix_range(prefix)
        if after is not None:
            start = max(start, key_encoding.to_etcd_key(after) + b"\0")
        if start >= end:
            start = end
        size = self._database_bytes()
        single_request = size is not None and size <= SMALL_DATABASE_BYTES
        batch_size = limit if single_request else SMALL_BATCH_KEYS
        entries: list[Mapping[str, Any]] = []
        last, count, bytes_read = b"", 0, 0
        shared_prefix, batch_end = b"", end
        async with self._etcd.bulk_reader() as read:
            while True:
                response = await read(
                    key=start,
                    range_end=batch_end,
                    limit=min(batch_size, limit - len(entries)),
                    revision=revision,
                    # A member that has returned this revision has reached it, so a local read is safe.
                    serializable=bool(entries),
                    keys_only=not values,
                )
                kvs = list(response.kvs)
                revision = revision or response.header.revision
                count = count or response.count
                entries += _entries(kvs, values=values)
                bytes_read += response.ByteSize()
                last = kvs[-1].key if kvs else last
                if not single_request:
                    batch_size = (
                        LARGE_BATCH_KEYS if response.ByteSize() <= SMALL_RESPONSE_BYTES else SMALL_BATCH_KEYS
                    )
                exhausted = not response.more and batch_end == end
                if exhausted or len(entries) >= limit or bytes_read >= MAX_PAGE_BYTES:
                    return Page(
                        revision=revision,
                        entries=entries,
                        last=key_encoding.from_etcd_key(last),
                        count=count,
                        more=len(entries) < count,
                    )
                if response.more:
                    start, shared_prefix = last + b"\0", _common_prefix(kvs[0].key, last)
                else:
                    start = batch_end
                batch_end = min(end, _narrow_range_end(shared_prefix, start))


def _common_prefix(first: bytes, second: bytes) -> bytes:
    """Return the longest common prefix."""
    mismatches = (index for index, pair in enumerate(zip(first, second, strict=False)) if pair[0] != pair[1])
    return first[: next(mismatches, len(first))]


def _narrow_range_end(prefix: bytes, start: bytes) -> bytes:
    """Return the range end of the longest leading part of `prefix` whose range extends beyond `start`."""
    while (end := prefix_end(prefix)) <= start:
        prefix = prefix[:-1]
    return end


def _entries(kvs: Sequence[Any], *, values: bool) -> list[Mapping[str, Any]]:
    keys = key_encoding.encode_all([key_encoding.from_etcd_key(kv.key) for kv in kvs])
    entries: list[Mapping[str, Any]] = []
    for key, kv in zip(keys, kvs, strict=True):
        entry = {"key": key, "revision": kv.mod_revision, "created": kv.create_revision}
        if kv.lease:
            # The ID stays private, because it lets a client revoke a lease that has no owner.
            entry["leased"] = True
        if values:
            entry["value"] = b2a_base64(kv.value, newline=False).decode()
        entries.append(entry)
    return entries

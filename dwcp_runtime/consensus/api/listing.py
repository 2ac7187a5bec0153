"""Lists keys by pages, all as they were at one revision.

A page may have thousands of keys. But nobody knows how large values are before etcd has read them into its
memory, also for a list of keys alone. Only that all of them together are no larger than its store: so a small
store is read at once, and a large one by few keys at a time.

etcd counts all keys of the range that it is asked for. So each read behind the first asks for a short one:
the keys that begin as the ones before do.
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
"""Of keys and values: a page with more ends before its limit. As base64 they are 8 MB."""

SMALL_DATABASE_BYTES: Final = 16 << 20
"""A store of this size is read by whole pages."""

SMALL_BATCH_KEYS: Final = 16
"""Of a larger store, at a time: each may have `transactions.MOST_VALUE_BYTES`."""

LARGE_BATCH_KEYS: Final = 64
"""The same where those before had small values. The next ones may be large all the same."""

SMALL_RESPONSE_BYTES: Final = 1 << 18
"""Of all that are read at a time."""


@dataclass(frozen=True, kw_only=True)
class Page:
    revision: int
    """Of the store, at which the keys were read."""
    entries: Sequence[Mapping[str, Any]]
    """As the API tells them."""
    last: bytes
    count: int
    """How many keys there are from the page's start on."""
    more: bool


class KeyLister:
    """`store_bytes`: how large the store is, as far as is known. Raises EtcdError."""

    def __init__(self, etcd: EtcdClient, database_bytes: Callable[[], int | None]) -> None:
        self._etcd = etcd
        self._database_bytes = database_bytes

    async def page(
        self, prefix: bytes, *, after: bytes | None, limit: int, revision: int, values: bool
    ) -> Page:
        """Keys that begin with `prefix`; with `after`, only those that follow it. `revision` 0: as they are
        now."""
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
                    # The member has come to this revision if it has answered with it.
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
    """What both begin with."""
    mismatches = (index for index, pair in enumerate(zip(first, second, strict=False)) if pair[0] != pair[1])
    return first[: next(mismatches, len(first))]


def _narrow_range_end(prefix: bytes, start: bytes) -> bytes:
    """The end of the keys from `start` on that begin as much like `alike` as any can."""
    while (end := prefix_end(prefix)) <= start:
        prefix = prefix[:-1]
    return end


def _entries(kvs: Sequence[Any], *, values: bool) -> list[Mapping[str, Any]]:
    keys = key_encoding.encode_all([key_encoding.from_etcd_key(kv.key) for kv in kvs])
    if values:
        return [
            {
                "key": key,
                "revision": kv.mod_revision,
                "created": kv.create_revision,
                "value": b2a_base64(kv.value, newline=False).decode(),
            }
            for key, kv in zip(keys, kvs, strict=True)
        ]
    return [
        {"key": key, "revision": kv.mod_revision, "created": kv.create_revision}
        for key, kv in zip(keys, kvs, strict=True)
    ]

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

MOST_LISTED: Final = 1000

MOST_LISTED_WITH_VALUES: Final = 5000

PAGE_BYTES: Final = 6 << 20
"""Of keys and values: a page with more ends before its limit. As base64 they are 8 MB."""

READ_AT_ONCE_BYTES: Final = 16 << 20
"""A store of this size is read by whole pages."""

FEW_KEYS: Final = 16
"""Of a larger store, at a time: each may have `transactions.MOST_VALUE_BYTES`."""

MORE_KEYS: Final = 64
"""The same where those before had small values. The next ones may be large all the same."""

SMALL_BYTES: Final = 1 << 18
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


class Listing:
    """`store_bytes`: how large the store is, as far as is known. Raises EtcdError."""

    def __init__(self, etcd: EtcdClient, store_bytes: Callable[[], int | None]) -> None:
        self._etcd = etcd
        self._store_bytes = store_bytes

    async def page(
        self, prefix: bytes, *, after: bytes | None, limit: int, revision: int, values: bool
    ) -> Page:
        """Keys that begin with `prefix`; with `after`, only those that follow it. `revision` 0: as they are
        now."""
        start, end = key_encoding.below(prefix)
        if after is not None:
            start = max(start, key_encoding.stored(after) + b"\0")
        if start >= end:
            start = end
        size = self._store_bytes()
        at_once = size is not None and size <= READ_AT_ONCE_BYTES
        each = limit if at_once else FEW_KEYS
        entries: list[Mapping[str, Any]] = []
        last, count, taken = b"", 0, 0
        alike, near = b"", end
        async with self._etcd.reading() as read:
            while True:
                answer = await read(
                    key=start,
                    range_end=near,
                    limit=min(each, limit - len(entries)),
                    revision=revision,
                    # The member has come to this revision if it has answered with it.
                    serializable=bool(entries),
                    keys_only=not values,
                )
                kvs = list(answer.kvs)
                revision = revision or answer.header.revision
                count = count or answer.count
                entries += _entries(kvs, values=values)
                taken += answer.ByteSize()
                last = kvs[-1].key if kvs else last
                if not at_once:
                    each = MORE_KEYS if answer.ByteSize() <= SMALL_BYTES else FEW_KEYS
                ends = not answer.more and near == end
                if ends or len(entries) >= limit or taken >= PAGE_BYTES:
                    return Page(
                        revision=revision,
                        entries=entries,
                        last=key_encoding.from_stored(last),
                        count=count,
                        more=len(entries) < count,
                    )
                if answer.more:
                    start, alike = last + b"\0", _alike(kvs[0].key, last)
                else:
                    start = near
                near = min(end, _end_of_alike(alike, start))


def _alike(one: bytes, other: bytes) -> bytes:
    """What both begin with."""
    parts = (number for number, pair in enumerate(zip(one, other, strict=False)) if pair[0] != pair[1])
    return one[: next(parts, len(one))]


def _end_of_alike(alike: bytes, start: bytes) -> bytes:
    """The end of the keys from `start` on that begin as much like `alike` as any can."""
    while (end := prefix_end(alike)) <= start:
        alike = alike[:-1]
    return end


def _entries(kvs: Sequence[Any], *, values: bool) -> list[Mapping[str, Any]]:
    keys = key_encoding.encode_all([key_encoding.from_stored(kv.key) for kv in kvs])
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

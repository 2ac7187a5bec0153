"""Read the buckets of etcd's bbolt database without running etcd. No I/O.

The format is defined by page.go, meta.go and bucket.go in bbolt's internal/common. Each page has a 16-byte
header: ID, flags, count and overflow. Two meta pages point to the buckets, and the newer valid one is used.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from mmap import mmap
from typing import Final

from dwcp_runtime.consensus.etcd.errors import CorruptFileError

Database = bytes | mmap
"""A whole database or a slice of it."""

_MAGIC: Final = 0xED0CDAED
_PAGE_HEADER: Final = struct.Struct("<QHHI")
_META: Final = struct.Struct("<IIIIQQQQQQ")
_BRANCH: Final = 0x01
_LEAF: Final = 0x02
_ELEMENT_BYTES: Final = 16
"""The size of one key's descriptor in a branch or leaf page."""

_MAX_DEPTH: Final = 32
"""No valid page tree is deeper than this. A corrupt one may contain a cycle."""


def items(database: Database, bucket: bytes) -> dict[bytes, bytes]:
    """Return the contents of a top-level bucket, or an empty dict if the bucket does not exist.

    Raises:
        CorruptFileError: The database is truncated or corrupt.
    """
    try:
        page_size, _, root = _read_meta(database)
        for key, value in _entries(database, page_size, root):
            if key == bucket:
                (bucket_root,) = struct.unpack_from("<Q", value)
                # A small bucket is stored inline, as a page that follows a 16-byte header.
                entries = (
                    _entries(database, page_size, bucket_root)
                    if bucket_root
                    else _page_entries(database, page_size, value[16:], 0)
                )
                return dict(entries)
    except (struct.error, IndexError) as error:
        raise CorruptFileError(f"the database is truncated or corrupt: {error}") from error
    return {}


def last_transaction(database: Database) -> int:
    """Return the ID of the last transaction. No page changes while this ID stays the same.

    Raises:
        CorruptFileError: The database has no valid meta page.
    """
    try:
        return _read_meta(database)[1]
    except struct.error as error:
        raise CorruptFileError(f"the database is truncated: {error}") from error


def last_key(database: Database, bucket: bytes) -> bytes | None:
    """Check every page, and return the last key of a top-level bucket, or None if it is empty or missing.

    Values have no checksums, so they are not verified.

    Raises:
        CorruptFileError: A page is not where it should be, for example because the disk lost writes.
    """
    last = None
    try:
        page_size, _, root = _read_meta(database)
        for key, value in _entries(database, page_size, root):
            (bucket_root,) = struct.unpack_from("<Q", value)
            inline = _page_entries(database, page_size, value[16:], 0) if not bucket_root else iter(())
            bucket_last = (
                _last_key_under(database, page_size, bucket_root)
                if bucket_root
                else max((name for name, _ in inline), default=None)
            )
            last = bucket_last if key == bucket else last
    except (struct.error, IndexError) as error:
        raise CorruptFileError(f"the database is truncated or corrupt: {error}") from error
    return last


def _last_key_under(database: Database, page_size: int, root: int) -> bytes | None:
    """Check all pages under `root`, and return their last key."""
    stack, last = [(root, 0)], None
    while stack:
        page, depth = stack.pop()
        start = page * page_size
        page_id, flags, count, overflow = _PAGE_HEADER.unpack_from(database, start)
        if page_id != page or depth > _MAX_DEPTH or not flags & (_BRANCH | _LEAF):
            raise CorruptFileError(f"database page {page} has an unexpected header")
        if flags & _BRANCH:
            positions = range(
                start + _PAGE_HEADER.size, start + _PAGE_HEADER.size + count * _ELEMENT_BYTES, _ELEMENT_BYTES
            )
            stack += [
                (struct.unpack_from("<IIQ", database, position)[2], depth + 1) for position in positions
            ]
        elif count:
            position = start + _PAGE_HEADER.size + (count - 1) * _ELEMENT_BYTES
            _, offset, key, value = struct.unpack_from("<IIII", database, position)
            if position + offset + key + value > min(start + (overflow + 1) * page_size, len(database)):
                raise CorruptFileError(f"database page {page} is corrupt")
            if last is None:
                # The last child of each page is visited first.
                last = bytes(database[position + offset : position + offset + key])
    return last


def _read_meta(database: Database) -> tuple[int, int, int]:
    """Return the page size, the last transaction ID, and the root page of the top-level buckets."""
    valid_metas = []
    (_, _, first_size, *_) = _META.unpack_from(database, _PAGE_HEADER.size)
    for position in (0, first_size):
        magic, _, page_size, _, root, _, _, _, transaction, checksum = _META.unpack_from(
            database, position + _PAGE_HEADER.size
        )
        start = position + _PAGE_HEADER.size
        if magic == _MAGIC and checksum == _fnv(bytes(database[start : start + _META.size - 8])):
            valid_metas.append((transaction, page_size, root))
    if not valid_metas:
        raise CorruptFileError("the database has no valid meta page")
    transaction, page_size, root = max(valid_metas)
    return page_size, transaction, root


def _entries(database: Database, page_size: int, page: int, depth: int = 0) -> Iterator[tuple[bytes, bytes]]:
    start = page * page_size
    _, _, _, overflow = _PAGE_HEADER.unpack_from(database, start)
    return _page_entries(database, page_size, database[start : start + (overflow + 1) * page_size], depth)


def _page_entries(
    database: Database, page_size: int, page: Database, depth: int
) -> Iterator[tuple[bytes, bytes]]:
    _, flags, count, _ = _PAGE_HEADER.unpack_from(page)
    if depth > _MAX_DEPTH or not flags & (_BRANCH | _LEAF):
        raise CorruptFileError("the database's page tree is corrupt")
    for position in range(_PAGE_HEADER.size, _PAGE_HEADER.size + count * _ELEMENT_BYTES, _ELEMENT_BYTES):
        if flags & _BRANCH:
            _, _, child = struct.unpack_from("<IIQ", page, position)
            yield from _entries(database, page_size, child, depth + 1)
        else:
            _, offset, key, value = struct.unpack_from("<IIII", page, position)
            start = position + offset
            yield bytes(page[start : start + key]), bytes(page[start + key : start + key + value])


def _fnv(content: bytes) -> int:
    """Return the 64-bit FNV-1a hash."""
    digest = 0xCBF29CE484222325
    for byte in content:
        digest = (digest ^ byte) * 0x100000001B3 & 0xFFFFFFFFFFFFFFFF
    return digest

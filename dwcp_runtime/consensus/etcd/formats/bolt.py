"""What the buckets of etcd's database hold, read without etcd. Pure.

The format is bbolt's (page.go, meta.go and bucket.go in its folder internal/common). Pages have a head of 16
bytes: id, flags, count, overflow. Two meta pages say where the buckets are, and the newer whole one counts.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from mmap import mmap
from typing import Final

from dwcp_runtime.consensus.etcd.errors import CorruptFileError

Database = bytes | mmap
"""A whole database, or a part of it."""

_MAGIC: Final = 0xED0CDAED
_PAGE_HEADER: Final = struct.Struct("<QHHI")
_META: Final = struct.Struct("<IIIIQQQQQQ")
_BRANCH: Final = 0x01
_LEAF: Final = 0x02
_ELEMENT_BYTES: Final = 16
"""Bytes that describe a key in a page of either kind."""

_MAX_DEPTH: Final = 32
"""No tree of pages is deeper; a damaged one may lead in a circle."""


def items(database: Database, bucket: bytes) -> dict[bytes, bytes]:
    """What the topmost bucket of that name holds; nothing if there is none. Raises DamagedError."""
    try:
        page_size, _, root = _read_meta(database)
        for key, value in _entries(database, page_size, root):
            if key == bucket:
                (bucket_root,) = struct.unpack_from("<Q", value)
                # A small bucket is a page within its entry, behind 16 bytes.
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
    """The number of the last transaction: as long as it stays, all pages do. Raises DamagedError."""
    try:
        return _read_meta(database)[1]
    except struct.error as error:
        raise CorruptFileError(f"the database is truncated: {error}") from error


def last_key(database: Database, bucket: bytes) -> bytes | None:
    """The last key of a topmost bucket, after a look at every page of the database. None: the bucket is empty
    or isn't there. Raises DamagedError if a page isn't where it is looked for, as when a disk has lost
    writes. Values have no checksums."""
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
    """The last key below a page, once all pages below it were looked at."""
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
                # The last child of each page is taken first.
                last = bytes(database[position + offset : position + offset + key])
    return last


def _read_meta(database: Database) -> tuple[int, int, int]:
    """The size of a page, the last transaction, and the page where the topmost buckets begin."""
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
    """FNV-1a with 64 bits."""
    digest = 0xCBF29CE484222325
    for byte in content:
        digest = (digest ^ byte) * 0x100000001B3 & 0xFFFFFFFFFFFFFFFF
    return digest

"""A bundle: files, folders and links with their attributes, as one run of bytes. Pure.

It is sent as any file is, and the receiver unpacks it. It begins with `BundleFlags` and the number of entries. Each
entry is `_ENTRY`: content, mode, size, modified, user, group, device, and the lengths of the texts that
follow: name, link, names of user and group. With EXTENDED comes a length and the packed
`extended_attributes`. The content comes last, if it is HERE.

Of an archive all attributes count, and a file is there if size and time are the same. Else a new file gets
its permissions less the receiver's umask, and one that is replaced keeps those that it has.
"""

from __future__ import annotations

import os
import stat
import struct
from collections.abc import Iterator
from enum import IntEnum, IntFlag
from typing import Final, NamedTuple

from blake3 import blake3

from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.limits import MAX_BUNDLED, clamp_file_time

_HEADER: Final = struct.Struct(">BI")
_ENTRY: Final = struct.Struct(">BIQqIIIIHHBB")

_EXTENDED: Final = struct.Struct(">I")

_REPLACES: Final = 1 << 31
_REPLACES_EMPTY: Final = 1 << 30
"""Beside the mode of an entry."""

NO_TIME: Final = -(1 << 63)
"""A time that no file has: with it an archive's file counts as there only by its content. Only then the
receiver reads one of `LARGE_BYTES` or more to compare it."""

LARGE_BYTES: Final = 8 << 20
"""A file from this size on travels by itself: then it can use many streams, go on after a cut, and refer to
what the receiver has."""


class BundleFlags(IntFlag):
    """What a bundle says of all its entries. A receiver without TREES knows the first bit only."""

    ARCHIVE = 1
    """All attributes count, else the permissions of new files."""
    DRY_RUN = 2
    """Nothing is to be changed: what would be changed is told."""
    REPORT_CHANGES = 4
    """What is changed is to be told."""
    EXTENDED = 8
    PREALLOCATE = 16
    """All of each file gets room on the disk, zeros too."""


NO_FLAGS: Final = BundleFlags(0)
_ALL_FLAGS: Final = int(
    BundleFlags.ARCHIVE
    | BundleFlags.DRY_RUN
    | BundleFlags.REPORT_CHANGES
    | BundleFlags.EXTENDED
    | BundleFlags.PREALLOCATE
)


class ContentMode(IntEnum):
    """What a bundle says of the content of a file."""

    QUERY = 0
    """It isn't here. The receiver says whether it has it."""
    INLINE = 1
    """It follows the entry. Of a folder: it takes the place of a link."""
    PRESENT = 2
    """The receiver has it, and only the attributes are set. Of a folder: all in it is there if the digest in
    `link` is that of what it has, see `folder_digest`."""
    ANNOUNCED = 3
    """Of a folder: questions about it will follow. Earlier senders say so; it needs no answer."""
    MEMBERS = 4
    """Of a folder: which of the members whose digests are in `link` aren't there as they are here?"""
    LINKED = 5
    """The file is another name of the one that `link` names, if that is there with these attributes."""


_CONTENT_MODES: Final = tuple(ContentMode)


class Entry(NamedTuple):
    """A file, folder, link or device. Its name is relative to the folder that the receiver serves."""

    name: bytes
    mode: int
    """Kind and permissions, as `stat` has them."""
    size: int = 0
    modified: int = 0
    """Nanoseconds since 1970."""
    user: int = 0
    group: int = 0
    user_name: bytes = b""
    """Empty where the sender's machine has no name for the number."""
    group_name: bytes = b""
    device: tuple[int, int] = (0, 0)
    link: bytes = b""
    """Where a symbolic link leads. Of a file: the name that it was sent under, if OPEN can't say its own."""
    content: ContentMode = ContentMode.QUERY
    extended: bytes = b""

    @property
    def replaces(self) -> bool:
        """Whether it takes the place of another kind: a folder that of a file or link, all else that of an
        empty folder. An older sender means any folder by that."""
        return self.mode & (_REPLACES if self.is_directory else _REPLACES | _REPLACES_EMPTY) != 0

    @property
    def keeps_links(self) -> bool:
        """Whether it is a folder that neither follows nor replaces a link that has its name."""
        return self.is_directory and self.mode & _REPLACES_EMPTY != 0

    def without_tree_features(self) -> Entry:
        """The same for a receiver without TREES."""
        return self._replace(mode=self.mode & ~(_REPLACES | _REPLACES_EMPTY), extended=b"")

    def replacing(self, *, allowed: bool = True) -> Entry:
        """The same with the right to replace, or for a folder without it and that to follow links."""
        if self.is_directory:
            return self._replace(mode=self.mode | (_REPLACES if allowed else _REPLACES_EMPTY))
        # Here and below not by `_replace`, which is slow: there may be millions of files.
        return Entry(self.name, self.mode | _REPLACES_EMPTY, *self[2:]) if allowed else self

    def with_status(self, status: os.stat_result, content: ContentMode) -> Entry:
        """The same with what may have changed since the file was listed."""
        mode = status.st_mode | self.mode & (_REPLACES | _REPLACES_EMPTY)
        modified = clamp_file_time(status.st_mtime_ns)
        return Entry(self.name, mode, status.st_size, modified, *self[4:10], content, self.extended)

    @property
    def is_file(self) -> bool:
        return stat.S_ISREG(self.mode)

    @property
    def is_directory(self) -> bool:
        return stat.S_ISDIR(self.mode)


def substitute_name(name: bytes) -> bytes:
    """Under which name a file is sent by itself whose own one OPEN can't say."""
    return f"{blake3(name).hexdigest(length=8)}.unnamed".encode()


def pack_header(flags: BundleFlags, *, entries: int) -> bytes:
    return _HEADER.pack(flags, entries)


def pack(entry: Entry, flags: BundleFlags) -> bytes:
    name, mode, size, modified, user, group, user_name, group_name, device, link, content, extended = entry
    lengths = len(name), len(link), len(user_name), len(group_name)
    fixed = _ENTRY.pack(content, mode, size, modified, user, group, *device, *lengths)
    extended = _EXTENDED.pack(len(extended)) + extended if BundleFlags.EXTENDED in flags else b""
    return b"".join((fixed, name, link, user_name, group_name, extended))


def read(data: memoryview) -> tuple[BundleFlags, Iterator[tuple[Entry, memoryview]]]:
    """The entries come with their content. DwcpError `malformed`, also while they are read."""
    if len(data) < _HEADER.size:
        raise _malformed("the header is missing")
    bits, count = _HEADER.unpack_from(data)
    if bits > _ALL_FLAGS or count > MAX_BUNDLED:
        raise _malformed(
            f"the header has flags {bits} and {count} entries, but the maximums are {_ALL_FLAGS} and {MAX_BUNDLED}"
        )
    flags = BundleFlags(bits)
    return flags, _entries(data, count, is_extended=BundleFlags.EXTENDED in flags)


def _entries(data: memoryview, count: int, *, is_extended: bool) -> Iterator[tuple[Entry, memoryview]]:
    offset = _HEADER.size
    for index in range(count):
        try:
            content, mode, size, modified, user, group, major, minor, *lengths = _ENTRY.unpack_from(
                data, offset
            )
            kind = _CONTENT_MODES[content]
        except (struct.error, IndexError):
            raise _malformed(f"entry {index} is invalid") from None
        # There may be millions of them: all texts are copied at once.
        name_end = lengths[0]
        link_end = name_end + lengths[1]
        user_name_end = link_end + lengths[2]
        group_name_end = user_name_end + lengths[3]
        offset += _ENTRY.size
        texts = bytes(data[offset : offset + group_name_end])
        offset += group_name_end
        extended = b""
        if is_extended:
            if offset + _EXTENDED.size > len(data):
                raise _malformed(f"entry {index} is truncated")
            (length,) = _EXTENDED.unpack_from(data, offset)
            offset += _EXTENDED.size + length
            extended = bytes(data[offset - length : offset])
        inline_size = size if kind is ContentMode.INLINE else 0
        if offset + inline_size > len(data):
            raise _malformed(f"entry {index} is truncated")
        owners = (user, group, texts[link_end:user_name_end], texts[user_name_end:])
        device, link_target = (major, minor), texts[name_end:link_end]
        yield (
            Entry(texts[:name_end], mode, size, modified, *owners, device, link_target, kind, extended),
            data[offset : offset + inline_size],
        )
        offset += inline_size
    if offset != len(data):
        raise _malformed("there is unexpected data after the last entry")


def _malformed(reason: str) -> DwcpError:
    return DwcpError(ErrorCode.MALFORMED, f"malformed bundle: {reason}")

"""The bundle format: many files, directories and links with their attributes in one byte string. No I/O.

A bundle is sent like any other file, and the receiver unpacks it. It starts with `BundleFlags` and the number
of entries. Each entry starts with `_ENTRY`: content mode, file mode, size, modification time, user, group,
device, and the lengths of four strings. The strings follow: name, link, user name and group name. With
EXTENDED, a length and the packed `extended_attributes` come next. The file's content comes last, if it is
INLINE.

In archive mode, all attributes are preserved, and a file counts as present if its size and modification time
match. Otherwise a new file gets its permissions masked by the receiver's umask, and a replaced file keeps its
existing permissions.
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
"""Flag bits that are stored in an entry's mode; see `Entry.replaces`."""

NO_TIME: Final = -(1 << 63)
"""A modification time that no file has. In archive mode, it forces a comparison by content.

This is the only case in which the receiver reads a file of `LARGE_BYTES` or more to compare it.
"""

LARGE_BYTES: Final = 8 << 20
"""Files of at least this size are sent as separate transfers, which can use several streams, resume after an
interruption, and reference data that the receiver already has.
"""


class BundleFlags(IntFlag):
    """Options that apply to all entries of a bundle."""

    ARCHIVE = 1
    """Preserve all attributes. Otherwise only the permissions of new files are set."""
    DRY_RUN = 2
    """Change nothing, and report what would change."""
    REPORT_CHANGES = 4
    """Report what was changed."""
    EXTENDED = 8
    PREALLOCATE = 16
    """Allocate disk space for the whole of each file, including its zeros."""


NO_FLAGS: Final = BundleFlags(0)
_ALL_FLAGS: Final = int(
    BundleFlags.ARCHIVE
    | BundleFlags.DRY_RUN
    | BundleFlags.REPORT_CHANGES
    | BundleFlags.EXTENDED
    | BundleFlags.PREALLOCATE
)


class ContentMode(IntEnum):
    """Specifies whether an entry carries its file's content, and what the receiver does if it does not."""

    QUERY = 0
    """The content is not included. The receiver reports whether it has the file."""
    INLINE = 1
    """The content follows the entry. For a directory: it replaces a symlink with the same name."""
    PRESENT = 2
    """The receiver already has the content, so only the attributes are set.

    For a directory: all its members are present if the digest in `link` matches the receiver's; see
    `directory_digest`.
    """
    MEMBERS = 4
    """For a directory: the receiver reports which of the members whose digests are in `link` are missing or
    different.
    """
    LINKED = 5
    """The file is a hard link to the file that `link` names, provided that file exists with these
    attributes.
    """


_CONTENT_MODES: Final = {mode.value: mode for mode in ContentMode}


class Entry(NamedTuple):
    """A file, directory, link or device. Its name is relative to the directory that the receiver serves."""

    name: bytes
    mode: int
    """File type and permissions, as in `st_mode`."""
    size: int = 0
    modified: int = 0
    """Nanoseconds since the Unix epoch."""
    user: int = 0
    group: int = 0
    user_name: bytes = b""
    """Empty if the user ID has no name on the sending host."""
    group_name: bytes = b""
    device: tuple[int, int] = (0, 0)
    link: bytes = b""
    """The target of a symlink. For a regular file whose name OPEN cannot carry: the name that it was sent
    under.
    """
    content: ContentMode = ContentMode.QUERY
    extended: bytes = b""

    @property
    def replaces(self) -> bool:
        """Whether the entry may replace an existing entry of another type.

        A directory may replace a file or link, and anything else may replace an empty directory.
        """
        return self.mode & (_REPLACES if self.is_directory else _REPLACES_EMPTY) != 0

    @property
    def keeps_links(self) -> bool:
        """Whether this is a directory that must neither follow nor replace a symlink with the same name."""
        return self.is_directory and self.mode & _REPLACES_EMPTY != 0

    def replacing(self, *, allowed: bool = True) -> Entry:
        """Return a copy that may replace an entry of another type, if `allowed`.

        A directory that is not allowed to replace a symlink may not follow it either.
        """
        if self.is_directory:
            return self._replace(mode=self.mode | (_REPLACES if allowed else _REPLACES_EMPTY))
        # Avoid `_replace` here and below: it is slow, and there may be millions of files.
        return Entry(self.name, self.mode | _REPLACES_EMPTY, *self[2:]) if allowed else self

    def with_status(self, status: os.stat_result, content: ContentMode) -> Entry:
        """Return a copy with the mode, size and time in `status`.

        They may have changed since the file was listed.
        """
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
    """Return the temporary name for a separately sent file whose real name OPEN cannot carry."""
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
    """Parse a bundle into its flags and an iterator over its entries and their contents.

    Raises:
        DwcpError: The bundle is malformed. The iterator can raise this too.
    """
    if len(data) < _HEADER.size:
        raise _malformed("the header is missing")
    bits, count = _HEADER.unpack_from(data)
    if bits > _ALL_FLAGS or count > MAX_BUNDLED:
        raise _malformed(
            f"the header has flags {bits} and {count} entries, "
            f"but the maximums are {_ALL_FLAGS} and {MAX_BUNDLED}"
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
        except (struct.error, KeyError):
            raise _malformed(f"entry {index} is invalid") from None
        # Copy all four strings at once, because there may be millions of entries.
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

"""What stands for all that is in a folder, but for the contents of files: both ends of a transfer make
it, and where they are the same, nothing of the folder is asked or told."""

from __future__ import annotations

import operator
import os
import stat
import struct
from collections.abc import Callable, Container, Iterator
from contextlib import contextmanager
from typing import Final

import xxhash

from dwcp_runtime.transport import extended_attributes
from dwcp_runtime.transport.wire.limits import MAX_DETAIL, clamp_file_time

_MEMBER: Final = struct.Struct(">HIQqQ")

_FILE_TYPE_MASK: Final = 0o170000

MEMBER_BYTES: Final = 8

MAX_MEMBERS_PER_QUERY: Final = 8 * MAX_DETAIL
"""Members that one question is about: the answer has a bit for each."""

Member = tuple[str, os.stat_result, bytes]
"""A name, what `stat` says of it, and its extended attributes."""

OwnerLabel = Callable[[int, int], bytes]


def owner_label(user: int, user_name: bytes, group: int, group_name: bytes) -> bytes:
    """What owners are called on both machines: by their names, and root by its number."""
    return b"%b:%b" % (
        user_name if user and user_name else b"%d" % user,
        group_name if group and group_name else b"%d" % group,
    )


def _raise(path: str, error: OSError) -> None:
    raise error


def digest_directory(
    directory: str,
    label: OwnerLabel,
    *,
    is_excluded: Callable[[str, bool], bool] | None = None,
    on_unreadable: Callable[[str, OSError], None] = _raise,
) -> tuple[list[Member], bytes]:
    """`leaves_out` says by a name, and whether it is a folder's, what doesn't count; `unreadable` hears of
    what can't be looked at. OSError."""
    with _open_directory(directory) as descriptor:
        members, records = _read_members(descriptor, directory, label, is_excluded, on_unreadable)
    return members, xxhash.xxh3_128_digest(b"\0".join(records))


def digest_members(
    directory: str,
    label: OwnerLabel,
    *,
    is_excluded: Callable[[str, bool], bool] | None = None,
    on_unreadable: Callable[[str, OSError], None] = _raise,
) -> tuple[list[Member], list[bytes]]:
    """The same with a digest of `MEMBER_BYTES` for each member."""
    with _open_directory(directory) as descriptor:
        members, records = _read_members(descriptor, directory, label, is_excluded, on_unreadable)
    return members, [xxhash.xxh3_64_digest(record) for record in records]


@contextmanager
def _open_directory(directory: str) -> Iterator[int]:
    """For a name in an open folder the kernel needn't walk the whole path."""
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def _read_members(
    descriptor: int,
    directory: str,
    label: OwnerLabel,
    is_excluded: Callable[[str, bool], bool] | None,
    on_unreadable: Callable[[str, OSError], None],
) -> tuple[list[Member], list[bytes]]:
    members: list[Member] = []
    records: list[bytes] = []
    prefix = f"{directory.rstrip('/')}/"
    with os.scandir(descriptor) as scan:
        listed = sorted(scan, key=_name)
    # Names that are looked up once count here: there may be millions of files.
    pack, is_file, read, time = _MEMBER.pack, stat.S_IFREG, extended_attributes.read, clamp_file_time
    add, record = members.append, records.append
    for member in listed:
        name = member.name
        path = prefix + name
        link_target = b""
        try:
            status = member.stat(follow_symlinks=False)
            mode = status.st_mode
            kind = mode & _FILE_TYPE_MASK
            if is_excluded is not None and is_excluded(name, kind == stat.S_IFDIR):
                continue
            if kind == is_file:
                size = status.st_size
            else:
                if kind == stat.S_IFLNK:
                    link_target = os.fsencode(os.readlink(name, dir_fd=descriptor))
                size = len(link_target)
        except OSError as error:
            on_unreadable(path, error)
            continue
        extended = read(path)
        add((name, status, extended))
        encoded = name.encode("utf-8", "surrogateescape")
        record(
            b"%b\0%b\0%b\0%b\0%b"
            % (
                pack(len(encoded), mode, size, time(status.st_mtime_ns), status.st_rdev),
                encoded,
                link_target,
                label(status.st_uid, status.st_gid),
                extended,
            )
        )
    return members, records


def missing_bitmap(digests: bytes, present: Container[bytes]) -> bytes:
    """A bit for each digest in `asked`, the lowest of a byte first: 1 if it isn't `there`. Empty
    if all are."""
    bits = 0
    for position in range(len(digests) // MEMBER_BYTES):
        if digests[position * MEMBER_BYTES : (position + 1) * MEMBER_BYTES] not in present:
            bits |= 1 << position
    return bits.to_bytes(-(-bits.bit_length() // 8), "little")


def bitmap_positions(bitmap: bytes) -> Iterator[int]:
    bits = int.from_bytes(bitmap, "little")
    return (position for position in range(bits.bit_length()) if bits >> position & 1)


_name: Final = operator.attrgetter("name")

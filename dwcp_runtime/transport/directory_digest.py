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
from dwcp_runtime.transport.wire.limits import MAX_DETAIL, file_time

_MEMBER: Final = struct.Struct(">HIQqQ")

_KIND: Final = 0o170000

MEMBER_BYTES: Final = 8

MOST_MEMBERS: Final = 8 * MAX_DETAIL
"""Members that one question is about: the answer has a bit for each."""

Member = tuple[str, os.stat_result, bytes]
"""A name, what `stat` says of it, and its extended attributes."""

Label = Callable[[int, int], bytes]


def label(user: int, user_name: bytes, group: int, group_name: bytes) -> bytes:
    """What owners are called on both machines: by their names, and root by its number."""
    return b"%b:%b" % (
        user_name if user and user_name else b"%d" % user,
        group_name if group and group_name else b"%d" % group,
    )


def _raise(path: str, error: OSError) -> None:
    raise error


def of_folder(
    folder: str,
    label: Label,
    *,
    leaves_out: Callable[[str, bool], bool] | None = None,
    unreadable: Callable[[str, OSError], None] = _raise,
) -> tuple[list[Member], bytes]:
    """`leaves_out` says by a name, and whether it is a folder's, what doesn't count; `unreadable` hears of
    what can't be looked at. OSError."""
    with _opened(folder) as opened:
        members, records = _read_tree(opened, folder, label, leaves_out, unreadable)
    return members, xxhash.xxh3_128_digest(b"\0".join(records))


def of_members(
    folder: str,
    label: Label,
    *,
    leaves_out: Callable[[str, bool], bool] | None = None,
    unreadable: Callable[[str, OSError], None] = _raise,
) -> tuple[list[Member], list[bytes]]:
    """The same with a digest of `MEMBER_BYTES` for each member."""
    with _opened(folder) as opened:
        members, records = _read_tree(opened, folder, label, leaves_out, unreadable)
    return members, [xxhash.xxh3_64_digest(record) for record in records]


@contextmanager
def _opened(folder: str) -> Iterator[int]:
    """For a name in an open folder the kernel needn't walk the whole path."""
    opened = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        yield opened
    finally:
        os.close(opened)


def _read_tree(
    opened: int,
    folder: str,
    label: Label,
    leaves_out: Callable[[str, bool], bool] | None,
    unreadable: Callable[[str, OSError], None],
) -> tuple[list[Member], list[bytes]]:
    members: list[Member] = []
    records: list[bytes] = []
    within = f"{folder.rstrip('/')}/"
    with os.scandir(opened) as found:
        listed = sorted(found, key=_name)
    # Names that are looked up once count here: there may be millions of files.
    pack, is_file, read, time = _MEMBER.pack, stat.S_IFREG, extended_attributes.read, file_time
    add, record = members.append, records.append
    for member in listed:
        name = member.name
        path = within + name
        leads = b""
        try:
            status = member.stat(follow_symlinks=False)
            mode = status.st_mode
            kind = mode & _KIND
            if leaves_out is not None and leaves_out(name, kind == stat.S_IFDIR):
                continue
            if kind == is_file:
                size = status.st_size
            else:
                if kind == stat.S_IFLNK:
                    leads = os.fsencode(os.readlink(name, dir_fd=opened))
                size = len(leads)
        except OSError as error:
            unreadable(path, error)
            continue
        extended = read(path)
        add((name, status, extended))
        encoded = name.encode("utf-8", "surrogateescape")
        record(
            b"%b\0%b\0%b\0%b\0%b"
            % (
                pack(len(encoded), mode, size, time(status.st_mtime_ns), status.st_rdev),
                encoded,
                leads,
                label(status.st_uid, status.st_gid),
                extended,
            )
        )
    return members, records


def lacking(asked: bytes, there: Container[bytes]) -> bytes:
    """A bit for each digest in `asked`, the lowest of a byte first: 1 if it isn't `there`. Empty
    if all are."""
    bits = 0
    for place in range(len(asked) // MEMBER_BYTES):
        if asked[place * MEMBER_BYTES : (place + 1) * MEMBER_BYTES] not in there:
            bits |= 1 << place
    return bits.to_bytes(-(-bits.bit_length() // 8), "little")


def places(lacking: bytes) -> Iterator[int]:
    bits = int.from_bytes(lacking, "little")
    return (place for place in range(bits.bit_length()) if bits >> place & 1)


_name: Final = operator.attrgetter("name")

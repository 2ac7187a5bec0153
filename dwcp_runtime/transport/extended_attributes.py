"""Extended attributes that go along with files: the user's own, access control lists and capabilities.

On the way, users and groups in a list (acl(5)) have names beside their numbers, and there they get the
numbers of that machine.
"""

from __future__ import annotations

import errno
import os
import struct
from collections.abc import Iterable, Iterator
from typing import Final

from dwcp_runtime.transport import owners

_HEADER: Final = struct.Struct(">BI")

_ACL_VERSION: Final = struct.pack("<I", 2)
_ACL_KERNEL_ENTRY: Final = struct.Struct("<HHI")
"""As the kernel has an entry: what it is for, rights, and whose."""
_ACL_WIRE_ENTRY: Final = struct.Struct(">HHIB")

_USER: Final = 2
_GROUP: Final = 8
"""Entries for somebody who is named; all others are for the owner, the group and the rest."""

ACL: Final = "system.posix_acl_access"
_ACLS: Final = (ACL, "system.posix_acl_default")
_SYSTEM_MANAGED: Final = frozenset(
    {"security.selinux", "security.SMACK64", "security.ima", "security.evm", "system.nfs4_acl"}
)
"""A machine gives them to every file, by its own rules."""

_UNPRIVILEGED_PREFIXES: Final = ("user.", "system.posix_acl_")
"""What any sender may set; the rest can give rights, or belongs to a file system."""


def is_transferred(name: str) -> bool:
    return name not in _SYSTEM_MANAGED


def read(path: str, *, follow: bool = False) -> bytes:
    """Packed; nothing where there are none. `follow` a link that stands for what is held open, as
    in /proc."""
    try:
        names = os.listxattr(path, follow_symlinks=follow)
        return pack(_read_values(path, names, follow=follow)) if names else b""
    except OSError:
        # A file system without any, or a file that is gone: that is told when it is read.
        return b""


def has_any(file: int | str) -> bool:
    """Whether a file has some that may have to go. OSError."""
    try:
        return any(map(is_transferred, os.listxattr(file)))
    except OSError as error:
        if error.errno != errno.EOPNOTSUPP:
            raise
        return False


def _read_values(path: str, names: Iterable[str], *, follow: bool) -> Iterator[tuple[str, bytes]]:
    for name in sorted(names):
        if is_transferred(name):
            value = os.getxattr(path, name, follow_symlinks=follow)
            yield name, _acl_to_wire(value) if name in _ACLS else value


def _acl_to_wire(acl: bytes) -> bytes:
    """What is sent for a list as the kernel gives it."""
    parts: list[bytes] = []
    for kind, permissions, number in _ACL_KERNEL_ENTRY.iter_unpack(acl[len(_ACL_VERSION) :]):
        owner_name = owners.name_of(number, is_user=kind == _USER) if kind in (_USER, _GROUP) else b""
        parts += (_ACL_WIRE_ENTRY.pack(kind, permissions, number, len(owner_name)), owner_name)
    return b"".join(parts)


def _acl_from_wire(data: bytes) -> bytes:
    """The same list for this machine. ValueError."""
    entries: list[tuple[int, int, int]] = []
    offset = 0
    while offset < len(data):
        # A head that is cut off counts as zeros.
        kind, permissions, owner_id, length = _ACL_WIRE_ENTRY.unpack(
            data[offset : offset + _ACL_WIRE_ENTRY.size].ljust(_ACL_WIRE_ENTRY.size, b"\0")
        )
        offset += _ACL_WIRE_ENTRY.size + length
        if offset > len(data):
            raise ValueError("its access control list is truncated")
        if kind in (_USER, _GROUP):
            owner_id = owners.id_of(owner_id, data[offset - length : offset], is_user=kind == _USER)
        entries.append((kind, owner_id, permissions))
    return _ACL_VERSION + b"".join(
        _ACL_KERNEL_ENTRY.pack(kind, permissions, owner_id) for kind, owner_id, permissions in sorted(entries)
    )


def _to_local(packed: bytes) -> dict[str, bytes]:
    """Those that were packed, as this machine keeps them. ValueError."""
    return {name: _acl_from_wire(value) if name in _ACLS else value for name, value in unpack(packed)}


def matches(proc_path: str, packed: bytes) -> bool:
    """Whether a file, by its path in /proc, has exactly these. ValueError."""
    current = read(proc_path, follow=True)
    return current == packed or _to_local(current) == _to_local(packed)


def pack(attributes: Iterable[tuple[str, bytes]]) -> bytes:
    """Names with their values, each after both lengths."""
    return b"".join(
        _HEADER.pack(len(os.fsencode(name)), len(value)) + os.fsencode(name) + value
        for name, value in attributes
    )


def unpack(packed: bytes) -> Iterator[tuple[str, bytes]]:
    offset = 0
    while offset < len(packed):
        if offset + _HEADER.size > len(packed):
            raise ValueError("its extended attributes are truncated")
        name_length, length = _HEADER.unpack_from(packed, offset)
        offset += _HEADER.size
        name = os.fsdecode(packed[offset : offset + name_length])
        offset += name_length + length
        if offset > len(packed) or not is_transferred(name):
            raise ValueError("its extended attributes are truncated or unsupported")
        yield name, packed[offset - length : offset]


def apply(file: int | str, packed: bytes, *, super_user: bool) -> list[str]:
    """Give a file exactly these. The names of those that it can't have here. ValueError."""
    attributes = _to_local(packed)
    permitted = {
        name: value
        for name, value in attributes.items()
        if super_user or name.startswith(_UNPRIVILEGED_PREFIXES)
    }
    dropped = [name for name in attributes if name not in permitted]
    try:
        for name in os.listxattr(file):
            if is_transferred(name) and name not in permitted:
                os.removexattr(file, name)
    except OSError as error:
        if error.errno != errno.EOPNOTSUPP:
            raise
    for name, value in permitted.items():
        try:
            os.setxattr(file, name, value)
        except OSError as error:
            if error.errno not in (errno.EOPNOTSUPP, errno.EPERM):
                raise
            dropped.append(name)
    return dropped


def copy_acl(old_file: int | str, file: int | str) -> None:
    """Give a file the access control list of the one that it replaces, if that has one."""
    try:
        os.setxattr(file, ACL, os.getxattr(old_file, ACL))
    except OSError as error:
        if error.errno not in (errno.ENODATA, errno.EOPNOTSUPP):
            raise

"""Find out quickly that a directory's member has no extended attributes, which is true of nearly all files.

`os.listxattr` takes no directory descriptor. The receiver must therefore reach each file through
`/proc/self/fd`, and resolving that path is the most expensive step of an incremental sync. listxattrat(2)
avoids it, but exists only since Linux 6.13, and Python has no binding for it.
"""

from __future__ import annotations

import ctypes
import os
import sys
from collections.abc import Callable
from typing import Final

_LIBC: Final = ctypes.CDLL(None)

_LISTXATTRAT: Final = 465

_IS_SUPPORTED: Final = os.uname().machine in ("x86_64", "aarch64") and sys.getfilesystemencoding() == "utf-8"
"""Whether listxattrat(2) is known to have that number, and a name in UTF-8 is the name on disk."""

_AT_SYMLINK_NOFOLLOW: Final = 0x100

_SELINUX_ONLY: Final = b"security.selinux\0"
"""The list of an ordinary file on a host with SELinux. That attribute is never transferred."""


def for_directory(directory: int) -> Callable[[bytes], bool]:
    """Return a function that takes a member's name in UTF-8, and returns True if it has no attributes.

    False means that the caller must read the attributes: the member may have some, or the system call is
    unavailable. Use the function in one thread only, and only while `directory` is open.
    """
    names = ctypes.create_string_buffer(len(_SELINUX_ONLY))
    size = ctypes.c_size_t(len(names))
    call = _LIBC.syscall

    def has_none(name: bytes) -> bool:
        length: int = call(_LISTXATTRAT, directory, name, _AT_SYMLINK_NOFOLLOW, names, size)
        return length == 0 or (length == len(_SELINUX_ONLY) and names.raw == _SELINUX_ONLY)

    # An older kernel, a seccomp filter or a file system without attributes fails every call alike.
    is_available = _IS_SUPPORTED and call(_LISTXATTRAT, directory, b".", 0, None, None) >= 0
    return has_none if is_available else lambda _: False

"""Have the Linux kernel confine a thread, and the processes that it starts, to a few files.

Landlock needs no privileges. See https://docs.kernel.org/userspace-api/landlock.html.
"""

from __future__ import annotations

import ctypes
import os
import struct
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Final

# These system call numbers are the same on x86, Arm, RISC-V, PowerPC and s390.
_CREATE_RULESET: Final = 444
_ADD_RULE: Final = 445
_RESTRICT_SELF: Final = 446

_GET_VERSION: Final = 1
_RULE_PATH_BENEATH: Final = 1
_PR_SET_NO_NEW_PRIVS: Final = 38

_EXECUTE: Final = 1 << 0
_WRITE_FILE: Final = 1 << 1
_READ_FILE: Final = 1 << 2
_READ_DIR: Final = 1 << 3
_REMOVE_DIR: Final = 1 << 4
_REMOVE_FILE: Final = 1 << 5
_MAKE_DIR: Final = 1 << 7
_MAKE_FILE: Final = 1 << 8
_REFER: Final = 1 << 13
_TRUNCATE: Final = 1 << 14
_RIGHTS_OF_FIRST_VERSION: Final = (1 << 13) - 1
_BIND_AND_CONNECT_TCP: Final = 0b11

_READ: Final = _READ_FILE | _READ_DIR
_WRITE: Final = _WRITE_FILE | _TRUNCATE | _MAKE_DIR | _MAKE_FILE | _REMOVE_DIR | _REMOVE_FILE | _REFER
_RIGHTS_OF_FILES: Final = _EXECUTE | _WRITE_FILE | _READ_FILE | _TRUNCATE
"""The kernel rejects a rule that gives any other right to a path that is not a directory."""

_REFER_VERSION: Final = 2
_TRUNCATE_VERSION: Final = 3
TCP_VERSION: Final = 4
"""Linux 6.7 added the restriction of TCP."""


@dataclass(frozen=True, kw_only=True)
class Access:
    """The files and directories that remain accessible. Each of them can be read."""

    readable: Sequence[Path]
    writable: Sequence[Path]
    executable: Sequence[Path]


@cache
def version() -> int:
    """Return the kernel's Landlock version, or 0 if Landlock is missing, disabled or filtered by seccomp."""
    if sys.platform != "linux":
        return 0
    try:
        return _call("syscall", _CREATE_RULESET, 0, 0, _GET_VERSION)
    except OSError:
        return 0


def confine_this_thread(access: Access) -> None:
    """Deny TCP and all other files for the rest of the thread's life. Other threads are not affected."""
    file_rights = _RIGHTS_OF_FIRST_VERSION
    if version() >= _REFER_VERSION:
        file_rights |= _REFER
    if version() >= _TRUNCATE_VERSION:
        file_rights |= _TRUNCATE
    network_rights = _BIND_AND_CONNECT_TCP if version() >= TCP_VERSION else 0

    attributes = struct.pack("=QQ", file_rights, network_rights)
    ruleset = _call("syscall", _CREATE_RULESET, attributes, len(attributes), 0)
    try:
        for path in access.readable:
            _allow(ruleset, path, _READ)
        for path in access.writable:
            _allow(ruleset, path, (_READ | _WRITE) & file_rights)
        for path in access.executable:
            _allow(ruleset, path, _READ | _EXECUTE)

        _call("prctl", _PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
        _call("syscall", _RESTRICT_SELF, ruleset, 0)
    finally:
        os.close(ruleset)


def _allow(ruleset: int, path: Path, rights: int) -> None:
    try:
        descriptor = os.open(path, os.O_PATH)
    except FileNotFoundError, PermissionError:
        return  # Each distribution has only some of the system directories.

    try:
        if not path.is_dir():
            rights &= _RIGHTS_OF_FILES
        _call("syscall", _ADD_RULE, ruleset, _RULE_PATH_BENEATH, struct.pack("=Qi", rights, descriptor), 0)
    finally:
        os.close(descriptor)


def _call(function: str, *arguments: int | bytes) -> int:
    """Call a function of the C library that takes machine words and pointers."""
    words = [ctypes.c_long(each) if isinstance(each, int) else each for each in arguments]
    result: int = getattr(_c_library(), function)(*words)
    if result < 0:
        code = ctypes.get_errno()
        raise OSError(code, f"Landlock: {os.strerror(code)}")
    return result


@cache
def _c_library() -> ctypes.CDLL:
    return ctypes.CDLL(None, use_errno=True)

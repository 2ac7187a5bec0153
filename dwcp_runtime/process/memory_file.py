"""Create files that exist only in memory. See memfd_create(2)."""

from __future__ import annotations

import ctypes
import os
from typing import Final

_MFD_CLOEXEC: Final = 1


def create_memory_file(name: str) -> int:
    """Return the descriptor of a new, empty file. Programs that this process starts do not inherit it."""
    if hasattr(os, "memfd_create"):
        return os.memfd_create(name, _MFD_CLOEXEC)
    # A Python that was built for an old C library, such as conda-forge's, lacks the function even if the
    # installed C library has it.
    descriptor: int = ctypes.CDLL(None, use_errno=True).memfd_create(os.fsencode(name), _MFD_CLOEXEC)
    if descriptor < 0:
        error_number = ctypes.get_errno()
        raise OSError(error_number, os.strerror(error_number))
    return descriptor

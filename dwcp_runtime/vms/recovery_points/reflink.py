"""Files that share their blocks: a copy of one takes no room until either is written to."""

from __future__ import annotations

import errno
import fcntl
import os
import struct
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Final

_FICLONE: Final = 0x40049409
"""ioctl_ficlone(2): both files share their blocks from then on."""

_FSGETXATTR: Final = 0x801C581F
_FSSETXATTR: Final = 0x401C5820
_FSXATTR: Final = struct.Struct("=5I8x")
"""Flags, extent size hint, number of extents, project and copy-on-write extent size hint: see
ioctl_xfs_fsgetxattr(2)."""

_XFLAG_COWEXTSIZE: Final = 0x10000

_UNSUPPORTED_ERRNOS: Final = (errno.EOPNOTSUPP, errno.EINVAL, errno.EXDEV, errno.ENOTTY)
"""What ioctl_ficlone(2) says of file systems that can't share blocks."""


def clone_file(source: int, file: int) -> bool:
    """Let the open `file` have the content of `source`. False where the file system can't. OSError."""
    try:
        fcntl.ioctl(file, _FICLONE, source)
    except OSError as error:
        if error.errno not in _UNSUPPORTED_ERRNOS:
            raise
        return False
    return True


def unshare_by_block(file: int) -> None:
    """Make a write to a cloned file allocate only the blocks that it touches.

    By default, XFS reserves 32 blocks around each such write. Other file systems ignore or reject the hint.
    """
    with suppress(OSError):
        flags, *others, _ = _FSXATTR.unpack(fcntl.ioctl(file, _FSGETXATTR, bytes(_FSXATTR.size)))
        hinted = _FSXATTR.pack(flags | _XFLAG_COWEXTSIZE, *others, os.fstatvfs(file).f_frsize)
        fcntl.ioctl(file, _FSSETXATTR, hinted)


def supports_reflinks(directory: Path) -> bool:
    """Whether files in `folder` can. OSError."""
    with tempfile.TemporaryFile(dir=directory) as source, tempfile.TemporaryFile(dir=directory) as file:
        return clone_file(source.fileno(), file.fileno())

"""Check what a path is, and raise OSError if that cannot be determined.

Since Python 3.14, the methods of `Path` with these names return False after any error. A failing disk or a
missing permission would then look like missing data. These functions behave as the methods did before.
"""

from __future__ import annotations

import errno
import stat
from pathlib import Path
from typing import Final

_ABSENT: Final = (errno.ENOENT, errno.ENOTDIR, errno.EBADF, errno.ELOOP)


def exists(path: Path) -> bool:
    return _file_type(path) is not None


def is_dir(path: Path) -> bool:
    return _file_type(path) == stat.S_IFDIR


def is_file(path: Path) -> bool:
    return _file_type(path) == stat.S_IFREG


def is_block_device(path: Path) -> bool:
    return _file_type(path) == stat.S_IFBLK


def is_symlink(path: Path) -> bool:
    return _file_type(path, follow_symlinks=False) == stat.S_IFLNK


def _file_type(path: Path, *, follow_symlinks: bool = True) -> int | None:
    try:
        return stat.S_IFMT(path.stat(follow_symlinks=follow_symlinks).st_mode)
    except OSError as error:
        if error.errno in _ABSENT:
            return None
        raise
    except ValueError:
        # No file can have this name, for example because it contains a null byte.
        return None

"""Restrict files that contain etcd data to their owner, as etcd does with its own files."""

from __future__ import annotations

import contextlib
import os
import stat
from pathlib import Path
from typing import Final

_GROUP_AND_OTHER_BITS: Final = stat.S_IRWXG | stat.S_IRWXO


def set_private_umask() -> None:
    """Deny other users access to all files that this process and its children create from now on."""
    os.umask(_GROUP_AND_OTHER_BITS)


def restrict_to_owner(directory: Path) -> None:
    """Remove group and other permissions from everything under `directory`, skipping other users' files.

    The directory itself is not changed. Kubernetes uses the mode of a volume's root to decide whether its
    files have the right group, and would otherwise restore group access to every file at each start.
    """
    for parent, subdirectories, files in os.walk(directory):
        for name in (*subdirectories, *files):
            path = Path(parent, name)
            # A running etcd may delete a file in the meantime.
            with contextlib.suppress(OSError):
                mode = path.lstat().st_mode
                if not stat.S_ISLNK(mode) and mode & _GROUP_AND_OTHER_BITS:
                    path.chmod(stat.S_IMODE(mode) & ~_GROUP_AND_OTHER_BITS)

"""Files that hold keys are for the own user alone, as etcd's are."""

from __future__ import annotations

import contextlib
import os
import stat
from pathlib import Path
from typing import Final

_GROUP_AND_OTHER_BITS: Final = stat.S_IRWXG | stat.S_IRWXO


def set_private_umask() -> None:
    """From now on: what this process and those that it starts make is closed to other users."""
    os.umask(_GROUP_AND_OTHER_BITS)


def restrict_to_owner(directory: Path) -> None:
    """Everything in `folder`, at any depth; files of other users stay as they are.

    The folder itself does, too: of a volume Kubernetes decides by its mode whether the files in it have the
    right group, and would give them back to the group one by one at each start.
    """
    for parent, subdirectories, files in os.walk(directory):
        for name in (*subdirectories, *files):
            path = Path(parent, name)
            # A file may go meanwhile, as those of a running etcd do.
            with contextlib.suppress(OSError):
                mode = path.lstat().st_mode
                if not stat.S_ISLNK(mode) and mode & _GROUP_AND_OTHER_BITS:
                    path.chmod(stat.S_IMODE(mode) & ~_GROUP_AND_OTHER_BITS)

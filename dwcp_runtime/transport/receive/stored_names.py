"""Ask the file system which entry of a directory a name refers to. See `transport/spelling.py`."""

from __future__ import annotations

import errno
import os
import tempfile
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path


def stored_names(dir_fd: int, names: Iterable[str], scratch: Path) -> dict[str, str | None]:
    """Return the listed name of the entry that each name refers to, or None if it cannot be determined.

    Names that do not exist are omitted. `scratch` is a private directory on the same file system.

    Raises:
        OSError: The directory cannot be listed.
    """
    existing = [name for name in names if _inode(dir_fd, name) is not None]
    if not existing:
        return {}
    listed = set(os.listdir(dir_fd))
    found = {name: [name] for name in existing if name in listed}
    if unlisted := [name for name in existing if name not in found]:
        # On a full disk, the experiment fails and only the inode numbers remain.
        with suppress(OSError):
            found |= _by_experiment(unlisted, listed, scratch)
    if unlisted := [name for name in existing if name not in found]:
        found |= _by_inode(dir_fd, unlisted, listed)
    return {name: found[name][0] if len(found[name]) == 1 else None for name in existing}


def _by_experiment(names: Iterable[str], listed: Iterable[str], scratch: Path) -> dict[str, list[str]]:
    """Create files with these names in an empty directory, and see which listed names open them.

    Inode numbers are not enough: hard links share one, and FUSE can assign one to each spelling.
    """
    found: dict[str, list[str]] = defaultdict(list)
    with tempfile.TemporaryDirectory(dir=scratch, ignore_cleanup_errors=True) as directory:
        for name in names:
            # Append, because several of the names may refer to one file.
            with Path(directory, name).open("ab") as file:
                file.write(os.fsencode(name) + b"\0")
        for stored in listed:
            with suppress(FileNotFoundError):
                for written in Path(directory, stored).read_bytes().split(b"\0")[:-1]:
                    found[os.fsdecode(written)].append(stored)
    return found


def _by_inode(dir_fd: int, names: Iterable[str], listed: Iterable[str]) -> dict[str, list[str]]:
    """Match names by inode number. ext4 can ignore case in one directory but not in the scratch directory."""
    by_inode: dict[int | None, list[str]] = defaultdict(list)
    for stored in listed:
        if (inode := _inode(dir_fd, stored)) is not None:
            by_inode[inode].append(stored)
    return {name: by_inode[_inode(dir_fd, name)] for name in names}


def _inode(dir_fd: int, name: str) -> int | None:
    try:
        return os.stat(name, dir_fd=dir_fd, follow_symlinks=False).st_ino
    except OSError as error:
        # A name that is too long or invalid on this file system refers to nothing.
        if error.errno in (errno.ENOENT, errno.ENAMETOOLONG, errno.EINVAL, errno.EILSEQ):
            return None
        raise

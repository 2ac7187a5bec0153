"""Check what a path is or list a directory, and raise OSError if that is not possible.

Since Python 3.14, the methods of `Path` with these names return False after any error. A failing disk or a
missing permission would then look like missing data. These functions behave as the methods did before.

`Path.glob`, `Path.rglob` and `os.walk` skip an unreadable directory in every version. The functions with
these names raise an error instead, and yield nothing only if there is no such directory.
"""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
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


def walk(top: Path) -> Iterator[tuple[str, list[str], list[str]]]:
    return os.walk(top, onerror=_raise_unless_missing)


def glob(directory: Path, pattern: str) -> Iterator[Path]:
    """Yield the paths that match a relative pattern. With a trailing slash, only directories match."""
    matches = _matches(directory, pattern.removesuffix("/").split("/"))
    return filter(is_dir, matches) if pattern.endswith("/") else matches


def rglob(directory: Path, pattern: str) -> Iterator[Path]:
    """Yield the paths at any depth whose name matches, without entering symlinks below `directory`."""
    for parent, directories, files in walk(directory):
        parent_path = Path(parent)
        yield from (parent_path / name for name in (*directories, *files) if fnmatchcase(name, pattern))


def paths_with_extension(root: Path, directory: str) -> list[str]:
    """Return every entry below a directory whose name has an extension, relative to `root`.

    For a large tree, this is several times faster than `rglob` with `Path.relative_to`.
    """
    paths = []
    for parent, directories, files in walk(root / directory):
        prefix = Path(parent).relative_to(root).as_posix()
        paths += [f"{prefix}/{name}" for name in (*directories, *files) if "." in name]
    return paths


def _matches(directory: Path, segments: Sequence[str]) -> Iterator[Path]:
    pattern, *remaining = segments
    if pattern == "**":
        for parent, _, _ in walk(directory):
            yield from _matches(Path(parent), remaining)
        return
    if remaining and not any(wildcard in pattern for wildcard in "*?["):
        yield from _matches(directory / pattern, remaining)
        return

    try:
        paths = [path for path in directory.iterdir() if fnmatchcase(path.name, pattern)]
    except OSError as error:
        _raise_unless_missing(error)
        return
    for path in paths:
        yield from _matches(path, remaining) if remaining else (path,)


def _raise_unless_missing(error: OSError) -> None:
    if not isinstance(error, FileNotFoundError | NotADirectoryError):
        raise error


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

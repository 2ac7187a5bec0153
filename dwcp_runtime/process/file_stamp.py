"""Detect file changes with `stat`, without reading the files."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

Stamp = tuple[tuple[int, int, int, int] | None, ...]
"""The device, inode, mtime in nanoseconds and size of each file, or None for a missing file."""


def stamp(paths: Sequence[Path]) -> Stamp:
    """Return the stamp of the files at `paths`, following symlinks.

    When a mounted ConfigMap or Secret changes, Kubernetes writes a new directory and repoints the `..data`
    symlink, so the same paths resolve to different files.
    """
    return tuple(_stamp_file(path) for path in paths)


def _stamp_file(path: Path) -> tuple[int, int, int, int] | None:
    try:
        status = path.stat()
    except (OSError, ValueError):
        return None
    return (status.st_dev, status.st_ino, status.st_mtime_ns, status.st_size)

"""Whether files have changed, without reading them."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

Stamp = tuple[tuple[int, int, int, int] | None, ...]
"""Device, inode, time of change in ns and size of each file, None where there is none."""


def stamp(paths: Sequence[Path]) -> Stamp:
    """The stamp of the files that the paths lead to, through links. When a mounted ConfigMap or Secret
    changes, Kubernetes writes a new folder and points one link (`..data`) to it, so the same paths lead to
    other files."""
    return tuple(_stamp_file(path) for path in paths)


def _stamp_file(path: Path) -> tuple[int, int, int, int] | None:
    try:
        status = path.stat()
    except (OSError, ValueError):
        return None
    return (status.st_dev, status.st_ino, status.st_mtime_ns, status.st_size)

"""Corrupt a file without changing its size or modification time."""

from __future__ import annotations

import os
from pathlib import Path


def flip_bit(path: Path, offset: int = 0) -> None:
    before = path.stat()
    with path.open("r+b") as file:
        byte = os.pread(file.fileno(), 1, offset)[0]
        os.pwrite(file.fileno(), bytes([byte ^ 1]), offset)
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))

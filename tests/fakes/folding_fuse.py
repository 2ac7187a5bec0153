"""A FUSE file system that gives one entry several spellings. Debian's Python runs it, with python3-fusepy.

    folding_fuse.py RULE BACKING_DIRECTORY MOUNT_POINT

Unlike exFAT, it has symlinks, hard links and permissions. The rules are:

    case           Ignore case, and keep the spelling with which an entry was created.
    normalization  Distinguish case, but store every name in NFD, whatever its spelling was.
    dots           Ignore trailing dots, which `dwcp` has no rule for.
    subdirectory   Ignore case only below `there`, and report real inode numbers, as ext4 with casefold does.
"""

from __future__ import annotations

import os
import sys
import unicodedata
from pathlib import Path
from typing import Any

from fusepy import FUSE, Operations

_STATUS_FIELDS = ("mode", "ino", "nlink", "uid", "gid", "size", "blocks")


class FoldingFileSystem(Operations):
    use_ns = True

    def __init__(self, rule: str, backing: Path) -> None:
        self._rule = rule
        self._backing = backing

    def _folded(self, name: str, path: str) -> str:
        if self._rule == "dots":
            return name.rstrip(".")
        if self._rule == "case" or (self._rule == "subdirectory" and path.startswith("/there/")):
            return name.lower()
        return name

    def _real(self, path: str) -> Path:
        if self._rule == "normalization":
            return self._backing / unicodedata.normalize("NFD", path[1:])
        real = self._backing
        for name in filter(None, path.split("/")):
            listed = {self._folded(each.name, path): each.name for each in real.iterdir()}
            real /= listed.get(self._folded(name, path), name)
        return real

    def getattr(self, path: str, file: int | None = None) -> dict[str, int]:
        status = os.fstat(file) if file else self._real(path).lstat()
        times = {f"st_{each}": getattr(status, f"st_{each}_ns") for each in ("atime", "mtime", "ctime")}
        return times | {f"st_{each}": getattr(status, f"st_{each}") for each in _STATUS_FIELDS}

    def readdir(self, path: str, _directory: int) -> list[str]:
        return [".", "..", *(each.name for each in self._real(path).iterdir())]

    def statfs(self, _path: str) -> dict[str, int]:
        status = os.statvfs(self._backing)
        return {f"f_{each}": getattr(status, f"f_{each}") for each in ("bsize", "frsize", "blocks", "bavail")}

    def open(self, path: str, flags: int) -> int:
        return os.open(self._real(path), flags)

    def create(self, path: str, mode: int, _info: Any = None) -> int:
        return os.open(self._real(path), os.O_RDWR | os.O_CREAT, mode)

    def read(self, _path: str, size: int, offset: int, file: int) -> bytes:
        return os.pread(file, size, offset)

    def write(self, _path: str, data: bytes, offset: int, file: int) -> int:
        return os.pwrite(file, data, offset)

    def release(self, _path: str, file: int) -> None:
        os.close(file)

    def truncate(self, path: str, length: int, file: int | None = None) -> None:
        os.truncate(file or self._real(path), length)

    def mkdir(self, path: str, mode: int) -> None:
        self._real(path).mkdir(mode)

    def rmdir(self, path: str) -> None:
        self._real(path).rmdir()

    def unlink(self, path: str) -> None:
        self._real(path).unlink()

    def rename(self, old: str, new: str) -> None:
        self._real(old).rename(self._real(new))

    def readlink(self, path: str) -> str:
        return str(self._real(path).readlink())

    def symlink(self, path: str, target: str) -> None:
        self._real(path).symlink_to(target)

    def link(self, path: str, existing: str) -> None:
        self._real(path).hardlink_to(self._real(existing))

    def chmod(self, path: str, mode: int) -> None:
        self._real(path).chmod(mode)

    def chown(self, path: str, user: int, group: int) -> None:
        os.lchown(self._real(path), user, group)

    def utimens(self, path: str, times: tuple[int, int]) -> None:
        os.utime(self._real(path), ns=times, follow_symlinks=False)


if __name__ == "__main__":
    rule, backing, mount_point = sys.argv[1:]
    FUSE(
        FoldingFileSystem(rule, Path(backing)),
        mount_point,
        foreground=True,
        nothreads=True,
        use_ino=rule == "subdirectory",
        # The kernel caches each spelling separately, so a change through one would not show in another.
        entry_timeout=0,
        attr_timeout=0,
    )

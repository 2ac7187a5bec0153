"""Measure the disk space that a VM's recovery points take. Blocks that they share count once.

If its host has a quota, a recovery point's `size.json` caches the `added` bytes, with the `previous` recovery
point and the directory's `inode`. The size is measured again if that file is missing or outdated.
"""

from __future__ import annotations

import fcntl
import os
import struct
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec

from dwcp_runtime.transport.receive.fragmentation import FS_IOC_FIEMAP
from dwcp_runtime.vms.recovery_points.store_layout import DIVERGED_DIR, NEXT_DIR

if TYPE_CHECKING:
    import numpy as np
    from numpy.typing import NDArray

SIZE_FILE: Final = "size.json"

_POINT_GLOB: Final = "????????T??????.???Z"
_DIRECTORY_BYTES: Final = 4096

_EXTENT_METADATA_BYTES: Final = 70
"""What XFS writes for each extent of a clone: see `fragmentation.EXTENT_BUDGET`."""

_FIEMAP_HEADER: Final = struct.Struct("=QQIII4x")
_FIEMAP_SYNC: Final = 1
_EXTENT_WORDS: Final = 7
"""A `struct fiemap_extent` as 64-bit words, of which the first three are its offset, address and length."""
_EXTENTS_PER_CALL: Final = 4096


class _StoredSize(msgspec.Struct):
    """The content of `size.json`."""

    inode: int
    """Of the recovery point's directory. It changes in a restore, after which blocks are no longer shared."""
    previous: str | None
    added: int


class VmUsage:
    """The space that the VM in `vm_dir` takes. With `reflinks`, files may share part of their blocks."""

    def __init__(self, vm_dir: Path, *, reflinks: bool) -> None:
        self._vm_dir = vm_dir
        self._reflinks = reflinks
        self._added: dict[tuple[Path, Path | None], int] = {}
        """The bytes that each recovery point adds to the one before it."""

    def measure(self, stages: dict[Path, str]) -> int:
        """Return the bytes. `stages` maps each partial file to the file that it becomes. Raises OSError."""
        points = [*self._vm_dir.glob(_POINT_GLOB), *(self._vm_dir / DIVERGED_DIR).glob(_POINT_GLOB)]
        added: dict[tuple[Path, Path | None], int] = {}
        previous: Path | None = None
        for point in sorted(points, key=lambda path: path.name):
            # Retention may delete it at any time.
            with suppress(FileNotFoundError):
                added[point, previous] = self._added.get((point, previous)) or self._point_bytes(
                    point, previous
                )
                previous = point
        self._added = added
        partial = stages | {path: path.name for path in (self._vm_dir / NEXT_DIR).glob("*")}
        return sum(added.values()) + sum(
            self._file_bytes(path, previous, name) for path, name in partial.items()
        )

    def _point_bytes(self, point: Path, previous: Path | None) -> int:
        """The result is also cached in a file, because mapping all disks after a restart could take hours."""
        inode, previous_name = point.stat().st_ino, previous.name if previous else None
        with suppress(OSError, ValueError):
            stored = msgspec.json.decode((point / SIZE_FILE).read_bytes(), type=_StoredSize)
            if (stored.inode, stored.previous) == (inode, previous_name):
                return stored.added
        added = _DIRECTORY_BYTES + sum(
            self._file_bytes(path, previous, path.name) for path in point.iterdir()
        )
        with suppress(OSError):
            (point / SIZE_FILE).write_bytes(msgspec.json.encode(_StoredSize(inode, previous_name, added)))
        return added

    def _file_bytes(self, path: Path, base_dir: Path | None, name: str) -> int:
        """Return the bytes of `path` that it does not share with the file `name` in `base_dir`."""
        try:
            status = path.stat()
        except FileNotFoundError:
            return 0
        # If there is no base or the file system cannot map extents, the whole file counts.
        with suppress(OSError):
            if base_dir is not None and (base_dir / name).stat().st_ino == status.st_ino:
                return 0
            if base_dir is not None and self._reflinks:
                extents, base = _extents(path), _extents(base_dir / name)
                return _covered(extents, base) - _covered(base) + len(extents) * _EXTENT_METADATA_BYTES
        return status.st_blocks * 512


def _extents(path: Path) -> NDArray[np.int64]:
    """Return the address and length of each of the file's extents. Raises OSError."""
    import numpy as np

    batches, offset = [np.empty((0, 2), np.int64)], 0
    request = bytearray(_FIEMAP_HEADER.size + _EXTENTS_PER_CALL * _EXTENT_WORDS * 8)
    with path.open("rb") as file:
        size = os.fstat(file.fileno()).st_size
        while offset < size:
            _FIEMAP_HEADER.pack_into(request, 0, offset, size - offset, _FIEMAP_SYNC, 0, _EXTENTS_PER_CALL)
            fcntl.ioctl(file, FS_IOC_FIEMAP, request)
            count = _FIEMAP_HEADER.unpack_from(request)[3]
            if not count:
                break
            rows = np.frombuffer(request, np.int64, count * _EXTENT_WORDS, _FIEMAP_HEADER.size).reshape(
                count, -1
            )
            batches.append(rows[:, 1:3].copy())
            offset = int(rows[-1, 0] + rows[-1, 2])
    return np.concatenate(batches)


def _covered(*extent_lists: NDArray[np.int64]) -> int:
    """Return the number of bytes that belong to at least one of the extents."""
    import numpy as np

    extents = np.concatenate(extent_lists)
    extents = extents[extents[:, 0].argsort()]
    starts, ends = extents[:, 0], np.maximum.accumulate(extents[:, 0] + extents[:, 1])
    earlier_ends = np.concatenate((starts[:1], ends[:-1]))
    return int((ends - np.maximum(starts, earlier_ends)).sum())

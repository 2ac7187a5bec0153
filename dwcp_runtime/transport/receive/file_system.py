"""Low-level file system operations for the receiver, and the translation of disk errors into DWCP errors."""

from __future__ import annotations

import ctypes
import errno
import os
import re
from collections.abc import Iterable
from contextlib import suppress
from itertools import groupby
from pathlib import Path
from typing import Final

from dwcp_runtime.encoding.page_buffer import ThreadBuffer
from dwcp_runtime.encoding.pages import PAGE, may_have_zero_pages, zero_pages
from dwcp_runtime.transport.target_name import no_space_advice
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

_LIBC: Final = ctypes.CDLL(None, use_errno=True)
_DIRECTORY_FLAGS: Final = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC

_PUNCH_HOLE: Final = 0x01 | 0x02
"""FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE: see fallocate(2)."""

_old_content: Final = ThreadBuffer()


def write_all(file: int, data: bytes | memoryview, offset: int) -> None:
    """Write all of `data` at `offset`, continuing after partial writes."""
    written = 0
    while written < len(data):
        written += os.pwrite(file, data[written:], offset + written)


def write_sparse(file: int, data: memoryview, offset: int) -> None:
    """Write `data` into a hole, skipping zero pages so that a disk image stays as sparse as its source."""
    if not may_have_zero_pages(data):
        write_all(file, data, offset)
        return
    import numpy as np

    # A partial last page counts as content. The False at each end gives every run a start and an end.
    content = np.concatenate(([False], ~zero_pages(data), [len(data) % PAGE > 0, False]))
    edges = np.flatnonzero(content[1:] != content[:-1]) * PAGE
    for begin, end in zip(edges[::2].tolist(), edges[1::2].tolist(), strict=True):
        write_all(file, data[begin:end], offset + begin)


def write_changed_pages(file: int, data: memoryview, offset: int) -> None:
    """Write only the pages of `data` that differ from the file's, and deallocate those that became zeros.

    In a cloned file, the other pages keep sharing their disk space with the original.
    """
    old = _old_content.view(len(data))
    try:
        is_readable = os.preadv(file, [old], offset) == len(data)
    except OSError:
        # Overwriting is the repair for an unreadable sector.
        is_readable = False
    if not is_readable:
        write_all(file, data, offset)
        return
    zeros = bytes(PAGE)

    def compare(page_offset: int) -> tuple[bool, bool]:
        page = data[page_offset : page_offset + PAGE].tobytes()
        return page != old[page_offset : page_offset + PAGE].tobytes(), page == zeros

    for (has_changed, is_zero), pages in groupby(range(0, len(data), PAGE), compare):
        offsets = list(pages)
        run, start = data[offsets[0] : offsets[-1] + PAGE], offset + offsets[0]
        if has_changed and not (is_zero and punch_hole(file, start, len(run))):
            write_all(file, run, start)


def punch_hole(file: int, offset: int, length: int) -> bool:
    """Deallocate a range, which then reads as zeros. Return False if the file system does not support that.

    Raises:
        OSError: Any other failure.
    """
    while _LIBC.fallocate(file, _PUNCH_HOLE, ctypes.c_int64(offset), ctypes.c_int64(length)):
        error_number = ctypes.get_errno()
        if error_number in (errno.EOPNOTSUPP, errno.ENOSYS):
            return False
        if error_number != errno.EINTR:
            raise OSError(error_number, os.strerror(error_number))
    return True


def sync_file_system(path: Path) -> None:
    """Sync the file system of `path` with syncfs(2). Syncing files one by one costs a journal write each."""
    file = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    try:
        if _LIBC.syncfs(file):
            error_number = ctypes.get_errno()
            raise OSError(error_number, os.strerror(error_number), os.fspath(path))
    finally:
        os.close(file)


def mount_id(path: Path | int) -> int:
    """Return the mount ID from proc_pid_fdinfo(5).

    Unlike the device, it distinguishes mounts of one file system.
    """
    descriptor = os.open(path, os.O_PATH | os.O_CLOEXEC) if isinstance(path, Path) else os.dup(path)
    try:
        match = re.search(
            r"^mnt_id:\s*(\d+)$", Path(f"/proc/self/fdinfo/{descriptor}").read_text(), re.MULTILINE
        )
    finally:
        os.close(descriptor)
    return int(match[1]) if match else -1


def process_umask() -> int:
    """Read the umask from proc_pid_status(5). `os.umask` would change it for other threads."""
    match = re.search(r"^Umask:\s*([0-7]+)$", Path("/proc/self/status").read_text(), re.MULTILINE)
    return int(match[1], 8) if match else 0o022


def open_directory(base: Path, components: Iterable[str], *, create: bool = True) -> int:
    """Open a directory below `base`, creating it if `create` is set. The caller must close the descriptor.

    Symlinks are not followed. The caller has already resolved those that are allowed.
    """
    current = os.open(base, _DIRECTORY_FLAGS)
    for component in components:
        parent = current
        # A path may have hundreds of components, so keep only one directory open at a time.
        try:
            if create:
                with suppress(FileExistsError):
                    os.mkdir(component, 0o755, dir_fd=parent)
                    os.fsync(parent)
            current = os.open(component, _DIRECTORY_FLAGS, dir_fd=parent)
        finally:
            os.close(parent)
    return current


def disk_error(error: OSError, name: str) -> DwcpError:
    """Translate a failure to store the file `name` into the error for its sender."""
    match error.errno:
        case errno.ENOSPC | errno.EDQUOT:
            return DwcpError(
                ErrorCode.NO_SPACE,
                f"no space left for {name}; the partial file was removed to leave space for other "
                f"transfers. {no_space_advice(name)}",
            )
        case errno.ELOOP | errno.ENOTDIR:
            return DwcpError(
                ErrorCode.BAD_NAME,
                f"{name}: a parent in the path is a symlink or a file instead of a directory",
            )
        case errno.EISDIR:
            reason = "a directory with that name exists; use another name"
            return DwcpError(ErrorCode.BAD_NAME, f"{name}: {reason}")
        case errno.EBUSY:
            reason = "the device is in use, for example because it is mounted; nothing was written to it"
            return DwcpError(ErrorCode.IO, f"{name}: {reason}")
    return DwcpError(
        ErrorCode.IO,
        f"cannot store {name}: {(error.strerror or str(error)).lower()}; check the disk and the "
        "directory's permissions, then send the file again to resume",
    )

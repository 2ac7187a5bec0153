"""Read whole files: small files to put in a bundle, and files of any size to compute their digest."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from dwcp_runtime.encoding.block_digest import DIGEST_BYTES, digest
from dwcp_runtime.encoding.file_blocks import file_root
from dwcp_runtime.transport.bundle import LARGE_BYTES
from dwcp_runtime.transport.path_confinement import Boundary, PathRefusedError, check_open

READ_AHEAD_FILES: Final = 256
"""The number of files to prefetch at once."""

_READ_AHEAD_BYTES: Final = 128 << 10
"""Bytes to prefetch from each file. Beyond that, the kernel's own readahead takes over."""

_MAX_READ_ATTEMPTS: Final = 3
"""How many times to read a file that is being modified."""


def _open(path: Path | str, *, follow: bool) -> int:
    return os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC | (0 if follow else os.O_NOFOLLOW))


def read_ahead(paths: Iterable[str], *, follow: bool) -> None:
    """Ask the kernel to prefetch files in parallel.

    Otherwise each small file would wait for the disk separately.
    """
    for path in paths:
        try:
            file = _open(path, follow=follow)
            try:
                os.posix_fadvise(file, 0, _READ_AHEAD_BYTES, os.POSIX_FADV_WILLNEED)
            finally:
                os.close(file)
        except OSError:
            # The error is reported when the file is read.
            continue


def read_small_file(
    path: str, *, follow: bool, boundary: Boundary | None = None
) -> tuple[os.stat_result, bytes]:
    """Return the status and a consistent snapshot of the content of a small file.

    Raises:
        OSError: The file is unreadable, is outside `boundary`, or keeps being modified.
    """
    file = _open(path, follow=follow)
    try:
        _check_confined(boundary, file, path)
        before = os.fstat(file)
        for _ in range(_MAX_READ_ATTEMPTS):
            if not stat.S_ISREG(before.st_mode) or before.st_size > 2 * LARGE_BYTES:
                break
            content = os.pread(file, before.st_size, 0)
            # If two reads are equal, the file had this content at the moment between them. A log file may
            # have grown since.
            if len(content) == before.st_size and content == os.pread(file, before.st_size, 0):
                return before, content
            before = os.fstat(file)
    finally:
        os.close(file)
    raise OSError("the file was modified while it was being read")


def _check_confined(boundary: Boundary | None, file: int, path: str) -> None:
    """Raise OSError if the open file is outside `boundary`."""
    try:
        if boundary is not None:
            check_open(boundary, file, path)
    except PathRefusedError as error:
        raise OSError(str(error)) from None


def content_digest(
    path: Path | str, size: int, *, follow: bool = True, boundary: Boundary | None = None
) -> str | None:
    """Return the digest by which both sides compare contents.

    The result is None if the file is unreadable or outside `boundary`.
    """
    try:
        file = _open(path, follow=follow)
        try:
            _check_confined(boundary, file, str(path))
            if size < LARGE_BYTES:
                return digest(os.pread(file, size, 0)).hex()
            root = file_root(file)
            return root[:DIGEST_BYTES].hex() if root else None
        finally:
            os.close(file)
    except OSError:
        return None

"""Decide which files and subdirectories of a served directory a client may download."""

from __future__ import annotations

import stat
from pathlib import Path

from dwcp_runtime.transport import path_confinement
from dwcp_runtime.transport.path_confinement import PathRefusedError
from dwcp_runtime.transport.target_name import components
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode


def readable_file(directory: Path, name: str) -> Path:
    """Return the real path of the file `name` in `directory`.

    Symlinks are resolved first, and their targets are checked. A sender can create symlinks and could swap
    one before the file is opened, so the check is repeated on the open file; see `SendRequest.boundary`.

    Raises:
        DwcpError: `bad-name` if the target is not a regular file in `directory`, or is one of the receiver's
            internal files.
    """
    path, mode = _resolve(directory, name)
    if stat.S_ISDIR(mode):
        raise _refused(name, "it is a directory; specify a file in it")
    if not stat.S_ISREG(mode):
        raise _refused(name, "it is not a regular file, so it cannot be downloaded")
    return path


def readable_directory(directory: Path, name: str) -> Path:
    """Like `readable_file`, but for a subdirectory."""
    path, mode = _resolve(directory, name)
    if not stat.S_ISDIR(mode):
        raise _refused(name, "it is not a directory")
    if path == directory.resolve():
        raise _refused(name, "it resolves to the top-level directory; specify a subdirectory")
    return path


def _resolve(directory: Path, name: str) -> tuple[Path, int]:
    parts = components(name, stored=True)
    root = directory.resolve()
    try:
        mode = root.joinpath(*parts).stat().st_mode
    except OSError:
        raise _refused(name, "the file does not exist or cannot be read") from None
    try:
        return root.joinpath(*path_confinement.resolve_within(root, parts)), mode
    except PathRefusedError as error:
        raise _refused(name, str(error)) from None


def _refused(name: str, reason: str) -> DwcpError:
    return DwcpError(ErrorCode.BAD_NAME, f"{name}: {reason}")

"""Which files of a folder may be read by those who may get them."""

from __future__ import annotations

import stat
from pathlib import Path

from dwcp_runtime.transport import path_confinement
from dwcp_runtime.transport.path_confinement import RefusedError
from dwcp_runtime.transport.target_name import components
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode


def readable_file(folder: Path, name: str) -> Path:
    """Where the file lies that `name` means in `folder`, without links.

    DwcpError `bad-name` for all that is no regular file in it, and for the receiver's own files. Links are
    followed first and judged by where they lead. Whoever sends may make links, and exchange one before the
    file is opened: so it is judged again then, see `SendRequest.within`.
    """
    path, kind = _readable(folder, name)
    if stat.S_ISDIR(kind):
        raise _refused(name, "it is a directory; specify a file in it")
    if not stat.S_ISREG(kind):
        raise _refused(name, "it is not a regular file, so it cannot be downloaded")
    return path


def readable_folder(folder: Path, name: str) -> Path:
    """The same for a folder."""
    path, kind = _readable(folder, name)
    if not stat.S_ISDIR(kind):
        raise _refused(name, "it is not a directory")
    if path == folder.resolve():
        raise _refused(name, "it resolves to the top-level directory; specify a subdirectory")
    return path


def _readable(folder: Path, name: str) -> tuple[Path, int]:
    parts = components(name, stored=True)
    root = folder.resolve()
    try:
        kind = root.joinpath(*parts).stat().st_mode
    except OSError:
        raise _refused(name, "the file does not exist or cannot be read") from None
    try:
        return root.joinpath(*path_confinement.lead(root, parts)), kind
    except RefusedError as error:
        raise _refused(name, str(error)) from None


def _refused(name: str, why: str) -> DwcpError:
    return DwcpError(ErrorCode.BAD_NAME, f"{name}: {why}")

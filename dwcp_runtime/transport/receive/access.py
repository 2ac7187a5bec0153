"""Set the owner and permissions of a received file, also on a file system that refuses to change them.

Some network shares refuse `chmod` and `chown`. A file is still stored there, unless more users could then
read it than requested.
"""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Callable
from functools import cache
from typing import Any, Final

from dwcp_runtime.process import logs
from dwcp_runtime.transport.extended_attributes import copy_acl
from dwcp_runtime.transport.path_confinement import PathRefusedError

_log: Final = logs.logger("receive")

_REFUSALS: Final = frozenset({errno.EPERM, errno.EACCES, errno.EOPNOTSUPP, errno.ENOSYS})
"""The errors with which file systems refuse to change an attribute."""


def is_permitted(change: Callable[..., None], *arguments: Any, **options: Any) -> bool:
    """Call a function such as `os.chmod`, and return False if the change is refused.

    Raises:
        OSError: Any other failure.
    """
    try:
        change(*arguments, **options)
    except OSError as error:
        if error.errno not in _REFUSALS:
            raise
        return False
    return True


def exposes(actual: int, requested: int) -> bool:
    """Return whether the mode `actual` lets users read a file who could not with the mode `requested`."""
    return bool(actual & ~requested & (stat.S_IRGRP | stat.S_IROTH)) and not requested & stat.S_IROTH


def set_mode(file: int | str, mode: int) -> int:
    """Set the permissions of a path or descriptor. Return `mode` or, if refused, the mode that it keeps."""
    if is_permitted(os.chmod, file, mode):
        return mode
    return stat.S_IMODE(os.stat(file).st_mode)  # noqa: PTH116 - this may be a file descriptor


def check_not_exposed(actual: int, requested: int) -> None:
    """Raise PathRefusedError if a file must not be stored with the mode `actual`."""
    if exposes(actual, requested):
        # An outcome of a bundle has space for 128 bytes.
        raise PathRefusedError(
            f"the file system refuses chmod, and mode {actual:04o} instead of {requested:04o} would expose "
            "the file; mount it with a private file mode"
        )


def requested_mode(replaced: os.stat_result | None, mode: int) -> int:
    """Return the permissions of the file that is replaced or, if there is none, those in `mode`."""
    # Drop the set-user-ID and set-group-ID bits, because the content comes from another host.
    return (mode if replaced is None else replaced.st_mode) & 0o777


def set_owner(file: int | str, replaced: os.stat_result) -> None:
    """Give `file` the owner and group of the file that it replaces, or raise PathRefusedError."""
    if is_permitted(os.chown, file, replaced.st_uid, replaced.st_gid):
        return
    status = os.stat(file)  # noqa: PTH116 - this may be a file descriptor
    if (status.st_uid, status.st_gid) != (replaced.st_uid, replaced.st_gid):
        raise PathRefusedError(
            f"the existing file belongs to user {replaced.st_uid} and group {replaced.st_gid}, and the "
            "receiver is not permitted to preserve that ownership; run the receiver as that user, or as "
            "root on a file system that allows chown, or remove the file"
        )


def set_owner_and_mode(
    file: int | str, replaced: os.stat_result | None, mode: int, dir_fd: int, name: str
) -> None:
    """Give `file` the owner, permissions and ACL of the file that it replaces: `name` in `dir_fd`.

    `replaced` is the status of that file. If it is None, `file` gets `mode`, and the group of a setgid
    directory.

    Raises:
        PathRefusedError: The owner cannot be preserved, or a refused change would expose the file.
    """
    mode = requested_mode(replaced, mode)
    if replaced is None:
        _inherit_group(file, os.fstat(dir_fd))
    else:
        set_owner(file, replaced)
    actual = set_mode(file, mode)
    check_not_exposed(actual, mode)
    if actual != mode:
        _warn_once(actual, mode)
    if replaced is not None:
        copy_acl(f"/proc/self/fd/{dir_fd}/{name}", file)


def _inherit_group(file: int | str, directory: os.stat_result) -> None:
    """Give `file` the group of a setgid directory, as if it had been created there."""
    if not directory.st_mode & stat.S_ISGID or is_permitted(os.chown, file, -1, directory.st_gid):
        return
    if os.stat(file).st_gid != directory.st_gid:  # noqa: PTH116 - this may be a file descriptor
        raise PathRefusedError(
            f"chown to group {directory.st_gid} of its setgid directory is refused; add the receiver to that "
            "group, or clear the setgid bit"
        )


@cache
def _warn_once(actual: int, requested: int) -> None:
    # Not `logs.event`: `dwcp get` configures no log format, so it would print only the name of an event.
    _log.warning(
        "the file system refuses chmod, so files are stored with mode %04o instead of %04o",
        actual,
        requested,
    )

"""A file lock that serializes runs. A second run waits, and reports which process holds the lock."""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
from collections.abc import Callable, Iterator
from pathlib import Path

from charts_py.contract.program.poller import Poller
from charts_py.contract.program.user_error import UserError

_POLL_INTERVAL_SECONDS = 0.1


@contextlib.contextmanager
def run_lock(
    path: Path, *, report: Callable[[str], None], timeout_seconds: float = 600, only_reads: bool = False
) -> Iterator[None]:
    """Hold an exclusive lock on `path`, such as the repository's `.novacron/lock`, while the block runs.

    The file is created if necessary. The kernel releases the lock when its holder dies, even from `kill -9`,
    and child processes do not inherit it. If another run holds the lock, `report` is called once with a
    message. A block that `only_reads` runs without the lock if the file is not writable.

    Raises:
        UserError: The lock is still held after `timeout_seconds`, or the file cannot be opened or locked.
    """
    descriptor = _open(path, is_optional=only_reads)
    if descriptor is None:
        yield
        return
    try:
        for attempt, _ in enumerate(Poller(timeout_seconds, _POLL_INTERVAL_SECONDS)):
            if _try_lock(descriptor, path):
                break
            holder = _describe_holder(descriptor)
            if attempt == 0:
                report(f"waiting for {holder}, up to {timeout_seconds:.0f} s")
        else:
            raise UserError(
                f"{path}: still held by {holder} after {timeout_seconds:.0f} s; stop that run, or try again "
                "later"
            )
        os.ftruncate(descriptor, 0)
        os.pwrite(descriptor, f"{os.getpid()}\n".encode(), 0)
        yield
    finally:
        # Closing the file would not release the lock while a child process is between fork and exec.
        fcntl.flock(descriptor, fcntl.LOCK_UN)
        os.close(descriptor)


def _open(path: Path, *, is_optional: bool) -> int | None:
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        return os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o644)
    except OSError as error:
        if is_optional and error.errno in (errno.EACCES, errno.EPERM, errno.EROFS):
            return None
        raise UserError(
            f"{path}: cannot open the lock file: {error.strerror}; make it writable or delete it, then try "
            "again"
        ) from error


def _try_lock(descriptor: int, path: Path) -> bool:
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        if error.errno in (errno.EWOULDBLOCK, errno.EACCES):
            return False
        raise UserError(f"{path}: this file system does not support locks: {error.strerror}") from error
    return True


def _describe_holder(descriptor: int) -> str:
    # The PID is written just after the lock is acquired, so it may briefly be missing or stale.
    pid = os.pread(descriptor, 20, 0).strip()
    return f"another novacron run (pid {pid.decode()})" if pid.isdigit() else "another novacron run"

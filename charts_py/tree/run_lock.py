"""One run at a time: a second one waits, and says which process it waits for."""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from charts_py.contract.program.user_error import UserError

_POLL_INTERVAL_SECONDS = 0.1


@contextlib.contextmanager
def run_lock(
    path: Path,
    *,
    report: Callable[[str], None],
    timeout_seconds: float = 600,
    now: Callable[[], float] = time.monotonic,
    sleep: Callable[[float], None] = time.sleep,
) -> Iterator[None]:
    """Hold `path` (made if need be, `.novacron/lock` of the repository) for the time of the block.

    The kernel drops the lock when its holder dies, by `kill -9` too, and child processes do not inherit it.
    While another run holds it, `say` gets one line, once. Raises UserError after `wait_seconds`, or when the
    file can't be opened.
    """
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o644)
    except OSError as error:
        raise UserError(
            f"{path}: cannot open the lock file: {error.strerror}; make it writable or delete it, then try "
            "again"
        ) from error
    try:
        deadline = now() + timeout_seconds
        reported = False
        while not _try_lock(descriptor, path):
            holder = _describe_holder(descriptor)
            if now() >= deadline:
                raise UserError(
                    f"{path}: still held by {holder} after {timeout_seconds:.0f} s; stop that run, or try "
                    "again later"
                )
            if not reported:
                report(f"waiting for {holder}, up to {timeout_seconds:.0f} s")
                reported = True
            sleep(_POLL_INTERVAL_SECONDS)
        os.ftruncate(descriptor, 0)
        os.pwrite(descriptor, f"{os.getpid()}\n".encode(), 0)
        yield
    finally:
        # Closing alone would not free it while a child process is between its start and its own program.
        fcntl.flock(descriptor, fcntl.LOCK_UN)
        os.close(descriptor)


def _try_lock(descriptor: int, path: Path) -> bool:
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        if error.errno in (errno.EWOULDBLOCK, errno.EACCES):
            return False
        raise UserError(f"{path}: this file system does not support locks: {error.strerror}") from error
    return True


def _describe_holder(descriptor: int) -> str:
    # The pid is written just after the lock is taken: for an instant there may be none, or the last one's.
    pid = os.pread(descriptor, 20, 0).strip()
    return f"another novacron run (pid {pid.decode()})" if pid.isdigit() else "another novacron run"

"""Host resources for a sync: a runtime directory, per-VM locks, and cleanup after a kill."""

from __future__ import annotations

import ctypes
import fcntl
import os
import subprocess
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from dwcp_runtime.vms.errors import VmBusyError

BUSY_MESSAGE: Final = "another dwcp protect is syncing this VM"
"""`dwcp move` recognizes this message, and waits for that sync to finish."""

_LIBC: Final = ctypes.CDLL(None, use_errno=True)

_ARENA_MAX: Final = -8
"""M_ARENA_MAX of mallopt(3)."""

OUTPUT_LINGER_SECONDS: Final = 2
"""How long `print_command` keeps its output open, so that the guest agent can read the lines."""

_WATCHDOG_SCRIPT: Final = 'read -r done || exec "$@"'
"""Runs its arguments if standard input closes without a line, which means that the parent has died."""


def limit_malloc_arenas() -> None:
    """Make all threads share two malloc arenas.

    With one arena per thread, glibc retains each thread's peak usage, which doubles the size of a process
    that replicates 50 VMs.
    """
    # Other C libraries do not have mallopt.
    with suppress(AttributeError):
        _LIBC.mallopt(_ARENA_MAX, 2)


def runtime_dir() -> Path:
    """Return the private directory for sockets and locks. It is empty after a reboot."""
    if os.geteuid() == 0:
        directory = Path("/run/dwcp-protect")
    else:
        directory = Path(os.environ.get("XDG_RUNTIME_DIR") or Path.home() / ".cache") / "dwcp-protect"
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    return directory


@contextmanager
def exclusive_lock(name: str, busy_message: str = BUSY_MESSAGE) -> Iterator[None]:
    """Hold the named lock until the block ends or this process exits.

    Raises:
        VmBusyError: Another run holds the lock. The error has `busy_message`.
    """
    with (runtime_dir() / f"{name}.lock").open("w") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise VmBusyError(busy_message) from error
        yield


def print_command(lines: Iterable[str]) -> Sequence[str]:
    """Return a command that prints the lines, and then keeps its output open briefly for the reader."""
    return ["/bin/sh", "-c", f'printf "%s\\n" "$@"; sleep {OUTPUT_LINGER_SECONDS}', "dwcp-last-will", *lines]


@contextmanager
def run_if_killed(
    command: Sequence[str], *, output: int = subprocess.DEVNULL, pass_fds: Sequence[int] = ()
) -> Iterator[None]:
    """Run `command` if this process dies before the end of the block.

    Args:
        output: The file descriptor for the command's standard output.
        pass_fds: File descriptors that the command inherits. A lock on one is held until the command exits.
    """
    watchdog = subprocess.Popen(
        ["/bin/sh", "-c", _WATCHDOG_SCRIPT, "dwcp-last-will", *command],
        stdin=subprocess.PIPE,
        stdout=output,
        stderr=subprocess.DEVNULL,
        pass_fds=pass_fds,
        # Keep terminal signals, such as Ctrl-C, away from the watchdog.
        start_new_session=True,
    )
    assert watchdog.stdin is not None
    try:
        yield
    finally:
        with watchdog.stdin:
            watchdog.stdin.write(b"done\n")

"""What a run needs of its host: a folder for its sockets, the lock by which it is alone with a machine, room
for what the machine overwrites, and somebody who tidies up when this process is killed."""

from __future__ import annotations

import ctypes
import fcntl
import os
import shutil
import subprocess
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from dwcp_runtime.vms.errors import VmBusyError

BUSY_MESSAGE: Final = "another dwcp protect is syncing this VM"
"""`dwcp move` recognizes this message, and waits for that sync to finish."""

RESERVE_BYTES: Final = 1 << 30
"""More than a machine overwrites from one look to the next."""

_KEEP_SIZE: Final = 1
"""FALLOC_FL_KEEP_SIZE of fallocate(2)."""

_LIBC: Final = ctypes.CDLL(None, use_errno=True)

_ARENA_MAX: Final = -8
"""M_ARENA_MAX of mallopt(3)."""

OUTPUT_LINGER_SECONDS: Final = 2

_WATCHDOG_SCRIPT: Final = 'read -r done || exec "$@"'
"""The end of its standard input is how the shell learns that this process is gone."""


def limit_malloc_arenas() -> None:
    """Let threads share two heaps. With one each, glibc keeps what every thread once had, and a process that
    copies 50 machines is twice as large."""
    # Other libraries have no such thing.
    with suppress(AttributeError):
        _LIBC.mallopt(_ARENA_MAX, 2)


def runtime_dir() -> Path:
    """Nobody else may look into it; it is empty after a restart of the host."""
    if os.geteuid() == 0:
        directory = Path("/run/dwcp-protect")
    else:
        directory = Path(os.environ.get("XDG_RUNTIME_DIR") or Path.home() / ".cache") / "dwcp-protect"
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    return directory


@contextmanager
def exclusive_lock(name: str, busy_message: str = BUSY_MESSAGE) -> Iterator[None]:
    """Work on a machine without another run, until the block or this process ends. Else BusyError says
    `why`."""
    with (runtime_dir() / f"{name}.lock").open("w") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise VmBusyError(busy_message) from error
        yield


def has_space(directory: Path) -> bool:
    return shutil.disk_usage(directory).free >= RESERVE_BYTES


def no_space_message(directory: Path) -> str:
    return (
        f"{directory} has less than 1 GiB of free space for the blocks that the VM overwrites during a sync"
    )


def reserve_space(files: Iterable[tuple[Path, int]]) -> bool:
    """Have room set aside behind what each file has now, up to its largest size in bytes. Whether there is
    enough. Where a file system can't do that, what is free counts."""
    for path, max_size in files:
        with path.open("rb+") as file:
            size = os.fstat(file.fileno()).st_size
            length = min(RESERVE_BYTES, max(0, max_size - size))
            arguments = (file.fileno(), _KEEP_SIZE, ctypes.c_int64(size), ctypes.c_int64(length))
            if length and _LIBC.fallocate64(*arguments) != 0 and not has_space(path.parent):
                return False
    return True


def print_command(lines: Iterable[str]) -> Sequence[str]:
    """A command that writes these lines, and keeps its output open until they are surely read."""
    return ["/bin/sh", "-c", f'printf "%s\\n" "$@"; sleep {OUTPUT_LINGER_SECONDS}', "dwcp-last-will", *lines]


@contextmanager
def run_if_killed(
    command: Sequence[str], *, output: int = subprocess.DEVNULL, pass_fds: Sequence[int] = ()
) -> Iterator[None]:
    """If this process doesn't live to the end of the block, the command is run. It writes to `output`, and
    has the files that it `keeps`: a lock on one is given up when it ends."""
    watchdog = subprocess.Popen(
        ["/bin/sh", "-c", _WATCHDOG_SCRIPT, "dwcp-last-will", *command],
        stdin=subprocess.PIPE,
        stdout=output,
        stderr=subprocess.DEVNULL,
        pass_fds=pass_fds,
        # What is typed at a terminal doesn't reach it.
        start_new_session=True,
    )
    assert watchdog.stdin is not None
    try:
        yield
    finally:
        with watchdog.stdin:
            watchdog.stdin.write(b"done\n")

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

from dwcp_runtime.vms.errors import BusyError

BUSY: Final = "another dwcp protect is syncing this VM"
"""`dwcp move` recognizes this message, and waits for that sync to finish."""

AHEAD_BYTES: Final = 1 << 30
"""More than a machine overwrites from one look to the next."""

_KEEP_SIZE: Final = 1
"""FALLOC_FL_KEEP_SIZE of fallocate(2)."""

_LIBC: Final = ctypes.CDLL(None, use_errno=True)

_ARENA_MAX: Final = -8
"""M_ARENA_MAX of mallopt(3)."""

READ_SECONDS: Final = 2

_SCRIPT: Final = 'read -r done || exec "$@"'
"""The end of its standard input is how the shell learns that this process is gone."""


def share_heaps() -> None:
    """Let threads share two heaps. With one each, glibc keeps what every thread once had, and a process that
    copies 50 machines is twice as large."""
    # Other libraries have no such thing.
    with suppress(AttributeError):
        _LIBC.mallopt(_ARENA_MAX, 2)


def run_folder() -> Path:
    """Nobody else may look into it; it is empty after a restart of the host."""
    if os.geteuid() == 0:
        folder = Path("/run/dwcp-protect")
    else:
        folder = Path(os.environ.get("XDG_RUNTIME_DIR") or Path.home() / ".cache") / "dwcp-protect"
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    return folder


@contextmanager
def alone(name: str, why: str = BUSY) -> Iterator[None]:
    """Work on a machine without another run, until the block or this process ends. Else BusyError says
    `why`."""
    with (run_folder() / f"{name}.lock").open("w") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise BusyError(why) from error
        yield


def has_space(folder: Path) -> bool:
    return shutil.disk_usage(folder).free >= AHEAD_BYTES


def no_space(folder: Path) -> str:
    return f"{folder} has less than 1 GiB of free space for the blocks that the VM overwrites during a sync"


def reserve(files: Iterable[tuple[Path, int]]) -> bool:
    """Have room set aside behind what each file has now, up to its largest size in bytes. Whether there is
    enough. Where a file system can't do that, what is free counts."""
    for path, largest in files:
        with path.open("rb+") as file:
            size = os.fstat(file.fileno()).st_size
            wanted = min(AHEAD_BYTES, max(0, largest - size))
            arguments = (file.fileno(), _KEEP_SIZE, ctypes.c_int64(size), ctypes.c_int64(wanted))
            if wanted and _LIBC.fallocate64(*arguments) != 0 and not has_space(path.parent):
                return False
    return True


def saying(lines: Iterable[str]) -> Sequence[str]:
    """A command that writes these lines, and keeps its output open until they are surely read."""
    return ["/bin/sh", "-c", f'printf "%s\\n" "$@"; sleep {READ_SECONDS}', "dwcp-last-will", *lines]


@contextmanager
def last_will(
    command: Sequence[str], *, output: int = subprocess.DEVNULL, keeps: Sequence[int] = ()
) -> Iterator[None]:
    """If this process doesn't live to the end of the block, the command is run. It writes to `output`, and
    has the files that it `keeps`: a lock on one is given up when it ends."""
    executor = subprocess.Popen(
        ["/bin/sh", "-c", _SCRIPT, "dwcp-last-will", *command],
        stdin=subprocess.PIPE,
        stdout=output,
        stderr=subprocess.DEVNULL,
        pass_fds=keeps,
        # What is typed at a terminal doesn't reach it.
        start_new_session=True,
    )
    assert executor.stdin is not None
    try:
        yield
    finally:
        with executor.stdin:
            executor.stdin.write(b"done\n")

"""One run of a job at a time: `--once`."""

from __future__ import annotations

import argparse
import fcntl
import os
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from blake3 import blake3

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli.shared import exit_codes


def add(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--once",
        action="store_true",
        help="exit with code 3 if you are already running the same transfer, for example from cron",
    )


class RunningError(UserError):
    exit_code = exit_codes.UNREACHABLE


@contextmanager
def only_run(arguments: argparse.Namespace, words: Sequence[str]) -> Iterator[None]:
    """While a job runs with --once. It is the same if it has the same paths and names, whatever its options.
    RunningError."""
    if not arguments.once:
        yield
        return
    mark = blake3("\0".join([str(Path.cwd()), *words]).encode("utf-8", "surrogateescape")).hexdigest(length=8)
    folder = os.environ.get("XDG_RUNTIME_DIR") or tempfile.gettempdir()
    path = Path(folder, f"dwcp-{os.geteuid()}-{mark}.lock")
    try:
        file = os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
    except OSError as problem:
        raise UserError(f"cannot open the lock file {path} for --once: {problem.strerror}") from problem
    try:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            who = os.pread(file, 20, 0).decode("ascii", "replace").strip() or "unknown"
            raise RunningError(f"the same transfer is still running (process ID {who})") from None
        os.ftruncate(file, 0)
        os.pwrite(file, str(os.getpid()).encode(), 0)
        yield
    finally:
        os.close(file)

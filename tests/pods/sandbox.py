"""A corner of this machine that a run has to itself, and that vanishes with it.

A run makes bridges, packet filters, mounts and processes that detach themselves. So it has namespaces of its
own for all of these. When its first process ends, in whatever way, the kernel ends the others and takes
mounts and networks away. The network has no way out: what listens or asks in there meets only this machine.
"""

from __future__ import annotations

import ctypes
import os
import shutil
import signal
import sys
import tempfile
import traceback
from collections.abc import Callable
from pathlib import Path
from types import FrameType

from tests.e2e.kubectl import run
from tests.harness.processes import Interrupted, die_with_parent
from tests.pods import cgroups

PREFIX = "novacron-pods-"

_CLONE_NEWNS, _CLONE_NEWPID, _CLONE_NEWNET = 0x00020000, 0x20000000, 0x40000000
_LIBC = ctypes.CDLL(None, use_errno=True)


def run_sandboxed(action: Callable[[str], int], *, keep: bool = False) -> int:
    """Run `act` in a process of its own, inside, and return its exit code.

    Args:
        act: Gets the run's name, which is also that of its control group. Temporary files go to a folder
            that is removed afterwards.
        keep: Leave the folder behind.

    Raises:
        KeyboardInterrupt, Interrupted: Everything inside has been ended.
    """
    remove_stale_runs()
    name = f"{PREFIX}{os.getpid()}"
    directory = Path(tempfile.gettempdir(), name)
    directory.mkdir(exist_ok=True)
    cgroups.create(name)
    handlers = {signum: signal.signal(signum, _interrupt) for signum in (signal.SIGTERM, signal.SIGHUP)}
    sys.stdout.flush()
    sys.stderr.flush()
    child_pid = os.fork()
    if child_pid == 0:
        _enter_namespaces(lambda: action(name), directory)
    try:
        _, status = os.waitpid(child_pid, 0)
        return os.waitstatus_to_exitcode(status)
    finally:
        for signum in (signal.SIGINT, *handlers):
            signal.signal(signum, signal.SIG_IGN)
        _kill(child_pid)
        _remove(name, directory if not keep else None)
        signal.signal(signal.SIGINT, signal.default_int_handler)
        for signum, handler in handlers.items():
            signal.signal(signum, handler)


def remove_stale_runs() -> None:
    """Remove what runs left behind whose process was killed before it could."""
    directories = {path.name for path in Path(tempfile.gettempdir()).glob(f"{PREFIX}*/")}
    for name in directories | cgroups.names(PREFIX):
        owner = name.removeprefix(PREFIX)
        if owner.isdigit() and not Path("/proc", owner).exists():
            _remove(name, Path(tempfile.gettempdir(), name))


def _remove(name: str, directory: Path | None) -> None:
    cgroups.remove(name)
    if directory:
        shutil.rmtree(directory, ignore_errors=True)


def _kill(pid: int) -> None:
    try:
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
    except (ProcessLookupError, ChildProcessError):
        return


def _enter_namespaces(action: Callable[[], int], directory: Path) -> None:
    """Never returns. The process that makes the namespaces stays outside of the one for processes: its child
    is the first one in there, and ends with it."""
    code = 1
    try:
        # Ctrl-C in a terminal reaches the process that waits, and that one ends everything in here.
        os.setsid()
        die_with_parent()
        if _LIBC.unshare(_CLONE_NEWNS | _CLONE_NEWPID | _CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "unshare")
        init_pid = os.fork()
        if init_pid == 0:
            die_with_parent()
            code = _run_inside(action, directory)
        else:
            for signum in (signal.SIGTERM, signal.SIGHUP):
                signal.signal(signum, signal.SIG_DFL)
            code = os.waitstatus_to_exitcode(os.waitpid(init_pid, 0)[1])
    except BaseException:
        traceback.print_exc()
    finally:
        sys.stdout.flush()
        sys.stderr.flush()
        os._exit(code if code >= 0 else 128 - code)


def _run_inside(action: Callable[[], int], directory: Path) -> int:
    run(["mount", "--make-rprivate", "/"])
    run(["mount", "-t", "proc", "proc", "/proc"])
    run(["ip", "link", "set", "lo", "up"])
    os.environ["TMPDIR"] = tempfile.tempdir = str(directory)
    return action()


def _interrupt(signum: int, frame: FrameType | None) -> None:
    raise Interrupted(signal.Signals(signum).name)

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

_NEW_MOUNTS, _NEW_PROCESSES, _NEW_NETWORK = 0x00020000, 0x20000000, 0x40000000
_LIBC = ctypes.CDLL(None, use_errno=True)


def enclosed(act: Callable[[str], int], *, keep: bool = False) -> int:
    """Run `act` in a process of its own, inside, and return its exit code.

    Args:
        act: Gets the run's name, which is also that of its control group. Temporary files go to a folder
            that is removed afterwards.
        keep: Leave the folder behind.

    Raises:
        KeyboardInterrupt, Interrupted: Everything inside has been ended.
    """
    sweep()
    name = f"{PREFIX}{os.getpid()}"
    folder = Path(tempfile.gettempdir(), name)
    folder.mkdir(exist_ok=True)
    cgroups.make(name)
    handlers = {number: signal.signal(number, _interrupt) for number in (signal.SIGTERM, signal.SIGHUP)}
    sys.stdout.flush()
    sys.stderr.flush()
    first = os.fork()
    if first == 0:
        _enter(lambda: act(name), folder)
    try:
        _, status = os.waitpid(first, 0)
        return os.waitstatus_to_exitcode(status)
    finally:
        for number in (signal.SIGINT, *handlers):
            signal.signal(number, signal.SIG_IGN)
        _end(first)
        _remove(name, folder if not keep else None)
        signal.signal(signal.SIGINT, signal.default_int_handler)
        for number, handler in handlers.items():
            signal.signal(number, handler)


def sweep() -> None:
    """Remove what runs left behind whose process was killed before it could."""
    folders = {path.name for path in Path(tempfile.gettempdir()).glob(f"{PREFIX}*/")}
    for name in folders | cgroups.names(PREFIX):
        owner = name.removeprefix(PREFIX)
        if owner.isdigit() and not Path("/proc", owner).exists():
            _remove(name, Path(tempfile.gettempdir(), name))


def _remove(name: str, folder: Path | None) -> None:
    cgroups.remove(name)
    if folder:
        shutil.rmtree(folder, ignore_errors=True)


def _end(process: int) -> None:
    try:
        os.kill(process, signal.SIGKILL)
        os.waitpid(process, 0)
    except (ProcessLookupError, ChildProcessError):
        return


def _enter(act: Callable[[], int], folder: Path) -> None:
    """Never returns. The process that makes the namespaces stays outside of the one for processes: its child
    is the first one in there, and ends with it."""
    code = 1
    try:
        # Ctrl-C in a terminal reaches the process that waits, and that one ends everything in here.
        os.setsid()
        die_with_parent()
        if _LIBC.unshare(_NEW_MOUNTS | _NEW_PROCESSES | _NEW_NETWORK):
            raise OSError(ctypes.get_errno(), "unshare")
        inside = os.fork()
        if inside == 0:
            die_with_parent()
            code = _inside(act, folder)
        else:
            for number in (signal.SIGTERM, signal.SIGHUP):
                signal.signal(number, signal.SIG_DFL)
            code = os.waitstatus_to_exitcode(os.waitpid(inside, 0)[1])
    except BaseException:
        traceback.print_exc()
    finally:
        sys.stdout.flush()
        sys.stderr.flush()
        os._exit(code if code >= 0 else 128 - code)


def _inside(act: Callable[[], int], folder: Path) -> int:
    run(["mount", "--make-rprivate", "/"])
    run(["mount", "-t", "proc", "proc", "/proc"])
    run(["ip", "link", "set", "lo", "up"])
    os.environ["TMPDIR"] = tempfile.tempdir = str(folder)
    return act()


def _interrupt(number: int, frame: FrameType | None) -> None:
    raise Interrupted(signal.Signals(number).name)

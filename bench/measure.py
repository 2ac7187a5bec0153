"""Time and memory of one command with everything that it starts, and several ways in turns."""

from __future__ import annotations

import contextlib
import os
import shlex
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final, TypeVar

from tests.e2e.kubectl import CommandError as KubectlError
from tests.harness.processes import ProcessDiedError
from tests.harness.toolchain import MissingToolError

Found = TypeVar("Found")

_PAGE = os.sysconf("SC_PAGE_SIZE")
INTERVAL_S = 0.02


@dataclass(frozen=True, kw_only=True)
class Run:
    """One run. With `cut` it was ended at the limit, and the figures are what it had used by then."""

    wall_s: float
    cpu_s: float
    """User and system time of all its processes."""
    peak_bytes: int
    """The largest sum of the resident memory of all its processes at one time, looked at every 20 ms. Pages
    that two of them share count twice."""
    cut: bool = False


class MeasureError(RuntimeError):
    """Something gives no figure; the message says why."""


TOLD: Final = (
    *(MeasureError, MissingToolError, ProcessDiedError),
    *(KubectlError, OSError, subprocess.SubprocessError),
)
"""Errors whose message says all that somebody needs."""

EXPECTED: Final = (*TOLD, ValueError, LookupError, ArithmeticError, StopIteration)
"""In a measurement also an answer or a figure that is none, of a server that has just gone or a tool that was
ended."""


def say(line: str) -> None:
    """Progress, apart from the result."""
    print(line, file=sys.stderr, flush=True)


@contextlib.contextmanager
def guarded(what: str, problems: list[str]) -> Iterator[None]:
    """Note in `problems` why `what` could not be measured, and go on: the rest has taken long."""
    try:
        yield
    except EXPECTED as error:
        told = error if isinstance(error, TOLD) else f"{type(error).__name__}: {error}"
        problems.append(f"{what}: {told}")
        say(problems[-1])


def in_turns(
    ways: Mapping[str, Callable[[], Found]], runs: int, *, due: Callable[[list[Found]], bool] = lambda _: True
) -> dict[str, list[Found]]:
    """What each way has given. They take turns, so that a busy minute of the machine meets all of them.
    `due`: whether one runs again that has given this."""
    found: dict[str, list[Found]] = {name: [] for name in ways}
    for _ in range(runs):
        for name, way in ways.items():
            if due(found[name]):
                found[name].append(way())
    return found


class Started:
    """A command that runs, with everything below it. Its output goes to the file `output`, its errors to
    `.err` beside it. A context: what still runs at the end is ended."""

    def __init__(
        self,
        command: Sequence[str],
        *,
        output: Path,
        environment: Mapping[str, str] | None = None,
        interval_s: float = INTERVAL_S,
    ) -> None:
        """Start it. Raises OSError when there is no such program."""
        self.command = tuple(command)
        self._errors = output.with_suffix(".err")
        self._start = time.monotonic()
        with output.open("wb") as out, self._errors.open("wb") as errors:
            self._process = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=errors,
                env=environment,
                start_new_session=True,
            )
        self._watch = _Watch(self._process.pid, interval_s)
        self._watch.start()

    def __enter__(self) -> Started:
        return self

    def __exit__(self, *_: object) -> None:
        if self._process.returncode is None:
            self.stop(grace_s=0.0)

    @property
    def pid(self) -> int:
        return self._process.pid

    @property
    def peak_bytes(self) -> int:
        """What `Run.peak_bytes` is so far; 0 before the first look."""
        return self._watch.peak_bytes

    @property
    def cpu_s(self) -> float:
        """CPU seconds so far, of the command itself and of what it has waited for: proc_pid_stat(5)."""
        fields = Path(f"/proc/{self._process.pid}/stat").read_text().rpartition(")")[2].split()
        return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")

    @property
    def running(self) -> bool:
        """Whether the command itself has not ended."""
        ended = os.waitid(os.P_PID, self._process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        return ended is None

    def wait(self, limit_s: float) -> Run:
        """Its run, ended at the limit. Raises MeasureError when it failed by itself."""
        cut = threading.Event()

        def end() -> None:
            cut.set()
            _kill(self._process.pid)

        alarm = threading.Timer(limit_s, end)
        alarm.start()
        try:
            run = self._reap()
        except BaseException:
            _kill(self._process.pid)
            raise
        finally:
            alarm.cancel()
        if self._process.returncode and not cut.is_set():
            said = self.errors()
            raise MeasureError(f"{' '.join(self.command)}: exit {self._process.returncode}\n{said}")
        return replace(run, cut=cut.is_set())

    def settle(self, limit_s: float) -> None:
        """Wait until nothing runs below it: only what a process has waited for counts as its own time."""
        end = time.monotonic() + limit_s
        while len(list(_family(self._process.pid))) > 1 and time.monotonic() < end:
            time.sleep(INTERVAL_S)

    def stop(self, grace_s: float) -> Run:
        """Its run when it was asked to end (SIGTERM) and made to after `grace_s`, however it ended."""
        if grace_s > 0:
            # Popen's own way would take the status of a process that has ended, and with it its times.
            os.kill(self._process.pid, signal.SIGTERM)
        alarm = threading.Timer(grace_s, _kill, [self._process.pid])
        alarm.start()
        try:
            return self._reap()
        finally:
            alarm.cancel()

    def errors(self) -> str:
        return self._errors.read_bytes()[-2000:].decode(errors="replace")

    def _reap(self) -> Run:
        _, status, used = os.wait4(self._process.pid, 0)
        wall = time.monotonic() - self._start
        self._watch.stop()
        self._process.returncode = os.waitstatus_to_exitcode(status)
        # Linux gives ru_maxrss in KiB, and lets a child begin with that of its parent, us: only where the
        # command was too short to be looked at.
        peak = self._watch.peak_bytes or used.ru_maxrss * 1024
        return Run(wall_s=wall, cpu_s=used.ru_utime + used.ru_stime, peak_bytes=peak)


def measure(
    command: Sequence[str], *, output: Path, limit_s: float, environment: Mapping[str, str] | None = None
) -> Run:
    """Run `command` with its standard output in the file `output`. Raises MeasureError when it fails."""
    with Started(command, output=output, environment=environment) as started:
        return started.wait(limit_s)


def words(script: str, **places: object) -> list[str]:
    """The command of a line with `{places}`. Several lines, or a pipe, are a script, which fails when one of
    its commands does; a single command runs without a shell."""
    text = script.format(**{name: shlex.quote(str(place)) for name, place in places.items()})
    single = "\n" not in script and " | " not in script
    return shlex.split(text) if single else ["bash", "-e", "-o", "pipefail", "-c", text]


def run_command(*command: object, environment: Mapping[str, str] | None = None) -> str:
    """What a command prints that isn't measured. Raises OSError with its errors when it fails."""
    words = [str(word) for word in command]
    done = subprocess.run(
        words, stdin=subprocess.DEVNULL, capture_output=True, text=True, env=environment, check=False
    )
    if done.returncode:
        raise OSError(f"{shlex.join(words)}: {done.stderr.strip()}")
    return done.stdout


def _kill(pid: int) -> None:
    """End a process, all of its session, and all below it whatever session they have made for themselves."""
    for each in reversed(list(_family(pid))):
        with contextlib.suppress(ProcessLookupError):
            os.kill(each, signal.SIGKILL)
    with contextlib.suppress(ProcessLookupError):
        os.killpg(pid, signal.SIGKILL)


class _Watch(threading.Thread):
    def __init__(self, pid: int, interval_s: float) -> None:
        super().__init__(daemon=True)
        self._pid = pid
        self._interval_s = interval_s
        self._done = threading.Event()
        self.peak_bytes = 0

    def run(self) -> None:
        while not self._done.wait(self._interval_s):
            self.peak_bytes = max(self.peak_bytes, sum(resident(each) for each in _family(self._pid)))

    def stop(self) -> None:
        self._done.set()
        self.join()


def _family(pid: int) -> Iterator[int]:
    """A process and all below it, parents first."""
    yield pid
    with contextlib.suppress(OSError, ValueError):
        for task in Path(f"/proc/{pid}/task").iterdir():
            for child in (task / "children").read_text().split():
                yield from _family(int(child))


def resident(pid: int) -> int:
    """Bytes that a process has in memory; what is gone meanwhile counts as nothing."""
    try:
        return int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * _PAGE
    except (OSError, ValueError, IndexError):
        return 0

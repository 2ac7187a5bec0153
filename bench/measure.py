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

T = TypeVar("T")

_PAGE_BYTES = os.sysconf("SC_PAGE_SIZE")
SAMPLE_INTERVAL_SECONDS = 0.02


@dataclass(frozen=True, kw_only=True)
class Run:
    """One run. With `cut` it was ended at the limit, and the figures are what it had used by then."""

    wall_s: float
    cpu_s: float
    """User and system time of all its processes."""
    peak_bytes: int
    """The largest sum of the resident memory of all its processes at one time, looked at every 20 ms. Pages
    that two of them share count twice."""
    timed_out: bool = False


class MeasureError(RuntimeError):
    """Something gives no figure; the message says why."""


DESCRIPTIVE_ERRORS: Final = (
    *(MeasureError, MissingToolError, ProcessDiedError),
    *(KubectlError, OSError, subprocess.SubprocessError),
)
"""Errors whose message says all that somebody needs."""

EXPECTED_ERRORS: Final = (*DESCRIPTIVE_ERRORS, ValueError, LookupError, ArithmeticError, StopIteration)
"""In a measurement also an answer or a figure that is none, of a server that has just gone or a tool that was
ended."""


def progress(line: str) -> None:
    """Progress, apart from the result."""
    print(line, file=sys.stderr, flush=True)


@contextlib.contextmanager
def record_errors(label: str, problems: list[str]) -> Iterator[None]:
    """Note in `problems` why `what` could not be measured, and go on: the rest has taken long."""
    try:
        yield
    except EXPECTED_ERRORS as error:
        message = error if isinstance(error, DESCRIPTIVE_ERRORS) else f"{type(error).__name__}: {error}"
        problems.append(f"{label}: {message}")
        progress(problems[-1])


def run_interleaved(
    candidates: Mapping[str, Callable[[], T]],
    runs: int,
    *,
    should_run: Callable[[list[T]], bool] = lambda _: True,
) -> dict[str, list[T]]:
    """What each way has given. They take turns, so that a busy minute of the machine meets all of them.
    `due`: whether one runs again that has given this."""
    results: dict[str, list[T]] = {name: [] for name in candidates}
    for _ in range(runs):
        for name, candidate in candidates.items():
            if should_run(results[name]):
                results[name].append(candidate())
    return results


class MeasuredProcess:
    """A command that runs, with everything below it. Its output goes to the file `output`, its errors to
    `.err` beside it. A context: what still runs at the end is ended."""

    def __init__(
        self,
        command: Sequence[str],
        *,
        output: Path,
        environment: Mapping[str, str] | None = None,
        interval_s: float = SAMPLE_INTERVAL_SECONDS,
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
        self._sampler = _MemorySampler(self._process.pid, interval_s)
        self._sampler.start()

    def __enter__(self) -> MeasuredProcess:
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
        return self._sampler.peak_bytes

    @property
    def cpu_s(self) -> float:
        """CPU seconds so far, of the command itself and of what it has waited for: proc_pid_stat(5)."""
        fields = Path(f"/proc/{self._process.pid}/stat").read_text().rpartition(")")[2].split()
        return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")

    @property
    def running(self) -> bool:
        """Whether the command itself has not ended."""
        status = os.waitid(os.P_PID, self._process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        return status is None

    def wait(self, limit_s: float) -> Run:
        """Its run, ended at the limit. Raises MeasureError when it failed by itself."""
        timed_out = threading.Event()

        def on_timeout() -> None:
            timed_out.set()
            _kill_tree(self._process.pid)

        alarm = threading.Timer(limit_s, on_timeout)
        alarm.start()
        try:
            run = self._reap()
        except BaseException:
            _kill_tree(self._process.pid)
            raise
        finally:
            alarm.cancel()
        if self._process.returncode and not timed_out.is_set():
            stderr = self.errors()
            raise MeasureError(f"{' '.join(self.command)}: exit {self._process.returncode}\n{stderr}")
        return replace(run, timed_out=timed_out.is_set())

    def wait_for_children(self, limit_s: float) -> None:
        """Wait until nothing runs below it: only what a process has waited for counts as its own time."""
        deadline = time.monotonic() + limit_s
        while len(list(_process_tree(self._process.pid))) > 1 and time.monotonic() < deadline:
            time.sleep(SAMPLE_INTERVAL_SECONDS)

    def stop(self, grace_s: float) -> Run:
        """Its run when it was asked to end (SIGTERM) and made to after `grace_s`, however it ended."""
        if grace_s > 0:
            # Popen's own way would take the status of a process that has ended, and with it its times.
            os.kill(self._process.pid, signal.SIGTERM)
        alarm = threading.Timer(grace_s, _kill_tree, [self._process.pid])
        alarm.start()
        try:
            return self._reap()
        finally:
            alarm.cancel()

    def errors(self) -> str:
        return self._errors.read_bytes()[-2000:].decode(errors="replace")

    def _reap(self) -> Run:
        _, status, usage = os.wait4(self._process.pid, 0)
        wall = time.monotonic() - self._start
        self._sampler.stop()
        self._process.returncode = os.waitstatus_to_exitcode(status)
        # Linux gives ru_maxrss in KiB, and lets a child begin with that of its parent, us: only where the
        # command was too short to be looked at.
        peak = self._sampler.peak_bytes or usage.ru_maxrss * 1024
        return Run(wall_s=wall, cpu_s=usage.ru_utime + usage.ru_stime, peak_bytes=peak)


def measure(
    command: Sequence[str], *, output: Path, limit_s: float, environment: Mapping[str, str] | None = None
) -> Run:
    """Run `command` with its standard output in the file `output`. Raises MeasureError when it fails."""
    with MeasuredProcess(command, output=output, environment=environment) as process:
        return process.wait(limit_s)


def build_argv(script: str, **values: object) -> list[str]:
    """The command of a line with `{places}`. Several lines, or a pipe, are a script, which fails when one of
    its commands does; a single command runs without a shell."""
    text = script.format(**{name: shlex.quote(str(value)) for name, value in values.items()})
    single = "\n" not in script and " | " not in script
    return shlex.split(text) if single else ["bash", "-e", "-o", "pipefail", "-c", text]


def run_command(*command: object, environment: Mapping[str, str] | None = None) -> str:
    """What a command prints that isn't measured. Raises OSError with its errors when it fails."""
    argv = [str(arg) for arg in command]
    result = subprocess.run(
        argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, env=environment, check=False
    )
    if result.returncode:
        raise OSError(f"{shlex.join(argv)}: {result.stderr.strip()}")
    return result.stdout


def _kill_tree(pid: int) -> None:
    """End a process, all of its session, and all below it whatever session they have made for themselves."""
    for process_id in reversed(list(_process_tree(pid))):
        with contextlib.suppress(ProcessLookupError):
            os.kill(process_id, signal.SIGKILL)
    with contextlib.suppress(ProcessLookupError):
        os.killpg(pid, signal.SIGKILL)


class _MemorySampler(threading.Thread):
    def __init__(self, pid: int, interval_s: float) -> None:
        super().__init__(daemon=True)
        self._pid = pid
        self._interval_s = interval_s
        self._done = threading.Event()
        self.peak_bytes = 0

    def run(self) -> None:
        while not self._done.wait(self._interval_s):
            self.peak_bytes = max(
                self.peak_bytes, sum(resident_bytes(each) for each in _process_tree(self._pid))
            )

    def stop(self) -> None:
        self._done.set()
        self.join()


def _process_tree(pid: int) -> Iterator[int]:
    """A process and all below it, parents first."""
    yield pid
    with contextlib.suppress(OSError, ValueError):
        for task in Path(f"/proc/{pid}/task").iterdir():
            for child in (task / "children").read_text().split():
                yield from _process_tree(int(child))


def resident_bytes(pid: int) -> int:
    """Bytes that a process has in memory; what is gone meanwhile counts as nothing."""
    try:
        return int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * _PAGE_BYTES
    except (OSError, ValueError, IndexError):
        return 0

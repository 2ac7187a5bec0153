"""Measure the time and memory of a command and all its child processes, and interleave competing runs."""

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
from typing import Final

from tests.harness.kubectl import CommandError as KubectlError
from tests.harness.processes import ProcessDiedError
from tests.harness.toolchain import MissingToolError

_PAGE_BYTES = os.sysconf("SC_PAGE_SIZE")
SAMPLE_INTERVAL_SECONDS = 0.02


@dataclass(frozen=True, kw_only=True)
class Run:
    """The resources that one run used. If it `timed_out`, these are the values at the time it was killed."""

    wall_s: float
    cpu_s: float
    """User and system time of all its processes."""
    peak_bytes: int
    """The largest sum of the resident memory of all its processes, sampled every 20 ms. Shared pages count
    once for each process.
    """
    timed_out: bool = False


class MeasureError(RuntimeError):
    """A measurement produced no result."""


DESCRIPTIVE_ERRORS: Final = (
    *(MeasureError, MissingToolError, ProcessDiedError),
    *(KubectlError, OSError, subprocess.SubprocessError),
)
"""Errors whose message is clear without the exception type or a traceback."""

EXPECTED_ERRORS: Final = (*DESCRIPTIVE_ERRORS, ValueError, LookupError, ArithmeticError, StopIteration)
"""Errors that fail one measurement only. The additional types come from invalid output of a server that has
just exited or a tool that was killed.
"""


def progress(line: str) -> None:
    """Print a progress message to stderr, separately from the report."""
    print(line, file=sys.stderr, flush=True)


@contextlib.contextmanager
def record_errors(label: str, problems: list[str]) -> Iterator[None]:
    """Append an expected error to `problems` and continue, so that a long run keeps its other results."""
    try:
        yield
    except EXPECTED_ERRORS as error:
        message = error if isinstance(error, DESCRIPTIVE_ERRORS) else f"{type(error).__name__}: {error}"
        problems.append(f"{label}: {message}")
        progress(problems[-1])


def run_interleaved[T](
    candidates: Mapping[str, Callable[[], T]],
    runs: int,
    *,
    should_run: Callable[[list[T]], bool] = lambda _: True,
) -> dict[str, list[T]]:
    """Call each candidate up to `runs` times in round-robin order, and return the results by name.

    Interleaving spreads a busy period of the computer over all candidates. `should_run` receives a
    candidate's results so far, and decides whether it runs again.
    """
    results: dict[str, list[T]] = {name: [] for name in candidates}
    for _ in range(runs):
        for name, candidate in candidates.items():
            if should_run(results[name]):
                results[name].append(candidate())
    return results


class MeasuredProcess:
    """A running command, measured together with its descendants.

    Standard output goes to the file `output`, and standard error to a `.err` file next to it. Leaving the
    context kills whatever is still running.
    """

    def __init__(
        self,
        command: Sequence[str],
        *,
        output: Path,
        environment: Mapping[str, str] | None = None,
        interval_s: float = SAMPLE_INTERVAL_SECONDS,
    ) -> None:
        """Start the command. Raises OSError if the program does not exist."""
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
        """Return `Run.peak_bytes` so far, or 0 before the first sample."""
        return self._sampler.peak_bytes

    @property
    def cpu_s(self) -> float:
        """Return the CPU seconds so far of the command and the children it has reaped.

        See proc_pid_stat(5).
        """
        fields = Path(f"/proc/{self._process.pid}/stat").read_text().rpartition(")")[2].split()
        return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")

    @property
    def running(self) -> bool:
        """Return whether the command's own process is still running."""
        status = os.waitid(os.P_PID, self._process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        return status is None

    def wait(self, limit_s: float) -> Run:
        """Wait for the command, kill it after `limit_s`, and return what it used.

        Raises:
            MeasureError: The command failed before the time limit.
        """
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
        """Wait until no descendants remain, because a child's CPU time counts only after it is reaped."""
        deadline = time.monotonic() + limit_s
        while len(list(_process_tree(self._process.pid))) > 1 and time.monotonic() < deadline:
            time.sleep(SAMPLE_INTERVAL_SECONDS)

    def stop(self, grace_s: float) -> Run:
        """Send SIGTERM, kill the command after `grace_s`, and return what it used, even if it failed."""
        if grace_s > 0:
            # `Popen.terminate` would reap a process that has already exited, which loses its CPU times.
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
        # Linux reports ru_maxrss in KiB, and a child starts with the value of its parent, which is this
        # process. Use it only if the command exited before the first sample.
        peak = self._sampler.peak_bytes or usage.ru_maxrss * 1024
        return Run(wall_s=wall, cpu_s=usage.ru_utime + usage.ru_stime, peak_bytes=peak)


def measure(
    command: Sequence[str], *, output: Path, limit_s: float, environment: Mapping[str, str] | None = None
) -> Run:
    """Run `command` with its standard output in the file `output`. Raises MeasureError if it fails."""
    with MeasuredProcess(command, output=output, environment=environment) as process:
        return process.wait(limit_s)


def build_argv(script: str, **values: object) -> list[str]:
    """Substitute shell-quoted `values` into the `{placeholders}` of `script`, and return the argv.

    A single command runs without a shell. Several lines or a pipeline run in bash, which stops at the first
    failure.
    """
    text = script.format(**{name: shlex.quote(str(value)) for name, value in values.items()})
    single = "\n" not in script and " | " not in script
    return shlex.split(text) if single else ["bash", "-e", "-o", "pipefail", "-c", text]


def run_command(*command: object, environment: Mapping[str, str] | None = None) -> str:
    """Run a command without measuring it, and return its output.

    Raises OSError with its stderr if it fails.
    """
    argv = [str(arg) for arg in command]
    result = subprocess.run(
        argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, env=environment, check=False
    )
    if result.returncode:
        raise OSError(f"{shlex.join(argv)}: {result.stderr.strip()}")
    return result.stdout


def _kill_tree(pid: int) -> None:
    """Kill a process, its process group, and all its descendants, even those in another session."""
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
    """Yield the IDs of a process and its descendants, parents first."""
    yield pid
    with contextlib.suppress(OSError, ValueError):
        for task in Path(f"/proc/{pid}/task").iterdir():
            for child in (task / "children").read_text().split():
                yield from _process_tree(int(child))


def resident_bytes(pid: int) -> int:
    """Return the resident memory of a process in bytes, or 0 if it has exited."""
    try:
        return int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * _PAGE_BYTES
    except OSError, ValueError, IndexError:
        return 0


def cpu_seconds(pids: Sequence[int]) -> float:
    """Return the CPU time of the processes and of their reaped children. See proc_pid_stat(5)."""
    ticks = 0
    for pid in pids:
        with contextlib.suppress(OSError):
            fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
            ticks += sum(map(int, fields[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")

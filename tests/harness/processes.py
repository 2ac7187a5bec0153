"""Start and monitor the child processes of a test run, and clean them up however the run ends."""

from __future__ import annotations

import ctypes
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from types import FrameType

from tests.harness.toolchain import CHECKOUT
from tests.harness.wait import WaitTimeoutError, wait_until

RUNTIME = "dwcp_runtime.cli.runtime"
DWCP = "dwcp_runtime.cli.dwcp"

STOP_TIMEOUT_SECONDS = 3
_PR_SET_PDEATHSIG = 1
_LIBC = ctypes.CDLL(None)


class ProcessDiedError(Exception):
    """A process exited unexpectedly. The message includes the tail of its log."""


class Interrupted(BaseException):
    """The run received SIGTERM or SIGHUP."""


def die_with_parent() -> None:
    """Ask the kernel to kill this process when its parent exits for any reason."""
    # Use SIGKILL: if the parent was killed, no process is left to wait for a graceful shutdown.
    _LIBC.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)


@dataclass(frozen=True, kw_only=True)
class Process:
    """A child process and its log file."""

    name: str
    handle: subprocess.Popen[bytes]
    log: Path
    launch: Callable[[], subprocess.Popen[bytes]]
    """Starts the same command again."""

    def log_tail(self, lines: int = 15) -> str:
        text = self.log.read_text(errors="replace").splitlines()[-lines:]
        return "\n".join(f"    {line[:400]}" for line in text)

    def kill(self, signum: int = signal.SIGKILL) -> None:
        """Signal the whole process group and wait for the process to exit.

        The default signal prevents cleanup.
        """
        _signal_group(self, signum)
        self.handle.wait()

    def assert_running(self) -> None:
        code = self.handle.poll()
        if code is not None:
            raise ProcessDiedError(
                f"{self.name} ended with code {code}; its log ends with\n{self.log_tail()}"
            )


class Supervisor:
    """Context manager that owns a temporary directory and all processes started through it.

    On exit, it stops the processes in reverse start order and removes the directory. If this process is
    killed, the kernel kills the children, and a janitor process that outlives them removes the directory.
    """

    def __init__(self, *, keep: bool = False) -> None:
        """Set `keep` to retain the directory and its logs for debugging."""
        self._keep = keep
        self._processes: list[Process] = []
        self._handlers: dict[int, object] = {}

    def __enter__(self) -> Supervisor:
        self.directory = Path(tempfile.mkdtemp(prefix="novacron-e2e-"))
        # The janitor detects that this process has exited when its standard input closes.
        self._janitor = None if self._keep else _start_janitor(self.directory)
        for signum in (signal.SIGTERM, signal.SIGHUP):
            self._handlers[signum] = signal.signal(signum, _raise_interrupted)
        return self

    def __exit__(self, *_: object) -> None:
        # Ignore signals during cleanup, so that a second Ctrl-C does not leave processes running.
        ignored = {
            signum: signal.signal(signum, signal.SIG_IGN) for signum in (signal.SIGINT, *self._handlers)
        }
        try:
            self._stop_all()
            if self._janitor:
                shutil.rmtree(self.directory, ignore_errors=True)
                assert self._janitor.stdin
                self._janitor.stdin.close()
                self._janitor.wait()
        finally:
            for signum, handler in {**ignored, **self._handlers}.items():
                signal.signal(signum, handler)  # type: ignore[arg-type]  # what signal.signal() returned

    def start(
        self,
        name: str,
        command: Sequence[str | Path],
        *,
        environment: Mapping[str, str] | None = None,
        cwd: Path | None = None,
    ) -> Process:
        """Start a process in a new session, and write its output to `logs/NAME.log`."""
        log = self.directory / "logs" / f"{name}.log"
        log.parent.mkdir(exist_ok=True)
        log.write_bytes(b"")

        def launch() -> subprocess.Popen[bytes]:
            with log.open("ab") as output:
                return subprocess.Popen(
                    [str(arg) for arg in command],
                    stdin=subprocess.DEVNULL,
                    stdout=output,
                    stderr=subprocess.STDOUT,
                    env={**os.environ, **(environment or {})},
                    cwd=cwd or self.directory,
                    start_new_session=True,
                    preexec_fn=die_with_parent,
                )

        process = Process(name=name, handle=launch(), log=log, launch=launch)
        self._processes.append(process)
        return process

    def start_runtime(self, name: str, *args: str | Path, module: str = RUNTIME) -> Process:
        """Start `dwcp-runtime`, or another Python module of this checkout."""
        command = [sys.executable, "-m", module, *args]
        return self.start(name, command, environment={"PYTHONPATH": str(CHECKOUT)})

    def wait_ready(self, process: Process, probe: Callable[[], object], *, seconds: float = 60) -> None:
        """Wait until `probe` returns a true value. Fail immediately if the process exits first."""

        def probe_while_running() -> bool:
            process.assert_running()
            return bool(probe())

        try:
            wait_until(f"{process.name} ready", probe_while_running, seconds=seconds)
        except WaitTimeoutError as error:
            raise WaitTimeoutError(f"{error}; its log ends with\n{process.log_tail()}") from None

    @contextmanager
    def scope(self) -> Iterator[None]:
        """Stop the processes that are started inside the block when the block exits."""
        count_before = len(self._processes)
        try:
            yield
        finally:
            scoped = self._processes[count_before:]
            del self._processes[count_before:]
            _stop_processes(list(reversed(scoped)))

    def process_named(self, name: str) -> Process:
        (process,) = (each for each in self._processes if each.name == name)
        return process

    @contextmanager
    def paused(self, name: str) -> Iterator[None]:
        """Suspend the named process with SIGSTOP for the duration of the block."""
        process = self.process_named(name)
        _signal_group(process, signal.SIGSTOP)
        try:
            yield
        finally:
            _signal_group(process, signal.SIGCONT)

    @contextmanager
    def killed(self, name: str) -> Iterator[None]:
        """Kill the named process, and start it again when the block exits."""
        process = self.process_named(name)
        process.kill()
        try:
            yield
        finally:
            self._processes[self._processes.index(process)] = replace(process, handle=process.launch())

    def assert_all_running(self) -> None:
        for process in self._processes:
            process.assert_running()

    def _stop_all(self) -> None:
        _stop_processes(list(reversed(self._processes)))
        self._processes.clear()


def _stop_processes(processes: Sequence[Process]) -> None:
    for process in processes:
        _signal_group(process, signal.SIGTERM)
    for process in processes:
        try:
            process.handle.wait(STOP_TIMEOUT_SECONDS)
        except subprocess.TimeoutExpired:
            _signal_group(process, signal.SIGKILL)
            process.handle.wait()
    for process in processes:
        # Kill any children that the process left behind.
        _signal_group(process, signal.SIGKILL)


def _signal_group(process: Process, signum: int) -> None:
    try:
        os.killpg(process.handle.pid, signum)
    except ProcessLookupError:
        return


def _start_janitor(directory: Path) -> subprocess.Popen[bytes]:
    # It gives up after about a minute, so that an undeletable file cannot make a finished suite hang.
    script = 'cat >/dev/null; for _ in $(seq 300); do rm -rf -- "$1" && break; sleep 0.2; done'
    return subprocess.Popen(
        ["sh", "-c", script, "janitor", str(directory)],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    )


def _raise_interrupted(signum: int, frame: FrameType | None) -> None:
    raise Interrupted(signal.Signals(signum).name)

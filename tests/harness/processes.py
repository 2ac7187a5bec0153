"""The processes of one run: started, watched, and all gone afterwards, however the run ends."""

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
from dataclasses import dataclass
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
    """A process that should run has ended; the message holds the end of its log."""


class Interrupted(BaseException):
    """The run was told to stop by SIGTERM or SIGHUP."""


def die_with_parent() -> None:
    """Have the kernel end this process when the one that started it ends, however that happens."""
    # SIGKILL, because a parent that was killed itself leaves nobody who would wait for a gentle end.
    _LIBC.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)


@dataclass(frozen=True, kw_only=True)
class Process:
    name: str
    handle: subprocess.Popen[bytes]
    log: Path

    def log_tail(self, lines: int = 15) -> str:
        text = self.log.read_text(errors="replace").splitlines()[-lines:]
        return "\n".join(f"    {line[:400]}" for line in text)

    def kill(self, signum: int = signal.SIGKILL) -> None:
        """With all that it started, and by default without a chance to clean up."""
        _signal_group(self, signum)
        self.handle.wait()

    def assert_running(self) -> None:
        code = self.handle.poll()
        if code is not None:
            raise ProcessDiedError(
                f"{self.name} ended with code {code}; its log ends with\n{self.log_tail()}"
            )


class Supervisor:
    """Owns a temporary folder and every process that is started through it.

    Leaving the context ends the processes, last started first, and removes the folder. If this process is
    killed, the kernel kills the processes and a janitor that outlives them removes the folder.
    """

    def __init__(self, *, keep: bool = False) -> None:
        """`keep` leaves the folder with its logs behind, for looking into a failure."""
        self._keep = keep
        self._processes: list[Process] = []
        self._handlers: dict[int, object] = {}

    def __enter__(self) -> Supervisor:
        self.directory = Path(tempfile.mkdtemp(prefix="novacron-e2e-"))
        # The end of its standard input is how the janitor learns that this process is gone.
        self._janitor = None if self._keep else _start_janitor(self.directory)
        for signum in (signal.SIGTERM, signal.SIGHUP):
            self._handlers[signum] = signal.signal(signum, _raise_interrupted)
        return self

    def __exit__(self, *_: object) -> None:
        # A second Ctrl-C must not leave half of them running.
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
        """Start a process in a session of its own, with its output in a log of its name."""
        log = self.directory / "logs" / f"{name}.log"
        log.parent.mkdir(exist_ok=True)
        with log.open("wb") as output:
            handle = subprocess.Popen(
                [str(arg) for arg in command],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                env={**os.environ, **(environment or {})},
                cwd=cwd or self.directory,
                start_new_session=True,
                preexec_fn=die_with_parent,
            )
        process = Process(name=name, handle=handle, log=log)
        self._processes.append(process)
        return process

    def start_runtime(self, name: str, *args: str | Path, module: str = RUNTIME) -> Process:
        """Start `dwcp-runtime`, or another program of this checkout."""
        command = [sys.executable, "-m", module, *args]
        return self.start(name, command, environment={"PYTHONPATH": str(CHECKOUT)})

    def wait_ready(self, process: Process, probe: Callable[[], object], *, seconds: float = 60) -> None:
        """Wait until `look` finds something true; fail at once when the process ends instead."""

        def probe_while_running() -> bool:
            process.assert_running()
            return bool(probe())

        try:
            wait_until(f"{process.name} ready", probe_while_running, seconds=seconds)
        except WaitTimeoutError as error:
            raise WaitTimeoutError(f"{error}; its log ends with\n{process.log_tail()}") from None

    @contextmanager
    def scope(self) -> Iterator[None]:
        """Processes that are started inside end with the block, before the others."""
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
        process = self.process_named(name)
        _signal_group(process, signal.SIGSTOP)
        try:
            yield
        finally:
            _signal_group(process, signal.SIGCONT)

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
        # What it started itself and left behind.
        _signal_group(process, signal.SIGKILL)


def _signal_group(process: Process, signum: int) -> None:
    try:
        os.killpg(process.handle.pid, signum)
    except ProcessLookupError:
        return


def _start_janitor(directory: Path) -> subprocess.Popen[bytes]:
    script = 'cat >/dev/null; until rm -rf -- "$1"; do sleep 0.2; done'
    return subprocess.Popen(
        ["sh", "-c", script, "janitor", str(directory)],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    )


def _raise_interrupted(signum: int, frame: FrameType | None) -> None:
    raise Interrupted(signal.Signals(signum).name)

"""Builds the user's app again in another process, while the first build continues with later regions.

A second process has another hash seed and loads the app's modules again, so it also exposes the order of sets
and values that are computed at import time. `second_build_process.py` is the program of that process.
"""

from __future__ import annotations

import contextlib
import json
import os
import pickle
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.repository import APP

if TYPE_CHECKING:
    from charts_py.synth.determinism import AppObjects

COMMON_LIBRARY: Final = "cdk8s_plus_35"
"""Most apps import this library, so a process that waits for an app imports it in advance."""

_SMALL_HEAP: Final = "--max-semi-space-size=8"
"""Limits the MiB that Node.js uses for new objects, because both processes need their memory at once."""

_DELAY_SECONDS: Final = 1.0
"""The least time between the two runs of a step, so that a timestamp in whole seconds differs.

Loading the app is one step, and building a region is another.
"""

_STOP_TIMEOUT_SECONDS: Final = 2.0

_WAITING: Final[list[subprocess.Popen[bytes]]] = []


class SecondBuild(contextlib.ExitStack):
    """The process starts on demand, and stops when the `with` block exits."""

    def __init__(self, root: Path, regions: Sequence[Region]) -> None:
        super().__init__()
        self._root = root
        self._regions = regions
        self._environment = _process_environment()  # The app will change `sys.path`.
        self._process: subprocess.Popen[bytes] | None = None
        self._delay = _DELAY_SECONDS
        self._loaded_at = 0.0

    def note_loaded(self) -> None:
        """Report that the first build has loaded the app. Call this before the first request."""
        self._loaded_at = time.monotonic()

    def request(self, region: Region) -> None:
        """Queue a region whose first build has finished."""
        self.start()
        load_at, build_at = self._loaded_at + self._delay, time.monotonic() + self._delay
        self._send({"region": region.path, "load_at": load_at, "build_at": build_at})

    def end_requests(self) -> None:
        """Report that the first build has finished. Call this before a fork, which would inherit the pipe."""
        if self._process is not None and self._process.stdin is not None:
            with contextlib.suppress(BrokenPipeError):
                self._process.stdin.close()

    def results(self) -> Mapping[str, AppObjects]:
        """Wait for the objects of the requested regions, by `Region.path`. Raises UserError on a failure."""
        if self._process is None:
            return {}

        code = self._process.wait()
        result = pickle.loads(self._file.read_bytes()) if code == 0 else f"exit code {code}"
        if not isinstance(result, dict):
            raise UserError(
                f"{APP} is not deterministic: it succeeded once, but failed when run again: {result}"
            )
        return result

    def start(self) -> None:
        """Start the process unless it is running, so that it is ready for the first request."""
        if self._process is not None:
            return
        directory = self.enter_context(tempfile.TemporaryDirectory(prefix="novacron-"))
        self._file = Path(directory) / "exchange"
        self._file.write_bytes(pickle.dumps((self._root, self._regions)))

        if _WAITING and _WAITING[-1].poll() is None:
            self._process = _WAITING.pop()
            self._delay = 0.0  # `--watch` answers at once. A later `synth --check` finds a timestamp.
        else:
            self._process = _start_process(self._environment)
        self.callback(self._stop, self._process)
        self._send(str(self._file))

    def _send(self, message: object) -> None:
        assert self._process is not None and self._process.stdin is not None
        with contextlib.suppress(BrokenPipeError):  # `results` reports why the process has exited.
            self._process.stdin.write(f"{json.dumps(message)}\n".encode())
            self._process.stdin.flush()

    def _stop(self, process: subprocess.Popen[bytes]) -> None:
        # Unlike SIGKILL, an interrupt lets jsii remove its temporary files.
        process.send_signal(signal.SIGINT)
        self.end_requests()
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(_STOP_TIMEOUT_SECONDS)
        finally:
            process.kill()
            process.wait()


def start_in_advance() -> None:
    """Start the process for the next `SecondBuild`, so that its Node.js is ready by then."""
    _WAITING.append(_start_process(_process_environment(), COMMON_LIBRARY))


def _process_environment() -> dict[str, str]:
    environment = {key: value for key, value in os.environ.items() if key != "PYTHONHASHSEED"}
    environment["PYTHONPATH"] = os.pathsep.join(str(Path(entry).absolute()) for entry in sys.path)
    environment["NODE_OPTIONS"] = f"{_SMALL_HEAP} {environment.get('NODE_OPTIONS', '')}".strip()
    return environment


def _start_process(environment: Mapping[str, str], *modules: str) -> subprocess.Popen[bytes]:
    return subprocess.Popen(
        [sys.executable, "-P", "-m", "charts_py.synth.second_build_process", *modules],
        env=environment,
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )

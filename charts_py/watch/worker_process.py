"""Start, talk to and stop a worker."""

from __future__ import annotations

import contextlib
import multiprocessing
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from charts_py.contract.program import exit_code
from charts_py.contract.program.failure import Failure
from charts_py.watch.access_log import AccessLogReader
from charts_py.watch.messages import Finished

_PROGRAM: Final = """\
import sys
descriptor, root, log, *sys.path[:] = sys.argv[1:]
del sys.argv[1:]
from pathlib import Path
from charts_py.watch.worker import main
main(int(descriptor), Path(root), Path(log))
"""


class WorkerProcess:
    """A worker with its Node.js and its temporary files.

    It has its own session, so Ctrl-C reaches only the supervisor, and `stop` also kills what the app started.
    """

    def __init__(self, root: Path) -> None:
        self.is_writing = False
        """Whether the worker has been allowed to write, and has not finished."""
        self._directory = Path(tempfile.mkdtemp(prefix="novacron-"))
        log = self._directory / "accesses"
        self._accesses = AccessLogReader(log)
        self._connection, child_connection = multiprocessing.Pipe()
        with child_connection:
            self._process = subprocess.Popen(
                [sys.executable, "-c", _PROGRAM, str(child_connection.fileno()), root, log, *sys.path],
                stdin=subprocess.DEVNULL,
                stdout=2,  # Standard output has only one line for each run.
                env={**os.environ, "TMPDIR": str(self._directory)},
                pass_fds=[child_connection.fileno()],
                start_new_session=True,
            )

    def send(self, message: object) -> None:
        with contextlib.suppress(OSError):  # `receive` reports that the worker has exited.
            self._connection.send(message)

    def receive(self, timeout_seconds: float) -> object:
        """Return the next message, or None after the timeout. If the worker has exited, return `Finished`."""
        try:
            message = self._connection.recv() if self._connection.poll(timeout_seconds) else None
        except EOFError, OSError:
            message = Finished(outcome=self._exit_failure(), is_crash=True)
        if isinstance(message, Finished):
            self.is_writing = False
        return message

    def accesses(self) -> Iterator[tuple[str, str]]:
        """Yield the new entries of the access log, except those of temporary files."""
        temporary = f"{self._directory}/", f"{os.path.realpath(self._directory)}/"
        return (entry for entry in self._accesses.new_entries() if not f"{entry[1]}/".startswith(temporary))

    def stop(self) -> None:
        """Kill the worker, after it has written all manifests if it has started to."""
        self._connection.close()
        if self.is_writing:
            self._process.wait()  # The worker notices the closed connection, and stops after the write.
        self._kill()
        shutil.rmtree(self._directory, ignore_errors=True)

    def _kill(self) -> int:
        # Until the worker has been waited for, no other process group can have its ID.
        if self._process.returncode is None:
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.killpg(self._process.pid, signal.SIGKILL)
        return self._process.wait()

    def _exit_failure(self) -> Failure:
        code = self._kill()
        reason = f"signal {-code}" if code < 0 else f"exit code {code}"
        message = (
            f"novacron: the build process exited unexpectedly ({reason}). Check whether the app stops it, or "
            "whether this computer ran out of memory."
        )
        return Failure(exit_code.MISSING_TOOL, message)

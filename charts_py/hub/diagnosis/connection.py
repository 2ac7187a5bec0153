"""A connection to a region that can be abandoned at any moment."""

from __future__ import annotations

import subprocess
import tempfile
import threading
from pathlib import Path

from charts_py.contract.program.user_error import UserError
from charts_py.kubectl import ApiResponse, send_request


class Connection:
    """Runs `kubectl proxy`. Unlike `Kubectl.proxy`, it waits for the cluster neither to open nor to close."""

    def __init__(self, program: str, context: str) -> None:
        self._context = context
        self._directory = tempfile.TemporaryDirectory(prefix="novacron-")
        self._socket = f"{self._directory.name}/api"
        self._errors = Path(self._directory.name, "errors")
        self._starting = threading.Lock()
        self._is_listening = False
        command = [program, "--context", context, "proxy", f"--unix-socket={self._socket}"]
        # A login plugin inherits these streams. It must not prompt, or keep a pipe open.
        with self._errors.open("w") as errors:
            self._process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors
            )

    def get(self, path: str) -> ApiResponse:
        """Send a request from any thread. Raises UserError if kubectl has exited."""
        assert self._process.stdout is not None
        with self._starting:
            self._is_listening = self._is_listening or bool(self._process.stdout.readline())
        if not self._is_listening:
            raise UserError(self._exit_reason())
        return send_request(self._socket, "GET", path)

    def _exit_reason(self) -> str:
        errors = self._errors.read_text(errors="replace").strip()
        if f'context "{self._context}" does not exist' in errors or "context was not found" in errors:
            return (
                f"the kubeconfig has no context {self._context}; add it, or set the region's `context` in "
                "the fleet file"
            )
        return errors.rpartition("\n")[2].removeprefix("error: ") or "kubectl proxy exited"

    def abort(self) -> None:
        """Make all current and later requests fail immediately."""
        self._process.kill()

    def close(self) -> None:
        """Release the resources, after `abort` and after the last request has returned."""
        self._process.communicate()
        self._directory.cleanup()

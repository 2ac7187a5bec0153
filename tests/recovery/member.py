"""Run the region's only consensus member as a local process."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

from tests import worker
from tests.e2e.kubectl import run
from tests.fakes import key_client
from tests.harness.processes import Process, Supervisor
from tests.harness.toolchain import BINARIES, CHECKOUT

NAME = "lab-0"


class Member:
    """A consensus member whose data directory can be destroyed and whose process can be restarted."""

    def __init__(self, supervisor: Supervisor) -> None:
        self._supervisor = supervisor
        self._network = worker.network()
        self._data = supervisor.directory / "member"
        self._process: Process | None = None
        self.peers = f"lab-{{i}}={self._network}.{{i+1}}"
        self._args = [
            *("--insecure", "--name", NAME, "--peers", self.peers, "--data", str(self._data)),
            *("--tools", str(BINARIES), "--founding-grant", str(supervisor.directory / "grant")),
        ]

    def agent(self, ordinal: int) -> str:
        return f"http://{self._network}.{ordinal + 1}:9090"

    def client_endpoint(self, ordinal: int) -> tuple[str, None]:
        return self.agent(ordinal), None

    def start(self) -> None:
        """Start the member on its current data directory, and wait until it responds."""
        args = ("consensus", *self._args, "--unsafe-no-fsync")
        self._process = self._supervisor.start_runtime("member", *args, module="tests.fast_agent")
        self._supervisor.wait_ready(self._process, self.status)

    def destroy(self) -> None:
        assert self._process is not None
        self._process.kill()
        shutil.rmtree(self._data)

    def recover(self, snapshot: Path, plan: Path) -> None:
        """Restore the member from a snapshot with the runbook's commands."""
        command = [sys.executable, "-m", "dwcp_runtime.cli.runtime", "consensus", "recover", *self._args]
        run([*command, "--snapshot", snapshot, "--save", plan], cwd=CHECKOUT)
        run([*command, "--execute", plan], cwd=CHECKOUT)

    def status(self) -> str:
        command = [sys.executable, "-m", "dwcp_runtime.cli.runtime", "consensus", "status", "--json"]
        result = subprocess.run(
            [*command, "--agent", self.agent(0)], cwd=CHECKOUT, capture_output=True, text=True, check=False
        )
        return result.stdout

    def put(self, key: str, value: bytes) -> None:
        key_client.put(self, 0, key, value)

    def get(self, key: str) -> bytes:
        value: bytes = key_client.get(self, 0, key)
        return value

"""Run a region's API and node agent, and the agent of a peer region, as real processes.

The test provides the consensus cluster.
"""

import json
import os
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import trustme
import yaml

from charts_py.contract.access.certificates import agent_name
from dwcp_runtime.api.auth.tokens import Role, issue_token
from tests import worker
from tests.fakes.region_services import STORE_TOKEN_FILE
from tests.fakes.transfer_agent import write_certificate
from tests.harness.wait import responds_ok, wait_until
from tests.repository import ROOT

TIMEOUT_SECONDS = 60.0


def request_json(url: str, body: Any = None, **headers: str) -> Any:
    """Return the JSON response, or None if the request fails. With a body, the request is a POST."""
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data=data, headers={"Content-Type": "application/json", **headers})
    try:
        with urllib.request.urlopen(request, timeout=10) as response:
            return json.load(response)
    except OSError:
        return None


class Agent:
    """The ports and directories of one node agent."""

    def __init__(self, root: Path, region: str) -> None:
        self.region = region
        self.directory = root / region
        self.data = self.directory / "images"
        self.data.mkdir(parents=True)
        self.port, self.admin = worker.port(), worker.port()

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.admin}"

    def prepare(self, ca: trustme.CA, peer: str, peer_port: int) -> list[str]:
        """Write the agent's certificate and configuration, and return its arguments.

        The agent reaches the region `peer` at `peer_port`.
        """
        write_certificate(ca, self.directory, agent_name("lab", self.region))
        peers = [{"region": peer, "endpoint": f"127.0.0.1:{peer_port}"}]
        config = {"environment": "lab", "region": self.region, "peers": peers}
        (self.directory / "dwcp.yaml").write_text(yaml.safe_dump(config))
        argv = ["network", "--config", str(self.directory / "dwcp.yaml"), "--tls", str(self.directory)]
        argv += ["--listen", f"127.0.0.1:{self.port}", "--admin", f"127.0.0.1:{self.admin}"]
        return [*argv, "--data", str(self.data)]


class Region:
    """The processes of `lab-1`, and the agent of `lab-2`. Call `start` to run them."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.local, self.remote = Agent(root, "lab-1"), Agent(root, "lab-2")
        self.api, self.api_metrics = worker.port(), worker.port()
        self._admin = issue_token("test", Role.ADMIN)
        self._running: list[subprocess.Popen[bytes]] = []

    def api_request(self, path: str, body: Any = None, **headers: str) -> Any:
        """Send a request to the regional API with an admin token."""
        token = {"Authorization": f"Bearer {self._admin.token}"}
        return request_json(f"http://127.0.0.1:{self.api}{path}", body, **token, **headers)

    def log(self) -> str:
        return "\n".join(path.read_text() for path in self.root.glob("*.log"))

    def start(self, consensus: str, proxy_port: int | None = None) -> None:
        """Start both agents and the API, and wait until they are ready.

        `consensus` is the `host:port` of a member. `proxy_port`, if given, forwards to the other region.
        """
        ca = trustme.CA()
        store_argv = self.local.prepare(ca, "lab-2", proxy_port or self.remote.port)
        self._start(self.local.region, *store_argv, "--token-file", str(STORE_TOKEN_FILE))
        self._start(self.remote.region, *self.remote.prepare(ca, "lab-1", self.local.port))
        tokens = self.root / "tokens"
        tokens.mkdir()
        (tokens / "test").write_text(self._admin.line)
        self.start_api("api", consensus, self.api, self.api_metrics)
        wait_until("the API responds", lambda: self.api_request("/v1/region") or None)
        for agent in (self.local, self.remote):
            wait_until(f"the agent of {agent.region} is ready", partial(responds_ok, f"{agent.url}/ready"))

    def start_api(self, name: str, consensus: str, port: int, metrics: int) -> None:
        """Start an API server. A region can have several."""
        admin = f"127.0.0.1:{self.local.admin}"
        argv = ["--listen", f"127.0.0.1:{port}", "--metrics", f"127.0.0.1:{metrics}"]
        argv += ["--consensus", consensus, "--agents", admin, "--store", admin]
        argv += ["--store-token", str(STORE_TOKEN_FILE)]
        self._start(name, "api", *argv, "--tokens", str(self.root / "tokens"))

    def _start(self, name: str, *argv: str) -> None:
        with (self.root / f"{name}.log").open("wb") as log:
            command = [sys.executable, "-m", "dwcp_runtime.cli.runtime", *argv, "--log", "json"]
            environment = {"PYTHONPATH": str(ROOT), "OTEL_RESOURCE_ATTRIBUTES": f"cloud.region={name}"}
            self._running.append(
                subprocess.Popen(command, env={**os.environ, **environment}, stdout=log, stderr=log)
            )

    def close(self) -> None:
        # Kill without a grace period: the test has already waited for everything that it needs.
        for process in self._running:
            process.kill()
            process.wait()


@contextmanager
def managed_region(root: Path) -> Iterator[Region]:
    """Yield a `Region` that has not been started, and kill its processes on exit."""
    region = Region(root)
    try:
        yield region
    finally:
        region.close()

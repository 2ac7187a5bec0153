"""Two regions, a replaceable hub, a private Git server, and a shell that runs the commands of a guide."""

from __future__ import annotations

import os
import ssl
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final

import trustme

from tests.docs.doc_examples import activated_environment, examples
from tests.e2e.history.clusters import load_argo_crds
from tests.e2e.region_scenario import Suite
from tests.fakes.source_server import serve_sources
from tests.fakes.team_fleet import TeamFleet
from tests.harness import argo
from tests.harness.control_plane import write_kubeconfig
from tests.harness.kubectl import Object
from tests.harness.kwok import nodes, start_nodes
from tests.harness.report import check_equal
from tests.harness.toolchain import BINARIES
from tests.harness.wait import wait_until
from tests.in_process_cli import novacron_output
from tests.repository import GIT_ENVIRONMENT, git, run_program

FIRST: Final = "eu-west-1"
SECOND: Final = "us-east-1"

_TIMEOUT_SECONDS: Final = 240


class HubLab:
    def __init__(self, suite: Suite, stack: ExitStack) -> None:
        self._suite = suite
        self.directory = suite.supervisor.directory / "hub-guides"
        self.fleet = TeamFleet(root=self.directory / "work")
        self.followed: set[str] = set()

        self._ca = trustme.CA()
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._ca.issue_cert("127.0.0.1").configure_cert(tls)
        self._server = stack.enter_context(serve_sources(self.directory, tls))
        self._server.credentials = "ann:token"

        self.regions = {name: suite.start_cluster(f"hub-guides-{name}") for name in (FIRST, SECOND)}
        for name, plane in self.regions.items():
            start_nodes(suite.supervisor, plane, nodes(name, [f"{name}-a"]))
            write_kubeconfig(self.directory / name, name, plane.server, plane.certificate, plane.token)

        self.variables = {
            **GIT_ENVIRONMENT,
            "PATH": f"{BINARIES}{os.pathsep}{activated_environment()['PATH']}",
            "KUBECONFIG": os.pathsep.join(str(self.directory / name) for name in (FIRST, SECOND, "hub")),
            "KUBECACHEDIR": str(self.directory / "cache"),
            "ARGOCD_CONFIG_DIR": str(self.directory / "argocd"),
            # Only Argo CD needs the password. The administrator's Git opens the server's directory.
            "GIT_CONFIG_COUNT": "1",
            "GIT_CONFIG_KEY_0": f"url.{self.directory}.insteadOf",
            "GIT_CONFIG_VALUE_0": self._server.url,
            "GIT_USER": "ann",
            "GIT_TOKEN": "token",
            "HUB": "hub",
        }

    def create_repository(self, name: str) -> str:
        """Create an empty repository, and return its URL."""
        git(self.directory, "init", "--quiet", "--bare", "--initial-branch=main", name)
        return f"{self._server.url}/{name}"

    @contextmanager
    def running_hub(self, name: str) -> Iterator[None]:
        """Run an empty Argo CD in a new cluster, which has the context `hub`."""
        supervisor = self._suite.supervisor
        with supervisor.scope():
            hub = self.hub = self._suite.start_cluster(name, controllers=False)
            write_kubeconfig(self.directory / "hub", "hub", hub.server, hub.certificate, hub.token)
            crds = load_argo_crds(self._suite)
            argocd = argo.start_argo(supervisor, hub.kubectl, crds, name=f"{name}-argo")
            self._ca.cert_pem.write_to_path(Path(argocd.environment["ARGOCD_TLS_DATA_PATH"], "127.0.0.1"))
            self.variables["ARGOCD_OPTS"] = f"--server {argocd.server} --plaintext"
            yield

    def follow(self, page: str, substring: str, *, code: int = 0, **variables: str) -> str:
        """Run the page's only code block that contains `substring`."""
        (script,) = examples(page, substring)
        self.followed.add(script)
        return self.shell(script, code=code, **variables)

    def shell(self, script: str, *, code: int = 0, **variables: str) -> str:
        """Run a script in the checkout, and return its output. The guides quote `transcript.log`."""
        command = ["timeout", str(_TIMEOUT_SECONDS), "bash", "-euo", "pipefail", "-c", f"exec 2>&1\n{script}"]
        result = run_program(*command, cwd=self.fleet.root, **(self.variables | variables))
        with (self.directory / "transcript.log").open("a") as transcript:
            transcript.write(f"$ {script.strip()}\n{result.stdout}\n")
        check_equal(f"the exit code of\n{script}\n{result.stdout}", code, result.returncode)
        return result.stdout

    @property
    def head(self) -> str:
        return git(self.fleet.root, "rev-parse", "HEAD").strip()

    def merge(self, message: str) -> None:
        novacron_output(self.fleet, "synth")
        self.shell('git add --all; git commit -qm "$MESSAGE"; git push -qu origin HEAD', MESSAGE=message)

    def applications(self) -> dict[str, Object]:
        return {app["metadata"]["name"]: app for app in self.hub.request(argo.APPLICATIONS)["items"]}

    def wait(self, description: str, condition: Callable[[], bool]) -> None:
        def details() -> str:
            return "\n".join(argo.describe(app, name) for name, app in self.applications().items())

        wait_until(description, condition, seconds=_TIMEOUT_SECONDS, details=details, interval=1)

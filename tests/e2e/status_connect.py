"""Make a new user's mistakes with `novacron connect`, a real Argo CD and a Git server with a password."""

from __future__ import annotations

import json
import os
import ssl
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

import trustme

from tests.e2e.history.clusters import load_argo_crds
from tests.e2e.region_scenario import Suite
from tests.fakes.source_repositories import write
from tests.fakes.source_server import SourceServer, serve_sources
from tests.harness import argo
from tests.harness.control_plane import ControlPlane
from tests.harness.processes import Supervisor
from tests.harness.report import Report, check_contains, check_equal
from tests.harness.toolchain import BINARIES
from tests.repository import Repository, git

BRANCH: Final = "trunk"
MANIFEST: Final = "{apiVersion: v1, kind: ConfigMap, metadata: {name: shop, namespace: default}}"


@dataclass(frozen=True, kw_only=True)
class Lab:
    supervisor: Supervisor
    hub: ControlPlane
    server: SourceServer
    fleet: Repository

    def novacron(self, *args: str, code: int = 0) -> str:
        path = f"{BINARIES}{os.pathsep}{os.environ['PATH']}"
        result = self.fleet.novacron(*args, KUBECONFIG=str(self.hub.kubeconfig), PATH=path)
        output = result.stdout + result.stderr
        check_equal(f"exit code after:\n{output}", code, result.returncode)
        return result.stdout if "--json" in args else output

    def check_failure(self, advice: str, *options: str) -> None:
        result = json.loads(self.novacron("connect", "--json", *options, code=1))
        check_equal("connected", False, result["connected"])
        check_contains(advice, "\n".join(result["waiting"]))

    def commit(self) -> None:
        self.novacron("synth")
        git(self.fleet.root, "add", "--all")
        git(self.fleet.root, "commit", "--quiet", "-m", "Update the fleet")

    def push(self, commit: str, branch: str = BRANCH) -> None:
        git(self.fleet.root, "push", "--quiet", "origin", f"{commit}:refs/heads/{branch}")

    def store_password(self, password: str) -> None:
        labels = {"argocd.argoproj.io/secret-type": "repo-creds"}
        secret = {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"name": "git", "namespace": argo.NAMESPACE, "labels": labels},
            "stringData": {"url": self.server.url, "username": "ann", "password": password},
        }
        self.hub.kubectl.apply([secret])


def run_connect(suite: Suite, report: Report) -> None:
    with suite.supervisor.scope(), ExitStack() as stack:
        previous = "connect: Argo CD and a private Git server run"
        lab = report.step_with_result(previous, partial(_start, suite, stack))
        if lab is None:
            return
        report.simulated.update(argo.SIMULATED)
        for name, action in (
            ("connect: missing credentials and a wrong URL are reported, and can be corrected", _check_url),
            ("connect: an empty repository, a missing branch and a missing path are reported", _check_push),
            ("connect: a revoked password fails at once, and a new one succeeds at once", _check_rotation),
            ("connect: an outage of the repo server or the controller is reported", _check_outages),
        ):
            report.step(name, partial(action, lab), needs=previous)
            previous = name


def _start(suite: Suite, stack: ExitStack) -> Lab:
    hub = suite.start_cluster("connect-hub")
    # Argo CD must not notice a change by polling.
    variables = {"ARGOCD_RECONCILIATION_TIMEOUT": "1h"}
    crds = load_argo_crds(suite)
    argocd = argo.start_argo(suite.supervisor, hub.kubectl, crds, name="connect-argo", variables=variables)

    ca = trustme.CA()
    ca.cert_pem.write_to_path(Path(argocd.environment["ARGOCD_TLS_DATA_PATH"], "127.0.0.1"))
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    ca.issue_cert("127.0.0.1").configure_cert(tls)
    directory = suite.supervisor.directory / "connect"
    server = stack.enter_context(serve_sources(directory, tls))
    server.credentials = "ann:first"

    git(directory, "init", "--quiet", "--bare", f"--initial-branch={BRANCH}", "fleet.git")
    git(directory, "clone", "--quiet", "fleet.git", "work")
    lab = Lab(supervisor=suite.supervisor, hub=hub, server=server, fleet=Repository(root=directory / "work"))
    options = ("--no-runtime", "--provider=none", f"--context={hub.name}")
    lab.novacron("init", *options, f"--repo-url={server.url}/typo.git")
    git(lab.fleet.root, "commit", "--quiet", "--allow-empty", "-m", "Start")
    git(lab.fleet.root, "tag", "empty")
    write(lab.fleet.root, {"fleet/manifests/staging/shop/a.yaml": MANIFEST})
    lab.commit()
    return lab


def _check_url(lab: Lab) -> None:
    lab.check_failure("no valid credentials")
    lab.store_password("first")
    lab.check_failure("Check argocd.repoURL in the fleet file. If it is correct")

    file = lab.fleet.root / "fleet/staging.yaml"
    file.write_text(file.read_text().replace("typo.git", "fleet.git"))
    lab.commit()
    refusal = lab.novacron("connect", code=2)
    lab.hub.kubectl.shell(refusal.splitlines()[-1])


def _check_push(lab: Lab) -> None:
    lab.check_failure("The repository is empty")
    lab.push("HEAD", "feature")
    lab.check_failure(f"no branch, tag or commit {BRANCH}")
    lab.push("empty")
    lab.check_failure(f"{BRANCH} has no directory argocd/")

    lab.push("HEAD")
    git(lab.fleet.root, "commit", "--quiet", "--allow-empty", "-m", "Not pushed")
    check_contains("does not contain your commit", lab.novacron("connect"))
    lab.push("HEAD")


def _check_rotation(lab: Lab) -> None:
    lab.server.credentials = "ann:second"
    lab.check_failure("no valid credentials")
    lab.store_password("second")
    check_equal("warning about the commit", False, "your commit" in lab.novacron("connect"))


def _check_outages(lab: Lab) -> None:
    with lab.supervisor.killed("argocd-repo-server"):
        lab.check_failure("repo server is unavailable")
    with lab.supervisor.paused(argo.CONTROLLER):
        lab.check_failure("argocd-application-controller", "--timeout=0")
    check_contains("Connected", lab.novacron("connect"))

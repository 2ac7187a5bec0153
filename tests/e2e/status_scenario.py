"""Follow rollouts of a real Argo CD with `novacron status` and with the documented notification."""

from __future__ import annotations

import json
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from subprocess import CompletedProcess
from typing import Final

import yaml

from charts_py.contract.accessors import mapping
from charts_py.resources.admission import forbid_unless, match_writes, validating_policy
from charts_py.resources.argocd.stuck_rollouts import FAILED_ATTEMPTS
from tests import worker
from tests.docs.doc_examples import examples
from tests.docs.guide_examples import example
from tests.e2e.history.clusters import load_argo_crds
from tests.e2e.region_scenario import Suite
from tests.harness import argo
from tests.harness.control_plane import ControlPlane
from tests.harness.git_repository import GitRepository
from tests.harness.json_server import JsonServer
from tests.harness.report import CheckError, Report, check_equal
from tests.harness.toolchain import BINARIES
from tests.harness.wait import wait_until
from tests.platform.bare.fleet import run_in
from tests.repository import Repository

SOAK: Final = "75s"
"""Long enough for the rollout to retry as often as a stuck region does before it is reported."""
TIMEOUT_SECONDS: Final = 300
FIRST: Final = "novacron-production-first-app-shop"
ROLLOUT: Final = "novacron-production-app-shop-rollout"


@dataclass(kw_only=True)
class Lab:
    """Two regions. The first one is in the hub's cluster."""

    hub: ControlPlane
    second: ControlPlane
    repository: GitRepository
    notifications: list[str]

    def novacron(self, *args: str, code: int = 0) -> CompletedProcess[str]:
        path = f"{BINARIES}{os.pathsep}{os.environ['PATH']}"
        fleet = Repository(root=self.repository.work)
        result = fleet.novacron(*args, KUBECONFIG=str(self.hub.kubeconfig), PATH=path)
        if result.returncode != code:
            raise CheckError(f"{args} exited with {result.returncode}:\n{result.stdout}{result.stderr}")
        return result

    def release(self, name: str, soak: str = "0s", overrides: dict[str, str] | None = None) -> str:
        """Push a commit whose only object is a ConfigMap with this name."""
        layers = {"app/shop": {"overrides": overrides or {}}}
        fleet = {
            "environment": "production",
            "runtime": False,
            "applications": "separate",
            "argocd": {"mode": "hub", "repoURL": self.repository.url, "soak": soak, "layers": layers},
            "regions": [{"name": "first", "cluster": "in-cluster"}, {"name": "second"}],
        }
        manifest = {
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": name, "namespace": "default"},
        }
        for path, content in {"production.yaml": fleet, "manifests/production/shop/a.yaml": manifest}.items():
            file = self.repository.work / "fleet" / path
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(yaml.safe_dump(content))
        self.novacron("synth")
        return self.repository.push(name)

    def connect(self) -> str:
        """Run the guide's commands, which also wait for the rollout, and return their output."""
        script = f"exec 2>&1\n{example('novacron connect --context $HUB')}"
        return run_in(self.repository.work, self.hub.kubectl, script, seconds=2 * TIMEOUT_SECONDS)

    def wait_for(self, name: str) -> None:
        self.novacron("status", "--wait", f"--timeout={TIMEOUT_SECONDS}")
        self.check_release(name)

    def check_release(self, name: str) -> None:
        for cluster in (self.second, self.hub):
            cluster.kubectl.get("configmap", name, "-n", "default")


def run_status(suite: Suite, report: Report) -> None:
    with suite.supervisor.scope(), ExitStack() as stack:
        previous = "status: Argo CD and its notifications controller run"
        lab = report.step_with_result(previous, partial(_start, suite, stack))
        if lab is None:
            return
        report.simulated.update(argo.SIMULATED)
        for name, action in (
            ("status: --wait outlasts a soak, which notifies nobody", _check_soak),
            ("status: a rejected release is shown, and reaches the webhook", _check_rejection),
            ("status: --wait succeeds after a fix", _check_fix),
            ("status: --wait names the regions that an override keeps a commit from", _check_override),
        ):
            report.step(name, partial(action, lab), needs=previous)
            previous = name


def _start(suite: Suite, stack: ExitStack) -> Lab:
    directory = suite.supervisor.directory / "status"
    directory.mkdir()
    lab = Lab(
        hub=suite.start_cluster("status-hub"),
        second=suite.start_cluster("status-second"),
        repository=GitRepository(directory),
        notifications=[],
    )
    argocd = argo.start_argo(suite.supervisor, lab.hub.kubectl, load_argo_crds(suite), name="status-argo")
    policy = validating_policy(
        "company",
        component="test",
        requests=match_writes("v1", "configmaps"),
        validations=[forbid_unless("object.metadata.name != 'rejected'", "not approved")],
        namespaces=["default"],
    )
    lab.hub.kubectl.apply([argo.cluster_secret("second", lab.second), *policy])
    lab.release("initial", SOAK)

    def receive(_path: str, body: bytes) -> dict[str, object]:
        lab.notifications.append(json.loads(body)["text"])
        return {}

    webhook = stack.enter_context(JsonServer(receive))
    (trigger,) = examples("docs/reference/argocd-files.md", "notification.yaml")
    (script,) = examples("docs/guides/rollout-status.md", "subscriptions")
    script = script.replace("https://chat.example.com", f"http://127.0.0.1:{webhook.port}")
    lab.hub.kubectl.shell(f"cd '{lab.repository.work}'\n{trigger}{script}")
    suite.supervisor.start(
        "argocd-notifications",
        [
            BINARIES / "argocd",
            f"--namespace={argo.NAMESPACE}",
            f"--metrics-port={worker.port()}",
            f"--argocd-repo-server={argocd.repo_server}",
            "--argocd-repo-server-plaintext",
        ],
        environment={**argocd.environment, "ARGOCD_BINARY_NAME": "argocd-notifications"},
    )
    return lab


def _check_soak(lab: Lab) -> None:
    with ThreadPoolExecutor() as pool:
        progress = pool.submit(lab.connect)
        # The rollout's next sync resets the count, so it must be read during the soak.
        wait_until("enough retries", lambda: _retries(lab) >= FAILED_ATTEMPTS, seconds=TIMEOUT_SECONDS)
    output = progress.result()
    lab.check_release("initial")
    _check_contains(output, f"waits for {FIRST} since", "it soaks until")
    check_equal("notifications", [], lab.notifications)


def _retries(lab: Lab) -> int:
    for application in lab.hub.request(argo.APPLICATIONS)["items"]:
        if application["metadata"]["name"] == ROLLOUT:
            return int(mapping(application, "status", "operationState").get("retryCount", 0))
    return 0


def _check_rejection(lab: Lab) -> None:
    running = lab.repository.head
    lab.release("rejected")
    wait_until("a notification", lambda: bool(lab.notifications), seconds=TIMEOUT_SECONDS)
    _check_contains(lab.notifications[0], FIRST)

    status = json.loads(lab.novacron("status", "--wait", "--timeout=1", "--json", code=1).stdout)
    (shop,) = (rollout for rollout in status["rollouts"] if rollout["layer"] == "app/shop")
    check_equal("commits", [running, running], [region["revision"] for region in shop["regions"]])
    _check_contains(lab.novacron("status").stdout, f"waits for {FIRST} since", "not approved")


def _check_fix(lab: Lab) -> None:
    lab.release("fixed")
    lab.wait_for("fixed")
    check_equal("number of notifications", 1, len(lab.notifications))


def _check_override(lab: Lab) -> None:
    running = lab.repository.head
    lab.release("held", overrides={"first": running})
    selection = ("--layer=app/shop", "--environment=production")
    output = lab.novacron("status", "--wait", f"--timeout={TIMEOUT_SECONDS}", *selection).stdout
    _check_contains(output, "old) is in effect. It holds second.", "did not reach", "second (held by first)")
    for cluster in (lab.hub, lab.second):
        cluster.kubectl.get("configmap", "fixed", "-n", "default")

    lab.release("held")
    lab.wait_for("held")


def _check_contains(output: str, *expected: str) -> None:
    if missing := [each for each in expected if each not in output]:
        raise CheckError(f"{missing} not found in:\n{output}")

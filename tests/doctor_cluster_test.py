"""`novacron doctor --cluster`, by the real kubectl, of a Kubernetes API that is made up."""

import json
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import pytest

from charts_py.contract.repository import TOOLS
from charts_py.resources.prerequisites.network_policy_probe import GUEST, HOST, NAMESPACE, OPTION
from charts_py.resources.prerequisites.prerequisites import CILIUM, VERSION
from tests.repository import ROOT, Repository

pytestmark = pytest.mark.long(seconds=10)
PATH = f"{ROOT / TOOLS}{os.pathsep}{os.environ['PATH']}"


MISSING = 404, "NotFound"
FORBIDDEN = 403, "Forbidden"
SILENT = 503, "ServiceUnavailable"


def failure(code: int, reason: str) -> tuple[int, dict[str, Any]]:
    status = {"kind": "Status", "apiVersion": "v1", "status": "Failure"}
    return code, {**status, "reason": reason, "code": code, "message": reason}


class Cluster(ThreadingHTTPServer):
    """It has everything, but for the paths that it `refuses`. Its pods run at once."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.refuses = {CILIUM: MISSING}
        self.made: dict[str, dict[str, Any]] = {}
        """What clients have made in it, by path."""
        self.seen: list[str] = []
        """The paths of all that they ever made."""
        self.enforces = True
        self.waiting: dict[str, str] | None = None
        """Why its pods don't run."""

    def make(self, path: str, made: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        own = f"{path}/{made['metadata']['name']}"
        if own in self.made:
            return failure(409, "AlreadyExists")
        self.made[own] = made
        self.seen.append(own)
        return 201, made

    def remove(self, path: str) -> tuple[int, dict[str, Any]]:
        """With all that is below it."""
        own = path[path.index("/namespaces/") :]
        self.made = {each: made for each, made in self.made.items() if own not in each}
        return 200, {"kind": "Status", "apiVersion": "v1", "status": "Success"}

    def pod(self, name: str) -> dict[str, Any]:
        """As the kubelet would describe it."""
        if self.waiting is not None:
            return {"status": {"containerStatuses": [{"state": {"waiting": self.waiting}}]}}
        parted = self.enforces and any("networkpolicies" in each for each in self.made)
        ready = name == HOST or not parted
        conditions = [{"type": "Ready", "status": str(ready)}]
        return {"status": {"podIP": "10.0.0.1", "conditions": conditions}}

    def answer(self, path: str) -> tuple[int, dict[str, Any]]:
        if (own := path.partition("?")[0]) in self.made:
            return 200, self.pod(own.rpartition("/")[2])
        if path.partition("?")[0] == VERSION:
            return 200, {"major": "1", "minor": "37", "gitVersion": "v1.37.0"}
        for refused, why in self.refuses.items():
            if refused in path:
                return failure(*why)
        ready = {"status": {"conditions": [{"type": "Ready", "status": "True"}]}}
        return 200, {"kind": "List", "apiVersion": "v1", "items": [ready]} if "?" in path else {"kind": "Any"}


class _Handler(BaseHTTPRequestHandler):
    server: Cluster

    def do_GET(self) -> None:
        self._say(*self.server.answer(self.path))

    def do_POST(self) -> None:
        given = b""
        # kubectl doesn't know how long its standard input is.
        while size := int(self.rfile.readline(), 16):
            given += self.rfile.read(size)
            self.rfile.readline()
        self.rfile.readline()
        self._say(*self.server.make(self.path.partition("?")[0], json.loads(given)))

    def do_DELETE(self) -> None:
        self._say(*self.server.remove(self.path.partition("?")[0]))

    def _say(self, code: int, body: dict[str, Any]) -> None:
        unknown_group = code == 404 and self.path.startswith("/apis/") and self.path.count("/") == 3
        data = b"404 page not found\n" if unknown_group else json.dumps(body).encode()
        self.send_response(code)
        self.send_header("Content-Type", "text/plain" if unknown_group else "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, format: str, *arguments: object) -> None:
        """Nobody reads it."""


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with Cluster() as server:
        Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def kubeconfig(tmp_path: Path, cluster: Cluster) -> Path:
    found = {
        "current-context": "lab",
        "contexts": [{"name": "lab", "context": {"cluster": "lab"}}],
        "clusters": [{"name": "lab", "cluster": {"server": f"http://127.0.0.1:{cluster.server_port}"}}],
    }
    path = tmp_path / "kubeconfig"
    path.write_text(json.dumps(found))
    return path


def doctor(kubeconfig: Path, *words: str, path: str = PATH) -> subprocess.CompletedProcess[str]:
    process = started(kubeconfig, *words, path=path)
    told, problems = process.communicate()
    return subprocess.CompletedProcess(process.args, process.returncode, told, problems)


def started(kubeconfig: Path, *words: str, path: str = PATH) -> subprocess.Popen[str]:
    """It runs in a folder that has the fleet and no tools of its own."""
    folder = kubeconfig.parent
    if not (folder / "fleet").exists():
        (folder / "fleet").symlink_to(ROOT / "fleet")
    user = {"KUBECONFIG": str(kubeconfig), "HOME": str(folder), "PATH": path}
    return Repository(root=folder).started("doctor", "--cluster", *words, **user)


def test_each_missing_thing_is_told_with_its_owner_and_what_to_do(cluster: Cluster, kubeconfig: Path) -> None:
    cluster.refuses |= {"/apis/velero.io": MISSING, "novacron-ca": MISSING, "/secrets/": FORBIDDEN}
    done = doctor(kubeconfig, "staging/us-east-1", "--json")
    assert done.returncode == 1, done.stderr
    found = {each["name"]: each for each in json.loads(done.stdout) if not each["ok"]}
    assert found.keys() == {
        "network policies",
        "Velero",
        "ClusterIssuer novacron-ca",
        "Secret istio-system/novacron-api-public-tls",
    }
    assert "--use-node-agent" in found["Velero"]["advice"]
    assert all(each["owner"] and each["advice"] for each in found.values())
    assert [name for name, each in found.items() if not each["known"]] == [
        "Secret istio-system/novacron-api-public-tls",
        "network policies",
    ]


def test_people_read_who_brings_what_is_missing(cluster: Cluster, kubeconfig: Path) -> None:
    cluster.refuses["/apis/velero.io"] = MISSING
    done = doctor(kubeconfig, "eu-west-1")
    (line,) = [each for each in done.stdout.splitlines() if "MISSING" in each]
    assert line.split()[:6] == ["MISSING", "Velero", "missing:", "/apis/velero.io/v1", "->", "you:"]


def test_an_api_whose_own_server_is_down_is_not_ready(cluster: Cluster, kubeconfig: Path) -> None:
    cluster.refuses["/apis/metrics.k8s.io"] = SILENT
    done = doctor(kubeconfig, "staging/us-east-1", "--json")
    (found,) = [each for each in json.loads(done.stdout) if each["known"] and not each["ok"]]
    assert (found["name"], found["found"].partition(":")[0]) == ("metrics-server", "not ready")


def test_a_cluster_that_does_not_answer_is_told_and_not_judged(cluster: Cluster, kubeconfig: Path) -> None:
    cluster.shutdown()
    cluster.server_close()
    done = doctor(kubeconfig, "eu-west-1")
    assert (done.returncode, done.stdout) == (2, "")
    assert "cannot query the cluster of context lab" in done.stderr


def test_without_a_kubeconfig_nobody_is_asked(tmp_path: Path) -> None:
    done = doctor(tmp_path / "nowhere", "eu-west-1", "--json")
    assert done.returncode == 2
    assert "KUBECONFIG" in json.loads(done.stdout)["error"]


def test_a_region_that_is_not_clear_is_asked_for(tmp_path: Path) -> None:
    for words in (), ("us-east-1",), ("nowhere",):
        done = doctor(tmp_path / "nowhere", *words)
        assert done.returncode == 2
        assert "production/us-east-1" in done.stderr


def test_a_machine_without_kubectl_is_told_how_to_get_it(kubeconfig: Path) -> None:
    done = doctor(kubeconfig, "eu-west-1", path="")
    assert done.returncode == 3
    assert "kubectl" in done.stderr


def tried(kubeconfig: Path) -> tuple[int, dict[str, Any]]:
    """The exit code, and what the report says of network policies."""
    done = doctor(kubeconfig, "eu-west-1", "--json", OPTION)
    found = {each["name"]: each for each in json.loads(done.stdout)}
    return done.returncode, found["network policies"]


def test_nothing_is_made_in_a_cluster_unless_somebody_asks_for_it(cluster: Cluster, kubeconfig: Path) -> None:
    done = doctor(kubeconfig, "eu-west-1")
    (line,) = [each for each in done.stdout.splitlines() if "network policies" in each]
    assert line.startswith("unknown network policies")
    assert "MISSING" not in done.stdout
    assert f"add {OPTION}" in line
    assert (done.returncode, cluster.seen) == (0, [])


def test_a_cluster_that_parts_pods_by_a_policy_enforces_them(cluster: Cluster, kubeconfig: Path) -> None:
    code, found = tried(kubeconfig)
    assert (code, found["ok"], found["found"]) == (0, True, "yes")
    assert [each.rpartition("/")[2] for each in cluster.seen] == [NAMESPACE, HOST, GUEST, HOST]
    assert not cluster.made


@pytest.mark.long(seconds=40)
def test_a_cluster_that_ignores_policies_is_not_fit(cluster: Cluster, kubeconfig: Path) -> None:
    cluster.enforces = False
    code, found = tried(kubeconfig)
    assert (code, found["ok"], found["known"]) == (1, False, True)
    assert "every pod in the cluster can reach every NovaCron port" in found["advice"]
    assert not cluster.made


def test_a_trial_that_cannot_be_held_says_why_and_judges_nothing(cluster: Cluster, kubeconfig: Path) -> None:
    cluster.made[f"/api/v1/namespaces/{NAMESPACE}"] = {}
    code, found = tried(kubeconfig)
    assert (code, found["known"]) == (0, False)
    assert f"kubectl delete namespace {NAMESPACE}" in found["advice"]
    assert cluster.made, "it belongs to another trial"


def test_a_trial_whose_image_is_not_there_ends_soon_and_says_so(cluster: Cluster, kubeconfig: Path) -> None:
    cluster.waiting = {"reason": "ImagePullBackOff", "message": "no such image"}
    code, found = tried(kubeconfig)
    assert (code, found["known"]) == (0, False)
    assert found["found"] == "not tested: pod host is not running: ImagePullBackOff: no such image"
    assert not cluster.made


def test_a_trial_that_is_interrupted_leaves_nothing_behind(cluster: Cluster, kubeconfig: Path) -> None:
    cluster.waiting = {"reason": "ContainerCreating"}
    running = started(kubeconfig, "eu-west-1", OPTION)
    while not any(each.endswith(HOST) for each in cluster.seen):
        assert running.poll() is None
        time.sleep(0.05)
    running.send_signal(signal.SIGINT)
    assert running.wait(20) == 130
    assert not cluster.made

"""`novacron doctor --cluster` with the real kubectl and a fake Kubernetes API server."""

import json
import os
import signal
import subprocess
import time
from base64 import b64encode
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import pytest

from charts_py.contract.names import VELERO_PASSWORD_KEY
from charts_py.contract.repository import TOOLS
from charts_py.doctor import backup_password
from charts_py.resources.prerequisites.network_policy_probe import CLIENT, NAMESPACE, OPTION, RESOLVER, SERVER
from charts_py.resources.prerequisites.prerequisites import CILIUM_PATH, REGIONS_PATH, VERSION_PATH
from tests.repository import ROOT, Repository

pytestmark = pytest.mark.long(seconds=10)
PATH = f"{ROOT / TOOLS}{os.pathsep}{os.environ['PATH']}"


MISSING = 404, "NotFound"
FORBIDDEN = 403, "Forbidden"
UNAVAILABLE = 503, "ServiceUnavailable"


def failure(code: int, reason: str) -> tuple[int, dict[str, Any]]:
    status = {"kind": "Status", "apiVersion": "v1", "status": "Failure"}
    return code, {**status, "reason": reason, "code": code, "message": reason}


class FakeCluster(ThreadingHTTPServer):
    """An API server that has every resource except the paths in `failures`. Its pods start immediately."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.failures = {CILIUM_PATH: MISSING}
        self.objects: dict[str, dict[str, Any]] = {}
        """The objects that clients have created and not deleted, by path."""
        self.created_paths: list[str] = []
        """The paths of all objects that clients have ever created."""
        self.region = "production/eu-west-1"
        self.enforces_policies = True
        self.policies_block_dns = False
        self.waiting: dict[str, str] | None = None
        """If set, the `waiting` state that keeps the pods from running."""

    def create(self, path: str, manifest: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        object_path = f"{path}/{manifest['metadata']['name']}"
        if object_path in self.objects:
            return failure(409, "AlreadyExists")
        self.objects[object_path] = manifest
        self.created_paths.append(object_path)
        return 201, manifest

    def delete(self, path: str) -> tuple[int, dict[str, Any]]:
        """Delete an object and everything under its path."""
        suffix = path[path.index("/namespaces/") :]
        self.objects = {each: manifest for each, manifest in self.objects.items() if suffix not in each}
        return 200, {"kind": "Status", "apiVersion": "v1", "status": "Success"}

    def pod(self, name: str) -> dict[str, Any]:
        """Return a pod with the status that the kubelet would report."""
        if self.waiting is not None:
            return {"status": {"containerStatuses": [{"state": {"waiting": self.waiting}}]}}
        isolated = self.enforces_policies and self._has_policy(SERVER)
        ready = name == SERVER or not isolated
        if name == RESOLVER and self.policies_block_dns and self._has_policy(RESOLVER):
            ready = False
        conditions = [{"type": "Ready", "status": str(ready)}]
        return {"status": {"podIP": "10.0.0.1", "conditions": conditions}}

    def _has_policy(self, name: str) -> bool:
        return any(each.endswith(f"networkpolicies/{name}") for each in self.objects)

    def read(self, path: str) -> tuple[int, dict[str, Any]]:
        if (object_path := path.partition("?")[0]) in self.objects:
            return 200, self.pod(object_path.rpartition("/")[2])
        if path.partition("?")[0] == VERSION_PATH:
            return 200, {"major": "1", "minor": "36", "gitVersion": "v1.36.0"}
        for fragment, error in self.failures.items():
            if fragment in path:
                return failure(*error)
        if object_path == backup_password.PATH:
            return 200, {"kind": "Secret", "data": {VELERO_PASSWORD_KEY: b64encode(b"our own").decode()}}
        ready = {"status": {"conditions": [{"type": "Ready", "status": "True"}]}}
        if "/namespaces/novacron/novacronregions" in path:
            environment, name = self.region.split("/")
            ready |= {"metadata": {"name": name}, "spec": {"cluster": environment}}
        is_list = "?" in path or path == REGIONS_PATH
        return 200, {"kind": "List", "apiVersion": "v1", "items": [ready]} if is_list else {"kind": "Any"}


class _Handler(BaseHTTPRequestHandler):
    server: FakeCluster

    def do_GET(self) -> None:
        self._respond(*self.server.read(self.path))

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self._respond(*self.server.create(self.path.partition("?")[0], json.loads(body)))

    def do_DELETE(self) -> None:
        self._respond(*self.server.delete(self.path.partition("?")[0]))

    def _respond(self, code: int, body: dict[str, Any]) -> None:
        unknown_group = code == 404 and self.path.startswith("/apis/") and self.path.count("/") == 3
        data = b"404 page not found\n" if unknown_group else json.dumps(body).encode()
        self.send_response(code)
        self.send_header("Content-Type", "text/plain" if unknown_group else "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, format: str, *arguments: object) -> None:
        """Suppress the request log."""


@pytest.fixture
def cluster() -> Iterator[FakeCluster]:
    with FakeCluster() as server:
        Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def kubeconfig(tmp_path: Path, cluster: FakeCluster) -> Path:
    config = {
        "current-context": "lab",
        "contexts": [{"name": "lab", "context": {"cluster": "lab"}}],
        "clusters": [{"name": "lab", "cluster": {"server": f"http://127.0.0.1:{cluster.server_port}"}}],
    }
    path = tmp_path / "kubeconfig"
    path.write_text(json.dumps(config))
    return path


def doctor(kubeconfig: Path, *argv: str, path: str = PATH) -> subprocess.CompletedProcess[str]:
    process = start_doctor(kubeconfig, *argv, path=path)
    stdout, stderr = process.communicate()
    return subprocess.CompletedProcess(process.args, process.returncode, stdout, stderr)


def start_doctor(kubeconfig: Path, *argv: str, path: str = PATH) -> subprocess.Popen[str]:
    """Start the command in a directory that has the fleet but no built tools."""
    directory = kubeconfig.parent
    if not (directory / "fleet").exists():
        (directory / "fleet").symlink_to(ROOT / "fleet")
    user = {"KUBECONFIG": str(kubeconfig), "HOME": str(directory), "PATH": path}
    return Repository(root=directory).start_novacron("doctor", "--cluster", *argv, **user)


def test_each_missing_prerequisite_is_reported_with_its_owner_and_advice(
    cluster: FakeCluster, kubeconfig: Path
) -> None:
    cluster.failures |= {"/apis/velero.io": MISSING, "novacron-ca": MISSING, "/secrets/": FORBIDDEN}
    cluster.region = "staging/us-east-1"
    result = doctor(kubeconfig, cluster.region, "--json")
    assert result.returncode == 1, result.stderr
    failed = {each["name"]: each for each in json.loads(result.stdout) if not each["ok"]}
    assert failed.keys() == {
        "generated manifests",
        "network policies",
        "Velero",
        "backup password",
        "ClusterIssuer novacron-ca",
        "Secret istio-system/novacron-api-public-tls",
    }
    assert "--use-node-agent" in failed["Velero"]["advice"]
    assert all(each["owner"] and each["advice"] for each in failed.values())
    assert [name for name, each in failed.items() if not each["known"]] == [
        "Secret istio-system/novacron-api-public-tls",
        "generated manifests",
        "backup password",
        "network policies",
    ]


def test_missing_backup_password_fails_the_command(cluster: FakeCluster, kubeconfig: Path) -> None:
    cluster.failures["/namespaces/velero/secrets/velero-repo-credentials"] = MISSING
    result = doctor(kubeconfig, "eu-west-1")
    (line,) = [each for each in result.stdout.splitlines() if "backup password" in each]
    assert "is missing" in line
    assert result.returncode == 1


def test_text_output_names_who_must_install_a_missing_prerequisite(
    cluster: FakeCluster, kubeconfig: Path
) -> None:
    cluster.failures["/apis/velero.io"] = MISSING
    result = doctor(kubeconfig, "eu-west-1")
    (line,) = [each for each in result.stdout.splitlines() if "MISSING" in each]
    assert line.split()[:6] == ["MISSING", "Velero", "missing:", "/apis/velero.io/v1", "->", "you:"]


def test_aggregated_api_whose_server_is_down_is_not_ready(cluster: FakeCluster, kubeconfig: Path) -> None:
    cluster.failures["/apis/metrics.k8s.io"] = UNAVAILABLE
    cluster.region = "staging/us-east-1"
    result = doctor(kubeconfig, cluster.region, "--json")
    (check,) = [each for each in json.loads(result.stdout) if each["known"] and not each["ok"]]
    assert (check["name"], check["found"].partition(":")[0]) == ("metrics-server", "not ready")


def test_unreachable_cluster_is_an_error_without_a_report(cluster: FakeCluster, kubeconfig: Path) -> None:
    cluster.shutdown()
    cluster.server_close()
    result = doctor(kubeconfig, "eu-west-1")
    assert (result.returncode, result.stdout) == (2, "")
    assert "cannot query the cluster of context lab" in result.stderr


def test_missing_kubeconfig_is_an_error(tmp_path: Path) -> None:
    result = doctor(tmp_path / "nowhere", "eu-west-1", "--json")
    assert result.returncode == 2
    assert "KUBECONFIG" in json.loads(result.stdout)["error"]


def test_missing_ambiguous_or_unknown_region_lists_the_choices(tmp_path: Path) -> None:
    for argv in (), ("us-east-1",), ("nowhere",):
        result = doctor(tmp_path / "nowhere", *argv)
        assert result.returncode == 2
        assert "production/us-east-1" in result.stderr


def test_missing_kubectl_is_reported_as_a_missing_tool(kubeconfig: Path) -> None:
    result = doctor(kubeconfig, "eu-west-1", path="")
    assert result.returncode == 3
    assert "kubectl" in result.stderr


def run_policy_probe(kubeconfig: Path) -> tuple[int, dict[str, Any]]:
    """Run the network policy probe, and return the exit code and the result of that check."""
    result = doctor(kubeconfig, "eu-west-1", "--json", OPTION)
    checks = {each["name"]: each for each in json.loads(result.stdout)}
    return result.returncode, checks["network policies"]


def test_doctor_creates_no_objects_without_the_probe_option(cluster: FakeCluster, kubeconfig: Path) -> None:
    result = doctor(kubeconfig, "eu-west-1")
    (line,) = [each for each in result.stdout.splitlines() if "network policies" in each]
    assert line.split()[:3] == ["unknown", "network", "policies"]
    assert "MISSING" not in result.stdout
    assert f"add {OPTION}" in line
    assert (result.returncode, cluster.created_paths) == (0, [])


def test_policy_probe_passes_and_cleans_up_when_policies_are_enforced(
    cluster: FakeCluster, kubeconfig: Path
) -> None:
    code, check = run_policy_probe(kubeconfig)
    assert (code, check["ok"], check["found"]) == (0, True, "yes")
    assert [each.rpartition("/")[2] for each in cluster.created_paths if "/pods/" in each] == [
        SERVER,
        CLIENT,
        RESOLVER,
    ]
    assert not cluster.objects


@pytest.mark.long(seconds=40)
def test_policy_probe_fails_when_the_cluster_ignores_policies(cluster: FakeCluster, kubeconfig: Path) -> None:
    cluster.enforces_policies = False
    code, check = run_policy_probe(kubeconfig)
    assert (code, check["ok"], check["known"]) == (1, False, True)
    assert "every pod in the cluster can reach every NovaCron port" in check["advice"]
    assert not cluster.objects


@pytest.mark.long(seconds=50)
def test_dns_probe_names_the_setting_if_only_the_policies_block_dns(cluster, kubeconfig):
    cluster.policies_block_dns = True
    result = doctor(kubeconfig, "eu-west-1", "--probe")
    (line,) = [each for each in result.stdout.splitlines() if "MISSING" in each]
    assert "`network: {dnsAnywhere: true}`" in line
    assert not cluster.objects


def test_policy_probe_is_inconclusive_if_its_namespace_already_exists(
    cluster: FakeCluster, kubeconfig: Path
) -> None:
    cluster.objects[f"/api/v1/namespaces/{NAMESPACE}"] = {}
    code, check = run_policy_probe(kubeconfig)
    assert (code, check["known"]) == (0, False)
    assert f"kubectl delete namespace {NAMESPACE} --timeout=5m" in check["advice"]
    assert cluster.objects, "the namespace belongs to another probe"


def test_policy_probe_stops_early_if_its_image_cannot_be_pulled(
    cluster: FakeCluster, kubeconfig: Path
) -> None:
    cluster.waiting = {"reason": "ImagePullBackOff", "message": "no such image"}
    code, check = run_policy_probe(kubeconfig)
    assert (code, check["known"]) == (0, False)
    assert check["found"] == "not tested: pod host is not running: ImagePullBackOff: no such image"
    assert not cluster.objects


def test_interrupted_policy_probe_deletes_its_objects(cluster: FakeCluster, kubeconfig: Path) -> None:
    cluster.waiting = {"reason": "ContainerCreating"}
    running = start_doctor(kubeconfig, "eu-west-1", OPTION)
    while not any(each.endswith(f"pods/{SERVER}") for each in cluster.created_paths):
        assert running.poll() is None
        time.sleep(0.05)
    running.send_signal(signal.SIGINT)
    assert running.wait(20) == 130
    assert not cluster.objects

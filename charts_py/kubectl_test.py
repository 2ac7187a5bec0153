"""The client with the real kubectl, against a real API server and against servers that misbehave."""

import json
import os
import socket
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import pytest

from charts_py.contract.program.user_error import UserError
from charts_py.kubectl import Kubectl, RequestFailedError
from charts_py.restore.cluster import Cluster
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.processes import Supervisor
from tests.harness.toolchain import BINARIES
from tests.repository import ROOT, write_program

pytestmark = pytest.mark.long(seconds=10)
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"


@pytest.fixture(scope="module")
def plane():
    if not (BINARIES / "kube-apiserver").is_file():
        pytest.skip("needs a control plane: make tools")
    with Supervisor() as supervisor:
        yield start_control_plane(supervisor, start_etcd(supervisor), "lab", controllers=False)


@pytest.fixture
def log_in(plane, tmp_path, monkeypatch):
    def write_kubeconfig(user=None, server=plane.server):
        cluster = {"server": server, "certificate-authority": str(plane.certificate)}
        config = {
            "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "me"}}],
            "clusters": [{"name": "lab", "cluster": cluster}],
            "users": [{"name": "me", "user": user or {"token": plane.token}}],
        }
        (tmp_path / "kubeconfig").write_text(json.dumps(config))
        monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
        return Cluster(ROOT, "lab", 30)

    return write_kubeconfig


def plugin(path, script):
    write_program(path, script)
    options = {"apiVersion": "client.authentication.k8s.io/v1", "interactiveMode": "Never"}
    return {"exec": {"command": str(path), **options}}


def test_object_is_created_patched_watched_and_deleted(log_in):
    kubectl, path = log_in(), f"{CONFIG_MAPS}/a"
    kubectl.create(CONFIG_MAPS, {"metadata": {"name": "a"}, "data": {"n": "0"}})
    with pytest.raises(RequestFailedError, match=r'\(AlreadyExists\): configmaps "a" already exists'):
        kubectl.create(CONFIG_MAPS, {"metadata": {"name": "a"}})

    first, *_ = (kubectl.patch(path, [{"op": "add", "path": "/data", "value": {"n": n}}]) for n in "123")
    assert [each["data"]["n"] for each in kubectl.updates_since(CONFIG_MAPS, "a", first)] == ["2", "3"]
    assert "kubectl-patch" in [each["manager"] for each in kubectl.get(path)["metadata"]["managedFields"]]

    kubectl.delete(path)
    assert kubectl.get(path) is None


def test_user_without_roles_is_denied_and_is_not_an_administrator(plane, log_in):
    assert log_in().is_administrator()
    kubectl = log_in({"token": plane.token, "as": "visitor"})
    assert kubectl.get(CONFIG_MAPS).reason == "permission denied"
    assert not kubectl.is_administrator()


def test_login_plugin_runs_once_for_all_requests(plane, log_in, tmp_path):
    credential = {"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential"}
    output = json.dumps({**credential, "status": {"token": plane.token}})
    kubectl = log_in(plugin(tmp_path / "login", f"echo >>\"$0.runs\"; echo '{output}'"))
    assert list(kubectl.get_many([f"{CONFIG_MAPS}/{name}" for name in "xyz"]).values()) == [None] * 3
    assert (tmp_path / "login.runs").read_text() == "\n"


def test_failed_login_names_the_cause(log_in, tmp_path):
    with pytest.raises(UserError, match=r"context lab: Unauthorized\. Run `kubectl --context lab version`"):
        log_in({"token": "expired"}).get(CONFIG_MAPS)
    with pytest.raises(
        UserError, match=r"context lab: getting credentials: .* failed with exit code 7\. Run"
    ):
        log_in(plugin(tmp_path / "login", "exit 7")).get(CONFIG_MAPS)
    with pytest.raises(UserError, match=r"^the kubeconfig has no context other\. Pass"):
        Kubectl(ROOT, "other").get(CONFIG_MAPS)


def test_disconnecting_ends_kubectl(log_in):
    kubectl = log_in()
    kubectl.connect()
    pid = kubectl._proxy._process.pid
    kubectl.disconnect()
    with pytest.raises(ProcessLookupError):
        os.kill(pid, 0)


def test_request_keeps_the_path_of_the_server_and_is_repeated_if_throttled(log_in):
    statuses = iter([200, 429, 200])

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(next(statuses))
            self.end_headers()
            self.wfile.write(json.dumps({"path": self.path}).encode())

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        response = log_in(server=f"http://127.0.0.1:{server.server_port}/k8s/clusters/c-1").get(CONFIG_MAPS)
        server.shutdown()
    assert response == {"path": f"/k8s/clusters/c-1{CONFIG_MAPS}"}


def test_read_from_a_silent_server_fails_after_the_request_timeout(log_in, monkeypatch):
    monkeypatch.setattr("charts_py.kubectl.REQUEST_TIMEOUT_SECONDS", 1)
    # The kernel accepts the connection, and nothing reads from it.
    with socket.create_server(("127.0.0.1", 0)) as server:
        kubectl = log_in(server=f"http://127.0.0.1:{server.getsockname()[1]}")
        with pytest.raises(UserError, match="context lab did not respond within 1 s"):
            kubectl.get(CONFIG_MAPS)

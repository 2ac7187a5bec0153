"""Tests `/health-check.sh` the way `kubectl exec` runs it."""

import os
import subprocess
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from charts_py.contract.processes.commands import HEALTH_VARIABLE
from images.build import ROLES
from tests.worker import port

SCRIPT = Path(__file__).with_name("health-check.sh")


@contextmanager
def fake_endpoint(status, text):
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(status)
            self.end_headers()
            self.wfile.write(text)

        def log_message(self, *_):
            pass

    server = HTTPServer(("127.0.0.1", port()), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        yield f"http://127.0.0.1:{server.server_port}/ready"
    finally:
        server.shutdown()
        server.server_close()


def run_health_check(url, **variables):
    environment = {"PATH": os.environ["PATH"], HEALTH_VARIABLE: url, **variables}
    return subprocess.run([SCRIPT], env=environment, capture_output=True, text=True, check=False)


def test_health_check_passes_on_status_200():
    with fake_endpoint(200, b'{"ready": true}') as url:
        result = run_health_check(url)
    assert (result.returncode, result.stderr) == (0, "")
    assert result.stdout == f'healthy: {url}\n{{"ready": true}}\n'


def test_health_check_prints_the_response_body_on_failure():
    with fake_endpoint(503, b"no quorum\n1 of 3 members answers") as url:
        result = run_health_check(url)
    assert (result.returncode, result.stdout) == (1, "")
    assert result.stderr == f"unhealthy: {url} answers with status 503:\nno quorum\n1 of 3 members answers\n"


def test_health_check_reports_that_nothing_listens():
    url = f"http://127.0.0.1:{port()}/ready"
    result = run_health_check(url)
    assert result.returncode == 1
    assert result.stderr.startswith(f"unhealthy: nothing listens at {url}")


def test_health_check_ignores_http_proxy():
    with fake_endpoint(200, b"ok") as url:
        assert run_health_check(url, http_proxy=f"http://127.0.0.1:{port()}").returncode == 0


@pytest.mark.parametrize("role", ROLES, ids=lambda role: role.image)
def test_each_image_checks_its_readiness_path_on_localhost(role):
    assert role.health_url.startswith("http://localhost:")
    assert role.health_url.endswith(("/ready", "/healthz"))

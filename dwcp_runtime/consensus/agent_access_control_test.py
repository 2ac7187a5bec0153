"""Test which clients may use which routes on the HTTP port of a member that has TLS."""

import http.client
import json
import ssl
import subprocess
from contextlib import contextmanager

import pytest
import trustme

from dwcp_runtime.consensus.conftest import LAB_METRICS_PORT, killing_agents_on_exit
from tests.fakes.certified_lab import CertifiedLab
from tests.fakes.consensus_api import routes
from tests.fakes.key_client import get, put

PUBLIC_ROUTES = {("GET", path) for path in ("/livez", "/ready", "/health", "/status")}


class PlainKeysLab(CertifiedLab):
    """Runs members that also serve clients without certificates."""

    def member_args(self, ordinal):
        return [*super().member_args(ordinal), "--plain-keys", "--allow-host", "member.example"]


@contextmanager
def started(lab):
    with killing_agents_on_exit(lab):
        authority = trustme.CA()
        lab.trust(authority)
        lab.issue(authority, 0)
        lab.start_cluster(0)
        yield lab


@pytest.fixture(scope="module")
def member(tools, tmp_path_factory):
    """Start a single-member cluster that all tests in this module share."""
    with started(CertifiedLab(tools, tmp_path_factory.mktemp("lab"))) as lab:
        yield lab


def plain_request(lab, method, path, body=b"", host="x", port=9090):
    """Send a request without TLS and return the response status and body."""
    connection = http.client.HTTPConnection(f"{lab.net}.1", port, timeout=10)
    connection.request(method, path, body, {"Host": host})
    response = connection.getresponse()
    result = response.status, response.read()
    connection.close()
    return result


def test_client_without_certificate_can_only_read_health_and_status(member):
    put(member, 0, "a", b"1")
    assert {plain_request(member, method, path)[0] for method, path in PUBLIC_ROUTES} == {200}
    for method, path in routes() - PUBLIC_ROUTES:
        status, body = plain_request(member, method, path.format(key="a", lease="a"))
        assert status == 403, (method, path)
        assert "https://" in json.loads(body)["allowed"]
    assert plain_request(member, "GET", "/v2")[0] == 404
    assert get(member, 0, "a") == b"1"


def test_tls_port_accepts_only_certificates_from_the_cluster_ca(member, tmp_path):
    put(member, 0, "a", b"1")
    base, trusted_context = member.client_endpoint(0)
    host = base.removeprefix("https://")
    untrusted = trustme.CA().issue_cert("somebody.example")
    for certificate in (None, untrusted):
        context = ssl.create_default_context(cafile=str(member.directory(0) / "ca.crt"))
        if certificate is not None:
            certificate.configure_cert(context)
        connection = http.client.HTTPSConnection(host, timeout=10, context=context)
        with pytest.raises(OSError):
            connection.request("GET", "/v1/keys/a")
            connection.getresponse()
    connection = http.client.HTTPSConnection(host, timeout=10, context=trusted_context)
    for _ in range(2):
        connection.request("GET", "/v1/keys/a")
        assert connection.getresponse().read() == b"1"
    # After its first request to another route, a connection is served by a different code path.
    connection.request("GET", "/v1/members")
    assert json.loads(connection.getresponse().read())["wanted_voters"] is None


def test_curl_can_use_http_and_https_on_the_same_port(member):
    base, tls_dir = f"{member.net}.1:9090", member.directory(0)
    files = ("--cacert", tls_dir / "ca.crt", "--cert", tls_dir / "tls.crt", "--key", tls_dir / "tls.key")
    for args in (
        ("-v", f"http://{base}/health"),
        (*files, "-X", "PUT", "--data-binary", "x" * 100_000, f"https://{base}/v1/keys/a"),
        (*files, f"https://{base}/v1/keys/a"),
    ):
        result = subprocess.run(["curl", "-sSf", *args], capture_output=True, timeout=20, check=False)
        assert result.returncode == 0, result.stderr
    assert result.stdout == b"x" * 100_000


@pytest.mark.slow
@pytest.mark.parametrize("port", [9090, LAB_METRICS_PORT])
def test_dns_rebinding_is_blocked_by_host_header_check(member, port):
    path = "/status" if port == 9090 else "/metrics"
    status, body = plain_request(member, "GET", path, host=f"evil.example:{port}", port=port)
    assert (status, json.loads(body)["error"]) == (
        421,
        "Host 'evil.example' is not an allowed name for this server",
    )
    assert "--allow-host" in json.loads(body)["allowed"]
    for host in (
        f"{member.net}.1",
        "localhost:9090",
        "novacron-consensus-0.novacron-consensus-headless:9090",
    ):
        assert plain_request(member, "GET", path, host=host, port=port)[0] == 200


@pytest.mark.slow
def test_cli_presents_a_client_certificate_when_the_agent_requires_one(member):
    agent, tls_dir = f"http://{member.net}.1:9090", str(member.directory(0))
    assert member.run("status", "--agent", agent).returncode == 0
    for url in (agent, agent.replace("http", "https")):
        result = member.run("snapshot", "--agent", url, "--tls", tls_dir)
        assert result.returncode == 0, result.stderr
    refused = member.run("snapshot", "--agent", agent, "--tls", str(member.root / "none"))
    assert refused.returncode == 4
    assert "requires a client certificate" in refused.stderr


@pytest.mark.slow
def test_plain_keys_and_allow_host_admit_clients_with_and_without_certificates(tools, tmp_path):
    with started(PlainKeysLab(tools, tmp_path)) as member:
        assert plain_request(member, "PUT", "/v1/keys/a", b"1")[0] == 200
        assert get(member, 0, "a") == b"1"
        assert plain_request(member, "GET", "/v1/members")[0] == 200
        assert plain_request(member, "GET", "/v1/keys/a", host="member.example")[1] == b"1"
        assert plain_request(member, "GET", "/v1/keys/a", host="evil.example")[0] == 421

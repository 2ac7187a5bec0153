"""What a member with certificates answers to whom, on the port that everybody knows."""

import http.client
import json
import ssl
import subprocess
from contextlib import contextmanager

import pytest
import trustme

from dwcp_runtime.consensus.conftest import LAB_METRICS_PORT, ended_afterwards
from tests.fakes.certified_lab import CertifiedLab
from tests.fakes.consensus_api import routes
from tests.fakes.key_client import get, put

OPEN = {("GET", path) for path in ("/livez", "/ready", "/health", "/status")}


class Open(CertifiedLab):
    """Members for programs that know no certificates."""

    def words(self, ordinal):
        return [*super().words(ordinal), "--plain-keys", "--allow-host", "member.example"]


@contextmanager
def started(lab):
    with ended_afterwards(lab):
        authority = trustme.CA()
        lab.trust(authority)
        lab.issue(authority, 0)
        lab.start_group(0)
        yield lab


@pytest.fixture(scope="module")
def member(tools, tmp_path_factory):
    """A group of one, for all tests here."""
    with started(CertifiedLab(tools, tmp_path_factory.mktemp("lab"))) as lab:
        yield lab


def ask(lab, method, path, body=b"", host="x", port=9090):
    """In plain HTTP."""
    line = http.client.HTTPConnection(f"{lab.net}.1", port, timeout=10)
    line.request(method, path, body, {"Host": host})
    answer = line.getresponse()
    found = answer.status, answer.read()
    line.close()
    return found


def test_without_a_certificate_one_sees_how_the_group_is_and_nothing_else(member):
    put(member, 0, "a", b"1")
    assert {ask(member, method, path)[0] for method, path in OPEN} == {200}
    for method, path in routes() - OPEN:
        status, said = ask(member, method, path.format(key="a", lease="a"))
        assert status == 403, (method, path)
        assert "https://" in json.loads(said)["allowed"]
    assert ask(member, "GET", "/v2")[0] == 404
    assert get(member, 0, "a") == b"1"


def test_only_certificates_of_the_own_authority_open_the_port(member, tmp_path):
    put(member, 0, "a", b"1")
    base, known = member.keys(0)
    host = base.removeprefix("https://")
    stranger = trustme.CA().issue_cert("somebody.example")
    for certificate in (None, stranger):
        context = ssl.create_default_context(cafile=str(member.folder(0) / "ca.crt"))
        if certificate is not None:
            certificate.configure_cert(context)
        line = http.client.HTTPSConnection(host, timeout=10, context=context)
        with pytest.raises(OSError):
            line.request("GET", "/v1/keys/a")
            line.getresponse()
    line = http.client.HTTPSConnection(host, timeout=10, context=known)
    for _ in range(2):
        line.request("GET", "/v1/keys/a")
        assert line.getresponse().read() == b"1"
    # From its first other request on, a connection is served otherwise.
    line.request("GET", "/v1/members")
    assert json.loads(line.getresponse().read())["wanted_voters"] is None


def test_curl_uses_the_port_in_both_ways(member):
    base, folder = f"{member.net}.1:9090", member.folder(0)
    files = ("--cacert", folder / "ca.crt", "--cert", folder / "tls.crt", "--key", folder / "tls.key")
    for words in (
        ("-v", f"http://{base}/health"),
        (*files, "-X", "PUT", "--data-binary", "x" * 100_000, f"https://{base}/v1/keys/a"),
        (*files, f"https://{base}/v1/keys/a"),
    ):
        done = subprocess.run(["curl", "-sSf", *words], capture_output=True, timeout=20, check=False)
        assert done.returncode == 0, done.stderr
    assert done.stdout == b"x" * 100_000


@pytest.mark.slow
@pytest.mark.parametrize("port", [9090, LAB_METRICS_PORT])
def test_a_web_page_that_lets_its_name_lead_here_reads_nothing(member, port):
    path = "/status" if port == 9090 else "/metrics"
    status, said = ask(member, "GET", path, host=f"evil.example:{port}", port=port)
    assert (status, json.loads(said)["error"]) == (
        421,
        "Host 'evil.example' is not an allowed name for this server",
    )
    assert "--allow-host" in json.loads(said)["allowed"]
    for host in (
        f"{member.net}.1",
        "localhost:9090",
        "novacron-consensus-0.novacron-consensus-headless:9090",
    ):
        assert ask(member, "GET", path, host=host, port=port)[0] == 200


@pytest.mark.slow
def test_the_command_shows_a_certificate_where_the_agent_wants_one(member):
    agent, folder = f"http://{member.net}.1:9090", str(member.folder(0))
    assert member.run("status", "--agent", agent).returncode == 0
    for url in (agent, agent.replace("http", "https")):
        done = member.run("snapshot", "--agent", url, "--tls", folder)
        assert done.returncode == 0, done.stderr
    refused = member.run("snapshot", "--agent", agent, "--tls", str(member.root / "none"))
    assert refused.returncode == 4
    assert "requires a client certificate" in refused.stderr


@pytest.mark.slow
def test_with_the_options_older_programs_go_on_and_so_do_those_with_a_certificate(tools, tmp_path):
    with started(Open(tools, tmp_path)) as member:
        assert ask(member, "PUT", "/v1/keys/a", b"1")[0] == 200
        assert get(member, 0, "a") == b"1"
        assert ask(member, "GET", "/v1/members")[0] == 200
        assert ask(member, "GET", "/v1/keys/a", host="member.example")[1] == b"1"
        assert ask(member, "GET", "/v1/keys/a", host="evil.example")[0] == 421

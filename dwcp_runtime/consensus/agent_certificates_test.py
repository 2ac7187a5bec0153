"""Test mutual TLS and certificate rotation with agent processes and a real etcd."""

import asyncio
import socket
import ssl
import time
import urllib.error
import urllib.request
from datetime import UTC, datetime, timedelta
from functools import partial
from itertools import pairwise

import pytest
import trustme

from charts_py.contract.access.certificates import Identity
from charts_py.contract.processes import commands
from dwcp_runtime.consensus_client import ConsensusClient, DeletePrefix, Put, RefusedError
from dwcp_runtime.process import tls_context
from tests.fakes.certified_lab import CertifiedLab, write_atomically
from tests.fakes.key_client import get, put

CLIENT, PEER = 2379, 2380


@pytest.fixture
def lab_kind():
    return CertifiedLab


@pytest.fixture
def ca():
    return trustme.CA()


@pytest.fixture
def cluster(lab, ca):
    """Start a three-member cluster."""
    lab.trust(ca)
    lab.issue(ca, 0, 1, 2)
    lab.start_cluster(0, 1, 2)
    return lab


def is_rejected(host: str, port: int, context: ssl.SSLContext | None) -> bool:
    """Return whether etcd refuses to respond to a request."""
    with socket.create_connection((host, port), timeout=5) as connection:
        try:
            stream = connection if context is None else context.wrap_socket(connection, server_hostname=host)
            stream.sendall(f"GET /version HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n".encode())
            response = stream.recv(4096)
        except (ssl.SSLError, ConnectionError):
            return True
        return b"etcdserver" not in response


@pytest.mark.slow
def test_only_member_certificates_are_accepted_and_renewal_needs_no_restart(lab, ca):
    lab.trust(ca)
    lab.issue(ca, 0, 1)
    lab.start(0, 1)
    lab.wait(1, lambda status: status.get("role") == "learner")
    put(lab, 0, "a", b"1")
    host, third = (f"{lab.net}.{number}" for number in (1, 3))
    certificates = {
        "a member": ca.issue_cert(third),
        "another program": ca.issue_cert("somebody.example", "localhost"),
        "of another authority": trustme.CA().issue_cert(third),
    }
    for port in (CLIENT, PEER):
        anonymous = ssl.create_default_context()
        ca.configure_trust(anonymous)
        assert is_rejected(host, port, None)
        assert is_rejected(host, port, anonymous)
        for name, certificate in certificates.items():
            context = ssl.create_default_context()
            ca.configure_trust(context)
            certificate.configure_cert(context)
            assert is_rejected(host, port, context) == (name != "a member"), name

    old_serials = [lab.serial(0, port) for port in (CLIENT, PEER)]
    pids = [lab.etcd_pid(ordinal) for ordinal in (0, 1)]
    lab.issue(ca, 0, 1)
    assert not set(old_serials) & {lab.serial(0, port) for port in (CLIENT, PEER)}
    put(lab, 0, "a", b"2")
    assert get(lab, 0, "a") == b"2"
    assert [lab.etcd_pid(ordinal) for ordinal in (0, 1)] == pids


@pytest.mark.long(seconds=20)
def test_certificates_without_the_region_name_are_rejected_once_all_members_have_it(lab, ca, monkeypatch):
    monkeypatch.setenv(commands.ENVIRONMENT_VARIABLE, "test")
    monkeypatch.setenv(commands.REGION_VARIABLE, "here")
    lab.trust(ca)
    lab.issue(ca, 0, 1, 2)
    lab.start_cluster(0, 1, 2)
    local_name, remote_name = (Identity("test", region, "consensus").name for region in ("here", "there"))
    other = ssl.create_default_context()
    ca.configure_trust(other)
    ca.issue_cert(f"{lab.net}.1", remote_name).configure_cert(other)
    assert not is_rejected(f"{lab.net}.1", CLIENT, other)
    lab.issue(ca, 0, 1, 2, extra_names=[local_name], not_before=datetime.now(UTC) - timedelta(hours=1))
    put(lab, 0, "a", b"1", retry_on=(503, 504))
    for ordinal in range(3):
        host = f"{lab.net}.{ordinal + 1}"
        lab.wait(ordinal, partial(rejects_after_restart, host, other))
        assert is_rejected(host, PEER, other)
    lab.wait_for_voters(0, 0, 1, 2)
    assert get(lab, 1, "a") == b"1"
    assert not any(lab.status(ordinal)["restart_due"] for ordinal in range(3))


def rejects_after_restart(host, context, status):
    """Return whether the client port rejects the certificate. Return False while the port is down."""
    if status.get("restart_due", True):
        return False  # An etcd that is stopping resets the connection, which looks like a rejection.
    try:
        return is_rejected(host, CLIENT, context)
    except ConnectionRefusedError:
        return False


@pytest.mark.slow
def test_single_member_restarts_when_its_certificate_changes_name(lab, ca):
    lab.trust(ca)
    pids = []
    for name in ("one.example", "another.example"):
        certificate = ca.issue_cert(name)
        write_atomically(lab.directory(0) / "tls.key", certificate.private_key_pem.bytes())
        write_atomically(lab.directory(0) / "tls.crt", certificate.cert_chain_pems[0].bytes())
        if not pids:
            lab.start(0)
            lab.wait_for_voters(0, 0)
        else:
            lab.wait(0, lambda _: restarted(lab, 0, pids))
            lab.wait_for_voters(0, 0)
        pids.append(lab.etcd_pid(0))


@pytest.mark.long(seconds=10)
async def test_open_watch_does_not_prolong_a_restart_of_etcd(lab, ca):
    lab.trust(ca)
    lab.issue(ca, 0)
    lab.start(0)
    lab.wait_for_voters(0, 0)
    pids = [lab.etcd_pid(0)]
    async with ConsensusClient([lab.client_endpoint(0)[0]], tls=lab.directory(0)) as client:
        watch = client.watch("a", after=await client.put("a", b"0") - 1)
        await anext(watch)
        lab.trust(ca, trustme.CA())
        answered_at = [time.monotonic()]
        has_restarted = False
        while not has_restarted:
            has_restarted = restarted(lab, 0, pids)
            await client.get("a")
            answered_at.append(time.monotonic())
            await asyncio.sleep(0.1)
        revision = await client.put("a", b"1")
        assert (await anext(watch)).revision == revision
    # etcd waits seven seconds for an open stream.
    assert max(later - earlier for earlier, later in pairwise(answered_at)) < 6


@pytest.mark.long(seconds=15)
def test_ca_rotation_keeps_the_cluster_available(cluster, ca):
    new_ca = trustme.CA()
    pids = [cluster.etcd_pid(ordinal) for ordinal in range(3)]
    for step, trusted in enumerate([(ca, new_ca), (new_ca,)]):
        if step:
            cluster.issue(new_ca, 0, 1, 2)
        digest = cluster.trust(*trusted)
        deadline = time.monotonic() + 120
        number = 0
        while [cluster.status(ordinal).get("ca_digest") for ordinal in range(3)] != [digest] * 3:
            assert time.monotonic() < deadline
            # 504 means that this member's etcd restarted during the write, which is safe to retry.
            put(cluster, number % 3, "a", b"%d" % number, retry_on=(503, 504))
            number += 1
            time.sleep(0.1)
        assert number
    cluster.wait_for_voters(0, 0, 1, 2)
    assert get(cluster, 2, "a") == b"%d" % (number - 1)
    assert not set(pids) & {cluster.etcd_pid(ordinal) for ordinal in range(3)}
    with pytest.raises(ssl.SSLError):
        old = ssl.create_default_context()
        ca.configure_trust(old)
        with socket.create_connection((f"{cluster.net}.1", CLIENT), timeout=5) as line:
            old.wrap_socket(line, server_hostname=f"{cluster.net}.1")
    assert urllib.request.urlopen(f"{cluster.agent_url(0)}/ready", timeout=5).status == 200


@pytest.mark.long(seconds=20)
def test_cluster_recovers_when_ca_and_certificates_are_replaced_together(cluster):
    put(cluster, 0, "a", b"1")
    pids, new_ca = {cluster.etcd_pid(ordinal) for ordinal in range(3)}, trustme.CA()
    cluster.trust(new_ca)
    cluster.issue(new_ca, 0, 1, 2)
    for ordinal in range(3):
        cluster.wait(ordinal, lambda _, ordinal=ordinal: restarted(cluster, ordinal, pids))
    cluster.wait_for_voters(0, 0, 1, 2)
    put(cluster, 1, "a", b"2")
    assert get(cluster, 2, "a") == b"2"


def restarted(cluster, ordinal, pids):
    try:
        return cluster.etcd_pid(ordinal) not in pids
    except FileNotFoundError:
        return False


@pytest.mark.slow
def test_expired_certificate_is_reported_and_member_starts_after_renewal(lab, ca):
    expires_at = datetime.now(UTC).replace(microsecond=0) - timedelta(days=1)
    lab.trust(ca)
    lab.issue(ca, 0, not_before=expires_at - timedelta(days=90), not_after=expires_at)
    lab.start(0)
    status = lab.wait(0, lambda status: len(status.get("waiting_for", ())) > 1)
    assert status["certificate_end"] == expires_at.strftime("%Y-%m-%dT%H:%M:%SZ")
    assert status["waiting_for"][0].endswith("certificate has expired")
    lab.issue(ca, 0)
    lab.wait_for_voters(0, 0)


def write_client_certificate(ca, name, directory):
    issued = ca.issue_cert(name)
    (directory / "ca.crt").write_bytes(ca.cert_pem.bytes())
    (directory / "tls.key").write_bytes(issued.private_key_pem.bytes())
    (directory / "tls.crt").write_bytes(issued.cert_chain_pems[0].bytes())


@pytest.mark.slow
async def test_certificate_without_a_right_can_use_no_key_by_default(lab, ca, tmp_path):
    lab.trust(ca)
    lab.issue(ca, 0)
    lab.start_cluster(0)
    write_client_certificate(ca, "shop.example", tmp_path)
    put(lab, 0, "api/job", b"1")
    async with ConsensusClient([lab.client_endpoint(0)[0]], tls=tmp_path) as client:
        for forbidden_call in (
            client.get("api/job"),
            client.list(""),
            client.commit([DeletePrefix("api/")]),
            client.lease(60),
            anext(client.watch("", after=1)),
        ):
            with pytest.raises(RefusedError, match=r"add \{name: shop.example, prefix: "):
                await forbidden_call
    assert get(lab, 0, "api/job") == b"1"


@pytest.mark.slow
async def test_key_permissions_restrict_client_certificates_but_not_members(lab, ca, tmp_path):
    lab.trust(ca)
    lab.issue(ca, 0)
    default_args = lab.member_args
    lab.member_args = lambda ordinal: [
        *default_args(ordinal),
        "--right",
        "api:write:api/",
        "--right",
        "api:read:vm/",
    ]
    lab.start_cluster(0)
    write_client_certificate(ca, "api", tmp_path)
    put(lab, 0, "vm/42", b"1")
    members = [lab.client_endpoint(0)[0]]
    async with ConsensusClient(members, tls=tmp_path) as client:
        async with await client.lease(60) as lease:
            await lease.take("api/leader", b"1")
            assert list((await client.list("api/")).entries) == ["api/leader"]
        assert (await client.get("vm/42")).value == b"1"
        for forbidden_call in (
            client.put("vm/42", b"2"),
            client.list(""),
            client.commit([Put("api/a", b""), DeletePrefix("v")]),
            client.get("other"),
            anext(client.watch("", after=1)),
        ):
            with pytest.raises(
                RefusedError, match=r"this certificate is not permitted to .*write api/, read vm/"
            ):
                await forbidden_call
    context = tls_context.load(tmp_path).client
    request = urllib.request.Request(f"{members[0]}/v1/members", data=b'{"voters": 1}')
    with pytest.raises(urllib.error.HTTPError, match="403"):
        urllib.request.urlopen(request, timeout=10, context=context)

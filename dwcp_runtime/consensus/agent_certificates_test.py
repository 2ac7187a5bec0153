"""Agents as processes, with real etcd, between which nobody is trusted without a certificate."""

import socket
import ssl
import time
import urllib.error
import urllib.request
from datetime import UTC, datetime, timedelta

import pytest
import trustme

from charts_py.contract.access.certificates import Holder
from charts_py.contract.processes import commands
from dwcp_runtime.consensus_client import ConsensusClient, DeletePrefix, Put, RefusedError
from dwcp_runtime.process import tls_context
from tests.fakes.certified_lab import CertifiedLab, write
from tests.fakes.key_client import get, put

CLIENT, PEER = 2379, 2380


@pytest.fixture
def lab_kind():
    return CertifiedLab


@pytest.fixture
def authority():
    return trustme.CA()


@pytest.fixture
def group(lab, authority):
    """Three members."""
    lab.trust(authority)
    lab.issue(authority, 0, 1, 2)
    lab.start_group(0, 1, 2)
    return lab


def refused(host: str, port: int, context: ssl.SSLContext | None) -> bool:
    """Whether a request gets no answer."""
    with socket.create_connection((host, port), timeout=5) as line:
        try:
            talk = line if context is None else context.wrap_socket(line, server_hostname=host)
            talk.sendall(f"GET /version HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n".encode())
            answer = talk.recv(4096)
        except (ssl.SSLError, ConnectionError):
            return True
        return b"etcdserver" not in answer


@pytest.mark.slow
def test_only_members_certificates_are_let_in_and_renewed_ones_are_shown_without_a_restart(lab, authority):
    lab.trust(authority)
    lab.issue(authority, 0, 1)
    lab.start(0, 1)
    lab.wait(1, lambda status: status.get("role") == "learner")
    put(lab, 0, "a", b"1")
    host, third = (f"{lab.net}.{number}" for number in (1, 3))
    made = {
        "a member": authority.issue_cert(third),
        "another program": authority.issue_cert("somebody.example", "localhost"),
        "of another authority": trustme.CA().issue_cert(third),
    }
    for port in (CLIENT, PEER):
        anonymous = ssl.create_default_context()
        authority.configure_trust(anonymous)
        assert refused(host, port, None)
        assert refused(host, port, anonymous)
        for name, certificate in made.items():
            context = ssl.create_default_context()
            authority.configure_trust(context)
            certificate.configure_cert(context)
            assert refused(host, port, context) == (name != "a member"), name

    shown = [lab.serial(0, port) for port in (CLIENT, PEER)]
    pids = [lab.etcd_pid(ordinal) for ordinal in (0, 1)]
    lab.issue(authority, 0, 1)
    assert not set(shown) & {lab.serial(0, port) for port in (CLIENT, PEER)}
    put(lab, 0, "a", b"2")
    assert get(lab, 0, "a") == b"2"
    assert [lab.etcd_pid(ordinal) for ordinal in (0, 1)] == pids


@pytest.mark.long(seconds=20)
def test_members_whose_certificates_get_their_regions_name_soon_let_in_nobody_without_it(
    lab, authority, monkeypatch
):
    monkeypatch.setenv(commands.ENVIRONMENT_VARIABLE, "test")
    monkeypatch.setenv(commands.REGION_VARIABLE, "here")
    lab.trust(authority)
    lab.issue(authority, 0, 1, 2)
    lab.start_group(0, 1, 2)
    here, there = (Holder("test", region, "consensus").name for region in ("here", "there"))
    other = ssl.create_default_context()
    authority.configure_trust(other)
    authority.issue_cert(f"{lab.net}.1", there).configure_cert(other)
    assert not refused(f"{lab.net}.1", CLIENT, other)
    lab.issue(authority, 0, 1, 2, more=[here], not_before=datetime.now(UTC) - timedelta(hours=1))
    put(lab, 0, "a", b"1", again=(503, 504))
    for ordinal in range(3):
        host = f"{lab.net}.{ordinal + 1}"
        lab.wait(ordinal, lambda _, host=host: closed(host, other))
        assert refused(host, PEER, other)
    lab.voters(0, 0, 1, 2)
    assert get(lab, 1, "a") == b"1"
    assert not any(lab.status(ordinal)["restart_due"] for ordinal in range(3))


def closed(host, context):
    """Whether a port that may be away for a moment refuses the certificate."""
    try:
        return refused(host, CLIENT, context)
    except ConnectionRefusedError:
        return False


@pytest.mark.slow
def test_a_member_alone_goes_on_with_a_certificate_for_another_name(lab, authority):
    lab.trust(authority)
    pids = []
    for name in ("one.example", "another.example"):
        made = authority.issue_cert(name)
        write(lab.folder(0) / "tls.key", made.private_key_pem.bytes())
        write(lab.folder(0) / "tls.crt", made.cert_chain_pems[0].bytes())
        if not pids:
            lab.start(0)
            lab.voters(0, 0)
        else:
            lab.wait(0, lambda _: restarted(lab, 0, pids))
            lab.voters(0, 0)
        pids.append(lab.etcd_pid(0))


@pytest.mark.long(seconds=15)
def test_an_authority_is_replaced_while_the_group_serves(group, authority):
    new = trustme.CA()
    pids = [group.etcd_pid(ordinal) for ordinal in range(3)]
    for step, trusted in enumerate([(authority, new), (new,)]):
        if step:
            group.issue(new, 0, 1, 2)
        digest = group.trust(*trusted)
        end = time.monotonic() + 120
        number = 0
        while [group.status(ordinal).get("ca_digest") for ordinal in range(3)] != [digest] * 3:
            assert time.monotonic() < end
            # 504: this member's etcd was restarted under the write, which may be repeated as it is.
            put(group, number % 3, "a", b"%d" % number, again=(503, 504))
            number += 1
            time.sleep(0.1)
        assert number
    group.voters(0, 0, 1, 2)
    assert get(group, 2, "a") == b"%d" % (number - 1)
    assert not set(pids) & {group.etcd_pid(ordinal) for ordinal in range(3)}
    with pytest.raises(ssl.SSLError):
        old = ssl.create_default_context()
        authority.configure_trust(old)
        with socket.create_connection((f"{group.net}.1", CLIENT), timeout=5) as line:
            old.wrap_socket(line, server_hostname=f"{group.net}.1")
    assert urllib.request.urlopen(f"{group.agent(0)}/ready", timeout=5).status == 200


@pytest.mark.long(seconds=20)
def test_an_authority_that_arrives_at_once_with_its_certificates_stops_nobody_for_long(group):
    put(group, 0, "a", b"1")
    pids, new = {group.etcd_pid(ordinal) for ordinal in range(3)}, trustme.CA()
    group.trust(new)
    group.issue(new, 0, 1, 2)
    for ordinal in range(3):
        group.wait(ordinal, lambda _, ordinal=ordinal: restarted(group, ordinal, pids))
    group.voters(0, 0, 1, 2)
    put(group, 1, "a", b"2")
    assert get(group, 2, "a") == b"2"


def restarted(group, ordinal, pids):
    try:
        return group.etcd_pid(ordinal) not in pids
    except FileNotFoundError:
        return False


@pytest.mark.slow
def test_a_member_whose_certificate_has_ended_says_so_and_goes_on_with_a_new_one(lab, authority):
    end = datetime.now(UTC).replace(microsecond=0) - timedelta(days=1)
    lab.trust(authority)
    lab.issue(authority, 0, not_before=end - timedelta(days=90), not_after=end)
    lab.start(0)
    status = lab.wait(0, lambda status: len(status.get("waiting_for", ())) > 1)
    assert status["certificate_end"] == end.strftime("%Y-%m-%dT%H:%M:%SZ")
    assert status["waiting_for"][0].endswith("certificate has expired")
    lab.issue(authority, 0)
    lab.voters(0, 0)


@pytest.mark.slow
async def test_with_rights_a_certificate_reads_and_changes_what_it_may_and_a_members_everything(
    lab, authority, tmp_path
):
    lab.trust(authority)
    lab.issue(authority, 0)
    plain = lab.words
    lab.words = lambda ordinal: [*plain(ordinal), "--right", "api:write:api/", "--right", "api:read:vm/"]
    lab.start_group(0)
    (tmp_path / "ca.crt").write_bytes(authority.cert_pem.bytes())
    issued = authority.issue_cert("api")
    (tmp_path / "tls.key").write_bytes(issued.private_key_pem.bytes())
    (tmp_path / "tls.crt").write_bytes(issued.cert_chain_pems[0].bytes())
    put(lab, 0, "vm/42", b"1")
    members = [lab.keys(0)[0]]
    async with ConsensusClient(members, tls=tmp_path) as group:
        async with await group.lease(60) as lease:
            await lease.take("api/leader", b"1")
            assert list((await group.list("api/")).entries) == ["api/leader"]
        assert (await group.get("vm/42")).value == b"1"
        for refused in (
            group.put("vm/42", b"2"),
            group.list(""),
            group.commit([Put("api/a", b""), DeletePrefix("v")]),
            group.get("other"),
            anext(group.watch("", after=1)),
        ):
            with pytest.raises(
                RefusedError, match=r"this certificate is not permitted to .*write api/, read vm/"
            ):
                await refused
    context = tls_context.load(tmp_path).client
    wanted = urllib.request.Request(f"{members[0]}/v1/members", data=b'{"voters": 1}')
    with pytest.raises(urllib.error.HTTPError, match="403"):
        urllib.request.urlopen(wanted, timeout=10, context=context)

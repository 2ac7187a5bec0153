import asyncio
import gc
import json
import os
import signal
import socket
from dataclasses import replace

import pytest

from charts_py.contract.processes import metrics as contract
from dwcp_runtime.consensus.api.access_control import PUBLIC_PATHS, Caller
from dwcp_runtime.consensus.api.key_encoding import MAX_KEY_BYTES
from dwcp_runtime.consensus.api.request_context import (
    MAX_IN_FLIGHT_BYTES,
    RequestContext,
    RequestRejectedError,
)
from dwcp_runtime.consensus.api.transactions import MAX_VALUE_BYTES
from dwcp_runtime.consensus_client.status import read_status
from dwcp_runtime.consensus_client.wire import MAX_BODY_BYTES, REVISION_HEADER
from tests.fakes.consensus_agent import SNAPSHOT
from tests.fakes.consensus_api import routes, serving
from tests.fakes.consensus_statuses import HEALTHY, NO_QUORUM

ROUTES_FOR_ANY_CERTIFICATE = {
    *(("GET", path) for path in (*PUBLIC_PATHS, "/v1/members", "/v1/snapshots")),
    # Access to these depends on the lease's owner; see access_control_test.py.
    *((method, "/v1/leases/{lease}") for method in ("GET", "PUT", "DELETE")),
}


@pytest.fixture
def client(etcd):
    """Return a client of an API that is backed by a real etcd."""
    return serving(etcd.client_url)


async def test_put_get_and_delete_report_their_revisions(client):
    status, headers, result = await client.request("PUT", "/v1/keys/vm/42", b"\x00\xff")
    assert status == 200
    assert headers["ETag"] == f'"{result["revision"]}"'
    assert headers[REVISION_HEADER] == str(result["revision"])
    status, get_headers, body = await client.request("GET", "/v1/keys/vm/42")
    assert (status, body, get_headers["ETag"]) == (200, b"\x00\xff", headers["ETag"])
    status, headers, deletion = await client.request("DELETE", "/v1/keys/vm/42")
    assert (status, deletion["deleted"]) == (200, True)
    assert deletion["revision"] == result["revision"] + 1
    assert (await client.request("DELETE", "/v1/keys/vm/42"))[2]["deleted"] is False
    status, headers, result = await client.request("GET", "/v1/keys/vm/42")
    assert (status, result["error"]) == (404, "no such key")
    assert headers[REVISION_HEADER] == str(deletion["revision"])


async def test_only_one_concurrent_compare_and_swap_succeeds(client):
    creates = await asyncio.gather(
        *(client.request("PUT", "/v1/keys/lock", b"%d" % n, If_None_Match="*") for n in range(50))
    )
    won = [result["revision"] for status, _, result in creates if status == 200]
    assert len(won) == 1
    lost = [result for status, _, result in creates if status == 412]
    assert len(lost) == 49
    assert all(result["revision"] == won[0] for result in lost)
    tag = f'"{won[0]}"'
    swaps = await asyncio.gather(
        *(client.request("PUT", "/v1/keys/lock", b"%d" % n, If_Match=tag) for n in range(20)),
        client.request("DELETE", "/v1/keys/lock", If_Match=tag),
    )
    assert sorted(status for status, _, _ in swaps) == [200] + [412] * 20
    assert (await client.request("PUT", "/v1/keys/none", b"", If_Match=tag))[2]["revision"] == 0


async def test_writes_beyond_the_memory_limit_are_rejected_as_not_done(client, monkeypatch):
    monkeypatch.setattr("dwcp_runtime.consensus.api.request_context.MAX_IN_FLIGHT_BYTES", 3 << 20)
    value = bytes(MAX_VALUE_BYTES)
    responses = await asyncio.gather(*(client.request("PUT", f"/v1/keys/{n}", value) for n in range(20)))
    rejected = [result for status, _, result in responses if status == 503]
    assert rejected
    assert {(result["outcome"], result["allowed"]) for result in rejected} == {
        ("not done", "retry with fewer concurrent writes")
    }
    assert (await client.request("PUT", "/v1/keys/a", value))[0] == 200


@pytest.mark.parametrize(
    ("method", "path", "body", "headers", "status", "expected_text"),
    [
        ("PUT", "/v1/keys/" + "k" * (MAX_KEY_BYTES + 1), b"", {}, 400, str(MAX_KEY_BYTES)),
        ("PUT", "/v1/keys/k", bytes(MAX_VALUE_BYTES + 1), {}, 413, str(MAX_VALUE_BYTES)),
        ("PUT", "/v1/keys/", b"", {}, 400, "1 to 1024 bytes"),
        ("GET", "/v1/watch?key=", None, {}, 400, "1 to 1024 bytes"),
        ("GET", "/v1/keys/a%zz", None, {}, 400, "percent"),
        ("GET", "/v1/keys/a?revision=x", None, {}, 400, "0 to"),
        ("GET", "/v1/keys/a?revision=99999999", None, {}, 400, "future revision"),
        ("GET", "/v1/keys/a?color=red", None, {}, 400, "revision"),
        ("GET", "/v1/keys?limit=0", None, {}, 400, "1 to 1000"),
        ("GET", "/v1/keys?limit=5001&values=1", None, {}, 400, "1 to 5000"),
        ("GET", "/v1/keys?limit=1&limit=2", None, {}, 400, "twice"),
        ("PUT", "/v1/keys/a", b"", {"If_Match": "12"}, 400, "If-Match"),
        ("PUT", "/v1/keys/a", b"", {"Origin": "http://evil.example"}, 403, "Origin"),
        ("POST", "/v1/keys/a", b"", {}, 405, "PUT"),
        ("GET", "/v2/keys", None, {}, 404, "/v1/keys"),
        ("GET", "/v1/watch?key=a&prefix=b", None, {}, 400, "either key or prefix"),
        ("POST", "/v1/members", b'{"voters": 4}', {}, 422, "even"),
        ("POST", "/v1/members", b'{"voters": 13}', {}, 422, "11"),
        ("POST", "/v1/members", b'{"voters": true}', {}, 400, '{"voters": 5}'),
        ("POST", "/v1/members", b"[" * 1000, {}, 400, '{"voters": 5}'),
    ],
)
async def test_invalid_request_reports_the_problem_and_what_is_allowed(
    client, method, path, body, headers, status, expected_text
):
    actual_status, _, result = await client.request(method, path, body, **headers)
    assert actual_status == status
    assert expected_text in f"{result['error']} {result['allowed']}"
    assert "Traceback" not in str(result)


async def test_certificate_without_permissions_is_denied_on_every_restricted_route(client, monkeypatch):
    monkeypatch.setattr(RequestContext, "caller", lambda _self, _request: Caller(permissions=()))
    body, accepted = b'{"do": [{"delete": "a"}]}', []
    for method, path in sorted(routes() - ROUTES_FOR_ANY_CERTIFICATE):
        target = path.format(key="a") + "?prefix=a" * path.endswith("/keys")
        status, _, _ = await client.request(method, target, body)
        if status != 403:
            accepted.append((method, path))
    assert accepted == [], "call `caller(request).require_...`, or add it to ROUTES_FOR_ANY_CERTIFICATE"


async def test_concurrent_puts_of_maximum_key_and_value_size_succeed(client):
    value = bytes(MAX_VALUE_BYTES)
    paths = ["/v1/keys/" + "k" * (MAX_KEY_BYTES - 1) + str(n) for n in range(4)]
    responses = await asyncio.gather(*(client.request("PUT", path, value) for path in paths))
    assert [status for status, _, _ in responses] == [200] * 4
    assert (await client.request("GET", paths[3]))[2] == value


async def test_pagination_lists_each_key_once_despite_concurrent_writes(client):
    names = [f"p/{n:02}" for n in range(25)]
    for name in names:
        await client.request("PUT", f"/v1/keys/{name}", name.encode())
    path, listed = "/v1/keys?prefix=p/&limit=10", []
    while path:
        _, _, page = await client.request("GET", path)
        listed += [entry["key"] for entry in page["keys"]]
        await client.request("PUT", "/v1/keys/p/00a", b"new")
        next_page = page["next"]
        path = next_page and "/v1/keys?prefix=p/&limit=10&after={after}&revision={revision}".format(
            **next_page
        )
    assert listed == names
    _, _, page = await client.request("GET", "/v1/keys?prefix=p/2&values=1")
    assert page["keys"][0]["value"] == "cC8yMA=="
    assert (await client.request("GET", "/v1/keys?prefix=p/&after=zz"))[2]["keys"] == []


async def test_delete_prefix_is_atomic_and_rejects_empty_prefix_or_too_many_keys(client, monkeypatch):
    for key in ("a/1", "a/2", "b"):
        await client.request("PUT", f"/v1/keys/{key}", b"")
    monkeypatch.setattr("dwcp_runtime.consensus.api.transactions.MAX_DELETED_KEYS", 1)
    status, _, result = await client.request("DELETE", "/v1/keys?prefix=a/")
    assert (status, result["outcome"], "2 keys begin with a/" in result["error"]) == (422, "not done", True)
    monkeypatch.undo()
    for query in ("", "?prefix="):
        assert (await client.request("DELETE", f"/v1/keys{query}"))[0] == 400
    before = (await client.request("GET", "/v1/keys"))[2]["revision"]
    result = (await client.request("DELETE", "/v1/keys?prefix=a/"))[2]
    assert result == {"revision": before + 1, "deleted": 2}
    assert [each["key"] for each in (await client.request("GET", "/v1/keys"))[2]["keys"]] == ["b"]


async def test_read_at_an_earlier_revision_reports_that_revision(client):
    first = (await client.request("PUT", "/v1/keys/a", b"1"))[2]["revision"]
    await client.request("PUT", "/v1/keys/a", b"2")
    for path, status in ((f"/v1/keys/a?revision={first}", 200), (f"/v1/keys/b?revision={first}", 404)):
        actual_status, headers, _ = await client.request("GET", path)
        assert (actual_status, headers[REVISION_HEADER]) == (status, str(first))


@pytest.mark.parametrize(
    "sent",
    [b"Content-Length: 10\r\n\r\nab", b"Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n"],
    ids=["length", "chunks"],
)
async def test_put_is_not_written_if_the_client_disconnects_mid_body(client, sent):
    before = (await client.agent.etcd.status()).revision
    reader, writer = await asyncio.open_connection("127.0.0.1", client.port)
    writer.write(b"PUT /v1/keys/a HTTP/1.1\r\nHost: x\r\n" + sent)
    writer.write_eof()
    await reader.read()
    writer.close()
    # Write another key, so that this request does not wait for the interrupted write.
    assert (await client.request("PUT", "/v1/keys/b", b""))[2]["revision"] == before + 1
    assert (await client.request("GET", "/v1/keys/a"))[0] == 404


async def test_requests_without_quorum_return_503_with_condition_and_runbook(client):
    await client.set_status(NO_QUORUM)
    for method, path in (
        ("GET", "/v1/keys/a"),
        ("PUT", "/v1/keys/a"),
        ("DELETE", "/v1/keys/a"),
        ("GET", "/v1/keys"),
        ("GET", "/v1/watch"),
    ):
        status, headers, result = await client.request(method, path)
        assert (status, result["outcome"]) == (503, "not done")
        assert result["condition"]["reason"] == "MajorityLost"
        assert "novacron-consensus-quorum-lost.md" in result["allowed"]
        assert headers["Retry-After"]
    assert (await client.request("POST", "/v1/members", b'{"voters": 3}'))[0] == 503
    for path in ("/health", "/ready"):
        status, _, result = await client.request("GET", path)
        assert status == 503
        assert result["conditions"][0]["reason"] == "MajorityLost"
    assert (await client.request("GET", "/livez"))[0] == 200


async def test_unresponsive_etcd_gives_unknown_outcome_for_writes_and_503_for_reads(etcd):
    async with serving(etcd.client_url, timeout=0.5) as client:
        await client.request("PUT", "/v1/keys/a", b"1")
        etcd.process.send_signal(signal.SIGSTOP)
        # etcd can still respond until all its threads have stopped.
        os.waitid(os.P_PID, etcd.process.pid, os.WSTOPPED)
        try:
            status, _, result = await client.request("PUT", "/v1/keys/a", b"2")
            assert (status, result["outcome"]) == (504, "unknown")
            status, _, result = await client.request("GET", "/v1/keys/a")
            assert status == 503
        finally:
            etcd.process.send_signal(signal.SIGCONT)


async def test_watch_streams_changes_and_ends_with_a_resume_revision_on_quorum_loss(etcd):
    async with serving(etcd.client_url, quiet_seconds=0.05) as client:
        first = (await client.request("PUT", "/v1/keys/a", b"1"))[2]["revision"]
        url = f"{client.base}/v1/watch?prefix=a&revision={first}"
        async with client.session.get(url) as response:
            line = {"events": []}
            while not line["events"]:
                line = json.loads(await response.content.readline())
            assert (line["revision"], line["events"][0]["value"]) == (first, "MQ==")
            await client.set_status(NO_QUORUM)
            rest = [json.loads(line) async for line in response.content]
            assert (rest[-1]["reason"], rest[-1]["resume"]) == ("QuorumHeld", first + 1)


@pytest.mark.slow
async def test_watch_client_that_reads_nothing_is_disconnected(etcd):
    async with serving(etcd.client_url, write_seconds=0.3) as client:
        reader, writer = await asyncio.open_connection("127.0.0.1", client.port, limit=1024)
        writer.write(b"GET /v1/watch HTTP/1.1\r\nHost: x\r\n\r\n")
        await reader.readline()
        async with asyncio.timeout(100):
            for number in range(60):
                await client.request("PUT", f"/v1/keys/{number}", bytes(200_000))
        await asyncio.sleep(0.5)
        with pytest.raises(asyncio.IncompleteReadError):
            await reader.readexactly(60 * 200_000)
        writer.close()


async def test_slow_watch_client_stays_connected_during_a_large_line(etcd):
    async with serving(etcd.client_url, write_seconds=2) as client:
        # Large socket buffers would hide how slowly the client reads.
        client.server._ports[0]._server.sockets[0].setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 14)
        revision = (await client.request("PUT", "/v1/keys/a", bytes(MAX_VALUE_BYTES)))[2]["revision"]
        reader, writer = await asyncio.open_connection("127.0.0.1", client.port, limit=1 << 14)
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 14)
        writer.write(b"GET /v1/watch?revision=%d HTTP/1.1\r\nHost: x\r\n\r\n" % revision)
        received = 0
        while received < MAX_VALUE_BYTES * 4 // 3:
            chunk = await reader.read(1 << 14)
            assert chunk, f"cut off after {received} bytes"
            received += len(chunk)
            await asyncio.sleep(0.08)
        writer.close()


async def test_desired_voter_count_is_passed_to_the_agent(client):
    assert (await client.request("POST", "/v1/members", b'{"voters": 5}'))[0] == 202
    assert client.agent.requested_voters == [5]
    _, _, result = await client.request("GET", "/v1/members")
    assert [each["name"] for each in result["members"]] == ["a", "b", "c"]


async def test_status_can_be_parsed_by_other_agents_and_last_snapshot_is_reported(client):
    client.agent.current_status = replace(HEALTHY, last_snapshot=SNAPSHOT)
    _, _, result = await client.request("GET", "/status")
    assert replace(read_status(json.dumps(result).encode()), conditions=()) == client.agent.current_status
    assert (await client.request("POST", "/v1/snapshots"))[0] == 201
    _, _, result = await client.request("GET", "/v1/snapshots")
    assert result["last_snapshot"]["sha256"] == "00"


async def test_snapshot_that_fails_after_its_request_timed_out_is_logged_once(client, monkeypatch, caplog):
    monkeypatch.setattr("dwcp_runtime.consensus.api.routes.SNAPSHOT_TIMEOUT_SECONDS", 0.05)
    unhandled = []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: unhandled.append(context))
    resume = asyncio.Event()

    async def snapshot():
        await resume.wait()
        raise RequestRejectedError("the disk is full", allowed="more room")

    client.agent.snapshot = snapshot
    status, _, result = await client.request("POST", "/v1/snapshots")
    assert (status, result["error"]) == (504, "the snapshot is still in progress after 0.05 s")
    resume.set()
    await asyncio.sleep(0.05)
    gc.collect()
    assert [record.message for record in caplog.records] == ["snapshot-failed"]
    assert unhandled == []
    monkeypatch.setattr("dwcp_runtime.consensus.api.routes.SNAPSHOT_TIMEOUT_SECONDS", 5)
    status, _, result = await client.request("POST", "/v1/snapshots")
    assert (status, result["error"], result["allowed"]) == (409, "the disk is full", "more room")


async def test_commits_are_counted_on_the_metrics_port(client):
    await client.request("PUT", "/v1/keys/a", b"1")
    async with client.session.get(client.metrics) as response:
        text = await response.text()
    assert f"{contract.COMMIT_DURATION.name}_count 1.0" in text


async def test_incomplete_body_times_out_with_408(etcd):
    async with serving(etcd.client_url, body_seconds=0.2) as client:
        reader, writer = await asyncio.open_connection("127.0.0.1", client.port)
        writer.write(b"PUT /v1/keys/a HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\nab")
        assert b"408" in await asyncio.wait_for(reader.readline(), 5)
        writer.close()


async def test_client_disconnect_mid_body_is_not_logged_as_an_error(client, caplog):
    reader, writer = await asyncio.open_connection("127.0.0.1", client.port)
    writer.write(b"PUT /v1/keys/a HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\nExpect: 100-continue\r\n\r\n")
    assert b"100 Continue" in await reader.readline()
    writer.transport.abort()
    for _ in range(3):
        assert (await client.request("GET", "/livez"))[0] == 200
    assert caplog.records == []


@pytest.mark.parametrize("is_chunked", [False, True])
@pytest.mark.parametrize(
    ("request_line", "limit"),
    [
        ("PUT /v1/keys/a", MAX_VALUE_BYTES),
        ("POST /v1/transactions", MAX_BODY_BYTES),
        ("POST /v1/leases", 1024),
        ("POST /v1/members", 1024),
    ],
)
async def test_oversized_body_gets_413_with_the_limit_of_its_route(client, request_line, limit, is_chunked):
    size = MAX_BODY_BYTES + 1
    framing = "Transfer-Encoding: chunked" if is_chunked else f"Content-Length: {MAX_IN_FLIGHT_BYTES + 1}"
    reader, writer = await asyncio.open_connection("127.0.0.1", client.port)
    writer.write(f"{request_line} HTTP/1.1\r\nHost: localhost\r\n{framing}\r\n\r\n".encode())
    if is_chunked:
        writer.write(b"%x\r\n%b\r\n0\r\n\r\n" % (size, bytes(size)))
    async with asyncio.timeout(30):
        response = await reader.readuntil(b"}")
    writer.close()
    assert response.startswith(b"HTTP/1.1 413 ")
    assert f"at most {limit} bytes".encode() in response


@pytest.mark.parametrize(
    ("method", "path", "headers"),
    [
        ("DELETE", "/v1/keys?prefix=a", {"If-Match": '"1"'}),
        ("POST", "/v1/transactions", {"If-None-Match": "*"}),
        ("POST", "/v1/transactions?lease=4123456789abcdef", {}),
    ],
)
async def test_write_with_a_restriction_that_would_be_ignored_is_refused(client, method, path, headers):
    await client.request("PUT", "/v1/keys/a", b"1")
    assert (await client.request(method, path, b'{"do": [{"delete": "a"}]}', **headers))[0] == 400
    assert (await client.request("GET", "/v1/keys/a"))[2] == b"1"

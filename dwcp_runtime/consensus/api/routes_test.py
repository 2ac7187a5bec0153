import asyncio
import gc
import json
import os
import signal
import socket
from dataclasses import replace

import pytest

from charts_py.contract.processes import metrics as contract
from dwcp_runtime.consensus.api.access_control import OPEN, Caller
from dwcp_runtime.consensus.api.key_encoding import MOST_KEY_BYTES
from dwcp_runtime.consensus.api.request_context import RefusedError, Requests
from dwcp_runtime.consensus.api.transactions import MOST_VALUE_BYTES
from dwcp_runtime.consensus_client.status import read_status
from dwcp_runtime.consensus_client.wire import REVISION
from tests.fakes.consensus_agent import SNAPSHOT
from tests.fakes.consensus_api import routes, serving
from tests.fakes.consensus_statuses import ALONE, STEADY

FOR_EVERY_CERTIFICATE = {
    *(("GET", path) for path in (*OPEN, "/v1/members", "/v1/snapshots")),
    # Whoever knows a lease's id may use it.
    *((method, "/v1/leases/{lease}") for method in ("GET", "PUT", "DELETE")),
}


@pytest.fixture
def client(etcd):
    """Of an API over it."""
    return serving(etcd.client_url)


async def test_what_was_put_is_read_back_with_the_revision_of_its_write(client):
    status, headers, told = await client.ask("PUT", "/v1/keys/vm/42", b"\x00\xff")
    assert status == 200
    assert headers["ETag"] == f'"{told["revision"]}"'
    assert headers[REVISION] == str(told["revision"])
    status, seen, body = await client.ask("GET", "/v1/keys/vm/42")
    assert (status, body, seen["ETag"]) == (200, b"\x00\xff", headers["ETag"])
    status, headers, gone = await client.ask("DELETE", "/v1/keys/vm/42")
    assert (status, gone["deleted"]) == (200, True)
    assert gone["revision"] == told["revision"] + 1
    assert (await client.ask("DELETE", "/v1/keys/vm/42"))[2]["deleted"] is False
    status, headers, told = await client.ask("GET", "/v1/keys/vm/42")
    assert (status, told["error"]) == (404, "no such key")
    assert headers[REVISION] == str(gone["revision"])


async def test_only_one_of_many_who_compare_and_swap_at_once_wins(client):
    made = await asyncio.gather(
        *(client.ask("PUT", "/v1/keys/lock", b"%d" % n, If_None_Match="*") for n in range(50))
    )
    won = [told["revision"] for status, _, told in made if status == 200]
    assert len(won) == 1
    lost = [told for status, _, told in made if status == 412]
    assert len(lost) == 49
    assert all(told["revision"] == won[0] for told in lost)
    tag = f'"{won[0]}"'
    again = await asyncio.gather(
        *(client.ask("PUT", "/v1/keys/lock", b"%d" % n, If_Match=tag) for n in range(20)),
        client.ask("DELETE", "/v1/keys/lock", If_Match=tag),
    )
    assert sorted(status for status, _, _ in again) == [200] + [412] * 20
    assert (await client.ask("PUT", "/v1/keys/none", b"", If_Match=tag))[2]["revision"] == 0


async def test_what_is_held_of_writes_under_way_is_bounded(client, monkeypatch):
    monkeypatch.setattr("dwcp_runtime.consensus.api.request_context.MOST_BYTES", 3 << 20)
    value = bytes(MOST_VALUE_BYTES)
    done = await asyncio.gather(*(client.ask("PUT", f"/v1/keys/{n}", value) for n in range(20)))
    refused = [told for status, _, told in done if status == 503]
    assert refused
    assert {(told["outcome"], told["allowed"]) for told in refused} == {
        ("not done", "retry with fewer concurrent writes")
    }
    assert (await client.ask("PUT", "/v1/keys/a", value))[0] == 200


@pytest.mark.parametrize(
    ("method", "path", "body", "headers", "status", "said"),
    [
        ("PUT", "/v1/keys/" + "k" * (MOST_KEY_BYTES + 1), b"", {}, 400, str(MOST_KEY_BYTES)),
        ("PUT", "/v1/keys/k", bytes(MOST_VALUE_BYTES + 1), {}, 413, str(MOST_VALUE_BYTES)),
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
async def test_a_request_that_cannot_be_served_says_what_is_wrong_and_what_is_allowed(
    client, method, path, body, headers, status, said
):
    got, _, told = await client.ask(method, path, body, **headers)
    assert got == status
    assert said in f"{told['error']} {told['allowed']}"
    assert "Traceback" not in str(told)


async def test_a_certificate_without_rights_is_refused_by_every_route_that_is_not_for_all(
    client, monkeypatch
):
    monkeypatch.setattr(Requests, "caller", lambda _self, _request: Caller(rights=()))
    body, let_in = b'{"do": [{"delete": "a"}]}', []
    for method, path in sorted(routes() - FOR_EVERY_CERTIFICATE):
        asked = path.format(key="a") + "?prefix=a" * path.endswith("/keys")
        status, _, _ = await client.ask(method, asked, body)
        if status != 403:
            let_in.append((method, path))
    assert let_in == [], "call `caller(request).check_...` there, or add it to FOR_EVERY_CERTIFICATE"


async def test_the_largest_key_and_value_are_taken_also_many_at_once(client):
    value = bytes(MOST_VALUE_BYTES)
    paths = ["/v1/keys/" + "k" * (MOST_KEY_BYTES - 1) + str(n) for n in range(4)]
    done = await asyncio.gather(*(client.ask("PUT", path, value) for path in paths))
    assert [status for status, _, _ in done] == [200] * 4
    assert (await client.ask("GET", paths[3]))[2] == value


async def test_pages_of_one_revision_list_every_key_once_whatever_is_written_meanwhile(client):
    names = [f"p/{n:02}" for n in range(25)]
    for name in names:
        await client.ask("PUT", f"/v1/keys/{name}", name.encode())
    path, found = "/v1/keys?prefix=p/&limit=10", []
    while path:
        _, _, page = await client.ask("GET", path)
        found += [entry["key"] for entry in page["keys"]]
        await client.ask("PUT", "/v1/keys/p/00a", b"new")
        following = page["next"]
        path = following and "/v1/keys?prefix=p/&limit=10&after={after}&revision={revision}".format(
            **following
        )
    assert found == names
    _, _, page = await client.ask("GET", "/v1/keys?prefix=p/2&values=1")
    assert page["keys"][0]["value"] == "cC8yMA=="
    assert (await client.ask("GET", "/v1/keys?prefix=p/&after=zz"))[2]["keys"] == []


async def test_all_keys_of_a_prefix_are_deleted_in_one_step_and_never_too_many_or_all(client, monkeypatch):
    for key in ("a/1", "a/2", "b"):
        await client.ask("PUT", f"/v1/keys/{key}", b"")
    monkeypatch.setattr("dwcp_runtime.consensus.api.transactions.MOST_DELETED", 1)
    status, _, told = await client.ask("DELETE", "/v1/keys?prefix=a/")
    assert (status, told["outcome"], "2 keys begin with a/" in told["error"]) == (422, "not done", True)
    monkeypatch.undo()
    for query in ("", "?prefix="):
        assert (await client.ask("DELETE", f"/v1/keys{query}"))[0] == 400
    before = (await client.ask("GET", "/v1/keys"))[2]["revision"]
    told = (await client.ask("DELETE", "/v1/keys?prefix=a/"))[2]
    assert told == {"revision": before + 1, "deleted": 2}
    assert [each["key"] for each in (await client.ask("GET", "/v1/keys"))[2]["keys"]] == ["b"]


async def test_a_read_of_an_earlier_revision_names_that_revision(client):
    first = (await client.ask("PUT", "/v1/keys/a", b"1"))[2]["revision"]
    await client.ask("PUT", "/v1/keys/a", b"2")
    for path, status in ((f"/v1/keys/a?revision={first}", 200), (f"/v1/keys/b?revision={first}", 404)):
        found, headers, _ = await client.ask("GET", path)
        assert (found, headers[REVISION]) == (status, str(first))


@pytest.mark.parametrize(
    "sent",
    [b"Content-Length: 10\r\n\r\nab", b"Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n"],
    ids=["length", "chunks"],
)
async def test_a_value_whose_client_goes_in_the_middle_is_not_written(client, sent):
    before = (await client.agent.etcd.status()).revision
    reader, writer = await asyncio.open_connection("127.0.0.1", client.port)
    writer.write(b"PUT /v1/keys/a HTTP/1.1\r\nHost: x\r\n" + sent)
    writer.write_eof()
    await reader.read()
    writer.close()
    # Of another key, so that it would not wait for that write.
    assert (await client.ask("PUT", "/v1/keys/b", b""))[2]["revision"] == before + 1
    assert (await client.ask("GET", "/v1/keys/a"))[0] == 404


async def test_without_a_quorum_nothing_is_tried_and_the_answer_names_condition_and_runbook(client):
    await client.known(ALONE)
    for method, path in (
        ("GET", "/v1/keys/a"),
        ("PUT", "/v1/keys/a"),
        ("DELETE", "/v1/keys/a"),
        ("GET", "/v1/keys"),
        ("GET", "/v1/watch"),
    ):
        status, headers, told = await client.ask(method, path)
        assert (status, told["outcome"]) == (503, "not done")
        assert told["condition"]["reason"] == "MajorityLost"
        assert "novacron-consensus-quorum-lost.md" in told["allowed"]
        assert headers["Retry-After"]
    assert (await client.ask("POST", "/v1/members", b'{"voters": 3}'))[0] == 503
    for path in ("/health", "/ready"):
        status, _, told = await client.ask("GET", path)
        assert status == 503
        assert told["conditions"][0]["reason"] == "MajorityLost"
    assert (await client.ask("GET", "/livez"))[0] == 200


async def test_a_write_that_got_no_answer_is_unknown_and_a_read_is_not_hung(etcd):
    async with serving(etcd.client_url, timeout=0.5) as client:
        await client.ask("PUT", "/v1/keys/a", b"1")
        etcd.process.send_signal(signal.SIGSTOP)
        # Until all of its threads stand still it could answer.
        os.waitid(os.P_PID, etcd.process.pid, os.WSTOPPED)
        try:
            status, _, told = await client.ask("PUT", "/v1/keys/a", b"2")
            assert (status, told["outcome"]) == (504, "unknown")
            status, _, told = await client.ask("GET", "/v1/keys/a")
            assert status == 503
        finally:
            etcd.process.send_signal(signal.SIGCONT)


async def test_a_watch_of_the_api_tells_changes_and_ends_with_where_to_go_on(etcd):
    async with serving(etcd.client_url, quiet_seconds=0.05) as client:
        first = (await client.ask("PUT", "/v1/keys/a", b"1"))[2]["revision"]
        url = f"{client.base}/v1/watch?prefix=a&revision={first}"
        async with client.session.get(url) as answer:
            line = {"events": []}
            while not line["events"]:
                line = json.loads(await answer.content.readline())
            assert (line["revision"], line["events"][0]["value"]) == (first, "MQ==")
            await client.known(ALONE)
            rest = [json.loads(line) async for line in answer.content]
            assert (rest[-1]["reason"], rest[-1]["resume"]) == ("QuorumHeld", first + 1)


@pytest.mark.slow
async def test_a_client_that_reads_nothing_loses_its_watch_and_holds_no_memory(etcd):
    async with serving(etcd.client_url, write_seconds=0.3) as client:
        reader, writer = await asyncio.open_connection("127.0.0.1", client.port, limit=1024)
        writer.write(b"GET /v1/watch HTTP/1.1\r\nHost: x\r\n\r\n")
        await reader.readline()
        async with asyncio.timeout(100):
            for number in range(60):
                await client.ask("PUT", f"/v1/keys/{number}", bytes(200_000))
        await asyncio.sleep(0.5)
        with pytest.raises(asyncio.IncompleteReadError):
            await reader.readexactly(60 * 200_000)
        writer.close()


async def test_a_client_that_reads_slowly_keeps_its_watch_however_large_a_line_is(etcd):
    async with serving(etcd.client_url, write_seconds=2) as client:
        # What the system takes off the hands of the API would hide the client's pace.
        client.server._ports[0]._server.sockets[0].setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 14)
        made = (await client.ask("PUT", "/v1/keys/a", bytes(MOST_VALUE_BYTES)))[2]["revision"]
        reader, writer = await asyncio.open_connection("127.0.0.1", client.port, limit=1 << 14)
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 14)
        writer.write(b"GET /v1/watch?revision=%d HTTP/1.1\r\nHost: x\r\n\r\n" % made)
        seen = 0
        while seen < MOST_VALUE_BYTES * 4 // 3:
            piece = await reader.read(1 << 14)
            assert piece, f"cut off after {seen} bytes"
            seen += len(piece)
            await asyncio.sleep(0.08)
        writer.close()


async def test_a_number_of_wanted_voters_reaches_the_agent(client):
    assert (await client.ask("POST", "/v1/members", b'{"voters": 5}'))[0] == 202
    assert client.agent.wanted_voters == [5]
    _, _, told = await client.ask("GET", "/v1/members")
    assert [each["name"] for each in told["members"]] == ["a", "b", "c"]


async def test_status_is_a_document_that_other_agents_read(client):
    client.agent.now = replace(STEADY, last_snapshot=SNAPSHOT)
    _, _, told = await client.ask("GET", "/status")
    assert replace(read_status(json.dumps(told).encode()), conditions=()) == client.agent.now
    assert (await client.ask("POST", "/v1/snapshots"))[0] == 201
    _, _, told = await client.ask("GET", "/v1/snapshots")
    assert told["last_snapshot"]["sha256"] == "00"


async def test_a_snapshot_that_fails_after_its_client_gave_up_is_told_in_one_line(
    client, monkeypatch, caplog
):
    monkeypatch.setattr("dwcp_runtime.consensus.api.routes.SNAPSHOT_SECONDS", 0.05)
    unheard = []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: unheard.append(context))
    goes_on = asyncio.Event()

    async def snapshot():
        await goes_on.wait()
        raise RefusedError("the disk is full", allowed="more room")

    client.agent.snapshot = snapshot
    status, _, told = await client.ask("POST", "/v1/snapshots")
    assert (status, told["error"]) == (504, "the snapshot is still in progress after 0.05 s")
    goes_on.set()
    await asyncio.sleep(0.05)
    gc.collect()
    assert [record.message for record in caplog.records] == ["snapshot-failed"]
    assert unheard == []
    monkeypatch.setattr("dwcp_runtime.consensus.api.routes.SNAPSHOT_SECONDS", 5)
    status, _, told = await client.ask("POST", "/v1/snapshots")
    assert (status, told["error"], told["allowed"]) == (409, "the disk is full", "more room")


async def test_commits_are_counted_on_the_metrics_port(client):
    await client.ask("PUT", "/v1/keys/a", b"1")
    async with client.session.get(client.metrics) as answer:
        text = await answer.text()
    assert f"{contract.COMMIT_DURATION.name}_count 1.0" in text


async def test_a_body_that_never_arrives_does_not_hold_its_handler(etcd):
    async with serving(etcd.client_url, body_seconds=0.2) as client:
        reader, writer = await asyncio.open_connection("127.0.0.1", client.port)
        writer.write(b"PUT /v1/keys/a HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\nab")
        assert b"408" in await asyncio.wait_for(reader.readline(), 5)
        writer.close()


async def test_a_client_that_goes_amid_its_body_is_no_fault_of_the_agent(client, caplog):
    reader, writer = await asyncio.open_connection("127.0.0.1", client.port)
    writer.write(b"PUT /v1/keys/a HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\nExpect: 100-continue\r\n\r\n")
    assert b"100 Continue" in await reader.readline()
    writer.transport.abort()
    for _ in range(3):
        assert (await client.ask("GET", "/livez"))[0] == 200
    assert caplog.records == []

import asyncio
import json
from contextlib import aclosing, asynccontextmanager

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from dwcp_runtime.consensus.api import key_encoding
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus_client import (
    ABSENT,
    ConflictError,
    ConsensusClient,
    Delete,
    DeletePrefix,
    HistoryLostError,
    NotDoneError,
    Put,
    RefusedError,
    UnknownOutcomeError,
)
from dwcp_runtime.consensus_client import client as client_module
from tests.fakes.consensus_api import connected_client, serving
from tests.fakes.consensus_statuses import NO_QUORUM


def scripted_member(*responses: bytes):
    """Return a fake member's connection handler, and the list of the requests that it receives.

    The handler sends the next response and closes the connection. An empty response only closes it. The
    client's probes are answered, and are not listed.
    """
    remaining = list(responses)
    requests: list[bytes] = []

    async def handler(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        head = await reader.readuntil(b"\r\n\r\n")
        if head.startswith(b"GET /status "):
            writer.write(http_response("200 OK", "{}"))
            writer.close()
            return
        length = next(
            (int(line[15:]) for line in head.lower().split(b"\r\n") if line[:15] == b"content-length:"), 0
        )
        requests.append(head + await reader.readexactly(length))
        body = remaining.pop(0) if len(remaining) > 1 else remaining[0]
        writer.write(body)
        writer.close()

    return handler, requests


def http_response(status: str, body: str) -> bytes:
    return f"HTTP/1.1 {status}\r\nContent-Length: {len(body)}\r\nConnection: close\r\n\r\n{body}".encode()


def member_error(status: int, **fields) -> bytes:
    return http_response(f"{status} Error", json.dumps({"error": "no", "allowed": "later", **fields}))


@asynccontextmanager
async def listening(handler):
    server = await asyncio.start_server(handler, "127.0.0.1", 0)
    async with server:
        yield f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"


async def test_conditional_put_get_and_delete(etcd):
    async with connected_client(etcd) as (client, _):
        assert await client.get("vm/42") is None
        first = await client.put("vm/42", b"\x00\xff", if_revision=ABSENT)
        with pytest.raises(ConflictError) as raised:
            await client.put("vm/42", b"other", if_revision=ABSENT)
        assert raised.value.revisions == {"vm/42": first}
        entry = await client.get("vm/42")
        assert (entry.value, entry.revision) == (b"\x00\xff", first)
        second = await client.put("vm/42", b"2", if_revision=first)
        assert (await client.get("vm/42", revision=first)).value == b"\x00\xff"
        with pytest.raises(ConflictError):
            await client.delete("vm/42", if_revision=first)
        assert await client.delete("vm/42", if_revision=second)
        assert not await client.delete("vm/42")


async def test_transaction_is_atomic(etcd):
    async with connected_client(etcd) as (client, _):
        revision = await client.put("kept", b"1")
        for key in ("old/1", "old/2", "gone"):
            await client.put(key, b"")
        writes = [Put("a", b"1"), Put("b", b"2"), Delete("gone"), DeletePrefix("old/")]
        with pytest.raises(ConflictError) as raised:
            await client.commit(writes, {"kept": revision + 1, "a": ABSENT, "gone": ABSENT})
        assert raised.value.revisions.keys() == {"kept", "gone"}
        assert list((await client.list("")).entries) == ["gone", "kept", "old/1", "old/2"]
        result = await client.commit(writes, {"kept": revision, "a": ABSENT})
        assert result.deleted == 3
        listing = await client.list("")
        assert [(item.key, item.value, item.revision) for item in listing] == [
            ("a", b"1", result.revision),
            ("b", b"2", result.revision),
            ("kept", b"1", revision),
        ]


@pytest.mark.slow
def test_arbitrary_keys_round_trip_through_get_list_watch_and_delete(etcd, run):
    async def round_trip(keys):
        async with connected_client(etcd) as (client, _):
            start_revision = (await client.list("")).revision
            for key in keys:
                await client.put(key, key.encode("utf-8", "surrogateescape"))
                assert (await client.get(key)).key == key
            assert {item.key: item.value for item in await client.list("")} == {
                key: key.encode("utf-8", "surrogateescape") for key in keys
            }
            if keys:
                changes = await anext(client.watch("", after=start_revision))
                assert changes.put[0].key == keys[0]
                assert await client.delete_prefix(keys[0])
            await client.commit([Delete(key) for key in keys] or [Delete("a")])

    text = st.binary(min_size=1, max_size=12).map(lambda data: data.decode("utf-8", "surrogateescape"))

    @settings(max_examples=15, deadline=None, suppress_health_check=list(HealthCheck))
    @given(st.lists(text, unique=True, max_size=4))
    def check(keys):
        run(round_trip(keys))

    check()
    run(round_trip(["a/../b", "..", ".", "a b+c%20&d=e#f?g", "ä/ö", "\n"]))


async def test_client_fails_over_from_members_without_quorum(etcd):
    async with connected_client(etcd, members=3) as (client, served):
        for member in served[:2]:
            await member.set_status(NO_QUORUM)
        for number in range(6):
            await client.put(f"k{number}", b"")
            assert await client.get(f"k{number}")
        await served[2].set_status(NO_QUORUM)


async def test_requests_without_quorum_raise_not_done_error(etcd):
    async with connected_client(etcd, members=2, seconds=0.5) as (client, served):
        for member in served:
            await member.set_status(NO_QUORUM)
        with pytest.raises(NotDoneError, match="no member completed the request"):
            await client.put("a", b"")
        with pytest.raises(NotDoneError):
            await client.get("a")


async def test_invalid_request_raises_refused_error_with_the_reason(etcd):
    async with connected_client(etcd) as (client, _):
        with pytest.raises(RefusedError, match="at most 1048576 bytes"):
            await client.put("a", b"\0" * ((1 << 20) + 1))
        with pytest.raises(RefusedError, match="the key is empty"):
            await client.delete_prefix("")
        with pytest.raises(RefusedError, match="same key twice"):
            await client.commit([Put("a/b", b""), DeletePrefix("a/")])


async def test_redirect_of_a_read_raises_refused_error():
    handler, _ = scripted_member(http_response("308 Permanent Redirect", "<html>"))
    async with listening(handler) as url, ConsensusClient([url], seconds=2) as client:
        for request in (client.get("a"), client.list("a")):
            with pytest.raises(RefusedError, match="HTTP status 308"):
                await request


async def test_write_that_could_apply_twice_is_not_retried():
    for broken in (b"", member_error(504, outcome="unknown")):
        handler, requests = scripted_member(broken)
        async with listening(handler) as url, ConsensusClient([url], seconds=2) as client:
            for write in (client.put("a", b""), client.put("a", b"", if_revision=0), client.delete("a")):
                requests.clear()
                with pytest.raises(UnknownOutcomeError):
                    await write
                assert len(requests) == 1


async def test_write_conditional_on_a_revision_is_retried_until_its_outcome_is_known():
    success = http_response("200 OK", '{"revision": 9, "deleted": 0}')
    handler, _ = scripted_member(b"", member_error(503, outcome="not done"), success)
    async with listening(handler) as url, ConsensusClient([url]) as client:
        assert await client.put("a", b"", if_revision=8) == 9
    conflict = member_error(412, conflicts=[{"key": "a", "revision": 9}])
    handler, _ = scripted_member(b"", conflict)
    async with listening(handler) as url, ConsensusClient([url]) as client:
        # The first attempt may have written revision 9.
        with pytest.raises(UnknownOutcomeError):
            await client.put("a", b"", if_revision=8)


async def test_watch_resumes_on_the_next_member_without_missing_changes(etcd):
    async with connected_client(etcd, members=3) as (client, served):
        start_revision = await client.put("w/first", b"0")
        received = []

        async def follow():
            async for changes in client.watch("w/", after=start_revision):
                received.extend((item.key, item.value) for item in changes.put)

        watch_task = asyncio.create_task(follow())
        expected = []
        async with EtcdClient(etcd.client_url) as writer:
            for number in range(90):
                if number in (30, 60):
                    await served[number // 30 - 1].server.close()
                expected.append((f"w/{number % 7}", b"%d" % number))
                await writer.put(key_encoding.PREFIX + expected[-1][0].encode(), expected[-1][1])
        while len(received) < len(expected):
            await asyncio.sleep(0.01)
        watch_task.cancel()
        assert received == expected


async def test_watch_reports_stall_and_recovery_on_request(etcd, monkeypatch, caplog):
    monkeypatch.setattr(client_module, "WATCH_IDLE_TIMEOUT_SECONDS", 0.3)
    async with connected_client(etcd, members=2) as (client, served):
        start_revision = await client.put("a", b"1")
        watch = client.watch("", after=start_revision, report_stalls=True)
        for member in served:
            await member.server.close()
        stalled = await anext(watch)
        assert (stalled.put, stalled.deleted, stalled.revision) == ((), (), start_revision)
        assert "Cannot connect" in stalled.silence
        assert stalled.silence in caplog.text
        async with serving(etcd.client_url) as restarted:
            client._members._urls = [restarted.base] * 2
            resumed = await anext(watch)
            assert (resumed.put, resumed.deleted, resumed.silence) == ((), (), None)
            await client.put("a", b"2")
            assert [member.value for member in (await anext(watch)).put] == [b"2"]


async def test_watch_without_report_stalls_yields_only_key_changes(etcd, monkeypatch):
    monkeypatch.setattr(client_module, "WATCH_IDLE_TIMEOUT_SECONDS", 0.05)
    async with connected_client(etcd) as (client, served):
        start_revision = await client.put("a", b"1")
        await served[0].set_status(NO_QUORUM)
        watching = asyncio.ensure_future(anext(client.watch("", after=start_revision)))
        finished, _ = await asyncio.wait({watching}, timeout=0.5)
        assert not finished
        async with serving(etcd.client_url) as restarted:
            client._members._urls = [restarted.base]
            await client.put("a", b"2")
            assert [item.value for item in (await watching).put] == [b"2"]


async def test_compacted_or_future_revision_raises_history_lost_error(etcd):
    async with connected_client(etcd) as (client, served):
        first = await client.put("a", b"")
        last = [await client.put("a", b"") for _ in range(3)][-1]
        await served[0].agent.etcd.compact(last)
        with pytest.raises(HistoryLostError, match="list the keys"):
            await anext(client.watch("a", after=first))
        with pytest.raises(HistoryLostError):
            await client.get("a", revision=first)
        # Simulate a cluster that was rebuilt at a lower revision than its clients have seen.
        with pytest.raises(HistoryLostError):
            await anext(client.watch("a", after=last + 1000))


@pytest.mark.parametrize("status", [308, 403, 404, 410, 412, 429, 502, 503, 507])
async def test_proxy_response_to_a_write_is_an_unknown_outcome(status):
    for body in ("", "upstream reset", '{"error": "upstream reset"}'):
        handler, requests = scripted_member(http_response(f"{status} Error", body))
        async with listening(handler) as url, ConsensusClient([url]) as client:
            with pytest.raises(UnknownOutcomeError, match=f"HTTP status {status} .* proxy"):
                await client.put("a", b"")
        assert len(requests) == 1


@pytest.mark.parametrize("status", [200, 404, 410, 412, 429, 503])
async def test_read_and_watch_continue_after_a_proxy_response(status):
    proxy = http_response(f"{status} Error", "<html>\n")
    listing = http_response("200 OK", '{"revision": 7, "keys": [], "next": null}')
    change = http_response("200 OK", '{"revision": 8, "events": [{"type": "delete", "key": "a"}]}\n')
    handler, _ = scripted_member(proxy, listing, proxy, change)
    async with listening(handler) as url, ConsensusClient([url]) as client:
        assert (await client.list("a")).revision == 7
        async with aclosing(client.watch("a", after=7)) as watch:
            assert (await anext(watch)).deleted == ("a",)


@pytest.mark.parametrize("status", [403, 410, 507])
async def test_rejected_retry_leaves_the_outcome_of_the_first_attempt_unknown(status):
    handler, _ = scripted_member(b"", member_error(status))
    async with listening(handler) as url, ConsensusClient([url]) as client:
        with pytest.raises(UnknownOutcomeError):
            await client.put("a", b"", if_revision=8)


async def test_lease_revocation_with_a_lost_response_is_not_reported_as_refused():
    granted = http_response("201 Created", '{"lease": "1", "seconds": 600, "group": "1"}')
    handler, _ = scripted_member(granted, b"", member_error(403))
    async with listening(handler) as url, ConsensusClient([url]) as client:
        lease = await client.lease()
        with pytest.raises(UnknownOutcomeError):
            await lease.end()


@pytest.mark.parametrize("size", [(1 << 20) + 1, 5 << 20])
async def test_oversized_write_is_refused_without_a_retry(etcd, size):
    responses = []
    async with (
        serving(etcd.client_url) as member,
        ConsensusClient([member.base], heard=responses.append) as client,
    ):
        revision = await client.put("a", b"1")
        responses.clear()
        # The condition would make a retry safe.
        with pytest.raises(RefusedError, match=r"is too large: .*\d+ bytes; hint: at most"):
            await client.put("a", bytes(size), if_revision=revision)
        assert len(responses) <= 1
        assert (await client.get("a")).value == b"1"

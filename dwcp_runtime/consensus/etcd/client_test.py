import asyncio
import json
from contextlib import aclosing, asynccontextmanager

import pytest

from dwcp_runtime.consensus.etcd.client import EtcdClient, error_from_response
from dwcp_runtime.consensus.etcd.errors import (
    CompactedError,
    NoResponseError,
    RejectedError,
    UnreachableError,
)
from dwcp_runtime.consensus.etcd.formats.messages import ErrorResponse, put_op


async def test_bulk_reader_raises_the_same_errors_as_other_requests(etcd):
    async def read(url, revision=0):
        async with EtcdClient(url) as client, client.bulk_reader() as read_keys:
            await read_keys(key=b"a", revision=revision)

    async with EtcdClient(etcd.client_url) as client:
        before = await client.put(b"a", b"1")
        await client.compact(await client.put(b"a", b"2"))
    with pytest.raises(CompactedError):
        await read(etcd.client_url, before)
    with pytest.raises(RejectedError, match="future revision"):
        await read(etcd.client_url, 1 << 40)
    with pytest.raises(NoResponseError):
        await read(etcd.peer_url)
    etcd.process.kill()
    etcd.process.wait()
    with pytest.raises(UnreachableError, match="cannot be reached"):
        await read(etcd.client_url)


@pytest.mark.slow
async def test_watch_reassembles_revisions_from_fragmented_messages(client):
    revisions = []
    for _ in range(6):
        operations = [put_op(b"%d" % number, bytes(300_000)) for number in range(4)]
        revisions.append((await client.txn([], operations)).revision)
    received = []
    async for revision, events in client.watch(b"\0", b"\0", revisions[0]):
        received += [(revision, len(events))] if events else []
        if revision == revisions[-1] and events:
            break
    assert received == [(revision, 4) for revision in revisions]


async def test_compacted_revision_raises_compacted_error(client):
    for number in range(5):
        last = await client.put(b"a", b"%d" % number)
    await client.compact(last)
    with pytest.raises(CompactedError) as caught:
        async for _ in client.watch(b"a", revision=1):
            pass
    assert caught.value.oldest == last
    with pytest.raises(CompactedError):
        await client.range(b"a", revision=1)
    with pytest.raises(RejectedError, match="future revision"):
        await client.compact(last + 100)


@asynccontextmanager
async def fake_watch(message):
    """Yield a watch on a fake member that sends `message` and closes the connection."""

    async def respond_and_close(reader, writer):
        await reader.readuntil(b"}}")
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % len(message) + message)
        writer.close()

    server = await asyncio.start_server(respond_and_close, "127.0.0.1", 0)
    port = server.sockets[0].getsockname()[1]
    async with EtcdClient(f"http://127.0.0.1:{port}") as client:
        yield client.watch(b"a")
    server.close()


async def test_watch_closed_by_the_member_raises_no_response_error():
    async with fake_watch(b'{"result": {"header": {"revision": "7"}, "created": true}}\n') as changes:
        assert await anext(changes) == (7, ())
        with pytest.raises(NoResponseError, match="closed the watch"):
            await anext(changes)


async def test_watch_yields_to_the_event_loop_once_per_batch():
    events = [{"kv": {"key": "YQ==", "mod_revision": str(number)}} for number in range(1, 1001)]
    turns = 0

    async def count_turns():
        nonlocal turns
        while True:
            await asyncio.sleep(0)
            turns += 1

    async with fake_watch(json.dumps({"result": {"events": events}}).encode()) as changes:
        counter = asyncio.create_task(count_turns())
        await anext(changes)
        before = turns
        for _ in events[1:]:
            await anext(changes)
        counter.cancel()
    assert 10 < turns - before < 100


async def test_without_streams_ends_watches_but_not_other_requests(client):
    watch = client.watch(b"a")
    await anext(watch)
    with client.without_streams():
        for refused in (watch, client.watch(b"a")):
            with pytest.raises(NoResponseError):
                await anext(refused)
        revision = await client.put(b"a", b"1")
    async with aclosing(client.watch(b"a")) as later:
        assert await anext(later) == (revision, ())


@pytest.mark.parametrize(
    ("message", "outcome_unknown"),
    [
        ('connection error: desc = "transport: Error while dialing: dial unix grpc.sock: connect"', False),
        ("error reading from server: EOF", True),
    ],
)
def test_write_is_not_done_only_if_the_gateway_could_not_forward_it(message, outcome_unknown):
    assert error_from_response(ErrorResponse(code=14, message=message)).outcome_unknown is outcome_unknown

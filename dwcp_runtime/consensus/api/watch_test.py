import asyncio
import gc
import json
import time
from contextlib import aclosing

import pytest
from msgspec import structs

from dwcp_runtime.consensus.api import key_encoding, watch
from dwcp_runtime.consensus.conftest import FAST_ELECTION_ARGS
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.formats.messages import delete_op, put_op
from dwcp_runtime.consensus.status.health import QUORUM
from dwcp_runtime.consensus_client.status import Condition, ConditionStatus
from tests.fakes.consensus_watch import open_watch, read_lines

QUORUM_LOST = Condition(
    type=QUORUM, status=ConditionStatus.FALSE, reason="MajorityLost", message="1 of 3 voters answer"
)


async def watch_lines(client, prefix, revision, count, **options):
    return await read_lines(open_watch(client, prefix, revision, **options), count)


async def test_watch_sends_one_line_per_revision_and_can_resume_after_it(client):
    keys = [key_encoding.to_etcd_key(name) for name in (b"a", b"b\xff")]
    first = (await client.txn([], [put_op(keys[0], b"1"), put_op(keys[1], b"\x00")])).revision
    second = (await client.txn([], [delete_op(keys[0])])).revision
    received = await watch_lines(client, b"", first, 3)
    assert received[0] == {"revision": first - 1, "events": []}
    assert [each["key"] for each in received[1]["events"]] == ["a", "b%FF"]
    assert received[1]["events"][0] == {"type": "put", "key": "a", "value": "MQ==", "created": first}
    assert received[2] == {"revision": second, "events": [{"type": "delete", "key": "a"}]}
    resumed = await watch_lines(client, b"", received[1]["revision"] + 1, 2)
    assert resumed[1] == received[2]


class RacingWriteClient(EtcdClient):
    """Writes a key just before each watch is created."""

    async def watch(self, key, end=b"", revision=0):
        await self.put(key_encoding.to_etcd_key(b"a"), b"1")
        async with aclosing(super().watch(key, end, revision)) as batches:
            async for batch in batches:
                yield batch


async def test_write_that_races_with_the_start_of_a_watch_is_delivered(etcd):
    async with RacingWriteClient(etcd.client_url) as client:
        before = (await client.status()).revision
        first, second = await watch_lines(client, b"", 0, 2)
        assert first == {"revision": before, "events": []}
        assert (second["revision"], second["events"][0]["key"]) == (before + 1, "a")


async def test_watch_excludes_other_prefixes_and_reserved_keys(client):
    first = await client.put(b"/novacron/acp/voters", b"3")
    await client.put(key_encoding.to_etcd_key(b"other"), b"1")
    mine = await client.put(key_encoding.to_etcd_key(b"mine/1"), b"1")
    received = await watch_lines(client, b"mine/", first, 2)
    assert [each["revision"] for each in received] == [first - 1, mine]
    everything = await watch_lines(client, b"", first, 3)
    assert all("voters" not in json.dumps(each) for each in everything)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("count", "changes", "size"), [(8, 1, 1 << 20), (100, 125, 1)], ids=["large", "many"]
)
async def test_watch_with_a_large_backlog_does_not_block_the_event_loop(client, count, changes, size):
    keys = [key_encoding.to_etcd_key(b"%d" % number) for number in range(changes)]
    operations = [put_op(key, bytes(size)) for key in keys]
    revisions = [(await client.txn([], operations)).revision for _ in range(count)]
    steps = []

    async def step():
        while True:
            started_at = time.thread_time()
            await asyncio.sleep(0)
            steps.append(time.thread_time() - started_at)

    # Exclude pytest's objects, which would make garbage collection slower than in an agent.
    gc.collect()
    gc.freeze()
    stepping = asyncio.ensure_future(step())
    try:
        received = await watch_lines(client, b"", revisions[0], 1 + len(revisions))
    finally:
        stepping.cancel()
        gc.unfreeze()
    assert [each["revision"] for each in received[1:]] == revisions
    assert {len(each["events"]) for each in received[1:]} == {changes}
    # CPU seconds between two turns of another task. A change of 1 MiB takes 0.03.
    assert max(steps) < 0.2


async def test_idle_watch_sends_heartbeats_until_quorum_is_lost(etcd):
    conditions = iter([None, QUORUM_LOST])
    async with EtcdClient(etcd.client_url) as client:
        received = await watch_lines(client, b"", 0, 9, trouble=lambda: next(conditions), quiet_seconds=0.05)
        assert received[0] == received[1]
        assert (received[2]["reason"], received[2]["resume"]) == (QUORUM, received[0]["revision"] + 1)
        assert len(received) == 3


async def test_watch_from_a_future_revision_ends_as_compacted(client):
    last = await client.put(key_encoding.to_etcd_key(b"a"), b"1")
    (line,) = await watch_lines(client, b"", last + 2, 9)
    assert line["reason"] == "compacted"
    assert line["error"] == f"revision {last + 2} does not exist; the cluster is at revision {last}"
    assert line["allowed"].startswith("list the keys")
    assert "resume" not in line


class LaggingClient(EtcdClient):
    """Reports a cluster revision that is ahead of the local member, which serves the watch."""

    async def range(self, *args, **kwargs):
        result = await super().range(*args, **kwargs)
        return structs.replace(result, header=structs.replace(result.header, revision=result.revision + 9))


async def test_watch_resumed_on_a_lagging_member_never_reports_an_earlier_revision(start_etcd):
    # By default, etcd sends a progress notification only every 10 minutes.
    behind = start_etcd("behind", *FAST_ELECTION_ARGS, "--watch-progress-notify-interval", "100ms")
    async with LaggingClient(behind.client_url) as client:

        async def write():
            return await client.put(key_encoding.to_etcd_key(b"a"), b"1")

        first = await write()
        started_at = time.monotonic()
        received = await watch_lines(client, b"", first, 4)
        assert [each["revision"] for each in received] == [first - 1, first, first, first]
        assert time.monotonic() - started_at < watch.HEARTBEAT_INTERVAL_SECONDS
        watch_task = asyncio.ensure_future(watch_lines(client, b"", first + 4, 6, quiet_seconds=0.5))
        await asyncio.sleep(1.2)
        assert [await write() for _ in range(4)][-1] == first + 4
        received = await watch_task
        assert [each["revision"] for each in received] == [first + 3] * 3 + [first + 4] * 3
        assert [len(each["events"]) for each in received] == [0, 0, 0, 1, 0, 0]


async def test_watch_ends_with_a_resume_revision_when_etcd_dies(etcd, client):
    first = await client.put(key_encoding.to_etcd_key(b"a"), b"1")

    async def kill():
        await asyncio.sleep(0.3)
        etcd.process.kill()

    killing = asyncio.ensure_future(kill())
    received = await watch_lines(client, b"", first, 9)
    await killing
    assert (received[-1]["reason"], received[-1]["resume"]) == ("broken", first + 1)

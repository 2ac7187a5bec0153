import asyncio
import gc
import json
import time
from contextlib import aclosing

import pytest
from msgspec import structs

from dwcp_runtime.consensus.api import key_encoding, watch
from dwcp_runtime.consensus.api.feed import Feeds
from dwcp_runtime.consensus.conftest import SOON
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.formats.messages import delete_op, put_op
from dwcp_runtime.consensus.status.health import QUORUM
from dwcp_runtime.consensus_client.status import Condition, Truth

LOST = Condition(type=QUORUM, status=Truth.FALSE, reason="MajorityLost", message="1 of 3 voters answer")


def follow(client, prefix, revision, feeds=None, **options):
    start, end = key_encoding.below(prefix)
    defaults = {"trouble": lambda: None, "ending": asyncio.Event()}
    return watch.pieces(client, feeds or Feeds(client), start, end, revision, **{**defaults, **options})


async def lines(stream, count, *, changes=False):
    """The first lines. `changes`: without those that only say how far it is."""
    found, begun = [], b""
    async with aclosing(stream):
        async for piece in stream:
            begun += piece
            if piece.endswith(b"\n"):
                told, begun = json.loads(begun), b""
                found += [told] if told.get("events") != [] or not changes else []
            if len(found) == count:
                break
    return found


async def followed(client, prefix, revision, count, **options):
    return await lines(follow(client, prefix, revision, **options), count)


async def test_all_changes_of_one_revision_come_in_one_line_and_the_next_watch_goes_on_behind_it(client):
    keys = [key_encoding.stored(name) for name in (b"a", b"b\xff")]
    first = (await client.txn([], [put_op(keys[0], b"1"), put_op(keys[1], b"\x00")])).revision
    second = (await client.txn([], [delete_op(keys[0])])).revision
    seen = await followed(client, b"", first, 3)
    assert seen[0] == {"revision": first - 1, "events": []}
    assert [each["key"] for each in seen[1]["events"]] == ["a", "b%FF"]
    assert seen[1]["events"][0] == {"type": "put", "key": "a", "value": "MQ==", "created": first}
    assert seen[2] == {"revision": second, "events": [{"type": "delete", "key": "a"}]}
    again = await followed(client, b"", seen[1]["revision"] + 1, 2)
    assert again[1] == seen[2]


class Overtaken(EtcdClient):
    """Somebody writes while etcd is being asked for a watch."""

    async def watch(self, key, end=b"", revision=0):
        await self.put(key_encoding.stored(b"a"), b"1")
        async with aclosing(super().watch(key, end, revision)) as batches:
            async for batch in batches:
                yield batch


async def test_a_change_that_overtakes_the_begin_of_a_watch_is_told(etcd):
    async with Overtaken(etcd.client_url) as client:
        before = (await client.status()).revision
        first, second = await followed(client, b"", 0, 2)
        assert first == {"revision": before, "events": []}
        assert (second["revision"], second["events"][0]["key"]) == (before + 1, "a")


async def test_a_watch_shows_nothing_of_other_prefixes_nor_of_what_is_reserved(client):
    first = await client.put(b"/novacron/acp/voters", b"3")
    await client.put(key_encoding.stored(b"other"), b"1")
    mine = await client.put(key_encoding.stored(b"mine/1"), b"1")
    seen = await followed(client, b"mine/", first, 2)
    assert [each["revision"] for each in seen] == [first - 1, mine]
    everything = await followed(client, b"", first, 3)
    assert all("voters" not in json.dumps(each) for each in everything)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("count", "changes", "size"), [(8, 1, 1 << 20), (100, 125, 1)], ids=["large", "many"]
)
async def test_a_watch_from_far_back_leaves_the_event_loop_to_others(client, count, changes, size):
    keys = [key_encoding.stored(b"%d" % number) for number in range(changes)]
    operations = [put_op(key, bytes(size)) for key in keys]
    revisions = [(await client.txn([], operations)).revision for _ in range(count)]
    steps = []

    async def step():
        while True:
            begun = time.thread_time()
            await asyncio.sleep(0)
            steps.append(time.thread_time() - begun)

    # What pytest holds is no agent's garbage, and takes longer to look through.
    gc.collect()
    gc.freeze()
    stepping = asyncio.ensure_future(step())
    try:
        seen = await followed(client, b"", revisions[0], 1 + len(revisions))
    finally:
        stepping.cancel()
        gc.unfreeze()
    assert [each["revision"] for each in seen[1:]] == revisions
    assert {len(each["events"]) for each in seen[1:]} == {changes}
    # Seconds of the processor between two turns of the others. A change of 1 MiB takes 0.03.
    assert max(steps) < 0.2


async def test_a_quiet_watch_says_that_it_stands_until_its_member_is_cut_off(etcd):
    troubles = iter([None, LOST])
    async with EtcdClient(etcd.client_url) as client:
        seen = await followed(client, b"", 0, 9, trouble=lambda: next(troubles), quiet_seconds=0.05)
        assert seen[0] == seen[1]
        assert (seen[2]["reason"], seen[2]["resume"]) == (QUORUM, seen[0]["revision"] + 1)
        assert len(seen) == 3


async def test_a_place_that_only_a_former_state_of_the_group_had_is_lost(client):
    last = await client.put(key_encoding.stored(b"a"), b"1")
    (said,) = await followed(client, b"", last + 2, 9)
    assert said["reason"] == "compacted"
    assert said["error"] == f"revision {last + 2} does not exist; the cluster is at revision {last}"
    assert said["allowed"].startswith("list the keys")
    assert "resume" not in said


class LaggingBehind(EtcdClient):
    """The group is further on than the own member, whose watch this is."""

    async def range(self, *words, **named):
        found = await super().range(*words, **named)
        return structs.replace(found, header=structs.replace(found.header, revision=found.revision + 9))


async def test_a_watch_that_goes_on_at_a_member_that_lags_behind_never_names_an_earlier_revision(start_etcd):
    # By itself etcd says only every 10 minutes how far its store is.
    behind = start_etcd("behind", *SOON, "--watch-progress-notify-interval", "100ms")
    async with LaggingBehind(behind.client_url) as client:

        async def write():
            return await client.put(key_encoding.stored(b"a"), b"1")

        first = await write()
        begun = time.monotonic()
        seen = await followed(client, b"", first, 4)
        assert [each["revision"] for each in seen] == [first - 1, first, first, first]
        assert time.monotonic() - begun < watch.QUIET_SECONDS
        told = asyncio.ensure_future(followed(client, b"", first + 4, 6, quiet_seconds=0.5))
        await asyncio.sleep(1.2)
        assert [await write() for _ in range(4)][-1] == first + 4
        seen = await told
        assert [each["revision"] for each in seen] == [first + 3] * 3 + [first + 4] * 3
        assert [len(each["events"]) for each in seen] == [0, 0, 0, 1, 0, 0]


async def test_a_watch_whose_member_dies_says_where_to_go_on(etcd, client):
    first = await client.put(key_encoding.stored(b"a"), b"1")

    async def kill():
        await asyncio.sleep(0.3)
        etcd.process.kill()

    killing = asyncio.ensure_future(kill())
    seen = await followed(client, b"", first, 9)
    await killing
    assert (seen[-1]["reason"], seen[-1]["resume"]) == ("broken", first + 1)

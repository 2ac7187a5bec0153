"""Test that many watch clients share a few etcd streams."""

import asyncio
import json
from contextlib import aclosing

import pytest

from dwcp_runtime.consensus.api import feed, key_encoding
from dwcp_runtime.consensus.api.feed import FeedPool
from dwcp_runtime.consensus.etcd.client import EtcdClient
from tests.fakes.consensus_watch import open_watch, read_lines


class CountingClient(EtcdClient):
    """Counts its watches, in total and concurrently."""

    started = open = max_open = 0

    async def watch(self, key, end=b"", revision=0):
        self.started += 1
        self.open += 1
        self.max_open = max(self.max_open, self.open)
        try:
            async with aclosing(super().watch(key, end, revision)) as batches:  # type: ignore[type-var]
                async for batch in batches:
                    yield batch
        finally:
            self.open -= 1


async def test_watchers_of_many_keys_and_revisions_share_feeds_and_miss_nothing(etcd):
    async with CountingClient(etcd.client_url) as client:
        feeds = FeedPool(client)
        names = [b"vm/%02d" % number for number in range(20)]
        old = {name: await client.put(key_encoding.to_etcd_key(name), b"old") for name in names}
        first = old[names[0]]
        watches = [open_watch(client, name, start, feeds) for name in names for start in (first, old[name])]
        for watch in watches:
            # A feed serves no earlier revision than its first client's, so the order of joining matters.
            assert json.loads(await anext(watch))["events"] == []
        watchers = [asyncio.ensure_future(read_lines(watch, 2, changes=True)) for watch in watches]
        new = {name: await client.put(key_encoding.to_etcd_key(name), b"new") for name in names}
        received = await asyncio.gather(*watchers)
        assert [[line["revision"] for line in each] for each in received] == [
            [old[name], new[name]] for name in names for _ in range(2)
        ]
        assert client.max_open <= feed.MAX_FEEDS
        while client.open:
            await asyncio.sleep(0.01)


@pytest.mark.slow
async def test_partly_sent_line_is_read_again_after_the_feed_drops_it(etcd, monkeypatch):
    monkeypatch.setattr(feed, "BUFFER_BYTES", 1)
    async with CountingClient(etcd.client_url) as client:
        feeds = FeedPool(client)
        first = (await client.status()).revision + 1
        slow = open_watch(client, b"", first, feeds)
        assert json.loads(await anext(slow)) == {"revision": first - 1, "events": []}
        ahead = asyncio.ensure_future(read_lines(open_watch(client, b"", first, feeds), 5, changes=True))
        for number in range(5):
            await client.put(key_encoding.to_etcd_key(b"%d" % number), bytes([number]) * 300_000)
            if not number:
                slow_output = await anext(slow)
        fast_lines = await ahead
        while slow_output.count(b"\n") < 5:
            slow_output += await anext(slow)
        assert [json.loads(line) for line in slow_output.splitlines()] == fast_lines
        assert client.started == 2
        await slow.aclose()


async def test_watch_beyond_the_feed_limit_ends_with_a_resume_revision(client, monkeypatch):
    monkeypatch.setattr(feed, "MAX_FEEDS", 1)
    feeds = FeedPool(client)
    first = await client.put(key_encoding.to_etcd_key(b"a"), b"1")
    last = await client.put(key_encoding.to_etcd_key(b"a"), b"2")
    newest = open_watch(client, b"", last, feeds)
    await anext(newest)
    (last_line,) = await read_lines(open_watch(client, b"", first, feeds), 1, changes=True)
    assert (last_line["reason"], last_line["resume"]) == ("busy", first)
    await newest.aclose()
    assert len(await read_lines(open_watch(client, b"", first, feeds), 2, changes=True)) == 2

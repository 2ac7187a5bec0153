"""Many clients follow keys, and the member reads them once."""

import asyncio
import json
from contextlib import aclosing

import pytest

from dwcp_runtime.consensus.api import feed, key_encoding
from dwcp_runtime.consensus.api.feed import Feeds
from dwcp_runtime.consensus.api.watch_test import follow, lines
from dwcp_runtime.consensus.etcd.client import EtcdClient


class Counted(EtcdClient):
    """Knows how many watches it has had, and how many at the same time."""

    begun = open = most = 0

    async def watch(self, key, end=b"", revision=0):
        self.begun += 1
        self.open += 1
        self.most = max(self.most, self.open)
        try:
            async with aclosing(super().watch(key, end, revision)) as batches:  # type: ignore[type-var]
                async for batch in batches:
                    yield batch
        finally:
            self.open -= 1


async def test_whoever_follows_whatever_from_wherever_misses_nothing_and_few_watches_serve_all(etcd):
    async with Counted(etcd.client_url) as client:
        feeds = Feeds(client)
        names = [b"vm/%02d" % number for number in range(20)]
        old = {name: await client.put(key_encoding.stored(name), b"old") for name in names}
        first = old[names[0]]
        following = [
            asyncio.ensure_future(lines(follow(client, name, start, feeds), 2, changes=True))
            for name in names
            for start in (first, old[name])
        ]
        await asyncio.sleep(0.5)
        new = {name: await client.put(key_encoding.stored(name), b"new") for name in names}
        told = await asyncio.gather(*following)
        assert [[line["revision"] for line in each] for each in told] == [
            [old[name], new[name]] for name in names for _ in range(2)
        ]
        assert client.most <= feed.MOST_FEEDS
        while client.open:
            await asyncio.sleep(0.01)


@pytest.mark.slow
async def test_the_rest_of_a_line_is_read_again_when_others_are_far_ahead(etcd, monkeypatch):
    monkeypatch.setattr(feed, "KEPT_BYTES", 1)
    async with Counted(etcd.client_url) as client:
        feeds = Feeds(client)
        first = (await client.status()).revision + 1
        slow = follow(client, b"", first, feeds)
        assert json.loads(await anext(slow)) == {"revision": first - 1, "events": []}
        ahead = asyncio.ensure_future(lines(follow(client, b"", first, feeds), 5, changes=True))
        for number in range(5):
            await client.put(key_encoding.stored(b"%d" % number), bytes([number]) * 300_000)
            if not number:
                begun = await anext(slow)
        seen = await ahead
        while begun.count(b"\n") < 5:
            begun += await anext(slow)
        assert [json.loads(line) for line in begun.splitlines()] == seen
        assert client.begun == 2
        await slow.aclose()


async def test_who_cannot_be_served_is_told_where_to_go_on(client, monkeypatch):
    monkeypatch.setattr(feed, "MOST_FEEDS", 1)
    feeds = Feeds(client)
    first = await client.put(key_encoding.stored(b"a"), b"1")
    last = await client.put(key_encoding.stored(b"a"), b"2")
    newest = follow(client, b"", last, feeds)
    await anext(newest)
    (said,) = await lines(follow(client, b"", first, feeds), 1, changes=True)
    assert (said["reason"], said["resume"]) == ("busy", first)
    await newest.aclose()
    assert len(await lines(follow(client, b"", first, feeds), 2, changes=True)) == 2

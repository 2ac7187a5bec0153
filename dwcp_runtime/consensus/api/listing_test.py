import random
from urllib.parse import unquote_to_bytes

import pytest

from dwcp_runtime.consensus.api import key_encoding, listing
from dwcp_runtime.consensus.api.listing import FEW_KEYS, Listing
from dwcp_runtime.consensus.etcd import grpc_call
from dwcp_runtime.consensus.etcd.formats.messages import put_op
from dwcp_runtime.consensus.etcd.grpc_call import GrpcConnection


async def every_page(listed, **options):
    """Sizes of all pages, and all entries."""
    sizes, entries, after, revision = [], [], None, 0
    while True:
        page = await listed.page(
            b"p/", after=after, revision=revision, **{"limit": 5000, "values": True, **options}
        )
        sizes.append(len(page.entries))
        entries += page.entries
        after, revision = page.last, page.revision
        if not page.more:
            return sizes, entries


async def test_small_values_come_in_one_page_however_large_the_store_is(client, monkeypatch):
    for begin in range(0, 400, 100):
        keys = [key_encoding.stored(b"p/%04d" % number) for number in range(begin, begin + 100)]
        await client.txn([], [put_op(key, key) for key in keys])
    asked = []
    call = GrpcConnection.call

    async def counted(self, method, request):
        asked.append(request)
        return await call(self, method, request)

    monkeypatch.setattr(GrpcConnection, "call", counted)
    for size, requests in ((1 << 20, 1), (1 << 30, 20), (None, 20)):
        asked.clear()
        sizes, entries = await every_page(Listing(client, lambda size=size: size))
        assert sizes == [400]
        assert [each["key"] for each in entries] == [f"p/{number:04}" for number in range(400)]
        assert len(asked) <= requests
    sizes, _ = await every_page(Listing(client, lambda: None), limit=150)
    assert sizes == [150, 150, 100]


async def test_reads_of_a_large_store_are_no_dearer_for_keys_that_come_later(client, monkeypatch):
    for begin in range(0, 3000, 100):
        keys = [key_encoding.stored(b"p/%04d" % number) for number in range(begin, begin + 100)]
        await client.txn([], [put_op(key, b"") for key in keys])
    counted = []
    call = GrpcConnection.call

    async def counting(self, method, request):
        answer = await call(self, method, request)
        counted.append(grpc_call.RangeResponse.FromString(answer[2]).count)
        return answer

    monkeypatch.setattr(GrpcConnection, "call", counting)
    listed = Listing(client, lambda: 1 << 30)
    page = await listed.page(b"p/", after=None, limit=300, revision=0, values=True)
    assert (len(page.entries), page.count, page.more) == (300, 3000, True)
    # etcd goes through all that it counts, whatever the limit.
    assert sum(counted) < 2 * 3000


@pytest.mark.parametrize("seed", range(2))
async def test_a_large_store_lists_keys_of_any_bytes_each_once(client, seed):
    chance = random.Random(seed)
    keys = {
        b"p/" + bytes(chance.choices(b"\x00\xffab", k=chance.randint(1, 12))) * chance.randint(1, 3)
        for _ in range(400)
    }
    for first in range(0, len(keys), 100):
        some = sorted(keys)[first : first + 100]
        await client.txn([], [put_op(key_encoding.stored(key), b"") for key in some])
    for limit in (5000, 7):
        _, entries = await every_page(Listing(client, lambda: 1 << 30), limit=limit)
        assert [unquote_to_bytes(each["key"]) for each in entries] == sorted(keys)


async def test_a_page_with_large_values_ends_early_and_shows_the_same_moment(client, monkeypatch):
    monkeypatch.setattr(listing, "PAGE_BYTES", 1 << 20)
    for number in range(40):
        await client.put(key_encoding.stored(b"p/%02d" % number), bytes(100_000))
    listed = Listing(client, lambda: 1 << 30)
    first = await listed.page(b"p/", after=None, limit=5000, revision=0, values=True)
    assert (len(first.entries), first.more, first.count) == (FEW_KEYS, True, 40)
    await client.delete(key_encoding.stored(b"p/39"))
    sizes, entries = await every_page(listed)
    assert (sizes, len(entries)) == ([16, 16, 7], 39)
    rest = await listed.page(b"p/", after=b"p/38", limit=5000, revision=first.revision, values=True)
    assert [each["key"] for each in rest.entries] == ["p/39"]

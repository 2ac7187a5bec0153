import random
from urllib.parse import unquote_to_bytes

import pytest

from dwcp_runtime.consensus.api import key_encoding, listing
from dwcp_runtime.consensus.api.listing import SMALL_BATCH_KEYS, KeyLister
from dwcp_runtime.consensus.etcd import grpc_call
from dwcp_runtime.consensus.etcd.formats.messages import put_op
from dwcp_runtime.consensus.etcd.grpc_call import GrpcConnection


async def read_all_pages(lister, **options):
    """Return the size of each page, and all entries."""
    sizes, entries, after, revision = [], [], None, 0
    while True:
        page = await lister.page(
            b"p/", after=after, revision=revision, **{"limit": 5000, "values": True, **options}
        )
        sizes.append(len(page.entries))
        entries += page.entries
        after, revision = page.last, page.revision
        if not page.more:
            return sizes, entries


async def test_small_values_fit_in_one_page_for_any_database_size(client, monkeypatch):
    for first in range(0, 400, 100):
        keys = [key_encoding.to_etcd_key(b"p/%04d" % number) for number in range(first, first + 100)]
        await client.txn([], [put_op(key, key) for key in keys])
    calls = []
    call = GrpcConnection.call

    async def recording_call(self, method, request):
        calls.append(request)
        return await call(self, method, request)

    monkeypatch.setattr(GrpcConnection, "call", recording_call)
    for size, max_calls in ((1 << 20, 1), (1 << 30, 20), (None, 20)):
        calls.clear()
        sizes, entries = await read_all_pages(KeyLister(client, lambda size=size: size))
        assert sizes == [400]
        assert [each["key"] for each in entries] == [f"p/{number:04}" for number in range(400)]
        assert len(calls) <= max_calls
    sizes, _ = await read_all_pages(KeyLister(client, lambda: None), limit=150)
    assert sizes == [150, 150, 100]


async def test_listing_a_large_database_does_not_recount_later_keys_for_each_batch(client, monkeypatch):
    for first in range(0, 3000, 100):
        keys = [key_encoding.to_etcd_key(b"p/%04d" % number) for number in range(first, first + 100)]
        await client.txn([], [put_op(key, b"") for key in keys])
    counts = []
    call = GrpcConnection.call

    async def counting_call(self, method, request):
        response = await call(self, method, request)
        counts.append(grpc_call.RangeResponse.FromString(response[2]).count)
        return response

    monkeypatch.setattr(GrpcConnection, "call", counting_call)
    lister = KeyLister(client, lambda: 1 << 30)
    page = await lister.page(b"p/", after=None, limit=300, revision=0, values=True)
    assert (len(page.entries), page.count, page.more) == (300, 3000, True)
    # etcd visits every key that it counts, regardless of the limit.
    assert sum(counts) < 2 * 3000


@pytest.mark.parametrize("seed", range(2))
async def test_large_database_lists_each_binary_key_exactly_once(client, seed):
    rng = random.Random(seed)
    keys = {
        b"p/" + bytes(rng.choices(b"\x00\xffab", k=rng.randint(1, 12))) * rng.randint(1, 3)
        for _ in range(400)
    }
    for first in range(0, len(keys), 100):
        batch = sorted(keys)[first : first + 100]
        await client.txn([], [put_op(key_encoding.to_etcd_key(key), b"") for key in batch])
    for limit in (5000, 7):
        _, entries = await read_all_pages(KeyLister(client, lambda: 1 << 30), limit=limit)
        assert [unquote_to_bytes(each["key"]) for each in entries] == sorted(keys)


async def test_page_with_large_values_ends_early_and_later_pages_keep_its_revision(client, monkeypatch):
    monkeypatch.setattr(listing, "MAX_PAGE_BYTES", 1 << 20)
    for number in range(40):
        await client.put(key_encoding.to_etcd_key(b"p/%02d" % number), bytes(100_000))
    lister = KeyLister(client, lambda: 1 << 30)
    first = await lister.page(b"p/", after=None, limit=5000, revision=0, values=True)
    assert (len(first.entries), first.more, first.count) == (SMALL_BATCH_KEYS, True, 40)
    await client.delete(key_encoding.to_etcd_key(b"p/39"))
    sizes, entries = await read_all_pages(lister)
    assert (sizes, len(entries)) == ([16, 16, 7], 39)
    rest = await lister.page(b"p/", after=b"p/38", limit=5000, revision=first.revision, values=True)
    assert [each["key"] for each in rest.entries] == ["p/39"]

import asyncio

from dwcp_runtime.transport.send.batch_prefetcher import PREFETCH_BATCHES, BatchPrefetcher
from dwcp_runtime.transport.send.listing import Batch


async def test_prefetcher_merges_ready_batches_and_bounds_pending_fetches():
    fetches = []

    def fetch():
        fetches.append(asyncio.get_running_loop().create_future())
        return fetches[-1]

    prefetcher = BatchPrefetcher(fetch)
    assert len(fetches) == PREFETCH_BATCHES
    for number in range(3):
        fetches[number].set_result(Batch(top_level=[number]))
    assert (await prefetcher.next()).top_level == [0]
    assert (await prefetcher.next(merge_ready=True)).top_level == [1, 2]
    assert len(fetches) == PREFETCH_BATCHES + 3
    fetches[3].set_result(Batch(top_level=[3]))
    fetches[4].set_result(None)
    assert (await prefetcher.next(merge_ready=True)).top_level == [3]
    assert await prefetcher.next() is await prefetcher.next() is None
    await prefetcher.close()
    assert all(each.done() for each in fetches)

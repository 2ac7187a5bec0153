import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, asynccontextmanager

import pytest

from dwcp_runtime.encoding.encoded import Codec
from dwcp_runtime.encoding.encoder import BlockEncoder
from dwcp_runtime.transport.send.block_feed import BlockFeed
from dwcp_runtime.transport.send.file_source import Source
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.fakes.transfer_ends import image

FREE = asyncio.Event()
FREE.set()


@pytest.fixture
def opened(tmp_path):
    """Opens feeds of files of so many blocks, each with its schedule."""

    @asynccontextmanager
    async def feeds():
        with ThreadPoolExecutor(1) as threads, ExitStack() as stack:
            working = []

            def feed_of(blocks, *, workers=1, known=None, works=False):
                source = Source(image(tmp_path / "disk.img", blocks * MIN_BLOCK))
                stack.callback(source.close)
                file = FileState(size=source.size, block_size=MIN_BLOCK)
                feed = BlockFeed(
                    file,
                    source,
                    encoder=BlockEncoder(),
                    threads=threads,
                    workers=workers,
                    level=lambda: None,
                    observe=lambda ready: None,
                    sparse=False,
                    known=known,
                )
                working.extend([asyncio.ensure_future(feed.run())] if works else [])
                return feed, file.schedule

            yield feed_of
            for task in working:
                task.cancel()
            await asyncio.gather(*working, return_exceptions=True)

    return feeds()


async def test_a_stream_that_is_held_while_it_waits_leaves_the_block_to_the_others(opened):
    held = asyncio.Event()
    held.set()
    feed, _ = opened(1, works=True)
    waiting = asyncio.ensure_future(feed.next(held))
    await asyncio.sleep(0)
    held.clear()
    assert (await feed.next(FREE)).start == 0
    assert not waiting.done()
    waiting.cancel()


async def test_streams_prepare_blocks_themselves_only_if_there_are_as_many_near_ones_as_workers(opened):
    feed, _ = opened(5)
    assert not feed.leaves_to_streams
    with feed.near():
        assert feed.leaves_to_streams
        async with feed.burst():
            # One worker's worth is on its way.
            assert not feed.leaves_to_streams
        assert feed.leaves_to_streams
    assert not feed.leaves_to_streams


async def test_where_the_receiver_has_to_be_asked_workers_prepare_the_blocks(opened):
    feed, _ = opened(1, known=object())
    with feed.near():
        assert not feed.leaves_to_streams


async def test_no_worker_prepares_ahead_of_streams_that_do_so_themselves_but_for_one_that_waits(opened):
    feed, _ = opened(3)
    with feed.near():
        working = asyncio.ensure_future(feed.run())
        await asyncio.sleep(0.05)
        assert feed.take() == 0
        assert (await feed.next(FREE)).start == 1
        await asyncio.sleep(0.05)
        assert [feed.take(), feed.take()] == [2, None]
        assert not feed.leaves_to_streams
        working.cancel()


async def test_a_stream_that_could_not_read_the_source_ends_the_feed(opened):
    feed, _ = opened(1)
    running = asyncio.ensure_future(feed.run())
    await asyncio.sleep(0)
    feed.fail(OSError("gone"))
    with pytest.raises(ExceptionGroup) as caught:
        await running
    assert caught.group_contains(OSError, match="gone")


async def test_a_lost_run_of_zeros_goes_again_as_one_and_is_not_read(opened):
    feed, schedule = opened(8, works=True)
    assert schedule.take_run(0, 8) == [(0, 8)]
    schedule.sending(1, 0, 8)
    schedule.broke_off(1, 0, 8)
    again = await feed.next(FREE)
    assert (again.start, again.count, again.encoded.codec) == (0, 8, Codec.ZERO)
    assert feed.source_seconds == 0

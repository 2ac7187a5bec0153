import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, asynccontextmanager

import pytest

from dwcp_runtime.encoding.encoded import Codec
from dwcp_runtime.encoding.encoder import BlockEncoder
from dwcp_runtime.transport.send.block_feed import BlockFeed
from dwcp_runtime.transport.send.file_source import FileSource
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.fakes.transfer_ends import image

FREE = asyncio.Event()
FREE.set()


@pytest.fixture
def make_feed(tmp_path):
    """Provide a factory that returns a feed and its schedule for a file with the given number of blocks."""

    @asynccontextmanager
    async def feeds():
        with ThreadPoolExecutor(1) as threads, ExitStack() as stack:
            running = []

            def feed_of(blocks, *, workers=1, known=None, start=False):
                source = FileSource(image(tmp_path / "disk.img", blocks * MIN_BLOCK))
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
                running.extend([asyncio.ensure_future(feed.run())] if start else [])
                return feed, file.schedule

            yield feed_of
            for task in running:
                task.cancel()
            await asyncio.gather(*running, return_exceptions=True)

    return feeds()


async def test_stream_held_while_waiting_leaves_the_block_to_other_streams(make_feed):
    held = asyncio.Event()
    held.set()
    feed, _ = make_feed(1, start=True)
    waiting = asyncio.ensure_future(feed.next(held))
    await asyncio.sleep(0)
    held.clear()
    assert (await feed.next(FREE)).start == 0
    assert not waiting.done()
    waiting.cancel()


async def test_burst_requires_as_many_low_latency_streams_as_workers(make_feed):
    feed, _ = make_feed(5)
    assert not feed.can_burst
    with feed.low_latency_stream():
        assert feed.can_burst
        async with feed.burst():
            # There is one worker, so only one burst may run at a time.
            assert not feed.can_burst
        assert feed.can_burst
    assert not feed.can_burst


async def test_no_burst_when_page_queries_are_needed(make_feed):
    feed, _ = make_feed(1, known=object())
    with feed.low_latency_stream():
        assert not feed.can_burst


async def test_workers_prepare_blocks_only_for_waiting_streams_in_burst_mode(make_feed):
    feed, _ = make_feed(3)
    with feed.low_latency_stream():
        running = asyncio.ensure_future(feed.run())
        await asyncio.sleep(0.05)
        assert feed.take() == 0
        assert (await feed.next(FREE)).start == 1
        await asyncio.sleep(0.05)
        assert [feed.take(), feed.take()] == [2, None]
        assert not feed.can_burst
        running.cancel()


async def test_read_failure_in_a_stream_stops_the_feed(make_feed):
    feed, _ = make_feed(1)
    running = asyncio.ensure_future(feed.run())
    await asyncio.sleep(0)
    feed.fail(OSError("gone"))
    with pytest.raises(ExceptionGroup) as caught:
        await running
    assert caught.group_contains(OSError, match="gone")


async def test_lost_zero_run_is_resent_as_one_frame_without_reading_the_source(make_feed):
    feed, schedule = make_feed(8, start=True)
    assert schedule.take_run(0, 8) == [(0, 8)]
    schedule.mark_sending(1, 0, 8)
    schedule.send_failed(1, 0, 8)
    resent = await feed.next(FREE)
    assert (resent.start, resent.count, resent.encoded.codec) == (0, 8, Codec.ZERO)
    assert feed.source_seconds == 0

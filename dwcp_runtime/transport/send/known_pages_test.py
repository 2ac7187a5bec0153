import asyncio
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager

from dwcp_runtime.encoding.baseline import Baseline
from dwcp_runtime.encoding.pages import PAGE, fingerprints
from dwcp_runtime.transport.send.file_source import FileSource
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.send.known_pages import MAX_CONSECUTIVE_MISSES, KnownPages
from dwcp_runtime.transport.wire.frames import Answer
from dwcp_runtime.transport.wire.limits import MIN_BLOCK

AHEAD = 2 * MAX_CONSECUTIVE_MISSES
BLOCKS = 4 * AHEAD
PAGES = MIN_BLOCK // PAGE
KNOWN, UNKNOWN = b"\xff" * (PAGES // 8), bytes(PAGES // 8)


class FakeReceiver:
    """Has the blocks for which `knows` returns true, and responds to each query promptly."""

    def __init__(self, knows):
        self.knows = knows
        self.queries = []

    @property
    def queried(self):
        return [query.index for query in self.queries]

    async def on_query(self, query):
        self.queries.append(query)
        response = Answer(index=query.index, known=KNOWN if self.knows(query.index) else UNKNOWN)
        asyncio.get_running_loop().call_soon(self.pages.on_response, response)


@asynccontextmanager
async def scanning(path, knows, *, content=None, baseline=None):
    """Scan a file of random blocks in the background."""
    path.write_bytes(os.urandom(BLOCKS * MIN_BLOCK) if content is None else content)
    source = FileSource(path)
    receiver = FakeReceiver(knows)
    file = FileState(size=source.size, block_size=MIN_BLOCK)
    with ThreadPoolExecutor(1) as threads:
        receiver.pages = pages = KnownPages(
            file, source, send_query=receiver.on_query, threads=threads, ahead=AHEAD, baseline=baseline
        )
        scan = asyncio.ensure_future(pages.run())
        yield file.schedule, pages, receiver
        scan.cancel()
        await asyncio.gather(scan, return_exceptions=True)
    source.close()


async def next_response(schedule, pages):
    """Take the next block, and return its index and the response that the encoder would get."""
    index = schedule.take()
    async with asyncio.timeout(5):
        return index, await pages.get(index)


async def test_scan_stays_within_its_lookahead_when_it_rarely_queries(tmp_path):
    async with scanning(tmp_path / "disk.img", lambda index: False) as (schedule, pages, receiver):
        for _ in range(BLOCKS):
            index, known = await next_response(schedule, pages)
            assert not any(known or b"")
            await asyncio.sleep(0.001)
            assert max(receiver.queried) <= index + AHEAD
        assert len(receiver.queried) < 2 * MAX_CONSECUTIVE_MISSES


async def test_known_page_after_misses_resumes_queries_for_all_remaining_blocks(tmp_path):
    begin = MAX_CONSECUTIVE_MISSES + 5
    async with scanning(tmp_path / "disk.img", lambda index: index >= begin) as (schedule, pages, receiver):
        # The position of the first probe depends on how quickly the misses arrived.
        responses = [await next_response(schedule, pages) for _ in range(begin // 2)]
        while begin not in receiver.queried:
            await asyncio.sleep(0.001)
        responses += [await next_response(schedule, pages) for _ in range(BLOCKS - len(responses))]
    assert [index for index, known in responses if known == KNOWN] == list(range(begin, BLOCKS))


async def test_blocks_sent_without_a_query_do_not_stall_the_scan(tmp_path):
    async with scanning(tmp_path / "disk.img", lambda index: True) as (schedule, pages, receiver):
        while len(receiver.queried) < AHEAD:
            await asyncio.sleep(0.001)
        schedule.take_run(0, AHEAD)
        assert await next_response(schedule, pages) == (AHEAD, KNOWN)


async def test_baseline_pages_are_not_queried(tmp_path):
    old = os.urandom(MIN_BLOCK)
    half = old[: MIN_BLOCK // 2] + os.urandom(MIN_BLOCK // 2)
    zeros = old[:-PAGE] + bytes(PAGE)
    (tmp_path / "old.img").write_bytes(old)
    with Baseline(tmp_path / "old.img") as baseline:
        content = old + half + zeros
        async with scanning(
            tmp_path / "disk.img", lambda index: True, content=content, baseline=baseline
        ) as (
            schedule,
            pages,
            receiver,
        ):
            responses = [await next_response(schedule, pages) for _ in range(3)]
    assert responses == [(0, None), (1, KNOWN), (2, None)]
    new = fingerprints(memoryview(half)).tolist()[PAGES // 2 :]
    assert [query.fingerprints for query in receiver.queries] == [(*[0] * (PAGES // 2), *new)]

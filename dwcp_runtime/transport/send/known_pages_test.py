import asyncio
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager

from dwcp_runtime.encoding.baseline import Baseline
from dwcp_runtime.encoding.pages import PAGE, fingerprints
from dwcp_runtime.transport.send.file_source import Source
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.send.known_pages import FRUITLESS_ANSWERS, KnownPages
from dwcp_runtime.transport.wire.frames import Answer
from dwcp_runtime.transport.wire.limits import MIN_BLOCK

AHEAD = 2 * FRUITLESS_ANSWERS
BLOCKS = 4 * AHEAD
PAGES = MIN_BLOCK // PAGE
KNOWN, UNKNOWN = b"\xff" * (PAGES // 8), bytes(PAGES // 8)


class Receiver:
    """Knows the blocks for which `knows` is true, and answers each question soon."""

    def __init__(self, knows):
        self.knows = knows
        self.queries = []

    @property
    def asked(self):
        return [query.index for query in self.queries]

    async def ask(self, query):
        self.queries.append(query)
        answer = Answer(index=query.index, known=KNOWN if self.knows(query.index) else UNKNOWN)
        asyncio.get_running_loop().call_soon(self.pages.answered, answer)


@asynccontextmanager
async def asking(path, knows, *, content=None, baseline=None):
    """A scan of random blocks that goes on beside the test."""
    path.write_bytes(os.urandom(BLOCKS * MIN_BLOCK) if content is None else content)
    source = Source(path)
    receiver = Receiver(knows)
    file = FileState(size=source.size, block_size=MIN_BLOCK)
    with ThreadPoolExecutor(1) as threads:
        receiver.pages = pages = KnownPages(
            file, source, ask=receiver.ask, threads=threads, ahead=AHEAD, baseline=baseline
        )
        scan = asyncio.ensure_future(pages.run())
        yield file.schedule, pages, receiver
        scan.cancel()
        await asyncio.gather(scan, return_exceptions=True)
    source.close()


async def taken(schedule, pages):
    """What the encoder gets for the next block."""
    index = schedule.take()
    async with asyncio.timeout(5):
        return index, await pages.get(index)


async def test_a_scan_that_rarely_asks_is_never_further_ahead_of_the_encoder_than_one_that_asks(tmp_path):
    async with asking(tmp_path / "disk.img", lambda index: False) as (schedule, pages, receiver):
        for _ in range(BLOCKS):
            index, known = await taken(schedule, pages)
            assert not any(known or b"")
            await asyncio.sleep(0.001)
            assert max(receiver.asked) <= index + AHEAD
        assert len(receiver.asked) < 2 * FRUITLESS_ANSWERS


async def test_where_known_pages_begin_again_every_block_is_asked_for_that_is_still_to_come(tmp_path):
    begin = FRUITLESS_ANSWERS + 5
    async with asking(tmp_path / "disk.img", lambda index: index >= begin) as (schedule, pages, receiver):
        # Where the first rare question falls depends on how soon the fruitless answers came.
        found = [await taken(schedule, pages) for _ in range(begin // 2)]
        while begin not in receiver.asked:
            await asyncio.sleep(0.001)
        found += [await taken(schedule, pages) for _ in range(BLOCKS - len(found))]
    assert [index for index, known in found if known == KNOWN] == list(range(begin, BLOCKS))


async def test_blocks_that_go_without_asking_do_not_hold_the_scan_up(tmp_path):
    async with asking(tmp_path / "disk.img", lambda index: True) as (schedule, pages, receiver):
        while len(receiver.asked) < AHEAD:
            await asyncio.sleep(0.001)
        schedule.take_run(0, AHEAD)
        assert await taken(schedule, pages) == (AHEAD, KNOWN)


async def test_pages_of_the_baseline_are_not_asked_for(tmp_path):
    old = os.urandom(MIN_BLOCK)
    half = old[: MIN_BLOCK // 2] + os.urandom(MIN_BLOCK // 2)
    zeros = old[:-PAGE] + bytes(PAGE)
    (tmp_path / "old.img").write_bytes(old)
    with Baseline(tmp_path / "old.img") as baseline:
        content = old + half + zeros
        async with asking(tmp_path / "disk.img", lambda index: True, content=content, baseline=baseline) as (
            schedule,
            pages,
            receiver,
        ):
            found = [await taken(schedule, pages) for _ in range(3)]
    assert found == [(0, None), (1, KNOWN), (2, None)]
    new = fingerprints(memoryview(half)).tolist()[PAGES // 2 :]
    assert [query.fingerprints for query in receiver.queries] == [(*[0] * (PAGES // 2), *new)]

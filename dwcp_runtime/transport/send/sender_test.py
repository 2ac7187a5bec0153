import asyncio
import os
import shutil
import time
from contextlib import asynccontextmanager
from unittest.mock import Mock

import pytest

from dwcp_runtime.encoding import file_blocks, page_index
from dwcp_runtime.encoding.inventory import Inventory
from dwcp_runtime.encoding.pages import PAGE
from dwcp_runtime.transport.connection import frame_connection
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.receive import block_sink, incoming, known_pages
from dwcp_runtime.transport.receive.block_sink import BlockSink
from dwcp_runtime.transport.receive.budgets import DiskSpace
from dwcp_runtime.transport.receive.receiver import Receiver
from dwcp_runtime.transport.receive.staging import Staging
from dwcp_runtime.transport.receive.streams import WORKING_BUFFERS
from dwcp_runtime.transport.send.conftest import start_transfer, succeeded
from dwcp_runtime.transport.send.file_source import FileSource
from dwcp_runtime.transport.send.stream_supervisor import TICK_SECONDS
from dwcp_runtime.transport.wire.capabilities import ALL, SINGLE_FILE, Capability, Offer
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.fakes.transfer_ends import image, random_bytes, receiving
from tests.harness.wait import until

SIZE = 40 * MIN_BLOCK + 17
SLOW = {"level": 0, "rate_limit": 8_000_000, "streams": (1, 1)}
"""Options that make a transfer of SIZE bytes slow enough to interrupt."""


@pytest.fixture
def source(tmp_path):
    return image(tmp_path / "disk.img", SIZE)


def rewrite(source, content):
    """Overwrite the start of a file without changing its timestamps."""
    before = source.stat()
    with source.open("r+b") as file:
        file.write(content)
    os.utime(source, ns=(before.st_atime_ns, before.st_mtime_ns))


@asynccontextmanager
async def receiver_with_images(directory, images, **options):
    """Run a receiver that has indexed `images`, a mapping from names to contents."""
    directory.mkdir()
    for name, content in images.items():
        (directory / name).write_bytes(content)
    async with receiving(directory, **options) as ends:
        await until(lambda: ends.receiver._images.inventory is not None)
        await until(lambda: not images or ends.receiver._images.inventory.pages > 0)
        yield ends


@pytest.mark.parametrize("size", [0, 1, MIN_BLOCK - 1, MIN_BLOCK, MIN_BLOCK + 1, SIZE])
async def test_file_of_any_size_arrives_complete_without_errors(tmp_path, ends, size):
    source = image(tmp_path / "disk.img", size)
    assert succeeded(await ends.send(source))
    assert ends.received_files() == {"disk.img": source.read_bytes()}
    await until(lambda: bool(ends.ended))
    assert [ended.state for ended in ends.ended] == [State.DONE]
    assert not ends.reported


async def test_both_sides_report_the_peak_stream_count_after_the_transfer(tmp_path, ends):
    done = await ends.send(image(tmp_path / "disk.img", SIZE), **{**SLOW, "streams": (3, 3)})
    await until(lambda: bool(ends.ended))
    for progress in (done, *ends.ended):
        assert (progress.streams, progress.most_streams) == (0, 3)


async def test_error_message_shows_whether_it_came_from_the_peer(tmp_path, ends):
    (tmp_path / "there" / "disk.img").mkdir()
    refused = await ends.send(image(tmp_path / "disk.img", 100))
    message = "a directory with that name exists"
    assert refused.error.startswith("the peer reports: ") and message in refused.error
    assert message in ends.ended[0].error and "the peer reports" not in ends.ended[0].error


async def test_holes_are_not_sent_and_stay_holes_at_the_receiver(tmp_path, ends):
    source = tmp_path / "disk.img"
    with source.open("wb") as file:
        file.truncate(1 << 30)
        file.seek(700 << 20)
        file.write(random_bytes(MIN_BLOCK))
    done = await ends.send(source)
    assert succeeded(done)
    assert done.wire < 3 * MIN_BLOCK
    arrived = (tmp_path / "there" / "disk.img").stat()
    assert arrived.st_size == 1 << 30
    assert arrived.st_blocks * 512 < 1 << 20
    with (tmp_path / "there" / "disk.img").open("rb") as file:
        file.seek(700 << 20)
        assert file.read(MIN_BLOCK) == random_bytes(MIN_BLOCK)


async def test_resume_does_not_read_holes(tmp_path, ends, monkeypatch):
    read = FileSource.read
    read_sizes = []

    def count(self, offset, into):
        read_sizes.append(len(into))
        read(self, offset, into)

    source = tmp_path / "disk.img"
    with source.open("wb") as file:
        file.write(random_bytes(MIN_BLOCK))
        file.truncate(100 * MIN_BLOCK + 17)
    assert succeeded(await ends.send(source))
    monkeypatch.setattr(FileSource, "read", count)
    again = await ends.send(source)
    assert (again.wire, again.resumed) == (0, source.stat().st_size)
    assert read_sizes == [MIN_BLOCK]


def mixed_content():
    """Return content for every codec: zeros, text and pseudorandom bytes."""
    return b"".join(
        bytes(2 * MIN_BLOCK) + b"a line of a log\n" * 8192 + random_bytes(MIN_BLOCK, seed=seed)
        for seed in range(2)
    )


WITHOUT = [Capability(0), *(SINGLE_FILE & ~Capability.STALLS), ALL & ~Capability.STALLS]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("sender_lacks", "receiver_lacks"),
    [(one, Capability(0)) for one in WITHOUT]
    + [(Capability(0), one) for one in WITHOUT[1:]]
    + [(Capability.ZSTD, Capability.SPARSE), (Capability.REFERENCES, Capability.PREFIX)],
)
async def test_peers_with_different_capabilities_use_only_common_codecs(
    tmp_path, sender_lacks, receiver_lacks
):
    old, source = tmp_path / "old.img", tmp_path / "disk.img"
    old.write_bytes(mixed_content())
    source.write_bytes(mixed_content()[MIN_BLOCK:] + random_bytes(3 * MIN_BLOCK, seed=9))
    offer, agreed = Offer(capabilities=ALL & ~sender_lacks), ALL & ~sender_lacks & ~receiver_lacks
    images = {"old.img": mixed_content()}
    async with receiver_with_images(
        tmp_path / "there", images, offer=Offer(capabilities=ALL & ~receiver_lacks)
    ) as ends:
        for name, baseline in (("without", None), ("with", old)):
            done = await ends.send(source, name, offer=offer, baseline=baseline, level=3)
            assert succeeded(done)
            assert (tmp_path / "there" / name).read_bytes() == source.read_bytes()
            for codec, needed in (
                ("zero", Capability.SPARSE),
                ("zstd", Capability.ZSTD),
                ("prefix", Capability.PREFIX),
                ("pages", Capability.PREFIX | Capability.REFERENCES),
            ):
                assert needed & agreed or not done.blocks.get(codec)
        assert not ends.reported


async def test_block_size_is_reduced_to_the_receivers_maximum(source, tmp_path):
    async with receiving(tmp_path / "there", offer=Offer(max_block=MIN_BLOCK)) as ends:
        done = await ends.send(source, block_size=4 * MIN_BLOCK)
        assert succeeded(done)
        assert sum(done.blocks.values()) == SIZE // MIN_BLOCK + 1
        again = await ends.send(source, block_size=4 * MIN_BLOCK)
        assert (again.wire, again.resumed) == (0, SIZE)
        assert ends.received_files() == {"disk.img": source.read_bytes()}


async def test_no_page_queries_are_sent_at_level_zero(tmp_path, source, monkeypatch):
    queries = []
    monkeypatch.setattr(Inventory, "lookup", lambda self, prints: queries.append(prints))
    async with receiver_with_images(tmp_path / "there", {"other.img": source.read_bytes()}) as ends:
        assert succeeded(await ends.send(source, level=0))
        assert not queries


@pytest.mark.parametrize("fate", ["changed", "gone"])
async def test_block_with_a_stale_reference_is_resent_without_references(tmp_path, source, monkeypatch, fate):
    lookup = Inventory.lookup

    def lookup_then_invalidate(self, prints):
        locations = lookup(self, prints)
        if fate == "gone":
            (tmp_path / "there/other.img").unlink(missing_ok=True)
        else:
            monkeypatch.setattr(Inventory, "read", lambda self, places, first, into: True)
        return locations

    monkeypatch.setattr(Inventory, "lookup", lookup_then_invalidate)
    async with receiver_with_images(tmp_path / "there", {"other.img": source.read_bytes()}) as ends:
        done = await ends.send(source, level=1)
        assert succeeded(done)
        assert done.blocks["pages"] > 0
        assert done.resent > 0
        assert ends.received_files()["disk.img"] == source.read_bytes()


@pytest.mark.parametrize("remote_baseline", ["same", "none", "other"])
async def test_baseline_saves_bytes_if_both_sides_have_it_and_is_harmless_otherwise(
    tmp_path, source, remote_baseline
):
    old = image(tmp_path / "old.img", SIZE)
    content = old.read_bytes()
    source.write_bytes(content[:MIN_BLOCK] + b"new" * 2000 + content[MIN_BLOCK + 6000 :])
    images = {"same": {"old.img": content}, "none": {}, "other": {"old.img": random_bytes(SIZE, seed=5)}}
    # Without page queries, only the baseline can save bytes.
    offer = Offer(capabilities=ALL & ~Capability.REFERENCES)
    async with receiver_with_images(tmp_path / "there", images[remote_baseline]) as ends:
        done = await ends.send(source, baseline=old, level=3, offer=offer)
        assert succeeded(done)
        assert ends.received_files()["disk.img"] == source.read_bytes()
        assert (done.wire < SIZE // 4) == done.baseline_used == (remote_baseline == "same")


async def test_pages_missing_from_the_baseline_are_referenced_in_other_images(tmp_path, source):
    old = image(tmp_path / "old.img", SIZE)
    one, other = old.read_bytes(), random_bytes(SIZE, seed=2)
    half = 10 * MIN_BLOCK + 4 * PAGE
    source.write_bytes(one[:half] + other[8 * PAGE : half])
    async with receiver_with_images(tmp_path / "there", {"old.img": one, "other.img": other}) as ends:
        await until(lambda: ends.receiver._images.inventory.pages == 2 * SIZE // PAGE)
        done = await ends.send(source, baseline=old, level=3)
        assert succeeded(done)
        assert done.wire < SIZE // 50
        assert ends.received_files()["disk.img"] == source.read_bytes()


@pytest.mark.parametrize("cancel_task", [False, True])
async def test_cancel_stops_reading_the_baseline(tmp_path, ends, block_calls, cancel_task):
    reads, resume = block_calls(file_blocks, "read_into")
    old = image(tmp_path / "old.img", 4 * page_index.ROOT_BLOCK_BYTES)
    sender = ends.sender(image(tmp_path / "disk.img", SIZE), baseline=old)
    running = asyncio.ensure_future(sender.run())
    await until(lambda: bool(reads))
    (running if cancel_task else sender).cancel()
    asyncio.get_running_loop().call_later(0.1, resume.set)
    await asyncio.gather(running, return_exceptions=True)
    assert sender.progress().state is State.CANCELLED
    assert [offset for _, offset, _ in reads] == [0]


async def test_baseline_modified_during_transfer_causes_resends_but_no_corruption(
    tmp_path, source, monkeypatch
):
    class CorruptBaselineFile(known_pages.BaselineFile):
        def read_into(self, offset, into):
            into[:] = bytes(len(into))
            return True

    monkeypatch.setattr(known_pages, "BaselineFile", CorruptBaselineFile)
    old = image(tmp_path / "old.img", SIZE)
    source.write_bytes(old.read_bytes()[:-100] + b"x" * 100)
    async with receiver_with_images(tmp_path / "there", {"old.img": old.read_bytes()}) as ends:
        done = await ends.send(source, baseline=old, level=3)
        assert succeeded(done)
        assert done.resent > 0
        assert ends.received_files()["disk.img"] == source.read_bytes()


def touch(source):
    os.utime(source, ns=(1, 1))


def copy(source):
    new = source.with_suffix(".new")
    new.write_bytes(source.read_bytes())
    new.replace(source)


async def interrupt_transfer(ends, source):
    """Interrupt a transfer after a quarter of the image, let the receiver notice, and return the sender."""
    first = ends.sender(source, **SLOW)
    running = await start_transfer(first, SIZE // 4)
    running.cancel()
    with pytest.raises(asyncio.CancelledError):
        await running
    assert first.progress().state is State.CANCELLED
    assert ends.received_files() == {}
    await until(lambda: bool(ends.ended))
    return first


@pytest.mark.parametrize("modify", [lambda source: None, touch, copy], ids=["as-it-was", "touched", "copied"])
async def test_resume_sends_only_the_blocks_that_were_not_durable(source, ends, modify):
    first = await interrupt_transfer(ends, source)
    stored = ends.ended[0].durable
    modify(source)
    done = await ends.send(source, level=0)
    assert succeeded(done)
    # When the connection ends, the receiver makes the blocks that it has written durable.
    assert done.resumed >= max(stored, first.progress().durable)
    assert done.wire < SIZE - done.resumed + 100 * (SIZE // MIN_BLOCK + 1)
    assert done.resent == 0
    assert ends.received_files() == {"disk.img": source.read_bytes()}


async def test_partial_file_survives_a_temporary_lack_of_space(source, ends, monkeypatch):
    await interrupt_transfer(ends, source)
    with monkeypatch.context() as patched:
        patched.setattr(DiskSpace, "reserve", Mock(side_effect=DwcpError(ErrorCode.NO_SPACE, "")))
        assert (await ends.send(source, **SLOW)).code == "no-space"
    await until(lambda: len(ends.ended) == 2)
    done = await ends.send(source)
    assert succeeded(done)
    assert done.resumed >= ends.ended[0].durable


async def test_resume_never_mixes_old_and_new_content_of_a_modified_file(source, ends):
    await interrupt_transfer(ends, source)
    rewrite(source, random_bytes(SIZE, seed=7))
    assert succeeded(await ends.send(source))
    assert ends.received_files() == {"disk.img": source.read_bytes()}


async def test_outdated_blocks_are_not_published_while_their_replacements_are_in_flight(
    source, ends, monkeypatch
):
    with monkeypatch.context() as patched:
        patched.setattr(Staging, "publish", Mock(side_effect=DwcpError(ErrorCode.NO_SPACE, "")))
        assert (await ends.send(source)).code == "no-space"
    rewrite(source, random_bytes(SIZE, seed=7))
    assert succeeded(await ends.send(source, **SLOW))
    assert ends.received_files() == {"disk.img": source.read_bytes()}


async def test_file_modified_during_transfer_is_not_published_and_retry_sends_only_changes(source, ends):
    sender = ends.sender(source, **SLOW)
    running = await start_transfer(sender)
    with source.open("r+b") as file:
        file.write(b"changed")
    await until(lambda: sender.progress().source_changed)
    assert sender.progress().state is State.RUNNING
    failed = await running
    assert failed.code == "source-changed"
    assert sender.error.code is ErrorCode.SOURCE_CHANGED
    assert ends.received_files() == {}
    again = await ends.send(source)
    assert succeeded(again)
    assert again.resumed >= SIZE - 2 * MIN_BLOCK


async def test_block_reread_after_the_final_source_check_does_not_change_the_root(source, ends, monkeypatch):
    sender, check = ends.sender(source), FileSource.check_unchanged

    def check_then_reread(self, sent, block_size):
        check(self, sent, block_size)
        # Simulate a block that was lost in flight, modified, and then read again.
        sender._file.set_digest(0, b"0123456789abcdef")

    monkeypatch.setattr(FileSource, "check_unchanged", check_then_reread)
    assert succeeded(await sender.run())
    assert ends.received_files() == {"disk.img": source.read_bytes()}


async def test_blocks_lost_by_the_receiver_are_resent(tmp_path, source, ends):
    running = await start_transfer(ends.sender(source, **SLOW), SIZE // 4)
    ends.close_control_connections()
    await until(lambda: bool(ends.ended))
    shutil.rmtree(tmp_path / "there" / ".dwcp" / "incoming")
    done = await running
    assert succeeded(done)
    assert done.resumed == 0
    assert ends.received_files() == {"disk.img": source.read_bytes()}


async def test_restarted_transfer_is_retried_as_long_as_it_makes_progress(source, ends):
    assert succeeded(await ends.send(source))
    rewrite(source, b"another content")
    # The published file matches except for its first block, so the receiver discards all its blocks and
    # starts over.
    sender = ends.sender(source, retry_timeout=0.5, **SLOW)
    running = await start_transfer(sender, SIZE * 0.9)
    await until(lambda: SIZE * 0.5 < sender.progress().durable < SIZE * 0.9)
    ends.close_control_connections()
    assert succeeded(await running)


@pytest.mark.slow
async def test_second_transfer_to_the_same_name_waits_for_the_first(tmp_path, ends):
    first = image(tmp_path / "first.img", SIZE)
    second = image(tmp_path / "second.img", SIZE, seed=2)
    sender = ends.sender(first, "disk.img", **SLOW)
    running = await start_transfer(sender)
    waiting = asyncio.ensure_future(ends.send(second, "disk.img"))
    assert succeeded(await running)
    assert succeeded(await waiting)
    assert ends.received_files() == {"disk.img": second.read_bytes()}
    assert any(problem.code is ErrorCode.BUSY for problem in ends.reported)


async def test_draining_receiver_finishes_running_transfers_and_rejects_new_ones(source, ends):
    running = await start_transfer(ends.sender(source, **SLOW))
    ends.receiver.drain()
    assert (await ends.send(source, "other.img", retry_timeout=0.0)).code == "draining"
    await ends.receiver.wait_idle()
    assert succeeded(await running)
    assert set(ends.received_files()) == {"disk.img"}


async def test_sender_reports_draining_when_the_receiver_is_slow_to_flush_its_disk(source, ends, monkeypatch):
    running = await start_transfer(ends.sender(source, retry_timeout=0.0, **SLOW))
    close = Staging.close

    def slow_close(staging):
        time.sleep(3 * TICK_SECONDS)
        close(staging)

    monkeypatch.setattr(Staging, "close", slow_close)
    ends.receiver.drain()
    await ends.receiver.interrupt()
    assert (await running).code == "draining"


async def test_repeatedly_rejected_block_fails_the_transfer_as_corrupt(tmp_path, ends, monkeypatch):
    monkeypatch.setattr(block_sink, "digest", lambda body: bytes(16))
    failed = await ends.send(image(tmp_path / "disk.img", MIN_BLOCK))
    assert (failed.state, failed.code) == (State.FAILED, "corrupt")
    assert "rejected block 0" in failed.error
    assert ends.received_files() == {}


async def test_internal_receiver_error_is_reported_on_both_sides_without_hanging(tmp_path, ends, monkeypatch):
    monkeypatch.setattr(BlockSink, "store", Mock(side_effect=ZeroDivisionError))
    failed = await ends.send(image(tmp_path / "disk.img", MIN_BLOCK))
    assert (failed.state, failed.code) == (State.FAILED, "internal")
    await until(lambda: bool(ends.ended))
    assert [ended.code for ended in ends.ended] == ["internal"]


async def test_stream_that_is_never_accepted_does_not_fail_the_transfer(tmp_path, ends, monkeypatch):
    from dwcp_runtime.transport.send import stream as send_stream

    monkeypatch.setattr(send_stream, "HANDSHAKE_TIMEOUT_SECONDS", 0.2)
    attach = Receiver._attach
    ignore_next = [True]

    async def ignore_first(self, connection, attached):
        if ignore_next:
            ignore_next.clear()
            await asyncio.sleep(5)
        await attach(self, connection, attached)

    monkeypatch.setattr(Receiver, "_attach", ignore_first)
    assert succeeded(await ends.send(image(tmp_path / "disk.img", SIZE), streams=(1, 1)))


async def test_transfer_longer_than_the_idle_timeout_is_not_interrupted(tmp_path, ends, monkeypatch):
    monkeypatch.setattr(frame_connection, "PING_INTERVAL_SECONDS", 0.1)
    monkeypatch.setattr(frame_connection, "IDLE_TIMEOUT_SECONDS", 0.4)
    # With frequent reports from the receiver, the sender never needs to send a PING.
    monkeypatch.setattr(incoming, "REPORT_INTERVAL_SECONDS", 0.02)
    source = image(tmp_path / "disk.img", 1 << 20)
    done = await ends.send(source, level=0, rate_limit=4_000_000, streams=(1, 1))
    assert succeeded(done)
    assert done.resent == 0
    assert [ended.state for ended in ends.ended] == [State.DONE]
    assert not ends.reported


@pytest.mark.slow
async def test_concurrent_transfers_share_one_memory_budget_and_all_complete(tmp_path):
    block = 1 << 20
    async with receiving(tmp_path / "there", streams=2) as ends:
        budget = ends.receiver._budget
        bound = (2 + WORKING_BUFFERS) * block
        sources = [image(tmp_path / f"{number}.img", 2 * block, seed=number) for number in range(9)]
        options = {"block_size": block, "level": 0, "rate_limit": 80_000_000, "retry_timeout": 15.0}
        sending = [asyncio.ensure_future(ends.send(source, **options)) for source in sources]
        peak = 0
        while not all(one.done() for one in sending):
            held = sum(one._streams.pool.max_bytes for one in ends.receiver._running.values())
            assert held <= budget.allocated <= bound
            peak = max(peak, budget.allocated)
            await asyncio.sleep(0.005)
        assert all(succeeded(one.result()) for one in sending)
        # A single transfer uses half of the budget.
        assert peak > bound // 2
        await until(lambda: budget.allocated == 0)
        assert ends.received_files() == {source.name: source.read_bytes() for source in sources}

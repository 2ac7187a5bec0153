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
from dwcp_runtime.transport.send.conftest import begun, whole
from dwcp_runtime.transport.send.file_source import Source
from dwcp_runtime.transport.send.stream_supervisor import TICK_SECONDS
from dwcp_runtime.transport.wire.capabilities import ALL, Capability, Offer
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.fakes.transfer_ends import image, random_bytes, receiving, until

SIZE = 40 * MIN_BLOCK + 17
SLOW = {"level": 0, "rate_limit": 8_000_000, "streams": (1, 1)}
"""A transfer of SIZE that takes long enough to be interrupted."""


@pytest.fixture
def source(tmp_path):
    return image(tmp_path / "disk.img", SIZE)


def rewrite(source, content):
    """Not even the times say that something happened."""
    before = source.stat()
    with source.open("r+b") as file:
        file.write(content)
    os.utime(source, ns=(before.st_atime_ns, before.st_mtime_ns))


@asynccontextmanager
async def knowing(folder, images, **options):
    """A receiver that has images of these contents, by their names, and knows them."""
    folder.mkdir()
    for name, content in images.items():
        (folder / name).write_bytes(content)
    async with receiving(folder, **options) as ends:
        await until(lambda: ends.receiver._images.inventory is not None)
        await until(lambda: not images or ends.receiver._images.inventory.pages > 0)
        yield ends


@pytest.mark.parametrize("size", [0, 1, MIN_BLOCK - 1, MIN_BLOCK, MIN_BLOCK + 1, SIZE])
async def test_a_file_of_any_size_arrives_whole_and_nobody_complains(tmp_path, ends, size):
    source = image(tmp_path / "disk.img", size)
    assert whole(await ends.send(source))
    assert ends.published() == {"disk.img": source.read_bytes()}
    await until(lambda: bool(ends.ended))
    assert [ended.state for ended in ends.ended] == [State.DONE]
    assert not ends.reported


async def test_both_ends_say_how_many_streams_there_were_when_all_are_closed(tmp_path, ends):
    done = await ends.send(image(tmp_path / "disk.img", SIZE), **{**SLOW, "streams": (3, 3)})
    await until(lambda: bool(ends.ended))
    for progress in (done, *ends.ended):
        assert (progress.streams, progress.most_streams) == (0, 3)


async def test_who_reads_why_a_transfer_failed_can_tell_whose_words_they_are(tmp_path, ends):
    (tmp_path / "there" / "disk.img").mkdir()
    refused = await ends.send(image(tmp_path / "disk.img", 100))
    words = "a directory with that name exists"
    assert refused.error.startswith("the peer reports: ") and words in refused.error
    assert words in ends.ended[0].error and "the peer reports" not in ends.ended[0].error


async def test_holes_of_the_source_cost_nothing_and_are_holes_at_the_receiver(tmp_path, ends):
    source = tmp_path / "disk.img"
    with source.open("wb") as file:
        file.truncate(1 << 30)
        file.seek(700 << 20)
        file.write(random_bytes(MIN_BLOCK))
    done = await ends.send(source)
    assert whole(done)
    assert done.wire < 3 * MIN_BLOCK
    arrived = (tmp_path / "there" / "disk.img").stat()
    assert arrived.st_size == 1 << 30
    assert arrived.st_blocks * 512 < 1 << 20
    with (tmp_path / "there" / "disk.img").open("rb") as file:
        file.seek(700 << 20)
        assert file.read(MIN_BLOCK) == random_bytes(MIN_BLOCK)


async def test_holes_are_not_read_either_when_a_transfer_is_taken_up_again(tmp_path, ends, monkeypatch):
    read = Source.read
    seen = []

    def count(self, offset, into):
        seen.append(len(into))
        read(self, offset, into)

    source = tmp_path / "disk.img"
    with source.open("wb") as file:
        file.write(random_bytes(MIN_BLOCK))
        file.truncate(100 * MIN_BLOCK + 17)
    assert whole(await ends.send(source))
    monkeypatch.setattr(Source, "read", count)
    again = await ends.send(source)
    assert (again.wire, again.resumed) == (0, source.stat().st_size)
    assert seen == [MIN_BLOCK]


def mixed():
    """Something for every codec: zeros, text, and bytes that look random."""
    return b"".join(
        bytes(2 * MIN_BLOCK) + b"a line of a log\n" * 8192 + random_bytes(MIN_BLOCK, seed=seed)
        for seed in range(2)
    )


WITHOUT = [Capability(0), *Capability, ALL]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("here", "there"),
    [(one, Capability(0)) for one in WITHOUT]
    + [(Capability(0), one) for one in WITHOUT[1:]]
    + [(Capability.ZSTD, Capability.SPARSE), (Capability.REFERENCES, Capability.PREFIX)],
)
async def test_two_ends_of_different_abilities_speak_what_both_can(tmp_path, here, there):
    old, source = tmp_path / "old.img", tmp_path / "disk.img"
    old.write_bytes(mixed())
    source.write_bytes(mixed()[MIN_BLOCK:] + random_bytes(3 * MIN_BLOCK, seed=9))
    offer, agreed = Offer(capabilities=ALL & ~here), ALL & ~here & ~there
    images = {"old.img": mixed()}
    async with knowing(tmp_path / "there", images, offer=Offer(capabilities=ALL & ~there)) as ends:
        for name, baseline in (("without", None), ("with", old)):
            done = await ends.send(source, name, offer=offer, baseline=baseline, level=3)
            assert whole(done)
            assert (tmp_path / "there" / name).read_bytes() == source.read_bytes()
            for codec, needed in (
                ("zero", Capability.SPARSE),
                ("zstd", Capability.ZSTD),
                ("prefix", Capability.PREFIX),
                ("pages", Capability.PREFIX | Capability.REFERENCES),
            ):
                assert needed & agreed or not done.blocks.get(codec)
        assert not ends.reported


async def test_a_file_goes_in_blocks_as_large_as_the_receiver_takes(source, tmp_path):
    async with receiving(tmp_path / "there", offer=Offer(max_block=MIN_BLOCK)) as ends:
        done = await ends.send(source, block_size=4 * MIN_BLOCK)
        assert whole(done)
        assert sum(done.blocks.values()) == SIZE // MIN_BLOCK + 1
        again = await ends.send(source, block_size=4 * MIN_BLOCK)
        assert (again.wire, again.resumed) == (0, SIZE)
        assert ends.published() == {"disk.img": source.read_bytes()}


async def test_a_receiver_is_asked_nothing_where_everything_goes_raw(tmp_path, source, monkeypatch):
    asked = []
    monkeypatch.setattr(Inventory, "lookup", lambda self, prints: asked.append(prints))
    async with knowing(tmp_path / "there", {"other.img": source.read_bytes()}) as ends:
        assert whole(await ends.send(source, level=0))
        assert not asked


@pytest.mark.parametrize("fate", ["changed", "gone"])
async def test_a_reference_that_is_wrong_by_now_is_answered_by_the_block(tmp_path, source, monkeypatch, fate):
    lookup = Inventory.lookup

    def and_then(self, wanted):
        found = lookup(self, wanted)
        if fate == "gone":
            (tmp_path / "there/other.img").unlink(missing_ok=True)
        else:
            monkeypatch.setattr(Inventory, "read", lambda self, places, first, into: True)
        return found

    monkeypatch.setattr(Inventory, "lookup", and_then)
    async with knowing(tmp_path / "there", {"other.img": source.read_bytes()}) as ends:
        done = await ends.send(source, level=1)
        assert whole(done)
        assert done.blocks["pages"] > 0
        assert done.resent > 0
        assert ends.published()["disk.img"] == source.read_bytes()


@pytest.mark.parametrize("there", ["same", "none", "other"])
async def test_a_baseline_saves_bytes_where_both_have_it_and_does_no_harm_elsewhere(tmp_path, source, there):
    old = image(tmp_path / "old.img", SIZE)
    content = old.read_bytes()
    source.write_bytes(content[:MIN_BLOCK] + b"new" * 2000 + content[MIN_BLOCK + 6000 :])
    images = {"same": {"old.img": content}, "none": {}, "other": {"old.img": random_bytes(SIZE, seed=5)}}
    # Without inventory questions only the baseline can save anything.
    offer = Offer(capabilities=ALL & ~Capability.REFERENCES)
    async with knowing(tmp_path / "there", images[there]) as ends:
        done = await ends.send(source, baseline=old, level=3, offer=offer)
        assert whole(done)
        assert ends.published()["disk.img"] == source.read_bytes()
        assert (done.wire < SIZE // 4) == done.baseline_used == (there == "same")


async def test_what_the_baseline_does_not_give_is_taken_from_other_images(tmp_path, source):
    old = image(tmp_path / "old.img", SIZE)
    one, other = old.read_bytes(), random_bytes(SIZE, seed=2)
    half = 10 * MIN_BLOCK + 4 * PAGE
    source.write_bytes(one[:half] + other[8 * PAGE : half])
    async with knowing(tmp_path / "there", {"old.img": one, "other.img": other}) as ends:
        await until(lambda: ends.receiver._images.inventory.pages == 2 * SIZE // PAGE)
        done = await ends.send(source, baseline=old, level=3)
        assert whole(done)
        assert done.wire < SIZE // 50
        assert ends.published()["disk.img"] == source.read_bytes()


@pytest.mark.parametrize("by_its_task", [False, True])
async def test_a_sender_that_is_ended_while_it_reads_a_baseline_reads_no_further(
    tmp_path, ends, halted, by_its_task
):
    reads, go_on = halted(file_blocks, "read_into")
    old = image(tmp_path / "old.img", 4 * page_index.ROOT_BLOCK_BYTES)
    sender = ends.sender(image(tmp_path / "disk.img", SIZE), baseline=old)
    running = asyncio.ensure_future(sender.run())
    await until(lambda: bool(reads))
    (running if by_its_task else sender).cancel()
    asyncio.get_running_loop().call_later(0.1, go_on.set)
    await asyncio.gather(running, return_exceptions=True)
    assert sender.progress().state is State.CANCELLED
    assert [offset for _, offset, _ in reads] == [0]


async def test_a_baseline_that_changes_while_it_is_used_costs_bytes_and_nothing_else(
    tmp_path, source, monkeypatch
):
    class Wrong(known_pages.BaselineFile):
        def read_into(self, offset, into):
            into[:] = bytes(len(into))
            return True

    monkeypatch.setattr(known_pages, "BaselineFile", Wrong)
    old = image(tmp_path / "old.img", SIZE)
    source.write_bytes(old.read_bytes()[:-100] + b"x" * 100)
    async with knowing(tmp_path / "there", {"old.img": old.read_bytes()}) as ends:
        done = await ends.send(source, baseline=old, level=3)
        assert whole(done)
        assert done.resent > 0
        assert ends.published()["disk.img"] == source.read_bytes()


def touch(source):
    os.utime(source, ns=(1, 1))


def copy(source):
    new = source.with_suffix(".new")
    new.write_bytes(source.read_bytes())
    new.replace(source)


async def cut(ends, source):
    """A sender that was cancelled after a quarter of the image, when the receiver knows of it."""
    first = ends.sender(source, **SLOW)
    running = await begun(first, SIZE // 4)
    running.cancel()
    with pytest.raises(asyncio.CancelledError):
        await running
    assert first.progress().state is State.CANCELLED
    assert ends.published() == {}
    await until(lambda: bool(ends.ended))
    return first


@pytest.mark.parametrize(
    "meanwhile", [lambda source: None, touch, copy], ids=["as-it-was", "touched", "copied"]
)
async def test_a_sender_that_comes_back_sends_what_was_not_durable_and_no_more(source, ends, meanwhile):
    first = await cut(ends, source)
    kept = ends.ended[0].durable
    meanwhile(source)
    done = await ends.send(source, level=0)
    assert whole(done)
    # The receiver makes durable what it had stored when the connection ended.
    assert done.resumed >= max(kept, first.progress().durable)
    assert done.wire < SIZE - done.resumed + 100 * (SIZE // MIN_BLOCK + 1)
    assert done.resent == 0
    assert ends.published() == {"disk.img": source.read_bytes()}


async def test_what_has_arrived_stays_when_there_is_no_room_for_the_rest_at_the_moment(
    source, ends, monkeypatch
):
    await cut(ends, source)
    with monkeypatch.context() as patched:
        patched.setattr(DiskSpace, "claim", Mock(side_effect=DwcpError(ErrorCode.NO_SPACE, "")))
        assert (await ends.send(source, **SLOW)).code == "no-space"
    await until(lambda: len(ends.ended) == 2)
    done = await ends.send(source)
    assert whole(done)
    assert done.resumed >= ends.ended[0].durable


async def test_a_file_that_changed_between_two_tries_is_never_mixed_with_its_older_self(source, ends):
    await cut(ends, source)
    rewrite(source, random_bytes(SIZE, seed=7))
    assert whole(await ends.send(source))
    assert ends.published() == {"disk.img": source.read_bytes()}


async def test_older_content_that_the_receiver_has_is_not_taken_for_the_files_while_the_new_one_is_on_its_way(
    source, ends, monkeypatch
):
    with monkeypatch.context() as patched:
        patched.setattr(Staging, "publish", Mock(side_effect=DwcpError(ErrorCode.NO_SPACE, "")))
        assert (await ends.send(source)).code == "no-space"
    rewrite(source, random_bytes(SIZE, seed=7))
    assert whole(await ends.send(source, **SLOW))
    assert ends.published() == {"disk.img": source.read_bytes()}


async def test_a_file_that_is_written_to_while_it_is_sent_is_not_published_and_only_the_change_goes_again(
    source, ends
):
    sender = ends.sender(source, **SLOW)
    running = await begun(sender)
    with source.open("r+b") as file:
        file.write(b"changed")
    await until(lambda: sender.progress().source_changed)
    assert sender.progress().state is State.RUNNING
    failed = await running
    assert failed.code == "source-changed"
    assert sender.error.code is ErrorCode.SOURCE_CHANGED
    assert ends.published() == {}
    again = await ends.send(source)
    assert whole(again)
    assert again.resumed >= SIZE - 2 * MIN_BLOCK


async def test_what_is_read_after_the_last_look_at_the_source_is_no_part_of_the_file_that_was_sent(
    source, ends, monkeypatch
):
    sender, look = ends.sender(source), Source.check_unchanged

    def look_and_read_again(self, sent, block_size):
        look(self, sent, block_size)
        # As a block does that was lost on its way and written to meanwhile.
        sender._file.set_digest(0, b"0123456789abcdef")

    monkeypatch.setattr(Source, "check_unchanged", look_and_read_again)
    assert whole(await sender.run())
    assert ends.published() == {"disk.img": source.read_bytes()}


async def test_a_receiver_that_lost_what_it_had_gets_it_again(tmp_path, source, ends):
    running = await begun(ends.sender(source, **SLOW), SIZE // 4)
    ends.cut_control()
    await until(lambda: bool(ends.ended))
    shutil.rmtree(tmp_path / "there" / ".dwcp" / "incoming")
    done = await running
    assert whole(done)
    assert done.resumed == 0
    assert ends.published() == {"disk.img": source.read_bytes()}


async def test_a_transfer_that_had_to_begin_anew_is_tried_again_as_long_as_it_moves(source, ends):
    assert whole(await ends.send(source))
    rewrite(source, b"another content")
    # What was published has all blocks but the first, and is given up for it.
    sender = ends.sender(source, patience=0.5, **SLOW)
    running = await begun(sender, SIZE * 0.9)
    await until(lambda: SIZE * 0.5 < sender.progress().durable < SIZE * 0.9)
    ends.cut_control()
    assert whole(await running)


@pytest.mark.slow
async def test_of_two_files_for_one_name_the_second_waits_until_the_first_is_there(tmp_path, ends):
    first = image(tmp_path / "first.img", SIZE)
    second = image(tmp_path / "second.img", SIZE, seed=2)
    sender = ends.sender(first, "disk.img", **SLOW)
    running = await begun(sender)
    late = asyncio.ensure_future(ends.send(second, "disk.img"))
    assert whole(await running)
    assert whole(await late)
    assert ends.published() == {"disk.img": second.read_bytes()}
    assert any(problem.code is ErrorCode.BUSY for problem in ends.reported)


async def test_a_receiver_that_drains_ends_what_runs_and_begins_nothing(source, ends):
    running = await begun(ends.sender(source, **SLOW))
    ends.receiver.drain()
    assert (await ends.send(source, "other.img", patience=0.0)).code == "draining"
    await ends.receiver.wait_idle()
    assert whole(await running)
    assert set(ends.published()) == {"disk.img"}


async def test_sender_reports_draining_when_the_receiver_is_slow_to_flush_its_disk(source, ends, monkeypatch):
    running = await begun(ends.sender(source, patience=0.0, **SLOW))
    close = Staging.close

    def slow_close(staging):
        time.sleep(3 * TICK_SECONDS)
        close(staging)

    monkeypatch.setattr(Staging, "close", slow_close)
    ends.receiver.drain()
    await ends.receiver.interrupt()
    assert (await running).code == "draining"


async def test_a_receiver_that_refuses_a_block_again_and_again_ends_the_transfer(tmp_path, ends, monkeypatch):
    monkeypatch.setattr(block_sink, "digest", lambda body: bytes(16))
    failed = await ends.send(image(tmp_path / "disk.img", MIN_BLOCK))
    assert (failed.state, failed.code) == (State.FAILED, "corrupt")
    assert "rejected block 0" in failed.error
    assert ends.published() == {}


async def test_a_mistake_of_the_receiver_is_told_to_both_ends_and_no_hang(tmp_path, ends, monkeypatch):
    monkeypatch.setattr(BlockSink, "store", Mock(side_effect=ZeroDivisionError))
    failed = await ends.send(image(tmp_path / "disk.img", MIN_BLOCK))
    assert (failed.state, failed.code) == (State.FAILED, "internal")
    await until(lambda: bool(ends.ended))
    assert [ended.code for ended in ends.ended] == ["internal"]


async def test_a_data_stream_that_is_never_let_in_does_not_end_the_transfer(tmp_path, ends, monkeypatch):
    from dwcp_runtime.transport.send import stream as send_stream

    monkeypatch.setattr(send_stream, "GREETING_SECONDS", 0.2)
    attach = Receiver._attach
    deaf = [True]

    async def once(self, connection, attached):
        if deaf:
            deaf.clear()
            await asyncio.sleep(5)
        await attach(self, connection, attached)

    monkeypatch.setattr(Receiver, "_attach", once)
    assert whole(await ends.send(image(tmp_path / "disk.img", SIZE), streams=(1, 1)))


async def test_a_transfer_longer_than_the_silence_that_is_borne_is_not_interrupted(
    tmp_path, ends, monkeypatch
):
    monkeypatch.setattr(frame_connection, "PING_SECONDS", 0.1)
    monkeypatch.setattr(frame_connection, "SILENCE_SECONDS", 0.4)
    # A receiver that reports often keeps the sender from ever asking for a sign of life.
    monkeypatch.setattr(incoming, "REPORT_SECONDS", 0.02)
    source = image(tmp_path / "disk.img", 1 << 20)
    done = await ends.send(source, level=0, rate_limit=4_000_000, streams=(1, 1))
    assert whole(done)
    assert done.resent == 0
    assert [ended.state for ended in ends.ended] == [State.DONE]
    assert not ends.reported


@pytest.mark.slow
async def test_transfers_that_come_together_share_the_memory_of_one_and_all_arrive(tmp_path):
    block = 1 << 20
    async with receiving(tmp_path / "there", streams=2) as ends:
        budget = ends.receiver._budget
        bound = (2 + WORKING_BUFFERS) * block
        sources = [image(tmp_path / f"{number}.img", 2 * block, seed=number) for number in range(9)]
        many = {"block_size": block, "level": 0, "rate_limit": 80_000_000, "patience": 15.0}
        sending = [asyncio.ensure_future(ends.send(source, **many)) for source in sources]
        most = 0
        while not all(one.done() for one in sending):
            held = sum(one._streams.pool.bound for one in ends.receiver._running.values())
            assert held <= budget.taken <= bound
            most = max(most, budget.taken)
            await asyncio.sleep(0.005)
        assert all(whole(one.result()) for one in sending)
        # One alone has half of all.
        assert most > bound // 2
        await until(lambda: budget.taken == 0)
        assert ends.published() == {source.name: source.read_bytes() for source in sources}

import asyncio
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from unittest.mock import Mock

import pytest

from dwcp_runtime.encoding import file_blocks, page_index
from dwcp_runtime.encoding.inventory import Inventory
from dwcp_runtime.transport.connection import frame_connection
from dwcp_runtime.transport.connection.frame_connection import FrameConnection, greet
from dwcp_runtime.transport.connection.listen import ConnectionLimits
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.receive import receiver as receiver_module
from dwcp_runtime.transport.receive.budgets import MemoryBudget
from dwcp_runtime.transport.receive.staging import INCOMING, Staging
from dwcp_runtime.transport.wire import preamble
from dwcp_runtime.transport.wire.capabilities import Offer
from dwcp_runtime.transport.wire.conftest import feed
from dwcp_runtime.transport.wire.connection_role import Lane
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_codec import encode
from dwcp_runtime.transport.wire.frame_decoder import FrameDecoder
from dwcp_runtime.transport.wire.frames import Drain, Error, Finish, Hello, Opened, Ping
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.fakes.transfer_ends import image, random_bytes, receiving, until
from tests.fakes.transfer_peer import (
    TRANSFER,
    connect,
    control,
    data,
    finished,
    heard,
    opening,
    send,
    whole_of,
)


async def test_a_receiver_that_ends_reads_no_image_to_its_end(tmp_path, halted):
    folder = tmp_path / "there"
    folder.mkdir()
    source = image(folder / "large.img", 8 * page_index.ROOT_BLOCK_BYTES)
    reads, go_on = halted(file_blocks, "read_into")
    async with receiving(folder):
        await until(lambda: bool(reads))
    go_on.set()
    await asyncio.get_running_loop().shutdown_default_executor()
    assert [offset for _, offset, _ in reads] == [0]
    assert list(Inventory(folder, folder / ".dwcp" / "inventory").missing()) == [source]


async def test_what_has_just_arrived_is_known_before_old_images(tmp_path, halted):
    folder = tmp_path / "there"
    folder.mkdir()
    for name in ("old", "older"):
        image(folder / name, page_index.ROOT_BLOCK_BYTES)
    source = image(tmp_path / "new", page_index.ROOT_BLOCK_BYTES)
    learned, go_on = halted(Inventory, "add")
    async with receiving(folder) as ends:
        await until(lambda: bool(learned))
        await ends.send(source)
        go_on.set()
        await until(lambda: len(learned) == 3)
    assert learned[1][1].name == "new"


async def test_of_senders_that_come_back_while_the_old_connection_ends_one_stays_and_is_found(ends):
    content = random_bytes(MIN_BLOCK)
    _, expected = whole_of(content)
    await control(ends, len(content))
    back = await asyncio.gather(*(control(ends, len(content)) for _ in range(4)), return_exceptions=True)
    assert {each.code for each in back if isinstance(each, DwcpError)} <= {ErrorCode.BUSY}
    connections = dict(reversed(each) for each in back if not isinstance(each, DwcpError))
    (token,) = (incoming.token for incoming in ends.receiver._running.values())
    stream = await data(ends, token)
    await send(stream, 0, content)
    await connections[token].send(Finish(root=expected))
    await finished(connections[token])
    assert ends.published() == {"disk.img": content}


async def test_a_sender_that_comes_back_hears_that_it_is_waited_for_while_the_disk_is_slow(
    ends, monkeypatch, halted
):
    await control(ends, MIN_BLOCK)
    monkeypatch.setattr(frame_connection, "PING_SECONDS", 0.05)
    _, go_on = halted(Staging, "sync")
    back = await connect(ends, Lane.CONTROL_FROM_RECEIVER, opening(MIN_BLOCK))
    await heard(back, Ping)
    go_on.set()
    await heard(back, Opened)


async def test_an_open_that_waited_for_the_old_connection_begins_nothing_when_no_more_shall_begin(ends):
    await control(ends, MIN_BLOCK)
    (running,) = ends.receiver._running.values()
    supersede = running.supersede

    def and_drain():
        supersede()
        ends.receiver.drain()

    running.supersede = and_drain
    connection = await connect(ends, Lane.CONTROL_FROM_RECEIVER, opening(MIN_BLOCK))
    await heard(connection, Drain)


async def test_the_folder_of_a_receiver_may_be_a_link(tmp_path):
    (tmp_path / "elsewhere").mkdir()
    (tmp_path / "there").symlink_to(tmp_path / "elsewhere")
    async with receiving(tmp_path / "there") as ends:
        source = image(tmp_path / "disk.img", MIN_BLOCK)
        assert (await ends.send(source)).state is State.DONE
        assert (tmp_path / "elsewhere" / "disk.img").read_bytes() == source.read_bytes()


async def test_news_that_nobody_takes_hold_up_no_end(ends, tmp_path):
    ends.receiver._on_ended = Mock(side_effect=OSError("no space left on device"))
    sent = await ends.send(image(tmp_path / "disk.img", MIN_BLOCK))
    assert sent.state is State.DONE
    await ends.receiver.interrupt()
    assert ends.reported == []


@pytest.mark.parametrize(
    ("said", "answer"),
    [
        (b"DWCP\x02\x02\0\0" + bytes(300), preamble.OURS),
        (b"DWCP\x01\x01\0\0" + bytes(300), preamble.OURS),
        (b"GET / HTTP/1.1\r\n\r\n", b""),
    ],
)
async def test_a_greeting_that_is_refused_gets_its_whole_answer_and_an_end_not_a_reset(ends, said, answer):
    channel = await ends.dial()
    await channel.send(said)
    heard = bytearray()
    part = memoryview(bytearray(100))
    while count := await channel.read_some(part):
        heard += part[:count]
    assert heard.startswith(answer)


@pytest.mark.parametrize(
    "hello",
    [b"", encode(Hello(capabilities=0, max_block=MIN_BLOCK, max_streams=1))],
    ids=["before hello", "after it"],
)
async def test_a_peer_that_stops_in_its_greeting_is_told_that_its_time_is_over(tmp_path, monkeypatch, hello):
    monkeypatch.setattr(frame_connection, "GREETING_SECONDS", 0.3)
    monkeypatch.setattr(receiver_module, "GREETING_SECONDS", 0.3)
    async with receiving(tmp_path / "there", limits=ConnectionLimits(greeting_seconds=0.3)) as ends:
        channel = await ends.dial()
        # Neither half of its time is too long.
        await asyncio.sleep(0.2)
        await channel.send(preamble.OURS + hello)
        said = bytearray()
        part = memoryview(bytearray(100))
        while count := await channel.read_some(part):
            said += part[:count]
        decoder = FrameDecoder(lane=Lane.HELLO, max_block=MIN_BLOCK)
        assert said.startswith(preamble.OURS)
        frames = feed(decoder, bytes(said[len(preamble.OURS) :]))
        assert [type(event.frame) for event in frames] == [Hello, Error]
        assert frames[-1].frame.to_error().code is ErrorCode.TIMEOUT
        channel.close()


async def test_of_two_commands_that_send_the_same_file_one_goes_on_and_the_other_is_told(ends, tmp_path):
    source = image(tmp_path / "disk.img", 64 * MIN_BLOCK)
    slow = {"rate_limit": 8 * len(source.read_bytes()), "patience": 60.0}
    first, second = ends.sender(source, **slow), ends.sender(source, **slow)
    running = asyncio.ensure_future(first.run())
    await until(lambda: first.progress().durable > 0)
    assert (await second.run()).state is State.DONE
    lost = await running
    assert (lost.state, lost.code) == (State.FAILED, "busy")
    assert "two commands" in lost.error
    # The receiver can't know: one sender that lost its connection looks the same.
    assert "the sender reconnected, or" in ends.ended[0].error


async def test_a_receiver_lets_in_no_more_streams_than_the_sender_offers(ends):
    channel = await ends.dial()
    agreement = await greet(channel, Offer(max_streams=3), initiator=True, first=opening(MIN_BLOCK))
    connection = FrameConnection(channel, agreement, Lane.CONTROL_FROM_RECEIVER)
    assert (await connection.expect(Opened)).streams == 3


async def test_a_stream_with_a_guessed_token_or_one_more_than_is_allowed_is_not_let_in(ends):
    _, token = await control(ends, MIN_BLOCK)
    for secret, number, code in ((bytes(16), 1, ErrorCode.UNKNOWN_TRANSFER), (token, 513, ErrorCode.LIMIT)):
        with pytest.raises(DwcpError) as refused:
            await data(ends, secret, stream=number)
        assert refused.value.code is code


async def test_a_receiver_without_room_for_another_transfer_is_busy(ends, monkeypatch):
    for no_room in ((receiver_module, "MOST_TRANSFERS", 0), (MemoryBudget, "join", lambda *_: None)):
        with monkeypatch.context() as patched:
            patched.setattr(*no_room)
            with pytest.raises(DwcpError) as refused:
                await control(ends, MIN_BLOCK)
        assert (refused.value.code, refused.value.retryable) == (ErrorCode.BUSY, True)


async def test_a_sender_whose_place_is_taken_while_its_stage_is_verified_is_told_so(ends, monkeypatch):
    verifying = threading.Event()
    open_stage = Staging.open

    def slowly(folder, wanted, *, on_progress, **options):
        while not verifying.is_set():
            verifying.set()
            while True:
                on_progress(1)
        return open_stage(folder, wanted, on_progress=on_progress, **options)

    monkeypatch.setattr(Staging, "open", slowly)
    first = await connect(ends, Lane.CONTROL_FROM_RECEIVER, opening(MIN_BLOCK))
    await until(verifying.is_set)
    await control(ends, MIN_BLOCK)
    with pytest.raises(DwcpError) as told:
        await heard(first, Opened)
    assert (told.value.code, told.value.retryable) == (ErrorCode.BUSY, False)


async def test_a_stage_that_is_verified_holds_up_no_other_transfer(tmp_path, monkeypatch):
    verifying, go_on, waited = threading.Event(), threading.Event(), []
    open_stage = Staging.open

    def slowly(folder, wanted, **options):
        if wanted.transfer == TRANSFER:
            verifying.set()
            waited.append(go_on.wait(10))
        return open_stage(folder, wanted, **options)

    monkeypatch.setattr(Staging, "open", slowly)
    # However many threads the loop has, as many stages may be verified.
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(max_workers=1))
    async with receiving(tmp_path / "there") as ends:
        connection = await connect(ends, Lane.CONTROL_FROM_RECEIVER, opening(MIN_BLOCK))
        await until(verifying.is_set)
        sent = await ends.send(image(tmp_path / "other.img", MIN_BLOCK))
        assert (sent.state, waited) == (State.DONE, [])
        go_on.set()
        await heard(connection, Opened)
        connection.channel.close()


async def test_a_transfer_that_ends_by_a_mistake_in_its_opening_gives_its_memory_back(ends, monkeypatch):
    monkeypatch.setattr(Staging, "open", Mock(side_effect=ValueError("a name that cannot be spelt")))
    connection = await connect(ends, Lane.CONTROL_FROM_RECEIVER, opening(MIN_BLOCK))
    with pytest.raises(DwcpError, match="internal: "):
        await heard(connection, Opened)
    assert ends.receiver._budget.taken == 0


async def test_a_name_that_is_no_name_is_shown_to_nobody(ends, tmp_path):
    wanted = replace(opening(MIN_BLOCK), name="a\n\x1b]0;done")
    connection = await connect(ends, Lane.CONTROL_FROM_RECEIVER, wanted)
    with pytest.raises(DwcpError, match="bad-name: "):
        await heard(connection, Opened)
    connection.channel.close()
    await until(lambda: bool(ends.reported))
    assert not ends.ended
    assert not ends.receiver.progress()
    assert not (tmp_path / "there" / INCOMING).exists()


async def test_a_receiver_that_starts_removes_what_nobody_goes_on_with(tmp_path):
    left = tmp_path / "there" / INCOMING / "a.part"
    left.parent.mkdir(parents=True)
    left.write_bytes(b"x")
    os.utime(left, (0, 0))
    async with receiving(tmp_path / "there"):
        await until(lambda: not left.exists())

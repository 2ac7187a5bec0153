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
from dwcp_runtime.transport.connection.frame_connection import FrameConnection, negotiate
from dwcp_runtime.transport.connection.listen import ConnectionLimits
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.receive import receiver as receiver_module
from dwcp_runtime.transport.receive.budgets import MemoryBudget
from dwcp_runtime.transport.receive.staging import INCOMING, Staging
from dwcp_runtime.transport.wire import preamble
from dwcp_runtime.transport.wire.capabilities import ALL, Offer
from dwcp_runtime.transport.wire.conftest import feed
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_codec import encode
from dwcp_runtime.transport.wire.frame_decoder import FrameDecoder
from dwcp_runtime.transport.wire.frames import Drain, Error, Finish, Hello, Opened, Ping
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.fakes.transfer_ends import image, random_bytes, receiving
from tests.fakes.transfer_peer import (
    TRANSFER,
    blocks_and_root,
    connect,
    control,
    data,
    finished,
    next_frame,
    open_frame,
    send,
)
from tests.harness.wait import until


async def test_closing_the_receiver_aborts_indexing(tmp_path, block_calls):
    directory = tmp_path / "there"
    directory.mkdir()
    source = image(directory / "large.img", 8 * page_index.ROOT_BLOCK_BYTES)
    reads, resume = block_calls(file_blocks, "read_into")
    async with receiving(directory):
        await until(lambda: bool(reads))
    resume.set()
    await asyncio.get_running_loop().shutdown_default_executor()
    assert [offset for _, offset, _ in reads] == [0]
    assert list(Inventory(directory, directory / ".dwcp" / "inventory").unindexed()) == [source]


async def test_received_image_is_indexed_before_existing_images(tmp_path, block_calls):
    directory = tmp_path / "there"
    directory.mkdir()
    for name in ("old", "older"):
        image(directory / name, page_index.ROOT_BLOCK_BYTES)
    source = image(tmp_path / "new", page_index.ROOT_BLOCK_BYTES)
    indexed, resume = block_calls(Inventory, "add")
    async with receiving(directory) as ends:
        await until(lambda: bool(indexed))
        await ends.send(source)
        resume.set()
        await until(lambda: len(indexed) == 3)
    assert indexed[1][1].name == "new"


async def test_one_of_several_concurrent_reconnects_takes_over_the_transfer(ends):
    content = random_bytes(MIN_BLOCK)
    _, expected = blocks_and_root(content)
    await control(ends, len(content))
    reconnects = await asyncio.gather(
        *(control(ends, len(content)) for _ in range(4)), return_exceptions=True
    )
    assert {each.code for each in reconnects if isinstance(each, DwcpError)} <= {ErrorCode.BUSY}
    connections = dict(reversed(each) for each in reconnects if not isinstance(each, DwcpError))
    (token,) = (incoming.token for incoming in ends.receiver._running.values())
    stream = await data(ends, token)
    await send(stream, 0, content)
    await connections[token].send(Finish(root=expected))
    await finished(connections[token])
    assert ends.received_files() == {"disk.img": content}


async def test_reconnecting_sender_gets_pings_while_the_old_session_syncs(ends, monkeypatch, block_calls):
    await control(ends, MIN_BLOCK)
    monkeypatch.setattr(frame_connection, "PING_INTERVAL_SECONDS", 0.05)
    _, resume = block_calls(Staging, "sync")
    reconnected = await connect(ends, ConnectionRole.CONTROL_FROM_RECEIVER, open_frame(MIN_BLOCK))
    await next_frame(reconnected, Ping)
    resume.set()
    await next_frame(reconnected, Opened)


async def test_reconnect_gets_drain_if_draining_began_while_it_waited(ends):
    await control(ends, MIN_BLOCK)
    (running,) = ends.receiver._running.values()
    supersede = running.supersede

    def supersede_and_drain():
        supersede()
        ends.receiver.drain()

    running.supersede = supersede_and_drain
    connection = await connect(ends, ConnectionRole.CONTROL_FROM_RECEIVER, open_frame(MIN_BLOCK))
    await next_frame(connection, Drain)


async def test_receiver_directory_may_be_a_symlink(tmp_path):
    (tmp_path / "elsewhere").mkdir()
    (tmp_path / "there").symlink_to(tmp_path / "elsewhere")
    async with receiving(tmp_path / "there") as ends:
        source = image(tmp_path / "disk.img", MIN_BLOCK)
        assert (await ends.send(source)).state is State.DONE
        assert (tmp_path / "elsewhere" / "disk.img").read_bytes() == source.read_bytes()


async def test_failing_on_ended_callback_does_not_fail_the_transfer(ends, tmp_path):
    ends.receiver._on_ended = Mock(side_effect=OSError("no space left on device"))
    sent = await ends.send(image(tmp_path / "disk.img", MIN_BLOCK))
    assert sent.state is State.DONE
    await ends.receiver.interrupt()
    assert ends.reported == []


@pytest.mark.parametrize(
    ("first_bytes", "expected_prefix"),
    [
        (b"DWCP\x02\x02\0\0" + bytes(300), preamble.LOCAL_PREAMBLE),
        (b"DWCP\x01\x01\0\0" + bytes(300), preamble.LOCAL_PREAMBLE),
        (b"GET / HTTP/1.1\r\n\r\n", b""),
    ],
)
async def test_rejected_handshake_gets_the_full_response_and_no_reset(ends, first_bytes, expected_prefix):
    channel = await ends.dial()
    await channel.send(first_bytes)
    received = bytearray()
    buffer = memoryview(bytearray(100))
    while count := await channel.read_some(buffer):
        received += buffer[:count]
    assert received.startswith(expected_prefix)


@pytest.mark.parametrize(
    "hello",
    [b"", encode(Hello(capabilities=ALL, max_block=MIN_BLOCK, max_streams=1))],
    ids=["before hello", "after it"],
)
async def test_stalled_handshake_gets_a_timeout_error_frame(tmp_path, monkeypatch, hello):
    monkeypatch.setattr(frame_connection, "HANDSHAKE_TIMEOUT_SECONDS", 0.3)
    monkeypatch.setattr(receiver_module, "HANDSHAKE_TIMEOUT_SECONDS", 0.3)
    async with receiving(tmp_path / "there", limits=ConnectionLimits(handshake_timeout_seconds=0.3)) as ends:
        channel = await ends.dial()
        # Neither phase on its own exceeds the timeout.
        await asyncio.sleep(0.2)
        await channel.send(preamble.LOCAL_PREAMBLE + hello)
        received = bytearray()
        buffer = memoryview(bytearray(100))
        while count := await channel.read_some(buffer):
            received += buffer[:count]
        decoder = FrameDecoder(role=ConnectionRole.HELLO, max_block=MIN_BLOCK)
        assert received.startswith(preamble.LOCAL_PREAMBLE)
        frames = feed(decoder, bytes(received[len(preamble.LOCAL_PREAMBLE) :]))
        assert [type(event.frame) for event in frames] == [Hello, Error]
        assert frames[-1].frame.to_error().code is ErrorCode.TIMEOUT
        channel.close()


async def test_second_sender_of_the_same_file_supersedes_the_first_with_busy(ends, tmp_path):
    source = image(tmp_path / "disk.img", 64 * MIN_BLOCK)
    slow = {"rate_limit": 8 * len(source.read_bytes()), "retry_timeout": 60.0}
    first, second = ends.sender(source, **slow), ends.sender(source, **slow)
    running = asyncio.ensure_future(first.run())
    await until(lambda: first.progress().durable > 0)
    assert (await second.run()).state is State.DONE
    superseded = await running
    assert (superseded.state, superseded.code) == (State.FAILED, "busy")
    assert "two commands" in superseded.error
    # The receiver cannot distinguish this from one sender that reconnected.
    assert "the sender reconnected, or" in ends.ended[0].error


async def test_receiver_allows_no_more_streams_than_the_sender_offers(ends):
    channel = await ends.dial()
    agreement = await negotiate(channel, Offer(max_streams=3), initiator=True, first=open_frame(MIN_BLOCK))
    connection = FrameConnection(channel, agreement, ConnectionRole.CONTROL_FROM_RECEIVER)
    assert (await connection.expect(Opened)).streams == 3


async def test_attach_with_a_wrong_token_or_stream_number_is_refused(ends):
    _, token = await control(ends, MIN_BLOCK)
    for secret, number, code in ((bytes(16), 1, ErrorCode.UNKNOWN_TRANSFER), (token, 513, ErrorCode.LIMIT)):
        with pytest.raises(DwcpError) as refused:
            await data(ends, secret, stream=number)
        assert refused.value.code is code


@pytest.mark.slow
async def test_data_connection_after_the_end_of_its_transfer_is_refused_but_not_reported(ends, monkeypatch):
    content = random_bytes(MIN_BLOCK)
    connection, token = await control(ends, len(content))
    await send(await data(ends, token), 0, content)
    await connection.send(Finish(root=blocks_and_root(content)[1]))
    await finished(connection)
    await until(lambda: bool(ends.ended))

    serve, served = ends.receiver.serve, []

    def serve_in_task(*arguments, **options):
        served.append(asyncio.create_task(serve(*arguments, **options)))
        return served[-1]

    monkeypatch.setattr(ends.receiver, "serve", serve_in_task)
    with pytest.raises(DwcpError) as refused:
        await data(ends, token)
    assert refused.value.code is ErrorCode.UNKNOWN_TRANSFER
    assert await asyncio.gather(*served, return_exceptions=True) == [None]


async def test_receiver_at_its_transfer_or_memory_limit_is_busy(ends, monkeypatch):
    for patch_args in ((receiver_module, "MAX_TRANSFERS", 0), (MemoryBudget, "admit", lambda *_: None)):
        with monkeypatch.context() as patched:
            patched.setattr(*patch_args)
            with pytest.raises(DwcpError) as refused:
                await control(ends, MIN_BLOCK)
        assert (refused.value.code, refused.value.retryable) == (ErrorCode.BUSY, True)


async def test_sender_superseded_during_stage_verification_gets_busy(ends, monkeypatch):
    verifying = threading.Event()
    open_stage = Staging.open

    def slow_open(directory, request, *, on_progress, **options):
        while not verifying.is_set():
            verifying.set()
            while True:
                on_progress(1)
        return open_stage(directory, request, on_progress=on_progress, **options)

    monkeypatch.setattr(Staging, "open", slow_open)
    first = await connect(ends, ConnectionRole.CONTROL_FROM_RECEIVER, open_frame(MIN_BLOCK))
    await until(verifying.is_set)
    await control(ends, MIN_BLOCK)
    with pytest.raises(DwcpError) as caught:
        await next_frame(first, Opened)
    assert (caught.value.code, caught.value.retryable) == (ErrorCode.BUSY, False)


async def test_stage_verification_does_not_block_other_transfers(tmp_path, monkeypatch):
    verifying, resume, waited = threading.Event(), threading.Event(), []
    open_stage = Staging.open

    def slow_open(directory, request, **options):
        if request.transfer == TRANSFER:
            verifying.set()
            waited.append(resume.wait(10))
        return open_stage(directory, request, **options)

    monkeypatch.setattr(Staging, "open", slow_open)
    # Even with one default thread, verifying a stage must leave that thread free.
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(max_workers=1))
    async with receiving(tmp_path / "there") as ends:
        connection = await connect(ends, ConnectionRole.CONTROL_FROM_RECEIVER, open_frame(MIN_BLOCK))
        await until(verifying.is_set)
        sent = await ends.send(image(tmp_path / "other.img", MIN_BLOCK))
        assert (sent.state, waited) == (State.DONE, [])
        resume.set()
        await next_frame(connection, Opened)
        connection.channel.close()


async def test_internal_error_while_opening_releases_the_memory_quota(ends, monkeypatch):
    monkeypatch.setattr(Staging, "open", Mock(side_effect=ValueError("a name that cannot be spelt")))
    connection = await connect(ends, ConnectionRole.CONTROL_FROM_RECEIVER, open_frame(MIN_BLOCK))
    with pytest.raises(DwcpError, match="internal: "):
        await next_frame(connection, Opened)
    assert ends.receiver._budget.allocated == 0


async def test_invalid_name_is_refused_before_it_appears_in_progress(ends, tmp_path):
    request = replace(open_frame(MIN_BLOCK), name="a\n\x1b]0;done")
    connection = await connect(ends, ConnectionRole.CONTROL_FROM_RECEIVER, request)
    with pytest.raises(DwcpError, match="bad-name: "):
        await next_frame(connection, Opened)
    connection.channel.close()
    await until(lambda: bool(ends.reported))
    assert not ends.ended
    assert not ends.receiver.progress()
    assert not (tmp_path / "there" / INCOMING).exists()


async def test_receiver_removes_stale_stages_at_startup(tmp_path):
    leftover = tmp_path / "there" / INCOMING / "a.part"
    leftover.parent.mkdir(parents=True)
    leftover.write_bytes(b"x")
    os.utime(leftover, (0, 0))
    async with receiving(tmp_path / "there"):
        await until(lambda: not leftover.exists())

import asyncio
import time
from contextlib import asynccontextmanager

import pytest

from dwcp_runtime.transport.connection.dial import dial
from dwcp_runtime.transport.connection.frame_connection import FrameConnection, greet
from dwcp_runtime.transport.connection.listen import ConnectionLimits, listen
from dwcp_runtime.transport.connection.socket_options import SocketPlan
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.receive.staging import Staging
from dwcp_runtime.transport.send import connections, stream_supervisor
from dwcp_runtime.transport.send import session as send_session
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.sender import Sender
from dwcp_runtime.transport.wire.capabilities import Offer
from dwcp_runtime.transport.wire.connection_role import Lane
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import (
    Attached,
    Cancel,
    Durable,
    Finish,
    Finished,
    Open,
    Opened,
    Ping,
    Pong,
)
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.fakes.transfer_ends import LOOPBACK, image, receiving, until

SIZE = 40 * MIN_BLOCK + 17
SLOW = {"level": 0, "rate_limit": 8_000_000, "streams": (2, 2), "congestion": "reno"}
"""A transfer of SIZE that takes long enough to be interrupted."""


@pytest.mark.parametrize(
    ("problem", "patience"),
    [
        # One that another connection cannot mend ends it at once, whatever the patience.
        (DwcpError(ErrorCode.UNAUTHORISED, "this certificate has expired"), 60.0),
        (DwcpError(ErrorCode.CLOSED, "nobody listens there"), 0.3),
    ],
)
@pytest.mark.parametrize("begun", [False, True])
async def test_a_control_connection_without_any_stream_does_not_keep_a_transfer_running(
    tmp_path, ends, problem, patience, begun
):
    sender = ends.sender(image(tmp_path / "disk.img", SIZE), patience=patience, **SLOW)
    whole = begun

    async def some(plan):
        # Control connections are those that ask for nothing of the kernel.
        if whole or plan == SocketPlan():
            return await ends.dial(plan)
        raise problem

    sender._dial = some
    running = asyncio.ensure_future(sender.run())
    if begun:
        await until(lambda: sender.progress().durable > 0)
        whole = False
        for stream in list(sender._session.streams.running.values()):
            stream.connection.channel.close()
    failed = await running
    assert (failed.state, failed.error) == (State.FAILED, problem.message)


async def test_streams_that_stand_go_on_when_no_other_can_be_made(tmp_path, ends):
    sender = ends.sender(image(tmp_path / "disk.img", SIZE), **SLOW)
    dialled = []

    async def once(plan):
        if plan != SocketPlan():
            dialled.append(plan)
            if len(dialled) > 1:
                raise DwcpError(ErrorCode.CLOSED, "the name has no address", retryable=False)
        return await ends.dial(plan)

    sender._dial = once
    done = await sender.run()
    assert (done.state, done.error, done.most_streams) == (State.DONE, None, 1)


@asynccontextmanager
async def scripted(script, stream=None):
    """A receiver that does as `script` says with its control connection, and as `stream` with the others. The
    sender's way to it is given."""

    async def arrived(arrival):
        agreement = await greet(arrival.channel, Offer(), initiator=False)
        connection = FrameConnection(arrival.channel, agreement, Lane.UNDECIDED)
        event = await connection.receive()
        arrival.welcome()
        if event is not None and isinstance(event.frame, Open):
            await script(connection, event.frame)
        elif event is not None and stream is not None:
            connection.stream = event.stream
            await stream(connection)

    listener = await listen(LOOPBACK, 0, arrived, contexts=None)

    async def dial_it(plan):
        return await dial(LOOPBACK, listener.port, contexts=None, plan=plan)

    try:
        yield dial_it
    finally:
        await listener.close()


def sender_of(path, dial, **request):
    return Sender(SendRequest(path=path, name="x", peer="test", block_size=MIN_BLOCK, **request), dial=dial)


async def heard_until(connection, kind):
    while not isinstance((event := await connection.receive()).frame, kind):
        pass
    return event.frame


async def test_a_transfer_is_cancelled_also_while_the_receiver_looks_at_what_it_has(tmp_path):
    asked, told = asyncio.Event(), asyncio.Event()

    async def verify(connection, wanted):
        asked.set()
        await heard_until(connection, Cancel)
        told.set()

    async with scripted(verify) as dial:
        sender = sender_of(image(tmp_path / "disk.img", SIZE), dial)
        running = asyncio.ensure_future(sender.run())
        await asked.wait()
        sender.cancel()
        assert (await running).state is State.CANCELLED
        await told.wait()


async def test_a_transfer_is_cancelled_also_between_two_tries(tmp_path, deaf_port):
    async def nowhere(plan):
        return await dial(LOOPBACK, deaf_port, contexts=None)

    sender = sender_of(image(tmp_path / "disk.img", SIZE), nowhere)
    running = asyncio.ensure_future(sender.run())
    # The pauses double: the next one is longer than this test may take.
    await asyncio.sleep(1.7)
    sender.cancel()
    async with asyncio.timeout(0.5):
        assert (await running).state is State.CANCELLED


async def test_a_file_that_is_published_before_the_receiver_hears_of_the_cancel_is_said_to_be_there(
    tmp_path, ends, halted
):
    publishing, go_on = halted(Staging, "publish")
    sender = ends.sender(image(tmp_path / "disk.img", SIZE))
    running = asyncio.ensure_future(sender.run())
    await until(lambda: bool(publishing))
    sender.cancel()
    await asyncio.sleep(0.3)
    assert not running.done()
    go_on.set()
    assert (await running).state is State.DONE
    assert set(ends.published()) == {"disk.img"}


async def test_a_transfer_that_is_cancelled_after_finished_is_done(tmp_path):
    cancelled = asyncio.Event()

    async def publish(connection, wanted):
        await connection.send(Opened(transfer=wanted.transfer, token=bytes(16), streams=1))
        await connection.send(Finished(root=(await heard_until(connection, Finish)).root))
        # The sender waits for this end of the connection.
        await cancelled.wait()

    async with scripted(publish) as dial:
        sender = sender_of(image(tmp_path / "disk.img", 0), dial)
        running = asyncio.ensure_future(sender.run())
        await until(lambda: sender._session is not None and sender._session.ended.is_set())
        sender.cancel()
        await asyncio.sleep(0.1)
        cancelled.set()
        assert (await running).state is State.DONE


async def test_a_receiver_that_says_nothing_of_the_cancel_after_finish_leaves_a_doubt_and_the_user_hears_it(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(send_session, "ANSWER_SECONDS", 0.2)
    finishing = asyncio.Event()

    async def silent(connection, wanted):
        await connection.send(Opened(transfer=wanted.transfer, token=bytes(16), streams=1))
        await heard_until(connection, Finish)
        finishing.set()
        await asyncio.sleep(20)

    async with scripted(silent) as dial:
        sender = sender_of(image(tmp_path / "disk.img", 0), dial)
        running = asyncio.ensure_future(sender.run())
        await finishing.wait()
        sender.cancel()
        cancelled = await running
        assert cancelled.state is State.CANCELLED
        assert "may have stored the file" in cancelled.error


@pytest.mark.parametrize("early", [False, True])
async def test_a_receiver_that_finishes_another_file_than_was_sent_is_not_believed(tmp_path, early):
    async def finish(connection, wanted):
        await connection.send(Opened(transfer=wanted.transfer, token=bytes(16), streams=1))
        if not early:
            await heard_until(connection, Finish)
        await connection.send(Finished(root=bytes(32)))
        await connection.receive()

    async with scripted(finish) as dial:
        failed = await sender_of(image(tmp_path / "disk.img", 0), dial).run()
        assert (failed.state, failed.code) == (State.FAILED, ErrorCode.MALFORMED.label)


async def test_connections_made_ahead_are_made_anew_when_the_receiver_took_long_to_open_its_stage(
    tmp_path, monkeypatch
):
    patience = 0.4
    monkeypatch.setattr(connections, "FRESH_SECONDS", patience / 2)
    real = Staging.open

    def slow(*arguments, **options):
        time.sleep(1.5 * patience)
        return real(*arguments, **options)

    monkeypatch.setattr(Staging, "open", slow)
    async with receiving(tmp_path / "there", limits=ConnectionLimits(greeting_seconds=patience)) as ends:
        done = await ends.send(image(tmp_path / "disk.img", SIZE), level=0, streams=(2, 2))
        assert (done.state, done.lost_streams, done.resent) == (State.DONE, 0, 0)


async def test_a_stream_is_replaced_also_where_the_receiver_lets_no_other_in_beside_it(tmp_path, monkeypatch):
    monkeypatch.setattr(stream_supervisor, "RENEW_BYTES", 10 * MIN_BLOCK)
    async with receiving(tmp_path / "there", streams=1) as ends:
        done = await ends.send(image(tmp_path / "disk.img", SIZE), **SLOW)
        assert (done.state, done.error, done.lost_streams) == (State.DONE, None, 0)


async def test_a_frame_that_names_blocks_again_and_again_costs_no_more_than_naming_them_once(
    tmp_path, monkeypatch
):
    confirm, seen = FileState.confirm, []

    def count(self, run):
        seen.append(run)
        return confirm(self, run)

    monkeypatch.setattr(FileState, "confirm", count)

    async def repeat(connection, wanted):
        await connection.send(Opened(transfer=wanted.transfer, token=bytes(16), streams=1))
        await connection.send(Durable(runs=[(4, 2), *[(0, 3)] * 4095]))
        await asyncio.sleep(20)

    async with scripted(repeat) as dial:
        sender = sender_of(image(tmp_path / "disk.img", SIZE), dial)
        running = asyncio.ensure_future(sender.run())
        await until(lambda: len(seen) >= 2)
        running.cancel()
        await asyncio.wait({running})
        assert seen == [(0, 3), (4, 2)]
        assert sender.progress().durable == 5 * MIN_BLOCK


async def test_a_transfer_whose_streams_are_all_cut_before_anything_arrives_ends(tmp_path, monkeypatch):
    monkeypatch.setattr(stream_supervisor, "STALL_SECONDS", 1.0)

    async def alone(connection, wanted):
        await connection.send(Opened(transfer=wanted.transfer, token=bytes(16), streams=2))
        await asyncio.sleep(20)

    async def swallow(connection):
        await connection.send(Attached())
        # Longer than the sender takes for another one.
        await asyncio.sleep(0.6)

    async with scripted(alone, swallow) as dial:
        sender = sender_of(image(tmp_path / "disk.img", SIZE), dial, level=0, streams=(2, 2), patience=0.5)
        assert (await sender.run()).state is State.FAILED


async def test_ping_is_answered_before_opened_and_while_blocks_are_compared(tmp_path):
    answered = []

    async def ask(connection, wanted):
        await connection.send(Ping(nonce=7))
        answered.append((await heard_until(connection, Pong)).nonce)
        await connection.send(Opened(transfer=wanted.transfer, token=bytes(16), streams=1, have=1))
        await connection.send(Ping(nonce=8))
        answered.append((await heard_until(connection, Pong)).nonce)

    async with scripted(ask) as dial:
        running = asyncio.ensure_future(sender_of(image(tmp_path / "disk.img", SIZE), dial).run())
        await until(lambda: answered == [7, 8])
        running.cancel()
        await asyncio.wait({running})

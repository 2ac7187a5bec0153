import asyncio
import os
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, closing

import pytest

from dwcp_runtime.conftest import LOCAL_NAME, REMOTE_NAME
from dwcp_runtime.process.tls_context import load
from dwcp_runtime.transport.conftest import tcp_pair
from dwcp_runtime.transport.connection.channel import SMALL_READ_BYTES, WAKE_BYTES, PlainChannel
from dwcp_runtime.transport.connection.tls_channel import MAX_RECORD_BYTES, TlsChannel
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

LARGE_BYTES = 5_000_001


@pytest.fixture(params=["plain", "tls"])
def pair(request, tls_dir):
    def make_channel(sock, name, side):
        if request.param == "plain":
            return PlainChannel(sock)
        return TlsChannel(sock, getattr(load(tls_dir(name)), side), server_side=side == "server")

    @asynccontextmanager
    async def connected():
        left, right = tcp_pair()
        with (
            closing(make_channel(left, LOCAL_NAME, "client")) as one,
            closing(make_channel(right, REMOTE_NAME, "server")) as other,
        ):
            if request.param == "tls":
                await asyncio.gather(one.handshake(), other.handshake())
            yield one, other

    return connected()


@pytest.fixture
def threads():
    with ThreadPoolExecutor(2) as executor:
        yield executor


def read_all(channel, view):
    """Read in a thread until `view` is full or the data pauses. Return the byte count."""
    filled = 0
    while filled < len(view) and (count := channel.read_blocking(view[filled:], 0.5)):
        filled += count
    return filled


async def test_bytes_arrive_complete_and_in_order_from_tasks_in_both_directions_and_from_threads(
    pair, threads
):
    left, right = pair
    parts = [os.urandom(3), b"", os.urandom(LARGE_BYTES), bytearray(os.urandom(70_000))]
    expected = b"".join(parts)
    left_received, right_received = (memoryview(bytearray(len(expected))) for _ in range(2))
    await asyncio.gather(
        left.send(*parts), right.send(*parts), left.read_into(left_received), right.read_into(right_received)
    )
    assert left_received == right_received == expected
    sending = left.lend_to_thread(threads, left.send_blocking, *parts)
    _, count = await asyncio.gather(sending, right.lend_to_thread(threads, read_all, right, right_received))
    assert count == len(expected)
    assert right_received == expected
    assert left.bytes_out == right.bytes_in >= 2 * len(expected)


async def test_alternating_thread_and_event_loop_reads_lose_no_bytes(pair, threads):
    left, right = pair
    expected = os.urandom(LARGE_BYTES)
    received = memoryview(bytearray(LARGE_BYTES))
    sending = asyncio.ensure_future(left.send(expected))
    offset, turns = 0, 0
    while offset < LARGE_BYTES:
        chunk = received[offset : offset + 300_000]
        if turns % 2:
            offset += await right.read_some(chunk)
        else:
            offset += await right.lend_to_thread(threads, right.read_blocking, chunk, 5.0)
        turns += 1
    await sending
    assert received == expected


@pytest.mark.slow
async def test_thread_send_stays_intact_while_a_task_reads_the_same_channel(pair, threads):
    left, right = pair
    expected, reply = os.urandom(16_000_000), b"answer"
    received, received_reply = bytearray(len(expected)), bytearray(len(reply))
    sending = asyncio.ensure_future(left.lend_to_thread(threads, left.send_blocking, expected))
    arriving = asyncio.ensure_future(right.read_into(memoryview(received)))
    replies = 0
    while not sending.done() or not replies:
        await right.send(reply)
        await left.read_into(memoryview(received_reply))
        assert received_reply == reply
        replies += 1
    await asyncio.gather(sending, arriving)
    assert received == expected


async def test_read_never_waits_for_more_bytes_than_requested(pair):
    left, right = pair
    for size in (
        1,
        SMALL_READ_BYTES + 1,
        MAX_RECORD_BYTES - 1,
        WAKE_BYTES,
        WAKE_BYTES + MAX_RECORD_BYTES,
        1 << 20,
    ):
        for split_at in (0, 1, size // 2, size - 1):
            reading = asyncio.create_task(right.read_into(memoryview(bytearray(size))))
            await left.send(bytes(split_at))
            await asyncio.sleep(0.002)
            await left.send(bytes(size - split_at))
            await reading
    # More buffers than one system call accepts.
    received = bytearray(2000)
    await left.send(*[bytes([number % 256]) for number in range(2000)])
    await right.read_into(memoryview(received))
    assert received == bytes(number % 256 for number in range(2000))


async def test_blocking_read_returns_none_on_timeout(pair, threads):
    left, right = pair
    assert await right.lend_to_thread(threads, right.read_blocking, memoryview(bytearray(10)), 0.01) is None
    await left.send(b"late")
    received = bytearray(10)
    assert await right.read_some(memoryview(received)) == 4
    assert received[:4] == b"late"


@pytest.mark.parametrize("work", ["read", "send"])
async def test_close_wakes_the_borrowing_thread_and_then_closes_the_socket(pair, threads, work):
    left, _ = pair
    started = threading.Event()

    def wait():
        started.set()
        if work == "read":
            left.read_blocking(memoryview(bytearray(10)), 60.0)
        else:
            # More than the peer's kernel buffers.
            left.send_blocking(bytes(64 << 20))

    thread_task = asyncio.ensure_future(left.lend_to_thread(threads, wait))
    while not started.is_set():
        await asyncio.sleep(0.001)
    left.close()
    assert left.closed
    with pytest.raises(DwcpError, match="closed: "):
        await thread_task
    await asyncio.sleep(0)
    assert left.sock.fileno() == -1


async def test_local_close_during_a_read_is_an_error_not_end_of_stream(plain_pair, threads, monkeypatch):
    class ClosedWhileReading:
        """A socket whose channel closes right after the reader has checked that it is open."""

        def __init__(self, channel):
            self.channel, self.real = channel, channel.sock
            self.loop = asyncio.get_running_loop()

        def recv_into(self, view):
            self.loop.call_soon_threadsafe(self.channel.close)
            while not self.channel.closed:
                time.sleep(0.001)
            return self.real.recv_into(view)

        def __getattr__(self, name):
            return getattr(self.real, name)

    left, _ = plain_pair
    monkeypatch.setattr(left, "_sock", ClosedWhileReading(left))
    with pytest.raises(DwcpError, match="closed: "):
        await left.lend_to_thread(threads, left.read_blocking, memoryview(bytearray(10)), 60.0)


async def test_socket_stays_open_until_the_borrowing_thread_finishes(pair, threads):
    left, _ = pair
    release = threading.Event()
    thread_task = asyncio.ensure_future(left.lend_to_thread(threads, release.wait))
    await asyncio.sleep(0)
    thread_task.cancel()
    await asyncio.gather(thread_task, return_exceptions=True)
    assert left.closed
    assert left.sock.fileno() != -1
    await left.close_gracefully(linger=0.1)
    assert left.sock.fileno() != -1
    release.set()
    while left.sock.fileno() != -1:
        await asyncio.sleep(0.001)
    with pytest.raises(DwcpError):
        await left.lend_to_thread(threads, release.wait)


async def test_unread_bytes_counts_buffered_data_without_consuming_it(plain_pair):
    left, right = plain_pair
    assert right.unread_bytes == 0
    await left.send(bytes(3000))
    while right.unread_bytes < 3000:
        await asyncio.sleep(0.001)
    assert await right.read_some(memoryview(bytearray(SMALL_READ_BYTES))) == 3000
    assert right.unread_bytes == 0


async def test_early_end_of_stream_fails_read_into_but_not_read_some(plain_pair):
    left, right = plain_pair
    await left.send(b"abc")
    left.close()
    with pytest.raises(DwcpError, match=r"^closed: .*2 bytes still expected"):
        await right.read_into(memoryview(bytearray(5)))
    assert await right.read_some(memoryview(bytearray(5))) == 0


async def test_cancelled_read_some_consumes_nothing(plain_pair):
    left, right = plain_pair
    buffer = bytearray(8)
    reading = asyncio.create_task(right.read_some(memoryview(buffer)))
    await asyncio.sleep(0)
    reading.cancel()
    await asyncio.gather(reading, return_exceptions=True)
    await left.send(b"abc")
    assert await right.read_some(memoryview(buffer)) == 3


async def test_send_blocks_and_is_cancellable_when_the_peer_does_not_read(plain_pair):
    left, _ = plain_pair
    sending = asyncio.create_task(left.send(bytes(64 << 20)))
    done, _ = await asyncio.wait({sending}, timeout=0.2)
    assert not done
    assert left.bytes_out < 64 << 20
    sending.cancel()
    await asyncio.gather(sending, return_exceptions=True)
    assert sending.cancelled()


async def test_close_fails_pending_and_later_reads_and_sends(plain_pair):
    left, _ = plain_pair
    reading = asyncio.create_task(left.read_some(memoryview(bytearray(1))))
    sending = asyncio.create_task(left.send(bytes(64 << 20)))
    await asyncio.sleep(0.05)
    left.close()
    left.close()
    for outcome in await asyncio.gather(reading, sending, return_exceptions=True):
        assert isinstance(outcome, DwcpError)
        assert outcome.code is ErrorCode.CLOSED
    assert left.closed
    with pytest.raises(DwcpError, match="closed locally"):
        await left.send(b"x")
    with pytest.raises(DwcpError, match="closed locally"):
        await left.read_some(memoryview(bytearray(1)))


async def test_connection_reset_raises_closed_error(plain_pair):
    left, right = plain_pair
    # Closing with unread bytes resets the connection.
    await left.send(b"unread")
    await asyncio.sleep(0.05)
    right.close()
    with pytest.raises(DwcpError) as caught:
        for _ in range(20):
            await left.send(bytes(1 << 20))
    assert caught.value.code is ErrorCode.CLOSED
    assert left.peer in caught.value.message


async def test_graceful_close_delivers_sent_data_despite_unread_input(plain_pair):
    left, right = plain_pair
    # More than the peer's receive window, so the rest is still in the send buffer when this side closes.
    payload = os.urandom(300_000)
    left.sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 20)
    right.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    await right.send(bytes(1000))
    await left.send(payload)
    closing_task = asyncio.create_task(left.close_gracefully())
    await asyncio.sleep(0.05)
    received = bytearray(len(payload))
    await right.read_into(memoryview(received))
    assert received == payload
    assert await right.read_some(memoryview(received)) == 0
    right.close()
    await closing_task
    assert left.closed


async def test_graceful_close_fails_a_pending_read_and_waits_for_the_peer_to_close(plain_pair):
    left, right = plain_pair
    reading = asyncio.create_task(left.read_some(memoryview(bytearray(1))))
    await asyncio.sleep(0.02)
    closing_task = asyncio.create_task(left.close_gracefully(linger=10))
    with pytest.raises(DwcpError, match="closed locally"):
        await reading
    assert not left.closed
    right.close()
    await asyncio.wait_for(closing_task, 2)
    assert left.closed


async def test_graceful_close_during_a_send_aborts_the_connection(plain_pair):
    left, _ = plain_pair
    sending = asyncio.create_task(left.send(bytes(64 << 20)))
    await asyncio.sleep(0.05)
    await left.close_gracefully(linger=10)
    with pytest.raises(DwcpError, match="closed locally"):
        await sending


async def test_send_that_never_blocks_still_yields_to_other_tasks(plain_pair):
    left, _ = plain_pair
    turns = 0

    async def other():
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    left.sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 8 << 20)
    task = asyncio.create_task(other())
    await asyncio.sleep(0)
    before = turns
    # Small enough that the kernel accepts each send immediately.
    for _ in range(40):
        await left.send(bytes(1 << 16))
    assert turns > before
    task.cancel()


async def test_graceful_close_yields_to_other_tasks_while_the_peer_keeps_sending(plain_pair, monkeypatch):
    class AlwaysReadableSocket:
        """A socket that has more data for each of its first 99 reads."""

        def __init__(self, real):
            self.real, self.turns = real, []

        def recv_into(self, view):
            self.turns.append(turns)
            return len(view) if len(self.turns) < 100 else 0

        def __getattr__(self, name):
            return getattr(self.real, name)

    left, right = plain_pair
    turns = 0

    async def other():
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    await left.send(b"x")
    busy = AlwaysReadableSocket(right.sock)
    monkeypatch.setattr(right, "_sock", busy)
    task = asyncio.create_task(other())
    await right.close_gracefully(linger=10)
    task.cancel()
    assert len(set(busy.turns)) == 100


async def test_large_read_wakes_only_after_wake_bytes_have_arrived(plain_pair):
    left, right = plain_pair
    reading = asyncio.create_task(right.read_some(memoryview(bytearray(1 << 20))))
    await left.send(bytes(SMALL_READ_BYTES))
    await asyncio.sleep(0.05)
    assert not reading.done()
    await left.send(bytes(WAKE_BYTES))
    assert await reading >= WAKE_BYTES


@pytest.mark.parametrize("size", [1, SMALL_READ_BYTES, SMALL_READ_BYTES + 1, WAKE_BYTES - 1, WAKE_BYTES + 1])
async def test_large_read_returns_partial_data_when_the_stream_ends(plain_pair, size):
    left, right = plain_pair
    received = memoryview(bytearray(1 << 20))
    reading = asyncio.create_task(right.read_some(received))
    await asyncio.sleep(0.01)
    await left.send(bytes(size))
    left.close()
    count = await reading
    while more := await right.read_some(received[count:]):
        count += more
    assert count == size

import asyncio
from contextlib import asynccontextmanager

import pytest

from dwcp_runtime.transport.connection import frame_connection
from dwcp_runtime.transport.connection.frame_connection import FrameConnection, negotiate
from dwcp_runtime.transport.wire import preamble
from dwcp_runtime.transport.wire.capabilities import ALL, Agreement, Offer
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.transport.wire.frame_codec import encode
from dwcp_runtime.transport.wire.frames import Cancel, Have, Hello, Ping
from dwcp_runtime.transport.wire.limits import MAX_BLOCK


@pytest.fixture
def short_timeouts(monkeypatch):
    # Powers of two, so that their floating-point sums are exact.
    monkeypatch.setattr(frame_connection, "PING_INTERVAL_SECONDS", 1 / 32)
    monkeypatch.setattr(frame_connection, "IDLE_TIMEOUT_SECONDS", 4 / 32)


@pytest.fixture
def pair(plain_pair):
    @asynccontextmanager
    async def connected():
        agreement = Agreement(capabilities=ALL, max_block=MAX_BLOCK, max_streams=1)
        async with plain_pair as (local, peer):
            yield FrameConnection(local, agreement, ConnectionRole.CONTROL_FROM_RECEIVER), peer

    return connected()


async def test_silent_peer_is_pinged_and_then_times_out(pair, short_timeouts):
    connection, peer = pair
    with pytest.raises(DwcpError, match="timeout: "):
        await connection.receive_with_pings()
    connection.channel.close()
    pings = bytearray(100)
    count = await peer.read_some(memoryview(pings))
    # The timeout expires just when the fourth PING would be sent.
    assert pings[:count] == 3 * encode(Ping(nonce=0))


async def test_partial_frame_bytes_reset_the_idle_timeout(pair, short_timeouts):
    connection, peer = pair

    async def trickle():
        # A partial frame produces no event, but its bytes show that the peer is alive.
        for byte in encode(Cancel()):
            await asyncio.sleep(0.05)
            await peer.send(bytes([byte]))

    trickling = asyncio.ensure_future(trickle())
    assert (await connection.receive_with_pings()).frame == Cancel()
    await trickling


async def test_send_times_out_when_the_peer_does_not_read(pair, short_timeouts):
    connection, _ = pair
    with pytest.raises(DwcpError, match="timeout: "):
        while True:
            await connection.send(Have(entries=[(0, bytes(16))] * 4096))


async def test_started_frame_is_completed_when_its_task_is_cancelled(pair):
    connection, peer = pair
    large = Have(entries=[(0, bytes(16))] * 4096)
    frame_size, sent = len(encode(large)), 0

    async def fill():
        nonlocal sent
        while True:
            await connection.send(large)
            sent += 1

    filling = asyncio.ensure_future(fill())
    before = -1
    while before != connection.channel.bytes_out:
        before = connection.channel.bytes_out
        await asyncio.sleep(0.05)
    assert before > sent * frame_size
    filling.cancel()
    last = asyncio.ensure_future(connection.send(Ping(nonce=7)))
    received = bytearray((sent + 1) * frame_size + len(encode(Ping(nonce=7))))
    await peer.read_into(memoryview(received))
    await last
    assert received == (sent + 1) * encode(large) + encode(Ping(nonce=7))


async def test_with_pings_sends_keepalives_without_requiring_a_response(pair, short_timeouts):
    connection, peer = pair
    assert await connection.with_pings(asyncio.sleep(0.3, "done")) == "done"
    received = bytearray(5 * len(encode(Ping(nonce=0))))
    await peer.read_into(memoryview(received))


async def test_first_frame_is_pipelined_after_hello(pair):
    local, peer = pair[0].channel, pair[1]
    offer = Offer()
    negotiating = asyncio.ensure_future(negotiate(local, offer, initiator=True, first=Cancel()))
    hello_bytes = preamble.LOCAL_PREAMBLE + encode(
        Hello(capabilities=offer.capabilities, max_block=offer.max_block, max_streams=offer.max_streams)
    )
    received = bytearray(len(hello_bytes) + len(encode(Cancel())))
    await peer.read_into(memoryview(received))
    assert received == hello_bytes + encode(Cancel())
    await peer.send(hello_bytes)
    assert (await negotiating).max_block == offer.max_block

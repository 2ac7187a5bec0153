import asyncio
from contextlib import asynccontextmanager

import pytest

from dwcp_runtime.transport.connection import frame_connection
from dwcp_runtime.transport.connection.frame_connection import FrameConnection, greet
from dwcp_runtime.transport.wire import preamble
from dwcp_runtime.transport.wire.capabilities import ALL, Agreement, Offer
from dwcp_runtime.transport.wire.connection_role import Lane
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.transport.wire.frame_codec import encode
from dwcp_runtime.transport.wire.frames import Cancel, Have, Hello, Ping
from dwcp_runtime.transport.wire.limits import MAX_BLOCK


@pytest.fixture
def impatient(monkeypatch):
    # Fractions whose sums are exact.
    monkeypatch.setattr(frame_connection, "PING_SECONDS", 1 / 32)
    monkeypatch.setattr(frame_connection, "SILENCE_SECONDS", 4 / 32)


@pytest.fixture
def pair(plain_pair):
    @asynccontextmanager
    async def connected():
        agreement = Agreement(capabilities=ALL, max_block=MAX_BLOCK, max_streams=1)
        async with plain_pair as (own, peer):
            yield FrameConnection(own, agreement, Lane.CONTROL_FROM_RECEIVER), peer

    return connected()


async def test_a_peer_that_says_nothing_is_asked_and_then_given_up(pair, impatient):
    connection, peer = pair
    with pytest.raises(DwcpError, match="timeout: "):
        await connection.receive_with_pings()
    connection.channel.close()
    asked = bytearray(100)
    count = await peer.read_some(memoryview(asked))
    # The last question would be asked when the time is over.
    assert asked[:count] == 3 * encode(Ping(nonce=0))


async def test_a_peer_that_says_anything_now_and_then_is_waited_for(pair, impatient):
    connection, peer = pair

    async def murmur():
        # Half a frame is no event, but its bytes are a sign of life.
        for byte in encode(Cancel()):
            await asyncio.sleep(0.05)
            await peer.send(bytes([byte]))

    murmuring = asyncio.ensure_future(murmur())
    assert (await connection.receive_with_pings()).frame == Cancel()
    await murmuring


async def test_a_peer_that_reads_nothing_fails_who_sends_to_it(pair, impatient):
    connection, _ = pair
    with pytest.raises(DwcpError, match="timeout: "):
        while True:
            await connection.send(Have(entries=[(0, bytes(16))] * 4096))


async def test_a_frame_that_was_begun_is_whole_also_when_its_sender_is_cancelled(pair):
    connection, peer = pair
    large = Have(entries=[(0, bytes(16))] * 4096)
    whole, sent = len(encode(large)), 0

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
    assert before > sent * whole
    filling.cancel()
    last = asyncio.ensure_future(connection.send(Ping(nonce=7)))
    heard = bytearray((sent + 1) * whole + len(encode(Ping(nonce=7))))
    await peer.read_into(memoryview(heard))
    await last
    assert heard == (sent + 1) * encode(large) + encode(Ping(nonce=7))


async def test_a_side_that_is_at_work_gives_signs_of_life_and_asks_for_none(pair, impatient):
    connection, peer = pair
    assert await connection.with_pings(asyncio.sleep(0.3, "done")) == "done"
    heard = bytearray(5 * len(encode(Ping(nonce=0))))
    await peer.read_into(memoryview(heard))


async def test_the_first_frame_goes_behind_hello_without_a_word_of_the_peer(pair):
    own, peer = pair[0].channel, pair[1]
    offer = Offer()
    greeting = asyncio.ensure_future(greet(own, offer, initiator=True, first=Cancel()))
    said = preamble.OURS + encode(
        Hello(capabilities=offer.capabilities, max_block=offer.max_block, max_streams=offer.max_streams)
    )
    heard = bytearray(len(said) + len(encode(Cancel())))
    await peer.read_into(memoryview(heard))
    assert heard == said + encode(Cancel())
    await peer.send(said)
    assert (await greeting).max_block == offer.max_block

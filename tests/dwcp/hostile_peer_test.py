"""Peers with the right certificate and the worst intentions, and those without."""

import asyncio
import contextlib
import socket
from pathlib import Path

import pytest

from dwcp_runtime.process.tls_context import load
from dwcp_runtime.transport.connection.channel import Channel
from dwcp_runtime.transport.connection.dial import dial
from dwcp_runtime.transport.connection.frame_connection import FrameConnection, greet
from dwcp_runtime.transport.wire.capabilities import Offer
from dwcp_runtime.transport.wire.connection_role import Lane
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.transport.wire.frame_codec import encode
from dwcp_runtime.transport.wire.frames import Answer, Open, Opened, Ping, Query
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.dwcp.processes import THERE, peak, receiving, send, until


async def channel(port: int, tls: Path | None) -> Channel:
    contexts = load(tls) if tls else None
    return await dial("127.0.0.1", port, contexts=contexts, expected=THERE if contexts else None)


async def opened(port: int, tls: Path, *, name: str = "x", blocks: int = 4) -> FrameConnection:
    """The control connection of a transfer of small blocks."""
    found = await channel(port, tls)
    agreed = await greet(found, Offer(), initiator=True)
    connection = FrameConnection(found, agreed, Lane.CONTROL_FROM_RECEIVER)
    transfer = name.encode().ljust(16)
    await connection.send(
        Open(transfer=transfer, size=blocks * MIN_BLOCK, block_size=MIN_BLOCK, mode=0o644, name=name)
    )
    await connection.expect(Opened)
    return connection


MIB = 1 << 20
CALM = 40 * MIB
"""Bytes by which a receiver may grow under attack: the buffers of one small transfer, a mebibyte of answers,
and what the allocator keeps. A peer that could name its own amount would take much more."""


async def survives(receiver, image, tls):
    source = image(2, name="after.img")
    done = await send(source, receiver.port, "after.img", tls=tls)
    assert done.code == 0, done
    assert (receiver.folder / "after.img").read_bytes() == source.read_bytes()
    assert not any("Traceback" in line or "Error(" in line for line in receiver.said), receiver.said


@pytest.mark.long(seconds=12)
async def test_questions_are_answered_at_the_pace_at_which_the_answers_are_read(receiver, image, here):
    await survives(receiver, image, here)
    before = peak(receiver.process.pid)
    connection = await opened(receiver.port, here, blocks=4096)

    async def flood(count):
        for number in range(count):
            await connection.send(Query(index=number % 4096, fingerprints=tuple(range(16))))

    flooding = asyncio.ensure_future(flood(4_000))
    answers = 0
    while answers < 4_000:
        event = await connection.receive()
        answers += isinstance(event.frame, Answer)
    await flooding
    # And now without reading a single answer.
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(2.0):
            await flood(10**9)
    await survives(receiver, image, here)
    assert peak(receiver.process.pid) - before < CALM
    connection.channel.close()


GARBAGE = [
    b"GET / HTTP/1.1\r\nHost: x\r\n\r\n",
    b"\x16\x03\x01" + bytes(200),
    bytes(4096),
    b"DWCP\xff\x00\x00\x00",
    b"DWCP\x01\x01\x00\x00" + b"\xff" * 4096,
    b"DWCP\x01\x01\x00\x00" + encode(Ping(nonce=1)) * 100,
]


@pytest.mark.slow
@pytest.mark.parametrize("safe", [True, False], ids=["tls", "plain"])
async def test_garbage_ends_its_own_connection_and_nothing_else(tmp_path, image, here, there, safe):
    tls = here if safe else None
    async with receiving(tmp_path / "there", tls=there if safe else None) as receiver:
        for words in GARBAGE:
            stranger = await channel(receiver.port, tls)
            with contextlib.suppress(DwcpError):
                await stranger.send(words)
            with contextlib.suppress(DwcpError):
                async with asyncio.timeout(30):
                    while await stranger.read_some(memoryview(bytearray(1 << 16))):
                        pass
            stranger.close()
        # And before TLS.
        for words in GARBAGE:
            with socket.create_connection(("127.0.0.1", receiver.port)) as raw:
                raw.sendall(words)
        await survives(receiver, image, tls)


@pytest.mark.slow
async def test_who_opens_a_transfer_and_says_nothing_more_leaves_room_for_others(receiver, image, here):
    silent = [await opened(receiver.port, here, name=f"{number}") for number in range(8)]
    await survives(receiver, image, here)
    for connection in silent:
        connection.channel.close()
    await until(lambda: len(receiver.ended) >= 9, "the end of every transfer")
    assert set(receiver.visible()) == {"after.img"}

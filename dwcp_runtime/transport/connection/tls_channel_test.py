import asyncio
import itertools
import os
import ssl
from contextlib import asynccontextmanager, closing

import pytest

from dwcp_runtime.conftest import LOCAL_NAME, REMOTE_NAME
from dwcp_runtime.process.tls_context import load
from dwcp_runtime.transport.conftest import tcp_pair
from dwcp_runtime.transport.connection.channel import SMALL_READ_BYTES, PlainChannel
from dwcp_runtime.transport.connection.tls_channel import TlsChannel
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode


async def handshake_or_error(channel):
    """Run the handshake and the first read, which tells a client whether it was accepted.

    Return the channel or the error.
    """
    try:
        await channel.handshake()
        await channel.send(b"!")
        await channel.read_into(memoryview(bytearray(1)))
        return channel
    except DwcpError as error:
        await channel.close_gracefully(linger=0.2)
        return error


async def connect_pair(client, server_dir):
    """Return the channel or the error of each side. `client` is a TLS context or a certificate directory."""
    left, right = tcp_pair()
    context = client if isinstance(client, ssl.SSLContext) else load(client).client
    return await asyncio.gather(
        handshake_or_error(TlsChannel(left, context, server_side=False)),
        handshake_or_error(TlsChannel(right, load(server_dir).server, server_side=True)),
    )


@pytest.fixture
def pair(tls_dir):
    @asynccontextmanager
    async def connected():
        left, right = await connect_pair(tls_dir(LOCAL_NAME), tls_dir(REMOTE_NAME))
        with closing(left), closing(right):
            yield left, right

    return connected()


async def test_close_notify_is_end_of_stream_and_truncation_is_an_error(tls_dir):
    left, right = await connect_pair(tls_dir(LOCAL_NAME), tls_dir(REMOTE_NAME))
    closing_task = asyncio.create_task(left.close_gracefully())
    assert await right.read_some(memoryview(bytearray(1))) == 0
    right.close()
    await closing_task

    left, right = await connect_pair(tls_dir(LOCAL_NAME), tls_dir(REMOTE_NAME))
    left.close()
    with pytest.raises(DwcpError, match="closed: "):
        await right.read_some(memoryview(bytearray(1)))
    right.close()


async def test_buffered_data_cannot_be_read_after_close(pair):
    left, right = pair
    await left.send(bytes(2 * SMALL_READ_BYTES))
    await right.read_into(memoryview(bytearray(10)))
    right.close()
    for read in (
        lambda view: right.read_some(view),
        lambda view: asyncio.to_thread(right.read_blocking, view, 1),
    ):
        with pytest.raises(DwcpError, match="closed: "):
            await read(memoryview(bytearray(10)))


async def test_client_without_a_certificate_is_refused_with_an_error_on_both_sides(tls_dir):
    directory = tls_dir(REMOTE_NAME)
    without_certificate = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    without_certificate.check_hostname = False
    without_certificate.load_verify_locations(directory / "ca.crt")
    left, right = await connect_pair(without_certificate, directory)
    assert left.code is right.code is ErrorCode.UNAUTHORISED
    assert "presented no certificate" in right.message
    assert "because none was presented" in left.message


async def test_tls_1_2_peer_is_refused(tls_dir):
    directory = tls_dir(REMOTE_NAME)
    old = load(directory).client
    old.minimum_version = old.maximum_version = ssl.TLSVersion.TLSv1_2
    left, right = await connect_pair(old, directory)
    assert left.code is right.code is ErrorCode.VERSION


@pytest.mark.parametrize("first_bytes", [b"DWCP\1\1\0\0", b"GET / HTTP/1.1\r\n\r\n", bytes(64), b"\xff" * 64])
async def test_plaintext_peer_fails_the_handshake_without_hanging(tls_dir, first_bytes):
    left, right = tcp_pair()
    with closing(PlainChannel(left)) as plain:
        await plain.send(first_bytes)
        outcome = await handshake_or_error(
            TlsChannel(right, load(tls_dir(REMOTE_NAME)).server, server_side=True)
        )
    assert outcome.code in (ErrorCode.NOT_DWCP, ErrorCode.VERSION)


async def test_modified_record_is_corrupt_and_also_fails_later_sends(pair):
    left, right = pair
    left._tls.write(bytes(1000))
    record = bytearray(left._outgoing.read())
    record[500] ^= 1
    left.sock.sendall(record)
    with pytest.raises(DwcpError, match="corrupt: "):
        await right.read_into(memoryview(bytearray(1000)))
    with pytest.raises(DwcpError):
        await right.send(b"?")


@pytest.mark.parametrize("offset", [0, 1, 500], ids=["type", "version", "content"])
async def test_modified_record_is_retryable_on_both_sides(pair, offset):
    left, right = pair
    left._tls.write(bytes(1000))
    record = bytearray(left._outgoing.read())
    record[offset] ^= 1
    left.sock.sendall(record)
    for channel in (right, left):
        with pytest.raises(DwcpError) as raised:
            await channel.read_into(memoryview(bytearray(1000)))
        await channel.close_gracefully(linger=0.01)
        assert raised.value.retryable, raised.value


async def test_channels_sharing_a_scratch_buffer_do_not_mix_their_data(tls_dir):
    pairs = [await connect_pair(tls_dir(LOCAL_NAME), tls_dir(REMOTE_NAME)) for _ in range(4)]
    data = [os.urandom(700_000) for _ in pairs]
    received = [bytearray(700_000) for _ in pairs]
    sending = [left.send(content) for (left, _), content in zip(pairs, data, strict=True)]
    reading = [right.read_into(memoryview(into)) for (_, right), into in zip(pairs, received, strict=True)]
    await asyncio.gather(*sending, *reading)
    for channel in itertools.chain(*pairs):
        channel.close()
    assert received == data

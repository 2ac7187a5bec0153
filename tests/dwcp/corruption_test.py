"""Bits that flip in transit are detected by checksums or TLS, reported and sent again."""

import random

import pytest

from dwcp_runtime.transport.wire.limits import PREAMBLE
from tests.dwcp.processes import receiving, send
from tests.dwcp.proxy import proxied
from tests.harness.wait import until


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, *(pytest.param(n, marks=pytest.mark.long(seconds=3)) for n in (2, 3))])
async def test_flipped_bits_are_detected_and_the_file_arrives_intact(tmp_path, image, seed):
    rng = random.Random(seed)
    flipped = []

    def corrupt(connection, offset, data):
        # The preamble has no checksum. Damage there would look like another protocol.
        if offset < PREAMBLE or len(flipped) >= 12 or rng.random() > 0.02:
            return data
        flipped.append(connection)
        damaged = bytearray(data)
        damaged[rng.randrange(len(data))] ^= 1 << rng.randrange(8)
        return bytes(damaged)

    source = image(24)
    async with receiving(tmp_path / "there") as receiver, proxied(receiver.port) as proxy:
        proxy.transform = corrupt
        result = await send(source, proxy.port, "disk.img", "--level", "0", "--streams", "4")
        assert (result.code, result.report["durable"]) == (0, source.stat().st_size)
        assert len(flipped) >= 3
        await until(lambda: len(receiver.error_lines) >= len(set(flipped)) // 2, "complaints")
        known_messages = (
            "checksum mismatch",
            "not allowed",
            "expected",
            "must be",
            "stream 0",
            "the connection belongs",
            "closed",
            "failed while reading",
            "failed while sending",
        )
        for line in receiver.error_lines:
            assert any(message in line for message in known_messages), line
        assert any("checksum mismatch" in line for line in receiver.error_lines)
        assert not any("Traceback" in line for line in receiver.error_lines)
    assert (tmp_path / "there" / "disk.img").read_bytes() == source.read_bytes()


@pytest.mark.slow
async def test_flipped_bit_in_a_tls_record_is_reported_as_corruption(proxy, image, sender_tls):
    flipped = []

    def corrupt(connection, offset, data):
        if offset < 1 << 20 or flipped:
            return data
        flipped.append(connection)
        return data[:-1] + bytes([data[-1] ^ 1])

    source = image(24)
    proxy.transform = corrupt
    result = await send(source, proxy.port, "disk.img", "--streams", "4", tls=sender_tls)

    assert result.code == 0, result.stderr
    assert (proxy.receiver.directory / "disk.img").read_bytes() == source.read_bytes()
    await until(lambda: proxy.receiver.error_lines, "the receiver's report")
    assert "modified in transit" in proxy.receiver.error_lines[0]

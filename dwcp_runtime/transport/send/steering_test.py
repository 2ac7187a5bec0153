import socket
from pathlib import Path
from types import SimpleNamespace

from dwcp_runtime.transport.conftest import pacing
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.steering import SendSteering
from dwcp_runtime.transport.send.stream import STALL_SECONDS
from dwcp_runtime.transport.wire.limits import DEFAULT_BLOCK, MIN_BLOCK

IDLE = SimpleNamespace(starved_seconds=0.0, source_seconds=0.0, encoder_seconds=0.0, sending_seconds=0.0)


def test_rate_limit_is_divided_among_the_streams_that_the_receiver_allows():
    request = SendRequest(path=Path("x"), name="x", peer="test", streams=(8, 8), rate_limit=80_000_000)
    steering = SendSteering(request)
    file = FileState(size=MIN_BLOCK, block_size=MIN_BLOCK)
    with socket.socket() as sock:
        steering.prepare_socket(sock)
        assert pacing(sock) == 10_000_000 // 8
        steering.receiver_max_streams = 2
        steering.prepare_socket(sock)
        assert pacing(sock) == 10_000_000 // 2
    assert steering.tick(0.0, [], IDLE, file) == 2


def test_low_rate_limit_uses_few_enough_streams_that_none_counts_as_stalled():
    request = SendRequest(path=Path("x"), name="x", peer="test", streams=(8, 64), rate_limit=1_000_000)
    steering = SendSteering(request)
    steering.receiver_max_streams = 64
    streams = steering.tick(0.0, [], IDLE, FileState(size=DEFAULT_BLOCK, block_size=DEFAULT_BLOCK))
    assert DEFAULT_BLOCK * 8 / (request.rate_limit / streams) < STALL_SECONDS / 2


def test_pacing_uses_the_lower_of_the_shared_and_the_transfer_rate_limit():
    share = [80_000_000]
    request = SendRequest(path=Path("x"), name="x", peer="test", streams=(1, 1), rate_limit=40_000_000)
    steering = SendSteering(request, share=lambda: share[0])
    rates = []
    with socket.socket() as sock:
        for part in (80_000_000, 8_000_000, None):
            share[0] = part
            steering.prepare_socket(sock)
            rates.append(pacing(sock))
    assert rates == [5_000_000, 1_000_000, 5_000_000]

import socket
from dataclasses import fields
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

from dwcp_runtime.transport.connection import tcp_info
from dwcp_runtime.transport.connection.tcp_info import TcpInfo
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.steering import INITIAL_STREAMS, SendSteering
from dwcp_runtime.transport.send.stream_supervisor import TICK_SECONDS
from dwcp_runtime.transport.wire.limits import DEFAULT_BLOCK

LOSSY_PATH = {
    "congestion": "cubic",
    "min_rtt": 0.05,
    "queue": 0.001,
    "bytes_per_second": 3e6,
    "loss": 0.002,
    "loss_begins": 0.0,
    "slow_disk": False,
    "size": 1 << 30,
    "available": 512,
    "streams": (1, 512),
    "lossy_start_streams": 32,
    "rate_limit": None,
}


class FakeStream:
    """The attributes of `SendStream` that steering uses."""

    number = 1
    sending_since = None

    def __init__(self, channel):
        self.connection = SimpleNamespace(channel=channel)


def counters(path, now):
    """Return the counters of one stream. They are simulated, because delay and loss on a link need root."""
    rate = path.bytes_per_second / INITIAL_STREAMS
    values = {
        "min_rtt": path.min_rtt,
        "rtt": path.min_rtt + path.queue,
        "bytes_acked": int(rate * now),
        "bytes_sent": int(rate * now),
        "bytes_retrans": int(rate * max(0.0, now - path.loss_begins) * path.loss),
    }
    return TcpInfo(**{each.name: values.get(each.name, 0) for each in fields(TcpInfo)})


@pytest.fixture
def counts(monkeypatch):
    """Provide a function that returns the desired streams at each tick of a transfer."""

    def run(channel, seconds, **changes):
        path = SimpleNamespace(**LOSSY_PATH | changes)
        request = SendRequest(
            path=Path("x"),
            name="x",
            peer="test",
            streams=path.streams,
            lossy_start_streams=path.lossy_start_streams,
            rate_limit=path.rate_limit,
        )
        steering = SendSteering(request, available=lambda: path.available)
        steering.congestion = path.congestion
        file = FileState(size=path.size, block_size=DEFAULT_BLOCK)
        feed = SimpleNamespace(starved_seconds=0, source_seconds=0, encoder_seconds=0, sending_seconds=0)
        streams = [FakeStream(channel) for _ in range(INITIAL_STREAMS)]

        desired = []
        for tick in range(int(seconds / TICK_SECONDS)):
            now = tick * TICK_SECONDS
            monkeypatch.setattr(tcp_info, "read", lambda _, now=now: counters(path, now))
            if path.slow_disk:
                feed.starved_seconds = feed.source_seconds = now * len(streams)
            desired.append(steering.tick(now, streams, feed, file))
        return desired

    with socket.socket() as sock:
        yield partial(run, SimpleNamespace(sock=sock, bytes_out=0))


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({}, 32),
        ({"lossy_start_streams": 48}, 48),
        ({"streams": (1, 20)}, 20),
        ({"available": 12}, 12),
        ({"size": 40 << 20}, 10),
        ({"bytes_per_second": 500_000}, 14),
    ],
    ids=str,
)
def test_early_loss_raises_the_count_at_once_within_its_limits(counts, changes, expected):
    assert counts(1, **changes)[-1] == expected


@pytest.mark.parametrize(
    "changes",
    [
        {"loss": 0.0},
        {"queue": 0.02},
        {"congestion": "bbr"},
        {"min_rtt": 0.001},
        {"slow_disk": True},
        {"rate_limit": 24_000_000},
        {"loss_begins": 2.0},
        {"lossy_start_streams": 2},
    ],
    ids=str,
)
def test_count_is_unchanged_where_more_streams_are_not_called_for(counts, changes):
    assert set(counts(3, **changes)) == {INITIAL_STREAMS}


def test_count_falls_again_if_the_added_streams_gain_nothing(counts):
    desired = counts(60)
    assert desired[3] == 32
    assert desired[-1] <= INITIAL_STREAMS

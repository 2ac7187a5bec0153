"""Read TCP_INFO for a transfer's streams, and compute the differences between consecutive samples."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, field
from typing import Final

from dwcp_runtime.transport.connection import tcp_info
from dwcp_runtime.transport.connection.tcp_info import TcpInfo
from dwcp_runtime.transport.send.endgame import StreamLoad
from dwcp_runtime.transport.send.stream import SendStream

_MIN_BUSY_SECONDS: Final = 0.02
"""Update a stream's rate only if it had data to send for at least this long. A shorter interval says too
little.
"""

_SMOOTHING_SECONDS: Final = 0.6
"""The weight of the previous rate, in seconds, relative to the length of the latest interval.

Without smoothing the rate would jump, because intervals get short near the end and acknowledgements arrive in
bursts.
"""


@dataclass(kw_only=True)
class Reading:
    """The change since the previous sample, summed over the streams that were present in both samples."""

    acked: int = 0
    """Bytes that were acknowledged."""
    sent: int = 0
    """Bytes that were sent, including retransmissions."""
    retransmitted: int = 0
    """Bytes that were retransmitted."""
    segments: int = 0
    """Like `sent`, in TCP segments."""
    segments_retransmitted: int = 0
    """Like `retransmitted`, in TCP segments."""
    busy: float = 0.0
    """Seconds during which there was data to send."""
    rwnd_limited: float = 0.0
    """Seconds of `busy` during which the receive window was full."""
    sndbuf_limited: float = 0.0
    """Seconds of `busy` in which the send buffer was too small."""
    rtt: float | None = None
    """The current median RTT in seconds; None if there are no streams."""
    min_rtt: float = 0.0
    """The lowest RTT that any of the streams has observed, in seconds; 0 if there are no streams."""
    loads: list[StreamLoad] = field(default_factory=list)
    """The load of each stream."""

    @property
    def loss(self) -> float:
        """The fraction of the sent bytes that were retransmissions, from 0 to 1."""
        return min(1.0, self.retransmitted / self.sent) if self.sent > 0 else 0.0


class StreamReadings:
    """Remembers the previous sample of each stream. Rates are in bytes per second."""

    def __init__(self) -> None:
        self._before: dict[SendStream, TcpInfo] = {}
        self._rates: dict[SendStream, float] = {}

    def update(self, streams: Collection[SendStream], block_size: int) -> Reading:
        """Sample every stream whose socket is still open, and return the change since the previous call."""
        infos = {
            stream: info for stream in streams if (info := tcp_info.read(stream.connection.channel.sock))
        }
        reading = Reading()
        for stream, info in infos.items():
            if (before := self._before.get(stream)) is not None:
                self._add(reading, stream, info, before)
        self._before = infos
        self._rates = {stream: rate for stream, rate in self._rates.items() if stream in infos}
        reading.loads = [self._load(stream, info, block_size) for stream, info in infos.items()]
        rtts = sorted(info.rtt for info in infos.values())
        reading.rtt = rtts[len(rtts) // 2] if rtts else None
        reading.min_rtt = min((info.min_rtt or info.rtt for info in infos.values()), default=0.0)
        return reading

    def _add(self, reading: Reading, stream: SendStream, info: TcpInfo, before: TcpInfo) -> None:
        busy = info.busy_time - before.busy_time
        reading.acked += info.bytes_acked - before.bytes_acked
        reading.sent += info.bytes_sent - before.bytes_sent
        reading.retransmitted += info.bytes_retrans - before.bytes_retrans
        reading.segments += info.segments_sent_since(before)
        reading.segments_retransmitted += info.retrans_total - before.retrans_total
        reading.busy += busy
        reading.rwnd_limited += info.rwnd_limited - before.rwnd_limited
        reading.sndbuf_limited += info.sndbuf_limited - before.sndbuf_limited
        self._learn_rate(stream, info.bytes_delivered_since(before), busy)

    def _learn_rate(self, stream: SendStream, arrived: int, busy: float) -> None:
        if busy < _MIN_BUSY_SECONDS:
            return
        previous_rate = self._rates.get(stream)
        observed_rate = arrived / busy
        # The minimum rate is 1: a stream without acknowledgements is very slow, whereas 0 would mean unknown.
        weight = busy / (busy + _SMOOTHING_SECONDS)
        self._rates[stream] = max(
            1.0,
            observed_rate
            if previous_rate is None
            else previous_rate + weight * (observed_rate - previous_rate),
        )

    def _load(self, stream: SendStream, info: TcpInfo, block: int) -> StreamLoad:
        waiting = stream.connection.channel.bytes_out - info.bytes_acked
        return StreamLoad(
            stream=stream.number,
            waiting=max(0, waiting) + (block if stream.sending_since is not None else 0),
            rate=self._rates.get(stream, 0.0),
        )

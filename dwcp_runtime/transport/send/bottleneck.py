"""What kept a transfer from being faster, from times that were measured anyway. Pure.

Seen from the sender of the file, which knows its own disk, encoder and sockets, and hears of the receiver by
its reports.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from dwcp_runtime.transport.progress import Limit

SATURATED_SHARE: Final = 0.9
"""Share of the time on the CPU from which a thread counts as the limit."""


@dataclass(frozen=True, kw_only=True)
class Interval:
    """What happened in an interval. All times are seconds, those of several streams or workers added up."""

    seconds: float
    streams: int
    starved: float = 0.0
    """Streams had no block to send."""
    busy: float = 0.0
    """Sockets had something to send (TCP_INFO)."""
    rwnd_limited: float = 0.0
    """Sockets waited for the receiver's window (TCP_INFO)."""
    sndbuf_limited: float = 0.0
    """Sockets waited for send buffer (TCP_INFO)."""
    reading: float = 0.0
    """Workers read the source."""
    encoding: float = 0.0
    """Workers hashed and encoded."""
    loop_cpu: float = 0.0
    """The event loop's thread was on the CPU, TLS included."""
    sending: float = 0.0
    """Threads that send were on the CPU, TLS included."""
    sink: float = 0.0
    """The receiver wrote and synced, as it reports."""
    decoding: float = 0.0
    """The receiver decoded, as it reports."""
    idle: float = 0.0
    """The receiver did neither, as it reports. Without a report this and the two before are 0."""


def limit_of(interval: Interval) -> Limit:
    """The one limit to which an interval belongs: where most of the streams' time went.

    A receiver's full window is traced to what the receiver did meanwhile: its disk, its CPU (decoding), or
    nothing, and then the window itself is too small for the path. Streams without a block are traced to what
    the workers did: read, or encode; if neither, blocks wait for answers from afar, which is the link.
    """
    if interval.seconds > 0 and interval.loop_cpu >= SATURATED_SHARE * interval.seconds:
        return Limit.CPU
    total = interval.streams * interval.seconds
    if total <= 0:
        return Limit.LINK
    starved = min(1.0, interval.starved / total)
    sending = 1.0 - starved
    window = sending * _share(interval.rwnd_limited, interval.busy)
    buffer = sending * min(_share(interval.sndbuf_limited, interval.busy), 1.0 - window)
    cpu = min(max(0.0, sending - window - buffer), interval.sending / total)
    shares = (
        (max(0.0, sending - window - buffer - cpu), Limit.LINK),
        (cpu, Limit.CPU),
        (starved, _source_limit(interval)),
        (window, _receiver_limit(interval)),
        (buffer, Limit.SEND_BUFFER),
    )
    return max(shares, key=lambda share: share[0])[1]


@dataclass(kw_only=True)
class LimitedTime:
    """Seconds by limit since a transfer began. They add up to the time that was put in."""

    seconds: dict[Limit, float] = field(default_factory=lambda: dict.fromkeys(Limit, 0.0))
    last: Limit | None = None

    def add(self, interval: Interval) -> None:
        self.last = limit_of(interval)
        self.seconds[self.last] += max(0.0, interval.seconds)


def _source_limit(interval: Interval) -> Limit:
    if interval.reading <= 0 and interval.encoding <= 0:
        return Limit.LINK
    return Limit.DISK_SOURCE if interval.reading >= interval.encoding else Limit.ENCODER


def _receiver_limit(interval: Interval) -> Limit:
    largest = max(interval.sink, interval.decoding, interval.idle)
    if largest <= 0 or largest == interval.idle:
        return Limit.RECEIVER_WINDOW
    return Limit.DISK_SINK if largest == interval.sink else Limit.CPU


def _share(part: float, total: float) -> float:
    return min(1.0, max(0.0, part / total)) if total > 0 else 0.0

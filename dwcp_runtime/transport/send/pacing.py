"""Cap the pacing rate of BBR streams, and detect random packet loss, under which more streams help. No I/O.

BBR takes the highest acknowledged rate as its bandwidth. Streams that start together each double their rate
until none of them gains any more, and the burst that follows loss recovery counts as bandwidth too. On a 1
Gbit/s link with 150 ms RTT and 1% loss, eight streams were measured pacing at 4.4 Gbit/s in total and sending
each packet 1.6 times. A stream that waits for its next block and then gets it all at once overestimates in
the same way.

The delivered rate is a better estimate of the path's capacity, and the queue at the bottleneck link shows
whether more than that was sent.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from typing import Final

from dwcp_runtime.transport.connection.tcp_info import TcpInfo

FAIR_FACTOR: Final = 1.5
"""To probe for bandwidth, each stream may always pace at this multiple of its equal share of the path's
rate.
"""

OWN_RATE_FACTOR: Final = 2.0
"""To make up for slower streams, each stream may pace at this multiple of its own delivered rate."""

GROWTH_FACTOR: Final = 1.25
"""As in BBR, the path is still filling while its rate grows by at least this factor."""

QUEUE_SHARE: Final = 0.1
"""The target queueing delay, as a fraction of the RTT.

With some packets queued, the path is never idle, and a queue that holds a fifth of an RTT does not overflow.
"""

MIN_QUEUE_SECONDS: Final = 0.005
"""The minimum target queueing delay. A busy CPU alone adds one or two milliseconds."""

CORRECTION_PER_SECOND: Final = 1.5
"""The controller's gain: the fraction by which the rate changes per second of deviation from the target
delay.

At 150 ms RTT, a correction takes up to 0.4 s to show, and the rate keeps being corrected until then. With a
gain of about 4 or more, the queue would oscillate.
"""

DRAIN_SHARE: Final = 0.92
"""The fraction of the path's rate that is always allowed, however long the queue is."""

DRAIN_SECONDS: Final = 4.0
"""Time allowed for the queue to drain to twice its target. At `DRAIN_SHARE`, a 300 ms queue drains in this
time.

If the queue stays longer, other flows are filling it. This transfer then competes with them for its share for
the same length of time.
"""

MIN_PEAK_SHARE: Final = 0.75
"""The rate never falls below this fraction of the last minute's peak. A busy CPU also increases the RTT,
although the path's capacity is unchanged.
"""

_EMPTY_ROUND_TRIPS: Final = 2.0
"""Start filling the path again after this many round trips without a queue, but not before
`_EMPTY_SECONDS`.
"""

_EMPTY_SECONDS: Final = 0.25
"""The minimum time without a queue before the path is filled again."""

_SMOOTH_HALF_LIFE_SECONDS: Final = 0.25
"""Half-life of the smoothed rate."""

_BEST_HALF_LIFE_SECONDS: Final = 8.6
"""Half-life of the best rate in a single sample."""

_PEAK_HALF_LIFE_SECONDS: Final = 35.0
"""Half-life of the best smoothed rate."""


def target_queue_seconds(min_rtt: float) -> float:
    """Return the queueing delay at which a path is just full."""
    return max(QUEUE_SHARE * min_rtt, MIN_QUEUE_SECONDS)


class PacingCaps:
    """Computes a pacing cap for each stream from its delivered rate.

    There are no caps while the path is still filling.

    Rates are in bytes per second, and times in seconds.

    Only a queue shows that the path is full. Without one there is spare capacity, however little the streams
    gained. Under random loss, BBR leaves its startup phase early, and a cap at the rate reached by then would
    keep it there.

    `initial_rate` caps the total rate until something is known about the path. Use it when retransmissions
    cost more than the time needed to find the rate. With None, BBR finds the initial rate.
    """

    def __init__(self, *, initial_rate: float | None = None) -> None:
        self.queued = False
        """Whether the last sample showed a queue, even one that was within the target."""
        self._initial_rate = initial_rate
        self._best = 0.0
        """The best rate in a single sample, decaying over time."""
        self._smooth = 0.0
        self._peak = 0.0
        """The best smoothed rate, decaying over time."""
        self._filled = False
        """Whether the path was found to be full."""
        self._empty_seconds = 0.0
        """Time since there was last a queue."""
        self._long_queue_seconds = 0.0
        """Time for which the queue has been longer than twice the target."""

    def update[Stream: Hashable](
        self, rates: Mapping[Stream, float], *, seconds: float, rtt: float, queue: float, clean: bool
    ) -> dict[Stream, int] | None:
        """Return the cap for each stream, or None while there are no caps.

        Args:
            rates: The delivered rate of each stream that has data to send.
            seconds: The time since the previous sample.
            rtt: The minimum RTT.
            queue: The amount by which the current RTT exceeds the minimum.
            clean: Whether packets are lost only when the queue overflows. If not, streams that are not in
                loss recovery make up for those that are.
        """
        total = sum(rates.values())
        before = self._best
        self._best = max(total, before * 0.5 ** (seconds / _BEST_HALF_LIFE_SECONDS))
        self._smooth += (total - self._smooth) * (1 - 0.5 ** (seconds / _SMOOTH_HALF_LIFE_SECONDS))
        self._peak = max(self._smooth, self._peak * 0.5 ** (seconds / _PEAK_HALF_LIFE_SECONDS))
        target_queue = target_queue_seconds(rtt)
        self.queued = queue > target_queue / 2
        self._empty_seconds = self._empty_seconds + seconds if queue < target_queue / 4 else 0.0
        self._long_queue_seconds = self._long_queue_seconds + seconds if queue > 2 * target_queue else 0.0
        if self._filled and clean and self._empty_seconds >= max(_EMPTY_ROUND_TRIPS * rtt, _EMPTY_SECONDS):
            self._filled, self._initial_rate = False, None
        # No conclusion is possible until some data has been delivered.
        elif not self._filled and self.queued and total > 0:
            if total >= GROWTH_FACTOR * before:
                return _capped(rates, self._best * GROWTH_FACTOR, GROWTH_FACTOR)
            self._filled, self._smooth = True, max(self._smooth, total)
        if not self._filled:
            if self._initial_rate is None:
                return None
            self._initial_rate = max(self._initial_rate, 2 * total)
            return dict.fromkeys(rates, max(1, int(self._initial_rate / len(rates))))
        competing = self._long_queue_seconds % (2 * DRAIN_SECONDS) >= DRAIN_SECONDS
        if competing or (not clean and queue < target_queue):
            return _capped(rates, self._best * FAIR_FACTOR, OWN_RATE_FACTOR)
        gain = max(DRAIN_SHARE, 1 + CORRECTION_PER_SECOND * (target_queue - queue))
        return _capped(rates, max(self._smooth, MIN_PEAK_SHARE * self._peak) * gain, gain)


def _capped[Stream: Hashable](
    rates: Mapping[Stream, float], total_rate: float, own_rate_factor: float
) -> dict[Stream, int]:
    fair = total_rate / len(rates)
    return {stream: max(1, int(max(fair, own_rate_factor * rate))) for stream, rate in rates.items()}


SAMPLE_INTERVAL_SECONDS: Final = 0.0625
"""Time between two samples.

Streams that are filling a path double their rate every round trip. At 150 ms RTT, the excess that they send
between two samples fits in a queue that holds half an RTT.
"""

SHORT_RTT_SECONDS: Final = 0.005
"""Paths whose minimum RTT is at most this long are not capped.

On such paths, a busy CPU adds more delay than a queue does, so the RTT says nothing about the queue. Lost
packets are also retransmitted quickly.
"""


class Pacer[Stream: Hashable]:
    """Computes pacing caps from periodic samples of every stream's `TcpInfo`.

    See `PacingCaps` for `initial_rate`.

    `Stream` must identify one connection. A stream number is not enough: the next connection reuses it, and
    the counters of two different connections would be compared.
    """

    def __init__(self, *, initial_rate: float | None = None) -> None:
        self._caps = PacingCaps(initial_rate=initial_rate)
        self._before: Mapping[Stream, TcpInfo] = {}
        self._last = 0.0
        self._capped: frozenset[Stream] = frozenset()

    @property
    def queued(self) -> bool:
        """Whether the last sample showed a queue."""
        return self._caps.queued

    def update(
        self, now: float, streams: Mapping[Stream, TcpInfo], *, clean: bool
    ) -> dict[Stream, int | None]:
        """Return the new pacing caps in bytes per second, with None to remove a cap.

        A stream that is not in the result keeps its cap. Streams with nothing to send leave their share to
        the others.
        """
        before, self._before = self._before, dict(streams)
        last, self._last = self._last, now
        seconds = now - last
        if not streams or seconds <= 0:
            return {}
        shortest = min(info.min_rtt or info.rtt for info in streams.values())
        if shortest <= SHORT_RTT_SECONDS:
            return {}
        rates = {
            stream: info.bytes_delivered_since(before[stream]) / seconds
            for stream, info in streams.items()
            if stream in before and (info.unacked or info.notsent)
        }
        if not rates:
            return {}
        rtt = sorted(info.rtt for info in streams.values())[len(streams) // 2]
        caps = self._caps.update(
            rates, seconds=seconds, rtt=shortest, queue=max(0.0, rtt - shortest), clean=clean
        )
        if caps is None:
            lifted, self._capped = self._capped, frozenset()
            return dict.fromkeys(lifted, None)
        self._capped = (self._capped | caps.keys()) & streams.keys()
        return {**caps}


LOSS_SHARE: Final = 0.003
"""More streams help once at least this fraction of the bytes had to be retransmitted."""

MIN_RETRANSMITTED_BYTES: Final = 20 * 1448
"""Draw no conclusion until this many bytes (twenty packets) have been retransmitted."""

RECOVERY_SECONDS: Final = 1.0
"""Ignore retransmissions for this long after a queue was seen. Packets that a full queue dropped are
retransmitted up to several round trips later, when the queue may be gone.
"""


class RandomLossDetector:
    """Detects packet loss that is not caused by a full queue. Once set, `detected` stays set.

    BBR does not slow down for random loss, but it leaves its startup phase early: a stream in recovery sends
    no more than is delivered, and BBR takes three round trips without growth as the path's rate. From there
    it grows by only a quarter every eight round trips. More streams start from a higher total rate.
    """

    def __init__(self) -> None:
        self.detected = False
        self._sent = 0
        self._retransmitted = 0
        self._last_queued_at: float | None = None

    def update(self, now: float, sent: int, retransmitted: int, *, queued: bool) -> bool:
        """Add the bytes sent and retransmitted since the previous sample, and return whether loss is random.

        `now` is in seconds. Samples are ignored while there is a queue, because it may be overflowing. The
        path is then fully used, and more streams would not help.
        """
        if queued:
            self._last_queued_at = now
        elif self._last_queued_at is None or now - self._last_queued_at > RECOVERY_SECONDS:
            self._sent += sent
            self._retransmitted += retransmitted
            self.detected = self.detected or self._retransmitted >= max(
                MIN_RETRANSMITTED_BYTES, LOSS_SHARE * self._sent
            )
        return self.detected

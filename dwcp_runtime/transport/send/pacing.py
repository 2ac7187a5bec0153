"""What is done about BBR: how fast the streams of a transfer may pace together, and when more help. Pure.

BBR takes the fastest it was acknowledged for its bandwidth. Several streams that begin together each double
their rate until all of them see no more, and what a recovery from loss releases at once counts as speed: over
1 Gbit/s, 150 ms and one packet in a hundred lost, eight streams were seen to pace at 4.4 Gbit/s together, and
to send every packet 1.6 times. A stream that waits for its next block and then has it at once is as wrong.
What was delivered says better what the path carries, and the queue before its narrowest link says whether
more than that was sent.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from typing import Final, Generic, TypeVar

from dwcp_runtime.transport.connection.tcp_info import TcpInfo

Stream = TypeVar("Stream", bound=Hashable)

FAIR_FACTOR: Final = 1.5
"""Each stream may always pace at this many times its equal part of what the path carries, to probe."""

OWN_RATE_FACTOR: Final = 2.0
"""Each stream may pace at this many times what it delivered itself, to make up for slower ones."""

GROWTH_FACTOR: Final = 1.25
"""While a path carries this many times more than before, it is still being filled, as in BBR."""

QUEUE_SHARE: Final = 0.1
"""Share of the round trip that packets should wait in the queue. With some packets there the path is never
idle, and a queue that has room for a fifth of a round trip does not overflow."""

MIN_QUEUE_SECONDS: Final = 0.005
"""Seconds that packets should wait there at least: a busy CPU alone costs a millisecond or two."""

CORRECTION_PER_SECOND: Final = 1.5
"""How strongly the rate is corrected: by this share of itself for each second of queue too much or too few.
The effect is seen up to 0.4 s later, at a round trip of 150 ms, and until then the rate is corrected again:
from about 4 on the queue would swing."""

DRAIN_SHARE: Final = 0.92
"""Share of what the path carries that is always sent, however long the queue is."""

DRAIN_SECONDS: Final = 4.0
"""Seconds that a queue has to come down to twice what is wanted: at `DRAIN_SHARE` one of 300 ms does. If it
stays longer, others fill it, and for as long again this transfer takes its part of the path as they do."""

MIN_PEAK_SHARE: Final = 0.75
"""Share of the rate of the last minute below which the rate does not fall: round trips also grow when a CPU
is busy, and then the path carries as much as before."""

_EMPTY_ROUND_TRIPS: Final = 2.0
"""Round trips without a queue after which the path is being filled again, if they take `_EMPTY_SECONDS`."""

_EMPTY_SECONDS: Final = 0.25
"""Seconds without a queue that it takes at least."""

_SMOOTH_HALF_LIFE_SECONDS: Final = 0.25
"""After so many seconds the smoothed rate has made half of a change."""

_BEST_HALF_LIFE_SECONDS: Final = 8.6
"""After so many seconds the best rate of a single look counts half."""

_PEAK_HALF_LIFE_SECONDS: Final = 35.0
"""After so many seconds the best smoothed rate counts half."""


class PacingCaps:
    """Feed it what each stream delivered; it gives a cap for each, or none while the path is being filled.
    Rates are bytes per second, times seconds.

    A queue says that the path is full: without one there is room, however little the streams were seen to
    gain. Where packets are lost at random BBR ends its start early, and a cap at what it reached by then
    would keep it there. `begin` is what all may pace at together before anything is known of the path, where
    what is sent twice costs more than the time to find its rate; None leaves that to BBR.
    """

    def __init__(self, *, initial_rate: float | None = None) -> None:
        self.queued = False
        """Whether there was a queue at the last look, also where it was no longer than wanted."""
        self._initial_rate = initial_rate
        self._best = 0.0
        """The best rate of a single look, fading."""
        self._smooth = 0.0
        self._peak = 0.0
        """The best smoothed rate, fading."""
        self._filled = False
        """Whether the path was seen to be full."""
        self._empty_seconds = 0.0
        """Seconds since there was a queue."""
        self._long_queue_seconds = 0.0
        """Seconds since the queue was no longer than twice what is wanted."""

    def update(
        self, rates: Mapping[Stream, float], *, seconds: float, rtt: float, queue: float, clean: bool
    ) -> dict[Stream, int] | None:
        """The caps by stream, from the rate of each stream that has something to send in the `seconds` since
        the last look; None as long as there are none.

        `rtt` is the shortest round trip, `queue` by how much the present one is longer. `clean`: nothing is
        lost but what a full queue drops. Where more is, streams that are not in recovery make up for those
        that are.
        """
        total = sum(rates.values())
        before = self._best
        self._best = max(total, before * 0.5 ** (seconds / _BEST_HALF_LIFE_SECONDS))
        self._smooth += (total - self._smooth) * (1 - 0.5 ** (seconds / _SMOOTH_HALF_LIFE_SECONDS))
        self._peak = max(self._smooth, self._peak * 0.5 ** (seconds / _PEAK_HALF_LIFE_SECONDS))
        target_queue = max(QUEUE_SHARE * rtt, MIN_QUEUE_SECONDS)
        self.queued = queue > target_queue / 2
        self._empty_seconds = self._empty_seconds + seconds if queue < target_queue / 4 else 0.0
        self._long_queue_seconds = self._long_queue_seconds + seconds if queue > 2 * target_queue else 0.0
        if self._filled and clean and self._empty_seconds >= max(_EMPTY_ROUND_TRIPS * rtt, _EMPTY_SECONDS):
            self._filled, self._initial_rate = False, None
        # Until something arrives there is nothing to judge by.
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


def _capped(rates: Mapping[Stream, float], total_rate: float, own_rate_factor: float) -> dict[Stream, int]:
    fair = total_rate / len(rates)
    return {stream: max(1, int(max(fair, own_rate_factor * rate))) for stream, rate in rates.items()}


SAMPLE_INTERVAL_SECONDS: Final = 0.0625
"""Seconds between two looks. Streams that fill a path double their rate with each round trip. At 150 ms, what
they send too much between two looks fits into a queue that holds half a round trip."""

SHORT_RTT_SECONDS: Final = 0.005
"""Shortest round trip in seconds up to which nothing is capped. A busy CPU lengthens such round trips by more
than a queue does, so that they say nothing of the queue; and what is lost is soon sent again."""


class Pacer(Generic[Stream]):
    """Feed it every stream's `TcpInfo` at every look. `begin` is that of `PacingCaps`.

    `Stream` stands for one connection. A stream's number would not do: the next connection gets it again, and
    the totals of both would be compared.
    """

    def __init__(self, *, initial_rate: float | None = None) -> None:
        self._caps = PacingCaps(initial_rate=initial_rate)
        self._before: Mapping[Stream, TcpInfo] = {}
        self._last = 0.0
        self._capped: frozenset[Stream] = frozenset()

    @property
    def queued(self) -> bool:
        """Whether packets waited in a queue at the last look."""
        return self._caps.queued

    def update(
        self, now: float, streams: Mapping[Stream, TcpInfo], *, clean: bool
    ) -> dict[Stream, int | None]:
        """What streams may pace at from now on, in bytes per second, None for without a cap; a stream that is
        not in it keeps what it has. Streams that have nothing to send leave their share to the others."""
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
"""Share of the bytes that had to be sent again from which on more streams help."""

MIN_RETRANSMITTED_BYTES: Final = 20 * 1448
"""Bytes that must have been sent again before anything is concluded: twenty packets."""

RECOVERY_SECONDS: Final = 1.0
"""Seconds after a queue in which nothing is counted: what the full queue dropped is sent again up to several
round trips later, when the queue may be gone."""


class RandomLossDetector:
    """Whether a path loses packets by itself, and not because its queue is full. Feed
    it what was sent and sent again from look to look, in bytes. `seen` stays once it is.

    BBR does not slow down for such loss, but it ends its start early: a stream in recovery sends no more than
    arrives, and three round trips without growth are taken for the path's rate. From there it grows by a
    quarter in eight round trips. More streams begin together from more."""

    def __init__(self) -> None:
        self.detected = False
        self._sent = 0
        self._retransmitted = 0
        self._last_queued_at: float | None = None

    def update(self, now: float, sent: int, retransmitted: int, *, queued: bool) -> bool:
        """Whether it has been seen, at `now` (seconds). Nothing is learned while packets wait in a queue,
        which may be full: then the path is used whole, and more streams would bring nothing either."""
        if queued:
            self._last_queued_at = now
        elif self._last_queued_at is None or now - self._last_queued_at > RECOVERY_SECONDS:
            self._sent += sent
            self._retransmitted += retransmitted
            self.detected = self.detected or self._retransmitted >= max(
                MIN_RETRANSMITTED_BYTES, LOSS_SHARE * self._sent
            )
        return self.detected

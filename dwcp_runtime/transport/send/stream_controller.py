"""How many data streams a transfer should have. Pure: samples come in, a count comes out.

It climbs: more streams as long as they bring more, then fewer as long as they do as well. What it learned
about a count holds until the path changes or the knowledge is old, so that a steady path sees a steady count.

With a congestion control that loss does not frighten (BBR) one stream fills a clean path and the search ends
where it began. Where loss caps each stream (Mathis et al., 1997: MSS / RTT * 1.22 / sqrt(loss) for Reno, and
alike for CUBIC in small windows) streams add up, and the search goes on until the link is full.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum
from typing import Final

from dwcp_runtime.transport.progress import Limit

LIFTABLE_LIMITS: Final = frozenset({Limit.LINK, Limit.SEND_BUFFER, Limit.RECEIVER_WINDOW})
"""Limits that more streams can lift: each stream has its own congestion window, buffer and receive window."""

START_STREAMS: Final = 2

GAIN_SHARE: Final = 0.05
"""Share by which more streams must raise the rate to be kept."""

TOLERANCE_SHARE: Final = 0.03
"""Share of the rate that fewer streams may lose and still be kept."""

OBVIOUS_GAIN_SHARE: Final = 0.5
"""A gain of this share of the rate is believed at once, and the next step is twice as wide."""

OBVIOUS_LOSS_SHARE: Final = 0.2
"""A loss of more than this share of the rate is believed at once."""

SETTLE_ROUND_TRIPS: Final = 10
"""Round trips after a change before anything is measured."""

MIN_SETTLE_SECONDS: Final = 1.0
"""Seconds that these count as at least."""

MAX_SETTLE_SECONDS: Final = 4.0
"""Seconds that these count as at most."""

MEASURE_SECONDS: Final = 2.0
"""Seconds over which a count is measured."""

MIN_MEASURE_SECONDS: Final = 0.5
"""Seconds after which a measurement may end early, if its outcome is obvious."""

JOIN_TIMEOUT_SECONDS: Final = 10.0
"""Seconds to wait for streams that were asked for; then those that came are measured."""

MEMORY_SECONDS: Final = 120.0
"""Seconds after which what was learned is tried anew. They double, up to eight times as many."""


@dataclass(frozen=True, kw_only=True)
class StreamBounds:
    minimum: int = 1
    maximum: int = 512
    available: int = 512
    """What the agent's pool of streams has left."""

    @property
    def high(self) -> int:
        """The most there may be now: at least one, whatever else is said."""
        return max(1, min(self.maximum, self.available))

    @property
    def low(self) -> int:
        """The least there should be."""
        return max(1, min(self.minimum, self.high))


@dataclass(frozen=True, kw_only=True)
class Sample:
    """What a transfer saw in the interval that ends now."""

    now: float
    delivered: int
    """Bytes that were acknowledged since the transfer began, over all streams that it ever had."""
    rtt: float
    loss: float
    limit: Limit
    streams: int
    """How many streams really are connected."""


class _Phase(Enum):
    STEADY = "steady"
    GROWN = "grown"
    SHRUNK = "shrunk"


@dataclass(kw_only=True)
class _Measurement:
    """What is measured with one number of streams."""

    changed: float
    """When the number was changed."""
    begin: Sample | None = None
    last: Sample | None = None
    liftable: float = 0.0
    lossy: float = 0.0
    """Loss of each interval times its seconds, added up."""

    @property
    def seconds(self) -> float:
        return self.last.now - self.begin.now if self.begin and self.last else 0.0

    @property
    def rate(self) -> float:
        if not self.begin or not self.last or self.seconds <= 0:
            return 0.0
        return (self.last.delivered - self.begin.delivered) / self.seconds

    @property
    def may_grow(self) -> bool:
        """Whether most of it was spent under a limit that more streams can lift."""
        return self.liftable > self.seconds / 2

    @property
    def loss(self) -> float:
        return self.lossy / self.seconds if self.seconds > 0 else 0.0

    def add(self, sample: Sample) -> None:
        span = sample.now - self.last.now if self.last else 0.0
        self.liftable += span if sample.limit in LIFTABLE_LIMITS else 0.0
        self.lossy += span * sample.loss
        self.last = sample


@dataclass(frozen=True, kw_only=True)
class _PathConditions:
    """What the path was like when something was learned of it."""

    rate: float
    loss: float
    liftable: bool


class StreamController:
    """The count of one transfer. Feed it a sample every quarter of a second or so."""

    def __init__(self, *, start: int = START_STREAMS) -> None:
        self._count = max(1, start)
        self._phase = _Phase.STEADY
        self._measured: _Measurement | None = None
        self._reference = 0.0
        self._previous_count = self._count
        self._stride = 2
        self._too_few = 0
        """The highest count that is known to be too few."""
        self._too_many: int | None = None
        """The lowest count that is known to bring no more than fewer streams do."""
        self._path: _PathConditions | None = None
        self._learned_at = 0.0
        self._memory = MEMORY_SECONDS

    @property
    def desired(self) -> int:
        return self._count

    def decide(self, sample: Sample, bounds: StreamBounds) -> int:
        """Take a sample in and say how many streams there should be. Samples may come at any pace."""
        if self._measured is None:
            self._learned_at = sample.now
            self._restart(sample.now)
        if not bounds.low <= self._count <= bounds.high:
            # Not an experiment: what was compared with is gone.
            self._phase = _Phase.STEADY
            self._set_count(min(max(self._count, bounds.low), bounds.high), sample.now)
        measured = self._measured
        assert measured is not None
        if measured.begin is None:
            waited = sample.now - measured.changed
            ready = sample.streams == self._count or waited >= JOIN_TIMEOUT_SECONDS
            if ready and waited >= _settle_seconds(sample.rtt):
                measured.begin = measured.last = sample
            return self._count
        if sample.streams != measured.begin.streams:
            # A stream was lost or came late: what was measured belongs to no count.
            self._restart(sample.now)
            return self._count
        measured.add(sample)
        if measured.seconds >= MEASURE_SECONDS or (
            measured.seconds >= MIN_MEASURE_SECONDS and self._obvious(measured.rate)
        ):
            self._evaluate(measured, sample, bounds)
        return self._count

    def _obvious(self, rate: float) -> bool:
        if self._phase is _Phase.GROWN:
            return rate >= self._reference * (1 + OBVIOUS_GAIN_SHARE)
        return self._phase is _Phase.SHRUNK and rate < self._reference * (1 - OBVIOUS_LOSS_SHARE)

    def _evaluate(self, measured: _Measurement, sample: Sample, bounds: StreamBounds) -> None:
        rate, now = measured.rate, sample.now
        path = _PathConditions(rate=rate, loss=measured.loss, liftable=measured.may_grow)
        if rate <= 0:
            # Nothing arrives, whatever the count: an outage teaches nothing.
            self._phase = _Phase.STEADY
            self._restart(now)
            return
        if self._phase is _Phase.GROWN:
            gained = rate - self._reference
            self._phase = _Phase.STEADY
            if gained >= GAIN_SHARE * self._reference:
                self._too_few = self._previous_count
                self._path = path
                self._stride = 4 if gained >= OBVIOUS_GAIN_SHARE * self._reference else 2
            else:
                self._too_many = self._count
                self._stride = 2
                self._set_count(self._previous_count, now)
                return
        elif self._phase is _Phase.SHRUNK:
            self._phase = _Phase.STEADY
            if rate < (1 - TOLERANCE_SHARE) * self._reference:
                self._too_few = self._count
                self._set_count(self._previous_count, now)
                return
            self._too_many = self._previous_count
        else:
            self._reference = rate
        self._expire_results(path, now)
        if measured.may_grow and (target := self._higher_count(bounds)) is not None:
            self._start_trial(_Phase.GROWN, target, rate, now)
        elif (target := self._lower_count(bounds)) is not None:
            # Through a series of steps down the first rate stays the measure, or small losses would add up.
            self._start_trial(_Phase.SHRUNK, target, max(rate, self._reference), now)
        else:
            self._restart(now)

    def _higher_count(self, bounds: StreamBounds) -> int | None:
        """A higher count of which it is not known that it brings nothing."""
        if self._count >= bounds.high or (self._too_many is not None and self._too_many <= self._count * 2):
            return None
        target = min(self._count * self._stride, bounds.high)
        return target if self._too_many is None else min(target, self._too_many - 1)

    def _lower_count(self, bounds: StreamBounds) -> int | None:
        """A lower count of which it is not known that it is too few; none where it would hardly save."""
        low = max(self._too_few, bounds.low - 1)
        if self._count <= bounds.low or self._count - low <= max(1, self._count // 8):
            return None
        return (low + self._count) // 2 if low else self._count // 2

    def _expire_results(self, path: _PathConditions, now: float) -> None:
        """Forget what does not hold any more: because the path changed, or because it was long ago."""
        known = self._path
        if known is not None and _changed(known, path):
            self._memory = MEMORY_SECONDS
            self._forget(now)
        elif now - self._learned_at >= self._memory:
            self._memory = min(self._memory * 2, MEMORY_SECONDS * 8)
            self._forget(now)
        if self._path is None:
            self._path = path

    def _forget(self, now: float) -> None:
        self._too_few, self._too_many, self._path, self._stride = 0, None, None, 2
        self._learned_at = now

    def _start_trial(self, phase: _Phase, target: int, rate: float, now: float) -> None:
        self._phase, self._previous_count, self._reference = phase, self._count, rate
        self._set_count(target, now)

    def _set_count(self, count: int, now: float) -> None:
        self._count = count
        self._restart(now)

    def _restart(self, now: float) -> None:
        self._measured = _Measurement(changed=now)


def _settle_seconds(rtt: float) -> float:
    return min(MAX_SETTLE_SECONDS, max(MIN_SETTLE_SECONDS, SETTLE_ROUND_TRIPS * rtt))


def _changed(before: _PathConditions, after: _PathConditions) -> bool:
    """Whether a path is another than it was, beyond noise: loss by a factor, rate by a third, the limit."""
    floor = 2e-4
    worse, better = max(before.loss, after.loss, floor), max(min(before.loss, after.loss), floor)
    return (
        worse > 4 * better
        or max(before.rate, after.rate) > 1.33 * min(before.rate, after.rate)
        or before.liftable != after.liftable
    )

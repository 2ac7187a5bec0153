"""Which zstd level delivers most bytes of the file per second over this link, with these CPUs.

Pure: blocks and rates that were seen come in, levels go out; it knows neither sockets nor clocks.

The rate of a level is `min(link / share, threads * efficiency / cost, sink)`: `share` is bytes sent for each
byte of the file, `cost` CPU seconds for each. Both are a state of the content, which the level in use follows
quickly, times what the level is to the lowest, which is learned slowly from blocks tried at other levels. So
a change of content moves all levels together and a level that was not tried for long is not believed blindly.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from dwcp_runtime.encoding.encoder import REFERENCES_ONLY

PROBE_SHARE: Final = 0.02
"""Most that is spent on trying other levels: a share of the CPU time that blocks took, and of the bytes that
were sent."""

PROBE_BLOCKS: Final = 32
"""Fewest blocks from one try of another level to the next."""

_SETTLING_BLOCKS: Final = 16
"""After a change of level, what so many blocks cost is put down to the level; after that, to the content."""

_DECISION_BLOCKS: Final = 8

_GAIN_FACTOR: Final = 1.05
"""Another level is taken if it promises a rate so many times higher."""

_CONTENT_WEIGHT: Final = 0.15
"""Weight of the latest block, from 0 to 1, in what is known of the content."""

_LEVEL_WEIGHT: Final = 0.1
"""Weight of the latest block, from 0 to 1, in what is known of its level."""

_MAX_DEVIATION_FACTOR: Final = 2.0
"""What is learned of a level may be so many times more, or less, than what was measured for that level in
general."""

_UNKNOWN_LINK_FACTOR: Final = 16.0
"""A link that was never seen at its limit is taken to carry so many times what was sent over it. That is so
much that the next blocks are sent raw, which shows the limit at once."""

_GROWTH_SHARE: Final = 0.05
"""A link that was seen at its limit, carries as much again, and has streams that still wait for blocks is
taken to carry more by this share; by twice as much at each further such report in a row."""

_MAX_EXTRAPOLATION_FACTOR: Final = 1.5
"""But never more than so many times the fastest that was sent: blocks also come late where other programs
take the CPU, and a level that is too low for a moment sends more than it saves in the whole file."""

_LINK_CHANGED_FACTOR: Final = 3.0
"""A link that carries so many times the limit that it was seen at is another one, whose limit is unknown."""

_DECAY_FACTOR: Final = 0.98
"""What is left of the fastest rate that was seen, from one report to the next."""

_MIN_CORES: Final = 0.5
"""Cores that are counted on, however little CPU time there was lately. The other programs that took it will
end, but bytes that were sent uncompressed for that reason are sent."""

_SLOW_LINK_BYTES_PER_SECOND: Final = 50e6
"""Up to this rate of the link a second version of an image is compressed with `_SLOW_LINK_MIN_LEVEL` at least: level
3 would send 4% more of it, and save 1.9 s of one core for 1.5 GiB."""

_SLOW_LINK_MIN_LEVEL: Final = 5

_DRIFT_FACTOR: Final = 1.004
"""How much faster a link is taken to be with each report since it was last seen at its limit: it may have
changed. Each time that this adds up to twice the rate, blocks are sent raw for a moment to find out."""

_RECOVERY_FACTOR: Final = 1.02
"""How much more of the CPU the workers are taken to get with each report in which they were not the limit."""

_RAW_SECONDS_PER_BYTE: Final = 1 / 2.5e9

_INITIAL_SECONDS_PER_BYTE: Final = 1 / 300e6

_INITIAL_SHARE: Final = 0.4

_LEVEL_PROFILES: Final[tuple[tuple[int, float, float], ...]] = (
    # level, cost and share as multiples of those of level 1: measured on blocks of a mebibyte of a system
    # image and of a database. Levels below 1 gain little time and lose a fifth and more.
    (1, 1.00, 1.00),
    (2, 1.45, 0.95),
    (3, 2.10, 0.90),
    (5, 3.80, 0.88),
    (6, 5.20, 0.86),
    (9, 9.00, 0.85),
    (12, 17.0, 0.845),
    (15, 60.0, 0.835),
    (19, 160.0, 0.78),
)

_LEVEL_PROFILES_WITH_REFERENCES: Final[tuple[tuple[int, float, float], ...]] = (
    # Level, cost and share as multiples of those of level 3: measured on the second version of a system image
    # of 1.5 GiB. Looking for references takes most of the time of level 1, which would send 5% more and save
    # 5% of the time.
    (3, 1.00, 1.000),
    (5, 1.75, 0.962),
    (6, 2.10, 0.943),
    (9, 3.30, 0.933),
    (12, 5.40, 0.930),
    (15, 19.0, 0.925),
    (19, 50.0, 0.900),
)


@dataclass(slots=True)
class _LevelEstimate:
    level: int
    typical_cost: float
    """CPU time as a multiple of the lowest level's, as measured in general."""
    typical_share: float
    cost: float
    """Like `usual_cost`, as learned in this transfer."""
    share: float


class LevelSelector:
    """Chooses among raw (None), references without compression where there are any, and levels to `ceiling`.

    Over a link that may be `fast` it begins with raw: to compress until its rate is known would cost more
    time than bytes could bring. For one thread; `threads` is how many encode.
    """

    def __init__(self, *, ceiling: int, threads: int, references: bool = False, fast: bool = False) -> None:
        self._threads = threads
        self._references = references
        # Below its lowest level there is nothing to gain: with a lower ceiling blocks get that.
        profiles = _LEVEL_PROFILES_WITH_REFERENCES if references and ceiling >= 3 else _LEVEL_PROFILES
        estimates = [
            _LevelEstimate(level, cost, share, cost, share)
            for level, cost, share in profiles
            if level <= ceiling
        ]
        self._levels: list[int | None] = [None, *([REFERENCES_ONLY] if references else [])]
        self._levels += [estimate.level for estimate in estimates]
        self._by_level: dict[int | None, _LevelEstimate] = {
            estimate.level: estimate for estimate in estimates
        }
        self._current: int | None = None if fast else estimates[0].level
        self._cost = _INITIAL_SECONDS_PER_BYTE
        self._share = _INITIAL_SHARE
        # Forms without zstd have a cost and a share of their own: (CPU seconds, bytes sent) per byte.
        self._plain: dict[int | None, tuple[float, ...]] = {
            None: (_RAW_SECONDS_PER_BYTE, 1.0),
            REFERENCES_ONLY: (2 * _RAW_SECONDS_PER_BYTE, 1.0),
        }
        self._efficiency = 1.0
        """Share of the CPU time of `threads` cores that the workers really get."""
        self._min_efficiency = _MIN_CORES / threads
        self._link: float | None = None
        """Bytes per second that the link is taken to carry; None while nothing is known."""
        self._saturated_rate: float | None = None
        """The rate at which the link was last seen at its limit, fading; None if it never was."""
        self._fastest = 0.0
        """The fastest rate that was sent, fading."""
        self._growth = _GROWTH_SHARE
        self._sink: float | None = None
        self._since_change = _SETTLING_BLOCKS
        self._since_probe = 0
        self._since_decision = 0
        self._credit = 0.0
        """CPU seconds that may be spent on trying other levels."""
        self._wire_credit = 0.0
        """Bytes that may be sent more for it."""
        self._cpu_seconds = 0.0
        """CPU seconds of all blocks since the last report."""
        self._block_bytes = 0.0
        self._upwards = True

    @property
    def level(self) -> int | None:
        """The level in use: what most blocks get. None is raw."""
        return self._current

    def next(self) -> int | None:
        self._since_probe += 1
        if self._since_probe >= PROBE_BLOCKS:
            probe = self._next_neighbor()
            extra = max(0.0, self._cost_of(probe) - self._cost_of(self._current)) * self._block_bytes
            wire = max(0.0, self._share_of(probe) - self._share_of(self._current)) * self._block_bytes
            affordable = self._credit >= extra and self._wire_credit >= wire
            if probe != self._current and affordable and self._may_win(probe):
                self._credit -= extra
                self._wire_credit -= wire
                self._since_probe = 0
                return probe
        return self._current

    def observe(self, level: int | None, raw_bytes: int, wire_bytes: int, cpu_seconds: float) -> None:
        if raw_bytes <= 0:
            return
        self._cpu_seconds += cpu_seconds
        cost, share = cpu_seconds / raw_bytes, wire_bytes / raw_bytes
        current = level == self._current
        self._learn(level, cost, share, current)
        if current:
            self._since_change += 1
            self._block_bytes = _moving_average(self._block_bytes or raw_bytes, raw_bytes, _CONTENT_WEIGHT)
            # As much credit as the dearest try next door needs, however long nothing was tried.
            limit = self._cost_of(self._next_neighbor()) * self._block_bytes
            self._credit = min(max(limit, self._credit), self._credit + PROBE_SHARE * cpu_seconds)
            self._wire_credit = min(self._block_bytes, self._wire_credit + PROBE_SHARE * wire_bytes)
        self._since_decision += 1
        if self._since_decision >= _DECISION_BLOCKS:
            self._decide()

    def link(self, bytes_per_second: float, *, limited_by_encoder: bool, seconds: float) -> None:
        """What the streams together sent since the last report. `limited_by_encoder` says that they mostly
        waited for blocks, so that the link could have carried more."""
        spent, self._cpu_seconds = self._cpu_seconds, 0.0
        if bytes_per_second <= 0 or seconds <= 0:
            return
        self._fastest = max(bytes_per_second, self._fastest * _DECAY_FACTOR)
        if not limited_by_encoder:
            self._link = (
                bytes_per_second if self._link is None else _moving_average(self._link, bytes_per_second, 0.5)
            )
            # One slow interval is no slower link: it may have been the CPU of either end, or of the line.
            self._saturated_rate = max(self._link, (self._saturated_rate or 0.0) * _DECAY_FACTOR)
            self._growth = _GROWTH_SHARE
            # What they got while they were not the limit, they can get at least.
            utilization = spent / (self._threads * seconds)
            self._efficiency = min(1.0, max(utilization, self._efficiency * _RECOVERY_FACTOR))
        else:
            # Threads wait for each other, for the disk and for a core: what is left is what they encode.
            self._efficiency = _moving_average(
                self._efficiency,
                min(1.0, max(self._min_efficiency, spent / (self._threads * seconds))),
                0.3,
            )
            if (
                self._saturated_rate is not None
                and bytes_per_second >= _LINK_CHANGED_FACTOR * self._saturated_rate
            ):
                self._saturated_rate = None
            if self._link is None or self._saturated_rate is None:
                self._link = max(self._link or 0.0, bytes_per_second * _UNKNOWN_LINK_FACTOR)
            elif bytes_per_second >= 0.95 * self._saturated_rate:
                grown = max(self._link, bytes_per_second) * (1 + min(1.0, self._growth))
                self._link = max(self._link, min(grown, self._fastest * _MAX_EXTRAPOLATION_FACTOR))
                self._growth *= 2
            else:
                # The link was slower than this once; it may have become faster.
                self._link *= _DRIFT_FACTOR
        self._decide()

    def sink(self, bytes_per_second: float | None) -> None:
        """The receiver restores and writes so much of the file at most; None: it is not the limit."""
        self._sink = bytes_per_second
        self._decide()

    def rate(self, level: int | None) -> float:
        """Bytes of the file per second that `level` promises."""
        link = float("inf") if self._link is None else self._link
        rates = [
            link / max(self._share_of(level), 1e-6),
            self._threads * self._efficiency / self._cost_of(level),
        ]
        return min([*rates, self._sink] if self._sink else rates)

    def _learn(self, level: int | None, cost: float, share: float, current: bool) -> None:
        if level in self._plain:
            before = zip(self._plain[level], (cost, share), strict=True)
            self._plain[level] = tuple(
                _moving_average(old, observed, _CONTENT_WEIGHT) for old, observed in before
            )
            return
        estimate = self._by_level[level]
        settled = current and self._since_change >= _SETTLING_BLOCKS
        if settled or self._current in self._plain:
            self._cost = _moving_average(self._cost, cost / estimate.cost, _CONTENT_WEIGHT)
            self._share = _moving_average(self._share, share / estimate.share, _CONTENT_WEIGHT)
            return
        estimate.cost = _clamp(
            _moving_average(estimate.cost, cost / self._cost, _LEVEL_WEIGHT), estimate.typical_cost
        )
        if self._share > 0:
            estimate.share = _clamp(
                _moving_average(estimate.share, share / self._share, _LEVEL_WEIGHT), estimate.typical_share
            )

    def _cost_of(self, level: int | None) -> float:
        plain = level in self._plain
        return max(self._plain[level][0] if plain else self._cost * self._by_level[level].cost, 1e-12)

    def _share_of(self, level: int | None) -> float:
        if level in self._plain:
            return self._plain[level][1]
        return min(1.0, self._share * self._by_level[level].share)

    def _next_neighbor(self) -> int | None:
        position = self._levels.index(self._current)
        self._upwards = not self._upwards
        return self._levels[min(max(0, position + (1 if self._upwards else -1)), len(self._levels) - 1)]

    def _may_win(self, level: int | None) -> bool:
        """Whether a level could be as fast as the one in use if it took no CPU time at all."""
        if self._link is None:
            return True
        return self._link * _MAX_EXTRAPOLATION_FACTOR / max(self._share_of(level), 1e-6) >= self.rate(
            self._current
        )

    def _decide(self) -> None:
        self._since_decision = 0
        if self._link is None:
            return
        levels = self._levels
        if self._references and self._link <= _SLOW_LINK_BYTES_PER_SECOND:
            levels = [
                level for level in levels if level is not None and level >= _SLOW_LINK_MIN_LEVEL
            ] or levels
        # The first of equals costs least CPU.
        best = max(levels, key=self.rate)
        if self._current in levels and self.rate(best) < self.rate(self._current) * _GAIN_FACTOR:
            # What costs less and loses nothing is better: CPU has other uses.
            cost, rate = self._cost_of(self._current), self.rate(self._current)
            cheaper = (
                level
                for level in levels[: levels.index(self._current)]
                if self._cost_of(level) * _GAIN_FACTOR < cost and self.rate(level) >= rate
            )
            best = next(cheaper, self._current)
        if best != self._current:
            self._current, self._since_change = best, 0


def _moving_average(old: float, observed: float, weight: float) -> float:
    return old + (observed - old) * weight


def _clamp(value: float, typical: float) -> float:
    return min(max(value, typical / _MAX_DEVIATION_FACTOR), typical * _MAX_DEVIATION_FACTOR)

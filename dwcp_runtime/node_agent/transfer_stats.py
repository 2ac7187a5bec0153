"""Totals over all transfers, from snapshots of the running ones. Pure: time and snapshots come in.

Prometheus needs counters that only grow, while a transfer's own figures go when it is forgotten. So each
snapshot is compared with the one before it, and what was added is entered here.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterable, Mapping, MutableMapping
from dataclasses import dataclass, field
from typing import Final, TypeVar

from charts_py.contract.processes.metrics import DEGRADED_LOSS_RATIO
from dwcp_runtime.transport.progress import FINAL_STATES, Progress, State

OTHER_REGION: Final = "other"
"""The region of every peer that is not a configured one. With their endpoints as labels, anybody who starts
transfers could make any number of series."""

LOSS_WINDOW_SECONDS: Final = 60.0

DEGRADED_AFTER_CONNECTING_SECONDS: Final = 10.0
"""Seconds of connecting, at the start or anew, after which a transfer counts as a degraded connection."""

_Key = tuple[str, str, float | None]
N = TypeVar("N", int, float)


@dataclass(kw_only=True)
class TransferStats:
    """What has been counted since the agent started. What the figures mean is said at those of `Progress`."""

    regions: Mapping[str, str] = field(default_factory=dict)
    """The regions of peers, by each name and endpoint that a transfer may give."""
    # By region and direction.
    wire: Counter[tuple[str, str]] = field(default_factory=Counter)
    durable: Counter[tuple[str, str]] = field(default_factory=Counter)
    # By region.
    retransmits: Counter[str] = field(default_factory=Counter)
    lost_streams: Counter[str] = field(default_factory=Counter)
    # By direction, and codec or limit.
    blocks: Counter[tuple[str, str]] = field(default_factory=Counter)
    block_file: Counter[tuple[str, str]] = field(default_factory=Counter)
    block_wire: Counter[tuple[str, str]] = field(default_factory=Counter)
    limited: dict[tuple[str, str], float] = field(default_factory=dict)
    encoded: int = 0
    """Blocks that were sent."""
    encoding_failures: int = 0
    outcomes: Counter[tuple[str, str, str]] = field(default_factory=Counter)
    """Ended transfers by direction, state and error code."""
    running: list[Progress] = field(default_factory=list)
    _now: float = 0.0
    _previous: dict[_Key, Progress] = field(default_factory=dict)
    _connecting_since: dict[_Key, float] = field(default_factory=dict)
    _recent: dict[str, deque[tuple[float, int, int]]] = field(default_factory=dict)

    def observe(self, now: float, snapshots: Iterable[tuple[str, Progress]]) -> None:
        """Enter every transfer that is known at `now` (seconds of any steady clock), each with its id. Runs
        of one file may share an id."""
        self._now = now
        before, self._previous = self._previous, {}
        connecting, self._connecting_since = self._connecting_since, {}
        self.running = []
        for name, progress in snapshots:
            key = (progress.direction, name, progress.begun)
            last = before.get(key) or Progress(
                transfer=progress.transfer,
                name=progress.name,
                peer=progress.peer,
                direction=progress.direction,
                state=State.CONNECTING,
            )
            self._accumulate(now, last, progress)
            self._previous[key] = progress
            if progress.state not in FINAL_STATES:
                self.running.append(progress)
            if progress.state is State.CONNECTING:
                self._connecting_since[key] = connecting.get(key, now)
        for recent in self._recent.values():
            while recent and recent[0][0] <= now - LOSS_WINDOW_SECONDS:
                recent.popleft()

    def region(self, progress: Progress) -> str:
        """The region of a transfer's peer, for labels: from its name or endpoint."""
        return self.regions.get(progress.peer, OTHER_REGION)

    def loss(self) -> dict[str, float]:
        """Share of segments that were sent again in the last minute, by region; none where none went."""
        ratios = {}
        for region, recent in self._recent.items():
            sent = sum(segments for _, segments, _ in recent)
            retransmits = sum(retransmits for _, _, retransmits in recent)
            if sent > 0:
                ratios[region] = min(1.0, retransmits / sent)
        return ratios

    def connections(self) -> dict[tuple[str, bool], int]:
        """Connections of running transfers by region, and whether they are healthy."""
        loss = self.loss()
        counts: dict[tuple[str, bool], int] = Counter()
        for progress in self.running:
            if progress.streams:
                region = self.region(progress)
                counts[region, loss.get(region, 0.0) < DEGRADED_LOSS_RATIO] += progress.streams
        for key, since in self._connecting_since.items():
            if not self._previous[key].streams and self._now - since > DEGRADED_AFTER_CONNECTING_SECONDS:
                counts[self.region(self._previous[key]), False] += 1
        return dict(counts)

    def _accumulate(self, now: float, last: Progress, progress: Progress) -> None:
        region, direction = self.region(progress), progress.direction
        self.wire[region, direction] += _increase(progress.wire, last.wire)
        # What was there before this run counts as resumed, and arrives in `durable` at once.
        self.durable[region, direction] += _increase(
            progress.durable - progress.resumed, last.durable - last.resumed
        )
        _add_increases(self.blocks, direction, progress.blocks, last.blocks)
        _add_increases(self.block_file, direction, progress.block_file, last.block_file)
        _add_increases(self.block_wire, direction, progress.block_wire, last.block_wire)
        _add_increases(self.limited, direction, progress.limited, last.limited)
        if direction == "out":
            segments = _increase(progress.segments, last.segments)
            retransmits = _increase(progress.retransmits, last.retransmits)
            self.retransmits[region] += retransmits
            self.lost_streams[region] += _increase(progress.lost_streams, last.lost_streams)
            self.encoded += _increase(sum(progress.blocks.values()), sum(last.blocks.values()))
            self.encoding_failures += _increase(progress.encoding_failures, last.encoding_failures)
            if segments or retransmits:
                self._recent.setdefault(region, deque()).append((now, segments, retransmits))
        if progress.state in FINAL_STATES and last.state not in FINAL_STATES:
            self.outcomes[direction, progress.state.value, progress.code or ""] += 1


def _increase(current: N, previous: N) -> N:
    """Figures fall only where a receiver of another version makes a sender cut its file anew."""
    return max(current - previous, type(current)(0))


def _add_increases(
    total: MutableMapping[tuple[str, str], N],
    direction: str,
    current: Mapping[str, N],
    previous: Mapping[str, N],
) -> None:
    for key, value in current.items():
        increase = _increase(value, previous[key]) if key in previous else value
        if increase:
            total_key = (direction, str(key))
            total[total_key] = total[total_key] + increase if total_key in total else increase

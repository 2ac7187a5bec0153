"""Totals over all transfers, from snapshots of the running ones. Pure: time and snapshots come in.

Prometheus needs counters that only grow, while a transfer's own figures go when it is forgotten. So each
snapshot is compared with the one before it, and what was added is entered here.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterable, Mapping, MutableMapping
from dataclasses import dataclass, field
from typing import Final, TypeVar

from charts_py.contract.processes.metrics import LOSSY
from dwcp_runtime.transport.progress import FINAL, Progress, State

OTHER: Final = "other"
"""The region of every peer that is not a configured one. With their endpoints as labels, anybody who starts
transfers could make any number of series."""

LOSS_SECONDS: Final = 60.0

CONNECTING_LATE_SECONDS: Final = 10.0
"""Seconds of connecting, at the start or anew, after which a transfer counts as a degraded connection."""

_Key = tuple[str, str, float | None]
N = TypeVar("N", int, float)


@dataclass(kw_only=True)
class Ledger:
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
    _seen: dict[_Key, Progress] = field(default_factory=dict)
    _connecting: dict[_Key, float] = field(default_factory=dict)
    _recent: dict[str, deque[tuple[float, int, int]]] = field(default_factory=dict)

    def observe(self, now: float, snapshots: Iterable[tuple[str, Progress]]) -> None:
        """Enter every transfer that is known at `now` (seconds of any steady clock), each with its id. Runs
        of one file may share an id."""
        self._now = now
        before, self._seen = self._seen, {}
        connecting, self._connecting = self._connecting, {}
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
            self._enter(now, last, progress)
            self._seen[key] = progress
            if progress.state not in FINAL:
                self.running.append(progress)
            if progress.state is State.CONNECTING:
                self._connecting[key] = connecting.get(key, now)
        for recent in self._recent.values():
            while recent and recent[0][0] <= now - LOSS_SECONDS:
                recent.popleft()

    def region(self, progress: Progress) -> str:
        """The region of a transfer's peer, for labels: from its name or endpoint."""
        return self.regions.get(progress.peer, OTHER)

    def loss(self) -> dict[str, float]:
        """Share of segments that were sent again in the last minute, by region; none where none went."""
        found = {}
        for region, recent in self._recent.items():
            sent = sum(segments for _, segments, _ in recent)
            again = sum(again for _, _, again in recent)
            if sent > 0:
                found[region] = min(1.0, again / sent)
        return found

    def connections(self) -> dict[tuple[str, bool], int]:
        """Connections of running transfers by region, and whether they are healthy."""
        loss = self.loss()
        found: dict[tuple[str, bool], int] = Counter()
        for progress in self.running:
            if progress.streams:
                region = self.region(progress)
                found[region, loss.get(region, 0.0) < LOSSY] += progress.streams
        for key, since in self._connecting.items():
            if not self._seen[key].streams and self._now - since > CONNECTING_LATE_SECONDS:
                found[self.region(self._seen[key]), False] += 1
        return dict(found)

    def _enter(self, now: float, last: Progress, progress: Progress) -> None:
        region, direction = self.region(progress), progress.direction
        self.wire[region, direction] += _more(progress.wire, last.wire)
        # What was there before this run counts as resumed, and arrives in `durable` at once.
        self.durable[region, direction] += _more(
            progress.durable - progress.resumed, last.durable - last.resumed
        )
        _add(self.blocks, direction, progress.blocks, last.blocks)
        _add(self.block_file, direction, progress.block_file, last.block_file)
        _add(self.block_wire, direction, progress.block_wire, last.block_wire)
        _add(self.limited, direction, progress.limited, last.limited)
        if direction == "out":
            segments = _more(progress.segments, last.segments)
            again = _more(progress.retransmits, last.retransmits)
            self.retransmits[region] += again
            self.lost_streams[region] += _more(progress.lost_streams, last.lost_streams)
            self.encoded += _more(sum(progress.blocks.values()), sum(last.blocks.values()))
            self.encoding_failures += _more(progress.encoding_failures, last.encoding_failures)
            if segments or again:
                self._recent.setdefault(region, deque()).append((now, segments, again))
        if progress.state in FINAL and last.state not in FINAL:
            self.outcomes[direction, progress.state.value, progress.code or ""] += 1


def _more(now: N, then: N) -> N:
    """Figures fall only where a receiver of another version makes a sender cut its file anew."""
    return max(now - then, type(now)(0))


def _add(
    total: MutableMapping[tuple[str, str], N], direction: str, now: Mapping[str, N], then: Mapping[str, N]
) -> None:
    for key, value in now.items():
        more = _more(value, then[key]) if key in then else value
        if more:
            place = (direction, str(key))
            total[place] = total[place] + more if place in total else more

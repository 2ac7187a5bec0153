"""Accumulate agent-wide totals from snapshots of transfers.

No I/O: the caller supplies the time and snapshots.

Prometheus counters must never decrease, but a transfer's own counters disappear when it leaves the list. Each
snapshot is therefore compared with the previous one, and the increase is added to the totals.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterable, Mapping, MutableMapping
from dataclasses import dataclass, field
from typing import Final

from charts_py.contract.processes.metrics import DEGRADED_LOSS_RATIO
from dwcp_runtime.transport.progress import FINAL_STATES, Progress, State

OTHER_REGION: Final = "other"
"""The region label of all unconfigured peers. Using their endpoints would let any client that starts
transfers create unlimited time series.
"""

LOSS_WINDOW_SECONDS: Final = 60.0

DEGRADED_AFTER_CONNECTING_SECONDS: Final = 10.0
"""A transfer that has been connecting or reconnecting for this long counts as a degraded connection."""

_Key = tuple[str, str, float | None]


@dataclass(kw_only=True)
class TransferStats:
    """Totals since the agent started. See `Progress` for the meaning of each counter."""

    regions: Mapping[str, str] = field(default_factory=dict)
    """Maps each name or endpoint that a transfer may use for its peer to the peer's region."""
    # By region and direction.
    wire: Counter[tuple[str, str]] = field(default_factory=Counter)
    durable: Counter[tuple[str, str]] = field(default_factory=Counter)
    # By region.
    retransmits: Counter[str] = field(default_factory=Counter)
    lost_streams: Counter[str] = field(default_factory=Counter)
    # By direction, and by codec or limiting factor.
    blocks: Counter[tuple[str, str]] = field(default_factory=Counter)
    block_file: Counter[tuple[str, str]] = field(default_factory=Counter)
    block_wire: Counter[tuple[str, str]] = field(default_factory=Counter)
    limited: dict[tuple[str, str], float] = field(default_factory=dict)
    encoded: int = 0
    """The number of blocks sent."""
    encoding_failures: int = 0
    outcomes: Counter[tuple[str, str, str]] = field(default_factory=Counter)
    """Finished transfers by direction, state and error code."""
    running: list[Progress] = field(default_factory=list)
    _now: float = 0.0
    _previous: dict[_Key, Progress] = field(default_factory=dict)
    _connecting_since: dict[_Key, float] = field(default_factory=dict)
    _recent: dict[str, deque[tuple[float, int, int]]] = field(default_factory=dict)

    def observe(self, now: float, snapshots: Iterable[tuple[str, Progress]]) -> None:
        """Record the (ID, progress) of every transfer that is known at `now`, in monotonic seconds.

        Several runs of one file may share an ID.
        """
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
        """Return the region label for a transfer's peer, looked up by name or endpoint."""
        return self.regions.get(progress.peer, OTHER_REGION)

    def loss(self) -> dict[str, float]:
        """Return the fraction of segments retransmitted in the last minute, for each region with traffic."""
        ratios = {}
        for region, recent in self._recent.items():
            sent = sum(segments for _, segments, _ in recent)
            retransmits = sum(retransmits for _, _, retransmits in recent)
            if sent > 0:
                ratios[region] = min(1.0, retransmits / sent)
        return ratios

    def connections(self) -> dict[tuple[str, bool], int]:
        """Count the connections of running transfers by (region, is healthy)."""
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
        # Bytes from an earlier run count as resumed and appear in `durable` at once, so exclude them.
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


def _increase[N: (int, float)](current: N, previous: N) -> N:
    """Return the increase, or zero.

    Counters fall only if a receiver of another version makes the sender split its file again.
    """
    return max(current - previous, type(current)(0))


def _add_increases[N: (int, float)](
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

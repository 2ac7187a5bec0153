"""Measures the round trips to the other members, and how fast the own disk is, again and again."""

from __future__ import annotations

import asyncio
import re
import socket
import statistics
import time
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from dwcp_runtime.consensus.agent_state import AgentState
from dwcp_runtime.consensus.decisions.peer_map import PeerAddress, PeerMap
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.process import logs

_log = logs.logger("consensus")


class Measurements:
    """The last measurements."""

    def __init__(self, peers: PeerMap, etcd: EtcdClient) -> None:
        self._peers = peers
        self._etcd = etcd
        self.round_trips = RoundTrips()
        self.fsync_latency = FsyncLatency()

    async def run(self, state: AgentState) -> None:
        """Until cancelled. `state` says who is a member."""
        while True:
            view = state.view
            others = {member.name for member in view.members if member.id != view.me} if view else set()
            try:
                await self.round_trips.measure(peer for peer in self._peers.members if peer.name in others)
                if state.process is not None:
                    self.fsync_latency = self.fsync_latency.updated(await self._etcd.metrics())
            except EtcdError:
                pass
            except Exception as error:
                # One failed measurement must not be the last.
                logs.fault(_log, "measuring-fault", error)
            await asyncio.sleep(MEASURE_INTERVAL_SECONDS)


MEDIAN_WINDOW: Final = 9
"""The median is taken of so many measurements. Up to four disturbed ones don't change it much."""

MEASURE_INTERVAL_SECONDS: Final = 5.0

CONNECT_TIMEOUT_SECONDS: Final = 4.0
"""How long a connection may take to open. A member that takes longer is not measured."""


class RoundTrips:
    """Medians by member, of those that are still measured."""

    def __init__(self, clock: Callable[[], float] = time.perf_counter) -> None:
        self._clock = clock
        self._samples: dict[str, deque[float]] = {}

    @property
    def medians(self) -> Mapping[str, float]:
        """Seconds there and back, by name."""
        return {name: statistics.median(samples) for name, samples in self._samples.items() if samples}

    def add_sample(self, name: str, seconds: float) -> None:
        self._samples.setdefault(name, deque(maxlen=MEDIAN_WINDOW)).append(seconds)

    async def measure(self, peers: Iterable[PeerAddress]) -> None:
        """Measure each member once, all at the same time, by a connection to its metrics port: in a mesh,
        one to its other port for HTTP ends at the own sidecar."""
        peers = tuple(peers)
        for name in self._samples.keys() - {peer.name for peer in peers}:
            del self._samples[name]
        # The time that DNS takes must not count, so `_measure` looks an address up before it takes the time.
        await asyncio.gather(*(self._measure(peer) for peer in peers))

    async def _measure(self, peer: PeerAddress) -> None:
        try:
            async with asyncio.timeout(CONNECT_TIMEOUT_SECONDS):
                loop = asyncio.get_running_loop()
                (family, _, _, _, address), *_ = await loop.getaddrinfo(
                    peer.host, peer.metrics_port, type=socket.SOCK_STREAM
                )
                started_at = self._clock()
                _, writer = await asyncio.open_connection(str(address[0]), peer.metrics_port, family=family)
        except (OSError, TimeoutError):
            return
        self.add_sample(peer.name, self._clock() - started_at)
        writer.close()


_SUM: Final = re.compile(rb"^etcd_disk_wal_fsync_duration_seconds_sum (\S+)$", re.MULTILINE)
_COUNT: Final = re.compile(rb"^etcd_disk_wal_fsync_duration_seconds_count (\S+)$", re.MULTILINE)

MIN_FSYNCS: Final = 16
"""A mean is taken of at least so many flushes."""


@dataclass(frozen=True, kw_only=True)
class FsyncLatency:
    """The mean time of the last flushes, and from where the next ones are counted."""

    seconds: float | None = None
    """The mean; None before there were enough flushes."""
    total: float = 0.0
    """etcd's sum of seconds when the mean was taken."""
    count: float = 0.0
    """etcd's number of flushes at the same time."""

    def updated(self, metrics: bytes) -> FsyncLatency:
        """The new value, by etcd's metrics of now. Unchanged if they don't have the histogram. If etcd has
        restarted since, its sums begin at zero, and the next mean begins there, too."""
        total, count = _SUM.search(metrics), _COUNT.search(metrics)
        if total is None or count is None:
            return self
        try:
            current_total, current_count = float(total[1]), float(count[1])
        except ValueError:
            return self
        if current_count < self.count:
            return FsyncLatency(seconds=self.seconds, total=current_total, count=current_count)
        if current_count - self.count < MIN_FSYNCS:
            return self
        mean = (current_total - self.total) / (current_count - self.count)
        return FsyncLatency(seconds=mean, total=current_total, count=current_count)

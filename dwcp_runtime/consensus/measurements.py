"""Periodically measure the round-trip times to the other members and the local disk's fsync latency."""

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
    """Holds the latest measurements."""

    def __init__(self, peers: PeerMap, etcd: EtcdClient) -> None:
        self._peers = peers
        self._etcd = etcd
        self.round_trips = RoundTrips()
        self.fsync_latency = FsyncLatency()

    async def run(self, state: AgentState) -> None:
        """Measure until cancelled, taking the current members from `state`."""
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
                # One failed measurement must not stop the loop.
                logs.fault(_log, "measuring-fault", error)
            await asyncio.sleep(MEASURE_INTERVAL_SECONDS)


MEDIAN_WINDOW: Final = 9
"""The number of samples in the median. Up to four outliers have little effect on it."""

MEASURE_INTERVAL_SECONDS: Final = 5.0

CONNECT_TIMEOUT_SECONDS: Final = 4.0
"""A member that takes longer than this to accept a connection is not measured."""


class RoundTrips:
    """Tracks the median round-trip time to each current member."""

    def __init__(self, clock: Callable[[], float] = time.perf_counter) -> None:
        self._clock = clock
        self._samples: dict[str, deque[float]] = {}

    @property
    def medians(self) -> Mapping[str, float]:
        """The round-trip times in seconds, by member name."""
        return {name: statistics.median(samples) for name, samples in self._samples.items() if samples}

    def add_sample(self, name: str, seconds: float) -> None:
        self._samples.setdefault(name, deque(maxlen=MEDIAN_WINDOW)).append(seconds)

    async def measure(self, peers: Iterable[PeerAddress]) -> None:
        """Measure all members concurrently by timing a TCP connection to each one's metrics port.

        The other HTTP port is unsuitable, because in a service mesh that connection ends at the local
        sidecar.
        """
        peers = tuple(peers)
        for name in self._samples.keys() - {peer.name for peer in peers}:
            del self._samples[name]
        # `_measure` resolves the address before it starts timing, so that DNS latency is excluded.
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
"""The minimum number of fsync calls from which a mean is computed."""


@dataclass(frozen=True, kw_only=True)
class FsyncLatency:
    """The mean duration of etcd's recent write-ahead log fsyncs, and the baseline for the next mean."""

    seconds: float | None = None
    """The mean, or None until there have been enough fsync calls."""
    total: float = 0.0
    """The sum of etcd's histogram, in seconds, when the mean was computed."""
    count: float = 0.0
    """The count of etcd's histogram at the same time."""

    def updated(self, metrics: bytes) -> FsyncLatency:
        """Return the latency updated from etcd's metrics, or unchanged if they lack the histogram.

        A restart of etcd resets its counters, so the baseline is reset too.
        """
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

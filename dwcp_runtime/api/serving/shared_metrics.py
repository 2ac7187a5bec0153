"""Collect the Prometheus metrics of all worker processes in shared memory.

Each process writes to its own segment, so no locks are needed. Any process that is scraped reports the sum of
all segments. A restarted process continues with the counters of its predecessor.
"""

from __future__ import annotations

import mmap
from bisect import bisect_left
from collections.abc import Iterable, Iterator
from itertools import accumulate
from typing import Final

from prometheus_client.core import HistogramMetricFamily, Metric
from prometheus_client.registry import Collector

from charts_py.contract.processes import metrics as contract
from dwcp_runtime.api.auth.refused_requests import RefusalReason
from dwcp_runtime.process.metrics import metric_family

BUCKETS: Final = (0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0)
"""Upper bounds in seconds, up to the service mesh's request timeout."""

METHODS: Final = ("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "other")
"""The values of the `method` label. The set is fixed because clients can send any method, and each value
creates a series.
"""

_CODES: Final = tuple((method, str(code)) for method in METHODS for code in range(100, 600))
_BOUNDS: Final = (*map(str, BUCKETS), "+Inf")
_SLOTS: Final = {
    name: index
    for index, name in enumerate(
        [
            *_CODES,
            *((method, bound) for method in METHODS for bound in (*_BOUNDS, "seconds")),
            *RefusalReason,
            *("alive", "store-away", "failing"),
        ]
    )
}


class ProcessMetrics:
    """The shared memory segment of one worker process."""

    def __init__(self, values: memoryview[float]) -> None:
        self._values = values

    def record_response(
        self, method: str, code: int, seconds: float | None, *, store_unavailable: bool = False
    ) -> None:
        """Count a response, and its latency unless `seconds` is None.

        `store_unavailable` is True if an unavailable store was the only cause of a failure.
        """
        method = method if method in METHODS else "other"
        self._values[_SLOTS[method, str(code)]] += 1.0
        if seconds is not None:
            self._values[_SLOTS[method, _BOUNDS[bisect_left(BUCKETS, seconds)]]] += 1.0
            self._values[_SLOTS[method, "seconds"]] += seconds
        self._values[_SLOTS["store-away"]] += store_unavailable

    def record_refusal(self, reason: RefusalReason) -> None:
        self._values[_SLOTS[reason]] += 1.0

    def set_failing_jobs(self, count: int) -> None:
        """Set the number of replication jobs that are failing."""
        self._values[_SLOTS["failing"]] = count

    def heartbeat(self, now: float) -> None:
        """Record that the process is responsive. `now` is from the host's monotonic clock."""
        self._values[_SLOTS["alive"]] = now

    @property
    def last_heartbeat(self) -> float:
        """The time of the last heartbeat, or 0.0 before the first one."""
        return float(self._values[_SLOTS["alive"]])


class SharedMetrics(Collector):
    """A Prometheus collector over the segments of all worker processes. Create it before forking them."""

    def __init__(self, processes: int) -> None:
        memory = memoryview(mmap.mmap(-1, processes * len(_SLOTS) * 8)).cast("d")
        self._segments = [
            memory[index * len(_SLOTS) : (index + 1) * len(_SLOTS)] for index in range(processes)
        ]

    def for_process(self, number: int) -> ProcessMetrics:
        """Return the segment of the process with the zero-based index `number`."""
        return ProcessMetrics(self._segments[number])

    def describe(self) -> Iterable[Metric]:
        """Return only a metric name, so that registering the collector does not call `collect`."""
        return [metric_family(contract.HTTP_REQUESTS, [])]

    def collect(self) -> Iterator[Metric]:
        sums = dict(zip(_SLOTS, map(sum, zip(*self._segments, strict=True)), strict=True))
        # Export GET 200 from the start, so that the series has a rate from the first request on.
        codes = [(labels, sums[labels]) for labels in _CODES if sums[labels] or labels == ("GET", "200")]
        yield metric_family(contract.HTTP_REQUESTS, codes)
        histogram = HistogramMetricFamily(
            contract.HTTP_DURATION.name, contract.HTTP_DURATION.help, labels=contract.HTTP_DURATION.labels
        )
        for method in METHODS:
            totals = list(accumulate(sums[method, bound] for bound in _BOUNDS))
            if totals[-1] or method == "GET":
                buckets = list(zip(_BOUNDS, totals, strict=True))
                histogram.add_metric([method], buckets, sums[method, "seconds"])
        yield histogram
        yield metric_family(contract.STORE_UNAVAILABLE, [((), sums["store-away"])])
        yield metric_family(contract.FAILING_REPLICATIONS, [((), sums["failing"])])
        yield metric_family(
            contract.REFUSED_REQUESTS, [((reason.value,), sums[reason]) for reason in RefusalReason]
        )

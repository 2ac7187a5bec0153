"""Run iperf3 to find the best throughput that plain TCP reaches on a link with any number of streams."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Final, NamedTuple

from bench.dwcp.transfer import start_server
from bench.dwcp.wan_link import Link
from bench.measure import EXPECTED_ERRORS, MeasureError, measure, progress
from tests import worker

STREAM_COUNTS: Final = (1, 2, 4, 8, 16, 32)
"""The stream counts that the search can try."""
REQUIRED_COUNTS: Final = (1, 8)
"""The stream counts that are always measured, because the report has a column for each."""
CUTOFF: Final = 0.95
"""The search stops at this share of the link's capacity. The rest is lost to slow start, which affects every
tool.
"""


class Flow(NamedTuple):
    """One iperf3 run. `rate` is in bytes per second as the receiver measured it, without connection setup."""

    streams: int
    rate: float
    congestion: str


def next_count(tried: Mapping[int, float], *, saturation_rate: float) -> int | None:
    """Return the next stream count to try, given the rates so far, or None if the search is complete.

    The required counts come first. Then the neighbors of the best count follow, until both are slower or a
    rate reaches `saturation_rate`.
    """
    for count in REQUIRED_COUNTS:
        if count not in tried:
            return count
    best = max(tried, key=lambda count: tried[count])
    if tried[best] >= saturation_rate:
        return None
    position = STREAM_COUNTS.index(best)
    neighbours = (
        *STREAM_COUNTS[position + 1 : position + 2],
        *STREAM_COUNTS[max(0, position - 1) : position],
    )
    return next((count for count in neighbours if count not in tried), None)


class FlowSearch:
    """Runs iperf3 on one link, and collects the `results` and the first error (`problem`).

    Each run sends `size` bytes in total over all its streams.
    """

    def __init__(self, link: Link, directory: Path, *, size: int, limit_s: float) -> None:
        self.results: list[Flow] = []
        self.problem = ""
        self._link = link
        self._directory = directory
        self._size = size
        self._limit_s = limit_s

    def search(self, congestion: str | None, *, saturation_rate: float) -> None:
        tried: dict[int, float] = {}
        while (streams := next_count(tried, saturation_rate=saturation_rate)) is not None:
            tried[streams] = self.measure_once(streams, congestion)

    def measure_once(self, streams: int, congestion: str | None = None) -> float:
        """Run iperf3 and return its rate, or 0 on failure. Without `congestion`, use the kernel's default."""
        try:
            flow = self._run(streams, congestion)
        except EXPECTED_ERRORS as error:
            progress(f"  iperf3 -P {streams}: {error}")
            self.problem = self.problem or str(error)
            return 0.0
        progress(f"  iperf3 -P {streams}, {flow.congestion}: {flow.rate * 8 / 1e6:.0f} Mbit/s")
        self.results.append(flow)
        return flow.rate

    def _run(self, streams: int, congestion: str | None) -> Flow:
        port, output = str(worker.port()), self._directory / "iperf3"
        server = [*self._link.b.prefix, "iperf3", "-s", "-1", "-p", port, "--forceflush"]
        client = [*self._link.a.prefix, "iperf3", "-J", "-c", self._link.b.address, "-p", port]
        client += ["-n", str(self._size), "-P", str(streams), *(("-C", congestion) if congestion else ())]
        with start_server(server, self._directory / "iperf3-server") as server_process:
            try:
                timed_out = measure(client, output=output, limit_s=self._limit_s).timed_out
            except MeasureError:
                if output.stat().st_size:
                    # Prefer the error in iperf3's JSON output, which is more specific.
                    parse(output.read_text(), streams)
                raise
            server_process.stop(1.0)
        if timed_out:
            raise MeasureError(f"more than {self._limit_s:.0f} s (stopped)")
        return parse(output.read_text(), streams)


def parse(text: str, streams: int) -> Flow:
    """Parse iperf3's JSON output. Raises MeasureError, with iperf3's message, if it has no results."""
    try:
        document = json.loads(text)
        if document.get("error"):
            raise MeasureError(document["error"])
        end = document["end"]
        rate = end["sum_received"]["bits_per_second"] / 8
        return Flow(streams, rate, end.get("sender_tcp_congestion", "?"))
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise MeasureError(f"unexpected output: {error}") from error

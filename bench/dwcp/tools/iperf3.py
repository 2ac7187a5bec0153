"""iperf3: what TCP alone carries, with any number of streams."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Final, NamedTuple

from bench.dwcp.transfer import start_server
from bench.dwcp.wan_link import Line
from bench.measure import EXPECTED, MeasureError, measure, say
from tests import worker

COUNTS: Final = (1, 2, 4, 8, 16, 32)
"""Streams that are tried."""
ALWAYS: Final = (1, 8)
"""What is asked for by name."""
FULL: Final = 0.95
"""From this share of what the line can carry on no further number of streams is tried: what is left goes to
slow start, which all have."""


class Flow(NamedTuple):
    """`rate` in bytes per second, as the receiving iperf3 counted them; without connecting."""

    streams: int
    rate: float
    congestion: str


def next_count(tried: Mapping[int, float], *, full: float) -> int | None:
    """Which number of streams to try after those with their rates: first what is always tried, then the
    neighbours of the best until both of them are worse, or until one comes to the rate `full`."""
    for count in ALWAYS:
        if count not in tried:
            return count
    best = max(tried, key=lambda count: tried[count])
    if tried[best] >= full:
        return None
    position = COUNTS.index(best)
    neighbours = (*COUNTS[position + 1 : position + 2], *COUNTS[max(0, position - 1) : position])
    return next((count for count in neighbours if count not in tried), None)


class Flows:
    """What iperf3 has given on one line, and in `problem` what it said where it gave nothing. Each flow is of
    `size` bytes over all of its streams together."""

    def __init__(self, line: Line, folder: Path, *, size: int, limit_s: float) -> None:
        self.found: list[Flow] = []
        self.problem = ""
        self._line = line
        self._folder = folder
        self._size = size
        self._limit_s = limit_s

    def search(self, congestion: str | None, *, full: float) -> None:
        tried: dict[int, float] = {}
        while (streams := next_count(tried, full=full)) is not None:
            tried[streams] = self.add(streams, congestion)

    def add(self, streams: int, congestion: str | None = None) -> float:
        """Run it once more; its rate, or 0. `congestion` None: the kernel's own choice."""
        try:
            flow = self._run(streams, congestion)
        except EXPECTED as error:
            say(f"  iperf3 -P {streams}: {error}")
            self.problem = self.problem or str(error)
            return 0.0
        say(f"  iperf3 -P {streams}, {flow.congestion}: {flow.rate * 8 / 1e6:.0f} Mbit/s")
        self.found.append(flow)
        return flow.rate

    def _run(self, streams: int, congestion: str | None) -> Flow:
        port, output = str(worker.port()), self._folder / "iperf3"
        server = [*self._line.b.prefix, "iperf3", "-s", "-1", "-p", port, "--forceflush"]
        client = [*self._line.a.prefix, "iperf3", "-J", "-c", self._line.b.address, "-p", port]
        client += ["-n", str(self._size), "-P", str(streams), *(("-C", congestion) if congestion else ())]
        with start_server(server, self._folder / "iperf3-server") as serving:
            try:
                cut = measure(client, output=output, limit_s=self._limit_s).cut
            except MeasureError:
                if output.stat().st_size:
                    # Its own words tell more.
                    parse(output.read_text(), streams)
                raise
            serving.stop(1.0)
        if cut:
            raise MeasureError(f"more than {self._limit_s:.0f} s, then ended")
        return parse(output.read_text(), streams)


def parse(text: str, streams: int) -> Flow:
    """What it says. Raises MeasureError with its own words where it has no figures."""
    try:
        found = json.loads(text)
        if found.get("error"):
            raise MeasureError(found["error"])
        end = found["end"]
        rate = end["sum_received"]["bits_per_second"] / 8
        return Flow(streams, rate, end.get("sender_tcp_congestion", "?"))
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise MeasureError(f"unexpected output: {error}") from error

"""Data that doesn't compress, over every line."""

from __future__ import annotations

import statistics
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

from bench.dwcp import wan_link as lines
from bench.dwcp.formatting import cost, failures, megabits, own_words, rates
from bench.dwcp.tools import dwcp, iperf3
from bench.dwcp.tools.alternatives import RCLONE, RSYNC, SCP, ZSTD
from bench.dwcp.tools.dwcp import last_json
from bench.dwcp.tools.iperf3 import Flow, Flows
from bench.dwcp.transfer import Attempt, Runs, Transfer
from bench.dwcp.wan_link import MATRIX, UNLIMITED, Profile, importance
from bench.dwcp.workspace import Place
from bench.measure import guarded, say
from bench.table import markdown
from bench.verdict import Section, Verdict

OTHERS: Final = (SCP, RSYNC, RCLONE, ZSTD)
OTHERS_LIMIT: Final = 2.5
"""Others are ended after this many times what the line's rate takes for the file."""
AGAIN: Final = 2
"""Further runs of ours and of the limit where one run of each leaves open whether the goal is reached."""
CLOSE: Final = 0.05
"""Shares between a goal and the share of one run that say nothing yet: one run of iperf3 differs from the
next by as much."""
HIGH_LOSS: Final = 1e-3
"""Above it the lower share is asked for."""

_OWN_LIMIT: Final = 5.0
_START_S: Final = 5.0


@dataclass(frozen=True, kw_only=True)
class OnLine:
    """All that was measured on one line. `flows` are those of iperf3 that gave a figure, `flow_problem` is
    what the first of the others said."""

    profile: Profile
    ours: Runs
    others: Sequence[Runs]
    flows: Sequence[Flow]
    flow_problem: str = ""

    @property
    def counts(self) -> list[Flow]:
        """One for each number of streams and congestion control, with the median of its rates."""
        runs: dict[tuple[int, str], list[float]] = {}
        for flow in self.flows:
            runs.setdefault((flow.streams, flow.congestion), []).append(flow.rate)
        return [Flow(count, statistics.median(found), name) for (count, name), found in runs.items()]

    @property
    def best(self) -> Flow | None:
        return max(self.counts, key=lambda flow: flow.rate, default=None)

    @property
    def asked(self) -> float:
        return 0.8 if self.profile.loss > HIGH_LOSS else 0.9

    @property
    def share(self) -> float | None:
        """Ours, by wall time, of the limit."""
        rate, best = self.ours.rate, self.best
        return rate / best.rate if rate is not None and best is not None else None

    @property
    def is_close(self) -> bool:
        return self.share is not None and abs(self.share - self.asked) <= CLOSE

    @property
    def verdict(self) -> Verdict:
        """A transfer of ours that failed loses; without iperf3 there is no figure."""
        if self.share is None:
            lost = self.best is not None and self.ours.failed
            return Verdict(str(self.profile), False if lost else None, self.ours.problem or "no iperf3")
        return Verdict(str(self.profile), self.share >= self.asked, f"{self.share:.0%}")


def over_lines(place: Place) -> Iterator[Section]:
    """All that there is after each line. Ours and iperf3 run on every one, whatever the time; the others as
    long as it lasts, on lines that tell much of their neighbours first."""
    measured: dict[Profile, OnLine] = {}
    emulator: list[Flow] = []
    with guarded("the emulator itself", place.problems):
        emulator = _emulator_limit(place)
    waiting = sorted(place.lines, key=importance)
    while waiting:
        # On most lines iperf3 tries three numbers of streams.
        ours_s = len(waiting) * (place.runs + 3) * (place.seconds * 1.2 + 2)
        others_s = len(OTHERS) * (place.seconds * 1.6 + 2)
        others = time.monotonic() + ours_s + others_s < place.until
        profile = waiting.pop(0)
        with guarded(str(profile), place.problems):
            measured[profile] = measure(place, profile, others=others)
            in_order = [measured[each] for each in place.lines if each in measured]
            yield section(in_order, emulator, place.seconds)


def measure(place: Place, profile: Profile, *, others: bool) -> OnLine:
    """One line, its tools in turns: ours, iperf3, the others, ours again. Where it is a close call, ours and
    the limit run `AGAIN` times more, in turns."""
    size = profile.size(place.seconds)
    say(str(profile))
    limit = place.seconds * _OWN_LIMIT + _START_S
    with place.random_file(size) as source, lines.opened(profile, place.wan) as line:

        def ours() -> Attempt:
            return place.transfer(dwcp.TLS, source, line, limit_s=limit)

        own = [ours()]
        flows = Flows(line, place.folder, size=size, limit_s=limit)
        full = iperf3.FULL * profile.payload_mbit * 1e6 / 8
        flows.search(_congestion(own[0]), full=full)
        if all(flow.congestion != kernels_congestion() for flow in flows.found):
            flows.search(None, full=full)
        once = partial(place.transfer, source=source, line=line, limit_s=place.seconds * OTHERS_LIMIT)
        theirs = [
            Runs(tool=tool.name, outcomes=[once(tool) if others else "not run: no time left"])
            for tool in OTHERS
        ]
        own += [ours() for _ in range(place.runs - 1)]

        def found() -> OnLine:
            return OnLine(
                profile=profile,
                ours=Runs(tool=dwcp.TLS.name, outcomes=tuple(own)),
                others=theirs,
                flows=tuple(flows.found),
                flow_problem=flows.problem,
            )

        best = found().best
        if best is not None and found().is_close:
            for _ in range(AGAIN):
                flows.add(best.streams, best.congestion)
                own.append(ours())
    return found()


def _emulator_limit(place: Place) -> list[Flow]:
    say("the emulator itself")
    with lines.opened(UNLIMITED, place.wan) as line:
        flows = Flows(line, place.folder, size=2 << 30, limit_s=30.0)
        for streams in iperf3.ALWAYS:
            flows.add(streams)
        return flows.found


def kernels_congestion() -> str:
    return Path("/proc/sys/net/ipv4/tcp_congestion_control").read_text().strip()


def _congestion(outcome: Attempt) -> str | None:
    """What ours said that it had; else BBR where the kernel has it, which is what ours asks for."""
    told = last_json(outcome.said).get("congestion") if isinstance(outcome, Transfer) else None
    if isinstance(told, str) and told:
        return told
    available = Path("/proc/sys/net/ipv4/tcp_available_congestion_control").read_text().split()
    return "bbr" if "bbr" in available else None


def section(measured: Sequence[OnLine], emulator: Sequence[Flow], seconds: float) -> Section:
    about = (
        "Mbit/s of the file's content by wall time of the sending command (iperf3: by its receiver's clock, "
        f"without connecting), median of all runs. The file takes {seconds:g} s at the line's rate "
        "and doesn't compress. `share` is ours of the limit, the stream count with which iperf3 was "
        "fastest; in brackets by our own clock, without starting Python. Where one run of each leaves it "
        f"within {CLOSE:.0%} of the goal, both run {AGAIN} times more in turns."
    )
    own = ", ".join(f"-P {flow.streams} {megabits(flow.rate)} Mbit/s" for flow in emulator)
    head = ("Mbit/s", "RTT", "loss", "iperf3 -P 1", "-P 8", "limit (streams)", "dwcp (TLS)", "most streams")
    columns = (*head, "share", "goal", *(tool.name for tool in OTHERS))
    runs = [each for on in measured for each in (on.ours, *on.others)]
    by_tool: dict[str, list[Attempt]] = {}
    for each in runs:
        by_tool.setdefault(each.tool, []).extend(each.outcomes)
    all_runs = [Runs(tool=tool, outcomes=outcomes) for tool, outcomes in by_tool.items()]
    of_costs = ("tool", "runs", "CPU per GB, sender", "receiver", "peak memory, sender", "receiver")
    without = [f"iperf3: {on.flow_problem}" for on in measured if on.flow_problem and not on.flows]
    return Section(
        title="Raw data over a line",
        paragraphs=[
            about,
            f"The emulator's own limit ({UNLIMITED}): iperf3 {own}." if own else "",
            markdown(columns, [_row(on) for on in measured]),
            markdown(of_costs, [(each.tool, str(len(each.done)), *cost(each)) for each in all_runs]),
            failures(runs, *without),
        ],
        verdicts=list(_verdicts(measured)),
        lacks=f"{len(MATRIX) - len(measured)} of {len(MATRIX)} lines" if len(measured) < len(MATRIX) else "",
    )


def _row(on: OnLine) -> list[str]:
    best = on.best
    share = "-" if on.share is None else f"{on.share:.0%}"
    own = on.ours.median(_own_rate)
    if own is not None and best is not None:
        share += f" ({own / best.rate:.0%})"
    flows = [
        ", ".join(f"{megabits(flow.rate)} {flow.congestion}" for flow in on.counts if flow.streams == streams)
        for streams in iperf3.ALWAYS
    ]
    return [
        *(f"{on.profile.rate_mbit:g}", f"{on.profile.rtt_ms:g} ms", f"{on.profile.loss:g}"),
        *(each or "-" for each in flows),
        f"{megabits(best.rate)} ({best.streams}, {best.congestion})" if best else "no iperf3",
        *(rates(on.ours), own_words(on.ours, "most_streams"), share, f"{on.asked:.0%}: {on.verdict.word}"),
        *map(rates, on.others),
    ]


def _own_rate(run: Transfer) -> float | None:
    """Bytes per second by our own clock, which starts with the program's work."""
    elapsed = last_json(run.said).get("elapsed")
    return run.size / float(elapsed) if elapsed else None


def _verdicts(measured: Sequence[OnLine]) -> Iterator[Verdict]:
    for loss, high in (("up to 1e-3", False), ("of 1e-2", True)):
        if chosen := [on for on in measured if (on.profile.loss > HIGH_LOSS) is high]:
            single = [on.verdict for on in chosen]
            reached = [each.reached for each in single]
            lost = "; ".join(f"{each.goal} ({each.figures})" for each in single if not each.reached)
            yield Verdict(
                f"raw data, loss {loss}: at least {chosen[0].asked:.0%} of what iperf3 reaches with its "
                "best stream count, on every line",
                False if False in reached else None if None in reached else True,
                f"{reached.count(True)} of {len(chosen)} lines" + (f"; not on {lost}" if lost else ""),
            )

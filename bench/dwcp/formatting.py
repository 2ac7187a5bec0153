"""Format transfer results as table cells, and decide whether dwcp was the fastest tool."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from bench.dwcp.tools.dwcp import last_json
from bench.dwcp.transfer import Runs, Transfer
from bench.table import markdown, spread
from bench.verdict import Verdict

NOISE: Final = 0.05
"""How much two medians of the same command can differ on an otherwise idle computer."""
_COLUMNS: Final = ("runs", "sent", "wall", "CPU, sender", "receiver", "peak, sender", "receiver")


def table(runs: Iterable[Runs], first_column: str = "tool") -> str:
    rows = [
        (
            each.tool,
            str(len(each.completed)),
            format_wire_bytes(each),
            format_wall_time(each),
            *_format_cpu(each, digits=1),
            *format_peak_memory(each),
        )
        for each in runs
    ]
    return markdown((first_column, *_COLUMNS), rows)


def _format_cpu(runs: Runs, *, digits: int, per_gb: bool = False) -> list[str]:
    """Format the CPU seconds of the sender and the receiver."""
    ends = (
        runs.median(lambda run: run.sender.cpu_s / (run.size / 1e9 if per_gb else 1)),
        runs.median(lambda run: run.receiver.cpu_s / (run.size / 1e9 if per_gb else 1)),
    )
    return [f"{end:.{digits}f} s" if end is not None else "-" for end in ends]


def format_cost(runs: Runs) -> list[str]:
    """Format the CPU seconds per GB and the peak memory of the sender and the receiver."""
    return [*_format_cpu(runs, digits=2, per_gb=True), *format_peak_memory(runs)]


def format_peak_memory(runs: Runs) -> list[str]:
    """Format the peak memory of the sender and the receiver, as the maximum over all runs."""
    if not runs.completed:
        return ["-", "-"]
    ends = ([run.sender for run in runs.completed], [run.receiver for run in runs.completed])
    return [f"{max(run.peak_bytes for run in end) / 1e6:.0f} MB" for end in ends]


def megabits(rate: float) -> str:
    """Format bytes per second as Mbit/s, with one decimal place below 100."""
    value = rate * 8 / 1e6
    return f"{value:.0f}" if value >= 100 else f"{value:.1f}"


def format_rate(runs: Runs) -> str:
    """Format the median rate and its range in Mbit/s, or the reason why there is none.

    A run that timed out gives an upper bound.
    """
    if runs.rate is not None:
        rates = [run.rate for run in runs.completed]
        extremes = f" ({megabits(min(rates))}-{megabits(max(rates))})" if len(rates) > 1 else ""
        return megabits(runs.rate) + extremes
    timed_out = [each for each in runs.outcomes if isinstance(each, Transfer)]
    return f"< {megabits(timed_out[0].size / timed_out[0].wall_s)}" if timed_out else runs.problem


def format_wall_time(runs: Runs) -> str:
    return spread([run.wall_s for run in runs.completed]) if runs.completed else runs.problem


def format_wire_bytes(runs: Runs) -> str:
    return "-" if runs.wire_bytes is None else f"{runs.wire_bytes / 1e6:.1f} MB"


def reported_values(runs: Runs, key: str) -> str:
    """Format the distinct values of `key` in the JSON output of dwcp's runs."""
    values = [str(last_json(run.stdout).get(key, "?")) for run in runs.completed]
    return ", ".join(dict.fromkeys(values)) or "-"


def format_failures(runs: Iterable[Runs], *extra: str) -> str:
    """Return a paragraph that lists each distinct failure, even if other runs of the tool succeeded."""
    outcomes = ((each.tool, outcome) for each in runs for outcome in each.outcomes)
    messages = [
        f"{tool}: {result}"
        for tool, result in outcomes
        if isinstance(result, str) and result.startswith("failed")
    ]
    lines = [f"- {each}" for each in dict.fromkeys((*messages, *extra))]
    return "What went wrong:\n\n" + "\n".join(lines) if lines else ""


def faster_than_all(goal: str, ours: Runs, others: Sequence[Runs]) -> Verdict:
    """Compare dwcp with the fastest other tool.

    A tool that timed out counts as slower if dwcp finished within that time.
    """
    known = {runs.tool: runs.wall_s for runs in others if runs.wall_s is not None}
    wall = ours.wall_s
    if wall is None or not known:
        return no_result_verdict(goal, ours)
    fastest = min(known, key=lambda tool: known[tool])
    unmeasured = [runs.tool for runs in others if runs.wall_s is None and not _timed_out_after(runs, wall)]
    details = f"{wall:.2f} s; the fastest other, {fastest}, {known[fastest]:.2f} s"
    if unmeasured:
        details += f"; no result for {', '.join(unmeasured)}"
    is_fastest = wall < known[fastest]
    return Verdict(goal, None if is_fastest and unmeasured else is_fastest, details)


def no_result_verdict(goal: str, ours: Runs) -> Verdict:
    """Return the verdict when a measurement is missing: missed if dwcp failed, and otherwise undecided."""
    return Verdict(goal, False if ours.failed else None, ours.problem or "-")


def _timed_out_after(runs: Runs, wall: float) -> bool:
    timed_out = [each for each in runs.outcomes if isinstance(each, Transfer) and each.timed_out]
    return bool(timed_out) and all(each.wall_s >= wall for each in timed_out)

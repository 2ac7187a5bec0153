"""What transfers have given, as cells of tables, and whether ours is the fastest."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from bench.dwcp.tools.dwcp import last_json
from bench.dwcp.transfer import Runs, Transfer
from bench.table import markdown, spread
from bench.verdict import Verdict

NOISE: Final = 0.05
"""By how much two medians of the same command may differ on a machine that does nothing else."""
_COLUMNS: Final = ("runs", "on the line", "wall", "CPU, sender", "receiver", "peak, sender", "receiver")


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
    """CPU seconds of both ends."""
    ends = (
        runs.median(lambda run: run.sender.cpu_s / (run.size / 1e9 if per_gb else 1)),
        runs.median(lambda run: run.receiver.cpu_s / (run.size / 1e9 if per_gb else 1)),
    )
    return [f"{end:.{digits}f} s" if end is not None else "-" for end in ends]


def format_cost(runs: Runs) -> list[str]:
    """CPU seconds of both ends for each GB of the file, and their memory."""
    return [*_format_cpu(runs, digits=2, per_gb=True), *format_peak_memory(runs)]


def format_peak_memory(runs: Runs) -> list[str]:
    """Memory of both ends, the largest of all runs."""
    if not runs.completed:
        return ["-", "-"]
    ends = ([run.sender for run in runs.completed], [run.receiver for run in runs.completed])
    return [f"{max(run.peak_bytes for run in end) / 1e6:.0f} MB" for end in ends]


def megabits(rate: float) -> str:
    """Bytes per second as Mbit/s, three figures."""
    value = rate * 8 / 1e6
    return f"{value:.0f}" if value >= 100 else f"{value:.1f}"


def format_rate(runs: Runs) -> str:
    """Median, and the extremes of several runs, in Mbit/s; or why there is none. What was ended at the limit
    gives a bound."""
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
    """What ours said of itself under `key`, from each run, without repeating."""
    values = [str(last_json(run.stdout).get(key, "?")) for run in runs.completed]
    return ", ".join(dict.fromkeys(values)) or "-"


def format_failures(runs: Iterable[Runs], *extra: str) -> str:
    """A paragraph with all that went wrong, each once, also where other runs went well."""
    outcomes = ((each.tool, outcome) for each in runs for outcome in each.outcomes)
    messages = [
        f"{tool}: {result}"
        for tool, result in outcomes
        if isinstance(result, str) and result.startswith("failed")
    ]
    lines = [f"- {each}" for each in dict.fromkeys((*messages, *extra))]
    return "What went wrong:\n\n" + "\n".join(lines) if lines else ""


def faster_than_all(goal: str, ours: Runs, others: Sequence[Runs]) -> Verdict:
    """Against the fastest of the others. One that was ended at its limit is slower when ours took less."""
    known = {runs.tool: runs.wall_s for runs in others if runs.wall_s is not None}
    wall = ours.wall_s
    if wall is None or not known:
        return no_result_verdict(goal, ours)
    fastest = min(known, key=lambda tool: known[tool])
    unmeasured = [runs.tool for runs in others if runs.wall_s is None and not _timed_out_after(runs, wall)]
    details = f"{wall:.2f} s; the fastest other, {fastest}, {known[fastest]:.2f} s"
    if unmeasured:
        details += f"; no figure of {', '.join(unmeasured)}"
    is_fastest = wall < known[fastest]
    return Verdict(goal, None if is_fastest and unmeasured else is_fastest, details)


def no_result_verdict(goal: str, ours: Runs) -> Verdict:
    """Where a figure is: a transfer of ours that failed loses."""
    return Verdict(goal, False if ours.failed else None, ours.problem or "-")


def _timed_out_after(runs: Runs, wall: float) -> bool:
    timed_out = [each for each in runs.outcomes if isinstance(each, Transfer) and each.timed_out]
    return bool(timed_out) and all(each.wall_s >= wall for each in timed_out)

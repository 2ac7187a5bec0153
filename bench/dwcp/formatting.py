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
_MOVED: Final = ("runs", "on the line", "wall", "CPU, sender", "receiver", "peak, sender", "receiver")


def table(runs: Iterable[Runs], first: str = "tool") -> str:
    rows = [
        (each.tool, str(len(each.done)), wire(each), walls(each), *_cpu(each, digits=1), *peaks(each))
        for each in runs
    ]
    return markdown((first, *_MOVED), rows)


def _cpu(runs: Runs, *, digits: int, per_gb: bool = False) -> list[str]:
    """CPU seconds of both ends."""
    ends = (
        runs.median(lambda run: run.sender.cpu_s / (run.size / 1e9 if per_gb else 1)),
        runs.median(lambda run: run.receiver.cpu_s / (run.size / 1e9 if per_gb else 1)),
    )
    return [f"{end:.{digits}f} s" if end is not None else "-" for end in ends]


def cost(runs: Runs) -> list[str]:
    """CPU seconds of both ends for each GB of the file, and their memory."""
    return [*_cpu(runs, digits=2, per_gb=True), *peaks(runs)]


def peaks(runs: Runs) -> list[str]:
    """Memory of both ends, the largest of all runs."""
    if not runs.done:
        return ["-", "-"]
    ends = ([run.sender for run in runs.done], [run.receiver for run in runs.done])
    return [f"{max(run.peak_bytes for run in end) / 1e6:.0f} MB" for end in ends]


def megabits(rate: float) -> str:
    """Bytes per second as Mbit/s, three figures."""
    value = rate * 8 / 1e6
    return f"{value:.0f}" if value >= 100 else f"{value:.1f}"


def rates(runs: Runs) -> str:
    """Median, and the extremes of several runs, in Mbit/s; or why there is none. What was ended at the limit
    gives a bound."""
    if runs.rate is not None:
        found = [run.rate for run in runs.done]
        extremes = f" ({megabits(min(found))}-{megabits(max(found))})" if len(found) > 1 else ""
        return megabits(runs.rate) + extremes
    ended = [each for each in runs.outcomes if isinstance(each, Transfer)]
    return f"< {megabits(ended[0].size / ended[0].wall_s)}" if ended else runs.problem


def walls(runs: Runs) -> str:
    return spread([run.wall_s for run in runs.done]) if runs.done else runs.problem


def wire(runs: Runs) -> str:
    return "-" if runs.wire_bytes is None else f"{runs.wire_bytes / 1e6:.1f} MB"


def own_words(runs: Runs, key: str) -> str:
    """What ours said of itself under `key`, from each run, without repeating."""
    found = [str(last_json(run.said).get(key, "?")) for run in runs.done]
    return ", ".join(dict.fromkeys(found)) or "-"


def failures(runs: Iterable[Runs], *more: str) -> str:
    """A paragraph with all that went wrong, each once, also where other runs went well."""
    told = ((each.tool, outcome) for each in runs for outcome in each.outcomes)
    found = [f"{tool}: {said}" for tool, said in told if isinstance(said, str) and said.startswith("failed")]
    lines = [f"- {each}" for each in dict.fromkeys((*found, *more))]
    return "What went wrong:\n\n" + "\n".join(lines) if lines else ""


def faster_than_all(goal: str, ours: Runs, others: Sequence[Runs]) -> Verdict:
    """Against the fastest of the others. One that was ended at its limit is slower when ours took less."""
    known = {runs.tool: runs.wall_s for runs in others if runs.wall_s is not None}
    wall = ours.wall_s
    if wall is None or not known:
        return missing(goal, ours)
    fastest = min(known, key=lambda tool: known[tool])
    unmeasured = [runs.tool for runs in others if runs.wall_s is None and not _slower(runs, wall)]
    figures = f"{wall:.2f} s; the fastest other, {fastest}, {known[fastest]:.2f} s"
    if unmeasured:
        figures += f"; no figure of {', '.join(unmeasured)}"
    beaten = wall < known[fastest]
    return Verdict(goal, None if beaten and unmeasured else beaten, figures)


def missing(goal: str, ours: Runs) -> Verdict:
    """Where a figure is: a transfer of ours that failed loses."""
    return Verdict(goal, False if ours.failed else None, ours.problem or "-")


def _slower(runs: Runs, wall: float) -> bool:
    cut = [each for each in runs.outcomes if isinstance(each, Transfer) and each.cut]
    return bool(cut) and all(each.wall_s >= wall for each in cut)

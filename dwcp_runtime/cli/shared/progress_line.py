"""A transfer's progress in one line: a bar for terminals, a plain line for logs. Pure."""

from __future__ import annotations

from typing import Final

from charts_py.contract.program import terminal
from dwcp_runtime.cli.shared.quantities import duration, size
from dwcp_runtime.transport.progress import Progress, State

_LEAST_BAR_COLUMNS: Final = 8
_FREE_COLUMNS: Final = 3
"""Room for the cursor and for the `^C` that terminals show. With it the line would wrap, and only the last
part of a wrapped line can be wiped."""


def bar(progress: Progress, *, width: int) -> str:
    width = max(0, width - _FREE_COLUMNS)
    share = progress.durable / progress.size if progress.size else float(progress.state is State.DONE)
    facts = terminal.line(_facts(progress, share))
    columns = width - len(facts) - 4
    if columns < _LEAST_BAR_COLUMNS:
        return facts[:width]
    full = int(columns * share)
    return f"[{'=' * full}{' ' * (columns - full)}]  {facts}"


def line(progress: Progress) -> str:
    share = progress.durable / progress.size if progress.size else float(progress.state is State.DONE)
    return terminal.line(f"{progress.name}: {_facts(progress, share)}")


def _facts(progress: Progress, share: float) -> str:
    facts = [f"{share:4.0%} of {size(progress.size)}", f"{size(progress.rate)}/s"]
    if progress.source_changed:
        facts.insert(0, "the source has changed: send it again afterwards")
    if progress.state is State.CONNECTING:
        facts.append(f"connecting: {progress.error}" if progress.error else "connecting")
    else:
        facts.append(f"{progress.streams} stream{'' if progress.streams == 1 else 's'}")
    if progress.wire:
        facts.append(f"ratio {progress.ratio:.1f}")
    if progress.limit is not None:
        facts.append(f"limit: {progress.limit}")
    # While a transfer stands still, its average rate sinks, but it never reaches 0.
    if progress.rate >= 1 and progress.durable < progress.size:
        facts.append(f"{duration((progress.size - progress.durable) / progress.rate)} left")
    return "  ".join(facts)


def summary(progress: Progress) -> str:
    return terminal.line(_summary(progress))


def _summary(progress: Progress) -> str:
    if progress.state is State.DONE:
        resumed = f" ({size(progress.resumed)} resumed)" if progress.resumed else ""
        alone = "; the receiver does not have the baseline" if progress.baseline_used is False else ""
        # Of a bundle that arrived whole.
        refused = f"; {progress.refused} of its files could not be stored as sent" if progress.refused else ""
        return (
            f"{progress.name}: {size(progress.size)}{resumed} in {duration(progress.elapsed)}, "
            f"{size(progress.wire)} sent, complete and verified{alone}{refused}"
        )
    if progress.state is State.CANCELLED and progress.error is None:
        who = "this host" if progress.direction == "in" else "the receiver"
        return (
            f"{progress.name}: interrupted, {who} has {size(progress.durable)} of {size(progress.size)}; "
            "run the command again to resume"
        )
    return f"{progress.name}: {progress.state}: {progress.error or ''}".rstrip(": ")

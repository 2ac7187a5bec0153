"""Format a transfer's progress as one line: a bar for terminals, or plain text for logs. No I/O."""

from __future__ import annotations

from typing import Final

from charts_py.contract.program import terminal
from charts_py.contract.program.wording import format_size
from dwcp_runtime.cli.shared.quantities import format_duration
from dwcp_runtime.transport.progress import Progress, State

_MIN_BAR_COLUMNS: Final = 8
_RESERVED_COLUMNS: Final = 3
"""Space for the cursor and for the `^C` that terminals echo.

Without it the line would wrap, and only the last row of a wrapped line can be erased.
"""


def bar(progress: Progress, *, width: int) -> str:
    width = max(0, width - _RESERVED_COLUMNS)
    fraction = progress.durable / progress.size if progress.size else float(progress.state is State.DONE)
    details = terminal.escape_line(_details(progress, fraction))
    columns = width - len(details) - 4
    if columns < _MIN_BAR_COLUMNS:
        return details[:width]
    filled = int(columns * fraction)
    return f"[{'=' * filled}{' ' * (columns - filled)}]  {details}"


def line(progress: Progress) -> str:
    fraction = progress.durable / progress.size if progress.size else float(progress.state is State.DONE)
    return terminal.escape_line(f"{progress.name}: {_details(progress, fraction)}")


def _details(progress: Progress, fraction: float) -> str:
    details = [f"{fraction:4.0%} of {format_size(progress.size)}", f"{format_size(progress.rate)}/s"]
    if progress.source_changed:
        details.insert(0, "the source has changed: send it again afterwards")
    if progress.state is State.CONNECTING:
        details.append(f"connecting: {progress.error}" if progress.error else "connecting")
    else:
        details.append(f"{progress.streams} stream{'' if progress.streams == 1 else 's'}")
    if progress.wire:
        details.append(f"ratio {progress.ratio:.1f}")
    if progress.limit is not None:
        details.append(f"limit: {progress.limit}")
    # While a transfer is stalled, its average rate falls but never reaches 0.
    if progress.rate >= 1 and progress.durable < progress.size:
        details.append(f"{format_duration((progress.size - progress.durable) / progress.rate)} left")
    return "  ".join(details)


def summary(progress: Progress) -> str:
    return terminal.escape_line(_summary(progress))


def _summary(progress: Progress) -> str:
    if progress.state is State.DONE:
        resumed = f" ({format_size(progress.resumed)} resumed)" if progress.resumed else ""
        no_baseline = "; the receiver does not have the baseline" if progress.baseline_used is False else ""
        # A bundle can arrive complete even though some of its files cannot be stored.
        refused = f"; {progress.refused} of its files could not be stored as sent" if progress.refused else ""
        return (
            f"{progress.name}: {format_size(progress.size)}{resumed} in {format_duration(progress.elapsed)}, "
            f"{format_size(progress.wire)} sent, complete and verified{no_baseline}{refused}"
        )
    if progress.state is State.CANCELLED and progress.error is None:
        receiving_side = "this host" if progress.direction == "in" else "the receiver"
        return (
            f"{progress.name}: interrupted, {receiving_side} has {format_size(progress.durable)} of "
            f"{format_size(progress.size)}; run the command again to resume"
        )
    return f"{progress.name}: {progress.state}: {progress.error or ''}".rstrip(": ")

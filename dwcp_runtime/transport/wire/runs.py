"""Sets of block numbers as runs, which is how they travel."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

Run = tuple[int, int]
"""First block and how many follow each other, at least one."""


def merge_runs(runs: Iterable[Run]) -> Iterator[Run]:
    """Ascending runs, those that touch or overlap as one."""
    last: Run | None = None
    for start, count in runs:
        if last is not None and start <= last[0] + last[1]:
            last = last[0], max(last[1], start + count - last[0])
            continue
        if last is not None:
            yield last
        last = start, count
    if last is not None:
        yield last


def split_run(start: int, count: int, max_count: int) -> Iterator[Run]:
    """A run in runs of at most `most` blocks."""
    for first in range(start, start + count, max_count):
        yield first, min(max_count, start + count - first)


def filter_run(start: int, count: int, predicate: Callable[[int, int], bool | None]) -> Iterator[Run]:
    """The parts of a run that `judge` takes, ascending. It is asked about runs as a whole, and those of which
    it says None in halves: of a single block it has to know. So a few blocks that differ cost little."""
    matches = predicate(start, count)
    if matches:
        yield start, count
    elif matches is None:
        half = count // 2
        yield from filter_run(start, half, predicate)
        yield from filter_run(start + half, count - half, predicate)

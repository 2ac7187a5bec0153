"""Represent sets of block indexes as runs of consecutive blocks, as the wire protocol does."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

Run = tuple[int, int]
"""The index of the first block and the number of blocks, which is at least 1."""


def merge_runs(runs: Iterable[Run]) -> Iterator[Run]:
    """Merge adjacent and overlapping runs. The input must be in ascending order."""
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
    """Split a run into batches of at most `max_count` blocks."""
    for first in range(start, start + count, max_count):
        yield first, min(max_count, start + count - first)


def filter_run(start: int, count: int, predicate: Callable[[int, int], bool | None]) -> Iterator[Run]:
    """Yield the parts of a run that `predicate` accepts, in ascending order.

    `predicate(start, count)` accepts or rejects a whole run, or returns None to have it split in half. It
    must decide for a single block. This bisection is cheap if only a few blocks differ from the rest.
    """
    matches = predicate(start, count)
    if matches:
        yield start, count
    elif matches is None:
        half = count // 2
        yield from filter_run(start, half, predicate)
        yield from filter_run(start + half, count - half, predicate)

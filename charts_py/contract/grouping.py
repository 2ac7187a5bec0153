"""Group values by a key, and find what they have in common."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable
from itertools import takewhile


def group_by[T, K: Hashable](values: Iterable[T], key: Callable[[T], K]) -> dict[K, list[T]]:
    """Group values by key, in the order of their first appearance."""
    groups: dict[K, list[T]] = {}
    for value in values:
        groups.setdefault(key(value), []).append(value)
    return groups


def common_prefix[T: Hashable](sequences: Iterable[Iterable[T]]) -> list[T]:
    """Return the items with which every sequence starts."""
    columns = takewhile(lambda column: len(set(column)) == 1, zip(*sequences, strict=False))
    return [column[0] for column in columns]

"""In which order machines are started from their copies. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from fnmatch import fnmatchcase

from charts_py.contract.settings.dwcp import Recovery


def start_group_number(settings: Recovery, names: Iterable[str]) -> int:
    """The number of the group, from 1 on, to which a machine with these names belongs: the first that names
    it, or the last of all."""
    names = tuple(names)
    for number, entry in enumerate(settings.order, start=1):
        if matches_any(entry.machines, names):
            return number
    return len(settings.order) + 1


def matches_any(patterns: Sequence[str], names: Iterable[str]) -> bool:
    """Whether one of the names is meant, such as `db-1` by `db-*`."""
    return any(name == pattern or fnmatchcase(name, pattern) for name in names for pattern in patterns)

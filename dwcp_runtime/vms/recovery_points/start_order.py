"""In which order machines are started from their copies. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from fnmatch import fnmatchcase

from charts_py.contract.settings.dwcp import Recovery


def group(wanted: Recovery, names: Iterable[str]) -> int:
    """The number of the group, from 1 on, to which a machine with these names belongs: the first that names
    it, or the last of all."""
    names = tuple(names)
    for number, each in enumerate(wanted.order, start=1):
        if is_among(each.machines, names):
            return number
    return len(wanted.order) + 1


def is_among(patterns: Sequence[str], names: Iterable[str]) -> bool:
    """Whether one of the names is meant, such as `db-1` by `db-*`."""
    return any(name == pattern or fnmatchcase(name, pattern) for name in names for pattern in patterns)

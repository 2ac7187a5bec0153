"""The order in which VMs are started in a failover, according to `store.recovery.order`. No I/O."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from fnmatch import fnmatchcase

from charts_py.contract.settings.dwcp import Recovery


def start_group_number(settings: Recovery, names: Iterable[str]) -> int:
    """Return the start group, counted from 1, of the VM with these names.

    That is the first group that matches the VM. VMs that no group matches form an additional last group.
    """
    names = tuple(names)
    for number, entry in enumerate(settings.order, start=1):
        if matches_any(entry.machines, names):
            return number
    return len(settings.order) + 1


def matches_any(patterns: Sequence[str], names: Iterable[str]) -> bool:
    """Return whether any of the names matches any of the patterns, as `db-1` matches `db-*`."""
    return any(name == pattern or fnmatchcase(name, pattern) for name in names for pattern in patterns)

"""What a command changes at the receiver, for those who want it listed. Pure."""

from __future__ import annotations

import heapq
import os
from collections.abc import Iterator
from enum import StrEnum
from itertools import groupby
from operator import itemgetter
from typing import Final

from dwcp_runtime.transport.packed_list import PackedList

MAX_UNSORTED: Final = 32768
"""Changes from which on they are sorted and packed."""


class Change(StrEnum):
    """What becomes of a file, folder or link at the receiver."""

    CONTENT = "send"
    NEW = "make"
    ATTRIBUTES = "set"
    REMOVED = "remove"


class ChangeLog:
    """They are noted in any order and read by name. Of one name, the last that was noted counts."""

    def __init__(self) -> None:
        self.removed: set[bytes] = set()
        """What goes there, also where something else gets its name."""
        self._unsorted: dict[bytes, Change] = {}
        self._sorted: list[PackedList[tuple[bytes, str]]] = []

    def record(self, name: bytes, change: Change) -> None:
        self._unsorted[name] = change
        if len(self._unsorted) >= MAX_UNSORTED:
            self._sorted.append(
                PackedList((name, kind.value) for name, kind in sorted(self._unsorted.items()))
            )
            self._unsorted = {}

    def __iter__(self) -> Iterator[tuple[str, Change]]:
        by_name = itemgetter(0)
        # Equal names come from a merge in the order of its lists.
        recorded = heapq.merge(*self._sorted, sorted(self._unsorted.items()), key=by_name)
        last = ([*same][-1] for _, same in groupby(recorded, key=by_name))
        removed = [(name, Change.REMOVED) for name in sorted(self.removed)]
        for name, change in heapq.merge(removed, last, key=by_name):
            yield os.fsdecode(name), Change(change)

"""Where each key and value of a file stands."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

KeyPath = tuple[str | int, ...]
"""Keys and list positions from the top of a file down to a value."""


class Mark(NamedTuple):
    line: int
    """From 1."""
    column: int
    """From 1, in characters."""


class Node(NamedTuple):
    """A value of a file."""

    value: Any
    mark: Mark
    raw: str | None
    """How it was written; None for text in quotes, mappings and lists."""
    entries: Mapping[str | int, Entry]
    """What a mapping or list holds."""

    def find(self, path: KeyPath) -> Entry | None:
        """The entry at `path` below this node, None where there is none. The empty path has no entry."""
        entry: Entry | None = None
        node = self
        for step in path:
            entry = node.entries.get(step)
            if entry is None:
                return None
            node = entry.node
        return entry

    def mark_of(self, path: KeyPath) -> Mark:
        """The place of the value at `path`, else of the key of what should hold it."""
        entry = self.find(path)
        if entry is not None:
            return entry.node.mark
        ancestors = (self.find(path[:depth]) for depth in range(len(path) - 1, 0, -1))
        return next((ancestor.mark for ancestor in ancestors if ancestor is not None), self.mark)


class Entry(NamedTuple):
    """A value inside a mapping or list."""

    mark: Mark
    node: Node


def locate_setting(root: Node, region: int, setting: KeyPath) -> tuple[KeyPath, Mark]:
    """The path and place of a region's setting: its own, else the one in `defaults`.

    A setting that nobody wrote has the place of the key that would hold it. With the empty path it is the
    region's entry. root: of the fleet file. region: its position in the list.
    """
    region_path, defaults_path = ("regions", region, *setting), ("defaults", *setting)
    path = (
        defaults_path
        if setting and root.find(region_path) is None and root.find(defaults_path) is not None
        else region_path
    )
    return path, root.mark_of(path)

"""A tree of parsed YAML values that records the line and column of every key and value."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

KeyPath = tuple[str | int, ...]
"""The keys and list indexes that lead from the top of a file to a value."""


class Mark(NamedTuple):
    """A position in a file. The name follows PyYAML."""

    line: int
    """Starts at 1."""
    column: int
    """Starts at 1, and counts characters."""
    file: str = ""
    """Empty, unless a tree has inherited the value from another file, whose name this is."""


class Node(NamedTuple):
    """A parsed value and its position."""

    value: Any
    mark: Mark
    raw: str | None
    """The source text of an unquoted scalar. None for quoted strings, mappings and lists."""
    entries: Mapping[str | int, Entry]
    """The children of a mapping or list, by key or index."""
    is_literal_block: bool = False
    """Whether the value is written below a `|`, so that each of its lines is a line of the file."""
    end: Mark | None = None
    """The position after a scalar of a manifest."""

    def find(self, path: KeyPath) -> Entry | None:
        """Return the entry at `path` below this node, or None if there is none or the path is empty."""
        entry: Entry | None = None
        node = self
        for step in path:
            entry = node.entries.get(step)
            if entry is None:
                return None
            node = entry.node
        return entry

    def mark_of(self, path: KeyPath) -> Mark:
        """Return the position of the value at `path` or, if it is absent, of its closest ancestor's key."""
        entry = self.find(path)
        if entry is not None:
            return entry.node.mark
        ancestors = (self.find(path[:depth]) for depth in range(len(path) - 1, 0, -1))
        return next((ancestor.mark for ancestor in ancestors if ancestor is not None), self.mark)


class Entry(NamedTuple):
    """A child of a mapping or list. `mark` is the position of its key, or of the item itself in a list."""

    mark: Mark
    node: Node

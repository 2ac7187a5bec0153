"""Read the exact names that all source paths together have in one of the receiver's directories."""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

from dwcp_runtime.transport.send.listing import SourcePath


@dataclass(frozen=True, kw_only=True)
class LocalNames:
    """The names in a directory, including those that are excluded or cannot be inspected."""

    names: set[str]
    is_complete: bool
    """False if a source is missing or cannot be listed."""

    def may_have(self, name: str) -> bool:
        return name in self.names or not self.is_complete


class SourceNames:
    """An index of the source paths by their names at the receiver. There may be thousands of them."""

    def __init__(self, sources: Sequence[SourcePath]) -> None:
        self._by_name: dict[str, list[SourcePath]] = defaultdict(list)
        self._leading_to_sources: dict[str, set[str]] = defaultdict(set)
        """For each directory above a source, the members that are sources or contain one."""
        for source in sources:
            self._by_name[source.name].append(source)
            for name in filter(None, _self_and_ancestors(source.name)):
                directory, _, basename = name.rpartition("/")
                self._leading_to_sources[directory].add(basename)

    def in_each(self, directories: Iterable[str]) -> dict[str, LocalNames]:
        """Return the local names for each of these directories at the receiver. This call blocks."""
        return {directory: self._read(directory) for directory in directories}

    def _read(self, directory: str) -> LocalNames:
        names = set(self._leading_to_sources.get(directory, ()))
        is_complete = True
        for ancestor in _self_and_ancestors(directory):
            for source in self._by_name.get(ancestor, ()):
                descendant = source.descendant(directory)
                assert descendant is not None
                try:
                    names.update(os.listdir(descendant.path))  # noqa: PTH208 - Path is slow for many names
                except (FileNotFoundError, NotADirectoryError):
                    is_complete &= os.path.lexists(source.path)
                except OSError:
                    is_complete = False
        return LocalNames(names=names, is_complete=is_complete)


def _self_and_ancestors(name: str) -> Iterator[str]:
    """Yield a name and its ancestors, ending with the empty name of the top directory."""
    yield name
    while name:
        name = name.rpartition("/")[0]
        yield name

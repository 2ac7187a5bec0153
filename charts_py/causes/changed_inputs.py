"""Find the changed inputs of an app, a kustomization or a checksum, which record no source lines."""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any, Final

from charts_py.contract import labels
from charts_py.contract.accessors import text, value_at
from charts_py.contract.repository import APP
from charts_py.inputs.git import read_file
from charts_py.review.model import Verdict
from charts_py.validation.finding import Cause

_APP_DIRECTORY: Final = f"{APP.rpartition('/')[0]}/"
_NOT_AN_APP_INPUT: Final = re.compile(
    r"fleet/[^/]+$|fleet/(manifests|images)/|(charts_py|docs|schemas|tests)/|\.|.*\.md$|.*/__pycache__/"
)
_WORD: Final = re.compile(r"\w(?:[\w.+-]*\w)?")
_CONFIGURATION_KINDS: Final = ("ConfigMap", "Secret", "SealedSecret", "ExternalSecret")
_MAX_SEARCHED_BYTES: Final = 1024 * 1024
_MAX_LINES_PER_WORD: Final = 3
"""A word that is new on more lines of one file identifies the file, but no line."""


class AppInputs:
    """The changed files that the user's app may import or read."""

    def __init__(self, root: Path, paths: Iterable[str], read_at_base: Callable[[str], bytes | None]) -> None:
        self._root, self._read_at_base = root, read_at_base
        candidates = [path for path in paths if not _NOT_AN_APP_INPUT.match(path)]
        self.in_app_directory = [path for path in candidates if path.startswith(_APP_DIRECTORY)]
        self.elsewhere = [path for path in candidates if not path.startswith(_APP_DIRECTORY)]

    def with_new_values(self, verdict: Verdict) -> Iterator[tuple[str, Cause | str]]:
        """Yield each file and line that gains a word which the object gains too, such as an image tag."""
        words = _words(verdict.object.name) if verdict.old is None else set()
        for change in verdict.changes:
            words |= _words(change.new) - _words(change.old)
        for word in sorted(words):
            yield from self._new_words.get(word, ())

    @cached_property
    def _new_words(self) -> dict[str, list[tuple[str, Cause | str]]]:
        index: dict[str, list[tuple[str, Cause | str]]] = {}
        for path in (*self.in_app_directory, *self.elsewhere):
            name = os.path.normpath(self._root / path)
            new = _lines(read_file(self._root / path))
            old = _lines(self._read_at_base(path)) if new else []
            for word, places in _gained_words(old, new).items():
                causes = index.setdefault(word, [])
                if len(places) > _MAX_LINES_PER_WORD:
                    causes.append((path, name))
                    continue
                for line, column in places:
                    causes.append((path, Cause(file=name, line=line, column=column, path="")))
        return index


def _gained_words(old: Sequence[str], new: Sequence[str]) -> dict[str, list[tuple[int, int]]]:
    """Return the line and column of each word that the edited lines have more often than before."""
    old_lines, new_lines = Counter(old), Counter(new)
    before = Counter(_WORD.findall("\n".join((old_lines - new_lines).elements())))
    added = new_lines - old_lines
    after = Counter(_WORD.findall("\n".join(added.elements())))
    places: dict[str, list[tuple[int, int]]] = {}
    for number, line in enumerate(new, 1):
        for match in _WORD.finditer(line) if line in added else ():
            if after[match[0]] > before[match[0]]:
                places.setdefault(match[0], []).append((number, match.start() + 1))
    return places


def _lines(content: bytes | None) -> list[str]:
    if content is None or len(content) > _MAX_SEARCHED_BYTES or b"\0" in content:
        return []
    return content.decode("utf-8-sig", errors="replace").replace("\r\n", "\n").split("\n")


def _words(value: Any) -> set[str]:
    return set(_WORD.findall("\n".join(_scalars(value))))


def _scalars(value: Any) -> Iterator[str]:
    if isinstance(value, dict | list):
        for entry in value.values() if isinstance(value, dict) else value:
            yield from _scalars(entry)
    elif value is not None:
        yield str(value).lower() if isinstance(value, bool) else str(value)


def changed_configurations(verdicts: Sequence[Verdict]) -> Iterator[tuple[int, Verdict]]:
    """Yield the index of each workload with a new checksum, and each changed object that it reads."""
    by_name: dict[tuple[str, str], list[Verdict]] = {}
    for verdict in verdicts:
        if verdict.object.kind in _CONFIGURATION_KINDS:
            name = text(verdict.new, "spec", "target", "name") or verdict.object.name
            by_name.setdefault((verdict.object.namespace, name), []).append(verdict)
    for index, verdict in enumerate(verdicts):
        if any(change.steps[-1:] == (labels.CONFIG_CHECKSUM,) for change in verdict.changes):
            for name in dict.fromkeys(_scalars(value_at(verdict.new, "spec", "template", "spec"))):
                for config in by_name.get((verdict.object.namespace, name), ()):
                    if not set(config.clusters).isdisjoint(verdict.clusters):
                        yield index, config

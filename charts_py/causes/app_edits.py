"""Find the edits of the user's app that explain a changed object, without running the app.

An edited line explains a changed field if both gain or lose the same word, such as an image tag. The name
of an added or removed object has few words, and all teams' calls share most of them. A line that belongs only
to other charts is therefore not its cause.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Final

from charts_py.causes.line_context import normalized
from charts_py.causes.line_edits import LineEdit, SourceText, line_edits, words
from charts_py.causes.setting_changes import ABSENT, SettingChange
from charts_py.contract import labels, path_checks
from charts_py.contract.finding import Cause
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import ObjectId
from charts_py.contract.names import APP_PART
from charts_py.contract.repository import APP, GENERATED
from charts_py.inputs.git import read_file
from charts_py.review.model import Verdict

_APP_DIRECTORY: Final = f"{APP.rpartition('/')[0]}/"
_NOT_AN_APP_INPUT: Final = re.compile(
    r"fleet/[^/]+$|fleet/(manifests|images)/|(charts_py|docs|schemas|tests)/|\.|.*\.md$|.*/__pycache__/"
    r"|.*/test_[^/]*\.py$"
)
_CHART_FILE: Final = re.compile(rf"{GENERATED}/[^/]+/[^/]+/(?:core/)?{APP_PART}/([^/]+)/")
_MAX_LINES_PER_FILE: Final = 3
"""If more lines of one file are equally likely, only the file is named."""


@dataclass(frozen=True, kw_only=True)
class ChangedWords:
    """What one change does to an object."""

    field: str
    """Empty if the whole object is added or removed."""
    key: str
    """The last key of the field, or the kind of the whole object."""
    gained: set[str]
    lost: set[str]
    charts: frozenset[str] = frozenset()
    """The charts of an object that is added or removed."""

    def matches(self, edit: SettingChange) -> bool:
        """Return whether a fleet setting gains or loses one of the same words."""
        old = set() if edit.old is ABSENT else words(edit.old)
        new = set() if edit.new is ABSENT else words(edit.new)
        return bool(self.gained & (new - old) or self.lost & (old - new))


def changed_words(verdict: Verdict) -> Iterator[ChangedWords]:
    identity = verdict.object
    if verdict.old is None or verdict.new is None:
        name = words(identity.name)
        gained, lost = (name, set[str]()) if verdict.old is None else (set[str](), name)
        charts = frozenset(match[1] for match in map(_CHART_FILE.match, verdict.files) if match)
        yield ChangedWords(field="", key=identity.kind, gained=gained, lost=lost, charts=charts)

    for change in verdict.changes:
        key = next((step for step in reversed(change.steps) if isinstance(step, str)), "")
        if key in (labels.CONFIG_CHECKSUM, labels.CONSENSUS_CHECKSUM):
            continue  # A checksum takes its causes from the configuration.
        old = words(change.old)
        new = words(change.new)
        yield ChangedWords(field=change.path, key=key, gained=new - old, lost=old - new)


def _is_of(edit: LineEdit, charts: Iterable[str]) -> bool:
    return any(normalized(chart) in edit.context for chart in charts)


class AppEdits:
    """The changed files that the user's app may import or read."""

    def __init__(self, root: Path, paths: Iterable[str], read_at_base: Callable[[str], bytes | None]) -> None:
        self._root = root
        self._read_at_base = read_at_base
        self.paths = [path for path in paths if not _NOT_AN_APP_INPUT.match(path)]

    def lines_of(self, change: ChangedWords, identity: ObjectId) -> list[Cause | str]:
        """Return the edited lines that most likely cause one change of an object."""
        return self._by_file(self._best_edits(change, identity), change.field)

    def unmatched_lines(self, verdicts: Iterable[Verdict]) -> list[Cause | str]:
        """Return the edits in `fleet/app/` that `lines_of` gives for no change, such as a new formula."""
        if not self.paths:
            return []
        matched = set()
        for verdict in verdicts:
            for change in changed_words(verdict):
                matched.update(self._best_edits(change, verdict.object))

        unmatched = []
        for path, edits in self._edits_by_file.items():
            if path.startswith(_APP_DIRECTORY):
                unmatched += [edit for edit in edits if edit not in matched]
        return self._by_file(unmatched, "")

    def all_lines(self, *, in_app_directory: bool) -> list[Cause | str]:
        """Return every edit inside or outside `fleet/app/`, for a change that no single line explains."""
        causes = []
        for path, edits in self._edits_by_file.items():
            if path.startswith(_APP_DIRECTORY) == in_app_directory:
                causes += self._causes(path, edits, "")
        return causes

    def _best_edits(self, change: ChangedWords, identity: ObjectId) -> list[LineEdit]:
        candidates: dict[LineEdit, None] = {}
        for word in sorted(change.gained | change.lost):
            for edit in self._edits_by_word.get(word, ()):
                is_match = edit.gained & change.gained or edit.lost & change.lost
                if is_match and not self._is_of_other_charts(edit, change.charts):
                    candidates[edit] = None
        if not candidates:
            return []

        key = words(change.key)
        names = words([identity.name, identity.namespace])
        chart_words = words(list(change.charts))

        def evidence(edit: LineEdit) -> list[int]:
            """Count the shared words, strongest first. Two teams often make the same edit."""
            # A call yields names with the name of its chart, even if only a variable stands for that.
            implied = chart_words if _is_of(edit, change.charts) else set()
            return [
                len((edit.gained | implied) & change.gained),
                len((edit.lost | implied) & change.lost),
                len(edit.statement_words & key),
                len(edit.statement_words & names),
                len(edit.source.words & names),
            ]

        strongest = max(map(evidence, candidates))
        return [edit for edit in candidates if evidence(edit) == strongest]

    def _is_of_other_charts(self, edit: LineEdit, charts: frozenset[str]) -> bool:
        return bool(charts) and not _is_of(edit, charts) and _is_of(edit, self._charts)

    @cached_property
    def _charts(self) -> set[str]:
        directories = path_checks.glob(self._root, f"{GENERATED}/*/*/{APP_PART}/*")
        return {directory.name for directory in directories}

    def _by_file(self, edits: Iterable[LineEdit], field: str) -> list[Cause | str]:
        causes = []
        for path, in_file in group_by(edits, lambda edit: edit.source.path).items():
            causes += self._causes(path, in_file, field)
        return causes

    def _causes(self, path: str, edits: Sequence[LineEdit], field: str) -> list[Cause | str]:
        name = os.path.normpath(self._root / path)
        if not 0 < len(edits) <= _MAX_LINES_PER_FILE:
            return [name]

        causes: list[Cause | str] = []
        for edit in edits:
            label = f"{field} (removed)".strip() if edit.is_removed else field
            causes.append(Cause(file=name, line=edit.index + 1, column=1, path=label))
        return causes

    @cached_property
    def _edits_by_file(self) -> dict[str, list[LineEdit]]:
        """A Python file is omitted if only its comments changed. Another file may have an empty list."""
        edits: dict[str, list[LineEdit]] = {}
        for path in self.paths:
            old = SourceText(path, self._read_at_base(path))
            new = SourceText(path, read_file(self._root / path))
            if not (old.is_readable and new.is_readable):
                edits[path] = []
            elif (lines := list(line_edits(old, new))) or not path.endswith(".py"):
                edits[path] = lines
        return edits

    @cached_property
    def _edits_by_word(self) -> dict[str, list[LineEdit]]:
        index: dict[str, list[LineEdit]] = {}
        for edits in self._edits_by_file.values():
            for edit in edits:
                for word in edit.gained | edit.lost:
                    index.setdefault(word, []).append(edit)
        return index

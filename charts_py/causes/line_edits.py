"""Compare two versions of a source file by lines and words, without Python's comments. No I/O."""

from __future__ import annotations

import ast
import contextlib
import io
import re
import tokenize
import warnings
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import PurePosixPath
from typing import Any, Final

from charts_py.causes.line_context import context_by_line, normalized
from charts_py.contract.accessors import descendants
from charts_py.contract.text_encoding import decode
from charts_py.review.line_matcher import LineMatcher

_WORD: Final = re.compile(r"\w(?:[\w.+-]*\w)?")
_QUANTITY: Final = re.compile(r"(\d+)[a-z]+")
_MAX_BYTES: Final = 1024 * 1024
_MAX_LINES: Final = 10_000
"""Each changed field is compared with every edited line."""


class SourceText:
    """One version of a file. A file that is binary or too large has no lines."""

    def __init__(self, path: str, content: bytes | None) -> None:
        content = content or b""
        text = decode(content[:_MAX_BYTES], "replace")
        self.path = path
        self.is_readable = len(content) <= _MAX_BYTES and text.count("\n") <= _MAX_LINES and "\0" not in text
        self.lines: list[str] = []
        self._statements: dict[int, range] = {}

        if self.is_readable:
            self.lines = [line.rstrip() for line in text.split("\n")]
        if path.endswith(".py"):
            with contextlib.suppress(tokenize.TokenError, SyntaxError, ValueError):
                self._read_python()

    def _read_python(self) -> None:
        """Remove the comments, and find the lines of each statement."""
        start = 0
        for token in tokenize.generate_tokens(io.StringIO("\n".join(self.lines)).readline):
            number, column = token.start
            if token.type == tokenize.COMMENT:
                self.lines[number - 1] = self.lines[number - 1][:column].rstrip()
            elif token.type == tokenize.NEWLINE:
                statement = range(start, number)
                self._statements.update(dict.fromkeys(statement, statement))
                start = number

    def statement_at(self, index: int) -> list[str]:
        """Return the lines of the Python statement around a line. In another file, return only that line."""
        statement = self._statements.get(index, range(index, index + 1))
        return self.lines[statement.start : statement.stop]

    @cached_property
    def contexts(self) -> dict[int, set[str]]:
        """The result of `context_by_line`. It is empty unless the file is valid Python."""
        if not self.path.endswith(".py"):
            return {}
        try:
            with warnings.catch_warnings(action="ignore"):
                return context_by_line(ast.parse("\n".join(self.lines)))
        except SyntaxError, ValueError, RecursionError, MemoryError:
            return {}

    @cached_property
    def words(self) -> set[str]:
        return words([self.path, self.lines])


@dataclass(frozen=True, kw_only=True, eq=False)
class LineEdit:
    """A line that was added, changed or removed."""

    source: SourceText
    """The version that has the line."""
    index: int
    is_removed: bool = False
    gained: frozenset[str] = frozenset()
    lost: frozenset[str] = frozenset()

    @cached_property
    def statement_words(self) -> set[str]:
        return words(self.source.statement_at(self.index))

    @cached_property
    def context(self) -> set[str]:
        """The names that can tell whose line it is, including those in its file's path."""
        path = PurePosixPath(self.source.path.removeprefix("fleet/").removeprefix("app/"))
        in_path = map(normalized, (*path.parent.parts, path.stem))
        return {*in_path, *self.source.contexts.get(self.index, ())}


def line_edits(old: SourceText, new: SourceText) -> Iterator[LineEdit]:
    """Yield the edits. Empty lines, and with them comments, are not compared."""
    old_indexes = [index for index, line in enumerate(old.lines) if line]
    new_indexes = [index for index, line in enumerate(new.lines) if line]
    matcher = LineMatcher(list(filter(None, old.lines)), list(filter(None, new.lines)))

    for operation, old_start, old_end, new_start, new_end in matcher.get_opcodes():
        if operation == "equal":
            continue
        removed = old_indexes[old_start:old_end]
        added = new_indexes[new_start:new_end]
        if len(removed) != len(added):
            yield from _block_edits(old, removed, new, added)
            continue
        for old_index, new_index in zip(removed, added, strict=True):
            before = Counter(_split(old.lines[old_index]))
            after = Counter(_split(new.lines[new_index]))
            yield LineEdit(
                source=new, index=new_index, gained=frozenset(after - before), lost=frozenset(before - after)
            )


def _block_edits(
    old: SourceText, removed: list[int], new: SourceText, added: list[int]
) -> Iterator[LineEdit]:
    """Yield the edits of a block whose old and new lines cannot be paired."""
    before = Counter(_split([old.lines[index] for index in removed]))
    after = Counter(_split([new.lines[index] for index in added]))
    gained = frozenset(after - before)
    lost = frozenset(before - after)

    for index in added:
        yield LineEdit(source=new, index=index, gained=gained & words(new.lines[index]))
    for index in removed:
        yield LineEdit(source=old, index=index, is_removed=True, lost=lost & words(old.lines[index]))


def words(value: Any) -> set[str]:
    """Return the words in a value, in a form in which code and manifests can be compared."""
    return set(_split(value))


def _split(value: Any) -> Iterator[str]:
    # Python writes `min_replicas` and `True` for a manifest's `minReplicas` and `true`.
    text = "\n".join(scalars(value)).lower().replace("_", "")
    for word in _WORD.findall(text):
        yield word
        if quantity := _QUANTITY.fullmatch(word):
            yield quantity[1]  # `Size.mebibytes(256)` becomes `256Mi`.
        elif word[0].isalpha() and not word.isalnum():
            yield from re.findall(r"[a-z]\w*", word)  # The construct `web` becomes `shop-web-c8a1b2`.


def scalars(value: Any) -> Iterator[str]:
    """Yield the text of each single value, at any depth."""
    for _, entry in descendants(value):
        if not isinstance(entry, dict | list | None):
            yield str(entry)

"""Parse YAML into plain data, and record the position of every key and value.

The reader supports only what a fleet file needs: one document of mappings, lists and scalars, with anchors
and merge keys. Any other YAML feature is rejected with a message that names it. All sizes are limited, so
that no input can hang the process or exhaust its memory.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple, NoReturn

import yaml

from charts_py.contract import accessors
from charts_py.contract.finding import Finding
from charts_py.contract.schema.yaml_scalar import resolve_scalar
from charts_py.fleet.problem import SourceFile, file_problem, quoted
from charts_py.inputs.positions import Entry, KeyPath, Mark, Node
from charts_py.inputs.text import decode_text
from charts_py.inputs.yaml_document import merged_entries
from charts_py.inputs.yaml_errors import YamlError, explain_syntax_error

MAX_FILE_BYTES: Final = 1024 * 1024
"""Maximum file size. It fits about 700 regions of 30 lines each."""
MAX_VALUES: Final = 50_000
"""Maximum number of values in a file. Each alias counts as all the values that it expands to, so that a short
file cannot expand to billions of values.
"""
MAX_DEPTH: Final = 32
"""Maximum nesting depth. The settings have 7 levels."""

EXTENSION_PREFIX: Final = "x-"
"""Top-level keys with this prefix are ignored. Users can define shared anchors under them."""

_MERGE_KEY: Final = "<<"
"""The YAML merge key. Its mapping, or list of mappings, supplies the keys that the enclosing mapping
lacks.
"""

_FORBIDDEN_CHARACTER = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff\ufeff\ufffe\uffff]")


@dataclass(frozen=True, kw_only=True)
class YamlDocument:
    source: SourceFile
    root: Node | None
    """None if nothing could be parsed."""
    problems: tuple[Finding, ...]
    """Errors in the YAML itself, as opposed to the settings."""

    @property
    def mapping(self) -> Mapping[str, Any]:
        """The top-level mapping, or an empty one if the file has none."""
        return accessors.mapping(self.root.value) if self.root is not None else {}


def read_yaml(data: bytes, file: str, *, may_be_empty: bool = False) -> YamlDocument:
    """Parse the bytes of one file.

    Invalid content is reported in `problems`, under the name `file`, not raised.
    """
    source = SourceFile(file=file)
    if len(data) > MAX_FILE_BYTES:
        return _rejected_document(
            source, f"the file is larger than {MAX_FILE_BYTES // 1024} KiB, the limit for a fleet file"
        )
    try:
        text = decode_text(data)
    except ValueError as error:
        return _rejected_document(source, str(error))
    source = SourceFile(file=file, lines=tuple(text.split("\n")))
    if (forbidden := _FORBIDDEN_CHARACTER.search(text)) is not None:
        line_start = text.rfind("\n", 0, forbidden.start()) + 1
        mark = Mark(text.count("\n", 0, forbidden.start()) + 1, forbidden.start() - line_start + 1)
        message = f"character U+{ord(forbidden.group()):04X} is not allowed in a fleet file; remove it"
        return YamlDocument(source=source, root=None, problems=(source.problem(mark, (), message),))
    return _Reader(source=source, parser=yaml.CSafeLoader(text.encode())).read(may_be_empty=may_be_empty)


def _rejected_document(source: SourceFile, message: str) -> YamlDocument:
    return YamlDocument(source=source, root=None, problems=(file_problem(source.file, message),))


class _StopReadingError(Exception):
    """Raised when the rest of the file cannot be read."""


class _Anchor(NamedTuple):
    node: Node
    size: int
    """The number of values that an alias adds to the file."""
    height: int


@dataclass(kw_only=True)
class _Reader:
    """Builds nodes from parser events. A node's *height* is the number of nesting levels below it."""

    source: SourceFile
    parser: Any
    problems: list[Finding] = field(default_factory=list)
    anchors: dict[str, _Anchor] = field(default_factory=dict)
    started_anchors: set[str | None] = field(default_factory=set)
    root: Node | None = None
    values: int = 0

    def read(self, *, may_be_empty: bool) -> YamlDocument:
        try:
            self._read_documents()
        except _StopReadingError:
            pass
        except yaml.MarkedYAMLError as error:
            explained = explain_syntax_error(error, self.source.lines, MAX_DEPTH)
            self._report(explained.mark or Mark(1, 1), (), explained.message)
            self.root = None
        if self.root is None and not self.problems and not may_be_empty:
            message = "the file is empty; a fleet file needs at least environment, version and regions"
            return _rejected_document(self.source, message)
        return YamlDocument(source=self.source, root=self.root, problems=tuple(self.problems))

    def _read_documents(self) -> None:
        while not isinstance(event := self.parser.get_event(), yaml.StreamEndEvent):
            if not isinstance(event, yaml.DocumentStartEvent):
                continue
            content = self.parser.get_event()
            if self.root is None:
                node, _ = self._read_node(content, ())
                self.root = None if node.value is None else _without_extension_keys(node)
            elif not _is_empty(content):
                message = "a fleet file must contain only one YAML document; remove this `---`"
                self._stop(_mark(event), (), message)

    def _read_node(self, event: Any, path: KeyPath) -> tuple[Node, int]:
        """Return the node that starts with `event`, and its height."""
        if isinstance(event, yaml.AliasEvent):
            return self._read_alias(event, path)
        self._reject_tag(event, path)
        mark, values_before = _mark(event), self.values
        if isinstance(event, yaml.ScalarEvent):
            node, height = self._read_scalar(event, mark, path), 0
            self._count_values(mark, path, 1)
        else:
            self._check_depth(mark, path, 1)
            self._count_values(mark, path, 1)
            self.started_anchors.add(event.anchor)
            read = self._read_list if isinstance(event, yaml.SequenceStartEvent) else self._read_mapping
            node, height = read(mark, path)
        if event.anchor is not None:
            self.anchors[event.anchor] = _Anchor(node, self.values - values_before, height)
        return node, height

    def _read_scalar(self, event: Any, mark: Mark, path: KeyPath) -> Node:
        if not event.style:
            value, reason = resolve_scalar(event.value)
            if reason is not None:
                self._report(mark, path, reason, found=quoted(event.value)[1:-1])
            return Node(value, mark, event.value, {})
        if event.style == '"' and _FORBIDDEN_CHARACTER.search(event.value):
            self._report(mark, path, "the string contains a control character; remove the escape sequence")
        return Node(event.value, mark, None, {})

    def _read_list(self, mark: Mark, path: KeyPath) -> tuple[Node, int]:
        entries: dict[str | int, Entry] = {}
        height = 0
        while not isinstance(event := self.parser.get_event(), yaml.SequenceEndEvent):
            item, item_height = self._read_node(event, (*path, len(entries)))
            entries[len(entries)] = Entry(item.mark, item)
            height = max(height, item_height + 1)
        return Node([entry.node.value for entry in entries.values()], mark, None, entries), height

    def _read_mapping(self, mark: Mark, path: KeyPath) -> tuple[Node, int]:
        written: dict[str | int, Entry] = {}
        merged: dict[str | int, Entry] = {}
        height = 0
        while not isinstance(key := self.parser.get_event(), yaml.MappingEndEvent):
            is_valid_key = self._check_key(key, path, written)
            child, child_height = self._read_node(self.parser.get_event(), (*path, key.value))
            if is_valid_key and key.value == _MERGE_KEY:
                try:
                    merged = merged_entries(child) | merged
                except YamlError as error:
                    self._report(error.mark or mark, path, error.message)
                height = max(height, child_height)
                continue
            if is_valid_key:
                written[key.value] = Entry(_mark(key), child)
            height = max(height, child_height + 1)
        entries = merged | written
        return Node({name: entry.node.value for name, entry in entries.items()}, mark, None, entries), height

    def _check_key(self, event: Any, path: KeyPath, written: dict[str | int, Entry]) -> bool:
        """Report the problems of a key. Return False if its value must be dropped."""
        mark = _mark(event)
        if isinstance(event, yaml.AliasEvent):
            self._stop(mark, path, "aliases are not supported as keys; write out the key")
        self._reject_tag(event, path)
        if not isinstance(event, yaml.ScalarEvent):
            self._stop(mark, path, "a key must be a string, not a mapping or list")
        path = (*path, event.value)
        if event.anchor is not None:
            self._report(mark, path, "anchors on keys are not supported; move the anchor to the value")
        if event.value == _MERGE_KEY and event.style:
            self._report(mark, path, "the merge key `<<` must not be quoted")
            return False
        if first := written.get(event.value):
            self._report(mark, path, f"duplicate key; it first appears on line {first.mark.line}")
        return first is None

    def _read_alias(self, event: Any, path: KeyPath) -> tuple[Node, int]:
        mark, anchor = _mark(event), self.anchors.get(event.anchor)
        if anchor is None:
            name = quoted(event.anchor)[1:-1]
            if event.anchor in self.started_anchors:
                self._stop(mark, path, f"alias *{name} is used inside its own anchor")
            self._stop(mark, path, f"alias *{name} has no anchor &{name} before it")
        self._count_values(mark, path, anchor.size)
        self._check_depth(mark, path, anchor.height)
        return anchor.node, anchor.height

    def _check_depth(self, mark: Mark, path: KeyPath, height: int) -> None:
        if len(path) + height > MAX_DEPTH:
            self._stop(mark, path, f"nested deeper than {MAX_DEPTH} levels")

    def _count_values(self, mark: Mark, path: KeyPath, count: int) -> None:
        self.values += count
        if self.values > MAX_VALUES:
            self._stop(mark, path, f"the file has more than {MAX_VALUES} values after expanding aliases")

    def _reject_tag(self, event: Any, path: KeyPath) -> None:
        if event.tag is not None:
            message = "YAML tags are not supported; remove the tag, and use quotes to mark a string"
            self._report(_mark(event), path, message)

    def _report(self, mark: Mark, path: KeyPath, message: str, *, found: str | None = None) -> None:
        self.problems.append(self.source.problem(mark, path, message, found=found))

    def _stop(self, mark: Mark, path: KeyPath, message: str) -> NoReturn:
        self._report(mark, path, message)
        raise _StopReadingError


def _without_extension_keys(root: Node) -> Node:
    entries = {key: entry for key, entry in root.entries.items() if not str(key).startswith(EXTENSION_PREFIX)}
    if len(entries) == len(root.entries):
        return root
    return root._replace(value={key: root.value[key] for key in entries}, entries=entries)


def _is_empty(event: Any) -> bool:
    """Return whether a document is empty, like the one that follows a `---` at the end of a file."""
    return event.__class__ is yaml.ScalarEvent and not event.value and event.style in (None, "")


def _mark(event: Any) -> Mark:
    start = event.start_mark
    return Mark(start.line + 1, start.column + 1)

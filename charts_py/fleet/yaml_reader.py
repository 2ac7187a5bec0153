"""Parse YAML into plain data, and record the position of every key and value.

The reader supports only what a fleet file needs: one document of mappings, lists and scalars, with anchors
and merge keys. Any other YAML feature is rejected with a message that names it. All sizes are limited, so
that no input can hang the process or exhaust its memory.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import Any, Final

import yaml

from charts_py.contract.schema.yaml_scalar import resolve_scalar
from charts_py.fleet.positions import Entry, KeyPath, Mark, Node
from charts_py.fleet.problem import Problem, SourceFile, quoted
from charts_py.inputs.text import decode_text
from charts_py.inputs.yaml_errors import explain_syntax_error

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

_FORBIDDEN_CHARACTER = re.compile(
    "[^\t\n\x20-\x7e\xa0-\u2027\u202a-\ud7ff\ue000-\ufefe\uff00-\ufffd\U00010000-\U0010ffff]"
)


@dataclass(frozen=True, kw_only=True)
class YamlDocument:
    """The result of parsing one file."""

    source: SourceFile
    root: Node | None
    """None if nothing could be parsed."""
    problems: tuple[Problem, ...]
    """Errors in the YAML itself, as opposed to the settings."""


def read_yaml(data: bytes, file: str) -> YamlDocument:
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
    return _Reader(source=source).read(text)


def _rejected_document(source: SourceFile, message: str) -> YamlDocument:
    return YamlDocument(source=source, root=None, problems=(Problem(file=source.file, message=message),))


class _StopReading(Exception):  # noqa: N818 - not an error: reading ends here, with the problems found so far
    """Raised when the rest of the file cannot be read."""


@dataclass
class _OpenCollection:
    """A mapping or list whose end has not been read yet."""

    mark: Mark
    anchor: str | None
    first_value_number: int
    """The count of values in the file up to and including this collection."""
    entries: dict[str | int, Entry] = field(default_factory=dict)
    merged: dict[str | int, Entry] = field(default_factory=dict)
    """The entries that a merge key supplies."""
    is_list: bool = False
    key: str | int | None = None
    """The key or index of the next value, or None if a key comes next."""
    key_mark: Mark | None = None
    skip: bool = False
    """Whether to drop the next value because its key is invalid."""
    height: int = 0
    """The number of nesting levels below this collection."""


@dataclass(kw_only=True)
class _Reader:
    """Builds nodes from parser events, using a stack instead of recursion."""

    source: SourceFile
    problems: list[Problem] = field(default_factory=list)
    anchors: dict[str, tuple[Node, int, int]] = field(default_factory=dict)
    stack: list[_OpenCollection] = field(default_factory=list)
    root: Node | None = None
    values: int = 0

    def read(self, text: str) -> YamlDocument:
        try:
            self._read_events(yaml.CSafeLoader(text.encode()))
        except _StopReading:
            pass
        except yaml.MarkedYAMLError as error:
            self._report_syntax_error(error)
        if self.root is not None and isinstance(self.root.value, dict):
            self.root = _without_extension_keys(self.root)
        if self.root is not None and self.root.value is None:
            self.root = None
        if self.root is None and not self.problems:
            message = "the file is empty; a fleet file needs at least environment, version and regions"
            self.problems.append(Problem(file=self.source.file, message=message))
        return YamlDocument(source=self.source, root=self.root, problems=tuple(self.problems))

    def _read_events(self, parser: Any) -> None:
        while True:
            event = parser.get_event()
            kind = event.__class__
            if kind is yaml.ScalarEvent:
                self._on_scalar(event)
            elif kind is yaml.MappingStartEvent or kind is yaml.SequenceStartEvent:
                self._on_collection_start(event, kind is yaml.SequenceStartEvent)
            elif kind is yaml.MappingEndEvent or kind is yaml.SequenceEndEvent:
                self._on_collection_end()
            elif kind is yaml.AliasEvent:
                self._on_alias(event)
            elif kind is yaml.DocumentStartEvent:
                if self.root is not None and self.root.value is not None:
                    if _is_empty(parser.peek_event()):
                        parser.get_event()
                        continue
                    self._report(
                        _mark(event), "a fleet file must contain only one YAML document; remove this `---`"
                    )
                    raise _StopReading
            elif kind is yaml.StreamEndEvent:
                return

    def _on_scalar(self, event: Any) -> None:
        mark = _mark(event)
        expects_key = self._expects_key()
        if event.tag is not None:
            self._reject_tag(mark)
        if expects_key:
            self._on_key(event, mark)
            return
        value: Any = event.value
        raw = None
        if event.style is None or event.style == "":
            raw = event.value
            value, reason = resolve_scalar(event.value)
            if reason is not None:
                self._report(mark, reason, found=quoted(event.value)[1:-1])
        elif event.style == '"' and _FORBIDDEN_CHARACTER.search(event.value):
            self._report(mark, "the string contains a control character; remove the escape sequence")
        self._count_values(mark, 1)
        node = Node(value, mark, raw, {})
        self._record_anchor(event.anchor, node, 1, 0)
        self._add(node, 0)

    def _on_key(self, event: Any, mark: Mark) -> None:
        top = self.stack[-1]
        key: str = event.value
        top.key, top.key_mark, top.skip = key, mark, False
        if event.anchor is not None:
            self._report(mark, "anchors on keys are not supported; move the anchor to the value")
        if key == _MERGE_KEY and event.style not in (None, ""):
            top.skip = True
            self._report(mark, "the merge key `<<` must not be quoted")
        elif key in top.entries:
            top.skip = True
            first = top.entries[key].mark
            self._report(mark, f"duplicate key; it first appears on line {first.line}", child=key)

    def _on_collection_start(self, event: Any, is_list: bool) -> None:
        mark = _mark(event)
        if event.tag is not None:
            self._reject_tag(mark)
        if self._expects_key():
            self._report(mark, "a key must be a string, not a mapping or list")
            raise _StopReading
        if len(self.stack) >= MAX_DEPTH:
            self._report(mark, f"nested deeper than {MAX_DEPTH} levels")
            raise _StopReading
        self._count_values(mark, 1)
        self.stack.append(_OpenCollection(mark, event.anchor, self.values, is_list=is_list))
        if is_list:
            self.stack[-1].key = 0

    def _on_collection_end(self) -> None:
        top = self.stack.pop()
        if top.merged:
            top.entries = {**top.merged, **top.entries}
        children = (entry.node.value for entry in top.entries.values())
        value: Any = list(children) if top.is_list else dict(zip(top.entries, children, strict=True))
        node = Node(value, top.mark, None, top.entries)
        self._record_anchor(top.anchor, node, self.values - top.first_value_number + 1, top.height)
        self._add(node, top.height)

    def _on_alias(self, event: Any) -> None:
        mark = _mark(event)
        if self._expects_key():
            self._report(mark, "aliases are not supported as keys; write out the key")
            raise _StopReading
        known = self.anchors.get(event.anchor)
        if known is None:
            name = quoted(event.anchor)[1:-1]
            message = f"alias *{name} has no anchor &{name} before it"
            if any(level.anchor == event.anchor for level in self.stack):
                message = f"alias *{name} is used inside its own anchor"
            self._report(mark, message)
            raise _StopReading
        node, size, height = known
        self._count_values(mark, size)
        if len(self.stack) + height > MAX_DEPTH:
            self._report(mark, f"nested deeper than {MAX_DEPTH} levels")
            raise _StopReading
        self._add(node, height)

    def _add(self, node: Node, height: int) -> None:
        if not self.stack:
            self.root = node
            return
        top = self.stack[-1]
        if top.key == _MERGE_KEY and not top.skip:
            top.key = None
            self._merge(top, node, height)
            return
        top.height = max(top.height, height + 1)
        if top.is_list:
            position = len(top.entries)
            top.entries[position] = Entry(node.mark, node)
            top.key = position + 1
            return
        key, mark = top.key, top.key_mark
        top.key = None
        if not top.skip and key is not None and mark is not None:
            top.entries[key] = Entry(mark, node)

    def _merge(self, top: _OpenCollection, node: Node, height: int) -> None:
        """Apply a merge key to the mapping `top`.

        If two merged mappings have the same key, the first one wins.
        """
        top.height = max(top.height, height)
        nodes = [entry.node for entry in node.entries.values()] if isinstance(node.value, list) else [node]
        for mapping in nodes:
            if not isinstance(mapping.value, dict):
                self._report(mapping.mark, "`<<` takes a mapping or a list of mappings, as in `<<: *shared`")
                return
            top.merged = {**mapping.entries, **top.merged}

    def _expects_key(self) -> bool:
        return bool(self.stack) and self.stack[-1].key is None

    def _record_anchor(self, name: str | None, node: Node, size: int, height: int) -> None:
        if name is not None:
            self.anchors[name] = (node, size, height)

    def _count_values(self, mark: Mark, count: int) -> None:
        self.values += count
        if self.values > MAX_VALUES:
            self._report(mark, f"the file has more than {MAX_VALUES} values after expanding aliases")
            raise _StopReading

    def _reject_tag(self, mark: Mark) -> None:
        self._report(mark, "YAML tags are not supported; remove the tag, and use quotes to mark a string")

    def _report(
        self, mark: Mark, message: str, *, child: str | None = None, found: str | None = None
    ) -> None:
        path: KeyPath = tuple(level.key for level in self.stack if level.key is not None)
        if child is not None and (not path or path[-1] != child):
            path = (*path, child)
        self.problems.append(self.source.problem(mark, path, message, found=found))

    def _report_syntax_error(self, error: yaml.MarkedYAMLError) -> None:
        explained = explain_syntax_error(error, self.source.lines, MAX_DEPTH)
        self.problems.append(self.source.problem(explained.mark or Mark(1, 1), (), explained.message))
        self.root = None


def _without_extension_keys(root: Node) -> Node:
    """Return the root node without the `x-` extension keys."""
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

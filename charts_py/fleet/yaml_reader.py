"""YAML text into plain data with the place of every key and value.

Only what a fleet file needs: one document of mappings, lists and scalars, plain anchors and merge keys. What
is left out is refused by name, and every size is bounded, so that no input can hang or exhaust the process.
"""

from __future__ import annotations

import codecs
import re
from dataclasses import dataclass, field
from typing import Any, Final

import yaml

from charts_py.contract.schema.yaml_scalar import resolve
from charts_py.fleet.positions import Entry, Mark, Node, Path
from charts_py.fleet.problem import ODD_SPACES, Problem, Source, quoted

MOST_BYTES: Final = 1024 * 1024
"""Largest file: some 700 regions of 30 lines."""
MOST_VALUES: Final = 50_000
"""Most values in a file. Each use of an anchor counts as all the values below it, so that a short file can't
stand for billions of values."""
DEEPEST: Final = 32
"""Most levels of nesting; the settings have 7."""

OWN: Final = "x-"
"""Keys at the top that begin so are left to users, for anchors that several places refer to."""

_MERGE: Final = "<<"
"""The key whose mapping, or list of mappings, gives its mapping the keys that it lacks."""

_NOT_TEXT = re.compile(
    "[^\t\n\x20-\x7e\xa0-\u2027\u202a-\ud7ff\ue000-\ufefe\uff00-\ufffd\U00010000-\U0010ffff]"
)
_ODD_SPACE = re.compile(rf"^\s*(- +)?[{ODD_SPACES}]|^[^#'\"]*[:-] *[{ODD_SPACES}]")
"""Where only a plain space can stand."""
_NO_COLON = "could not find expected ':'"
_HINTS = {
    # Newer versions of libyaml have their own limit, which the scanner can reach before it yields any event.
    "exceeded maximum nesting depth": f"nested deeper than {DEEPEST} levels",
    "mapping values are not allowed in this context": (
        "unexpected `key: value`; check the indentation, and quote any text that contains `: `"
    ),
    "did not find expected key": "expected a key; check the indentation and the quotes",
    "did not find expected '-' indicator": "expected `-` for the next list item; check the indentation",
    _NO_COLON: "expected `:` on this line; check the indentation, and that the key ends with a colon",
    "did not find expected ',' or ']'": "a list in brackets is missing a comma or the closing bracket",
    "did not find expected ',' or '}'": "a mapping in braces is missing a comma or the closing brace",
    "found unexpected end of stream": "the file ends inside a quoted string; add the closing quote",
    "found unknown escape character": "unknown escape in double quotes; write \\\\ for a backslash",
    "found character that cannot start any token": (
        "an unquoted value cannot begin with this character; put the value in quotes"
    ),
}


_CONFLICT = "unresolved merge conflict; resolve it and remove the conflict markers"


@dataclass(frozen=True, kw_only=True)
class Document:
    source: Source
    root: Node | None
    """None where nothing could be read."""
    problems: tuple[Problem, ...]
    """Mistakes in the YAML itself."""


def read_yaml(data: bytes, file: str) -> Document:
    """Read the bytes of one file. Never raises for what they hold; `file` is its name in problems."""
    source = Source(file=file)
    if len(data) > MOST_BYTES:
        return _refused(
            source, f"the file is larger than {MOST_BYTES // 1024} KiB, the limit for a fleet file"
        )
    try:
        text = text_of(data)
    except ValueError as error:
        return _refused(source, str(error))
    source = Source(file=file, lines=tuple(text.split("\n")))
    if (bad := _NOT_TEXT.search(text)) is not None:
        line_start = text.rfind("\n", 0, bad.start()) + 1
        mark = Mark(text.count("\n", 0, bad.start()) + 1, bad.start() - line_start + 1)
        message = f"character U+{ord(bad.group()):04X} is not allowed in a fleet file; remove it"
        return Document(source=source, root=None, problems=(source.problem(mark, (), message),))
    return _Reader(source=source).read(text)


def encoding_of(data: bytes) -> str:
    """The encoding that a file's byte-order mark names, which stays in the decoded text; else UTF-8."""
    marks = {codecs.BOM_UTF16_LE: "UTF-16-LE", codecs.BOM_UTF16_BE: "UTF-16-BE"}
    return marks.get(data[:2], "UTF-8")


def text_of(data: bytes) -> str:
    """The text of a file, with plain line ends. ValueError says what to do with another encoding."""
    encoding = encoding_of(data)
    try:
        text = data.decode(encoding).removeprefix("\ufeff")
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        message = (
            f"not valid {encoding}: byte 0x{data[error.start]:02x} on line {line}; save the file as UTF-8"
        )
        raise ValueError(message) from error
    return text.replace("\r\n", "\n").replace("\r", "\n")


def _refused(source: Source, message: str) -> Document:
    return Document(source=source, root=None, problems=(Problem(file=source.file, message=message),))


class _Stop(Exception):  # noqa: N818 - not an error: reading ends here, with the problems found so far
    """Nothing after this place can be read."""


@dataclass
class _Open:
    """A mapping or list whose end is not yet read."""

    mark: Mark
    anchor: str | None
    first: int
    """Its number among the values of the file."""
    entries: dict[str | int, Entry] = field(default_factory=dict)
    merged: dict[str | int, Entry] = field(default_factory=dict)
    """What a merge key gives it."""
    is_list: bool = False
    key: str | int | None = None
    """The key or position of the next value; None where a key comes next."""
    key_mark: Mark | None = None
    skip: bool = False
    """Whether the next value is left out, because something is wrong with its key."""
    height: int = 0
    """How many levels are below it."""


@dataclass(kw_only=True)
class _Reader:
    """Builds nodes from the events of the parser, with a stack instead of recursion."""

    source: Source
    problems: list[Problem] = field(default_factory=list)
    anchors: dict[str, tuple[Node, int, int]] = field(default_factory=dict)
    stack: list[_Open] = field(default_factory=list)
    root: Node | None = None
    values: int = 0

    def read(self, text: str) -> Document:
        try:
            self._events(yaml.CSafeLoader(text.encode()))
        except _Stop:
            pass
        except yaml.MarkedYAMLError as error:
            self._syntax(error)
        if self.root is not None and isinstance(self.root.value, dict):
            self.root = _without_own(self.root)
        if self.root is not None and self.root.value is None:
            self.root = None
        if self.root is None and not self.problems:
            message = "the file is empty; a fleet file needs at least environment, version and regions"
            self.problems.append(Problem(file=self.source.file, message=message))
        return Document(source=self.source, root=self.root, problems=tuple(self.problems))

    def _events(self, parser: Any) -> None:
        while True:
            event = parser.get_event()
            kind = event.__class__
            if kind is yaml.ScalarEvent:
                self._scalar(event)
            elif kind is yaml.MappingStartEvent or kind is yaml.SequenceStartEvent:
                self._start(event, kind is yaml.SequenceStartEvent)
            elif kind is yaml.MappingEndEvent or kind is yaml.SequenceEndEvent:
                self._end()
            elif kind is yaml.AliasEvent:
                self._alias(event)
            elif kind is yaml.DocumentStartEvent:
                if self.root is not None and self.root.value is not None:
                    if _is_empty(parser.peek_event()):
                        parser.get_event()
                        continue
                    self._problem(
                        _mark(event), "a fleet file must contain only one YAML document; remove this `---`"
                    )
                    raise _Stop
            elif kind is yaml.StreamEndEvent:
                return

    def _scalar(self, event: Any) -> None:
        mark = _mark(event)
        expects_key = self._expects_key()
        if event.tag is not None:
            self._tag(mark)
        if expects_key:
            self._key(event, mark)
            return
        value: Any = event.value
        raw = None
        if event.style is None or event.style == "":
            raw = event.value
            value, reason = resolve(event.value)
            if reason is not None:
                self._problem(mark, reason, found=quoted(event.value)[1:-1])
        elif event.style == '"' and _NOT_TEXT.search(event.value):
            self._problem(mark, "the string contains a control character; remove the escape sequence")
        self._count(mark, 1)
        node = Node(value, mark, raw, {})
        self._anchor(event.anchor, node, 1, 0)
        self._add(node, 0)

    def _key(self, event: Any, mark: Mark) -> None:
        top = self.stack[-1]
        key: str = event.value
        top.key, top.key_mark, top.skip = key, mark, False
        if event.anchor is not None:
            self._problem(mark, "anchors on keys are not supported; move the anchor to the value")
        if key == _MERGE and event.style not in (None, ""):
            top.skip = True
            self._problem(mark, "the merge key `<<` must not be quoted")
        elif key in top.entries:
            top.skip = True
            first = top.entries[key].mark
            self._problem(mark, f"duplicate key; it first appears on line {first.line}", child=key)

    def _start(self, event: Any, is_list: bool) -> None:
        mark = _mark(event)
        if event.tag is not None:
            self._tag(mark)
        if self._expects_key():
            self._problem(mark, "a key must be a string, not a mapping or list")
            raise _Stop
        if len(self.stack) >= DEEPEST:
            self._problem(mark, f"nested deeper than {DEEPEST} levels")
            raise _Stop
        self._count(mark, 1)
        self.stack.append(_Open(mark, event.anchor, self.values, is_list=is_list))
        if is_list:
            self.stack[-1].key = 0

    def _end(self) -> None:
        top = self.stack.pop()
        if top.merged:
            top.entries = {**top.merged, **top.entries}
        children = (entry.node.value for entry in top.entries.values())
        value: Any = list(children) if top.is_list else dict(zip(top.entries, children, strict=True))
        node = Node(value, top.mark, None, top.entries)
        self._anchor(top.anchor, node, self.values - top.first + 1, top.height)
        self._add(node, top.height)

    def _alias(self, event: Any) -> None:
        mark = _mark(event)
        if self._expects_key():
            self._problem(mark, "aliases are not supported as keys; write out the key")
            raise _Stop
        known = self.anchors.get(event.anchor)
        if known is None:
            name = quoted(event.anchor)[1:-1]
            message = f"alias *{name} has no anchor &{name} before it"
            if any(level.anchor == event.anchor for level in self.stack):
                message = f"alias *{name} is used inside its own anchor"
            self._problem(mark, message)
            raise _Stop
        node, size, height = known
        self._count(mark, size)
        if len(self.stack) + height > DEEPEST:
            self._problem(mark, f"nested deeper than {DEEPEST} levels")
            raise _Stop
        self._add(node, height)

    def _add(self, node: Node, height: int) -> None:
        if not self.stack:
            self.root = node
            return
        top = self.stack[-1]
        if top.key == _MERGE and not top.skip:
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

    def _merge(self, top: _Open, node: Node, height: int) -> None:
        """Give the mapping `top` what it lacks; of two merged mappings the first counts."""
        top.height = max(top.height, height)
        nodes = [entry.node for entry in node.entries.values()] if isinstance(node.value, list) else [node]
        for each in nodes:
            if not isinstance(each.value, dict):
                self._problem(each.mark, "`<<` takes a mapping or a list of mappings, as in `<<: *shared`")
                return
            top.merged = {**each.entries, **top.merged}

    def _expects_key(self) -> bool:
        return bool(self.stack) and self.stack[-1].key is None

    def _anchor(self, name: str | None, node: Node, size: int, height: int) -> None:
        if name is not None:
            self.anchors[name] = (node, size, height)

    def _count(self, mark: Mark, more: int) -> None:
        self.values += more
        if self.values > MOST_VALUES:
            self._problem(mark, f"the file has more than {MOST_VALUES} values after expanding aliases")
            raise _Stop

    def _tag(self, mark: Mark) -> None:
        self._problem(mark, "YAML tags are not supported; remove the tag, and use quotes to mark a string")

    def _problem(
        self, mark: Mark, message: str, *, child: str | None = None, found: str | None = None
    ) -> None:
        path: Path = tuple(level.key for level in self.stack if level.key is not None)
        if child is not None and (not path or path[-1] != child):
            path = (*path, child)
        self.problems.append(self.source.problem(mark, path, message, found=found))

    def _syntax(self, error: yaml.MarkedYAMLError) -> None:
        self.problems.append(syntax_problem(self.source, error))
        self.root = None


def syntax_problem(source: Source, error: yaml.MarkedYAMLError) -> Problem:
    """What keeps the lines of `source` from being YAML, where it stands, and what to do."""
    for number, line in enumerate(source.lines, 1):
        if line.startswith(("<<<<<<< ", ">>>>>>> ")):
            return source.problem(Mark(number, 1), (), _CONFLICT)
    place = error.problem_mark or error.context_mark
    # What lacks its colon is only noticed in the next line.
    late = (place is not None and place.line >= len(source.lines)) or error.problem == _NO_COLON
    if late and error.context_mark is not None:
        place = error.context_mark
    mark = Mark(place.line + 1, place.column + 1) if place is not None else Mark(1, 1)
    words = error.problem or "unreadable"
    message = _HINTS.get(words)
    # A line whose indentation or colon has an odd space is read as text, and a later one fails.
    odd = [n for n, line in enumerate(source.lines[: mark.line], 1) if _ODD_SPACE.search(line)]
    mark = Mark(odd[-1], 1) if odd else mark
    line = source.lines[mark.line - 1] if mark.line <= len(source.lines) else ""
    indent = line[: len(line) - len(line.lstrip())]
    if "\t" in indent:
        mark = Mark(mark.line, indent.index("\t") + 1)
        message = "the indentation contains a tab; use spaces"
    elif message is None:
        message = f"not valid YAML: {words}"
    return source.problem(mark, (), message)


def _without_own(root: Node) -> Node:
    """The top of a file without the keys that are left to users."""
    entries = {key: entry for key, entry in root.entries.items() if not str(key).startswith(OWN)}
    if len(entries) == len(root.entries):
        return root
    return root._replace(value={key: root.value[key] for key in entries}, entries=entries)


def _is_empty(event: Any) -> bool:
    """Whether a document holds nothing: what follows a `---` at the end of a file."""
    return event.__class__ is yaml.ScalarEvent and not event.value and event.style in (None, "")


def _mark(event: Any) -> Mark:
    place = event.start_mark
    return Mark(place.line + 1, place.column + 1)

"""Read one YAML document as kubectl does, from the events of libyaml's parser."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from yaml import AliasEvent, MappingEndEvent, MappingStartEvent, ScalarEvent, SequenceEndEvent, StreamEndEvent

from charts_py.contract.manifest import MAX_DEPTH
from charts_py.inputs.positions import Entry, Mark, Node
from charts_py.inputs.yaml_errors import DuplicateKeyError, YamlError
from charts_py.inputs.yaml_scalars import TAG, key_text, plain_scalar, tagged_scalar

NextEvent = Callable[[], Any]

_BYTES_PER_VALUE: Final = 4
"""What a value adds to an expanded document besides its text, so that empty values count too."""
_NO_ENTRIES: Final[dict[str | int, Entry]] = {}
_TOO_DEEP: Final = f"nested deeper than {MAX_DEPTH} levels"
_NO_NODE: Final = Node(None, Mark(1, 1), None, _NO_ENTRIES)
_NOT_MERGEABLE: Final = "`<<` takes a mapping or a list of mappings, as in `<<: *shared`"


class _Anchor(NamedTuple):
    event: Any
    value: Any
    node: Node
    size: int
    """The bytes that an alias adds to the document."""
    height: int


@dataclass(kw_only=True, slots=True)
class DocumentReader:
    """Reads one document. The values of an anchor and of its aliases are the same object."""

    next_event: NextEvent
    lines_before: int
    """The number of lines in the file above the text."""
    max_alias_bytes: int
    with_positions: bool = False
    """Whether to build `node`. That doubles the time, and only messages need it."""
    node: Node = _NO_NODE
    """The value that was read last, with the position of every key and value. In the end, it is the root."""
    alias_bytes: int = 0
    duplicate_keys: list[DuplicateKeyError] = field(default_factory=list)
    ambiguities: list[YamlError] = field(default_factory=list)
    _anchors: dict[str, _Anchor | None] = field(default_factory=dict)
    """The anchor of a collection is None until the collection ends."""
    _size: int = 0
    _deepest: int = 0

    def read(self) -> tuple[int, Any]:
        """Return the first line and the value of the document.

        Raises:
            YamlError, yaml.YAMLError: The document is invalid, or exceeds a limit.
        """
        self.next_event()  # the start of the stream
        if isinstance(end := self.next_event(), StreamEndEvent):
            self.node = Node(None, self._mark(end), None, _NO_ENTRIES)
            return self.node.mark.line, None
        first = self.next_event()
        value = self._read_value(first, 0)
        self.next_event()  # the end of the document
        if not isinstance(end := self.next_event(), StreamEndEvent):
            raise YamlError("expected a line with only `---` before the next document", self._mark(end))
        return self._mark(first).line, value

    def _read_value(self, event: Any, depth: int) -> Any:
        """Return the value that starts with `event`, and consume the events of its children."""
        kind = type(event)
        if kind is AliasEvent:
            return self._read_alias(event, depth)
        if event.anchor is not None:
            return self._read_anchored(event, depth)
        return self._read_scalar(event) if kind is ScalarEvent else self._read_collection(event, depth + 1)

    def _read_anchored(self, event: Any, depth: int) -> Any:
        name, event.anchor = event.anchor, None
        size_before, deepest_before = self._size, self._deepest
        self._deepest = depth
        self._anchors[name] = None
        value = self._read_value(event, depth)
        if self._anchors[name] is None:
            size, height = self._size - size_before, self._deepest - depth
            self._anchors[name] = _Anchor(event, value, self.node, size, height)
        self._deepest = max(self._deepest, deepest_before)
        return value

    def _read_alias(self, event: Any, depth: int) -> Any:
        anchor = self._anchors.get(event.anchor)
        if anchor is None:
            message = "this alias has no complete anchor before it; quote the value if you mean a string"
            raise YamlError(message, self._mark(event))
        self._size += anchor.size
        self._deepest = max(self._deepest, depth + anchor.height)
        self.alias_bytes += anchor.size
        if self._deepest > MAX_DEPTH:
            raise YamlError(_TOO_DEEP, self._mark(event))
        if self.alias_bytes > self.max_alias_bytes:
            raise YamlError("aliases expand the file too much; use fewer aliases", self._mark(event))
        self.node = anchor.node
        return anchor.value

    def _read_scalar(self, event: Any) -> Any:
        value = text = event.value
        self._size += _BYTES_PER_VALUE + len(text)
        if event.tag is not None or not event.style:
            try:
                value, is_ambiguous = (
                    plain_scalar(text) if event.tag is None else tagged_scalar(event.tag, text)
                )
            except ValueError as error:
                raise YamlError(str(error), self._mark(event)) from None
            if is_ambiguous:
                self._note_ambiguous_type(event)
        if self.with_positions:
            end = Mark(self.lines_before + event.end_mark.line + 1, event.end_mark.column + 1)
            is_literal_block = event.tag is None and event.style == "|"
            self.node = Node(value, self._mark(event), _raw_text(event), _NO_ENTRIES, is_literal_block, end)
        return value

    def _read_collection(self, start: Any, depth: int) -> Any:
        if depth > MAX_DEPTH:
            raise YamlError(_TOO_DEEP, self._mark(start))
        self._size += _BYTES_PER_VALUE
        self._deepest = max(self._deepest, depth)
        if start.tag is not None and start.tag not in (f"{TAG}map", f"{TAG}seq"):
            self._note_ambiguous_type(start)
        entries: dict[str | int, Entry] = {}
        read = self._read_mapping if type(start) is MappingStartEvent else self._read_list
        value = read(depth, entries)
        if self.with_positions:
            self.node = Node(value, self._mark(start), None, entries)
        return value

    def _read_list(self, depth: int, entries: dict[str | int, Entry]) -> Any:
        items: list[Any] = []
        while type(event := self.next_event()) is not SequenceEndEvent:
            items.append(self._read_value(event, depth))
            if self.with_positions:
                entries[len(entries)] = Entry(self._mark(event), self.node)
        return items

    def _read_mapping(self, depth: int, entries: dict[str | int, Entry]) -> Any:
        merged: dict[str, Any] = {}
        fields: dict[str, Any] = {}
        key_events: dict[str, Any] = {}
        while type(event := self.next_event()) is not MappingEndEvent:
            if type(event) is ScalarEvent and event.value == "<<" and _is_merge_key(event):
                supplied = self._read_merged(event, depth)
                for key in [key for key in supplied if key in key_events]:
                    message = "kubectl lets the `<<` below override this key; move the `<<` above the key"
                    self.ambiguities.append(YamlError(message, self._mark(key_events.pop(key))))
                    del fields[key]
                merged |= supplied
                if self.with_positions:
                    entries |= merged_entries(self.node)
                continue
            key = self._read_value(event, depth)
            if type(key) is not str:
                key = self._key_text(key, event)
            if key in key_events:
                self.duplicate_keys.append(
                    DuplicateKeyError(key, self._mark(key_events[key]), self._mark(event))
                )
            key_events[key] = event
            fields[key] = self._read_value(self.next_event(), depth)
            if self.with_positions:
                entries[key] = Entry(self._mark(event), self.node)
        return merged | fields if merged else fields

    def _read_merged(self, key_event: Any, depth: int) -> dict[str, Any]:
        """Return the fields that a merge key supplies. In a list of mappings, the first one wins."""
        value = self._read_value(self.next_event(), depth)
        sources = value if isinstance(value, list) else [value]
        if not all(isinstance(source, dict) for source in sources):
            raise YamlError(_NOT_MERGEABLE, self._mark(key_event))
        return {key: each for source in reversed(sources) for key, each in source.items()}

    def _key_text(self, value: Any, event: Any) -> str:
        """Return the string that a key of another type becomes."""
        if type(event) is AliasEvent and (anchor := self._anchors[str(event.anchor)]):
            event = anchor.event
        raw = _raw_text(event) or ""
        try:
            key = key_text(value, raw)
        except ValueError as error:
            raise YamlError(str(error), self._mark(event)) from None
        if "." in raw and key != raw:
            self.ambiguities.append(
                YamlError("kubectl rewrites this key as a number; quote it", self._mark(event))
            )
        return key

    def _note_ambiguous_type(self, event: Any) -> None:
        if event.tag is None:
            message = (
                "YAML parsers disagree on the type of this word; quote it if it is text, and otherwise write "
                "true, false or a number in plain decimal digits"
            )
        else:
            message = "kubectl drops the unknown tag that starts here; remove it, or quote the value"
        self.ambiguities.append(YamlError(message, self._mark(event)))

    def _mark(self, event: Any) -> Mark:
        return Mark(self.lines_before + event.start_mark.line + 1, event.start_mark.column + 1)


def _raw_text(event: Any) -> str | None:
    is_plain = type(event) is ScalarEvent and event.tag is None and not event.style
    return event.value if is_plain else None


def _is_merge_key(event: Any) -> bool:
    return bool(event.implicit[0] or event.tag == f"{TAG}merge")


def merged_entries(node: Node, mark: Mark | None = None) -> dict[str | int, Entry]:
    """Return the entries that a merge key supplies. In a list of mappings, the first one wins."""
    sources = [entry.node for entry in node.entries.values()] if isinstance(node.value, list) else [node]
    entries: dict[str | int, Entry] = {}
    for source in sources:
        if not isinstance(source.value, dict):
            raise YamlError(_NOT_MERGEABLE, mark or source.mark)
        entries = {**source.entries, **entries}
    return entries

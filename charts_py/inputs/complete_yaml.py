"""Read any YAML document as kubectl does, with the position of every key and value."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

import yaml

from charts_py.contract.manifest import MAX_DEPTH
from charts_py.inputs.positions import Entry, Mark, Node
from charts_py.inputs.simple_yaml import NextEvent
from charts_py.inputs.yaml_errors import DuplicateKeyError, YamlError
from charts_py.inputs.yaml_scalars import TAG, key_text, plain_scalar, tagged_scalar

_BYTES_PER_VALUE: Final = 4
"""What a value adds to an expanded document besides its text, so that empty values count too."""
_NO_ENTRIES: Final[dict[str | int, Entry]] = {}
_TOO_DEEP: Final = f"nested deeper than {MAX_DEPTH} levels"


class _Anchor(NamedTuple):
    node: Node
    size: int
    """The bytes that an alias adds to the document."""
    height: int


@dataclass(kw_only=True)
class CompleteReader:
    """Reads one document. The values of an anchor and of its aliases are the same object."""

    next_event: NextEvent
    lines_before: int
    """The number of lines in the file above the text."""
    max_alias_bytes: int
    alias_bytes: int = 0
    duplicate_keys: list[DuplicateKeyError] = field(default_factory=list)
    ambiguities: list[YamlError] = field(default_factory=list)
    _anchors: dict[str, _Anchor | None] = field(default_factory=dict)
    """The anchor of a collection is None until the collection ends."""
    _size: int = 0
    _deepest: int = 0

    def read(self) -> Node:
        """Return the root of the document.

        Raises:
            YamlError, yaml.YAMLError: The document is invalid, or exceeds a limit.
        """
        self.next_event()  # the start of the stream
        if isinstance(end := self.next_event(), yaml.StreamEndEvent):
            return Node(None, self._mark(end), None, _NO_ENTRIES)
        root = self._read_node(self.next_event(), 0)
        self.next_event()  # the end of the document
        if not isinstance(end := self.next_event(), yaml.StreamEndEvent):
            raise YamlError("expected a line with only `---` before the next document", self._mark(end))
        return root

    def _read_node(self, event: Any, depth: int) -> Node:
        if isinstance(event, yaml.AliasEvent):
            return self._read_alias(event, depth)
        size_before, deepest_before = self._size, self._deepest
        self._size += _BYTES_PER_VALUE
        self._deepest = depth
        if event.anchor is not None:
            self._anchors[event.anchor] = None
        if isinstance(event, yaml.ScalarEvent):
            node = self._read_scalar(event)
        else:
            node = self._read_collection(event, depth + 1)
        if event.anchor is not None and self._anchors[event.anchor] is None:
            self._anchors[event.anchor] = _Anchor(node, self._size - size_before, self._deepest - depth)
        self._deepest = max(self._deepest, deepest_before)
        return node

    def _read_alias(self, event: Any, depth: int) -> Node:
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
        return anchor.node

    def _read_scalar(self, event: Any) -> Node:
        text, mark = event.value, self._mark(event)
        end = Mark(self.lines_before + event.end_mark.line + 1, event.end_mark.column + 1)
        self._size += len(text)
        if event.tag is None and event.style:
            return Node(text, mark, None, _NO_ENTRIES, is_literal_block=event.style == "|", end=end)
        try:
            value, is_ambiguous = plain_scalar(text) if event.tag is None else tagged_scalar(event.tag, text)
        except ValueError as error:
            raise YamlError(str(error), mark) from None
        if is_ambiguous and event.tag is not None:
            self._note_unknown_tag(mark)
        elif is_ambiguous:
            message = (
                "YAML parsers disagree on the type of this word; quote it if it is text, and otherwise write "
                "true, false or a number in plain decimal digits"
            )
            self.ambiguities.append(YamlError(message, mark))
        return Node(value, mark, None if event.tag else text, _NO_ENTRIES, end=end)

    def _read_collection(self, start: Any, depth: int) -> Node:
        mark = self._mark(start)
        if depth > MAX_DEPTH:
            raise YamlError(_TOO_DEEP, mark)
        self._deepest = depth
        if start.tag not in (None, f"{TAG}map", f"{TAG}seq"):
            self._note_unknown_tag(mark)
        if isinstance(start, yaml.MappingStartEvent):
            entries = self._read_entries(depth)
            return Node({key: entry.node.value for key, entry in entries.items()}, mark, None, entries)
        entries = {}
        while not isinstance(event := self.next_event(), yaml.SequenceEndEvent):
            entries[len(entries)] = Entry(self._mark(event), self._read_node(event, depth))
        return Node([entry.node.value for entry in entries.values()], mark, None, entries)

    def _read_entries(self, depth: int) -> dict[str | int, Entry]:
        merged: dict[str | int, Entry] = {}
        written: dict[str | int, Entry] = {}
        while not isinstance(event := self.next_event(), yaml.MappingEndEvent):
            mark = self._mark(event)
            if _is_merge_key(event):
                supplied = merged_entries(self._read_node(self.next_event(), depth), mark)
                for key in [key for key in supplied if key in written]:
                    message = "kubectl lets the `<<` below override this key; move the `<<` above the key"
                    self.ambiguities.append(YamlError(message, written.pop(key).mark))
                merged |= supplied
                continue
            key = self._read_key(event, depth)
            if key in written:
                self.duplicate_keys.append(DuplicateKeyError(key, written[key].mark, mark))
            written[key] = Entry(mark, self._read_node(self.next_event(), depth))
        return merged | written

    def _read_key(self, event: Any, depth: int) -> str:
        node = self._read_node(event, depth)
        try:
            key = key_text(node.value, node.raw or "")
        except ValueError as error:
            raise YamlError(str(error), node.mark) from None
        if not isinstance(node.value, str) and "." in (node.raw or "") and key != node.raw:
            self.ambiguities.append(YamlError("kubectl rewrites this key as a number; quote it", node.mark))
        return key

    def _note_unknown_tag(self, mark: Mark) -> None:
        message = "kubectl drops the unknown tag that starts here; remove it, or quote the value"
        self.ambiguities.append(YamlError(message, mark))

    def _mark(self, event: Any) -> Mark:
        return Mark(self.lines_before + event.start_mark.line + 1, event.start_mark.column + 1)


def _is_merge_key(event: Any) -> bool:
    is_candidate = isinstance(event, yaml.ScalarEvent) and event.value == "<<"
    return is_candidate and (event.implicit[0] or event.tag == f"{TAG}merge")


def merged_entries(node: Node, mark: Mark | None = None) -> dict[str | int, Entry]:
    """Return the entries that a merge key supplies. In a list of mappings, the first one wins."""
    sources = [entry.node for entry in node.entries.values()] if isinstance(node.value, list) else [node]
    entries: dict[str | int, Entry] = {}
    for source in sources:
        if not isinstance(source.value, dict):
            message = "`<<` takes a mapping or a list of mappings, as in `<<: *shared`"
            raise YamlError(message, mark or source.mark)
        entries = {**source.entries, **entries}
    return entries

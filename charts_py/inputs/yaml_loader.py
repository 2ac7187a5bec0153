"""The loader of manifests, Helm values and kustomizations. It reads YAML and JSON as kubectl does. No I/O.

Like kubectl, it splits a file into documents before it parses them, so a mistake spoils only one document.

Neither PyYAML's loader nor ruamel.yaml has kubectl's dialect, in which `n` is false and `017` is 15.
"""

from __future__ import annotations

import contextlib
import json
import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import lru_cache
from itertools import islice
from typing import Any, Final

import yaml

from charts_py.contract.manifest import MAX_DEPTH
from charts_py.contract.text_encoding import encoding_of
from charts_py.inputs.positions import Mark, Node
from charts_py.inputs.text import MAX_FILE_BYTES, decode_text
from charts_py.inputs.yaml_document import DocumentReader, NextEvent
from charts_py.inputs.yaml_errors import DuplicateKeyError, YamlError, explain_syntax_error

__all__ = ["MAX_FILE_BYTES", "Document", "list_items", "load_documents", "load_manifests", "load_value"]

MAX_DOCUMENTS: Final = 50_000
MAX_EVENTS: Final = 2_000_000
"""The limit on the keys, values and collection ends in a file. Ordinary YAML reaches the size limit first."""
MAX_ALIAS_FACTOR: Final = 100
"""Aliases may add this many times the size of a file, up to `MAX_ALIAS_BYTES`."""
MAX_ALIAS_BYTES: Final = 4 * 1024 * 1024

_ENCODINGS: Final = ("utf-8", "utf-8-sig", "utf-16")
"""Those that kubectl and Argo CD read."""
_SEPARATOR: Final = re.compile(r"\n---[ \t]*(?:#.*)?(?=\n|\Z)|\n(?=---)")
"""Matches a separator line, or stops before a line that continues after its `---`, which kubectl refuses."""
_WHITESPACE: Final = re.compile(r"\s*")
_SURROGATE_PAIR: Final = re.compile(r"\\\\|(\\u[dD][89abAB][0-9a-fA-F]{2}\\u[dD][c-fC-F][0-9a-fA-F]{2})")
"""Also matches an escaped backslash, so that the text after it is not taken for an escape."""


@dataclass(frozen=True, kw_only=True)
class Document:
    """One document of a file, or one item of a `List`."""

    line: int
    """The line on which the content of the document starts."""
    value: Any = None
    error: YamlError | None = None
    """Why the document could not be read."""
    duplicate_keys: tuple[DuplicateKeyError, ...] = ()
    """The last value of such a key counts."""
    ambiguities: tuple[YamlError, ...] = ()
    """The places that kubectl and PyYAML read differently."""
    text: str = ""
    lines_before: int = 0
    """The number of lines in the file above `text`."""
    item: int | None = None
    """The position among the items of a `List`."""

    def positions(self) -> Node:
        """Return the value of a readable document with its positions. This parses the text again."""
        root = _positions(self.text, self.lines_before)
        return root if self.item is None else root.entries["items"].node.entries[self.item].node

    def locate(self, field: str) -> Mark:
        """Return the position of a field such as `spec.ports[0].name`, or of its closest ancestor."""
        node = self.positions()
        mark = node.mark
        while matching := [(step, key) for key in node.entries for step in _steps(key, field)]:
            # Keys can contain dots, so the longest match is the right one.
            step, key = max(matching, key=lambda match: len(match[0]))
            mark, node = node.entries[key]
            field = field.removeprefix(step).removeprefix(".")
        return mark


def load_documents(content: bytes | str) -> list[Document]:
    """Return the documents of a file, except for empty ones. An invalid file raises no exception."""
    try:
        if len(content) > MAX_FILE_BYTES:
            raise ValueError(f"the file is larger than {MAX_FILE_BYTES >> 20} MiB; split it")
        text = content if isinstance(content, str) else _decode(content)
        texts = list(islice(_split(text), MAX_DOCUMENTS + 1))
        if len(texts) > MAX_DOCUMENTS:
            raise ValueError(f"the file has more than {MAX_DOCUMENTS:,} documents; split it")
        reader = _FileReader(min(MAX_ALIAS_FACTOR * len(text), MAX_ALIAS_BYTES))
        documents = [reader.read(each, lines_before) for lines_before, each in texts]
    except (ValueError, _TooManyValuesError) as error:
        return [Document(line=1, error=YamlError(str(error)))]
    return [document for document in documents if document.value is not None or document.error]


def load_manifests(content: bytes | str) -> list[Document]:
    """Return the documents of a file. A `List`, or a typed list such as `RoleList`, yields its items."""
    return [item for document in load_documents(content) for item in list_items(document)]


def load_value(content: bytes | str) -> Any:
    """Return the first document, or None if there is none.

    Raises:
        YamlError: A document is invalid.
    """
    documents = load_documents(content)
    for document in documents:
        if document.error is not None:
            raise document.error
    return documents[0].value if documents else None


def list_items(document: Document) -> list[Document]:
    """Return the items of a `List`, or any other document itself. The first item keeps the list's remarks."""
    value = document.value
    if not isinstance(value, dict) or not str(value.get("kind")).endswith("List"):
        return [document]
    if not isinstance(value.get("items"), list):
        return [] if value["kind"] == "List" and not value.get("items") else [document]
    items: list[Document] = []
    for index, item in enumerate(value["items"]):
        if item is not None:
            items.append(replace(document, value=item, item=index))
            document = replace(document, duplicate_keys=(), ambiguities=())
    return items


class _TooManyValuesError(Exception):
    """Unlike a YamlError, this ends the reading of the whole file."""


@dataclass
class _FileReader:
    """Applies the limits that the documents of a file share."""

    alias_bytes_left: int
    events_left: int = MAX_EVENTS

    def read(self, text: str, lines_before: int) -> Document:
        if text.endswith("\n"):
            return self._read_lines(text, lines_before)
        # kubectl ends the last line, which adds a line break to a block scalar there.
        spare_reader = replace(self)
        document = self._read_lines(f"{text}\n", lines_before)
        may_have_block = document.error is None and ("|" in text or ">" in text)
        if not may_have_block or spare_reader._read_lines(text, lines_before).value == document.value:
            return document
        message = (
            "kubectl adds a line break to this text; end the file with one, or write `|-` above the text"
        )
        note = YamlError(message, Mark(lines_before + text.count("\n") + 1, 1))
        return replace(document, ambiguities=(*document.ambiguities, note))

    def _read_lines(self, text: str, lines_before: int) -> Document:
        if text.startswith("---"):
            mark = Mark(lines_before + 1, 4)
            error = YamlError("kubectl allows only a comment after `---`; start a new line", mark)
        else:
            try:
                return self._read_document(text, lines_before)
            except (YamlError, yaml.YAMLError, UnicodeError) as cause:
                error = _explain(cause, text, lines_before)
        return Document(line=lines_before + 1, error=error, text=text, lines_before=lines_before)

    def _read_document(self, text: str, lines_before: int) -> Document:
        reader = DocumentReader(
            next_event=self._events(text), lines_before=lines_before, max_alias_bytes=self.alias_bytes_left
        )
        try:
            line, value = reader.read()
        finally:
            self.alias_bytes_left -= reader.alias_bytes
        return Document(
            line=line,
            # The copy keeps a change to one alias from reaching the others.
            value=json.loads(json.dumps(value)) if reader.alias_bytes else value,
            duplicate_keys=tuple(reader.duplicate_keys),
            ambiguities=tuple(reader.ambiguities),
            text=text,
            lines_before=lines_before,
        )

    def _events(self, text: str) -> NextEvent:
        get_event = yaml.CSafeLoader(text).get_event

        def next_event() -> Any:
            self.events_left -= 1
            if self.events_left < 0:
                raise _TooManyValuesError(f"the file has more than {MAX_EVENTS:,} keys and values; split it")
            return get_event()

        return next_event


def _decode(content: bytes) -> str:
    if encoding_of(content) not in _ENCODINGS:
        raise ValueError(
            "kubectl and Argo CD read only UTF-8, and UTF-16 with a byte-order mark; save the file as UTF-8"
        )
    return decode_text(content)


def _split(text: str) -> Iterator[tuple[int, str]]:
    """Yield the text of each document, with the number of lines above it."""
    start = lines_before = 0
    for start, end in _json_spans(text):
        yield lines_before, _without_surrogate_pairs(text[start:end]) + "\n"
        lines_before += text.count("\n", start, end)
        start = end
    # The extra line break lets the pattern match on the first line.
    rest = f"\n{text[start:]}"
    start = 1
    for separator in _SEPARATOR.finditer(rest):
        yield lines_before, rest[start : separator.start() + 1]
        end = separator.end() if separator[0] == "\n" else separator.end() + 1
        lines_before += rest.count("\n", start, end)
        start = end
    yield lines_before, rest[start:]


def _json_spans(text: str) -> Iterator[tuple[int, int]]:
    """Yield the start and end of the JSON values at the start of a file, which need no separator."""
    start = 0
    # Discarding the content keeps the memory use low.
    decoder = json.JSONDecoder(object_pairs_hook=lambda _: None, parse_int=len)
    with contextlib.suppress(ValueError, RecursionError):
        while (space := _WHITESPACE.match(text, start)) and text.startswith("{", space.end()):
            _, end = decoder.raw_decode(text, space.end())
            yield start, end
            start = end


def _without_surrogate_pairs(text: str) -> str:
    """Replace the escapes that JSON uses for emoji, which the YAML parser rejects."""
    return _SURROGATE_PAIR.sub(lambda match: json.loads(f'"{match[1]}"') if match[1] else match[0], text)


def _explain(error: Exception, text: str, lines_before: int) -> YamlError:
    if isinstance(error, YamlError):
        return YamlError(error.message, error.mark)  # without the traceback, which holds the parsed values
    if not isinstance(error, yaml.MarkedYAMLError):
        return YamlError("the document contains a control character; remove it", Mark(lines_before + 1, 1))
    explained = explain_syntax_error(error, text.removesuffix("\n").split("\n"), MAX_DEPTH)
    line, column, _ = explained.mark or Mark(1, 1)
    return YamlError(explained.message, Mark(lines_before + line, column))


@lru_cache(maxsize=64)
def _positions(text: str, lines_before: int) -> Node:
    events = yaml.CSafeLoader(text).get_event
    reader = DocumentReader(
        next_event=events, lines_before=lines_before, max_alias_bytes=MAX_ALIAS_BYTES, with_positions=True
    )
    reader.read()
    return reader.node


def _steps(key: str | int, field: str) -> Iterator[str]:
    """Yield each way of writing a key or index with which the field starts."""
    for step in (f"[{key}]",) if isinstance(key, int) else (key, f'["{key}"]'):
        if step and field.startswith(step) and field[len(step) : len(step) + 1] in ("", ".", "["):
            yield step

"""Set and remove values in the text of a fleet file without reformatting it.

Comments, quotes, key order, line endings and a byte-order mark are preserved. The result is parsed again and
compared with the expected data, so a YAML layout that this module does not support causes an error instead of
a damaged file.

ruamel.yaml is not used, because it reformats users' files.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from charts_py.contract.merge_patch import merge_patch, with_value
from charts_py.contract.text_encoding import decode, encode_like
from charts_py.fleet.problem import FleetError, file_problem, format_path
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.inputs.positions import KeyPath, Mark, Node

_LINE = re.compile(r"([^\r\n]*)(\r\n|\r|\n|\Z)")
_ANCHOR = re.compile(r"&\S+\s+")
"""Matches a YAML anchor in front of a value."""
_WORD = re.compile(r"[^\s,}]+")
_FLOW_START = re.compile(rf"(?:{_ANCHOR.pattern})?\{{")
_COMMENT_LINE = re.compile(r"(?:\r\n|\r|\n) *#[^\r\n]*")
_LAST_LINE_BREAK = re.compile(r"(?:\r\n|\r|\n) *\Z")
_REST_OF_LINE = re.compile(r"\A[^\r\n]*")
_LEADING_COMMA = re.compile(r"\s*, ?")
_TRAILING_COMMA = re.compile(r",\s*\Z")


@dataclass(frozen=True, kw_only=True)
class _Edit:
    """Replaces `removed` characters at a position with `text`."""

    line: int
    column: int
    """Both `line` and `column` start at 1."""
    text: str
    removed: int = 0


def set_values(data: bytes, file: str, values: Mapping[KeyPath, str]) -> bytes:
    """Return the file's bytes with each path in `values` set. Missing mappings are created.

    Args:
        data: The content of a valid fleet file.
        file: The file's name, for error messages.
        values: The new value for each path. Each value is a single word, such as an image tag.

    Raises:
        FleetError: The file must be edited manually.
    """
    root = _read_root(data, file)
    text = decode(data)
    lines = [list(line_parts) for line_parts in _LINE.findall(text)]
    newline = lines[0][1] or "\n"
    edits = [
        _replacement(entry.node, text, lines) for path, text in values.items() if (entry := root.find(path))
    ]
    new = {path: value for path, value in values.items() if not root.find(path)}
    edits += _insertions(root, new, lines)
    # Values that share a scalar through an alias produce the same edit, which is applied once.
    for edit in sorted(dict.fromkeys(edits), key=lambda edit: (edit.line, edit.column), reverse=True):
        line = lines[edit.line - 1]
        start = edit.column - 1
        line[0] = line[0][:start] + edit.text.replace("\n", newline) + line[0][start + edit.removed :]
    edited = encode_like("".join(itertools.chain.from_iterable(lines)), data)
    _verify_edit(edited, file, root, values)
    return edited


def remove_value(data: bytes, file: str, path: KeyPath) -> bytes:
    """Return the file's bytes without the word at `path`, and without the mappings that this empties.

    Raises:
        FleetError: The file must be edited manually.
    """
    root = _read_root(data, file)
    if not root.find(path):
        return data
    removed = path
    while (parent := root.find(removed[:-1])) and len(parent.node.entries) == 1:
        removed = removed[:-1]

    edited = encode_like(_without_entry(decode(data), root, removed), data)
    expected = merge_patch(root.value, with_value({}, removed, None))
    _require_content(edited, file, expected, f"remove this value manually: {format_path(path)}")
    return edited


def _read_root(data: bytes, file: str) -> Node:
    document = read_yaml(data, file)
    if document.root is None or document.problems:
        raise FleetError(document.problems)
    return document.root


def _without_entry(text: str, root: Node, path: KeyPath) -> str:
    """Cut out an entry whose value is one word, which can be nested in mappings with one key each."""
    entry = root.find(path)
    assert entry is not None
    start, end = _offset(text, entry.mark), _end_of(text, entry.node)
    before, after = text[:start], text[end:]

    if not _FLOW_START.match(text, _offset(text, root.mark_of(path[:-1]))):
        comments = "".join(_COMMENT_LINE.findall(text[start:end]))
        return _LAST_LINE_BREAK.sub("", before) + comments + _REST_OF_LINE.sub("", after)
    if comma := _LEADING_COMMA.match(after):
        return before + after[comma.end() :]
    return _TRAILING_COMMA.sub("", before) + after


def _end_of(text: str, node: Node) -> int:
    """Return the offset after a word, or after a mapping whose only value ends with one."""
    start = _offset(text, node.mark)
    if not node.entries:
        word = _WORD.match(text, start)
        return word.end() if word else start
    (entry,) = node.entries.values()
    end = _end_of(text, entry.node)
    return text.find("}", end) + 1 if _FLOW_START.match(text, start) else end


def _offset(text: str, mark: Mark) -> int:
    lines = list(_LINE.finditer(text))
    return lines[mark.line - 1].start() + mark.column - 1


def _start_of(node: Node, lines: list[list[str]]) -> tuple[Mark, str]:
    """Return the position of a value after its anchor, and the rest of that line."""
    line, column, _ = node.mark
    rest = lines[line - 1][0][column - 1 :]
    anchor = _ANCHOR.match(rest)
    return (Mark(line, column + anchor.end()), rest[anchor.end() :]) if anchor else (node.mark, rest)


def _replacement(node: Node, value: str, lines: list[list[str]]) -> _Edit:
    """Return the edit that replaces an existing value and keeps its quotes."""
    mark, rest = _start_of(node, lines)
    if rest[:1] in ("'", '"'):
        return _Edit(line=mark.line, column=mark.column + 1, text=value, removed=rest.find(rest[0], 1) - 1)
    return _Edit(line=mark.line, column=mark.column, text=format_scalar(value), removed=len(node.raw or ""))


def _insertions(root: Node, new: Mapping[KeyPath, str], lines: list[list[str]]) -> Iterable[_Edit]:
    """Yield one edit for each mapping that gains keys, so that the keys appear in the order of `new`."""
    groups: dict[KeyPath, dict[KeyPath, str]] = {}
    for path, value in new.items():
        depth = len(path) - 1
        while depth and not root.find(path[:depth]):
            depth -= 1
        groups.setdefault(path[:depth], {})[path[depth:]] = value
    for parent, added in groups.items():
        yield _insertion(root, parent, _nest_paths(added), lines)


def _insertion(root: Node, parent: KeyPath, added: dict[str, Any], lines: list[list[str]]) -> _Edit:
    entry = root.find(parent)
    node = entry.node if entry else root
    mark, rest = _start_of(node, lines)
    if entry and len(added) > 1 and _is_empty_block_value(root, parent, lines):
        # Give each key its own line, so that later changes to two of them do not conflict.
        block = "".join(f"\n{' ' * (entry.mark.column + 1)}{line}" for line in _block_style(added))
        comment = rest.removeprefix("{}")
        return _Edit(line=mark.line, column=mark.column - 1, text=comment + block, removed=len(rest) + 1)
    if rest.startswith("{"):
        separator = ", " if node.entries else ""
        return _Edit(line=mark.line, column=mark.column + 1, text=_flow_style(added)[1:-1] + separator)
    first = next(iter(node.entries.values()), None)
    column = first.mark.column if first else entry.mark.column + 2 if entry else 1
    if entry and first and entry.mark.line == first.mark.line < first.node.mark.line:
        # A list item has no key of its own, and the line below its first key belongs to that key's value.
        text = "".join(f"{line}\n{' ' * (column - 1)}" for line in _block_style(added))
        return _Edit(line=first.mark.line, column=column, text=text)
    # Insert directly below the mapping's key, or below `version` or `environment` at the top level, so that
    # each comment stays above the key that it describes. An override file has neither, and grows at its end.
    if entry:
        above = entry.mark.line
    else:
        heading = root.entries.get("version") or root.entries.get("environment")
        above = (heading or [*root.entries.values()][-1]).node.mark.line
    text = "".join(f"\n{' ' * (column - 1)}{line}" for line in _block_style(added))
    return _Edit(line=above, column=len(lines[above - 1][0]) + 1, text=text)


def _is_empty_block_value(root: Node, path: KeyPath, lines: list[list[str]]) -> bool:
    """Return whether the value at `path` is `{}`, inside a nested mapping in block style."""
    entry, parent = root.find(path), root.find(path[:-1])
    if entry is None or parent is None:
        return False
    is_in_flow = _start_of(parent.node, lines)[1].startswith("{")
    return not is_in_flow and _start_of(entry.node, lines)[1].startswith("{}")


def _nest_paths(values: Mapping[KeyPath, str]) -> dict[str, Any]:
    nested: dict[str, Any] = {}
    for path, value in values.items():
        mapping = nested
        for key in path[:-1]:
            mapping = mapping.setdefault(str(key), {})
        mapping[str(path[-1])] = value
    return nested


def _flow_style(value: Any) -> str:
    if isinstance(value, dict):
        return (
            "{" + ", ".join(f"{format_scalar(key)}: {_flow_style(each)}" for key, each in value.items()) + "}"
        )
    return format_scalar(value)


def format_scalar(value: str) -> str:
    """Return `value`, quoted if YAML would not read it as a string, as with the tag 1.10."""
    document = read_yaml(f"key: {value}".encode(), "")
    is_string = not document.problems and document.mapping == {"key": value}
    return value if is_string else f'"{value}"'


def _block_style(value: dict[str, Any]) -> Iterable[str]:
    for key, child in value.items():
        if isinstance(child, dict):
            yield f"{format_scalar(key)}:"
            yield from (f"  {line}" for line in _block_style(child))
        else:
            yield f"{format_scalar(key)}: {format_scalar(child)}"


def _verify_edit(data: bytes, file: str, before: Node, values: Mapping[KeyPath, str]) -> None:
    """Raise FleetError unless the edited file equals the original data with `values` applied."""
    expected = before.value
    for path, value in values.items():
        expected = with_value(expected, path, value)
    assignments = ", ".join(f"{format_path(path)}: {value}" for path, value in values.items())
    _require_content(data, file, expected, f"set these values manually: {assignments}")


def _require_content(data: bytes, file: str, expected: Any, remedy: str) -> None:
    after = read_yaml(data, file)
    if after.problems or after.mapping != expected:
        message = f"cannot edit this file automatically because of its YAML layout; {remedy}"
        raise FleetError([file_problem(file, message)])

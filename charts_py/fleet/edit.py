"""Changes values in the text of a fleet file, and leaves every other character as its owner wrote it.

Comments, quotes, order, line ends and a byte-order mark stay. What comes out is read again and compared: a
spelling that this module doesn't foresee is refused, never damaged.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final

from charts_py.fleet.positions import KeyPath, Mark, Node
from charts_py.fleet.problem import FleetError, Problem, format_path
from charts_py.fleet.yaml_reader import detect_encoding, read_yaml

_BOM: Final = "\ufeff"
_LINE = re.compile(r"([^\r\n]*)(\r\n|\r|\n|\Z)")
_ANCHOR = re.compile(r"&\S+\s+")
"""An anchor in front of a value."""


@dataclass(frozen=True, kw_only=True)
class _Edit:
    """`removed` characters at a place give way to `text`."""

    line: int
    column: int
    """Both from 1."""
    text: str
    removed: int = 0


def set_values(data: bytes, file: str, values: Mapping[KeyPath, str]) -> bytes:
    """The bytes of a file in which each path of `values` has its value; mappings that lack are written.

    data: a fleet file without mistakes; `file` is its name in errors. Values are single words, such as tags.
    FleetError for a file that must be edited by hand.
    """
    document = read_yaml(data, file)
    if document.root is None or document.problems:
        raise FleetError(document.problems)
    encoding = detect_encoding(data)
    text = data.decode(encoding)
    lines = [list(line_parts) for line_parts in _LINE.findall(text.removeprefix(_BOM))]
    newline = lines[0][1] or "\n"
    root = document.root
    edits = [_replacement(root, path, value, lines) for path, value in values.items() if root.find(path)]
    new = {path: value for path, value in values.items() if not root.find(path)}
    edits += _insertions(root, new, lines)
    # Values that share a word by an alias have the same edit.
    for edit in sorted(dict.fromkeys(edits), key=lambda edit: (edit.line, edit.column), reverse=True):
        line = lines[edit.line - 1]
        start = edit.column - 1
        line[0] = line[0][:start] + edit.text.replace("\n", newline) + line[0][start + edit.removed :]
    edited = (_BOM if text.startswith(_BOM) else "") + "".join(itertools.chain.from_iterable(lines))
    _verify_edit(edited.encode(encoding), file, root, values)
    return edited.encode(encoding)


def _replacement(root: Node, path: KeyPath, value: str, lines: list[list[str]]) -> _Edit:
    """The edit that gives a value that is there another word, in the quotes that it has."""
    entry = root.find(path)
    assert entry is not None
    mark = entry.node.mark
    rest = lines[mark.line - 1][0][mark.column - 1 :]
    if anchor := _ANCHOR.match(rest):
        mark, rest = Mark(mark.line, mark.column + anchor.end()), rest[anchor.end() :]
    if rest[:1] in ("'", '"'):
        return _Edit(line=mark.line, column=mark.column + 1, text=value, removed=rest.find(rest[0], 1) - 1)
    return _Edit(
        line=mark.line, column=mark.column, text=_format_scalar(value), removed=len(entry.node.raw or "")
    )


def _insertions(root: Node, new: Mapping[KeyPath, str], lines: list[list[str]]) -> Iterable[_Edit]:
    """One edit for each mapping that gets keys, so that they stand in the order of `new`."""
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
    mark = node.mark
    rest = lines[mark.line - 1][0][mark.column - 1 :]
    if anchor := _ANCHOR.match(rest):
        mark, rest = Mark(mark.line, mark.column + anchor.end()), rest[anchor.end() :]
    if rest.startswith("{"):
        separator = ", " if node.entries else ""
        return _Edit(line=mark.line, column=mark.column + 1, text=_flow_style(added)[1:-1] + separator)
    first = next(iter(node.entries.values()), None)
    column = first.mark.column if first else entry.mark.column + 2 if entry else 1
    # Below the mapping's key, or the version at the top: a comment stays above what it is about.
    above = entry.mark.line if entry else root.entries["version"].node.mark.line
    text = "".join(f"\n{' ' * (column - 1)}{line}" for line in _block_style(added))
    return _Edit(line=above, column=len(lines[above - 1][0]) + 1, text=text)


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
        return "{" + ", ".join(f"{key}: {_flow_style(each)}" for key, each in value.items()) + "}"
    return _format_scalar(value)


def _format_scalar(value: str) -> str:
    """`word`, in quotes if YAML would read it as something other than text, such as the tag 1.10."""
    document = read_yaml(f"key: {value}".encode(), "")
    is_string = document.root is not None and not document.problems and document.root.value == {"key": value}
    return value if is_string else f'"{value}"'


def _block_style(value: dict[str, Any]) -> Iterable[str]:
    for key, child in value.items():
        if isinstance(child, dict):
            yield f"{key}:"
            yield from (f"  {line}" for line in _block_style(child))
        else:
            yield f"{key}: {_format_scalar(child)}"


def _verify_edit(data: bytes, file: str, before: Node, values: Mapping[KeyPath, str]) -> None:
    """FleetError if the edited file says anything but what it said before and `values`."""
    expected = dict(before.value)
    for path, value in values.items():
        mapping = expected
        for key in path[:-1]:
            # A key without a value is an empty mapping, too. A copy: an alias has the same mapping elsewhere.
            child = dict(mapping.get(key) or {})
            mapping[key] = child
            mapping = child
        mapping[path[-1]] = value
    after = read_yaml(data, file)
    if after.root is None or after.problems or after.root.value != expected:
        assignments = ", ".join(f"{format_path(path)}: {value}" for path, value in values.items())
        message = (
            "cannot edit this file automatically because of its YAML layout; set these values manually: "
            f"{assignments}"
        )
        raise FleetError([Problem(file=file, message=message)])

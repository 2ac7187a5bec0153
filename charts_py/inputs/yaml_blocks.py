"""Parse a generated file block by block, so that equal blocks of YAML are parsed and stored once.

Two versions of an object, and its copies in other regions, have most of their text in common. They then share
the parsed values, which later steps recognize by their identity. Callers must not modify the results.
"""

from __future__ import annotations

import re
from functools import cache
from itertools import pairwise
from typing import Any, Final

import yaml

from charts_py.contract.manifest import MAX_DEPTH
from charts_py.inputs.simple_yaml import NotSimpleError, read_simple

_Collection = dict[str, Any] | list[Any] | None
"""A parsed block, or None if its text cannot be parsed alone."""

_HEADER: Final = re.compile(r"(?:#[ -~]*\n)*")
_KEY: Final = r"[A-Za-z][\w./-]*:"
_FIRST_ENTRY: Final = re.compile(rf"( *)(?:(- )|{_KEY}[ \n])")
_KEY_ABOVE_BLOCK: Final = re.compile(rf" *{_KEY}\n")
_MIN_SPLIT_LENGTH: Final = 200
"""A shorter block is parsed at once, because each call of the parser has a fixed cost."""
_MAX_LENGTH: Final = 1024 * 1024
"""A longer document is parsed as a whole, so that the loader counts its values."""


def parse_by_block(text: str) -> tuple[int, dict[str, Any]] | None:
    """Return the first line and the value of a document, or None if it must be parsed as a whole."""
    if len(text) > _MAX_LENGTH or "\n..." in text:
        return None
    header = _HEADER.match(text)
    start = header.end() if header else 0
    value = _parse_entries(text[start:], 0)
    return (text.count("\n", 0, start) + 1, value) if isinstance(value, dict) else None


def _parse_entries(block: str, depth: int) -> _Collection:
    """Parse a mapping or list in parts, split before each line that looks like one of its entries.

    If such a line is inside a quoted string or brackets, the part before it is invalid YAML.
    """
    first = _FIRST_ENTRY.match(block)
    if first is None or depth >= MAX_DEPTH:
        return None
    indent, is_list = first[1], first[2] is not None
    starts = [match.end() for match in _before_entry(indent, is_list=is_list).finditer(block)]
    items: list[Any] = []
    fields: dict[str, Any] = {}
    for start, end in pairwise((0, *starts, len(block))):
        part = _parse_entry(block[start:end], depth)
        if is_list and isinstance(part, list):
            items += part
        elif not is_list and isinstance(part, dict) and fields.keys().isdisjoint(part):
            fields |= part
        else:
            return None
    return items if is_list else fields


@cache
def _before_entry(indent: str, *, is_list: bool) -> re.Pattern[str]:
    entry_start = "- " if is_list else rf"{_KEY}[ \n]"
    return re.compile(rf"\n(?={indent}{entry_start})")


@cache
def _parse_entry(text: str, depth: int) -> _Collection:
    """Return a mapping or list with one entry. A long entry is split again, if that is possible."""
    if len(text) < _MIN_SPLIT_LENGTH:
        return _parse(text, depth)
    indent = len(text) - len(text.lstrip(" "))
    if text.startswith("- ", indent):
        body = text.replace("-", " ", 1)
        item = _parse_entries(body, depth + 1) if body.startswith(" " * (indent + 1)) else None
        return _parse(text, depth) if item is None else [item]
    key_line = _KEY_ABOVE_BLOCK.match(text)
    if key_line is not None:
        body = text[key_line.end() :]
        # A list can have the same indentation as its key.
        is_nested = body.startswith((" " * (indent + 1), " " * indent + "- "))
        value = _parse_entries(body, depth + 1) if is_nested else None
        key = _parse_entry(key_line[0], depth) if len(key_line[0]) < _MIN_SPLIT_LENGTH else None
        if key is not None and value is not None:
            return dict.fromkeys(key, value)
    return _parse(text, depth)


def _parse(text: str, depth: int) -> _Collection:
    try:
        _, value = read_simple(yaml.CSafeLoader(text).get_event, MAX_DEPTH - depth)
    except (NotSimpleError, yaml.YAMLError, ValueError):
        return None
    return value if isinstance(value, dict | list) else None

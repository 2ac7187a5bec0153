"""Parse a generated file block by block, so that equal blocks of YAML are parsed and stored once.

Two versions of an object, and its copies in other regions, have most of their text in common. They then share
the parsed values, which later steps recognize by their identity. Callers must not modify the results.
"""

from __future__ import annotations

import re
from functools import cache, lru_cache
from itertools import pairwise
from typing import Any, Final

import yaml

from charts_py.contract.manifest import MAX_DEPTH

_Collection = dict[str, Any] | list[Any] | None
"""A parsed block, or None if its text cannot be parsed alone."""

_HEADER: Final = re.compile(rb"(?:#[ -~]*\n)*")
_ANCHOR: Final = re.compile(rb"&[\w-]")
_TAG: Final = "tag:yaml.org,2002:"
_STRING, _MAPPING, _SEQUENCE = f"{_TAG}str", f"{_TAG}map", f"{_TAG}seq"
_OTHER_SCALARS: Final = frozenset(f"{_TAG}{name}" for name in ("bool", "float", "int", "null"))
_KEY: Final = rb"[A-Za-z][\w./-]*:"
_FIRST_ENTRY: Final = re.compile(rb"( *)(?:(- )|%s[ \n])" % _KEY)
_KEY_ABOVE_BLOCK: Final = re.compile(rb" *%s\n" % _KEY)
_MIN_SPLIT_BYTES: Final = 200
"""A shorter block is parsed at once, because each call of the parser has a fixed cost."""

_SafeLoader: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)


class _Loader(_SafeLoader):  # type: ignore[misc]  # the base class is chosen at run time
    # Resolving the type of a scalar tries regular expressions, and manifests repeat most of their scalars.
    resolve = staticmethod(lru_cache(maxsize=1 << 14)(yaml.resolver.Resolver().resolve))


def parse_by_block(content: bytes) -> dict[str, Any] | None:
    """Return the only document of a file, or None if the file must be parsed as a whole."""
    if _ANCHOR.search(content) or b"\n..." in content or b"\n---" in content:
        return None  # An alias can refer to another block, and the markers end a document.
    header = _HEADER.match(content)
    document = _parse_entries(content[header.end() if header else 0 :], 0)
    return document if isinstance(document, dict) else None


def _parse_entries(block: bytes, depth: int) -> _Collection:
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
        elif not is_list and isinstance(part, dict):
            fields |= part
        else:
            return None
    return items if is_list else fields


@cache
def _before_entry(indent: bytes, *, is_list: bool) -> re.Pattern[bytes]:
    return re.compile(rb"\n(?=%s%s)" % (indent, b"- " if is_list else _KEY + rb"[ \n]"))


@cache
def _parse_entry(text: bytes, depth: int) -> _Collection:
    """Return a mapping or list with one entry. A long entry is split again, if that is possible."""
    if len(text) < _MIN_SPLIT_BYTES:
        return _parse(text, depth)
    indent = len(text) - len(text.lstrip(b" "))
    if text.startswith(b"- ", indent):
        body = text.replace(b"-", b" ", 1)
        item = _parse_entries(body, depth + 1) if _is_indented(body, indent + 1) else None
        return _parse(text, depth) if item is None else [item]
    key_line = _KEY_ABOVE_BLOCK.match(text)
    if key_line is not None:
        body = text[key_line.end() :]
        # A list can have the same indentation as its key.
        is_nested = _is_indented(body, indent + 1) or body.startswith(b" " * indent + b"- ")
        value = _parse_entries(body, depth + 1) if is_nested else None
        key = _parse_entry(key_line[0], depth) if len(key_line[0]) < _MIN_SPLIT_BYTES else None
        if key is not None and value is not None:
            return dict.fromkeys(key, value)
    return _parse(text, depth)


def _is_indented(block: bytes, spaces: int) -> bool:
    return block.startswith(b" " * spaces)


def _parse(text: bytes, depth: int) -> _Collection:
    try:
        loader = _Loader(text)
        value = _convert(loader.get_single_node(), loader, depth)
    except (yaml.YAMLError, AttributeError, LookupError, ValueError, RecursionError):
        return None
    return value if isinstance(value, dict | list) else None


def _convert(node: yaml.Node, loader: _Loader, depth: int) -> Any:
    """Convert a node that contains only JSON types, in less time than PyYAML's constructor needs.

    Raises:
        ValueError: The node has another type, such as a date or a numeric key, or is nested too deeply.
    """
    if depth > MAX_DEPTH:
        raise ValueError("the document is too deeply nested")
    if node.tag == _STRING and type(node) is yaml.ScalarNode:
        return node.value
    if node.tag == _MAPPING and type(node) is yaml.MappingNode:
        fields = {}
        for key, value in node.value:
            if key.tag != _STRING or type(key) is not yaml.ScalarNode:
                raise ValueError("the key is not a string")
            fields[key.value] = _convert(value, loader, depth + 1)
        return fields
    if node.tag == _SEQUENCE and type(node) is yaml.SequenceNode:
        return [_convert(item, loader, depth + 1) for item in node.value]
    if node.tag in _OTHER_SCALARS:
        return loader.construct_object(node)
    raise ValueError(f"{node.tag} is not a JSON type")

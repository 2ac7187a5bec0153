"""Parse YAML into plain data and record the line of every value, for use in error messages.

Only a small subset of YAML is accepted: one document of mappings, lists and scalars. Aliases, tags and
duplicate keys are rejected, and size and depth are limited, so that no file can hang the agent or exhaust its
memory.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

import yaml

from charts_py.contract.text_encoding import UndecodableError, decode

MAX_FILE_BYTES: Final = 1024 * 1024
"""The size limit of a ConfigMap."""

_MAX_DEPTH: Final = 32

KeyPath = tuple[str | int, ...]


class ConfigValueError(Exception):
    """The value at `path` is invalid. The message states the problem and what is allowed.

    `line` starts at 1. It is None if the error concerns the whole file.
    """

    def __init__(self, message: str, line: int | None = None, path: KeyPath = ()) -> None:
        super().__init__(message)
        self.line = line
        self.path = path

    def text(self, file: str) -> str:
        """Format the error as one line that starts with the file, line number and key path."""
        location = file if self.line is None else f"{file}:{self.line}"
        path = ""
        for step in self.path:
            path += f"[{step}]" if isinstance(step, int) else f".{step}" if path else step
        return f"{location}: {path}: {self}" if path else f"{location}: {self}"


@dataclass(frozen=True, kw_only=True)
class LocatedYaml:
    value: Any
    line: Mapping[KeyPath, int]
    """The line number of every key path, starting at 1."""

    def error_at(self, message: str, path: KeyPath) -> ConfigValueError:
        """Return an error located at `path`, or at its nearest existing parent."""
        known = (path[:length] for length in range(len(path), -1, -1) if path[:length] in self.line)
        return ConfigValueError(message, self.line[next(known)], path)


def parse_yaml(data: bytes) -> LocatedYaml:
    """Parse a YAML document. Raises ConfigValueError if it is invalid or uses unsupported features."""
    if len(data) > MAX_FILE_BYTES:
        raise ConfigValueError(f"the file is larger than the limit of {MAX_FILE_BYTES // 1024} KiB")
    try:
        return _parse(decode(data))
    except UndecodableError as error:
        raise ConfigValueError(str(error)) from None
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark or error.context_mark
        message = f"not valid YAML: {error.problem or 'unreadable'}; check indentation and quotes"
        raise ConfigValueError(message, mark.line + 1 if mark else None) from None
    except yaml.YAMLError as error:
        raise ConfigValueError(f"not valid YAML: {getattr(error, 'reason', None) or 'unreadable'}") from None


def _parse(text: str) -> LocatedYaml:
    loader = yaml.CSafeLoader(text)
    try:
        _reject_unsupported_features(text)
        node = loader.get_single_node()
        if node is None:
            raise ConfigValueError("the file is empty; set at least environment and region")
        lines: dict[KeyPath, int] = {}
        return LocatedYaml(value=_to_plain_data(loader, node, (), lines), line=lines)
    finally:
        loader.dispose()


def _reject_unsupported_features(text: str) -> None:
    """Reject aliases, tags and deep nesting before building nodes, which they could make expensive."""
    depth = 0
    for event in yaml.parse(text, Loader=yaml.CSafeLoader):
        line = event.start_mark.line + 1 if event.start_mark else 1
        if isinstance(event, yaml.AliasEvent):
            raise ConfigValueError("YAML aliases are not supported; write the value out", line)
        if getattr(event, "tag", None) is not None:
            raise ConfigValueError(
                "YAML tags are not supported; remove the tag, and quote the value if it is a string", line
            )
        if isinstance(event, yaml.CollectionStartEvent):
            depth += 1
            if depth > _MAX_DEPTH:
                raise ConfigValueError(f"nested deeper than {_MAX_DEPTH} levels", line)
        elif isinstance(event, yaml.CollectionEndEvent):
            depth -= 1


def _line(node: yaml.Node) -> int:
    return node.start_mark.line + 1 if node.start_mark else 1


def _to_plain_data(loader: Any, node: yaml.Node, path: KeyPath, lines: dict[KeyPath, int]) -> Any:
    lines[path] = _line(node)
    if isinstance(node, yaml.SequenceNode):
        return [_to_plain_data(loader, item, (*path, index), lines) for index, item in enumerate(node.value)]
    if isinstance(node, yaml.MappingNode):
        mapping: dict[str, Any] = {}
        for key, value in node.value:
            line = _line(key)
            if not isinstance(key, yaml.ScalarNode):
                raise ConfigValueError("keys must be plain strings", line, path)
            if key.value in mapping:
                raise ConfigValueError("duplicate key", line, (*path, key.value))
            mapping[key.value] = _to_plain_data(loader, value, (*path, key.value), lines)
        return mapping
    return _scalar(loader, node)


_INTEGER: Final = re.compile(r"[-+]?(0|[1-9][0-9]{0,18})")
_KEYWORDS: Final = {"true": True, "false": False, "null": None, "~": None, "": None}


def _scalar(loader: Any, node: yaml.Node) -> Any:
    """Convert only the numbers and booleans that all YAML parsers share: 010, 1_000 and yes stay strings."""
    if node.tag.endswith((":int", ":bool", ":null")):
        if _INTEGER.fullmatch(node.value):
            return int(node.value)
        return _KEYWORDS.get(node.value.lower(), node.value)
    if node.tag.endswith(":float"):
        return loader.construct_object(node)
    return node.value

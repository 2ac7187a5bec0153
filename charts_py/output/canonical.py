"""Serialize manifests to canonical YAML: the same object always produces the same bytes, on any computer.

The style is that of `kubectl get -o yaml`. Keys keep their insertion order, the indent is two spaces, and
lists are not indented under their key. Long lines are not wrapped, and multiline strings are literal blocks.
A string is double-quoted if any YAML parser would read it as a number, date, boolean or null.

PyYAML's dumper is not used, because it is five times slower.
"""

from __future__ import annotations

import io
import math
import re
from functools import cache, lru_cache
from typing import Any

import yaml

from charts_py.contract.accessors import mapping
from charts_py.contract.manifest import MAX_DEPTH, Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.contract.schema.yaml_scalar import is_unambiguous_string

_MAX_SIMPLE_KEY_LENGTH = 128
"""YAML requires `?` before a longer key, because parsers limit their lookahead for the colon."""


@cache
def provenance_header(source: str) -> str:
    """Return the header for files generated from `source`, a file or directory relative to the repository."""
    return f"Made by novacron from {source}. Do not edit: change it there, then run `novacron synth`."


def to_yaml(manifest: Manifest, header: str) -> bytes:
    """Serialize `manifest` to UTF-8 YAML, with the comment `# header` as the first line.

    Raises:
        UserError: The manifest has a non-string key, a value that JSON cannot represent (such as NaN,
            infinity, a tuple or an enum), an unpaired surrogate, or more than MAX_DEPTH levels.
    """
    if not header.isprintable():
        raise ValueError(f"a header is one printable line, got {header!r}")
    out = [f"# {header}\n"]
    try:
        if manifest:
            _write_mapping(manifest, "", "", out, MAX_DEPTH)
        else:
            out.append("{}\n")
    except NotSerializableError as error:
        field = "".join(reversed(error.reversed_path)).removeprefix(".") or "(the object itself)"
        raise UserError(f"{_describe_object(manifest)}: field {field}: {error.reason}") from None
    return "".join(out).encode()


def _write_mapping(value: dict[str, Any], first_prefix: str, indent: str, out: list[str], depth: int) -> None:
    """Append the lines of a mapping. The first starts with `first_prefix`, the others with `indent`."""
    prefix = first_prefix
    for key, item in value.items():
        if type(key) is not str:
            raise NotSerializableError(
                f"key {key!r} is of type {type(key).__name__}, but keys must be strings"
            )
        try:
            key_text = format_string(key)
            if len(key_text) > _MAX_SIMPLE_KEY_LENGTH:
                key_text = f"? {key_text}\n{indent}"
            if type(item) is str and "\n" not in item:  # The most common entry needs no further calls.
                out.append(f"{prefix}{key_text}: {format_string(item)}\n")
            else:
                _write_entry(item, f"{prefix}{key_text}:", indent, out, depth)
        except NotSerializableError as error:
            error.reversed_path.append(f".{key}" if key.isidentifier() else f"[{key!r}]")
            raise
        prefix = indent


def _write_entry(item: object, head: str, indent: str, out: list[str], depth: int) -> None:
    """Append a key and its value. `head` is the line through the colon, and `indent` is the key's indent."""
    if type(item) is dict and item:
        out.append(f"{head}\n")
        child_indent = f"{indent}  "
        _write_mapping(item, child_indent, child_indent, out, _descend(depth))
    elif type(item) is list and item:
        out.append(f"{head}\n")
        _write_list(item, indent, indent, out, _descend(depth))
    else:
        out.append(f"{head} {_format_inline(item, indent)}\n")


def _write_list(value: list[Any], first_prefix: str, indent: str, out: list[str], depth: int) -> None:
    """Append the lines of a list. The first starts with `first_prefix`, the others with `indent`.

    A nested mapping or list starts on the same line as its dash.
    """
    prefix, child_indent = first_prefix, f"{indent}  "
    for index, item in enumerate(value):
        try:
            if type(item) is dict and item:
                _write_mapping(item, f"{prefix}- ", child_indent, out, _descend(depth))
            elif type(item) is list and item:
                _write_list(item, f"{prefix}- ", child_indent, out, _descend(depth))
            else:
                out.append(f"{prefix}- {_format_inline(item, indent)}\n")
        except NotSerializableError as error:
            error.reversed_path.append(f"[{index}]")
            raise
        prefix = indent


def _format_inline(value: object, indent: str) -> str:
    """Format a scalar, empty mapping or empty list that follows a colon or a dash at `indent`."""
    if type(value) is str:
        return format_multiline_string(value, indent) if "\n" in value else format_string(value)
    if type(value) is dict:
        return "{}"
    return "[]" if type(value) is list else format_non_string(value)


def _descend(depth: int) -> int:
    if depth == 1:
        raise NotSerializableError(
            f"nested deeper than {MAX_DEPTH} levels; check whether the value contains itself"
        )
    return depth - 1


def _describe_object(manifest: Manifest) -> str:
    """Return the object's kind and name for an error message, even if the object is malformed."""
    name = mapping(manifest, "metadata").get("name", "without a name")
    return f"{manifest.get('kind', 'object')} {name}"


_STRING_TAG = "tag:yaml.org,2002:str"
_STRING_CACHE_SIZE = 1 << 15
"""Enough for the strings of two large regions, which take about 5 MB."""

# YAML 1.1 and 1.2 disagree on whether these characters are line breaks. Escapes mean the same in both.
_AMBIGUOUS_LINE_BREAK = re.compile("[\r\x85\u2028\u2029]")

_SURROGATE = re.compile("[\ud800-\udfff]")

# A string of this form needs no quotes in any position.
_PLAIN_STRING = re.compile(r"[A-Za-z0-9/][A-Za-z0-9/._-]*")

# ASCII text without a colon or `#` next to a space. It is too long for a boolean, and starts unlike a number.
_PLAIN_TEXT = re.compile(r"(?!.*(?:: | #))(?:[A-Za-z/]|--[a-z])[ -~]{4,}[!-9;-~]")


class NotSerializableError(Exception):
    """A value cannot be represented in JSON, and therefore not in Kubernetes.

    `reversed_path` is the path to the value, innermost segment first.
    """

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason
        self.reversed_path: list[str] = []


@lru_cache(maxsize=_STRING_CACHE_SIZE)
def format_string(text: str) -> str:
    """Format a key or value on one line. Raise NotSerializableError for an unpaired surrogate."""
    if _PLAIN_TEXT.fullmatch(text):
        return text
    if _SURROGATE.search(text):
        raise NotSerializableError(f"{text!r} contains an unpaired surrogate, which UTF-8 cannot encode")
    quoted = _needs_quotes(text) or text[-1].isspace() or "\n" in text
    if not quoted and _PLAIN_STRING.fullmatch(text):
        return text
    return _dump_with_libyaml(text, '"' if quoted else None)


@lru_cache(maxsize=256)
def format_multiline_string(text: str, indent: str) -> str:
    """Format `text`, which contains a line break, as a literal block under a key or list item at `indent`.

    Text that a literal block cannot represent is formatted on one line instead.

    Raises:
        NotSerializableError: The text contains an unpaired surrogate.
    """
    if _needs_quotes(text) or _SURROGATE.search(text):
        return format_string(text)
    return _dump_with_libyaml(text, "|").replace("\n  ", f"\n{indent}  ")


def _needs_quotes(text: str) -> bool:
    return not is_unambiguous_string(text) or text[0].isspace() or bool(_AMBIGUOUS_LINE_BREAK.search(text))


def format_non_string(value: object) -> str:
    """Format null, a boolean or a number. Raise NotSerializableError for any value that JSON lacks."""
    # Accept exact types only. An enum or a str subclass formats itself, and that may change between versions.
    if value is None:
        return "null"
    if type(value) is bool:
        return "true" if value else "false"
    if type(value) is int:
        return str(value)
    if type(value) is float:
        if not math.isfinite(value):
            raise NotSerializableError(f"{value!r} is not a valid JSON number")
        digits, exponent, power = repr(value).partition("e")
        # YAML 1.1 reads `1e+16` as a string, because a float must contain a dot.
        return f"{digits if '.' in digits else digits + '.0'}{exponent}{power}"
    raise NotSerializableError(
        f"{value!r} is of type {type(value).__name__}; expected dict, list, str, int, float, bool or None"
    )


def _dump_with_libyaml(text: str, style: str | None) -> str:
    """Return libyaml's output for `text` as the value of a top-level key, without the final line break."""
    key, value = yaml.ScalarNode(_STRING_TAG, "k"), yaml.ScalarNode(_STRING_TAG, text, style=style)
    out = io.BytesIO()
    dumper = yaml.CSafeDumper(out, width=-1, allow_unicode=True, encoding="utf-8")
    try:
        dumper.open()
        dumper.serialize(yaml.MappingNode("tag:yaml.org,2002:map", [(key, value)], flow_style=False))
        dumper.close()
    finally:
        dumper.dispose()
    dumped = out.getvalue().decode().removeprefix("k: ")
    # libyaml ends a document that has a `|+` block with `...`, which no parser needs at the end of a file.
    return dumped.removesuffix("...\n" if dumped.endswith("\n...\n") else "").removesuffix("\n")

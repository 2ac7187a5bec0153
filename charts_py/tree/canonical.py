"""The one spelling of a manifest: the same object gives the same bytes on any machine, in any run.

The style is the one that `kubectl get -o yaml` prints: insertion order, two spaces, lists not indented under
their key, long lines left whole, texts of several lines as literal blocks, double quotes round a string that
some YAML reader would take for a number, a date, a truth value or null.
"""

from __future__ import annotations

import io
import math
import re
from functools import cache, lru_cache
from typing import Any

import yaml

from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.contract.schema.yaml_scalar import is_unambiguous_string

MAX_DEPTH = 200
"""Most levels of nesting. The deepest CRD schemas have about 60; a value that holds itself has no end."""

_MAX_SIMPLE_KEY_LENGTH = 128
"""Characters. YAML wants a `?` before a longer key, because readers look for the colon only so far."""


@cache
def provenance_header(source: str) -> str:
    """The header for files made from `source` (a file or folder, relative to the fleet's repository)."""
    return f"Made by novacron from {source}. Do not edit: change it there, then run `novacron synth`."


def to_yaml(manifest: Manifest, header: str) -> bytes:
    """`manifest` as UTF-8 YAML, its first line being the comment `# header`.

    Raises UserError for a key that is not a string, a value that JSON does not have (NaN, infinity,
    tuple, enum, ...), a lone surrogate, or nesting deeper than MAX_DEPTH.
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
    """Append the lines of a mapping: the first begins with `first`, the others with `indent`."""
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
            _write_entry(item, f"{prefix}{key_text}:", indent, out, depth)
        except NotSerializableError as error:
            error.reversed_path.append(f".{key}" if key.isidentifier() else f"[{key!r}]")
            raise
        prefix = indent


def _write_entry(item: object, head: str, indent: str, out: list[str], depth: int) -> None:
    """Append a key's value; `head` is the line up to the colon, `indent` where the key stands."""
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
    """Append the lines of a list; `first` and `indent` as of a mapping. Items that hold something begin on
    the line of their dash."""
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
    """What stands behind a colon or a dash at `indent`: a scalar, or an empty mapping or list."""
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


def _describe_object(manifest: object) -> str:
    """Enough to find the object, even when it is malformed."""
    if not isinstance(manifest, dict):
        return "manifest"
    metadata = manifest.get("metadata")
    name = metadata.get("name", "without a name") if isinstance(metadata, dict) else "without a name"
    return f"{manifest.get('kind', 'object')} {name}"


_STRING_TAG = "tag:yaml.org,2002:str"
_STRING_CACHE_SIZE = 1 << 15
"""As many as two large regions hold; they take about 5 MB."""

# Only one of the YAML versions takes these characters for line breaks. Escapes mean the same in both.
_AMBIGUOUS_LINE_BREAK = re.compile("[\r\x85\u2028\u2029]")

_SURROGATE = re.compile("[\ud800-\udfff]")

# Text that needs no quotes at any place.
_PLAIN_STRING = re.compile(r"[A-Za-z0-9/][A-Za-z0-9/._-]*")


class NotSerializableError(Exception):
    """A value that JSON, and so Kubernetes, cannot hold. `steps` is the path to it, from the end."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason
        self.reversed_path: list[str] = []


@lru_cache(maxsize=_STRING_CACHE_SIZE)
def format_string(text: str) -> str:
    """`text` on one line, which suits a key as well as a value. MisfitError for a lone surrogate."""
    if _SURROGATE.search(text):
        raise NotSerializableError(f"{text!r} contains an unpaired surrogate, which UTF-8 cannot encode")
    quoted = _needs_quotes(text) or text[-1].isspace() or "\n" in text
    if not quoted and _PLAIN_STRING.fullmatch(text):
        return text
    return _dump_with_libyaml(text, '"' if quoted else None)


def format_multiline_string(text: str, indent: str) -> str:
    """`text`, which holds a line break, as the literal block below a key or an item that stands at `indent`.

    It is written on one line where a block can't hold it. MisfitError as of `line`.
    """
    if _needs_quotes(text) or _SURROGATE.search(text):
        return format_string(text)
    return _dump_with_libyaml(text, "|").replace("\n  ", f"\n{indent}  ")


def _needs_quotes(text: str) -> bool:
    return not is_unambiguous_string(text) or text[0].isspace() or bool(_AMBIGUOUS_LINE_BREAK.search(text))


def format_non_string(value: object) -> str:
    """A scalar that is no string. MisfitError if it is nothing that JSON has."""
    # Exact types only: an enum or a subclass of str has a spelling of its own, which a version may change.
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
        # YAML 1.1 takes `1e+16` for a string: a float needs its dot.
        return f"{digits if '.' in digits else digits + '.0'}{exponent}{power}"
    raise NotSerializableError(
        f"{value!r} is of type {type(value).__name__}; expected dict, list, str, int, float, bool or None"
    )


def _dump_with_libyaml(text: str, style: str | None) -> str:
    """What libyaml writes for `text` behind a key at the left margin, the last line break left out."""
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
    # libyaml closes a document that held a `|+` block by `...`, which no reader needs at the end of a file.
    return dumped.removesuffix("...\n" if dumped.endswith("\n...\n") else "").removesuffix("\n")

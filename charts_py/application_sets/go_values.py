"""Format values as Go does.

A number in a parameter is a `float`, because Argo CD reads parameters as JSON. Only a literal in a template,
or the result of a function, is an `int`.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from decimal import Decimal
from typing import Any, Final

import yaml

from charts_py.application_sets.errors import TemplateError
from charts_py.inputs.yaml_errors import YamlError
from charts_py.inputs.yaml_loader import load_value

_MAX_EXACT_INTEGER: Final = 2**53
_MIN_PLAIN_FLOAT: Final = 1e-4
_MAX_PLAIN_FLOAT: Final = 1e6
_ESCAPED_IN_JSON: Final = re.compile("[<>&\u2028\u2029]")
_CONTROL_OR_SYMBOL: Final = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\xa0\u2028-\u2fff\ud800-\U0010ffff]")
_WORD: Final = re.compile(r"[-+]?[\w.~][\w.+-]*")
_DATE: Final = re.compile(r"\d{4}-\d\d?-\d\d?($|[Tt ])")
_BASE_60: Final = re.compile(r"[-+]?[0-9][0-9_]*(:[0-5]?[0-9])+(\.[0-9_]*)?")


class StringMap(dict[str, str]):
    """Go's `map[string]string`. `index` returns an empty string for a missing key, and `hasKey` fails."""


def with_floats(value: Any) -> Any:
    """Return a parsed document as Go holds it."""
    if isinstance(value, dict):
        return {key: with_floats(entry) for key, entry in value.items()}
    if isinstance(value, list):
        return [with_floats(entry) for entry in value]
    return float(str(value)) if type(value) is int else value


def to_text(value: Any) -> str:
    """Format a value like the verb `%v`."""
    if isinstance(value, str):
        return value
    if isinstance(value, float):
        return _float_text(value)
    if isinstance(value, list):
        return f"[{' '.join(map(to_text, value))}]"
    if isinstance(value, dict):
        entries = [f"{key}:{to_text(value[key])}" for key in sorted(value)]
        return f"map[{' '.join(entries)}]"
    return "<nil>" if value is None else json.dumps(value)


def _float_text(number: float) -> str:
    if number == 0 or _MIN_PLAIN_FLOAT <= abs(number) < _MAX_PLAIN_FLOAT:
        return repr(number).removesuffix(".0")
    digits = Decimal(repr(number)).normalize().as_tuple().digits
    return f"{number:.{len(digits) - 1}e}"


def to_json(value: Any) -> str:
    text = json.dumps(_with_integers(value), separators=(",", ":"), sort_keys=True, ensure_ascii=False)
    return _ESCAPED_IN_JSON.sub(lambda match: f"\\u{ord(match[0]):04x}", text)


def _with_integers(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _with_integers(entry) for key, entry in value.items()}
    if isinstance(value, list):
        return [_with_integers(entry) for entry in value]
    if not isinstance(value, float):
        return value
    if value and not _MIN_PLAIN_FLOAT <= abs(value) < _MAX_EXACT_INTEGER:
        raise TemplateError("NovaCron does not serialize very large or very small numbers")
    return int(value) if value.is_integer() else value


def to_yaml(value: Any) -> str:
    """Serialize like `sigs.k8s.io/yaml`, whose emitter is a port of libyaml."""
    events = [
        yaml.StreamStartEvent(),
        yaml.DocumentStartEvent(),
        *_yaml_events(_with_integers(value)),
        yaml.DocumentEndEvent(),
        yaml.StreamEndEvent(),
    ]
    text: str = yaml.emit(events, Dumper=yaml.CSafeDumper, allow_unicode=True)
    return text.removesuffix("\n").removesuffix("\n...")


def _yaml_events(value: Any) -> Iterator[yaml.Event]:
    if isinstance(value, dict):
        yield yaml.MappingStartEvent(None, None, implicit=True)
        for key in sorted(value, key=_natural_order):
            yield from _yaml_events(key)
            yield from _yaml_events(value[key])
        yield yaml.MappingEndEvent()
    elif isinstance(value, list):
        yield yaml.SequenceStartEvent(None, None, implicit=True)
        for entry in value:
            yield from _yaml_events(entry)
        yield yaml.SequenceEndEvent()
    elif isinstance(value, str):
        yield yaml.ScalarEvent(None, None, (True, True), value, style=_yaml_style(value))
    else:
        yield yaml.ScalarEvent(None, None, (True, True), "null" if value is None else to_text(value))


def _natural_order(key: str) -> list[tuple[int, int, int]]:
    """Sort punctuation before numbers, and numbers before letters."""
    ranks = []
    for part in re.findall(r"[0-9]+|.", key, re.DOTALL):
        if part.isdecimal():
            ranks.append((1, int(part), len(part)))
        else:
            ranks.append((2 if part.isalpha() else 0, ord(part), 0))
    return ranks


def _yaml_style(text: str) -> str | None:
    if _CONTROL_OR_SYMBOL.search(text):
        raise TemplateError("NovaCron does not serialize control characters or symbols")
    if "\n" in text:
        return "|"
    if not text or _BASE_60.fullmatch(text) or _DATE.match(text):
        return '"'
    try:
        has_other_type = _WORD.fullmatch(text) and load_value(f"- {text}") != [text]
    except YamlError:  # The loader refuses infinity.
        return '"'
    return '"' if has_other_type else None

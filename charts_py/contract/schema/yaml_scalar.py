"""Resolve unquoted YAML scalars, and detect those that YAML parsers disagree on.

NovaCron follows YAML 1.2, but most Kubernetes tools still follow YAML 1.1. Scalars that the two versions read
differently are rejected, so that users need not know which parser reads a file.
"""

from __future__ import annotations

import math
import re
from typing import Any

_NULL = frozenset({"", "~", "null", "Null", "NULL"})
_BOOLEANS = {
    scalar: value
    for value in (True, False)
    for scalar in (str(value), str(value).lower(), str(value).upper())
}
_YAML_1_1_BOOLEANS = {
    **dict.fromkeys(("yes", "Yes", "YES", "on", "On", "ON"), "true"),
    **dict.fromkeys(("no", "No", "NO", "off", "Off", "OFF"), "false"),
}
_DECIMAL_INTEGER = re.compile(r"[-+]?(0|[1-9][0-9]*)")
_HEX_INTEGER = re.compile(r"0x[0-9a-fA-F]+")
_FLOAT = re.compile(
    r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?|[-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN)"
)
_AMBIGUOUS_NUMBER = re.compile(
    r"[-+]?0[0-9_]+|0o[0-7]+|[-+]?0b[01_]+|[-+]0x[0-9a-fA-F_]+|0x[0-9a-fA-F]*_[0-9a-fA-F_]*"
    r"|[-+]?[0-9][0-9_]*(:[0-5]?[0-9])+(\.[0-9_]*)?"
    r"|(?=.*_)(?=.*[0-9])[-+]?[0-9_]*\.?[0-9_]*([eE][-+]?[0-9]+)?"
)
"""Octal and binary numbers, digits separated by `_`, and base-60 numbers such as `12:30`. One parser reads
them as a number, and another as a different number or a string.
"""

_INF_OR_NAN_DOT = re.compile(r"\.(?=[iInN])")
_MAX_DIGITS = 30
_NUMBER_START = frozenset("+-.0123456789")

_STRING_ONLY_IN_FLEET_FILES = re.compile(
    r"y|n|=|<<|[-+]?0o[0-7_]+|[0-9]{4}-[0-9]{1,2}-[0-9]{1,2}([t \t].*)?", re.DOTALL
)
"""Other parsers read these as a boolean, a special key, a number or a date."""

_GO_NUMBER = re.compile(rf"[-+]?0(x[0-9a-f]+|o[0-7]+|b[-+]?[01]+)|{_FLOAT.pattern}")
"""What kubectl can read as a number after it has removed all underscores, as in `0_x1`."""


def resolve_scalar(scalar: str) -> tuple[Any, str | None]:
    """Return `(value, None)` for an unquoted scalar, or `(scalar, reason)` if the scalar is rejected."""
    if scalar in _NULL:
        return None, None
    if scalar[0] in _NUMBER_START:
        return _resolve_number(scalar)
    if scalar in _BOOLEANS:
        return _BOOLEANS[scalar], None
    if scalar in _YAML_1_1_BOOLEANS:
        reason = f"some YAML parsers read {scalar} as {_YAML_1_1_BOOLEANS[scalar]} and others as text"
        return scalar, f'{reason}; write {_YAML_1_1_BOOLEANS[scalar]}, or "{scalar}" in quotes'
    return scalar, None


def is_unambiguous_string(scalar: str) -> bool:
    """Return whether every parser, even Ruby's case-insensitive one, reads the plain scalar as a string."""
    lower = scalar.lower()
    if _GO_NUMBER.fullmatch(lower.replace("_", "")) and lower[0] != "_":
        return False
    return resolve_scalar(lower) == (lower, None) and not _STRING_ONLY_IN_FLEET_FILES.fullmatch(lower)


def _resolve_number(scalar: str) -> tuple[Any, str | None]:
    if _AMBIGUOUS_NUMBER.fullmatch(scalar):
        return scalar, (
            "YAML parsers disagree on the value of this number; write it in plain decimal digits, or quote "
            "it if it is text"
        )
    is_hex = _HEX_INTEGER.fullmatch(scalar) is not None
    if is_hex or _DECIMAL_INTEGER.fullmatch(scalar):
        if len(scalar) > _MAX_DIGITS:
            return scalar, f"this number has more than {_MAX_DIGITS} digits; quote it if it is text"
        return int(scalar, 16 if is_hex else 10), None
    if _FLOAT.fullmatch(scalar):
        value = float(_INF_OR_NAN_DOT.sub("", scalar))
        if not math.isfinite(value):
            reason = "Kubernetes cannot represent this number; write it in digits, or quote it if it is text"
            return scalar, reason
        return value, None
    return scalar, None

"""Convert YAML scalars to the JSON values that kubectl, Helm and Argo CD send to the API server.

These programs use `sigs.k8s.io/yaml`, whose dialect is neither YAML 1.1 nor 1.2: `n` is false, `0o17` and
`017` are both 15, `1e3` is 1000, and dates and `22:30` are strings.
"""

from __future__ import annotations

import base64
import math
import re
import struct
from decimal import Decimal
from functools import lru_cache
from typing import Any, Final

import yaml

Scalar = str | int | float | bool | None

TAG: Final = "tag:yaml.org,2002:"

_WORDS: Final[dict[str, Scalar]] = {
    **dict.fromkeys(("y", "Y", "yes", "Yes", "YES", "true", "True", "TRUE", "on", "On", "ON"), True),
    **dict.fromkeys(("n", "N", "no", "No", "NO", "false", "False", "FALSE", "off", "Off", "OFF"), False),
    **dict.fromkeys(("", "~", "null", "Null", "NULL")),
}
_NOT_FINITE: Final = re.compile(r"[-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN)")
_INTEGER: Final = re.compile(r"[-+]?(0[xX][0-9a-fA-F]+|0[oO][0-7]+|0[bB][01]+|[1-9][0-9]{0,19})")
_OCTAL: Final = re.compile(r"[-+]?0[0-7]*")
_SIGN_AFTER_PREFIX: Final = re.compile(r"0b[-+][01]+")
_FLOAT: Final = re.compile(r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?")
_FRACTION: Final = re.compile(r"\.[0-9]+(_[0-9]+)*([eE][-+]?[0-9]+(_[0-9]+)*)?")
_TIMESTAMP: Final = re.compile(r"\d{4}-\d\d?-\d\d?([Tt ] *\d\d?:\d\d?:\d\d?([.,]\d+)?(Z|[-+]\d\d:\d\d)?)?")
_INT64: Final = range(-(2**63), 2**63)
_UINT64: Final = range(2**64)
_TYPES_BY_TAG: Final = {
    f"{TAG}bool": (bool,),
    f"{TAG}int": (int,),
    f"{TAG}float": (int, float),
    f"{TAG}null": (type(None),),
}
_PYYAML: Final[Any] = yaml.resolver.Resolver()


@lru_cache(maxsize=1 << 14)
def plain_scalar(text: str) -> tuple[Scalar, bool]:
    """Return the value of an unquoted scalar, and whether PyYAML disagrees.

    Raises:
        ValueError: JSON has no such value.
    """
    value = _resolve(text)
    tag = _PYYAML.resolve(yaml.ScalarNode, text, (True, False))
    is_string_for_pyyaml = tag not in _TYPES_BY_TAG or ":" in text
    return _as_json(value), isinstance(value, str) != is_string_for_pyyaml


def tagged_scalar(tag: str, text: str) -> tuple[Scalar, bool]:
    """Return the value of a scalar with a tag, and whether the tag is unknown and therefore ignored.

    Raises:
        ValueError: The text is not valid for the tag.
    """
    if tag == f"{TAG}binary":
        try:
            return base64.b64decode(text.replace("\n", ""), validate=True).decode(errors="replace"), False
        except ValueError:
            raise ValueError("a value with the tag !!binary must be base64") from None
    if tag in _TYPES_BY_TAG and type(value := _resolve(text)) in _TYPES_BY_TAG[tag]:
        return _as_json(value), False
    if tag in _TYPES_BY_TAG or (tag == f"{TAG}timestamp" and not _TIMESTAMP.fullmatch(text)):
        raise ValueError(f"the value does not match its tag !!{tag.removeprefix(TAG)}; remove the tag")
    return text, tag not in (f"{TAG}str", f"{TAG}timestamp")


def key_text(value: Any, source: str) -> str:
    """Return the string that a key becomes in JSON. `source` is the text of an unquoted key.

    Raises:
        ValueError: The key is null, a mapping or a list.
    """
    if isinstance(value, str):
        return value
    if isinstance(value, bool):
        return "true" if value else "false"
    if not isinstance(value, int | float):
        raise ValueError("a key must be a string, not null, a mapping or a list; put the key in quotes")
    number = _resolve(source) if source else value
    if isinstance(number, float):
        return _format_float32(number)
    if number not in _INT64:
        raise ValueError("this number is too large for a key; put the key in quotes")
    return str(number)


def _resolve(text: str) -> Scalar:
    if text in _WORDS:
        return _WORDS[text]
    if text[0] not in "+-.0123456789":
        return text
    if _NOT_FINITE.fullmatch(text):
        raise ValueError("Kubernetes cannot store infinity or NaN; quote the value if you mean a string")
    digits = text.replace("_", "")
    integer = _integer(digits)
    if integer is not None and (integer in _INT64 or (integer in _UINT64 and digits[0] != "+")):
        return integer
    is_float = _FRACTION.fullmatch(text) if text[0] == "." else _FLOAT.fullmatch(digits)
    return float(digits) if is_float and math.isfinite(float(digits)) else text


def _integer(digits: str) -> int | None:
    if _OCTAL.fullmatch(digits):
        return int(digits, 8)
    if _SIGN_AFTER_PREFIX.fullmatch(digits):
        return int(digits[2:], 2)
    return int(digits, 0) if _INTEGER.fullmatch(digits) else None


def _as_json(value: Scalar) -> Scalar:
    """Return a number as Go reads it back from JSON, in which `2e+06` is written as 2000000."""
    if type(value) is float and value.is_integer():
        value = int(Decimal(repr(value)))
    return float(value) if type(value) is int and value not in _INT64 else value


def _format_float32(number: float) -> str:
    """Format a number as Go does, with the fewest digits that identify it in single precision."""
    single = _to_float32(number)
    if math.isinf(single):
        return ".inf" if single > 0 else "-.inf"
    candidates = (f"{single:.{digits}e}" for digits in range(9))
    shortest = next(text for text in candidates if _to_float32(float(text)) == single)
    return f"{Decimal(shortest):f}" if -4 <= int(shortest.partition("e")[2]) < 6 else shortest


def _to_float32(number: float) -> float:
    try:
        return float(struct.unpack("<f", struct.pack("<f", number))[0])
    except OverflowError:
        return math.copysign(math.inf, number)

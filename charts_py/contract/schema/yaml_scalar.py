"""What an unquoted YAML word means, to us and to the other readers of YAML.

YAML 1.2 decides what we read. Words that YAML 1.1, which most Kubernetes tools still follow, reads
differently are refused: nobody should have to know which reader a file meets.
"""

from __future__ import annotations

import math
import re
from typing import Any

_NULL = frozenset({"", "~", "null", "Null", "NULL"})
_TRUTH_VALUES = {
    word: value for value in (True, False) for word in (str(value), str(value).lower(), str(value).upper())
}
_TRUTH_VALUES_OF_YAML_1_1 = {
    **dict.fromkeys(("yes", "Yes", "YES", "on", "On", "ON"), "true"),
    **dict.fromkeys(("no", "No", "NO", "off", "Off", "OFF"), "false"),
}
_DECIMAL_INTEGER = re.compile(r"[-+]?(0|[1-9][0-9]*)")
_HEX_INTEGER = re.compile(r"0x[0-9a-fA-F]+")
_FLOAT = re.compile(
    r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?|[-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN)"
)
_DISPUTED_NUMBER = re.compile(
    r"[-+]?0[0-9_]+|0o[0-7]+|[-+]?0b[01_]+|[-+]0x[0-9a-fA-F_]+|0x[0-9a-fA-F]*_[0-9a-fA-F_]*"
    r"|[-+]?[0-9][0-9_]*(:[0-5]?[0-9])+(\.[0-9_]*)?"
    r"|(?=.*_)(?=.*[0-9])[-+]?[0-9_]*\.?[0-9_]*([eE][-+]?[0-9]+)?"
)
"""Octal and binary numbers, `_` between digits, and base 60 such as `12:30`: a number for one reader, another
number or text for the next."""

_DOT_OF_INF_AND_NAN = re.compile(r"\.(?=[iInN])")
_MOST_DIGITS = 30
_FIRST_OF_NUMBERS = frozenset("+-.0123456789")

_TEXT_IN_FLEET_FILES_ONLY = re.compile(
    r"y|n|=|<<|[-+]?0o[0-7_]+|[0-9]{4}-[0-9]{1,2}-[0-9]{1,2}([t \t].*)?", re.DOTALL
)
"""Other readers take these for a truth value, a special key, a number or a date. In a fleet file they are
text."""


def resolve(word: str) -> tuple[Any, str | None]:
    """The value of an unquoted word, and None; for a word that is refused the word itself, and the reason."""
    if word in _NULL:
        return None, None
    if word[0] in _FIRST_OF_NUMBERS:
        return _number(word)
    if word in _TRUTH_VALUES:
        return _TRUTH_VALUES[word], None
    if word in _TRUTH_VALUES_OF_YAML_1_1:
        reason = f"some YAML parsers read {word} as {_TRUTH_VALUES_OF_YAML_1_1[word]} and others as text"
        return word, f'{reason}; write {_TRUTH_VALUES_OF_YAML_1_1[word]}, or "{word}" in quotes'
    return word, None


def is_text_to_all(word: str) -> bool:
    """Whether every reader takes the unquoted `word` for text, also one that ignores case, as Ruby's does."""
    lower = word.lower()
    return resolve(lower) == (lower, None) and not _TEXT_IN_FLEET_FILES_ONLY.fullmatch(lower)


def _number(word: str) -> tuple[Any, str | None]:
    if _DISPUTED_NUMBER.fullmatch(word):
        return word, (
            "YAML parsers disagree on the value of this number; write it in plain decimal digits, or quote "
            "it if it is text"
        )
    is_hex = _HEX_INTEGER.fullmatch(word) is not None
    if is_hex or _DECIMAL_INTEGER.fullmatch(word):
        if len(word) > _MOST_DIGITS:
            return word, f"this number has more than {_MOST_DIGITS} digits; quote it if it is text"
        return int(word, 16 if is_hex else 10), None
    if _FLOAT.fullmatch(word):
        value = float(_DOT_OF_INF_AND_NAN.sub("", word))
        if not math.isfinite(value):
            return (
                word,
                "Kubernetes cannot represent this number; write it in digits, or quote it if it is text",
            )
        return value, None
    return word, None

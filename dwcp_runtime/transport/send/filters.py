"""Match file names against `--include` and `--exclude` patterns with rsync's semantics. No I/O.

The rules follow "PATTERN MATCHING RULES" in rsync(1) and, where that is silent, `rule_matches` in rsync's
exclude.c. The tests compare the results with the real rsync. As in rsync, patterns match bytes, not
characters.
"""

from __future__ import annotations

import os
import re
import string
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final

_CLASSES: Final = {
    "alnum": string.ascii_letters + string.digits,
    "alpha": string.ascii_letters,
    "blank": " \t",
    "cntrl": "".join(map(chr, [*range(32), 127])),
    "digit": string.digits,
    "graph": string.ascii_letters + string.digits + string.punctuation,
    "lower": string.ascii_lowercase,
    "print": string.ascii_letters + string.digits + string.punctuation + " ",
    "punct": string.punctuation,
    "space": string.whitespace,
    "upper": string.ascii_uppercase,
    "xdigit": string.hexdigits,
}

_NEVER_MATCHES: Final = r"(?!)"


@dataclass(frozen=True, kw_only=True, slots=True)
class Rule:
    """One `--include` or `--exclude` pattern."""

    includes: bool
    directories_only: bool
    component_count: int
    """The number of trailing path components to match against; 0 for the whole path."""
    trailing_slash: bool
    """Whether a slash is appended to directory names before matching."""
    leading_slash: bool
    """Whether a slash is prepended to the path before matching."""
    pattern: re.Pattern[str]

    def matches(self, name: str, *, is_directory: bool) -> bool:
        """Return whether the rule applies to a file or directory.

        `name` is its path relative to the transfer root.
        """
        name = _as_latin1(name)
        if self.directories_only and not is_directory:
            return False
        if self.component_count:
            name = "/".join(name.split("/")[-self.component_count :])
        text = (
            ("/" if self.leading_slash else "") + name + ("/" if self.trailing_slash and is_directory else "")
        )
        return self.pattern.fullmatch(text) is not None


class Filters:
    """An ordered list of rules. The first match wins, and a name that matches no rule is sent."""

    def __init__(self, rules: Sequence[Rule] = ()) -> None:
        self.rules = rules

    def excludes(self, name: str, *, is_directory: bool) -> bool:
        """Return whether the entry is excluded. Excluding a directory excludes all its contents."""
        for rule in self.rules:
            if rule.matches(name, is_directory=is_directory):
                return not rule.includes
        return False


def parse_rules(lines: Iterable[tuple[str, bool]]) -> list[Rule]:
    """Parse (pattern, includes) pairs. The prefixes `+ ` and `- ` and the pattern `!` work as in rsync."""
    rules: list[Rule] = []
    for text, includes in lines:
        if text == "!":
            rules.clear()
        elif text[:2] in ("+ ", "- "):
            rules.append(parse_rule(text[2:], includes=text[0] == "+"))
        elif text:
            rules.append(parse_rule(text, includes=includes))
    return rules


def patterns_in_file(text: str) -> list[str]:
    """Return the patterns in a file, one per line. Skip empty lines and lines that start with `#` or `;`."""
    lines = text.replace("\r\n", "\n").split("\n")
    return [line for line in lines if line and line[0] not in "#;"]


def parse_rule(pattern: str, *, includes: bool) -> Rule:
    pattern = _as_latin1(pattern)
    directories_only = len(pattern) > 1 and pattern.endswith("/")
    pattern = pattern[:-1] if directories_only else pattern
    has_wildcards = any(char in pattern for char in "*[?")
    has_double_star = "**" in pattern
    starts_with_double_star = has_double_star and pattern.startswith("**")
    slashes = pattern.count("/")
    anchored = pattern.startswith("/")
    body = pattern[1:] if anchored else pattern
    expression = _to_regex(body) if has_wildcards else re.escape(body)
    if has_double_star and not anchored and not starts_with_double_star:
        # The match may start at any path component.
        expression = f"(?:.*/)?{expression}"
    return Rule(
        includes=includes,
        directories_only=directories_only,
        component_count=0 if anchored or has_double_star else slashes + 1,
        trailing_slash=has_double_star and pattern.endswith("***"),
        leading_slash=starts_with_double_star,
        pattern=re.compile(expression, re.DOTALL),
    )


def _as_latin1(text: str) -> str:
    """Return a string that has one character for each byte of the name."""
    return text if text.isascii() else os.fsencode(text).decode("latin-1")


def _to_regex(pattern: str) -> str:
    parts: list[str] = []
    position = 0
    while position < len(pattern):
        char = pattern[position]
        position += 1
        if char == "*":
            stars = len(pattern) - len(pattern[position:].lstrip("*")) - position + 1
            position += stars - 1
            parts.append(".*" if stars > 1 else "[^/]*")
        elif char == "?":
            parts.append("[^/]")
        elif char == "[":
            character_class, position = _parse_character_class(pattern, position)
            parts.append(character_class)
        elif char == "\\":
            parts.append(re.escape(pattern[position]) if position < len(pattern) else _NEVER_MATCHES)
            position += 1
        else:
            parts.append(re.escape(char))
    return "".join(parts)


def _parse_character_class(pattern: str, position: int) -> tuple[str, int]:
    """Translate the character class that starts at `position`, just after its `[`.

    Return the regex and the end position.
    """
    inverted = pattern[position : position + 1] in ("!", "^")
    position += inverted
    ranges: list[str] = []
    previous, first = "", True
    while position < len(pattern) and (first or pattern[position] != "]"):
        char, first = pattern[position], False
        if char == "-" and previous and pattern[position + 1 : position + 2] not in ("", "]"):
            position += 1
            if pattern[position] == "\\":
                position += 1
            if position >= len(pattern):
                break
            if previous <= pattern[position]:
                ranges.append(f"{re.escape(previous)}-{re.escape(pattern[position])}")
            previous = ""
        elif pattern.startswith("[:", position) and (end := pattern.find("]", position + 2)) > 0:
            name = pattern[position + 2 : end]
            if name.endswith(":"):
                if name[:-1] not in _CLASSES:
                    return _NEVER_MATCHES, len(pattern)
                ranges.append(re.escape(_CLASSES[name[:-1]]))
                position, previous = end, ""
            else:
                ranges.append(re.escape("["))
                previous = "["
        else:
            if char == "\\":
                position += 1
            if position >= len(pattern):
                break
            previous = pattern[position]
            ranges.append(re.escape(previous))
        position += 1
    if position >= len(pattern):
        return _NEVER_MATCHES, position
    # Empty ranges match nothing.
    if not ranges:
        return ("[^/]" if inverted else _NEVER_MATCHES), position + 1
    return f"(?!/)[{'^' if inverted else ''}{''.join(ranges)}]", position + 1

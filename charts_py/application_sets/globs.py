"""Match paths against glob patterns in the ways that Argo CD does. No pattern takes exponential time."""

from __future__ import annotations

import re
from fnmatch import fnmatchcase
from functools import lru_cache
from typing import Final

_ALTERNATIVES: Final = re.compile(r"(?<!\\)\{([^{}]*)\}")
_TERM: Final = re.compile(r"\*\*|\[[^]]+\]|.", re.DOTALL)
_MAX_PATTERNS: Final = 1000
"""Each pair of braces multiplies the patterns, so a short text could otherwise exhaust the memory."""


def has_too_many_alternatives(pattern: str) -> bool:
    """Return whether a pattern must be refused, because the other functions would match nothing with it."""
    return not _alternatives(pattern)


def matches_file(pattern: str, path: str) -> bool:
    """Match like `directory.include` and `directory.exclude`: `*` also matches `/`, and `{a,b}` either."""
    return any(fnmatchcase(path, alternative) for alternative in _alternatives(pattern))


def matches_directory(pattern: str, path: str) -> bool:
    """Match like the Git directory generator, in which `*` matches within one path segment."""
    pattern_segments = _in_python_syntax(pattern).split("/")
    segments = path.split("/")
    return len(pattern_segments) == len(segments) and all(
        map(fnmatchcase, segments, pattern_segments, strict=True)
    )


def matches_pathspec(pattern: str, path: str) -> bool:
    """Match like `git ls-files`: `*` also matches `/`, and a directory matches the files below it."""
    return pattern == "." or path.startswith(f"{pattern}/") or fnmatchcase(path, _in_python_syntax(pattern))


def matches_recursively(pattern: str, path: str) -> bool:
    """Match like `valueFiles`: `*` matches within one segment, and `**` any number of segments."""
    segments = path.split("/")
    return any(_matches_segments(alternative, segments) for alternative in _alternatives(pattern))


@lru_cache(maxsize=1024)
def matches_url(pattern: str, url: str) -> bool:
    """Match like `sourceRepos`: `*` matches within one segment, and `**` also across segments."""
    positions = {0}  # The numbers of characters that the pattern can have matched so far.
    for term in _TERM.findall(_in_python_syntax(pattern)):
        if term in ("*", "**"):
            for position in range(min(positions, default=len(url)), len(url)):
                if position in positions and (term == "**" or url[position] != "/"):
                    positions.add(position + 1)
        else:
            positions.discard(len(url))
            positions = {position + 1 for position in positions if fnmatchcase(url[position], term)}
    return len(url) in positions


def _matches_segments(pattern: str, segments: list[str]) -> bool:
    positions = {0}  # The numbers of segments that the pattern can have matched so far.
    for part in _in_python_syntax(pattern).split("/"):
        if part == "**":
            positions = set(range(min(positions), len(segments) + 1))
        else:
            positions.discard(len(segments))
            positions = {position + 1 for position in positions if fnmatchcase(segments[position], part)}
        if not positions:
            return False
    return len(segments) in positions


@lru_cache(maxsize=1024)
def _in_python_syntax(pattern: str) -> str:
    """Translate a negated class and an escaped character, which `fnmatch` writes differently."""
    pattern = re.sub(r"\\([*?\[])", r"[\1]", pattern.replace("[^", "[!"))
    return re.sub(r"\\(.)", r"\1", pattern)


@lru_cache(maxsize=256)
def _alternatives(pattern: str) -> list[str]:
    """Expand the braces in a pattern. Return nothing if there are too many alternatives."""
    expanded: list[str] = []
    pending = [pattern]
    while pending:
        candidate = pending.pop()
        braces = _ALTERNATIVES.search(candidate)
        if braces is None:
            expanded.append(candidate)
            continue

        choices = braces[1].split(",")
        if len(expanded) + len(pending) + len(choices) > _MAX_PATTERNS:
            return []
        for choice in choices:
            pending.append(candidate[: braces.start()] + choice + candidate[braces.end() :])
    return expanded

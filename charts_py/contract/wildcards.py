"""Match names against shell-style patterns, most of which are plain names."""

from __future__ import annotations

from fnmatch import fnmatchcase


def matches_wildcards(name: str, pattern: str) -> bool:
    """Return the result of `fnmatchcase`, which would compile a regular expression for a plain name too."""
    if "*" in pattern or "?" in pattern or "[" in pattern:
        return fnmatchcase(name, pattern)
    return name == pattern

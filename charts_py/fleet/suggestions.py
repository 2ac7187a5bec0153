"""Find the closest match to a misspelled word, for "did you mean" suggestions."""

from __future__ import annotations

from collections.abc import Iterable

_MAX_WORD_LENGTH = 64
"""Longer words are not compared, because the time grows with the square of their length."""


def closest_match(word: str, candidates: Iterable[str]) -> str | None:
    """Return the candidate with the fewest edits from `word`, or None if more than a third of it must change.

    An edit inserts, deletes or replaces a character, or swaps two adjacent ones. Case is ignored.
    """
    if not 0 < len(word) <= _MAX_WORD_LENGTH:
        return None
    best: str | None = None
    limit = max(1, len(word) // 3) + 1
    for candidate in candidates:
        if abs(len(candidate) - len(word)) >= limit:
            continue
        edits = _edit_distance(word.lower(), candidate.lower())
        if edits < limit:
            best, limit = candidate, edits
    return best


def _edit_distance(left: str, right: str) -> int:
    """Return the optimal string alignment distance between two strings."""
    second_last_row: list[int] = []
    last_row = list(range(len(right) + 1))
    for i, a in enumerate(left, start=1):
        row = [i]
        for j, b in enumerate(right, start=1):
            cost = min(last_row[j] + 1, row[j - 1] + 1, last_row[j - 1] + (a != b))
            if i > 1 and j > 1 and a == right[j - 2] and left[i - 2] == b:
                cost = min(cost, second_last_row[j - 2] + 1)
            row.append(cost)
        second_last_row, last_row = last_row, row
    return last_row[-1]

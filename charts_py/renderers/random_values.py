"""Mark the values that differ between two renderings of one commit, such as generated passwords. No I/O."""

from __future__ import annotations

import re
from typing import Any, Final

from charts_py.contract.manifest import Manifest, ObjectId

RANDOM: Final = "(random)"
_RUN_OF_MARKS: Final = re.compile(r"\(random\)(\s+\(random\))+")


def mask_random(first: Manifest, second: Manifest) -> tuple[Manifest, list[str]]:
    """Return an object with a mark for everything that differs in its second rendering, and those fields."""
    fields: list[str] = []
    masked = _masked(first, second, "", fields) if first["kind"] == second["kind"] else first
    return masked, [f"{ObjectId.of(masked)} {field}" for field in fields]


def _masked(first: Any, second: Any, field: str, fields: list[str]) -> Any:
    if first == second:
        return first
    if isinstance(first, dict) and isinstance(second, dict):
        prefix = f"{field}." if field else ""
        return {
            key: _masked(value, second.get(key, value), prefix + key, fields) for key, value in first.items()
        }
    if isinstance(first, list) and isinstance(second, list) and len(first) == len(second):
        pairs = enumerate(zip(first, second, strict=True))
        return [_masked(one, other, f"{field}[{index}]", fields) for index, (one, other) in pairs]
    if isinstance(first, dict | list):
        return first
    fields.append(field)
    if not isinstance(first, str) or not isinstance(second, str):
        return RANDOM
    # Only the random words are masked, so that another change in the same text is still reported.
    stable_words = set(second.split())
    masked = re.sub(r"\S+", lambda word: word[0] if word[0] in stable_words else RANDOM, first)
    return _RUN_OF_MARKS.sub(RANDOM, masked)

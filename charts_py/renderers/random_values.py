"""Mark the values that differ between two renderings of one commit, such as generated passwords. No I/O.

Such a value appears as `(random)`. A sync replaces it, so the diff reports `random-value-rotated`, unless the
Application ignores that path with `RespectIgnoreDifferences=true`.

An encoded value that is partly random is not compared at all.
"""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any, Final

from charts_py.contract.accessors import text
from charts_py.inputs.positions import KeyPath
from charts_py.renderers.errors import NotRenderedError
from charts_py.renderers.objects import RandomField, RenderedObject, Rendering
from charts_py.renderers.random_marks import RANDOM

_RUN_OF_MARKS: Final = re.compile(r"\(random\)(\s+\(random\))+")


def mask_random(first: Rendering, second: Rendering) -> Rendering:
    """Return a rendering with a mark for everything that differs in a second one."""
    if _kinds(first) != _kinds(second):
        raise NotRenderedError("Two renderings have different objects.", "Review it manually.")
    objects, random_fields = [], []
    for (manifest, origin), (other, _) in zip(first.objects, second.objects, strict=True):
        fields: list[KeyPath] = []
        masked = _masked(manifest, other, (), fields)
        objects.append(RenderedObject(masked, origin))
        random_fields += [
            RandomField(masked["kind"], text(masked, "metadata", "name"), field) for field in fields
        ]
    return replace(first, may_be_random=False, objects=tuple(objects), random_fields=tuple(random_fields))


def _kinds(rendering: Rendering) -> list[str]:
    return [rendered.manifest["kind"] for rendered in rendering.objects]


def _masked(first: Any, second: Any, field: KeyPath, fields: list[KeyPath]) -> Any:
    if first == second:
        return first
    if isinstance(first, dict) and isinstance(second, dict):
        return {
            key: _masked(value, second.get(key, value), (*field, key), fields) for key, value in first.items()
        }
    if isinstance(first, list) and isinstance(second, list) and len(first) == len(second):
        pairs = enumerate(zip(first, second, strict=True))
        return [_masked(one, other, (*field, index), fields) for index, (one, other) in pairs]
    if isinstance(first, dict | list):
        return first
    fields.append(field)
    if not isinstance(first, str) or not isinstance(second, str):
        return RANDOM
    # Only the random words are masked, so that another change in the same text is still reported.
    stable_words = set(second.split())
    masked = re.sub(r"\S+", lambda word: word[0] if word[0] in stable_words else RANDOM, first)
    return _RUN_OF_MARKS.sub(RANDOM, masked)

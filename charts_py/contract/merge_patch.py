"""Patch a JSON value, with a merge patch (RFC 7386) or at a single path."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from charts_py.contract.accessors import mapping


def merge_patch(target: Any, patch: Any) -> Any:
    """Return a copy of `target` with the patch. A value of None deletes its key."""
    if not isinstance(patch, dict):
        return patch
    merged = dict(mapping(target))
    for key, value in patch.items():
        if value is None:
            merged.pop(key, None)
        else:
            merged[key] = merge_patch(merged.get(key), value)
    return merged


def with_value(container: Any, steps: Sequence[str | int], value: Any) -> Any:
    """Return a copy of `container` that has `value` at a path, whose missing parents are created."""
    if not steps:
        return value
    step, *rest = steps
    if isinstance(step, int):
        entries = list(container) if isinstance(container, list) else []
        entries += [None] * (step + 1 - len(entries))
        entries[step] = with_value(entries[step], rest, value)
        return entries
    fields = container if isinstance(container, dict) else {}
    return {**fields, step: with_value(fields.get(step), rest, value)}

"""Add the affinity of the fleet file to that of a NovaCron pod, so that the pod must satisfy both.

A patch replaces lists, which would drop terms such as those that keep etcd members on separate nodes.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any


def combined(own: Mapping[str, Any], added: Mapping[str, Any]) -> dict[str, Any]:
    """Return both affinities as one. A malformed value of `added` is kept for the schema check."""
    result = dict(own)
    for key, value in added.items():
        present = own.get(key)
        if isinstance(present, Mapping) and isinstance(value, Mapping):
            result[key] = combined(present, value)
        elif isinstance(present, list) and isinstance(value, list):
            result[key] = _combined_lists(key, present, value)
        else:
            result[key] = value
    return result


def _combined_lists(key: str, own: list[Any], added: list[Any]) -> list[Any]:
    if key != "nodeSelectorTerms" or not added:
        return [*own, *(entry for entry in added if entry not in own)]
    # A node needs to match only one of these terms, so each must carry NovaCron's requirements.
    return [combined(ours, term) if isinstance(term, Mapping) else term for term in added for ours in own]

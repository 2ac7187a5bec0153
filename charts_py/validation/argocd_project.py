"""Evaluate which objects an Argo CD AppProject allows its Applications to sync and see.

An object that its project does not allow is invisible to Argo CD: it is neither compared nor pruned.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from charts_py.contract.accessors import mappings, text, value_at
from charts_py.contract.manifest import ObjectId
from charts_py.contract.wildcards import matches_wildcards


def allows(project: Mapping[str, Any], identity: ObjectId) -> bool:
    scope = "namespace" if identity.namespace else "cluster"
    if any(entry_matches(entry, identity) for entry in mappings(project, f"{scope}ResourceBlacklist")):
        return False
    if value_at(project, f"{scope}ResourceWhitelist") is None:
        return scope == "namespace"
    return any(entry_matches(entry, identity) for entry in mappings(project, f"{scope}ResourceWhitelist"))


def entry_matches(entry: Mapping[str, Any], identity: ObjectId) -> bool:
    """Return whether an entry of a project's resource list, or of ignoreDifferences, matches the object."""
    return (
        matches_wildcards(identity.group, text(entry, "group"))
        and matches_wildcards(identity.kind, text(entry, "kind"))
        and matches_wildcards(identity.name, text(entry, "name") or "*")
    )

"""What a project of Argo CD lets its Applications deliver and see.

An object that its project doesn't allow is invisible to Argo CD: it is neither compared nor pruned. Projects
allow what the tree holds, so the last object of a kind takes the permission to remove it along.
"""

from __future__ import annotations

from collections.abc import Mapping
from fnmatch import fnmatchcase
from typing import Any

from charts_py.contract.manifest import ObjectId
from charts_py.tree.checks.accessors import at, mappings, text


def sees(project: Mapping[str, Any], cluster: str, one: ObjectId) -> bool:
    """Whether Applications of the project see an object of a cluster, which `cluster` names or which is
    Argo CD's own. project: its spec."""
    return allows(project, one) and (
        not one.namespace
        or any(
            fnmatchcase(one.namespace, text(entry, "namespace"))
            and ("server" in entry or fnmatchcase(cluster, text(entry, "name")))
            for entry in mappings(project, "destinations")
        )
    )


def allows(project: Mapping[str, Any], one: ObjectId) -> bool:
    """Whether the project allows the object's kind."""
    scope = "namespace" if one.namespace else "cluster"
    if any(is_about(entry, one) for entry in mappings(project, f"{scope}ResourceBlacklist")):
        return False
    if at(project, f"{scope}ResourceWhitelist") is None:
        return scope == "namespace"
    return any(is_about(entry, one) for entry in mappings(project, f"{scope}ResourceWhitelist"))


def is_about(entry: Mapping[str, Any], one: ObjectId) -> bool:
    """Whether an entry of a project, or of ignoreDifferences, means the object."""
    return (
        fnmatchcase(one.group, text(entry, "group"))
        and fnmatchcase(one.kind, text(entry, "kind"))
        and fnmatchcase(one.name, text(entry, "name") or "*")
    )

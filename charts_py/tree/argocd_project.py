"""What a project of Argo CD lets its Applications deliver and see.

An object that its project doesn't allow is invisible to Argo CD: it is neither compared nor pruned. Projects
allow what the tree holds, so the last object of a kind takes the permission to remove it along.
"""

from __future__ import annotations

from collections.abc import Mapping
from fnmatch import fnmatchcase
from typing import Any

from charts_py.contract.manifest import ObjectId
from charts_py.tree.checks.accessors import mappings, text, value_at


def is_visible(project: Mapping[str, Any], cluster: str, identity: ObjectId) -> bool:
    """Whether Applications of the project see an object of a cluster, which `cluster` names or which is
    Argo CD's own. project: its spec."""
    return allows(project, identity) and (
        not identity.namespace
        or any(
            fnmatchcase(identity.namespace, text(entry, "namespace"))
            and ("server" in entry or fnmatchcase(cluster, text(entry, "name")))
            for entry in mappings(project, "destinations")
        )
    )


def allows(project: Mapping[str, Any], identity: ObjectId) -> bool:
    """Whether the project allows the object's kind."""
    scope = "namespace" if identity.namespace else "cluster"
    if any(entry_matches(entry, identity) for entry in mappings(project, f"{scope}ResourceBlacklist")):
        return False
    if value_at(project, f"{scope}ResourceWhitelist") is None:
        return scope == "namespace"
    return any(entry_matches(entry, identity) for entry in mappings(project, f"{scope}ResourceWhitelist"))


def entry_matches(entry: Mapping[str, Any], identity: ObjectId) -> bool:
    """Whether an entry of a project, or of ignoreDifferences, means the object."""
    return (
        fnmatchcase(identity.group, text(entry, "group"))
        and fnmatchcase(identity.kind, text(entry, "kind"))
        and fnmatchcase(identity.name, text(entry, "name") or "*")
    )

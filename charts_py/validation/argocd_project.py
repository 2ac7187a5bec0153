"""Evaluate what the `spec` of an AppProject allows, as `app_project_types.go` of Argo CD 3.6 does.

A pattern that starts with `!` denies what the rest of it matches, and allows everything else. One denial
overrides all other entries. An object that its project does not allow is neither compared nor pruned.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from charts_py.application_sets.globs import matches_file, matches_url
from charts_py.contract.accessors import mappings, text, texts, value_at
from charts_py.contract.manifest import ObjectId
from charts_py.contract.wildcards import matches_wildcards
lazy from charts_py.validation.schemas.check import matches_regex

_DENY: Final = "!"
_CLUSTER_KEYS: Final = ("name", "server")


def allows_source(project: Mapping[str, Any], url: str) -> bool:
    is_allowed = False
    for entry in texts(project, "sourceRepos"):
        is_denial = entry.startswith(_DENY)
        pattern = _normalized(entry.removeprefix(_DENY))
        is_match = entry == "*" or matches_url(pattern, _normalized(url))
        if is_denial and is_match:
            return False
        is_allowed |= is_denial or is_match
    return is_allowed


def _normalized(url: str) -> str:
    """Follow `NormalizeGitURL` of Argo CD."""
    url = url.strip().lower().removesuffix(".git")
    if "@" in url and "://" not in url:
        url = url.replace(":", "/", 1)
    return url.removeprefix("ssh://")


class Destinations:
    """The clusters and namespaces that a project allows.

    An Application gives either the name or the server of its cluster. Only Argo CD knows the other one, so a
    destination is refused only if no value of it would help.
    """

    def __init__(self, project: Mapping[str, Any]) -> None:
        self._entries = mappings(project, "destinations")
        has_denial = any(text(value).startswith(_DENY) for entry in self._entries for value in entry.values())
        # A fleet's project lists thousands of destinations literally.
        self._listed = set() if has_denial else set().union(*map(literal_destinations, self._entries))

    def allow(self, key: str, cluster: str, namespace: str) -> bool:
        """`key` says whether `cluster` is a `name` or a `server`."""
        if (key, cluster, namespace) in self._listed:
            return True
        is_allowed = False
        for entry in self._entries:
            given, other = text(entry, key), text(entry, "server" if key == "name" else "name")
            is_cluster = _matches(given, cluster) or other == "*"
            if _matches(text(entry, "namespace"), namespace):
                if given.startswith(_DENY) and not _matches(given, cluster):
                    return False
                # An entry with a plain name and a plain server describes one cluster.
                may_be_cluster = bool(other) and (not given or any(sign in other for sign in "!*?[{"))
                is_allowed |= is_cluster or may_be_cluster
            elif is_cluster and text(entry, "namespace").startswith(_DENY):
                return False
        return is_allowed


def literal_destinations(entry: Mapping[str, Any]) -> set[tuple[str, str, str]]:
    return {(key, text(entry, key), text(entry, "namespace")) for key in _CLUSTER_KEYS}


def _matches(pattern: str, value: str) -> bool:
    return matches_file(pattern.removeprefix(_DENY), value) != pattern.startswith(_DENY)


def allows_application_namespace(project: Mapping[str, Any], namespace: str) -> bool:
    """Evaluate `sourceNamespaces`, which has regular expressions between slashes, but no denials."""
    for pattern in texts(project, "sourceNamespaces"):
        is_regex = len(pattern) > 2 and pattern[0] == pattern[-1] == "/"
        if matches_regex(pattern[1:-1], namespace) if is_regex else matches_file(pattern, namespace):
            return True
    return False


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

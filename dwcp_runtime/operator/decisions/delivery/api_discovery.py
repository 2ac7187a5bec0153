"""What a cluster can do, as its API server tells it by discovery."""

from __future__ import annotations

import sys
from collections.abc import Collection, Iterable
from dataclasses import dataclass

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.kube.kind import Kind


@dataclass(frozen=True, kw_only=True)
class ServedApis:
    groups: frozenset[str] = frozenset()
    """API groups that the cluster knows; none before the first look."""
    missing_kinds: frozenset[Kind] = frozenset()
    """Kinds that it has no place for, though it knows their group."""


def parse_discovery(response: Manifest, required: Iterable[Kind]) -> ServedApis:
    """told: an APIGroupDiscoveryList, or the APIGroupList of an API server that knows no other."""
    if "items" not in response:
        return ServedApis(groups=frozenset(each["name"] for each in response.get("groups") or ()))
    kinds_by_group: dict[str, set[Kind]] = {}
    stale_groups = set()
    for group in response["items"]:
        # There may be hundreds of clusters.
        name = sys.intern(group["metadata"]["name"])
        kinds = kinds_by_group.setdefault(name, set())
        for version in group.get("versions") or ():
            if version.get("freshness") == "Stale":
                # Another server has them, and doesn't answer.
                stale_groups.add(name)
            for each in version.get("resources") or ():
                kind = (each.get("responseKind") or {}).get("kind", "")
                kinds.add(Kind(f"{name}/{version['version']}", kind, None))
    # Ours are defined by what is sent.
    reliable_groups = kinds_by_group.keys() - stale_groups - {names.API_GROUP}
    missing = (
        each
        for each in required
        if (group := api_group(each.api_version)) in reliable_groups and each not in kinds_by_group[group]
    )
    return ServedApis(groups=frozenset(kinds_by_group), missing_kinds=frozenset(missing))


def skipped_kind_messages(kinds: Collection[Kind]) -> tuple[str, ...]:
    """What people are told of objects of these kinds."""
    by_group: dict[str, list[str]] = {}
    for kind in sorted(kinds):
        by_group.setdefault(kind.api_version, []).append(kind.kind)
    return tuple(
        f"the cluster does not serve {' or '.join(kind_names)} in {group}, so those objects are skipped"
        for group, kind_names in by_group.items()
    )


def api_group(api_version: str) -> str:
    """The group of an `apiVersion`; empty for the core's."""
    group, slash, _ = api_version.rpartition("/")
    return group if slash else ""

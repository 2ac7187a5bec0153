"""What a cluster can do, as its API server tells it by discovery."""

from __future__ import annotations

import sys
from collections.abc import Collection, Iterable
from dataclasses import dataclass

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.kube.kind import Kind


@dataclass(frozen=True, kw_only=True)
class Served:
    groups: frozenset[str] = frozenset()
    """API groups that the cluster knows; none before the first look."""
    lacking: frozenset[Kind] = frozenset()
    """Kinds that it has no place for, though it knows their group."""


def served(told: Manifest, wanted: Iterable[Kind]) -> Served:
    """told: an APIGroupDiscoveryList, or the APIGroupList of an API server that knows no other."""
    if "items" not in told:
        return Served(groups=frozenset(each["name"] for each in told.get("groups") or ()))
    known: dict[str, set[Kind]] = {}
    silent = set()
    for group in told["items"]:
        # There may be hundreds of clusters.
        name = sys.intern(group["metadata"]["name"])
        kinds = known.setdefault(name, set())
        for version in group.get("versions") or ():
            if version.get("freshness") == "Stale":
                # Another server has them, and doesn't answer.
                silent.add(name)
            for each in version.get("resources") or ():
                kind = (each.get("responseKind") or {}).get("kind", "")
                kinds.add(Kind(f"{name}/{version['version']}", kind, None))
    # Ours are defined by what is sent.
    judged = known.keys() - silent - {names.API_GROUP}
    lacking = (
        each for each in wanted if (group := group_of(each.group)) in judged and each not in known[group]
    )
    return Served(groups=frozenset(known), lacking=frozenset(lacking))


def left_out(kinds: Collection[Kind]) -> tuple[str, ...]:
    """What people are told of objects of these kinds."""
    by_group: dict[str, list[str]] = {}
    for each in sorted(kinds):
        by_group.setdefault(each.group, []).append(each.kind)
    return tuple(
        f"the cluster does not serve {' or '.join(found)} in {group}, so those objects are skipped"
        for group, found in by_group.items()
    )


def group_of(version: str) -> str:
    """The group of an `apiVersion`; empty for the core's."""
    group, slash, _ = version.rpartition("/")
    return group if slash else ""

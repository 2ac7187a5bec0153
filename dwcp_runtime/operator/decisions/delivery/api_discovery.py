"""Parse Kubernetes API discovery to learn which API groups and kinds a cluster serves."""

from __future__ import annotations

import sys
from collections.abc import Collection, Iterable
from dataclasses import dataclass

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.kube.kind import Kind


@dataclass(frozen=True, kw_only=True)
class ServedApis:
    """The result of API discovery in one cluster."""

    groups: frozenset[str] = frozenset()
    """The API groups that the cluster serves. Empty before the first discovery."""
    missing_kinds: frozenset[Kind] = frozenset()
    """Required kinds that the cluster does not serve even though it serves their group."""


def parse_discovery(response: Manifest, required: Iterable[Kind]) -> ServedApis:
    """Return the served API groups and the required kinds that they lack.

    Args:
        response: An APIGroupDiscoveryList, or an APIGroupList if the API server lacks aggregated discovery.
    """
    if "items" not in response:
        return ServedApis(groups=frozenset(each["name"] for each in response.get("groups") or ()))
    kinds_by_group: dict[str, set[Kind]] = {}
    stale_groups = set()
    for group in response["items"]:
        # Intern the name, because there may be hundreds of clusters.
        name = sys.intern(group["metadata"]["name"])
        kinds = kinds_by_group.setdefault(name, set())
        for version in group.get("versions") or ():
            if version.get("freshness") == "Stale":
                # The group belongs to an aggregated API server that is not responding.
                stale_groups.add(name)
            for each in version.get("resources") or ():
                kind = (each.get("responseKind") or {}).get("kind", "")
                kinds.add(Kind(f"{name}/{version['version']}", kind, None))
    # NovaCron's own kinds are defined by the CRDs that we are about to apply.
    reliable_groups = kinds_by_group.keys() - stale_groups - {names.API_GROUP}
    missing = (
        each
        for each in required
        if (group := api_group(each.api_version)) in reliable_groups and each not in kinds_by_group[group]
    )
    return ServedApis(groups=frozenset(kinds_by_group), missing_kinds=frozenset(missing))


def skipped_kind_messages(kinds: Collection[Kind]) -> tuple[str, ...]:
    """Return one status message per API version, saying that objects of these kinds are skipped."""
    by_group: dict[str, list[str]] = {}
    for kind in sorted(kinds):
        by_group.setdefault(kind.api_version, []).append(kind.kind)
    return tuple(
        f"the cluster does not serve {' or '.join(kind_names)} in {group}, so those objects are skipped"
        for group, kind_names in by_group.items()
    )


def api_group(api_version: str) -> str:
    """Return the group of an `apiVersion`, or an empty string for the core group."""
    group, slash, _ = api_version.rpartition("/")
    return group if slash else ""

"""The status of a NovaCronCluster: what its regions are like, as far as they are in this cluster.

A region is a cluster, and the operator sees its own. If the object waited for regions elsewhere, a delivery
that goes region by region would never leave the first one.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.decisions.conditions import Part, State, condition, holds, judged
from dwcp_runtime.operator.decisions.region_status import progressed

GITOPS = "GitOps"

NOT_MANAGED = Part(
    State.BROKEN,
    "NotManaged",
    "no controller in this cluster deploys regions. Run `novacron operator deployment | kubectl apply -f "
    "-` and apply a NovaCronCluster, or deploy from Git and set management: GitOps",
)
"""What is to be said of an object with `management: Operator`."""


def status(cluster: Manifest, region: Manifest | None, now: float) -> dict[str, Any]:
    """The whole `status`. region: the NovaCronRegion of this cluster, with its newest status."""
    spec, there = cluster["spec"], (region or {}).get("status") or {}
    listed = [each["name"] for each in spec["regions"]]
    here = region["metadata"]["name"] if region is not None else None
    part = _here(region, listed)
    part = replace(part, message=part.message + _scaled(spec, region))
    found: dict[str, Any] = {
        **judged(cluster, [part], now, progressed=progressed(there)),
        "regions": [
            {"name": name, "ready": part.state is State.READY, "message": part.message}
            if name == here
            else {"name": name, "message": "runs in another cluster; see the NovaCronRegion there"}
            for name in listed
        ],
    }
    members = there.get("consensus")
    if members and here in listed:
        found["consensus"] = members
    return found


def _here(region: Manifest | None, listed: list[str]) -> Part:
    if region is None or region["metadata"]["name"] not in listed:
        return Part(
            State.CHANGING,
            "RegionMissing",
            "this cluster does not have a NovaCronRegion for any listed region yet",
        )
    found = region.get("status") or {}
    name, ready = region["metadata"]["name"], condition(found, "Ready")
    if not ready or found.get("observedGeneration") != region["metadata"]["generation"]:
        return Part(State.CHANGING, "RegionNotObserved", f"{name}: not reconciled yet")
    told = f"{name}: {ready['message']}"
    if holds(found, "Ready"):
        others = ", ".join(each for each in listed if each != name)
        more = f"; regions in other clusters are not observed from here: {others}" if others else ""
        return Part(State.READY, "RegionReady", told + more)
    return Part(State.BROKEN if holds(found, "Degraded") else State.CHANGING, ready["reason"], told)


def _scaled(spec: Mapping[str, Any], region: Manifest | None) -> str:
    """What to tell whoever has scaled the cluster: its number is the home region's, and only that one's own
    object is obeyed."""
    here = _nodes(spec)
    wanted = _nodes(region["spec"]) if region is not None else None
    if region is None or here is None or wanted is None or here == wanted:
        return ""
    return (
        f"; dwcp.acp.nodes is {here} on this object but has no effect, because the region specifies "
        f"{wanted} consensus members. Change the fleet file, or run `kubectl scale "
        f"novacronregion/{region['metadata']['name']}`"
    )


def _nodes(spec: Mapping[str, Any]) -> int | None:
    found: int | None = spec.get("dwcp", {}).get("acp", {}).get("nodes")
    return found

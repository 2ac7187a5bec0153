"""The status of a NovaCronCluster whose regions the operator applies."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.decisions.conditions import Part, State, condition, holds, judged
from dwcp_runtime.operator.decisions.delivery.upgrade_order import Running
from dwcp_runtime.operator.decisions.region_status import progressed

REMARKS: Final = "WithoutAddOns"
"""The reason of a ready platform that does without something."""


@dataclass(frozen=True, kw_only=True)
class Seen:
    name: str
    region: Manifest | None = None
    """Its NovaCronRegion, as last seen."""
    problem: Part | None = None
    """What keeps the operator from bringing it about. The region itself may run."""
    settling: bool = False
    """Whether something was sent just now, of which the region's own status can't speak yet."""
    waits: str | None = None
    """What its new version waits for."""
    loses: str | None = None
    """What it keeps until it is its turn to lose it."""
    remarks: tuple[str, ...] = ()
    """What it does without, and fields that others keep."""
    without: tuple[str, ...] = ()
    """Settings that its cluster has no add-on for."""
    last_seen: str | None = None
    """When its cluster answered last, where it doesn't now."""
    version: str | None = None
    """That of an earlier status, until the region is seen. A region without one was never delivered."""


def kept(region: Manifest) -> Manifest:
    """What of a NovaCronRegion is looked at. There may be hundreds."""
    metadata, spec = region["metadata"], region["spec"]
    return {
        **{key: region[key] for key in ("apiVersion", "kind", "status") if key in region},
        "metadata": {key: metadata[key] for key in _KEPT_OF_METADATA if key in metadata},
        "spec": {key: spec[key] for key in _KEPT_OF_SPEC if key in spec},
    }


_KEPT_OF_METADATA: Final = ("name", "uid", "generation", "resourceVersion", "labels")
_KEPT_OF_SPEC: Final = ("version", "serviceMesh", "dwcp")


def not_registered(region: str) -> Part:
    """Nobody has said where the region's cluster is."""
    where = f"{region} -n {names.SYSTEM_NAMESPACE}"
    return Part(
        State.BROKEN,
        "ClusterNotRegistered",
        f"no Secret in {names.SYSTEM_NAMESPACE} registers the region's cluster. Create one from its "
        f"kubeconfig with `kubectl create secret generic {where} --from-file=kubeconfig=FILE` and `kubectl "
        f"label secret {where} {labels.REGION}={region}`",
    )


def taken(region: str, secret: Manifest, tenant: str) -> str:
    """What to do where another region has the cluster already."""
    name = f"{secret['metadata'].get('namespace', names.SYSTEM_NAMESPACE)}/{secret['metadata']['name']}"
    return (
        f"Secret {name} points to the cluster of {tenant}, and a cluster can host only one region. Nothing "
        f"was applied. Point the Secret to the cluster of {region}"
    )


def failing(error: str) -> str:
    """What to do where an API server answers that something went wrong there."""
    if "webhook" not in error:
        return f"the cluster's API server returned an error: {error}"
    return (
        "an admission webhook in the cluster is failing and blocks all changes. Fix the webhook or delete "
        f"its configuration: {error}"
    )


def running(seen: Seen) -> Running:
    """Its version. The region must have been seen."""
    region = seen.region or {}
    return Running(
        name=seen.name,
        asked=region["spec"]["version"],
        settled=(region.get("status") or {}).get("version"),
        ready=seen.problem is None and _of_region(replace(seen, waits=None, loses=None)).state is State.READY,
    )


def status(
    cluster: Manifest,
    regions: Sequence[Seen],
    now: float,
    *,
    paused: bool = False,
    removal: Mapping[str, str] | None = None,
) -> dict[str, Any]:
    """The whole `status`. removal: of a region that the spec doesn't name any more."""
    parts = {each.name: each.problem or _of_region(each) for each in regions}
    told = []
    if paused:
        why = f"paused: no changes are applied while the annotation {labels.PAUSED} is true"
        told.append(Part(State.READY, "Paused", why, notable=True))
    for name, part in parts.items():
        if part.state is not State.READY:
            told.append(replace(part, message=f"{name}: {part.message}"))
    # All of them in one, since there may be a hundred.
    if ready := ", ".join(name for name, part in parts.items() if part.state is State.READY):
        told.append(Part(State.READY, "RegionsReady", f"ready: {ready}"))
    told += _remarks(regions)
    further = max((progressed((each.region or {}).get("status") or {}) for each in regions), default=0.0)
    found: dict[str, Any] = {
        **judged(cluster, told, now, progressed=further),
        "regions": [_entry(each, parts[each.name]) for each in regions],
    }
    return found if removal is None else {**found, "removal": dict(removal)}


def _remarks(regions: Sequence[Seen]) -> list[Part]:
    """Each once, with the regions that it is about unless it is about all."""
    by_remark: dict[str, list[str]] = {}
    for each in regions:
        for remark in each.remarks:
            by_remark.setdefault(remark, []).append(each.name)
    told = [
        remark if len(about) == len(regions) else f"{', '.join(about)}: {remark}"
        for remark, about in by_remark.items()
    ]
    return [Part(State.READY, REMARKS, each, notable=True) for each in told]


def _entry(seen: Seen, part: Part) -> dict[str, Any]:
    asked = ((seen.region or {}).get("spec") or {}).get("version")
    found = {
        "name": seen.name,
        "ready": part.state is State.READY,
        "message": "; ".join([part.message, *seen.remarks]),
        "version": asked or seen.version,
        "without": list(seen.without),
        "lastSeen": seen.last_seen,
    }
    return {key: value for key, value in found.items() if value not in (None, [])}


def _of_region(seen: Seen) -> Part:
    """What the region's own operator says of it, as far as that speaks of what is wanted now."""
    if seen.region is None:
        return Part(State.CHANGING, "Delivering", "applying the region's objects")
    found = seen.region.get("status") or {}
    ready = condition(found, "Ready")
    is_old = found.get("observedGeneration") != seen.region["metadata"]["generation"]
    if seen.settling or not ready or is_old:
        return Part(
            State.CHANGING,
            "Delivering",
            "the objects were applied; waiting for the region's operator to reconcile them",
        )
    if holds(found, "Ready"):
        if seen.waits is not None:
            return Part(State.CHANGING, "VersionWaits", seen.waits)
        if seen.loses is not None:
            told = (
                f"the region keeps {seen.loses} for now, because only one region is scaled down or removed "
                "per hour"
            )
            return Part(State.CHANGING, "LossWaits", told)
        return Part(State.READY, "RegionReady", ready["message"])
    state = State.BROKEN if holds(found, "Degraded") else State.CHANGING
    return Part(state, ready["reason"], ready["message"])

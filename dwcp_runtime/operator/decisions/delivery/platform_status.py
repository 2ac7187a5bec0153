"""Compute the status of a NovaCronCluster (a platform) whose regions the operator deploys."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.decisions.conditions import (
    ComponentHealth,
    Health,
    build_conditions,
    find_condition,
    is_condition_true,
)
from dwcp_runtime.operator.decisions.delivery.upgrade_order import RegionVersion
from dwcp_runtime.operator.decisions.region_status import last_progress_time

WITHOUT_ADD_ONS: Final = "WithoutAddOns"
"""The reason of the Ready condition if the platform is ready but some region has notes."""


@dataclass(frozen=True, kw_only=True)
class ObservedRegion:
    """What the hub knows about one region."""

    name: str
    region: Manifest | None = None
    """The NovaCronRegion as it was last read."""
    problem: ComponentHealth | None = None
    """What prevents the operator from deploying the region. The region itself may still be running."""
    settling: bool = False
    """Whether objects were applied so recently that the region's status cannot reflect them yet."""
    upgrade_wait_reason: str | None = None
    """Why the region has not received the new version yet."""
    deferred_scale_down: str | None = None
    """A description of what the region keeps until it gets the removal slot."""
    notes: tuple[str, ...] = ()
    """Messages about skipped features and about fields that other managers own."""
    skipped_settings: tuple[str, ...] = ()
    """Settings for which the region's cluster lacks the add-on."""
    last_seen: str | None = None
    """When the cluster last responded. Set only while it is unreachable."""
    version: str | None = None
    """The version from an earlier status, used until the region is observed. A region without one was never
    deployed.
    """


def trim_region(region: Manifest) -> Manifest:
    """Return only the fields of a NovaCronRegion that the hub reads. There may be hundreds of regions."""
    metadata, spec = region["metadata"], region["spec"]
    return {
        **{key: region[key] for key in ("apiVersion", "kind", "status") if key in region},
        "metadata": {key: metadata[key] for key in _METADATA_KEYS if key in metadata},
        "spec": {key: spec[key] for key in _SPEC_KEYS if key in spec},
    }


_METADATA_KEYS: Final = ("name", "uid", "generation", "resourceVersion", "labels")
_SPEC_KEYS: Final = ("version", "serviceMesh", "dwcp")


def not_registered(region: str) -> ComponentHealth:
    """Return the health of a region whose cluster no Secret registers."""
    secret_args = f"{region} -n {names.SYSTEM_NAMESPACE}"
    return ComponentHealth(
        Health.DEGRADED,
        "ClusterNotRegistered",
        f"no Secret in {names.SYSTEM_NAMESPACE} registers the region's cluster. Create one from its "
        f"kubeconfig with `kubectl create secret generic {secret_args} --from-file=kubeconfig=FILE` and "
        f"`kubectl label secret {secret_args} {labels.REGION}={region}`",
    )


def cluster_taken_message(region: str, secret: Manifest, occupant: str) -> str:
    """Return the message for a Secret that points to the cluster of another region."""
    name = f"{secret['metadata'].get('namespace', names.SYSTEM_NAMESPACE)}/{secret['metadata']['name']}"
    return (
        f"Secret {name} points to the cluster of {occupant}, and a cluster can host only one region. Nothing "
        f"was applied. Point the Secret to the cluster of {region}"
    )


def server_error_message(error: str) -> str:
    """Return the message for an internal error of a region's API server."""
    if "webhook" not in error:
        return f"the cluster's API server returned an error: {error}"
    return (
        "an admission webhook in the cluster is failing and blocks all changes. Fix the webhook or delete "
        f"its configuration: {error}"
    )


def region_version(observed: ObservedRegion) -> RegionVersion:
    """Return the region's version and readiness. Its NovaCronRegion must have been observed."""
    region = observed.region or {}
    return RegionVersion(
        name=observed.name,
        spec_version=region["spec"]["version"],
        status_version=(region.get("status") or {}).get("version"),
        ready=observed.problem is None
        and _region_health(replace(observed, upgrade_wait_reason=None, deferred_scale_down=None)).state
        is Health.READY,
    )


def build_status(
    cluster: Manifest,
    regions: Sequence[ObservedRegion],
    now: float,
    *,
    paused: bool = False,
    removal: Mapping[str, str] | None = None,
) -> dict[str, Any]:
    """Return the complete `status` of a NovaCronCluster.

    Args:
        removal: The removal slot, as `next_removal_slot` returns it.
    """
    health_by_region = {each.name: each.problem or _region_health(each) for each in regions}
    components = []
    if paused:
        message = f"paused: no changes are applied while the annotation {labels.PAUSED} is true"
        components.append(ComponentHealth(Health.READY, "Paused", message, notable=True))
    for name, health in health_by_region.items():
        if health.state is not Health.READY:
            components.append(replace(health, message=f"{name}: {health.message}"))
    # List all ready regions in one message, because there may be a hundred.
    if ready := ", ".join(name for name, health in health_by_region.items() if health.state is Health.READY):
        components.append(ComponentHealth(Health.READY, "RegionsReady", f"ready: {ready}"))
    components += _grouped_notes(regions)
    last_progress = max(
        (last_progress_time((each.region or {}).get("status") or {}) for each in regions), default=0.0
    )
    status: dict[str, Any] = {
        **build_conditions(cluster, components, now, last_progress=last_progress),
        "regions": [_status_entry(each, health_by_region[each.name]) for each in regions],
    }
    return status if removal is None else {**status, "removal": dict(removal)}


def _grouped_notes(regions: Sequence[ObservedRegion]) -> list[ComponentHealth]:
    """Report each note once, prefixed with the regions that it applies to unless it applies to all."""
    regions_by_note: dict[str, list[str]] = {}
    for each in regions:
        for note in each.notes:
            regions_by_note.setdefault(note, []).append(each.name)
    messages = [
        note if len(region_names) == len(regions) else f"{', '.join(region_names)}: {note}"
        for note, region_names in regions_by_note.items()
    ]
    return [ComponentHealth(Health.READY, WITHOUT_ADD_ONS, each, notable=True) for each in messages]


def _status_entry(observed: ObservedRegion, health: ComponentHealth) -> dict[str, Any]:
    spec_version = ((observed.region or {}).get("spec") or {}).get("version")
    entry = {
        "name": observed.name,
        "ready": health.state is Health.READY,
        "message": "; ".join([health.message, *observed.notes]),
        "version": spec_version or observed.version,
        "without": list(observed.skipped_settings),
        "lastSeen": observed.last_seen,
    }
    return {key: value for key, value in entry.items() if value not in (None, [])}


def _region_health(observed: ObservedRegion) -> ComponentHealth:
    """Return the health that the region's own operator reports, provided that it covers the current spec."""
    if observed.region is None:
        return ComponentHealth(Health.PROGRESSING, "Delivering", "applying the region's objects")
    status = observed.region.get("status") or {}
    ready = find_condition(status, "Ready")
    is_stale = status.get("observedGeneration") != observed.region["metadata"]["generation"]
    if observed.settling or not ready or is_stale:
        return ComponentHealth(
            Health.PROGRESSING,
            "Delivering",
            "the objects were applied; waiting for the region's operator to reconcile them",
        )
    if is_condition_true(status, "Ready"):
        if observed.upgrade_wait_reason is not None:
            return ComponentHealth(Health.PROGRESSING, "VersionWaits", observed.upgrade_wait_reason)
        if observed.deferred_scale_down is not None:
            message = (
                f"the region keeps {observed.deferred_scale_down} for now, because only one region is scaled "
                "down or removed per hour"
            )
            return ComponentHealth(Health.PROGRESSING, "LossWaits", message)
        return ComponentHealth(Health.READY, "RegionReady", ready["message"])
    state = Health.DEGRADED if is_condition_true(status, "Degraded") else Health.PROGRESSING
    return ComponentHealth(state, ready["reason"], ready["message"])

"""Reconcile one NovaCronCluster (a platform): set the desired state of each region and write the status.

This module schedules upgrades, scale-downs and removals across regions. `region_delivery` carries them out.

The deletion of a NovaCronCluster waits at most ten minutes for an unreachable region.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Hashable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.images import Images
from dwcp_runtime.operator.decisions.conditions import (
    ComponentHealth,
    Health,
    build_conditions,
    parse_time,
    seconds_until_degraded,
)
from dwcp_runtime.operator.decisions.delivery import link_status, platform_status, removal_throttle
from dwcp_runtime.operator.decisions.delivery.federation import (
    Federation,
    federations_for_cluster,
    removal_blocker,
    with_peers,
)
from dwcp_runtime.operator.decisions.delivery.ownership import Owner
from dwcp_runtime.operator.decisions.delivery.platform_status import ObservedRegion
from dwcp_runtime.operator.decisions.delivery.regions import regions_from_cluster
from dwcp_runtime.operator.decisions.delivery.upgrade_order import RegionVersion, target_versions
from dwcp_runtime.operator.delivery.region_delivery import DesiredRegion, RegionDelivery
from dwcp_runtime.operator.delivery.remote_cluster import ConcurrencyLimits
from dwcp_runtime.operator.events import record_event, write_status
from dwcp_runtime.operator.kube.client import KubeClient
from dwcp_runtime.operator.kube.informer import Informer
from dwcp_runtime.operator.kube.kind import CLUSTERS

REMOVAL_TIMEOUT_SECONDS: Final = 600.0
STATUS_BATCH_SECONDS: Final = 0.2
"""How long changes in regions are collected before the status is written."""

REMOVAL_POLL_SECONDS: Final = 2.0


@dataclass(frozen=True, kw_only=True)
class Hub:
    """The state that all NovaCronClusters in the hub cluster share."""

    kube: KubeClient
    uid: str
    """The UID of the hub's `kube-system` namespace, which identifies the hub in ownership labels."""
    images: Images
    clusters: Informer
    federations: Informer
    secrets: dict[str, Manifest]
    """The Secret that registers each region's cluster, by region. If there are several, the first by name is
    used.
    """
    limits: ConcurrencyLimits
    enqueue: Callable[[str, str, float], None]
    """Schedules a reconciliation, given the NovaCronCluster, the region and a delay in seconds. An empty
    region name means the NovaCronCluster itself.
    """


class PlatformReconciler:
    """Reconciles the NovaCronCluster with one name, and holds a `RegionDelivery` for each of its regions."""

    def __init__(self, hub: Hub, name: str) -> None:
        self.regions: dict[str, RegionDelivery] = {}
        self._hub = hub
        self._name = name
        self._regions_cache: tuple[Hashable, tuple[Region, ...]] | None = None
        """The object's UID and generation, and the regions parsed from that generation."""
        self._removed: set[str] = set()
        """Regions that have been removed. The status may still list them."""
        self._unlisted_since: dict[str, float] = {}
        """The event loop time at which each running region disappeared from the spec."""
        self._cancelled_slot: Mapping[str, str] | None = None
        self._finalizing = False
        self._uid = ""
        """The object's UID. A new object with the same name does not inherit any state."""

    async def close(self) -> None:
        for name in list(self.regions):
            await self._forget(name)

    async def deliver(self, name: str) -> float | None:
        """Deploy, remove or release one region, and return the seconds until its next run."""
        region = self.regions.get(name)
        if region is None:
            return None
        desired, secret, previous = region.desired, self._hub.secrets.get(name), region.observed
        try:
            if desired.region is None:
                removal = (
                    region.release(secret) if desired.release else region.remove(secret, desired.with_data)
                )
                if not await removal:
                    return REMOVAL_POLL_SECONDS
                await self._forget(name)
                self._removed.add(name)
                self._hub.enqueue(self._name, "", 0.0)
                return None
            requeue_after = await region.deliver(desired, secret)
            if (reverted := region.pop_reverted_edits()) and (
                cluster := self._hub.clusters.objects.get(self._name)
            ):
                await record_event(
                    self._hub.kube, cluster, "HandEditUndone", f"{name}: {'; '.join(reverted)}"
                )
            if region.last_delivered != desired:
                region.last_delivered = desired
                self._schedule_status_update()
            return requeue_after
        except Exception:
            self._schedule_status_update()
            raise
        finally:
            if region.observed != previous:
                self._schedule_status_update()

    def _schedule_status_update(self) -> None:
        self._hub.enqueue(self._name, "", STATUS_BATCH_SECONDS)

    async def _forget(self, name: str) -> None:
        if (region := self.regions.pop(name, None)) is not None:
            await region.close()

    async def run(self) -> float | None:
        """Reconcile the NovaCronCluster, then update the status of its federations."""
        federations = federations_for_cluster(self._name, self._hub.federations.objects.values())
        requeue_after = await self._reconcile_cluster(federations)
        cluster = self._hub.clusters.objects.get(self._name)
        is_managed = cluster is not None and cluster["spec"].get("management") == "Operator"
        observed = {name: each.observed for name, each in self.regions.items()}
        if any(map(_is_unobserved, observed.values())):
            return requeue_after
        for federation in federations:
            if (manifest := self._hub.federations.objects.get(federation.name)) is not None:
                status = link_status.build_status(
                    manifest, federation, observed if is_managed else None, self._hub.kube.now()
                )
                await write_status(self._hub.federations, manifest, status, emit_event=True)
        return requeue_after

    async def _reconcile_cluster(self, federations: Sequence[Federation]) -> float | None:
        """Set the desired state of each region and write the status of the NovaCronCluster."""
        cluster = self._hub.clusters.objects.get(self._name)
        if cluster is None or cluster["metadata"]["uid"] != self._uid:
            await self.close()
            self._regions_cache, self._finalizing = None, False
            self._removed.clear()
            self._unlisted_since.clear()
            self._uid = "" if cluster is None else cluster["metadata"]["uid"]
        if cluster is None:
            return None
        if "deletionTimestamp" in cluster["metadata"]:
            return await self._finalize(cluster, DesiredRegion(region=None, with_data=_deletes_data(cluster)))
        if cluster["spec"].get("management") != "Operator":
            return await self._finalize(cluster, DesiredRegion(region=None, release=True))
        self._finalizing = False
        if not self._hub.federations.synced.is_set():
            # The regions' peers are not known yet. Finalization, above, must not wait for them, because the
            # DWCPFederation CRD may have been deleted first.
            return None
        now = self._hub.kube.now()
        try:
            regions = [with_peers(each, federations) for each in self._desired_regions(cluster)]
        except ValueError as error:
            conditions = build_conditions(
                cluster, [ComponentHealth(Health.DEGRADED, "NameNotAllowed", str(error))], now
            )
            await self._write_status(cluster, conditions)
            return None
        if names.DELIVERY_FINALIZER not in (cluster["metadata"].get("finalizers") or ()):
            cluster = await self._set_finalizers(cluster, [names.DELIVERY_FINALIZER])
        previous_status = cluster.get("status") or {}
        accounted_for = {each.name for each in regions} | self._removed
        unlisted = [each for each in self._known_regions(cluster) if each not in accounted_for]
        blocked = {each: reason for each in unlisted if (reason := self._removal_blocker(each, federations))}
        paused = _is_paused(cluster)
        never_deployed = [
            each
            for each in unlisted
            if each not in blocked and not paused and not self._was_deployed(cluster, each)
        ]
        await self._drop_undeployed(cluster, never_deployed)
        removable = [each for each in unlisted if each not in blocked and each not in never_deployed]
        scaling_down = [each.name for each in regions if self._has_deferred_scale_down(each.name)]
        slot = removal_throttle.next_removal_slot(
            self._previous_slot(previous_status.get("removal"), removable), [*removable, *scaling_down], now
        )
        versions = target_versions(
            cluster["spec"]["version"], [self._region_version(cluster, each.name) for each in regions]
        )
        updated = [
            self._set_desired(
                cluster,
                each.name,
                DesiredRegion(
                    region=each,
                    version=versions[each.name],
                    paused=paused,
                    may_scale_down=_holds_slot(cluster, each.name, slot),
                ),
            )
            for each in regions
        ]
        if any(updated):
            # Apply the changes first and write the status afterwards.
            return STATUS_BATCH_SECONDS
        observed = [_current_observation(self.regions[each.name]) for each in regions]
        has_unobserved = any(map(_is_unobserved, observed))
        observed += [
            ObservedRegion(
                name=each,
                problem=ComponentHealth(Health.DEGRADED, "RegionInFederation", reason),
                version=_status_entry(cluster, each).get("version"),
            )
            for each, reason in blocked.items()
        ]
        observed += [self.regions[each].observed for each in never_deployed if each in self.regions]
        observed += [
            observation
            for each in removable
            if (observation := await self._remove_when_due(cluster, each, slot, now))
        ]
        requeue_after = REMOVAL_POLL_SECONDS if removable or scaling_down or never_deployed else None
        if has_unobserved and previous_status.get("observedGeneration") == cluster["metadata"]["generation"]:
            # The status that the previous process wrote is still valid.
            return requeue_after
        status = platform_status.build_status(cluster, observed, now, paused=paused, removal=slot)
        await self._write_status(cluster, status)
        return requeue_after or seconds_until_degraded(status, now)

    def _desired_regions(self, cluster: Manifest) -> tuple[Region, ...]:
        """Return the regions in the spec, cached per generation.

        Raises:
            ValueError: The object's name is not a valid environment name.
        """
        cache_key = cluster["metadata"]["uid"], cluster["metadata"]["generation"]
        if self._regions_cache is None or self._regions_cache[0] != cache_key:
            previous = {each.name: each for each in self._regions_cache[1]} if self._regions_cache else {}
            # Reuse the objects of unchanged regions, because hundreds of them are compared frequently.
            regions = (
                previous[each.name] if previous.get(each.name) == each else each
                for each in regions_from_cluster(cluster, self._hub.images)
            )
            self._regions_cache = cache_key, tuple(regions)
        return self._regions_cache[1]

    def _known_regions(self, cluster: Manifest) -> list[str]:
        """Return the regions that are listed in the status or tracked by this process."""
        in_status = (each["name"] for each in (cluster.get("status") or {}).get("regions") or ())
        return list(dict.fromkeys([*in_status, *self.regions]))

    def _was_deployed(self, cluster: Manifest, region: str) -> bool:
        """Return whether the region has ever been deployed."""
        delivery = self.regions.get(region)
        return "version" in _status_entry(cluster, region) or (
            delivery is not None and delivery.observed.region is not None
        )

    async def _drop_undeployed(self, cluster: Manifest, regions: Sequence[str]) -> None:
        """Drop regions that never ran, such as one with a misspelled name.

        If a Secret registers the region's cluster, some objects may have been applied, so they are removed
        first.
        """
        for region in regions:
            if region in self._hub.secrets:
                self._set_desired(cluster, region, DesiredRegion(region=None))
            else:
                await self._forget(region)
                self._removed.add(region)

    def _previous_slot(
        self, slot: Mapping[str, str] | None, removable: Sequence[str]
    ) -> Mapping[str, str] | None:
        """Return the status's removal slot, or None if its region returned to the spec before removal.

        This also updates `_unlisted_since` from `removable`, the regions that are missing from the spec.
        """
        now = asyncio.get_running_loop().time()
        previously_unlisted, self._unlisted_since = (
            self._unlisted_since,
            {each: self._unlisted_since.get(each, now) for each in removable},
        )
        if slot is not None and slot["region"] in previously_unlisted.keys() - removable:
            delivery = self.regions.get(slot["region"])
            if delivery is not None and delivery.desired.region is not None:
                self._cancelled_slot = slot
        return None if slot == self._cancelled_slot else slot

    def _removal_blocker(self, region: str, federations: Sequence[Federation]) -> str | None:
        """Return why a region that is missing from the spec must stay.

        A removal that has started is never blocked.
        """
        delivery = self.regions.get(region)
        return (
            None
            if delivery is not None and delivery.desired.region is None
            else removal_blocker(region, federations)
        )

    async def _remove_when_due(
        self, cluster: Manifest, region: str, slot: dict[str, str] | None, now: float
    ) -> ObservedRegion | None:
        """Remove a region once it holds the removal slot. Return its state, or None if it was abandoned."""
        if slot is None or not _holds_slot(cluster, region, slot) or _is_paused(cluster):
            reason = removal_throttle.queued_reason(region, slot) or "the region is being removed"
            version = _status_entry(cluster, region).get("version")
            return ObservedRegion(
                name=region, problem=ComponentHealth(Health.PROGRESSING, "Removing", reason), version=version
            )
        grace_seconds = removal_throttle.REMOVAL_GRACE_SECONDS if region in self._unlisted_since else 0.0
        if grace_seconds and asyncio.get_running_loop().time() - self._unlisted_since[region] < grace_seconds:
            version = _status_entry(cluster, region).get("version")
            return ObservedRegion(name=region, problem=removal_throttle.PENDING_REMOVAL, version=version)
        self._set_desired(cluster, region, DesiredRegion(region=None, with_data=_deletes_data(cluster)))
        observed = self.regions[region].observed
        broken = observed.problem is not None and observed.problem.state is Health.DEGRADED
        if broken and now - parse_time(slot["at"]) >= grace_seconds + REMOVAL_TIMEOUT_SECONDS:
            await self._abandon(cluster, [region])
            return None
        return observed

    async def _abandon(self, cluster: Manifest, regions: list[str]) -> None:
        message = (
            f"objects were left behind in {', '.join(regions)}, because they could not be removed within "
            "ten minutes"
        )
        await record_event(self._hub.kube, cluster, "RegionsLeft", message, event_type="Warning")
        for region in regions:
            await self._forget(region)

    def _has_deferred_scale_down(self, region: str) -> bool:
        delivery = self.regions.get(region)
        return delivery is not None and delivery.observed.deferred_scale_down is not None

    def _set_desired(self, cluster: Manifest, name: str, desired: DesiredRegion) -> bool:
        """Set a region's desired state. If that is a change, enqueue the region and return True."""
        self._removed.discard(name)
        if (secret := self._hub.secrets.get(name)) is not None:
            version = secret["metadata"]["uid"] + secret["metadata"]["resourceVersion"]
            desired = replace(desired, secret_version=version)
        region = self.regions.get(name)
        if region is None:
            self.regions[name] = RegionDelivery(
                desired,
                _owner(self._hub, cluster, name),
                self._hub.limits,
                on_change=lambda: self._hub.enqueue(self._name, name, 0.0),
                previous_status=_status_entry(cluster, name),
            )
        elif region.desired == desired:
            return False
        else:
            region.desired = desired
        self._hub.enqueue(self._name, name, 0.0)
        return True

    def _region_version(self, cluster: Manifest, region: str) -> RegionVersion:
        """Return the region's version.

        If the region has not been observed, take the version from the status.
        """
        delivery = self.regions.get(region)
        if delivery is not None and delivery.observed.region is not None:
            return platform_status.region_version(delivery.observed)
        version = _status_entry(cluster, region).get("version")
        return RegionVersion(name=region, spec_version=version, status_version=version, ready=False)

    async def _finalize(self, cluster: Manifest, desired: DesiredRegion) -> float | None:
        """Remove or release all regions, then remove the finalizer.

        This runs when the NovaCronCluster is deleted or no longer has `management: Operator`.
        """
        if names.DELIVERY_FINALIZER not in (cluster["metadata"].get("finalizers") or ()):
            return None
        now = self._hub.kube.now()
        if desired.with_data:
            return await self._finalize_with_data(cluster, now)
        if not self._finalizing:
            self._finalizing = True
            for region in {
                *self._known_regions(cluster),
                *(each["name"] for each in cluster["spec"]["regions"]),
            }:
                self._set_desired(cluster, region, desired)
        remaining = list(self.regions)
        deleted_at = cluster["metadata"].get("deletionTimestamp")
        timed_out = deleted_at is not None and now - parse_time(deleted_at) >= REMOVAL_TIMEOUT_SECONDS
        if remaining and not timed_out:
            if not desired.release:
                observed = [each.observed for each in self.regions.values()]
                await self._write_status(cluster, platform_status.build_status(cluster, observed, now))
            return REMOVAL_POLL_SECONDS
        if remaining:
            await self._abandon(cluster, remaining)
        self._finalizing = False
        await self._set_finalizers(cluster, [])
        return None

    async def _finalize_with_data(self, cluster: Manifest, now: float) -> float | None:
        """Remove the regions and their data one slot at a time, because deleted data cannot be recovered."""
        previous_status, regions = cluster.get("status") or {}, self._known_regions(cluster)
        if previous_status.get("observedGeneration") != cluster["metadata"]["generation"]:
            # This is the first reconciliation since the deletion, so the status may not list every region.
            regions += [each["name"] for each in cluster["spec"]["regions"] if each["name"] not in regions]
        remaining = [each for each in regions if each not in self._removed]
        slot = removal_throttle.next_removal_slot(previous_status.get("removal"), remaining, now)
        observed = [
            observation
            for each in remaining
            if (observation := await self._remove_when_due(cluster, each, slot, now))
        ]
        if observed:
            await self._write_status(
                cluster, platform_status.build_status(cluster, observed, now, removal=slot)
            )
            return REMOVAL_POLL_SECONDS
        await self._set_finalizers(cluster, [])
        return None

    async def _set_finalizers(self, cluster: Manifest, finalizers: list[str]) -> Manifest:
        """Add or remove our finalizer, which keeps the object until its regions are gone."""
        metadata = cluster["metadata"]
        identity = {"name": metadata["name"], "namespace": metadata["namespace"], "uid": metadata["uid"]}
        type_meta = {"apiVersion": cluster["apiVersion"], "kind": cluster["kind"]}
        body = {**type_meta, "metadata": {**identity, "finalizers": finalizers}}
        applied = await self._hub.kube.apply(CLUSTERS.object_path(metadata["name"]), body)
        if "deletionTimestamp" not in applied["metadata"]:
            self._hub.clusters.record_write(applied)
        return applied

    async def _write_status(self, cluster: Manifest, status: dict[str, Any]) -> None:
        await write_status(self._hub.clusters, cluster, status, emit_event=True)


def _status_entry(cluster: Manifest, region: str) -> dict[str, Any]:
    entries = (cluster.get("status") or {}).get("regions") or ()
    return next((each for each in entries if each["name"] == region), {})


def _owner(hub: Hub, cluster: Manifest, region: str) -> Owner:
    metadata = cluster["metadata"]
    return Owner(
        hub=hub.uid,
        platform=metadata["name"],
        uid=metadata["uid"],
        region=region,
        created_at=metadata["creationTimestamp"],
    )


def _current_observation(region: RegionDelivery) -> ObservedRegion:
    """Return the region's observed state, marked as settling if its desired state has changed since."""
    return (
        region.observed
        if region.last_delivered == region.desired
        else replace(region.observed, settling=True)
    )


def _is_unobserved(observed: ObservedRegion) -> bool:
    return observed.region is None and observed.problem is None


def _is_paused(cluster: Manifest) -> bool:
    return (cluster["metadata"].get("annotations") or {}).get(labels.PAUSED) == "true"


def _holds_slot(cluster: Manifest, region: str, slot: dict[str, str] | None) -> bool:
    """Return whether the region holds the removal slot.

    The slot counts only once the status records it, because the next process would not know about it
    otherwise.
    """
    is_recorded = (cluster.get("status") or {}).get("removal") == slot
    return is_recorded and slot is not None and slot["region"] == region


def _deletes_data(cluster: Manifest) -> bool:
    return bool(cluster["spec"].get("deletionPolicy") == "Delete")

"""Deploy, upgrade, release or remove one region of a NovaCronCluster in the region's own cluster."""

from __future__ import annotations

import asyncio
import random
import time
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from http import HTTPStatus
from typing import Any, Final

from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.supported_versions import OLDEST_VERSION, is_unsupported, unsupported_message
from charts_py.contract.version import VERSION
from dwcp_runtime.operator.decisions.conditions import (
    ComponentHealth,
    Health,
    ReconcileBlockedError,
    format_time,
)
from dwcp_runtime.operator.decisions.delivery import (
    api_discovery,
    changes,
    objects,
    platform_status,
    removal_throttle,
    upgrade_order,
)
from dwcp_runtime.operator.decisions.delivery.cluster_access import ClusterAccess, access_from_secret
from dwcp_runtime.operator.decisions.delivery.ownership import Metadata, Owner, Ownership, ownership_of
from dwcp_runtime.operator.decisions.delivery.platform_status import ObservedRegion
from dwcp_runtime.operator.decisions.delivery.regions import (
    CERT_MANAGER,
    SkippedSetting,
    without_missing_add_ons,
)
from dwcp_runtime.operator.delivery.remote_cluster import (
    REASON_CLUSTER_TAKEN,
    REASON_OWNED_BY_OTHERS,
    RESYNC_INTERVAL_SECONDS,
    ConcurrencyLimits,
    RemoteCluster,
    object_path,
)
from dwcp_runtime.operator.kube.client import KubeError

SETTLE_SECONDS: Final = 2.0
"""For this long after an apply, the status from the region's own operator may still describe the old
state.
"""

UNREACHABLE_AFTER_SECONDS: Final = 20.0
"""A region is degraded once its cluster has not responded for this long."""

ROLLOUT_POLL_SECONDS: Final = 2.0

REASON_VERSION_UNSUPPORTED: Final = "VersionUnsupported"


UNREADY_POLL_SECONDS: Final = 5.0
"""How often to read a region that is not ready and has no watch."""


@dataclass(frozen=True, kw_only=True)
class DesiredRegion:
    """The desired state of one region."""

    region: Region | None
    """The region's settings, or None to remove or release the region."""
    version: str = ""
    """The version that the region should have now."""
    secret_version: str = ""
    """The UID and resourceVersion of the Secret that registers the region's cluster."""
    paused: bool = False
    may_scale_down: bool = False
    """Whether the region holds the removal slot, so that voters or agents may be removed."""
    with_data: bool = False
    release: bool = False
    """Whether to give up ownership and leave the region running unchanged."""


class RegionDelivery:
    """Reconciles one region with its `DesiredRegion`.

    Args:
        on_change: Called whenever the NovaCronRegion changes.
        previous_status: The region's entry in the NovaCronCluster status, as an earlier process wrote it.
    """

    def __init__(
        self,
        desired: DesiredRegion,
        owner: Owner,
        limits: ConcurrencyLimits,
        *,
        on_change: Callable[[], None],
        previous_status: Mapping[str, Any],
    ) -> None:
        self.observed = ObservedRegion(name=owner.region, version=previous_status.get("version"))
        self.desired = desired
        self.last_delivered: DesiredRegion | None = None
        """The desired state that was last delivered."""
        self.cluster: RemoteCluster | None = None
        self._owner = owner
        self._name = owner.region
        self._limits = limits
        self._on_change = on_change
        self._last_seen: str | None = previous_status.get("lastSeen")
        self._delivered = "version" in previous_status or "lastSeen" in previous_status
        """Whether the NovaCronCluster has deployed the region before. If not, its status has neither
        field.
        """
        self._unreachable_since: float | None = None
        """The event loop time at which the cluster stopped responding."""
        self._last_requested: tuple[Region, str] | None = None
        """The settings and version of the last delivery attempt."""
        self._applied_key: Hashable = None
        self._skipped_kind_messages: tuple[str, ...] = ()
        """Messages about kinds that the cluster does not serve."""

    async def deliver(self, desired: DesiredRegion, secret: Manifest | None) -> float:
        """Apply what differs from the desired state, and return the seconds until the next run.

        The result is stored in `observed`, even if this raises.

        Raises:
            KubeError: A request to the region's cluster failed.
        """
        assert desired.region is not None
        if is_unsupported(desired.region.version):
            message = f"{unsupported_message(desired.region.version)}; set spec.version to {VERSION}"
            self._set_problem(Health.DEGRADED, REASON_VERSION_UNSUPPORTED, message)
            return RESYNC_INTERVAL_SECONDS

        cluster = await self._connect(secret)
        if cluster is None:
            return RESYNC_INTERVAL_SECONDS
        try:
            with self._tracking_errors():
                return await self._deliver(cluster, desired)
        except ReconcileBlockedError as error:
            message = str(error)
            if error.reason == REASON_CLUSTER_TAKEN and secret is not None:
                message = platform_status.cluster_taken_message(self._name, secret, message)
            self._set_problem(Health.DEGRADED, error.reason, message)
            return RESYNC_INTERVAL_SECONDS

    async def remove(self, secret: Manifest | None, with_data: bool) -> bool:
        """Make one pass at deleting the region's objects, and return whether all of them are gone.

        Args:
            with_data: Also delete the data of the region's workloads, which a new region with the same name
                would otherwise reuse.

        Raises:
            KubeError: A request to the region's cluster failed.
        """
        cluster = await self._connect(secret)
        if cluster is None:
            return False
        with self._tracking_errors():
            await self._load_owned_objects(cluster)
            remaining = changes.objects_to_prune([], cluster.live)
            data = await _adopt_region_data(cluster) if with_data and cluster.is_owned else {}
            await cluster.delete(remaining)
            if not remaining and with_data:
                if not await _delete_all(cluster, data):
                    return False
                # Nothing of ours remains, so free the cluster for other owners.
                await cluster.release()
        self.observed = replace(
            self.observed,
            problem=ComponentHealth(
                Health.PROGRESSING, "Removing", f"{len(remaining)} objects remain to be deleted"
            ),
        )
        return not remaining

    async def release(self, secret: Manifest | None) -> bool:
        """Give up ownership of all objects without changing them otherwise, and return whether that is done.

        Raises:
            KubeError: A request to the region's cluster failed.
        """
        cluster = await self._connect(secret)
        if cluster is None:
            return False
        with self._tracking_errors():
            await self._load_owned_objects(cluster)
            await cluster.release()
        return not cluster.live

    async def _load_owned_objects(self, cluster: RemoteCluster) -> None:
        """List all objects that we own. Objects that may have another owner are left unchanged."""
        await cluster.refresh(force=True)
        if cluster.same_name_objects:
            with suppress(ReconcileBlockedError):
                await cluster.claim((), delivered=self._delivered)

    async def _connect(self, secret: Manifest | None) -> RemoteCluster | None:
        """Return the client for the region's cluster, or None if there is no usable Secret for it."""
        access: ClusterAccess | None = None
        if secret is None:
            self.observed = replace(
                self.observed, problem=platform_status.not_registered(self._name), last_seen=None
            )
        else:
            try:
                access = access_from_secret(secret)
            except ReconcileBlockedError as error:
                self._set_problem(Health.DEGRADED, error.reason, str(error))
        if self.cluster is not None and self.cluster.access != access:
            await self.close()
        if access is not None and self.cluster is None:
            self.cluster = RemoteCluster(access, self._limits, owner=self._owner, on_change=self._on_change)
        return self.cluster

    async def _deliver(self, cluster: RemoteCluster, desired: DesiredRegion) -> float:
        region, version, paused = desired.region, desired.version, desired.paused
        assert region is not None
        # Apply a new request without waiting for a refresh, unless there has never been one.
        if (region, version) == self._last_requested or not cluster.apis.groups:
            await cluster.refresh()
        self._last_requested = region, version
        if region.security.certificates == "cert-manager" and CERT_MANAGER not in cluster.apis.groups:
            # Falling back to the operator's own CA would cut the region off from the others.
            message = "spec.security requires cert-manager; install it in the region's cluster"
            self._set_problem(Health.DEGRADED, "CertManagerMissing", message)
            return RESYNC_INTERVAL_SECONDS
        await cluster.read_region()
        if not cluster.is_owned and not paused:
            effective, _ = without_missing_add_ons(
                region, cluster.apis.groups, (cluster.region or {}).get("spec")
            )
            await self._claim(cluster, objects.owned_manifests(effective, self._owner))
        existing = cluster.region
        if existing is not None and not cluster.is_owned and not self._is_presumably_ours(existing):
            message = f"NovaCronRegion {self._name} already exists and may have another owner"
            raise ReconcileBlockedError(message, reason=REASON_OWNED_BY_OTHERS)
        if existing is not None:
            await cluster.watch_region()
        running_spec = (existing or {}).get("spec")
        unscaled, deferred = removal_throttle.without_scale_down(region, running_spec)
        region, deferred = (region, None) if desired.may_scale_down else (unscaled, deferred)
        effective, skipped = without_missing_add_ons(region, cluster.apis.groups, running_spec)
        effective = replace(effective, version=version)
        running = upgrade_order.workload_versions(cluster.live)
        _refuse_unsupported([version, *running.values()])
        step = upgrade_order.next_upgrade_step(
            version, running, await self._rollout_states(cluster, running, version)
        )
        if not paused:
            async with self._limits.applies:
                await self._apply(cluster, effective, step, existing)
        wait_reason = (
            f"the region stays at {version} until the regions before it are ready at {region.version}"
        )
        self._record_observation(
            cluster,
            skipped,
            upgrade_wait_reason=None if version == region.version else wait_reason,
            deferred_scale_down=deferred,
        )
        if step.waits_for or step.starting:
            return ROLLOUT_POLL_SECONDS
        if self.observed.settling:
            return SETTLE_SECONDS
        if not cluster.is_watching and not platform_status.region_version(self.observed).ready:
            return UNREADY_POLL_SECONDS
        await cluster.close_if_idle()
        # Add jitter so that the regions do not all resync at the same time.
        return random.uniform(0.6, 1) * RESYNC_INTERVAL_SECONDS

    def _is_presumably_ours(self, region: Manifest) -> bool:
        """Return whether the NovaCronRegion can only be ours.

        It cannot be adopted while the platform is paused.
        """
        ownership = ownership_of(region["metadata"], self._owner)
        return ownership in (Ownership.OURS, Ownership.ORPHANED) or (
            ownership is Ownership.LEGACY and self._delivered
        )

    async def _rollout_states(
        self, cluster: RemoteCluster, running: Mapping[str, str], version: str
    ) -> dict[str, bool]:
        """During an upgrade, return for each new-version workload whether all its pods are updated."""
        if all(each == version for each in running.values()):
            return {}
        upgraded = [identity for identity in cluster.live if running.get(identity.name) == version]
        return {
            identity.name: upgrade_order.is_rolled_out(await cluster.kube.find(object_path(identity)))
            for identity in upgraded
            if identity.kind in _WORKLOAD_KINDS
        }

    async def _apply(
        self,
        cluster: RemoteCluster,
        region: Region,
        step: upgrade_order.UpgradeStep,
        existing: Manifest | None,
    ) -> None:
        request = region, tuple(sorted(step.versions.items())), cluster.apis.missing_kinds
        key = (*request, (existing or {}).get("metadata", {}).get("uid"))
        if key == self._applied_key and not cluster.has_drifted:
            return
        self._applied_key = None
        manifests = upgrade_order.render_step(
            step,
            region.version,
            lambda version: objects.owned_manifests(replace(region, version=version), self._owner),
        )
        unserved = {each for each in objects.kinds_of(manifests) if each in cluster.apis.missing_kinds}
        self._skipped_kind_messages = api_discovery.skipped_kind_messages(unserved)
        manifests = [each for each in manifests if not unserved.intersection(objects.kinds_of([each]))]
        if cluster.same_name_objects or any(
            changes.object_id(each) not in cluster.live for each in manifests
        ):
            await self._claim(cluster, manifests)
            manifests = [each for each in manifests if changes.object_id(each) not in cluster.shared]
        region_objects = [each for each in manifests if each["kind"] == objects.REGION_KIND]
        prerequisites = manifests[: manifests.index(region_objects[0])]
        await cluster.apply(prerequisites)
        await cluster.apply(region_objects)
        await cluster.watch_region()
        owner = cluster.region
        assert owner is not None
        await cluster.apply(
            [objects.with_owner_reference(each, owner) for each in manifests[len(prerequisites) + 1 :]]
        )
        await cluster.delete(changes.objects_to_prune(manifests, cluster.live))
        self._applied_key = (*request, owner["metadata"]["uid"])

    async def _claim(self, cluster: RemoteCluster, manifests: Sequence[Manifest]) -> None:
        await cluster.claim(manifests, delivered=self._delivered)
        self._delivered = True

    def _record_observation(
        self,
        cluster: RemoteCluster,
        skipped: tuple[SkippedSetting, ...],
        *,
        upgrade_wait_reason: str | None,
        deferred_scale_down: str | None,
    ) -> None:
        ceded = tuple(
            f"{owner} manages {path} of {identity}"
            for (identity, path), owner in cluster.ceded_fields.items()
        )
        settling = asyncio.get_running_loop().time() - cluster.applied_at < SETTLE_SECONDS
        self.observed = ObservedRegion(
            name=self._name,
            region=cluster.region,
            settling=settling,
            upgrade_wait_reason=upgrade_wait_reason,
            deferred_scale_down=deferred_scale_down,
            notes=(*(each.reason for each in skipped), *self._skipped_kind_messages, *ceded),
            skipped_settings=tuple(each.setting for each in skipped),
        )

    @contextmanager
    def _tracking_errors(self) -> Iterator[None]:
        """Record in `observed` any `KubeError` that the block raises, or note that the cluster responded."""
        try:
            yield
        except KubeError as error:
            self._record_error(error)
            raise
        self._unreachable_since, self._last_seen = None, format_time(time.time())

    def _record_error(self, error: KubeError) -> None:
        if error.status == 404:
            # A new CRD or namespace takes a moment to become usable.
            self._set_problem(
                Health.PROGRESSING, "Delivering", f"some objects are still being applied: {error}"
            )
            return
        if error.is_conflict:
            return
        if not error.is_transient:
            self._set_problem(Health.DEGRADED, "ClusterRefuses", str(error))
            return
        now = asyncio.get_running_loop().time()
        if self._unreachable_since is None:
            self._unreachable_since = now
        if now - self._unreachable_since < UNREACHABLE_AFTER_SECONDS:
            return
        if error.status == HTTPStatus.INTERNAL_SERVER_ERROR:
            self._set_problem(
                Health.DEGRADED, "ClusterFails", platform_status.server_error_message(str(error))
            )
        else:
            since = f" since {self._last_seen}" if self._last_seen else ""
            symptom = (
                "has not responded" if error.status is None else f"has returned only status {error.status}"
            )
            message = f"the region's cluster {symptom}{since}. Its workloads keep running"
            self._set_problem(Health.DEGRADED, "ClusterAway", message)
            self.observed = replace(self.observed, last_seen=self._last_seen)

    def _set_problem(self, state: Health, reason: str, message: str) -> None:
        self.observed = replace(self.observed, problem=ComponentHealth(state, reason, message))

    def pop_reverted_edits(self) -> list[str]:
        """Return messages about the manual edits that were reverted since the last call."""
        if self.cluster is None:
            return []
        edits, self.cluster.reverted_edits = self.cluster.reverted_edits, []
        return edits

    async def close(self) -> None:
        if self.cluster is not None:
            cluster, self.cluster, self._applied_key = self.cluster, None, None
            await cluster.close()


_WORKLOAD_KINDS: Final = frozenset({"StatefulSet", "DaemonSet", "Deployment"})


def _refuse_unsupported(versions: Sequence[str]) -> None:
    """An upgrade would apply the current manifests to the workloads that still wait at an old version."""
    for version in filter(is_unsupported, versions):
        message = (
            f"the region runs {version}, and this operator can only manage {OLDEST_VERSION} or newer. "
            f"Upgrade the region with the delivery operator of NovaCron {OLDEST_VERSION} first"
        )
        raise ReconcileBlockedError(message, reason=REASON_VERSION_UNSUPPORTED)


async def _adopt_region_data(cluster: RemoteCluster) -> dict[ObjectId, Metadata]:
    """Label and return the region's data: PVCs, keys, and the records that identify its etcd cluster.

    The labels must be added while the objects that prove our ownership still exist.
    """
    data = {}
    for identity, metadata in (await cluster.list_region_data()).items():
        if ownership_of(metadata, cluster.owner) in (Ownership.UNOWNED, Ownership.ORPHANED, Ownership.LEGACY):
            patch = changes.adoption_patch(metadata, cluster.owner.ownership_labels, handed_over=False)
            path, version = object_path(identity), metadata["resourceVersion"]
            metadata = (await cluster.kube.merge(path, patch, version=version))["metadata"]
        if ownership_of(metadata, cluster.owner) is Ownership.OURS and "deletionTimestamp" not in metadata:
            data[identity] = metadata
    return data


async def _delete_all(cluster: RemoteCluster, data: Mapping[ObjectId, Metadata]) -> bool:
    """Delete the objects and return whether all deletions were accepted.

    A changed object must be read again.
    """
    return all([await cluster.kube.delete(object_path(each), data[each]) for each in data])

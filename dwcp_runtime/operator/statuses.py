"""Write the status of the NovaCronRegion and NovaCronCluster objects whenever it changes."""

from __future__ import annotations

import asyncio
from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.caches import Caches, all_synced, single_object
from dwcp_runtime.operator.certificates import CertificateReconciler
from dwcp_runtime.operator.consensus import ConsensusReconciler
from dwcp_runtime.operator.decisions import (
    cluster_status,
    etcd_cluster_record,
    region_status,
    stuck_pods,
    workload_status,
)
from dwcp_runtime.operator.decisions.conditions import build_conditions, seconds_until_degraded
from dwcp_runtime.operator.decisions.stuck_pods import StuckPod
from dwcp_runtime.operator.decisions.volume_plan import lost_volumes
from dwcp_runtime.operator.events import write_status
from dwcp_runtime.operator.kube.client import KubeError
from dwcp_runtime.operator.kube.kind import EVENTS
from dwcp_runtime.operator.links import LinkMonitor
from dwcp_runtime.operator.member_updates import read_stateful_set
from dwcp_runtime.operator.volumes import VolumeReconciler

SYNC_POLL_SECONDS: Final = 2.0
"""How often to check whether all inputs of the status are available yet."""

EVENT_CACHE_SECONDS: Final = 20.0


class StatusReconciler:
    """Combines the caches and the other reconcilers' results into the status of the custom resources."""

    def __init__(
        self,
        caches: Caches,
        certificates: CertificateReconciler,
        consensus: ConsensusReconciler,
        volumes: VolumeReconciler,
        links: LinkMonitor,
    ) -> None:
        self._caches = caches
        self._certificates = certificates
        self._consensus = consensus
        self._volumes = volumes
        self._links = links
        self._event_cache: dict[str, tuple[float, StuckPod]] = {}
        """The expiry time and the result of each event lookup, by pod UID."""

    async def run(self) -> float | None:
        """Write every status that has changed, and return the seconds until it could change by time alone."""
        now = self._caches.kube.now()
        self._update_watches()
        has_all_inputs = self._consensus.reports is not None and all_synced(*self._caches)
        # A failing watch may never sync, and the status has to report it.
        if not has_all_inputs and not self._watch_errors():
            return SYNC_POLL_SECONDS
        requeue_after = await self._write_region_statuses(now)
        await self._write_cluster_statuses(now)
        return requeue_after

    def _update_watches(self) -> None:
        """Watch the optional workloads that this cluster's region has."""
        caches = self._caches
        region = caches.region
        if region is None:
            return
        caches.set_watching(caches.rollout, enabled=region_status.has_rollout(region))
        if region_status.has_dwcp(region["spec"]):
            caches.set_watching(caches.store)

    async def _write_region_statuses(self, now: float) -> float | None:
        """Return the seconds until this cluster's region could become degraded."""
        regions = self._caches.regions
        requeue_after = None
        for name, region in list(regions.objects.items()):
            if not _is_managed_by_gitops(region):
                status = build_conditions(region, [cluster_status.NOT_MANAGED], now)
                await write_status(regions, region, status, emit_event=True)
            elif name == self._caches.region_name:
                if await self._is_ahead_of_stateful_set(region):
                    return SYNC_POLL_SECONDS
                status = region_status.build_status(region, await self._observe(), now)
                await write_status(regions, region, status, emit_event=True)
                last_progress = region_status.last_progress_time(status)
                requeue_after = seconds_until_degraded(status, now, last_progress=last_progress)
        return requeue_after

    async def _is_ahead_of_stateful_set(self, region: Manifest) -> bool:
        """Return whether the caches show a sync's change to the region, but not yet to the etcd pods.

        Argo CD applies the StatefulSet first, but the two watches are independent.
        """
        if workload_status.is_observed(region) or self._watch_errors():
            return False
        live = await read_stateful_set(self._caches.kube) or {}
        cached = single_object(self._caches.stateful_set) or {}
        return live.get("spec") != cached.get("spec")

    async def _write_cluster_statuses(self, now: float) -> None:
        clusters = self._caches.clusters
        region = self._caches.region
        for cluster in list(clusters.objects.values()):
            finalizers = cluster["metadata"].get("finalizers") or ()
            if _is_managed_by_gitops(cluster):
                status = cluster_status.build_status(cluster, region, now)
            elif names.DELIVERY_FINALIZER in finalizers:
                # The delivery controller writes the status of the platforms that it deploys.
                continue
            else:
                status = build_conditions(cluster, [cluster_status.NOT_MANAGED], now)
            # The NovaCronCluster only mirrors its region, so a second Event would be redundant.
            await write_status(clusters, cluster, status, emit_event=False)

    def _watch_errors(self) -> dict[str, str]:
        """Return the error of each stale informer, by the plural name of its kind."""
        now = asyncio.get_running_loop().time()
        return {each.kind.plural: str(each.problem) for each in self._caches if each.is_stale(now)}

    async def _observe(self) -> region_status.RegionObservations:
        caches, watch_errors = self._caches, tuple(self._watch_errors().values())
        return region_status.RegionObservations(
            stateful_set=single_object(caches.stateful_set),
            store=single_object(caches.store),
            daemon_set=single_object(caches.daemon_set),
            deployment=single_object(caches.deployment),
            rollout=single_object(caches.rollout),
            reports=self._consensus.reports or (),
            desired=self._consensus.desired,
            update_wait=self._consensus.update_wait,
            held_scale_down=self._consensus.held,
            imbalance=self._consensus.imbalance,
            member_pods=tuple(caches.pods.objects.values()),
            certificates=self._certificates.expiry_times(),
            foreign_secrets=self._certificates.foreign_secrets,
            volume_problem=self._volumes.problem,
            volumes_growing=self._volumes.pending,
            watch_errors=watch_errors,
            stuck_pods=() if watch_errors else await self._find_stuck_pods(),
            lost_volumes=lost_volumes(caches.pvcs.objects.values()),
            links=self._links.entries,
            clock_warnings=caches.kube.clocks.problems(),
            notice=etcd_cluster_record.reinitialized_notice(
                self._consensus.etcd_record, environment=caches.environment, region=caches.region_name
            ),
        )

    async def _find_stuck_pods(self) -> tuple[StuckPod, ...]:
        """Return the region's stuck pods, sorted by name."""
        stuck = stuck_pods.find_stuck_pods(self._caches.all_pods.objects.values(), self._caches.kube.now())
        # The pods of one workload are usually stuck for the same reason, so read the events of only one.
        sample_by_app = {each.app: each for each in reversed(stuck) if each.needs_events}
        sampled_uids = {each.uid for each in sample_by_app.values()}
        self._event_cache = {uid: cached for uid, cached in self._event_cache.items() if uid in sampled_uids}
        for each in sample_by_app.values():
            await self._explain_from_events(each)
        return tuple(
            self._event_cache[each.uid][1] if each.uid in self._event_cache else each for each in stuck
        )

    async def _explain_from_events(self, pod: StuckPod) -> None:
        now = asyncio.get_running_loop().time()
        if pod.uid in self._event_cache and now < self._event_cache[pod.uid][0]:
            return
        query = {"fieldSelector": f"involvedObject.kind=Pod,involvedObject.uid={pod.uid},type=Warning"}
        try:
            events = (await self._caches.kube.get(EVENTS.path, query)).get("items") or []
        except KubeError:
            # The status is still useful without the events.
            events = []
        self._event_cache[pod.uid] = now + EVENT_CACHE_SECONDS, stuck_pods.explain_from_events(pod, events)


def _is_managed_by_gitops(resource: Manifest) -> bool:
    return bool(resource["spec"].get("management") == cluster_status.GITOPS)

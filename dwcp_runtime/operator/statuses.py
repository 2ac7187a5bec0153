"""Writes the status of the region's custom resources, whenever it says something new."""

from __future__ import annotations

import asyncio
from typing import Final

from charts_py.contract import names
from dwcp_runtime.operator.caches import Caches, known, only
from dwcp_runtime.operator.certificates import Certificates
from dwcp_runtime.operator.consensus import Consensus
from dwcp_runtime.operator.decisions import cluster_status, etcd_cluster_record, region_status, stuck_pods
from dwcp_runtime.operator.decisions.conditions import judged, patience_ends
from dwcp_runtime.operator.decisions.stuck_pods import Stuck
from dwcp_runtime.operator.decisions.volume_plan import lost
from dwcp_runtime.operator.events import write_status
from dwcp_runtime.operator.kube.client import KubeError
from dwcp_runtime.operator.kube.kind import EVENTS
from dwcp_runtime.operator.links import Links
from dwcp_runtime.operator.volumes import Volumes

LOOK_SECONDS: Final = 2.0
"""How often to see whether everything is known that a status speaks of."""

EVENTS_SECONDS: Final = 20.0


class Statuses:
    """The status of what this cluster holds of the fleet."""

    def __init__(
        self,
        caches: Caches,
        certificates: Certificates,
        consensus: Consensus,
        volumes: Volumes,
        links: Links,
    ) -> None:
        self._caches = caches
        self._certificates = certificates
        self._consensus = consensus
        self._volumes = volumes
        self._links = links
        self._explained: dict[str, tuple[float, Stuck]] = {}
        """What events said, by the pod's UID, and until when that counts."""

    async def run(self) -> float | None:
        """Write what has changed; in how many seconds the same observations mean something else."""
        caches, now = self._caches, self._caches.kube.now()
        if (own := caches.region) is not None:
            caches.follow(caches.rollout, wanted=region_status.has_rollout(own))
            if region_status.has_store(own["spec"]):
                caches.follow(caches.store)
        blind = self._blind()
        if not blind and (self._consensus.reports is None or not known(*caches)):
            return LOOK_SECONDS
        again = None
        for name, region in list(caches.regions.objects.items()):
            if region["spec"].get("management") != cluster_status.GITOPS:
                refused = judged(region, [cluster_status.NOT_MANAGED], now)
                await write_status(caches.regions, region, refused, tells=True)
            elif name == caches.region_name:
                status = region_status.status(region, await self._observed(), now)
                await write_status(caches.regions, region, status, tells=True)
                again = patience_ends(status, now, progressed=region_status.progressed(status))
        here = caches.region
        for cluster in list(caches.clusters.objects.values()):
            managed = cluster["spec"].get("management") != cluster_status.GITOPS
            if managed and names.DELIVERY_FINALIZER in (cluster["metadata"].get("finalizers") or ()):
                # Whoever applies its regions says how they are.
                continue
            status = (
                judged(cluster, [cluster_status.NOT_MANAGED], now)
                if managed
                else cluster_status.status(cluster, here, now)
            )
            # A cluster says what its region says, and one event is enough.
            await write_status(caches.clusters, cluster, status, tells=False)
        return again

    def _blind(self) -> dict[str, str]:
        """What can't be observed, by the plural of its kind, and why."""
        now = asyncio.get_running_loop().time()
        return {each.kind.plural: str(each.problem) for each in self._caches if each.blind(now)}

    async def _observed(self) -> region_status.Observed:
        caches, blind = self._caches, tuple(self._blind().values())
        return region_status.Observed(
            stateful_set=only(caches.stateful_set),
            store=only(caches.store),
            daemon_set=only(caches.daemon_set),
            deployment=only(caches.deployment),
            rollout=only(caches.rollout),
            reports=self._consensus.reports or (),
            wanted=self._consensus.wanted,
            certificates=self._certificates.ends(),
            foreign=self._certificates.foreign,
            volume_problem=self._volumes.problem,
            volumes_growing=self._volumes.growing,
            blind=blind,
            stuck=() if blind else await self._stuck(),
            lost=lost(caches.claims.objects.values()),
            links=self._links.found,
            wrong_clocks=caches.kube.clocks.problems(),
            remark=etcd_cluster_record.remark(
                self._consensus.group, environment=caches.environment, region=caches.region_name
            ),
        )

    async def _stuck(self) -> tuple[Stuck, ...]:
        """The region's pods that something keeps from running, by name."""
        found = stuck_pods.stuck(self._caches.all_pods.objects.values(), self._caches.kube.now())
        # Pods of one workload mostly wait for the same, so one of them is asked about.
        asked = {each.app: each for each in reversed(found) if each.asks_events}
        known = {each.uid for each in asked.values()}
        self._explained = {uid: told for uid, told in self._explained.items() if uid in known}
        for each in asked.values():
            await self._explain(each)
        return tuple(self._explained[each.uid][1] if each.uid in self._explained else each for each in found)

    async def _explain(self, pod: Stuck) -> None:
        now = asyncio.get_running_loop().time()
        if pod.uid in self._explained and now < self._explained[pod.uid][0]:
            return
        query = {"fieldSelector": f"involvedObject.kind=Pod,involvedObject.uid={pod.uid},type=Warning"}
        try:
            events = (await self._caches.kube.get(EVENTS.path, query)).get("items") or []
        except KubeError:
            # The status has the rest to say.
            events = []
        self._explained[pod.uid] = now + EVENTS_SECONDS, stuck_pods.told_by_events(pod, events)

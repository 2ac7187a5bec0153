"""The process that applies the regions of NovaCronClusters, from where they were applied by hand."""

from __future__ import annotations

import asyncio
import ctypes
import gc
from collections import Counter
from typing import Final

from charts_py.contract import labels, names
from dwcp_runtime.operator.decisions.delivery.cluster_access import region_of
from dwcp_runtime.operator.decisions.delivery.federation import cluster_of
from dwcp_runtime.operator.delivery.ignored_namespaces import Elsewhere
from dwcp_runtime.operator.delivery.platform import Hub, Platform
from dwcp_runtime.operator.delivery.remote_cluster import Limits
from dwcp_runtime.operator.kube.client import Kube, KubeError
from dwcp_runtime.operator.kube.informer import Informer, without_managers
from dwcp_runtime.operator.kube.kind import CLUSTERS, FEDERATIONS, NAMESPACES, OWN_SECRETS
from dwcp_runtime.operator.kube.workqueue import FailureLog, WorkQueue
from dwcp_runtime.operator.manager import Manager, ManagerOptions

GIVE_BACK_SECONDS: Final = 10.0
LOOK_SECONDS: Final = 2.0


class Deliveries:
    """The work for all NovaCronClusters of the own cluster, while this replica leads."""

    def __init__(self, kube: Kube, runs: Counter[tuple[str, str]], *, uid: str) -> None:
        self._queue = WorkQueue(
            self._work, runs, kind=lambda name: "cluster" if name.endswith("/") else "region"
        )
        self._secrets = tuple(
            Informer(
                kube,
                OWN_SECRETS,
                changed=self._registered,
                selector={"labelSelector": selector},
                keep=without_managers,
            )
            for selector in (labels.REGION, f"{labels.ARGOCD_SECRET}=cluster")
        )
        self._hub = Hub(
            kube=kube,
            uid=uid,
            clusters=Informer(kube, CLUSTERS, changed=self._replan, keep=without_managers),
            federations=Informer(kube, FEDERATIONS, changed=self._replan),
            secrets={},
            limits=Limits(),
            enqueue=lambda cluster, region, after: self._queue.add(f"{cluster}/{region}", after=after),
        )
        self._platforms: dict[str, Platform] = {}
        self._elsewhere = [Elsewhere(kube, each) for each in (CLUSTERS, FEDERATIONS)]

    async def run(self) -> None:
        # What is there now is there for good: the collector need not look through it again.
        gc.collect()
        gc.freeze()
        informers = (self._hub.clusters, *self._secrets, self._hub.federations)
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(_give_back())
                for each in self._elsewhere:
                    group.create_task(each.run())
                for informer in informers:
                    group.create_task(informer.run())
                for informer in (self._hub.clusters, *self._secrets):
                    await informer.synced.wait()
                group.create_task(self._queue.run())
        finally:
            await asyncio.gather(*(each.close() for each in self._platforms.values()))

    def _registered(self) -> None:
        found = {name: each for informer in self._secrets for name, each in informer.objects.items()}
        by_region = {region_of(found[name]): found[name] for name in sorted(found, reverse=True)}
        self._hub.secrets.clear()
        self._hub.secrets.update({region: each for region, each in by_region.items() if region is not None})
        self._replan()

    def _replan(self) -> None:
        """Whatever a change may concern is looked at."""
        running = (name for name, platform in self._platforms.items() if platform.regions)
        federated = map(cluster_of, self._hub.federations.objects.values())
        for name in {*self._hub.clusters.objects, *running, *federated}:
            self._queue.add(f"{name}/")

    async def _work(self, name: str) -> float | None:
        cluster, _, region = name.partition("/")
        platform = self._platforms.setdefault(cluster, Platform(self._hub, cluster))
        return await (platform.deliver(region) if region else platform.run())


async def _give_back() -> None:
    """Return to the system what was needed for a moment, as for a region that is made anew. glibc keeps it
    otherwise; where there is another C library, nothing happens."""
    while True:
        await asyncio.sleep(GIVE_BACK_SECONDS)
        if (trim := getattr(ctypes.CDLL(None), "malloc_trim", None)) is not None:
            trim(0)


class Delivery(Manager):
    def __init__(self, options: ManagerOptions) -> None:
        kube = Kube(options.server, field_manager=names.DELIVERY)
        super().__init__(kube, options, about="all", lease=names.DELIVERY)

    async def _lead(self) -> None:
        await Deliveries(self._kube, self.runs, uid=await self._cluster()).run()

    async def _cluster(self) -> str:
        """The UID of the own cluster, as soon as the API server tells it."""
        failures = FailureLog()
        while True:
            try:
                found = await self._kube.get(NAMESPACES.one(names.KUBE_NAMESPACE))
                return str(found["metadata"]["uid"])
            except KubeError as error:
                failures.add(
                    "reading the UID of this cluster (apply `novacron operator deployment` again)", error
                )
            await asyncio.sleep(LOOK_SECONDS)

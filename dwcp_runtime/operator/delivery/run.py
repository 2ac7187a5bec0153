"""The process that runs in the hub cluster and deploys the regions of every NovaCronCluster applied there."""

from __future__ import annotations

import asyncio
import ctypes
import gc
from collections import Counter
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.settings.images import Images
from dwcp_runtime.operator.decisions.delivery.cluster_access import registered_region
from dwcp_runtime.operator.decisions.delivery.federation import cluster_name
from dwcp_runtime.operator.decisions.delivery.regions import LOCAL_IMAGES
from dwcp_runtime.operator.delivery.ignored_namespaces import IgnoredObjectReporter
from dwcp_runtime.operator.delivery.platform import Hub, PlatformReconciler
from dwcp_runtime.operator.delivery.remote_cluster import ConcurrencyLimits
from dwcp_runtime.operator.kube.client import KubeClient, KubeError
from dwcp_runtime.operator.kube.informer import Informer, without_managed_fields
from dwcp_runtime.operator.kube.kind import CLUSTERS, FEDERATIONS, NAMESPACES, SYSTEM_SECRETS
from dwcp_runtime.operator.kube.workqueue import FailureLog, WorkQueue
from dwcp_runtime.operator.manager import Manager, ManagerOptions

MALLOC_TRIM_INTERVAL_SECONDS: Final = 10.0
RETRY_INTERVAL_SECONDS: Final = 2.0


class DeliveryController:
    """Runs the informers and the work queue for all NovaCronClusters while this replica is the leader."""

    def __init__(self, kube: KubeClient, runs: Counter[tuple[str, str]], *, uid: str, images: Images) -> None:
        self._queue = WorkQueue(
            self._reconcile, runs, kind=lambda name: "cluster" if name.endswith("/") else "region"
        )
        self._secrets = tuple(
            Informer(
                kube,
                SYSTEM_SECRETS,
                on_change=self._index_secrets,
                selector={"labelSelector": selector},
                transform=without_managed_fields,
            )
            for selector in (labels.REGION, f"{labels.ARGOCD_SECRET}=cluster")
        )
        self._hub = Hub(
            kube=kube,
            uid=uid,
            images=images,
            clusters=Informer(
                kube, CLUSTERS, on_change=self._enqueue_platforms, transform=without_managed_fields
            ),
            federations=Informer(kube, FEDERATIONS, on_change=self._enqueue_platforms),
            secrets={},
            limits=ConcurrencyLimits(),
            enqueue=lambda cluster, region, after: self._queue.add(f"{cluster}/{region}", after=after),
        )
        self._platforms: dict[str, PlatformReconciler] = {}
        self._ignored_reporters = [IgnoredObjectReporter(kube, each) for each in (CLUSTERS, FEDERATIONS)]

    async def run(self) -> None:
        # The objects that exist now are permanent, so exclude them from future garbage collections.
        gc.collect()
        gc.freeze()
        informers = (self._hub.clusters, *self._secrets, self._hub.federations)
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(_trim_memory())
                for each in self._ignored_reporters:
                    group.create_task(each.run())
                for informer in informers:
                    group.create_task(informer.run())
                for informer in (self._hub.clusters, *self._secrets):
                    await informer.synced.wait()
                group.create_task(self._queue.run())
        finally:
            await asyncio.gather(*(each.close() for each in self._platforms.values()))

    def _index_secrets(self) -> None:
        secrets = {name: each for informer in self._secrets for name, each in informer.objects.items()}
        by_region = {
            registered_region(secrets[name]): secrets[name] for name in sorted(secrets, reverse=True)
        }
        self._hub.secrets.clear()
        self._hub.secrets.update({region: each for region, each in by_region.items() if region is not None})
        self._enqueue_platforms()

    def _enqueue_platforms(self) -> None:
        """Enqueue every platform that a change could affect."""
        running = (name for name, platform in self._platforms.items() if platform.regions)
        federated = map(cluster_name, self._hub.federations.objects.values())
        for name in {*self._hub.clusters.objects, *running, *federated}:
            self._queue.add(f"{name}/")

    async def _reconcile(self, name: str) -> float | None:
        cluster, _, region = name.partition("/")
        platform = self._platforms.setdefault(cluster, PlatformReconciler(self._hub, cluster))
        return await (platform.deliver(region) if region else platform.run())


async def _trim_memory() -> None:
    """Periodically return freed memory to the operating system, such as after a region was redeployed.

    glibc would keep that memory otherwise. With a C library that has no `malloc_trim`, this does nothing.
    """
    while True:
        await asyncio.sleep(MALLOC_TRIM_INTERVAL_SECONDS)
        if (trim := getattr(ctypes.CDLL(None), "malloc_trim", None)) is not None:
            trim(0)


class DeliveryManager(Manager):
    """One replica of the delivery process."""

    def __init__(self, options: ManagerOptions, images: Images = LOCAL_IMAGES) -> None:
        self._images = images
        kube = KubeClient(options.server, field_manager=names.DELIVERY)
        super().__init__(kube, options, scope="all", lease=names.DELIVERY)

    async def _lead(self) -> None:
        await DeliveryController(self._kube, self.runs, uid=await self._hub_uid(), images=self._images).run()

    async def _hub_uid(self) -> str:
        """Return the UID of the hub's `kube-system` namespace, retrying until the API server provides it."""
        failures = FailureLog()
        while True:
            try:
                namespace = await self._kube.get(NAMESPACES.object_path(names.KUBE_NAMESPACE))
                return str(namespace["metadata"]["uid"])
            except KubeError as error:
                failures.add(
                    "reading the UID of this cluster (apply `novacron operator deployment` again)", error
                )
            await asyncio.sleep(RETRY_INTERVAL_SECONDS)

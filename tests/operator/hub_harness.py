"""A test harness for deployment without Git: hubs that deploy regions to clusters that hubs may share."""

from __future__ import annotations

import asyncio
import base64
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import patch

from charts_py.contract import labels, names
from dwcp_runtime.operator.decisions.conditions import format_time
from dwcp_runtime.operator.decisions.delivery import removal_throttle
from dwcp_runtime.operator.delivery import platform, region_delivery, remote_cluster
from dwcp_runtime.operator.delivery.run import DeliveryManager
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.operator.manager import ManagerOptions
from tests.fakes.kubernetes import FakeKubernetes
from tests.fakes.region_cluster import FakeRegionCluster
from tests.harness.wait import until

PLATFORM = "production"


class HubHarness:
    """A fake hub cluster with a real delivery controller. `uid` is the UID of its `kube-system` namespace."""

    def __init__(self, uid: str) -> None:
        self.server = FakeKubernetes()
        self.server.objects[kind.NAMESPACES.path][names.KUBE_NAMESPACE]["metadata"]["uid"] = uid
        self.uid = uid
        self._created_count = 0

    async def register(self, name: str, credentials: dict[str, str], *, secret: str = "") -> None:
        """Create the Secret that registers the cluster of the region `name`."""
        metadata = {
            "name": secret or name,
            "namespace": names.SYSTEM_NAMESPACE,
            "labels": {labels.REGION: name},
        }
        data = {key: base64.b64encode(value.encode()).decode() for key, value in credentials.items()}
        await self.server.put(kind.SYSTEM_SECRETS.path, {"metadata": metadata, "data": data})

    async def apply(
        self, *regions: str, platform_name: str = PLATFORM, namespace: str = names.NAMESPACE, **spec: Any
    ) -> None:
        """Create or update a NovaCronCluster with these regions."""
        entries = [{"name": each} for each in regions]
        full_spec = {"version": "3.7.0", "management": "Operator", "regions": entries, **spec}
        cluster_kind = replace(kind.CLUSTERS, namespace=namespace)
        manifest = cluster_kind.manifest(platform_name, spec=full_spec)
        if platform_name not in self.server.objects.get(kind.CLUSTERS.path, {}):
            self._created_count += 1
            manifest["metadata"]["uid"] = f"{self.uid}-{self._created_count}"
        await self.server.put(cluster_kind.path, manifest)

    async def deploy(self, region: str, credentials: dict[str, str], **spec: Any) -> None:
        """Deploy a platform with only this region, and wait until it is ready."""
        await self.register(region, credentials)
        await self.apply(region, **spec)
        await until(lambda: self.ready()[0] == "True")

    async def delete(self, platform_name: str = PLATFORM, *, at: float = 1.9e9) -> None:
        """Set the platform's deletion timestamp. Its finalizer keeps it from disappearing."""
        manifest = self.server.objects[kind.CLUSTERS.path][platform_name]
        metadata = {**manifest["metadata"], "deletionTimestamp": format_time(at)}
        await self.server.put(kind.CLUSTERS.path, {**manifest, "metadata": metadata})

    def has_no_finalizer(self, platform_name: str = PLATFORM) -> bool:
        return not self.server.objects[kind.CLUSTERS.path][platform_name]["metadata"].get("finalizers")

    async def delete_and_wait(self, platform_name: str = PLATFORM) -> None:
        """Delete the platform and wait until it is gone."""
        await self.delete(platform_name)
        await until(lambda: self.has_no_finalizer(platform_name))
        await self.server.delete(kind.CLUSTERS.path, platform_name)

    def ready(self, platform_name: str = PLATFORM) -> tuple[str, str, str]:
        """Return the status, reason and message of the Ready condition, or empty strings if it is stale."""
        manifest = self.server.objects.get(kind.CLUSTERS.path, {}).get(platform_name, {})
        for condition in (manifest.get("status") or {}).get("conditions", ()):
            if (
                condition["type"] == "Ready"
                and condition["observedGeneration"] == manifest["metadata"]["generation"]
            ):
                return condition["status"], condition["reason"], condition["message"]
        return "", "", ""

    def platforms(self) -> list[str]:
        return sorted(self.server.objects.get(kind.CLUSTERS.path, {}))

    def is_settled(self, platform_name: str) -> bool:
        """Return whether the status reports an outcome for the latest spec."""
        return self.ready(platform_name)[1] not in ("", "Delivering", "Removing")

    @asynccontextmanager
    async def running(self, directory: Path) -> AsyncIterator[None]:
        """Run the delivery controller while the context is active."""
        hub_dir = directory / self.uid
        hub_dir.mkdir(exist_ok=True)
        async with self.server.served(hub_dir) as api_server:
            options = ManagerOptions(
                server=api_server, pod="d-0", host="127.0.0.1", health_port=0, metrics_port=0
            )
            manager = DeliveryManager(options)
            task = asyncio.create_task(manager.run())
            try:
                yield
            finally:
                manager.stop()
                await task


@contextmanager
def short_intervals(resync_seconds: float = 0.2) -> Iterator[None]:
    """Shorten the delivery controller's intervals, which are otherwise up to an hour long."""
    with ExitStack() as stack:
        for module, name, seconds in (
            (remote_cluster, "RESYNC_INTERVAL_SECONDS", resync_seconds),
            (region_delivery, "RESYNC_INTERVAL_SECONDS", resync_seconds),
            (region_delivery, "SETTLE_SECONDS", resync_seconds / 4),
            (region_delivery, "UNREACHABLE_AFTER_SECONDS", 10 * resync_seconds),
            (platform, "REMOVAL_POLL_SECONDS", resync_seconds / 4),
            (removal_throttle, "REMOVAL_INTERVAL_SECONDS", resync_seconds / 2),
            (removal_throttle, "REMOVAL_GRACE_SECONDS", 0.0),
        ):
            stack.enter_context(patch.object(module, name, seconds))
        yield


@asynccontextmanager
async def fake_clusters(
    directory: Path, count: int
) -> AsyncIterator[list[tuple[FakeRegionCluster, dict[str, str]]]]:
    """Yield empty fake clusters, each with the data of a Secret that registers it."""
    async with AsyncExitStack() as stack:
        clusters = [FakeRegionCluster() for _ in range(count)]
        yield [(each, await stack.enter_async_context(each.served(directory))) for each in clusters]

"""Somebody who brings regions about from his own hub, in clusters that others may use, too."""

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
from dwcp_runtime.operator.decisions.conditions import stamp
from dwcp_runtime.operator.decisions.delivery import removal_throttle
from dwcp_runtime.operator.delivery import platform, region_delivery, remote_cluster
from dwcp_runtime.operator.delivery.run import Delivery
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.operator.manager import ManagerOptions
from tests.fakes.kubernetes import Kubernetes
from tests.fakes.region_cluster import RegionCluster
from tests.operator.fake_region import until

PLATFORM = "production"


class Party:
    """A hub with its operator. `uid` is that of its cluster."""

    def __init__(self, uid: str) -> None:
        self.hub = Kubernetes()
        self.hub.objects[kind.NAMESPACES.path][names.KUBE_NAMESPACE]["metadata"]["uid"] = uid
        self.uid = uid
        self._made = 0

    async def lead(self, name: str, to: dict[str, str], *, secret: str = "") -> None:
        """Have a Secret say where the cluster of region `name` is."""
        metadata = {
            "name": secret or name,
            "namespace": names.SYSTEM_NAMESPACE,
            "labels": {labels.REGION: name},
        }
        data = {key: base64.b64encode(value.encode()).decode() for key, value in to.items()}
        await self.hub.put(kind.OWN_SECRETS.path, {"metadata": metadata, "data": data})

    async def apply(
        self, *regions: str, of: str = PLATFORM, inside: str = names.NAMESPACE, **spec: Any
    ) -> None:
        listed = [{"name": each} for each in regions]
        found = {"version": "3.0.0", "management": "Operator", "regions": listed, **spec}
        clusters = replace(kind.CLUSTERS, namespace=inside)
        made = clusters.made(of, spec=found)
        if of not in self.hub.objects.get(kind.CLUSTERS.path, {}):
            self._made += 1
            made["metadata"]["uid"] = f"{self.uid}-{self._made}"
        await self.hub.put(clusters.path, made)

    async def bring(self, region: str, to: dict[str, str], **spec: Any) -> None:
        """Have a platform with this region alone, which is ready."""
        await self.lead(region, to)
        await self.apply(region, **spec)
        await until(lambda: self.ready()[0] == "True")

    async def delete(self, of: str = PLATFORM, *, at: float = 1.9e9) -> None:
        """A finalizer keeps it."""
        found = self.hub.objects[kind.CLUSTERS.path][of]
        metadata = {**found["metadata"], "deletionTimestamp": stamp(at)}
        await self.hub.put(kind.CLUSTERS.path, {**found, "metadata": metadata})

    def is_free(self, of: str = PLATFORM) -> bool:
        """Whether no finalizer keeps it."""
        return not self.hub.objects[kind.CLUSTERS.path][of]["metadata"].get("finalizers")

    async def end(self, of: str = PLATFORM) -> None:
        """Delete the platform, and wait until it has gone."""
        await self.delete(of)
        await until(lambda: self.is_free(of), 60)
        await self.hub.delete(kind.CLUSTERS.path, of)

    def ready(self, of: str = PLATFORM) -> tuple[str, str, str]:
        """Status, reason and message, if they speak of the newest spec."""
        found = self.hub.objects.get(kind.CLUSTERS.path, {}).get(of, {})
        for each in (found.get("status") or {}).get("conditions", ()):
            if each["type"] == "Ready" and each["observedGeneration"] == found["metadata"]["generation"]:
                return each["status"], each["reason"], each["message"]
        return "", "", ""

    def platforms(self) -> list[str]:
        return sorted(self.hub.objects.get(kind.CLUSTERS.path, {}))

    def is_settled(self, of: str) -> bool:
        """Whether its status says of the newest spec what came of it."""
        return self.ready(of)[1] not in ("", "Delivering", "Removing")

    @asynccontextmanager
    async def works(self, folder: Path) -> AsyncIterator[None]:
        """With an operator."""
        own = folder / self.uid
        own.mkdir(exist_ok=True)
        async with self.hub.served(own) as where:
            options = ManagerOptions(server=where, pod="d-0", host="127.0.0.1", health_port=0, metrics_port=0)
            made = Delivery(options)
            running = asyncio.create_task(made.run())
            try:
                yield
            finally:
                made.stop()
                await running


@contextmanager
def hasty(look: float = 0.2) -> Iterator[None]:
    """Looks that are minutes apart otherwise."""
    with ExitStack() as stack:
        for module, name, seconds in (
            (remote_cluster, "LOOK_SECONDS", look),
            (region_delivery, "LOOK_SECONDS", look),
            (region_delivery, "SETTLE_SECONDS", look / 4),
            (region_delivery, "AWAY_SECONDS", 10 * look),
            (platform, "REMOVE_SECONDS", look / 4),
            (removal_throttle, "BETWEEN_SECONDS", look / 2),
            (removal_throttle, "RECONSIDER_SECONDS", 0.0),
        ):
            stack.enter_context(patch.object(module, name, seconds))
        yield


@asynccontextmanager
async def clusters(folder: Path, count: int) -> AsyncIterator[list[tuple[RegionCluster, dict[str, str]]]]:
    """Empty ones, each with what a Secret says that leads there."""
    async with AsyncExitStack() as stack:
        made = [RegionCluster() for _ in range(count)]
        yield [(each, await stack.enter_async_context(each.served(folder))) for each in made]

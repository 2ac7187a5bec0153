"""The example's region in a played cluster: its own objects, and workloads that do as they are told."""

from __future__ import annotations

import asyncio
import base64
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from functools import cache
from pathlib import Path
from typing import Any

from charts_py.contract import labels, names
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.operator.kube.kind import Kind
from dwcp_runtime.operator.run import Operator, OperatorOptions
from tests.e2e.region_tree import RegionTree, read_region
from tests.fakes.kubernetes import Kubernetes
from tests.operator.fake_etcd_cluster import PlayedGroup
from tests.repository import ROOT

_LOOKED_AT = (kind.REGIONS, kind.CLUSTERS, kind.STATEFUL_SETS, kind.DAEMON_SETS, kind.DEPLOYMENTS)
KINDS = {each.kind: each for each in _LOOKED_AT}


def waiting(reason: str) -> dict[str, Any]:
    """A pod of the API that can't run for this reason."""
    scheduled = {"type": "PodScheduled", "status": "True", "lastTransitionTime": "2026-01-01T00:00:00Z"}
    container = {"name": "api", "image": "novacron/api:3.0.9", "state": {"waiting": {"reason": reason}}}
    status = {"phase": "Pending", "conditions": [scheduled], "containerStatuses": [container]}
    return {"metadata": {"name": "api-1", "labels": {labels.APP: names.API}}, "status": status}


@cache
def published() -> RegionTree:
    """What `fleet/example.yaml` publishes."""
    return read_region(ROOT / "generated" / "example" / "local")


class PlayedRegion:
    """A cluster with the objects of `fleet/example.yaml` that the operator looks at."""

    def __init__(self, folder: Path) -> None:
        self.server = Kubernetes()
        self.group = PlayedGroup()
        self.folder = folder
        self.ready = True
        """Whether pods become ready."""
        self.volumes = 0
        """How many were made for members."""

    async def deliver(self, *kinds: str) -> None:
        """Apply these kinds of the tree, or all."""
        for file in published().files:
            if file.kind in (kinds or KINDS) and file.object["metadata"]["namespace"] == names.NAMESPACE:
                await self.server.put(KINDS[file.kind].path, file.object)

    async def live(self) -> None:
        """Pods and agents, until cancelled."""
        while True:
            await self._turn()
            await asyncio.sleep(0.02)

    def find(self, of: Kind, name: str) -> Any:
        """An object, or None."""
        return self.server.objects.get(of.path, {}).get(name)

    def secret(self, name: str, of: Kind = kind.SECRETS) -> dict[str, bytes]:
        """The files in a Secret."""
        found = self.find(of, name)
        return {key: base64.b64decode(value) for key, value in (found or {}).get("data", {}).items()}

    def condition(self, of: str, on: Kind = kind.REGIONS, name: str = "local") -> tuple[str, str]:
        """Status and reason of a condition."""
        for each in (self.find(on, name) or {}).get("status", {}).get("conditions", []):
            if each["type"] == of:
                return each["status"], each["reason"]
        return "", ""

    async def change(self, **fields: Any) -> None:
        """Other settings of the region, by the first two keys of their path: `dwcp_acp={"nodes": 3}`."""
        region = self.find(kind.REGIONS, "local")
        spec = dict(region["spec"])
        for path, value in fields.items():
            above, below = path.split("_")
            spec[above] = {**spec[above], below: value}
        await self.server.put(kind.REGIONS.path, {"metadata": {"name": "local"}, "spec": spec})

    async def lose_volumes(self) -> None:
        """Take the members' claims away, as with their namespace. They get new ones."""
        for name in list(self.server.objects.get(kind.CLAIMS.path, {})):
            await self.server.delete(kind.CLAIMS.path, name)

    async def hold(self, name: str, size: str) -> None:
        """Have a volume of this size, of a class whose volumes can grow."""
        fast = {"metadata": {"name": "fast"}, "allowVolumeExpansion": True}
        await self.server.put(kind.STORAGE_CLASSES.path, fast)
        spec = {"storageClassName": "fast", "volumeName": "pvc-0"}
        spec["resources"] = {"requests": {"storage": size}}
        status = {"phase": "Bound", "capacity": {"storage": size}}
        await self.server.put(kind.CLAIMS.path, {"metadata": {"name": name}, "spec": spec, "status": status})

    async def _claim(self, member: str, members: dict[str, Any]) -> None:
        name = names.consensus_claim(member)
        if self.find(kind.CLAIMS, name) is None:
            self.volumes += 1
            (template,) = members["spec"]["volumeClaimTemplates"]
            spec = {**template["spec"], "volumeName": f"pvc-{self.volumes}"}
            bound = {"metadata": {"name": name}, "spec": spec, "status": {"phase": "Bound"}}
            await self.server.put(kind.CLAIMS.path, bound)

    async def _turn(self) -> None:
        ready = int(self.ready)
        members = self.find(kind.STATEFUL_SETS, names.CONSENSUS)
        if members is not None:
            self.group.pods = replicas = members["spec"].get("replicas", 1)
            counts = {"replicas": replicas, "readyReplicas": replicas * ready}
            await self._observe(
                kind.STATEFUL_SETS, members, **counts, updateRevision="a", currentRevision="a"
            )
            for ordinal in range(replicas):
                pod = {"metadata": {"name": f"{names.CONSENSUS}-{ordinal}"}}
                await self._claim(pod["metadata"]["name"], members)
                await self.server.put(
                    kind.PODS.path, {**pod, "status": {"podIP": self.group.address(ordinal)}}
                )
            for name in list(self.server.objects.get(kind.PODS.path, {})):
                if name.startswith(names.CONSENSUS) and int(name.rpartition("-")[2]) >= replicas:
                    await self.server.delete(kind.PODS.path, name)
            await self.group.turn()
        if (found := self.find(kind.STATEFUL_SETS, names.DWCP_STORE)) is not None:
            counts = {"replicas": 1, "readyReplicas": ready}
            await self._observe(kind.STATEFUL_SETS, found, **counts, updateRevision="a", currentRevision="a")
        if (found := self.find(kind.DEPLOYMENTS, names.API)) is not None:
            counts = {"replicas": 1, "updatedReplicas": 1, "availableReplicas": ready}
            await self._observe(kind.DEPLOYMENTS, found, **counts)
        if (found := self.find(kind.DAEMON_SETS, names.DWCP)) is not None:
            counts = {"desiredNumberScheduled": 2, "updatedNumberScheduled": 2, "numberAvailable": 2 * ready}
            await self._observe(kind.DAEMON_SETS, found, **counts)

    async def _observe(self, of: Kind, found: dict[str, Any], **status: Any) -> None:
        generation = found["metadata"]["generation"]
        await self.server.put(of.path, {**found, "status": {"observedGeneration": generation, **status}})


@asynccontextmanager
async def region(folder: Path) -> AsyncIterator[PlayedRegion]:
    """A region whose objects are not delivered yet."""
    played = PlayedRegion(folder)
    living = asyncio.create_task(played.live())
    try:
        yield played
    finally:
        living.cancel()
        (ended,) = await asyncio.gather(living, return_exceptions=True)
        await played.group.close()
    if not isinstance(ended, asyncio.CancelledError):
        raise ended


@asynccontextmanager
async def operator(
    played: PlayedRegion, name: str = "operator-0", *, drills: bool = False, metrics_port: int = 0
) -> AsyncIterator[Operator]:
    """A replica that works on it."""
    async with played.server.served(played.folder) as where:
        options = OperatorOptions(
            server=where,
            environment="example",
            region="local",
            pod=name,
            host="127.0.0.1",
            health_port=0,
            metrics_port=metrics_port,
            drills=drills,
        )
        made = Operator(options)
        running = asyncio.create_task(made.run())
        try:
            yield made
        finally:
            made.stop()
            await running


@asynccontextmanager
async def operated(folder: Path, kinds: Iterable[str] = ()) -> AsyncIterator[PlayedRegion]:
    """A region whose objects are delivered, or those of some kinds, with an operator that works on it."""
    async with region(folder) as played:
        await played.deliver(*kinds)
        async with operator(played):
            yield played


async def until(holds: Any, seconds: float = 60.0) -> None:
    """Wait for a state."""
    async with asyncio.timeout(seconds):
        while not holds():
            await asyncio.sleep(0.02)

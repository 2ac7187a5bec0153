"""Real API servers without controllers, each a cluster of its own, and what operators in them would say."""

from __future__ import annotations

import asyncio
import contextlib
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from charts_py.contract import labels, names
from dwcp_runtime.operator.decisions.conditions import stamp
from dwcp_runtime.operator.decisions.delivery.cluster_access import Access
from dwcp_runtime.operator.delivery.remote_cluster import RemoteServer
from dwcp_runtime.operator.delivery.run import Delivery
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.operator.kube.client import Kube, KubeError
from dwcp_runtime.operator.kube.kind import Kind
from dwcp_runtime.operator.manager import ManagerOptions
from dwcp_runtime.process.api_server import ApiServer
from tests.e2e.control_plane import ControlPlane
from tests.e2e.kubectl import condition, run
from tests.e2e.region_scenario import Site
from tests.harness.report import CheckError

GUIDE = Path(__file__).with_name("guide_cluster.yaml")
REGIONS = ("us-east-1", "eu-west-1", "ap-southeast-1")
HUB = "hub"


@dataclass(frozen=True, kw_only=True)
class Clusters:
    """The hub, where the object is applied, and one cluster for each region."""

    planes: dict[str, ControlPlane]
    folder: Path

    @property
    def hub(self) -> ControlPlane:
        return self.planes[HUB]

    def secret(self, region: str, server: str | None = None) -> dict[str, Any]:
        """That of a region's cluster. server: in place of its own."""
        plane = self.planes[region]
        return registration(region, server or plane.server, plane.token, plane.certificate.read_text())


@dataclass(frozen=True, kw_only=True)
class People:
    """What people do and see, by the administrator's account of each cluster. The operator that is played in
    each region finds it ready where it is `well`."""

    clusters: Clusters
    apis: dict[str, Kube]
    well: dict[str, bool]

    async def register(self, *regions: str, servers: Mapping[str, str] | None = None) -> None:
        for region in regions:
            secret = self.clusters.secret(region, (servers or {}).get(region))
            await self.apis[HUB].apply(kind.OWN_SECRETS.one(region), secret)

    async def apply(self, cluster: dict[str, Any]) -> None:
        """Have a NovaCronCluster be just so, whoever wrote it before. Server-side apply would leave a region
        in the spec that `kubectl apply` has also named."""
        hub, path = self.apis[HUB], kind.CLUSTERS.one(cluster["metadata"]["name"])
        while (found := await hub.find(path)) is not None:
            metadata = {**found["metadata"], "annotations": cluster["metadata"].get("annotations", {})}
            try:
                await hub.replace(path, {**found, "metadata": metadata, "spec": cluster["spec"]})
                return
            except KubeError as error:
                # Its status or its finalizer was written meanwhile.
                if error.status != 409:
                    raise
        await hub.apply(path, cluster)

    async def cluster(self, name: str = "production") -> dict[str, Any]:
        return await self.apis[HUB].find(kind.CLUSTERS.one(name)) or {}

    async def ready(self, name: str = "production") -> tuple[str, str]:
        """Status and reason of its condition, if it speaks of the newest spec."""
        found = await self.cluster(name)
        ready = condition(found, "Ready")
        if ready and ready["observedGeneration"] == found["metadata"]["generation"]:
            return ready["status"], ready["reason"]
        return "", ""

    async def find(self, region: str, of: Kind, name: str) -> dict[str, Any] | None:
        return await self.apis[region].find(of.one(name))


def platform(**spec: Any) -> dict[str, Any]:
    found = yaml.safe_load(GUIDE.read_text())
    return {**found, "spec": {**found["spec"], **spec}}


@asynccontextmanager
async def people(found: Clusters) -> AsyncIterator[People]:
    apis = {name: kube(plane) for name, plane in found.planes.items()}
    well = {name: True for name in apis if name != HUB}
    playing = [asyncio.create_task(_play(found.planes[name], name, well)) for name in well]
    try:
        yield People(clusters=found, apis=apis, well=well)
    finally:
        for task in playing:
            task.cancel()
        await asyncio.gather(*playing, return_exceptions=True)
        for each in apis.values():
            await each.close()


async def eventually(look: Callable[[], Awaitable[object]], seconds: float = 180.0) -> None:
    """Wait for a state; what it is instead is in the error."""
    last: object = None
    deadline = asyncio.get_running_loop().time() + seconds
    while asyncio.get_running_loop().time() < deadline:
        last = await look()
        if last is True:
            return
        await asyncio.sleep(0.1)
    raise CheckError(f"not within {seconds:.0f} s: {last}")


def start(site: Site, *regions: str) -> Clusters:
    """The hub, with what `novacron operator` writes for it, and empty clusters."""
    planes = {name: site.start_cluster(f"delivery-{name}", controllers=False) for name in (HUB, *regions)}
    found = Clusters(planes=planes, folder=site.supervisor.folder)
    for part in ("definitions", "deployment"):
        found.hub.kubectl("apply", "-f", "-", stdin=installed(part))
    found.hub.write_account(found.folder / "delivery-account", names.DELIVERY, names.SYSTEM_NAMESPACE)
    return found


def registration(region: str, server: str, token: str, authority: str) -> dict[str, Any]:
    said = {"server": server, "token": token, "ca.crt": authority}
    return kind.OWN_SECRETS.made(region, {labels.REGION: region}, stringData=said)


def claim(name: str) -> dict[str, Any]:
    """For a volume of a consensus member."""
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    return kind.CLAIMS.made(name, {labels.APP: names.CONSENSUS}, spec=spec)


def installed(part: str) -> str:
    return run([Path(sys.executable).with_name("novacron"), "operator", part, "--registry", "docker.io"])


def kube(plane: ControlPlane) -> Kube:
    access = Access(server=plane.server, token=plane.token, authority=plane.certificate.read_text())
    return Kube(RemoteServer(access=access), field_manager="test")


async def delete(speaks: Kube, path: str) -> None:
    """As people do it: whatever has the name."""
    while (found := await speaks.find(path)) is not None and "deletionTimestamp" not in found["metadata"]:
        await speaks.delete(path, {"uid": found["metadata"]["uid"]})


async def _play(plane: ControlPlane, name: str, well: dict[str, bool]) -> None:
    speaks = kube(plane)
    try:
        while True:
            await asyncio.sleep(0.2)
            # New definitions are refused at first, and some requests are in their way later.
            with contextlib.suppress(KubeError):
                found = await speaks.find(kind.REGIONS.path)
                for region in (found or {}).get("items") or []:
                    await _observe(speaks, region, ready=well[name])
                    if well[name]:
                        await _roll_out(speaks)
    finally:
        await speaks.close()


async def _observe(speaks: Kube, region: dict[str, Any], *, ready: bool) -> None:
    before = region.get("status") or {}
    generation = region["metadata"]["generation"]
    status = "True" if ready else "False"
    known = [(each["type"], each["status"]) for each in before.get("conditions") or ()]
    if before.get("observedGeneration") == generation and ("Ready", status) in known:
        return
    condition = {"lastTransitionTime": stamp(0), "reason": "Played", "message": "as it is played"}
    told = {
        "observedGeneration": generation,
        "conditions": [{"type": "Ready", "status": status, **condition}],
        **({"version": region["spec"]["version"]} if ready else {}),
    }
    name = region["metadata"]["name"]
    await speaks.apply(kind.REGIONS.one(name, "status"), kind.REGIONS.made(name, status=told))


async def _roll_out(speaks: Kube) -> None:
    """Have all pods be new and ready, as Kubernetes' controllers would say it."""
    for of in (kind.STATEFUL_SETS, kind.DAEMON_SETS, kind.DEPLOYMENTS):
        for found in (await speaks.get(of.path)).get("items") or []:
            generation = found["metadata"]["generation"]
            if (found.get("status") or {}).get("observedGeneration") == generation:
                continue
            status = {"observedGeneration": generation}
            if of is kind.DAEMON_SETS:
                counts = (
                    "desiredNumberScheduled",
                    "currentNumberScheduled",
                    "numberMisscheduled",
                    "numberReady",
                )
                status |= dict.fromkeys(counts, 0)
            else:
                pods = found["spec"].get("replicas", 1)
                counts = ("replicas", "updatedReplicas", "readyReplicas", "availableReplicas")
                status |= dict.fromkeys(counts, pods)
            name = found["metadata"]["name"]
            await speaks.apply(of.one(name, "status"), of.made(name, status=status))


@asynccontextmanager
async def delivery(found: Clusters) -> AsyncIterator[Delivery]:
    """A replica of the operator that applies regions."""
    options = ManagerOptions(
        server=ApiServer(url=found.hub.server, account=found.folder / "delivery-account"),
        pod="delivery-0",
        host="127.0.0.1",
        health_port=0,
        metrics_port=0,
    )
    made = Delivery(options)
    running = asyncio.create_task(made.run())
    try:
        yield made
    finally:
        made.stop()
        await running

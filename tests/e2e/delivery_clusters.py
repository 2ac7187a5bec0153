"""Delivery scenario fixtures: real API servers without controllers, and simulated region operators."""

from __future__ import annotations

import asyncio
import contextlib
import sys
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from charts_py.contract import labels, names
from dwcp_runtime.operator.decisions.conditions import format_time
from dwcp_runtime.operator.decisions.delivery.cluster_access import ClusterAccess
from dwcp_runtime.operator.delivery.remote_cluster import RemoteServer
from dwcp_runtime.operator.delivery.run import DeliveryManager
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.operator.kube.client import KubeClient, KubeError
from dwcp_runtime.operator.kube.kind import Kind
from dwcp_runtime.operator.manager import ManagerOptions
from dwcp_runtime.process.api_server import ApiServer
from tests.e2e.region_scenario import Suite
from tests.harness.control_plane import ControlPlane
from tests.harness.kubectl import condition, run

GUIDE_MANIFEST = Path(__file__).with_name("guide_cluster.yaml")
REGIONS = ("us-east-1", "eu-west-1", "ap-southeast-1")
HUB = "hub"
_WORKLOAD_KINDS = (kind.STATEFUL_SETS, kind.DAEMON_SETS, kind.DEPLOYMENTS)


@dataclass(frozen=True, kw_only=True)
class Clusters:
    """The hub, which holds the NovaCronCluster, and one cluster for each region."""

    planes: dict[str, ControlPlane]
    directory: Path

    @property
    def hub(self) -> ControlPlane:
        return self.planes[HUB]

    def registration_secret(self, region: str, server: str | None = None) -> dict[str, Any]:
        """Return the Secret that registers a region's cluster with the hub. `server` overrides its URL."""
        plane = self.planes[region]
        return registration_manifest(
            region, server or plane.server, plane.token, plane.certificate.read_text()
        )


@dataclass(frozen=True, kw_only=True)
class Admin:
    """Reads and changes objects as an administrator of every cluster.

    The simulated operator of a region reports the region as ready while its entry in `healthy` is true.
    """

    clusters: Clusters
    apis: dict[str, KubeClient]
    healthy: dict[str, bool]

    async def register(self, *regions: str, servers: Mapping[str, str] | None = None) -> None:
        for region in regions:
            secret = self.clusters.registration_secret(region, (servers or {}).get(region))
            await self.apis[HUB].apply(kind.SYSTEM_SECRETS.object_path(region), secret)

    async def apply(self, cluster: dict[str, Any]) -> None:
        """Create the NovaCronCluster or replace its whole spec, regardless of field ownership.

        Server-side apply would keep a removed region in the spec if `kubectl apply` had also set it.
        """
        hub, path = self.apis[HUB], kind.CLUSTERS.object_path(cluster["metadata"]["name"])
        while (current := await hub.find(path)) is not None:
            metadata = {**current["metadata"], "annotations": cluster["metadata"].get("annotations", {})}
            try:
                await hub.replace(path, {**current, "metadata": metadata, "spec": cluster["spec"]})
                return
            except KubeError as error:
                # A conflict means that the status or the finalizer was written concurrently.
                if error.status != 409:
                    raise
        await hub.apply(path, cluster)

    async def cluster(self, name: str = "production") -> dict[str, Any]:
        return await self.apis[HUB].find(kind.CLUSTERS.object_path(name)) or {}

    async def ready_condition(self, name: str = "production") -> tuple[str, str]:
        """Return the status and reason of the Ready condition, or empty strings if it is out of date."""
        cluster = await self.cluster(name)
        ready = condition(cluster, "Ready")
        if ready and ready["observedGeneration"] == cluster["metadata"]["generation"]:
            return ready["status"], ready["reason"]
        return "", ""

    async def find(self, region: str, resource_kind: Kind, name: str) -> dict[str, Any] | None:
        return await self.apis[region].find(resource_kind.object_path(name))


def cluster_manifest(**spec: Any) -> dict[str, Any]:
    """Return the guide's NovaCronCluster with a supported version, and these spec fields overridden."""
    manifest = yaml.safe_load(GUIDE_MANIFEST.read_text())
    return {**manifest, "spec": {**manifest["spec"], "version": "3.7.0", **spec}}


@asynccontextmanager
async def admin_session(clusters: Clusters) -> AsyncIterator[Admin]:
    """Yield an `Admin` while a simulated operator runs in each region."""
    apis = {name: kube_client(plane) for name, plane in clusters.planes.items()}
    healthy = {name: True for name in apis if name != HUB}
    simulators = [
        asyncio.create_task(_simulate_region_operator(clusters.planes[name], name, healthy))
        for name in healthy
    ]
    try:
        yield Admin(clusters=clusters, apis=apis, healthy=healthy)
    finally:
        for task in simulators:
            task.cancel()
        await asyncio.gather(*simulators, return_exceptions=True)
        for client in apis.values():
            await client.close()


def start(site: Suite, *regions: str) -> Clusters:
    """Start the hub with the manifests from `novacron operator`, and an empty cluster for each region."""
    planes = {name: site.start_cluster(f"delivery-{name}", controllers=False) for name in (HUB, *regions)}
    clusters = Clusters(planes=planes, directory=site.supervisor.directory)
    for part in ("definitions", "deployment"):
        clusters.hub.kubectl("apply", "-f", "-", stdin=operator_manifests(part))
    clusters.hub.write_service_account(
        clusters.directory / "delivery-account", names.DELIVERY, names.SYSTEM_NAMESPACE
    )
    return clusters


def registration_manifest(region: str, server: str, token: str, ca: str) -> dict[str, Any]:
    data = {"server": server, "token": token, "ca.crt": ca}
    return kind.SYSTEM_SECRETS.manifest(region, {labels.REGION: region}, stringData=data)


def consensus_pvc(name: str) -> dict[str, Any]:
    """Return a PVC for a consensus member."""
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    return kind.PVCS.manifest(name, {labels.APP: names.CONSENSUS}, spec=spec)


def operator_manifests(part: str) -> str:
    """Return the output of `novacron operator PART`."""
    return run([Path(sys.executable).with_name("novacron"), "operator", part, "--registry", "docker.io"])


def kube_client(plane: ControlPlane) -> KubeClient:
    access = ClusterAccess(
        server=plane.server, token=plane.token, ca_certificate=plane.certificate.read_text()
    )
    return KubeClient(RemoteServer(access=access), field_manager="test")


async def delete(client: KubeClient, path: str) -> None:
    """Delete the object at `path` whatever its UID is, as a user would."""
    while (current := await client.find(path)) is not None and "deletionTimestamp" not in current["metadata"]:
        await client.delete(path, {"uid": current["metadata"]["uid"]})


async def _simulate_region_operator(plane: ControlPlane, name: str, healthy: dict[str, bool]) -> None:
    client = kube_client(plane)
    try:
        while True:
            await asyncio.sleep(0.2)
            # Requests for a new CRD fail at first, and later requests can conflict with other writes.
            with contextlib.suppress(KubeError):
                response = await client.find(kind.REGIONS.path)
                for region in (response or {}).get("items") or []:
                    ready = healthy[name] and await _runs_version(client, region["spec"]["version"])
                    await _update_region_status(client, region, ready=ready)
                    if healthy[name]:
                        await _roll_out(client)
    finally:
        await client.close()


async def _runs_version(client: KubeClient, version: str) -> bool:
    """Return whether all workloads have the version. Until then, the real operator is not ready either."""
    for resource_kind in _WORKLOAD_KINDS:
        for workload in (await client.get(resource_kind.path)).get("items") or []:
            if workload["metadata"].get("labels", {}).get(labels.VERSION, version) != version:
                return False
    return True


async def _update_region_status(client: KubeClient, region: dict[str, Any], *, ready: bool) -> None:
    before = region.get("status") or {}
    generation = region["metadata"]["generation"]
    status = "True" if ready else "False"
    known = [(each["type"], each["status"]) for each in before.get("conditions") or ()]
    if before.get("observedGeneration") == generation and ("Ready", status) in known:
        return
    condition = {"lastTransitionTime": format_time(0), "reason": "Simulated", "message": "set by the test"}
    new_status = {
        "observedGeneration": generation,
        "conditions": [{"type": "Ready", "status": status, **condition}],
        **({"version": region["spec"]["version"]} if ready else {}),
    }
    name = region["metadata"]["name"]
    await client.apply(
        kind.REGIONS.object_path(name, "status"), kind.REGIONS.manifest(name, status=new_status)
    )


async def _roll_out(client: KubeClient) -> None:
    """Report all pods of every workload as updated and ready, as the Kubernetes controllers would."""
    for resource_kind in _WORKLOAD_KINDS:
        for workload in (await client.get(resource_kind.path)).get("items") or []:
            generation = workload["metadata"]["generation"]
            if (workload.get("status") or {}).get("observedGeneration") == generation:
                continue
            status = {"observedGeneration": generation}
            if resource_kind is kind.DAEMON_SETS:
                counts = (
                    "desiredNumberScheduled",
                    "currentNumberScheduled",
                    "numberMisscheduled",
                    "numberReady",
                )
                status |= dict.fromkeys(counts, 0)
            else:
                pods = workload["spec"].get("replicas", 1)
                counts = ("replicas", "updatedReplicas", "readyReplicas", "availableReplicas")
                status |= dict.fromkeys(counts, pods)
            name = workload["metadata"]["name"]
            await client.apply(
                resource_kind.object_path(name, "status"), resource_kind.manifest(name, status=status)
            )


@asynccontextmanager
async def running_operator(clusters: Clusters) -> AsyncIterator[DeliveryManager]:
    """Run one replica of the delivery operator in this process."""
    options = ManagerOptions(
        server=ApiServer(url=clusters.hub.server, account=clusters.directory / "delivery-account"),
        pod="delivery-0",
        host="127.0.0.1",
        health_port=0,
        metrics_port=0,
    )
    operator = DeliveryManager(options)
    task = asyncio.create_task(operator.run())
    try:
        yield operator
    finally:
        operator.stop()
        await task

"""The example region in a fake cluster, with its generated manifests and simulated workload controllers."""

from __future__ import annotations

import asyncio
import base64
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from functools import cache
from pathlib import Path
from typing import Any

from charts_py.contract import labels, names
from dwcp_runtime.operator.decisions.update_plan import REVISION_LABEL
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.operator.kube.kind import Kind
from dwcp_runtime.operator.run import Operator, OperatorOptions
from tests.fakes.kubernetes import FakeKubernetes
from tests.harness.region_tree import RegionTree, read_region
from tests.harness.wait import until
from tests.operator.fake_etcd_cluster import FakeEtcdCluster
from tests.repository import ROOT

_WATCHED_KINDS = (kind.REGIONS, kind.CLUSTERS, kind.STATEFUL_SETS, kind.DAEMON_SETS, kind.DEPLOYMENTS)
KINDS = {each.kind: each for each in _WATCHED_KINDS}


def waiting_api_pod(reason: str) -> dict[str, Any]:
    """Return an API pod whose container is waiting for the given reason."""
    scheduled = {"type": "PodScheduled", "status": "True", "lastTransitionTime": "2026-01-01T00:00:00Z"}
    container = {"name": "api", "image": "novacron/api:3.0.9", "state": {"waiting": {"reason": reason}}}
    status = {"phase": "Pending", "conditions": [scheduled], "containerStatuses": [container]}
    return {"metadata": {"name": "api-1", "labels": {labels.APP: names.API}}, "status": status}


@cache
def example_manifests() -> RegionTree:
    """Return the manifests generated from `fleet/example.yaml`."""
    return read_region(ROOT / "generated" / "example" / "local")


class FakeRegion:
    """A fake cluster with the objects from `fleet/example.yaml` that the operator watches."""

    def __init__(self, directory: Path) -> None:
        self.server = FakeKubernetes()
        self.etcd = FakeEtcdCluster()
        self.directory = directory
        self.ready = True
        """Whether pods become ready."""
        self.revision = "a"
        """The revision of the etcd pod template."""
        self.volume_count = 0
        """The number of volumes that were created for etcd members."""

    async def deliver(self, *kinds: str) -> None:
        """Apply the generated manifests of these kinds, or of all watched kinds."""
        for file in example_manifests().files:
            if file.kind in (kinds or KINDS) and file.object["metadata"]["namespace"] == names.NAMESPACE:
                await self.server.put(KINDS[file.kind].path, file.object)

    async def simulate(self) -> None:
        """Simulate the workload controllers and the consensus agents until cancelled."""
        while True:
            await self._step()
            await asyncio.sleep(0.02)

    def find(self, object_kind: Kind, name: str) -> Any:
        """Return an object, or None if it does not exist."""
        return self.server.objects.get(object_kind.path, {}).get(name)

    def secret(self, name: str, object_kind: Kind = kind.SECRETS) -> dict[str, bytes]:
        """Return the decoded data of a Secret."""
        manifest = self.find(object_kind, name)
        return {key: base64.b64decode(value) for key, value in (manifest or {}).get("data", {}).items()}

    def condition(
        self, condition_type: str, object_kind: Kind = kind.REGIONS, name: str = "local"
    ) -> tuple[str, str]:
        """Return the status and reason of a condition."""
        for each in (self.find(object_kind, name) or {}).get("status", {}).get("conditions", []):
            if each["type"] == condition_type:
                return each["status"], each["reason"]
        return "", ""

    async def change_spec(self, **fields: Any) -> None:
        """Change the region's spec.

        Each keyword joins the first two keys of a path, as in `dwcp_acp={"nodes": 3}`.
        """
        region = self.find(kind.REGIONS, "local")
        spec = dict(region["spec"])
        for path, value in fields.items():
            section, key = path.split("_")
            spec[section] = {**spec[section], key: value}
        await self.server.put(kind.REGIONS.path, {"metadata": {"name": "local"}, "spec": spec})

    async def set_zones(self, zones: str) -> None:
        """Put each member's node in the zone that the letter at its ordinal names."""
        for ordinal, zone in enumerate(zones):
            metadata = {"name": f"node-{ordinal}", "labels": {labels.ZONE: zone}}
            await self.server.put(kind.NODES.path, {"metadata": metadata})

    async def update_members(self, revision: str) -> None:
        """Change the members' template, and wait until the operator has replaced every pod."""
        self.revision = revision
        await until(
            lambda: self.find(kind.STATEFUL_SETS, names.CONSENSUS)["status"]["currentRevision"] == revision
        )

    async def lose_volumes(self) -> None:
        """Delete all PVCs, as deleting the namespace would. The etcd members then get new ones."""
        for name in list(self.server.objects.get(kind.PVCS.path, {})):
            await self.server.delete(kind.PVCS.path, name)

    async def add_pvc(self, name: str, size: str) -> None:
        """Create a bound PVC of this size in a storage class that allows expansion."""
        fast = {"metadata": {"name": "fast"}, "allowVolumeExpansion": True}
        await self.server.put(kind.STORAGE_CLASSES.path, fast)
        spec = {"storageClassName": "fast", "volumeName": "pvc-0"}
        spec["resources"] = {"requests": {"storage": size}}
        status = {"phase": "Bound", "capacity": {"storage": size}}
        await self.server.put(kind.PVCS.path, {"metadata": {"name": name}, "spec": spec, "status": status})

    async def _ensure_pvc(self, member: str, stateful_set: dict[str, Any]) -> None:
        name = names.consensus_claim(member)
        if self.find(kind.PVCS, name) is None:
            self.volume_count += 1
            (template,) = stateful_set["spec"]["volumeClaimTemplates"]
            spec = {**template["spec"], "volumeName": f"pvc-{self.volume_count}"}
            bound = {"metadata": {"name": name}, "spec": spec, "status": {"phase": "Bound"}}
            await self.server.put(kind.PVCS.path, bound)

    async def _ensure_member(self, ordinal: int, stateful_set: dict[str, Any]) -> dict[str, Any]:
        name = f"{names.CONSENSUS}-{ordinal}"
        await self._ensure_pvc(name, stateful_set)
        if existing := self.find(kind.PODS, name):
            return existing
        owner = {"uid": stateful_set["metadata"]["uid"]}
        metadata = {"name": name, "labels": {REVISION_LABEL: self.revision}, "ownerReferences": [owner]}
        status = {"podIP": self.etcd.address(ordinal), "conditions": [{"type": "Ready", "status": "True"}]}
        pod = {"metadata": metadata, "spec": {"nodeName": f"node-{ordinal}"}, "status": status}
        return await self.server.put(kind.PODS.path, pod)

    async def _step(self) -> None:
        ready = int(self.ready)
        stateful_set = self.find(kind.STATEFUL_SETS, names.CONSENSUS)
        if stateful_set is not None:
            self.etcd.pods = replicas = stateful_set["spec"].get("replicas", 1)
            updated = 0
            for ordinal in range(replicas):
                pod = await self._ensure_member(ordinal, stateful_set)
                updated += pod["metadata"]["labels"][REVISION_LABEL] == self.revision
            counts = {"replicas": replicas, "readyReplicas": replicas * ready, "updatedReplicas": updated}
            # Like older versions of Kubernetes, never advance the current revision with `OnDelete`.
            current = stateful_set.get("status", {}).get("currentRevision", self.revision)
            await self._set_status(
                kind.STATEFUL_SETS,
                stateful_set,
                **counts,
                updateRevision=self.revision,
                currentRevision=current,
            )
            for name in list(self.server.objects.get(kind.PODS.path, {})):
                if name.startswith(names.CONSENSUS) and int(name.rpartition("-")[2]) >= replicas:
                    await self.server.delete(kind.PODS.path, name)
            await self.etcd.step()
        if (manifest := self.find(kind.STATEFUL_SETS, names.DWCP_STORE)) is not None:
            counts = {"replicas": 1, "readyReplicas": ready, "updatedReplicas": 1}
            await self._set_status(
                kind.STATEFUL_SETS, manifest, **counts, updateRevision="a", currentRevision="a"
            )
        if (manifest := self.find(kind.DEPLOYMENTS, names.API)) is not None:
            counts = {"replicas": 1, "updatedReplicas": 1, "availableReplicas": ready}
            await self._set_status(kind.DEPLOYMENTS, manifest, **counts)
        if (manifest := self.find(kind.DAEMON_SETS, names.DWCP)) is not None:
            counts = {"desiredNumberScheduled": 2, "updatedNumberScheduled": 2, "numberAvailable": 2 * ready}
            await self._set_status(kind.DAEMON_SETS, manifest, **counts)

    async def _set_status(self, object_kind: Kind, manifest: dict[str, Any], **status: Any) -> None:
        generation = manifest["metadata"]["generation"]
        await self.server.put(
            object_kind.path, {**manifest, "status": {"observedGeneration": generation, **status}}
        )


@asynccontextmanager
async def simulated_region(directory: Path) -> AsyncIterator[FakeRegion]:
    """Yield a running `FakeRegion` whose manifests have not been applied yet."""
    fake = FakeRegion(directory)
    simulation = asyncio.create_task(fake.simulate())
    try:
        yield fake
    finally:
        simulation.cancel()
        (outcome,) = await asyncio.gather(simulation, return_exceptions=True)
        await fake.etcd.close()
    if not isinstance(outcome, asyncio.CancelledError):
        raise outcome


@asynccontextmanager
async def running_operator(
    fake: FakeRegion, name: str = "operator-0", *, drills: bool = False, metrics_port: int = 0
) -> AsyncIterator[Operator]:
    """Run one replica of the operator against the fake region."""
    async with fake.server.served(fake.directory) as api_server:
        options = OperatorOptions(
            server=api_server,
            environment="example",
            region="local",
            pod=name,
            host="127.0.0.1",
            health_port=0,
            metrics_port=metrics_port,
            drills=drills,
        )
        operator = Operator(options)
        task = asyncio.create_task(operator.run())
        try:
            yield operator
        finally:
            operator.stop()
            await task


@asynccontextmanager
async def region_with_operator(directory: Path, kinds: Iterable[str] = ()) -> AsyncIterator[FakeRegion]:
    """Yield a fake region with a running operator and the manifests of the given kinds, or of all kinds."""
    async with simulated_region(directory) as fake:
        await fake.deliver(*kinds)
        async with running_operator(fake):
            yield fake

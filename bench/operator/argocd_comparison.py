"""Deploy one region to a real API server, first with the operator and then with Argo CD from Git."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, Final

import yaml

from bench.measure import resident_bytes
from charts_py.contract import labels, names
from dwcp_runtime.operator.decisions.delivery import objects
from dwcp_runtime.operator.decisions.delivery.regions import regions_from_cluster, without_missing_add_ons
from dwcp_runtime.operator.kube.client import KubeClient
from dwcp_runtime.operator.kube.kind import CLUSTERS, SYSTEM_SECRETS, Kind
from tests.e2e.delivery_clusters import delete, kube_client, registration_manifest
from tests.harness.argo import NAMESPACE, start_argo
from tests.harness.control_plane import ControlPlane
from tests.harness.crds import load_third_party_crds, mirror_directory
from tests.harness.git_repository import BRANCH, GitRepository
from tests.harness.processes import Process, Supervisor
from tests.harness.toolchain import Toolchain

NAME: Final = "beside"
"""The name of the NovaCronCluster and of its only region."""

HPAS: Final = Kind("autoscaling/v2", "HorizontalPodAutoscaler", names.NAMESPACE)
APPLICATIONS: Final = Kind("argoproj.io/v1alpha1", "Application", NAMESPACE)

ARGO_PROCESSES: Final = ("argocd-application-controller", "argocd-repo-server", "redis")
"""The Argo CD processes that take part in a sync."""


@dataclass(frozen=True, kw_only=True)
class DeliveryResult:
    tool: str
    edits_s: tuple[float, ...]
    """Seconds from each edit until the object has changed."""
    memory_bytes: int


def start_operator(supervisor: Supervisor, hub: ControlPlane, name: str) -> Process:
    """Start the delivery operator against the hub, as its Deployment would."""
    account = hub.write_service_account(
        supervisor.directory / "account", names.DELIVERY, names.SYSTEM_NAMESPACE
    )
    return supervisor.start_runtime(
        name,
        *("operator", "deliver", "--server", hub.server, "--account", account),
        *("--name", "bench", "--health-port", "0", "--metrics-port", "0", "--log", "json"),
    )


async def compare_with_argocd(
    supervisor: Supervisor, toolchain: Toolchain, hub: ControlPlane, edits: int
) -> list[DeliveryResult]:
    """Measure the operator and then Argo CD. Raises LookupError if Argo CD's CRDs are unavailable."""
    crds = load_third_party_crds({"argoproj.io"}, mirror=mirror_directory(None), go=toolchain.go)
    client = kube_client(hub)
    try:
        with supervisor.scope():
            ours = await _measure_operator(supervisor, hub, client, edits)
        await delete_cluster(client, NAME)
        await delete(client, HPAS.object_path(names.API_HPA))
        with supervisor.scope():
            start_argo(supervisor, hub.kubectl, list(crds.objects.values()))
            theirs = await _measure_argocd(supervisor, client, edits)
    finally:
        await client.close()
    return [ours, theirs]


async def _measure_operator(
    supervisor: Supervisor, hub: ControlPlane, client: KubeClient, edits: int
) -> DeliveryResult:
    secret = registration_manifest(NAME, hub.server, hub.token, hub.certificate.read_text())
    await client.apply(SYSTEM_SECRETS.object_path(NAME), secret)
    process = start_operator(supervisor, hub, NAME)

    async def edit(replicas: int) -> None:
        await client.apply(CLUSTERS.object_path(NAME), _single_region_cluster(replicas))

    durations = await _time_edits(client, edit, edits)
    return DeliveryResult(
        tool="`novacron-delivery`", edits_s=durations, memory_bytes=resident_bytes(process.handle.pid)
    )


async def _measure_argocd(supervisor: Supervisor, client: KubeClient, edits: int) -> DeliveryResult:
    repository = GitRepository(supervisor.directory)
    directory = repository.work / "region"
    directory.mkdir()
    application = APPLICATIONS.object_path(NAME)

    async def edit(replicas: int) -> None:
        await asyncio.to_thread(_commit, repository, replicas)
        # The refresh annotation has the effect of a webhook: Argo CD checks Git immediately.
        await client.apply(application, _application(repository.url))

    durations = await _time_edits(client, edit, edits)
    memory = sum(resident_bytes(supervisor.process_named(each).handle.pid) for each in ARGO_PROCESSES)
    return DeliveryResult(tool="Argo CD", edits_s=durations, memory_bytes=memory)


async def _time_edits(
    client: KubeClient, edit: Callable[[int], Awaitable[None]], edits: int
) -> tuple[float, ...]:
    """Return the duration of each edit. An additional first edit creates the region and is not counted."""
    durations = []
    for replicas in range(2, edits + 3):
        started_at = time.monotonic()
        await edit(replicas)
        async with asyncio.timeout(120):
            await _wait_for_replicas(client, replicas)
        durations.append(time.monotonic() - started_at)
    return tuple(durations[1:])


async def _wait_for_replicas(client: KubeClient, replicas: int) -> None:
    path = HPAS.object_path(names.API_HPA)
    while True:
        hpa = await client.find(path)
        if hpa is not None and hpa["spec"]["minReplicas"] == replicas:
            return
        await asyncio.sleep(0.005)


def cluster_manifest(name: str, *regions: dict[str, Any]) -> dict[str, Any]:
    return CLUSTERS.manifest(name, spec={"version": "3.7.0", "regions": list(regions)})


def _single_region_cluster(replicas: int) -> dict[str, Any]:
    return cluster_manifest(NAME, {"name": NAME, "replicas": replicas, "maxReplicas": 100})


def _commit(repository: GitRepository, replicas: int) -> None:
    """Push the same objects to Git, without sync waves, so that Argo CD does not wait between them."""
    (region,) = regions_from_cluster(_single_region_cluster(replicas))
    possible, _ = without_missing_add_ons(region, frozenset(), None)
    for obj in objects.region_manifests(possible):
        obj["metadata"].get("annotations", {}).pop(labels.SYNC_WAVE, None)
        name = f"{obj['kind']}-{obj['metadata'].get('namespace', '')}-{obj['metadata']['name']}.yaml"
        (repository.work / "region" / name).write_text(yaml.dump(obj, Dumper=yaml.CSafeDumper))
    repository.push(f"{replicas} pods")


def _application(url: str) -> dict[str, Any]:
    options = ["ServerSideApply=true", "ApplyOutOfSyncOnly=true"]
    spec = {
        "project": "default",
        "source": {"repoURL": url, "path": "region", "targetRevision": BRANCH},
        "destination": {"server": "https://kubernetes.default.svc", "namespace": names.NAMESPACE},
        "syncPolicy": {"automated": {"selfHeal": True}, "syncOptions": options},
    }
    application = APPLICATIONS.manifest(NAME, spec=spec)
    application["metadata"]["annotations"] = {"argocd.argoproj.io/refresh": "normal"}
    return application


async def delete_cluster(client: KubeClient, name: str) -> None:
    """Delete a NovaCronCluster without its finalizers, so that its objects remain for the next run."""
    cluster = await client.get(CLUSTERS.object_path(name))
    patch = {"metadata": {"finalizers": None}}
    await client.merge(CLUSTERS.object_path(name), patch, version=cluster["metadata"]["resourceVersion"])
    await delete(client, CLUSTERS.object_path(name))

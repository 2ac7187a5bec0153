"""One region on the real API server, delivered by the operator and then by Argo CD from Git."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, Final

import yaml

from bench.measure import resident
from charts_py.contract import labels, names
from dwcp_runtime.operator.decisions.delivery import objects
from dwcp_runtime.operator.decisions.delivery.regions import as_possible, regions_of
from dwcp_runtime.operator.kube.client import Kube
from dwcp_runtime.operator.kube.kind import CLUSTERS, OWN_SECRETS, Kind
from tests.e2e.argo import NAMESPACE, start_argo
from tests.e2e.control_plane import ControlPlane
from tests.e2e.crds import mirror_folder, third_party
from tests.e2e.delivery_clusters import delete, kube, registration
from tests.e2e.git_repository import BRANCH, GitRepository
from tests.harness.processes import Process, Supervisor
from tests.harness.toolchain import Machine

NAME: Final = "beside"
"""Of the platform and of its only region."""

SCALER: Final = Kind("autoscaling/v2", "HorizontalPodAutoscaler", names.NAMESPACE)
APPLICATIONS: Final = Kind("argoproj.io/v1alpha1", "Application", NAMESPACE)

ARGO_PROCESSES: Final = ("argocd-application-controller", "argocd-repo-server", "redis")
"""Those that deliver."""


@dataclass(frozen=True, kw_only=True)
class Beside:
    who: str
    edits_s: tuple[float, ...]
    """From each edit to the changed object."""
    memory_bytes: int


def start_operator(supervisor: Supervisor, hub: ControlPlane, name: str) -> Process:
    """As its Deployment runs it, where platforms are applied."""
    account = hub.write_account(supervisor.folder / "account", names.DELIVERY, names.SYSTEM_NAMESPACE)
    return supervisor.start_runtime(
        name,
        *("operator", "deliver", "--server", hub.server, "--account", account),
        *("--name", "bench", "--health-port", "0", "--metrics-port", "0", "--log", "json"),
    )


async def beside(supervisor: Supervisor, found: Machine, hub: ControlPlane, edits: int) -> list[Beside]:
    """Both, one after the other. LookupError if Argo CD's definitions can't be had."""
    crds = third_party({"argoproj.io"}, mirror=mirror_folder(None), go=found.go)
    speaks = kube(hub)
    try:
        with supervisor.scope():
            ours = await _by_us(supervisor, hub, speaks, edits)
        await remove(speaks, NAME)
        await delete(speaks, SCALER.one(names.API_HPA))
        with supervisor.scope():
            start_argo(supervisor, hub.kubectl, list(crds.objects.values()))
            theirs = await _by_argo(supervisor, speaks, edits)
    finally:
        await speaks.close()
    return [ours, theirs]


async def _by_us(supervisor: Supervisor, hub: ControlPlane, speaks: Kube, edits: int) -> Beside:
    secret = registration(NAME, hub.server, hub.token, hub.certificate.read_text())
    await speaks.apply(OWN_SECRETS.one(NAME), secret)
    process = start_operator(supervisor, hub, NAME)

    async def edit(pods: int) -> None:
        await speaks.apply(CLUSTERS.one(NAME), _only(pods))

    taken = await _edits(speaks, edit, edits)
    return Beside(who="`novacron-delivery`", edits_s=taken, memory_bytes=resident(process.handle.pid))


async def _by_argo(supervisor: Supervisor, speaks: Kube, edits: int) -> Beside:
    repository = GitRepository(supervisor.folder)
    folder = repository.work / "region"
    folder.mkdir()
    application = APPLICATIONS.one(NAME)

    async def edit(pods: int) -> None:
        await asyncio.to_thread(_commit, repository, pods)
        # The annotation is what a webhook leads to: Argo CD looks at once.
        await speaks.apply(application, _application(repository.url))

    taken = await _edits(speaks, edit, edits)
    memory = sum(resident(supervisor.named(each).handle.pid) for each in ARGO_PROCESSES)
    return Beside(who="Argo CD", edits_s=taken, memory_bytes=memory)


async def _edits(speaks: Kube, edit: Callable[[int], Awaitable[None]], edits: int) -> tuple[float, ...]:
    """How long each took. The first one makes the region and isn't counted."""
    found = []
    for pods in range(2, edits + 3):
        begun = time.monotonic()
        await edit(pods)
        async with asyncio.timeout(120):
            await _arrived(speaks, pods)
        found.append(time.monotonic() - begun)
    return tuple(found[1:])


async def _arrived(speaks: Kube, pods: int) -> None:
    path = SCALER.one(names.API_HPA)
    while True:
        found = await speaks.find(path)
        if found is not None and found["spec"]["minReplicas"] == pods:
            return
        await asyncio.sleep(0.005)


def platform(name: str, *regions: dict[str, Any]) -> dict[str, Any]:
    return CLUSTERS.made(name, spec={"version": "3.0.0", "regions": list(regions)})


def _only(pods: int) -> dict[str, Any]:
    return platform(NAME, {"name": NAME, "replicas": pods, "maxReplicas": 100})


def _commit(repository: GitRepository, pods: int) -> None:
    """The same objects in Git. Without their waves, so that Argo CD waits for nothing between them."""
    (region,) = regions_of(_only(pods))
    possible, _ = as_possible(region, frozenset(), None)
    for each in objects.of_region(possible):
        each["metadata"].get("annotations", {}).pop(labels.SYNC_WAVE, None)
        name = f"{each['kind']}-{each['metadata'].get('namespace', '')}-{each['metadata']['name']}.yaml"
        (repository.work / "region" / name).write_text(yaml.dump(each, Dumper=yaml.CSafeDumper))
    repository.push(f"{pods} pods")


def _application(url: str) -> dict[str, Any]:
    options = ["ServerSideApply=true", "ApplyOutOfSyncOnly=true"]
    spec = {
        "project": "default",
        "source": {"repoURL": url, "path": "region", "targetRevision": BRANCH},
        "destination": {"server": "https://kubernetes.default.svc", "namespace": names.NAMESPACE},
        "syncPolicy": {"automated": {"selfHeal": True}, "syncOptions": options},
    }
    found = APPLICATIONS.made(NAME, spec=spec)
    found["metadata"]["annotations"] = {"argocd.argoproj.io/refresh": "normal"}
    return found


async def remove(speaks: Kube, name: str) -> None:
    """Take a platform away, and leave its objects to whoever comes next."""
    found = await speaks.get(CLUSTERS.one(name))
    free = {"metadata": {"finalizers": None}}
    await speaks.merge(CLUSTERS.one(name), free, version=found["metadata"]["resourceVersion"])
    await delete(speaks, CLUSTERS.one(name))

"""Test the delivery operator with a manually applied NovaCronCluster: the guide's three regions without Git.

The API servers are real but have no controllers. The operators in the regions are simulated.
"""

from __future__ import annotations

import asyncio
import os
import random
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest.mock import patch

import yaml

from charts_py.contract import names
from charts_py.contract.labels import DELIVERED_BY, HAND_OVER, PAUSED
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.fleet.read import read_fleet
from charts_py.starter.from_cluster import render_fleet_file
from dwcp_runtime.operator.decisions.delivery import changes, objects, removal_throttle
from dwcp_runtime.operator.decisions.delivery.regions import regions_from_cluster, without_missing_add_ons
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.operator.kube.client import KubeClient, KubeError
from dwcp_runtime.operator.kube.kind import Kind
from tests import worker
from tests.e2e import delivery_clusters
from tests.e2e.delivery_clusters import (
    GUIDE_MANIFEST,
    HUB,
    REGIONS,
    Admin,
    Clusters,
    cluster_manifest,
    consensus_pvc,
    delete,
    running_operator,
)
from tests.e2e.delivery_conflict import check_second_hub_changes_nothing
from tests.e2e.region_scenario import Suite
from tests.harness.rbac import unused_permissions
from tests.harness.report import CheckError, Report, check_equal
from tests.harness.wait import eventually
from tests.operator.hub_harness import short_intervals

US, EU, AP = REGIONS
CLUSTER = "production"
PVC_NAME = "data-novacron-consensus-0"
API = (kind.DEPLOYMENTS, names.API)
Step = Callable[[Admin], Awaitable[None]]
"""A step that runs against a ready NovaCronCluster."""

KILLS = int(os.environ.get("KILLS", "20"))
"""How many times the operator is killed. A hundred kills take several minutes."""


def run_delivery(suite: Suite, report: Report) -> None:
    setup_step = "delivery: the guide's manifest, applied by kubectl, becomes Ready in three regions"
    with suite.supervisor.scope(), short_intervals(1.0):

        def start_clusters() -> Clusters:
            started = delivery_clusters.start(suite, *REGIONS)
            asyncio.run(_follow_guide(started))
            return started

        clusters = report.step_with_result(setup_step, start_clusters)
        if clusters is None:
            return
        report.simulated["region operators (delivery scenario)"] = "report the readiness that the test sets"
        for name, step in _STEPS.items():
            report.step(f"delivery: {name}", lambda step=step: asyncio.run(_run_step(clusters, step)))
        killed = (
            f"delivery: after {KILLS} random crashes, the operator converges without duplicates or orphans"
        )
        report.step(killed, lambda: asyncio.run(_check_crash_recovery(clusters)))
        report.step(
            "delivery: the role grants exactly the permissions in use",
            lambda: _check_role_is_minimal(clusters),
        )


def _check_role_is_minimal(clusters: Clusters) -> None:
    manifests = yaml.safe_load_all(delivery_clusters.operator_manifests("deployment"))
    roles = [each for each in manifests if each["kind"] in ("Role", "ClusterRole")]
    requested, forbidden = clusters.hub.audited_requests(names.DELIVERY)
    check_equal("refused", set(), forbidden)
    if unused_grants := list(unused_permissions(roles, requested)):
        raise CheckError(f"never used: {', '.join(unused_grants)}")


async def _follow_guide(clusters: Clusters) -> None:
    """Run the guide's commands, and make the changes that the status asks for."""
    async with delivery_clusters.admin_session(clusters) as admin, running_operator(clusters):
        await asyncio.to_thread(clusters.hub.kubectl, "apply", "-f", GUIDE_MANIFEST)
        # The guide names 3.0.0, which is no longer supported. The status says to raise it.
        await eventually(lambda: _has_condition(admin, "False", "VersionUnsupported"))
        await admin.apply(cluster_manifest())
        await eventually(lambda: _has_condition(admin, "False", "ClusterNotRegistered"))
        await admin.register(*REGIONS)
        wait = ("--for=condition=Ready", f"novacroncluster/{CLUSTER}", "-n", "novacron", "--timeout=180s")
        await asyncio.to_thread(clusters.hub.kubectl, "wait", *wait)
        for name, pods in zip(REGIONS, (20, 15, 10), strict=True):
            scaler = Kind("autoscaling/v2", "HorizontalPodAutoscaler", names.NAMESPACE).object_path(
                names.API_HPA
            )
            min_replicas = (await admin.apis[name].get(scaler))["spec"]["minReplicas"]
            if min_replicas != pods:
                raise CheckError(f"{name} has at least {min_replicas} API pods, not {pods}")


async def _run_step(clusters: Clusters, step: Step) -> None:
    async with _applied_cluster(clusters) as admin, running_operator(clusters) as operator:

        async def has_reconciled() -> object:
            # The status may still be the one that the previous operator process wrote.
            done = operator.runs["region", "done"]
            return done >= 2 * len(REGIONS) or done

        await eventually(has_reconciled)
        await eventually(lambda: _is_ready(admin))
        await step(admin)


@asynccontextmanager
async def _applied_cluster(clusters: Clusters) -> AsyncIterator[Admin]:
    async with delivery_clusters.admin_session(clusters) as admin:
        await admin.register(*REGIONS)
        await admin.apply(cluster_manifest())
        yield admin


def _with_min_replicas(region_name: str, min_replicas: int) -> dict[str, Any]:
    regions = cluster_manifest()["spec"]["regions"]
    return cluster_manifest(
        regions=[
            {**each, "replicas": min_replicas} if each["name"] == region_name else each for each in regions
        ]
    )


async def _has_condition(admin: Admin, status: str, reason: str) -> object:
    condition = await admin.ready_condition()
    return condition == (status, reason) or condition


async def _is_ready(admin: Admin) -> object:
    condition = await admin.ready_condition()
    return condition[0] == "True" or (condition, await admin.cluster())


async def _version(admin: Admin, region: str) -> str:
    manifest = await admin.apis[region].get(kind.REGIONS.object_path(region))
    version: str = manifest["spec"]["version"]
    return version


async def _check_drift_reverted(admin: Admin) -> None:
    client, path = admin.apis[US], kind.DEPLOYMENTS.object_path(names.API)
    deployment = await client.get(path)
    edit = {"spec": {"template": {"spec": {"terminationGracePeriodSeconds": 99}}}}
    await client.merge(path, edit, version=deployment["metadata"]["resourceVersion"])

    async def is_reverted() -> object:
        grace_period = (await client.get(path))["spec"]["template"]["spec"]["terminationGracePeriodSeconds"]
        return grace_period != 99 or grace_period

    await eventually(is_reverted)

    async def has_event() -> object:
        events = (await admin.apis[HUB].get(kind.EVENTS.path))["items"]
        return any(each["reason"] == "HandEditUndone" for each in events) or len(events)

    await eventually(has_event)
    await delete(client, path)
    await eventually(lambda: _exists(admin, US, *API))


async def _exists(admin: Admin, *location: Any) -> object:
    return await admin.find(*location) is not None


async def _check_foreign_fields_preserved(admin: Admin) -> None:
    client, path = admin.apis[US], kind.DEPLOYMENTS.object_path(names.API)
    client.field_manager = "their-operator"
    metadata = {"name": names.API, "annotations": {"their.io/note": "mine"}}
    head = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata}
    await client.apply(path, {**head, "spec": {"revisionHistoryLimit": 3}})

    async def reports_conflict() -> object:
        status = (await admin.cluster())["status"]
        return "their-operator manages .spec.revisionHistoryLimit" in str(status) or status

    await eventually(reports_conflict)
    deployment = await client.get(path)
    if (
        deployment["metadata"]["annotations"]["their.io/note"],
        deployment["spec"]["revisionHistoryLimit"],
    ) != ("mine", 3):
        raise CheckError(f"taken over: {deployment}")
    await client.apply(path, {**head, "metadata": {"name": names.API}})
    await eventually(lambda: _has_condition(admin, "True", "WithoutAddOns"))


async def _list_metadata(kube: KubeClient, path: str, selector: str) -> list[Manifest]:
    pages = kube.pages(path, {"labelSelector": selector}, metadata_only=True)
    return [each async for page in pages for each in page.get("items") or ()]


async def _check_only_changes_applied(admin: Admin) -> None:
    async def versions() -> dict[tuple[str, str], str]:
        by_object = {}
        for name in REGIONS:
            for resource_kind in objects.managed_kinds():
                path = resource_kind.path
                try:
                    heads = await _list_metadata(admin.apis[name], path, DELIVERED_BY)
                except KubeError:
                    continue
                for item in heads:
                    metadata = item["metadata"]
                    by_object[name, f"{resource_kind.kind}/{metadata['name']}"] = metadata["resourceVersion"]
        return by_object

    # The simulated controllers update the workloads shortly after the region becomes ready.
    await asyncio.sleep(3)
    before = await versions()
    await asyncio.sleep(5)
    if (after := await versions()) != before:
        raise CheckError(f"written while nothing changed: {after.items() ^ before.items()}")
    await admin.apply(_with_min_replicas(US, 21))
    await asyncio.sleep(1)
    await eventually(lambda: _is_ready(admin))
    after = await versions()
    changed = {admin for admin in after if after[admin] != before.get(admin)}
    expected = {(US, f"NovaCronRegion/{US}"), (US, f"HorizontalPodAutoscaler/{names.API_HPA}")}
    if changed != expected:
        raise CheckError(f"one value changed, but the operator wrote {changed}")


async def _check_unreachable_cluster(admin: Admin) -> None:
    await admin.register(US, servers={US: f"https://127.0.0.1:{worker.port()}"})

    async def is_unreachable() -> object:
        entry, condition = (await admin.cluster())["status"]["regions"][0], await admin.ready_condition()
        return (condition == ("False", "ClusterAway") and "lastSeen" in entry) or (condition, entry)

    await eventually(is_unreachable)
    await admin.apply(_with_min_replicas(AP, 11))

    async def changed() -> object:
        min_replicas = (await admin.apis[AP].get(kind.REGIONS.object_path(AP)))["spec"]["api"]["minReplicas"]
        return min_replicas == 11 or min_replicas

    await eventually(changed, seconds=30)
    await admin.register(US)
    await eventually(lambda: _is_ready(admin))


async def _check_failing_upgrade(admin: Admin) -> None:
    await admin.apply(cluster_manifest(version="3.8.0"))

    async def second_region_started() -> object:
        versions = [await _version(admin, region) for region in REGIONS]
        admin.healthy[EU] = versions[1] == "3.7.0"
        return versions == ["3.8.0", "3.8.0", "3.7.0"] or versions

    await eventually(second_region_started)
    await asyncio.sleep(3)
    status = str((await admin.cluster())["status"])
    if await _version(admin, AP) != "3.7.0" or "stays at 3.7.0" not in status:
        raise CheckError(f"the third region didn't wait: {status}")
    await admin.apply(cluster_manifest())

    async def is_rolled_back() -> object:
        admin.healthy[EU] = await _version(admin, EU) == "3.7.0"
        return await _is_ready(admin)

    await eventually(is_rolled_back)
    for region in REGIONS:
        label = (await admin.apis[region].get(kind.DEPLOYMENTS.object_path(names.API)))["metadata"]["labels"]
        if label["app.kubernetes.io/version"] != "3.7.0":
            raise CheckError(f"{region} was not rolled back: {label}")


async def _check_paused(admin: Admin) -> None:
    paused = cluster_manifest()
    paused["metadata"]["annotations"] = {PAUSED: "true"}
    await admin.apply(paused)
    await eventually(lambda: _has_condition(admin, "True", "Paused"))
    await delete(admin.apis[US], kind.DEPLOYMENTS.object_path(names.API))
    await asyncio.sleep(3)
    if await admin.find(US, *API) is not None:
        raise CheckError("something was applied while reconciliation was paused")
    await admin.apply(cluster_manifest())
    await eventually(lambda: _exists(admin, US, *API))


async def _check_gitops_handover(admin: Admin) -> None:
    async def generations() -> dict[tuple[str, str], int]:
        return {
            (region, manifest["metadata"]["name"]): manifest["metadata"]["generation"]
            for region in REGIONS
            for workloads in (kind.DEPLOYMENTS, kind.STATEFUL_SETS, kind.DAEMON_SETS)
            for manifest in (await admin.apis[region].get(workloads.path))["items"]
        }

    before = await generations()
    with TemporaryDirectory() as directory:
        (Path(directory) / f"{CLUSTER}.yaml").write_text(render_fleet_file(await admin.cluster()))
        (environment,) = read_fleet(Path(directory))
    await admin.apply(cluster_manifest(management="GitOps"))

    async def is_released() -> object:
        return "finalizers" not in (cluster := await admin.cluster())["metadata"] or cluster

    await eventually(is_released)
    for region in environment.regions:
        argocd = admin.apis[region.name]
        argocd.field_manager = "argocd-controller"
        if owned := await _owned_objects(admin, region.name):
            raise CheckError(f"still owned by the operator: {owned}")
        for manifest in objects.region_manifests(region):
            if manifest["kind"] != "NovaCronCluster":
                path = kind.kind_of(manifest)
                await argocd.apply(path.object_path(manifest["metadata"]["name"]), manifest)
    if (after := await generations()) != before:
        raise CheckError(f"restarted: {before.items() ^ after.items()}")
    await admin.apply(cluster_manifest(management="Operator"))
    await eventually(lambda: _has_condition(admin, "False", "OwnedByOthers"))
    uid = (await admin.cluster())["metadata"]["uid"]
    for region in REGIONS:
        annotation = f"{HAND_OVER}={uid}/{region}"
        annotate = admin.clusters.planes[region].kubectl
        await asyncio.to_thread(annotate, "annotate", "namespace", names.NAMESPACE, annotation)
    await eventually(lambda: _is_ready(admin))


async def _owned_objects(admin: Admin, region: str) -> set[ObjectId]:
    """Return a region's objects with the operator's ownership label, except kinds that are never pruned."""
    owned: set[ObjectId] = set()
    for resource_kind in objects.managed_kinds():
        path = resource_kind.path
        try:
            heads = await _list_metadata(admin.apis[region], path, f"{DELIVERED_BY}={CLUSTER}")
        except KubeError as error:
            if error.status != 404:
                raise
            continue
        owned |= changes.live_objects(heads, resource_kind.api_version, resource_kind.kind).keys()
    return {each for each in owned if each.kind not in changes.NEVER_PRUNED_KINDS}


def _deletion_step(policy: str) -> Step:
    async def step(admin: Admin) -> None:
        path = kind.PVCS.object_path(PVC_NAME)
        await admin.apis[US].apply(path, consensus_pvc(PVC_NAME))
        await admin.apply(cluster_manifest(deletionPolicy=policy))
        await delete(admin.apis[HUB], kind.CLUSTERS.object_path(CLUSTER))
        # Regions are removed one at a time when their stored data is deleted, so shorten the delay between
        # them.
        with patch.object(removal_throttle, "REMOVAL_INTERVAL_SECONDS", 1.0):
            await eventually(lambda: _is_deleted(admin))
        if orphans := {name: owned for name in REGIONS if (owned := await _owned_objects(admin, name))}:
            raise CheckError(f"orphaned: {orphans}")
        volume = await admin.apis[US].find(path)
        if (volume is None or "deletionTimestamp" in volume["metadata"]) != (policy == "Delete"):
            raise CheckError(f"with {policy} the PVC is {volume}")

    return step


async def _check_federation(admin: Admin) -> None:
    """Check that a DWCPFederation gets a status. The operator's decision tests cover the choice of peers."""
    hub, path = admin.apis[HUB], kind.FEDERATIONS.object_path(CLUSTER)
    peers = [{"region": each, "endpoint": f"dwcp.{each}.example:8888"} for each in REGIONS]
    await hub.apply(path, kind.FEDERATIONS.manifest(CLUSTER, spec={"peers": peers}))

    async def has_link_status() -> object:
        status = (await hub.get(path)).get("status") or {}
        return "NotMeasured" in str(status) or status

    await eventually(has_link_status)
    await delete(hub, path)


async def _is_deleted(admin: Admin) -> object:
    return not (cluster := await admin.cluster()) or cluster


class CrashInjector:
    """Simulates an operator crash after a given number of requests.

    The last request may reach the API server while its response is lost.
    """

    def __init__(self) -> None:
        self.remaining_requests: int | None = None
        self.crashed = asyncio.Event()
        self._send = KubeClient._send

    async def send(self, client: KubeClient, *args: Any, **kwargs: Any) -> Any:
        if client.field_manager != names.DELIVERY or self.remaining_requests is None:
            return await self._send(client, *args, **kwargs)
        self.remaining_requests -= 1
        if self.remaining_requests > 0:
            return await self._send(client, *args, **kwargs)
        if self.remaining_requests == 0 and random.random() < 0.5:
            await self._send(client, *args, **kwargs)
        self.crashed.set()
        raise KubeError("the process was killed")


async def _check_crash_recovery(clusters: Clusters) -> None:
    injector = CrashInjector()
    async with _applied_cluster(clusters) as admin:
        with patch.object(
            KubeClient, "_send", lambda client, *args, **kwargs: injector.send(client, *args, **kwargs)
        ):
            for round_ in range(KILLS // 10):
                await _crash_round(clusters, admin, injector, newer=f"3.8.{round_}")


async def _crash_round(clusters: Clusters, admin: Admin, injector: CrashInjector, newer: str) -> None:
    """Change the NovaCronCluster repeatedly and then delete it, crashing the operator throughout."""
    specs = (
        cluster_manifest(),
        _with_min_replicas(EU, 9),
        _with_min_replicas(US, 30),
        cluster_manifest(version=newer),
    )
    for _ in range(8):
        await admin.apply(random.choice(specs))
        await _run_until_crash(clusters, injector, random.randrange(1, 150))
    await admin.apply(cluster_manifest())
    await _check_converges(clusters, admin, injector)
    await delete(admin.apis[HUB], kind.CLUSTERS.object_path(CLUSTER))
    for _ in range(2):
        await _run_until_crash(clusters, injector, random.randrange(1, 120))
    injector.remaining_requests = None
    async with running_operator(clusters):
        await eventually(lambda: _is_deleted(admin))
    if by_region := {name: orphans for name in REGIONS if (orphans := await _owned_objects(admin, name))}:
        raise CheckError(f"orphaned: {by_region}")


async def _run_until_crash(clusters: Clusters, injector: CrashInjector, requests: int) -> None:
    """Run one operator process until it has sent `requests` requests or has nothing left to do."""
    injector.remaining_requests = requests
    injector.crashed.clear()
    async with running_operator(clusters):
        try:
            async with asyncio.timeout(4):
                await injector.crashed.wait()
        except TimeoutError:
            injector.remaining_requests = 0


async def _check_converges(clusters: Clusters, admin: Admin, injector: CrashInjector) -> None:
    injector.remaining_requests = None
    async with running_operator(clusters):
        await eventually(lambda: _is_ready(admin))
    for region in regions_from_cluster(cluster_manifest()):
        possible, _ = without_missing_add_ons(region, frozenset(), None)
        desired = {ObjectId.of(each) for each in objects.region_manifests(possible)}
        desired = {each for each in desired if each.kind not in changes.NEVER_PRUNED_KINDS}
        if (observed := await _owned_objects(admin, region.name)) != desired:
            raise CheckError(f"{region.name}: {observed ^ desired}")


_STEPS: dict[str, Step] = {
    "a manual edit is reverted, and a deleted object is recreated": _check_drift_reverted,
    "a field owned by another manager is preserved and reported": _check_foreign_fields_preserved,
    "only changed objects are applied, and nothing is written when idle": _check_only_changes_applied,
    "an unreachable cluster is reported with lastSeen and blocks no others": _check_unreachable_cluster,
    "an upgrade that fails in the second region stops there and can be rolled back": _check_failing_upgrade,
    "a paused NovaCronCluster is not reconciled": _check_paused,
    "Argo CD takes over without a restart, and handing back requires an annotation": (_check_gitops_handover),
    "a second hub with the same names cannot change or delete a region": check_second_hub_changes_nothing,
    "a DWCPFederation is accepted, and its status reports each link": _check_federation,
    "with Retain, only the PVCs outlive a deleted NovaCronCluster": _deletion_step("Retain"),
    "with Delete, the PVCs are also deleted": _deletion_step("Delete"),
}

"""A hub with Kubernetes' own controllers: all of it goes again, in whatever order people remove it. Its
region's cluster is as Kubernetes 1.34, which not serve MutatingAdmissionPolicy."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import Any

from charts_py.contract import names
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.operator.kube.kind import Kind
from tests import worker
from tests.e2e import delivery_clusters
from tests.e2e.control_plane import start_control_plane
from tests.e2e.delivery_clusters import HUB, REGIONS, Clusters, People, delivery, eventually, platform
from tests.e2e.region_scenario import Site
from tests.harness.report import CheckError, Report
from tests.operator.hub_harness import hasty

US = REGIONS[0]
DEFINITION = Kind("apiextensions.k8s.io/v1", "CustomResourceDefinition", None).one(
    f"novacronclusters.{names.API_GROUP}"
)


def run_removal(site: Site, report: Report) -> None:
    with site.supervisor.scope(), hasty(1.0):
        found = report.make(
            "delivery: a hub with controllers, and a cluster of an older kind", lambda: _start(site)
        )
        if found is None:
            return
        for name, work in _STEPS.items():
            report.step(f"delivery: {name}", lambda work=work: asyncio.run(_with(found, work)))


def _start(site: Site) -> Clusters:
    hub = site.start_cluster("removal-hub")
    region = start_control_plane(
        site.supervisor, site.etcd, "removal-region", controllers=False, options=["--emulated-version=1.34"]
    )
    return Clusters(planes={HUB: hub, US: region}, folder=site.supervisor.folder)


def _install(found: Clusters) -> None:
    for part in ("definitions", "deployment"):
        found.hub.kubectl("apply", "-f", "-", stdin=delivery_clusters.installed(part))
    found.hub.write_account(found.folder / "delivery-account", names.DELIVERY, names.SYSTEM_NAMESPACE)


async def _with(found: Clusters, work: Any) -> None:
    await asyncio.to_thread(_install, found)
    async with delivery_clusters.people(found) as of:
        await of.register(US)
        await of.apply(platform(regions=[{"name": US}]))
        await work(of)


async def _says(of: People, *words: str) -> object:
    status = str((await of.cluster()).get("status"))
    return all(each in status for each in words) or status


async def _lacks_a_kind(of: People) -> None:
    async with delivery(of.clusters):
        await eventually(lambda: _says(of, "'True', 'type': 'Ready'", "not serve MutatingAdmissionPolicy"))


async def _broken_webhook(of: People) -> None:
    hooks = Kind("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", None).one("theirs")
    scalers = {"apiGroups": ["autoscaling"], "apiVersions": ["*"], "resources": ["horizontalpodautoscalers"]}
    hook = {
        "name": "theirs.example.com",
        "clientConfig": {"url": f"https://127.0.0.1:{worker.port()}/"},
        "rules": [{**scalers, "operations": ["UPDATE"]}],
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    head = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration"}
    async with delivery(of.clusters):
        await eventually(lambda: _says(of, "'True', 'type': 'Ready'"))
        await of.apis[US].apply(hooks, {**head, "metadata": {"name": "theirs"}, "webhooks": [hook]})
        await of.apply(platform(regions=[{"name": US, "replicas": 9}]))
        await eventually(lambda: _says(of, "ClusterFails", "theirs.example.com"))
        await delivery_clusters.delete(of.apis[US], hooks)
        await eventually(lambda: _says(of, "'True', 'type': 'Ready'"))


async def _is_gone(of: People, *paths: str) -> object:
    return not (left := [found for path in paths if (found := await of.apis[HUB].find(path))]) or left


async def _region_is_gone(of: People) -> None:
    if await of.find(US, kind.DEPLOYMENTS, names.API) is not None:
        raise CheckError("the region still runs")


async def _namespace_first(of: People) -> None:
    async with delivery(of.clusters):
        await eventually(lambda: _says(of, "'True', 'type': 'Ready'"))
        await delivery_clusters.delete(of.apis[HUB], kind.NAMESPACES.one(names.NAMESPACE))
        await eventually(lambda: _is_gone(of, kind.NAMESPACES.one(names.NAMESPACE)))
    await _region_is_gone(of)


async def _operator_first(of: People) -> None:
    async with delivery(of.clusters):
        await eventually(lambda: _says(of, "'True', 'type': 'Ready'"))
    kubectl, deployment = of.clusters.hub.kubectl, delivery_clusters.installed("deployment")
    for part in (deployment, delivery_clusters.installed("definitions")):
        await asyncio.to_thread(partial(kubectl, "delete", "--wait=false", "-f", "-", stdin=part))
    system = kind.NAMESPACES.one(names.SYSTEM_NAMESPACE)
    await eventually(lambda: _is_gone(of, system))
    if not await of.cluster():
        raise CheckError("the platform went, and its region stays")
    # As docs/guides/without-git.md says it.
    await asyncio.to_thread(partial(kubectl, "apply", "-f", "-", stdin=deployment))
    of.clusters.hub.write_account(
        of.clusters.folder / "delivery-account", names.DELIVERY, names.SYSTEM_NAMESPACE
    )
    await of.register(US)
    async with delivery(of.clusters):
        await eventually(lambda: _is_gone(of, kind.NAMESPACES.one(names.NAMESPACE), DEFINITION))
    await _region_is_gone(of)


async def _by_hand(of: People) -> None:
    async with delivery(of.clusters):
        await eventually(lambda: _says(of, "'True', 'type': 'Ready'"))
    await delivery_clusters.delete(of.apis[HUB], kind.NAMESPACES.one(names.NAMESPACE))
    # As docs/guides/without-git.md says it.
    words = ("novacroncluster", "production", "-n", names.NAMESPACE, "--type", "merge")
    patch = '{"metadata": {"finalizers": null}}'
    await asyncio.to_thread(of.clusters.hub.kubectl, "patch", *words, "-p", patch)
    await eventually(lambda: _is_gone(of, kind.NAMESPACES.one(names.NAMESPACE)))
    if await of.find(US, kind.DEPLOYMENTS, names.API) is None:
        raise CheckError("the region went")


_STEPS = {
    "a kind that a region's Kubernetes lacks is left out and told": _lacks_a_kind,
    "a broken admission webhook is told as what it is": _broken_webhook,
    "the hub's namespace can be deleted with all that is in it": _namespace_first,
    "where the operator was removed first, all goes as soon as it is back": _operator_first,
    "without an operator a platform is let go by hand, and its region runs on": _by_hand,
}

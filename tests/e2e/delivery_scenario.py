"""A NovaCronCluster that is applied by hand, as the deployment guide does it: three regions and no Git.

The API servers are real and have no controllers; the operators that live in the regions are played.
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
from charts_py.starter.from_cluster import fleet_text
from dwcp_runtime.operator.decisions.delivery import changes, objects, removal_throttle
from dwcp_runtime.operator.decisions.delivery.regions import as_possible, regions_of
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.operator.kube.client import Kube, KubeError
from dwcp_runtime.operator.kube.kind import Kind
from tests import worker
from tests.e2e import delivery_clusters
from tests.e2e.delivery_clusters import (
    GUIDE,
    HUB,
    REGIONS,
    Clusters,
    People,
    claim,
    delete,
    delivery,
    eventually,
    platform,
)
from tests.e2e.delivery_conflict import same_names
from tests.e2e.rbac import unused
from tests.e2e.region_scenario import Site
from tests.harness.report import CheckError, Report, check_same
from tests.operator.hub_harness import hasty

US, EU, AP = REGIONS
CLUSTER = "production"
VOLUME = "data-novacron-consensus-0"
API = (kind.DEPLOYMENTS, names.API)
Work = Callable[[People], Awaitable[None]]
"""What is done with a platform that is ready."""

KILLS = int(os.environ.get("KILLS", "20"))
"""At how many points the operator is killed. A hundred take some minutes."""


def run_delivery(site: Site, report: Report) -> None:
    up = "delivery: the guide's manifest, applied by kubectl, becomes Ready in three regions"
    with site.supervisor.scope(), hasty(1.0):

        def start() -> Clusters:
            clusters = delivery_clusters.start(site, *REGIONS)
            asyncio.run(_guide(clusters))
            return clusters

        found = report.make(up, start)
        if found is None:
            return
        report.played["operators of regions, for the one that applies them"] = "find all ready, or not"
        for name, work in _STEPS.items():
            report.step(f"delivery: {name}", lambda work=work: asyncio.run(_with(found, work)))
        killed = (
            f"delivery: it is killed at {KILLS} random points: it converges, nothing twice, nothing orphaned"
        )
        report.step(killed, lambda: asyncio.run(_kills(found)))
        report.step("delivery: its role allows what it asks for and nothing else", lambda: _role(found))


def _role(found: Clusters) -> None:
    installed = yaml.safe_load_all(delivery_clusters.installed("deployment"))
    roles = [each for each in installed if each["kind"] in ("Role", "ClusterRole")]
    asked, refused = found.hub.asked(names.DELIVERY)
    check_same("refused", set(), refused)
    if left := list(unused(roles, asked)):
        raise CheckError(f"never used: {', '.join(left)}")


async def _guide(found: Clusters) -> None:
    """The guide's own commands, and the Secrets that the status asks for."""
    async with delivery_clusters.people(found) as of, delivery(found):
        await asyncio.to_thread(found.hub.kubectl, "apply", "-f", GUIDE)
        await eventually(lambda: _is(of, "False", "ClusterNotRegistered"))
        await of.register(*REGIONS)
        wait = ("--for=condition=Ready", f"novacroncluster/{CLUSTER}", "-n", "novacron", "--timeout=180s")
        await asyncio.to_thread(found.hub.kubectl, "wait", *wait)
        for name, pods in zip(REGIONS, (20, 15, 10), strict=True):
            scaler = Kind("autoscaling/v2", "HorizontalPodAutoscaler", names.NAMESPACE).one(names.API_HPA)
            fewest = (await of.apis[name].get(scaler))["spec"]["minReplicas"]
            if fewest != pods:
                raise CheckError(f"{name} has at least {fewest} API pods, not {pods}")


async def _with(found: Clusters, work: Work) -> None:
    async with _platform(found) as of, delivery(found) as operator:

        async def has_looked() -> object:
            # The status may be that of the process before.
            done = operator.runs["region", "done"]
            return done >= 2 * len(REGIONS) or done

        await eventually(has_looked)
        await eventually(lambda: _ready(of))
        await work(of)


@asynccontextmanager
async def _platform(found: Clusters) -> AsyncIterator[People]:
    async with delivery_clusters.people(found) as of:
        await of.register(*REGIONS)
        await of.apply(platform())
        yield of


def _with_pods(of: str, fewest: int) -> dict[str, Any]:
    regions = platform()["spec"]["regions"]
    return platform(
        regions=[{**each, "replicas": fewest} if each["name"] == of else each for each in regions]
    )


async def _is(of: People, status: str, reason: str) -> object:
    found = await of.ready()
    return found == (status, reason) or found


async def _ready(of: People) -> object:
    found = await of.ready()
    return found[0] == "True" or (found, await of.cluster())


async def _version(of: People, region: str) -> str:
    found = await of.apis[region].get(kind.REGIONS.one(region))
    version: str = found["spec"]["version"]
    return version


async def _hand_edits(of: People) -> None:
    there, path = of.apis[US], kind.DEPLOYMENTS.one(names.API)
    found = await there.get(path)
    edit = {"spec": {"template": {"spec": {"terminationGracePeriodSeconds": 99}}}}
    await there.merge(path, edit, version=found["metadata"]["resourceVersion"])

    async def undone() -> object:
        now = (await there.get(path))["spec"]["template"]["spec"]["terminationGracePeriodSeconds"]
        return now != 99 or now

    await eventually(undone)

    async def told() -> object:
        events = (await of.apis[HUB].get(kind.EVENTS.path))["items"]
        return any(each["reason"] == "HandEditUndone" for each in events) or len(events)

    await eventually(told)
    await delete(there, path)
    await eventually(lambda: _exists(of, US, *API))


async def _exists(of: People, *where: Any) -> object:
    return await of.find(*where) is not None


async def _foreign_fields(of: People) -> None:
    there, path = of.apis[US], kind.DEPLOYMENTS.one(names.API)
    there.field_manager = "their-operator"
    metadata = {"name": names.API, "annotations": {"their.io/note": "mine"}}
    head = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata}
    await there.apply(path, {**head, "spec": {"revisionHistoryLimit": 3}})

    async def told() -> object:
        status = (await of.cluster())["status"]
        return "their-operator manages .spec.revisionHistoryLimit" in str(status) or status

    await eventually(told)
    now = await there.get(path)
    if (now["metadata"]["annotations"]["their.io/note"], now["spec"]["revisionHistoryLimit"]) != ("mine", 3):
        raise CheckError(f"taken over: {now}")
    await there.apply(path, {**head, "metadata": {"name": names.API}})
    await eventually(lambda: _is(of, "True", "WithoutAddOns"))


async def _heads(kube: Kube, path: str, selector: str) -> list[Manifest]:
    pages = kube.pages(path, {"labelSelector": selector}, heads=True)
    return [each async for page in pages for each in page.get("items") or ()]


async def _only_changes(of: People) -> None:
    async def versions() -> dict[tuple[str, str], str]:
        found = {}
        for name in REGIONS:
            for listed in objects.kinds():
                path = listed.path
                try:
                    heads = await _heads(of.apis[name], path, DELIVERED_BY)
                except KubeError:
                    continue
                for each in heads:
                    metadata = each["metadata"]
                    found[name, f"{listed.kind}/{metadata['name']}"] = metadata["resourceVersion"]
        return found

    # What is played of the controllers comes a moment after the region is ready.
    await asyncio.sleep(3)
    before = await versions()
    await asyncio.sleep(5)
    if (after := await versions()) != before:
        raise CheckError(f"written while nothing changed: {after.items() ^ before.items()}")
    await of.apply(_with_pods(US, 21))
    await asyncio.sleep(1)
    await eventually(lambda: _ready(of))
    after = await versions()
    changed = {of for of in after if after[of] != before.get(of)}
    expected = {(US, f"NovaCronRegion/{US}"), (US, f"HorizontalPodAutoscaler/{names.API_HPA}")}
    if changed != expected:
        raise CheckError(f"one number changed, and sent was {changed}")


async def _cut_off(of: People) -> None:
    await of.register(US, servers={US: f"https://127.0.0.1:{worker.port()}"})

    async def away() -> object:
        entry, found = (await of.cluster())["status"]["regions"][0], await of.ready()
        return (found == ("False", "ClusterAway") and "lastSeen" in entry) or (found, entry)

    await eventually(away)
    await of.apply(_with_pods(AP, 11))

    async def changed() -> object:
        found = (await of.apis[AP].get(kind.REGIONS.one(AP)))["spec"]["api"]["minReplicas"]
        return found == 11 or found

    await eventually(changed, 30)
    await of.register(US)
    await eventually(lambda: _ready(of))


async def _failing_upgrade(of: People) -> None:
    await of.apply(platform(version="3.1.0"))

    async def second_begins() -> object:
        found = [await _version(of, each) for each in REGIONS]
        of.well[EU] = found[1] == "3.0.0"
        return found == ["3.1.0", "3.1.0", "3.0.0"] or found

    await eventually(second_begins)
    await asyncio.sleep(3)
    status = str((await of.cluster())["status"])
    if await _version(of, AP) != "3.0.0" or "stays at 3.0.0" not in status:
        raise CheckError(f"the third region didn't wait: {status}")
    await of.apply(platform())

    async def back() -> object:
        of.well[EU] = await _version(of, EU) == "3.0.0"
        return await _ready(of)

    await eventually(back)
    for each in REGIONS:
        label = (await of.apis[each].get(kind.DEPLOYMENTS.one(names.API)))["metadata"]["labels"]
        if label["app.kubernetes.io/version"] != "3.0.0":
            raise CheckError(f"{each} has not gone back: {label}")


async def _paused(of: People) -> None:
    still = platform()
    still["metadata"]["annotations"] = {PAUSED: "true"}
    await of.apply(still)
    await eventually(lambda: _is(of, "True", "Paused"))
    await delete(of.apis[US], kind.DEPLOYMENTS.one(names.API))
    await asyncio.sleep(3)
    if await of.find(US, *API) is not None:
        raise CheckError("something was applied while the platform was paused")
    await of.apply(platform())
    await eventually(lambda: _exists(of, US, *API))


async def _to_git_and_back(of: People) -> None:
    async def generations() -> dict[tuple[str, str], int]:
        return {
            (region, each["metadata"]["name"]): each["metadata"]["generation"]
            for region in REGIONS
            for workloads in (kind.DEPLOYMENTS, kind.STATEFUL_SETS, kind.DAEMON_SETS)
            for each in (await of.apis[region].get(workloads.path))["items"]
        }

    before = await generations()
    with TemporaryDirectory() as folder:
        (Path(folder) / f"{CLUSTER}.yaml").write_text(fleet_text(await of.cluster()))
        (environment,) = read_fleet(Path(folder))
    await of.apply(platform(management="GitOps"))

    async def let_go() -> object:
        return "finalizers" not in (found := await of.cluster())["metadata"] or found

    await eventually(let_go)
    for region in environment.regions:
        argocd = of.apis[region.name]
        argocd.field_manager = "argocd-controller"
        if left := await _marked(of, region.name):
            raise CheckError(f"still ours: {left}")
        for each in objects.of_region(region):
            if each["kind"] != "NovaCronCluster":
                path = kind.of(each)
                await argocd.apply(path.one(each["metadata"]["name"]), each)
    if (after := await generations()) != before:
        raise CheckError(f"restarted: {before.items() ^ after.items()}")
    await of.apply(platform(management="Operator"))
    await eventually(lambda: _is(of, "False", "OwnedByOthers"))
    uid = (await of.cluster())["metadata"]["uid"]
    for region in REGIONS:
        given = f"{HAND_OVER}={uid}/{region}"
        annotate = of.clusters.planes[region].kubectl
        await asyncio.to_thread(annotate, "annotate", "namespace", names.NAMESPACE, given)
    await eventually(lambda: _ready(of))


async def _marked(of: People, region: str) -> set[ObjectId]:
    """Everything in a region's cluster that has the operator's mark and isn't kept for ever."""
    found: set[ObjectId] = set()
    for listed in objects.kinds():
        path = listed.path
        try:
            heads = await _heads(of.apis[region], path, f"{DELIVERED_BY}={CLUSTER}")
        except KubeError as error:
            if error.status != 404:
                raise
            continue
        found |= changes.heads(heads, listed.group, listed.kind).keys()
    return {each for each in found if each.kind not in changes.KEPT}


def _deleted(policy: str) -> Work:
    async def work(of: People) -> None:
        path = kind.CLAIMS.one(VOLUME)
        await of.apis[US].apply(path, claim(VOLUME))
        await of.apply(platform(deletionPolicy=policy))
        await delete(of.apis[HUB], kind.CLUSTERS.one(CLUSTER))
        # With what they have stored, regions go one by one.
        with patch.object(removal_throttle, "BETWEEN_SECONDS", 1.0):
            await eventually(lambda: _gone(of))
        if left := {name: found for name in REGIONS if (found := await _marked(of, name))}:
            raise CheckError(f"orphaned: {left}")
        volume = await of.apis[US].find(path)
        if (volume is None or "deletionTimestamp" in volume["metadata"]) != (policy == "Delete"):
            raise CheckError(f"with {policy} the volume claim is {volume}")

    return work


async def _federation(of: People) -> None:
    """Who is whose peer is a matter of the operator's decisions."""
    hub, path = of.apis[HUB], kind.FEDERATIONS.one(CLUSTER)
    peers = [{"region": each, "endpoint": f"dwcp.{each}.example:8888"} for each in REGIONS]
    await hub.apply(path, kind.FEDERATIONS.made(CLUSTER, spec={"peers": peers}))

    async def told() -> object:
        status = (await hub.get(path)).get("status") or {}
        return "NotMeasured" in str(status) or status

    await eventually(told)
    await delete(hub, path)


async def _gone(of: People) -> object:
    return not (found := await of.cluster()) or found


class Mortal:
    """Ends the operator's process after some more requests. The last one may be done, and its answer lost."""

    def __init__(self) -> None:
        self.left: int | None = None
        self.died = asyncio.Event()
        self._send = Kube._send

    async def send(self, speaks: Kube, *words: Any, **named: Any) -> Any:
        if speaks.field_manager != names.DELIVERY or self.left is None:
            return await self._send(speaks, *words, **named)
        self.left -= 1
        if self.left > 0:
            return await self._send(speaks, *words, **named)
        if self.left == 0 and random.random() < 0.5:
            await self._send(speaks, *words, **named)
        self.died.set()
        raise KubeError("the process was killed")


async def _kills(found: Clusters) -> None:
    mortal = Mortal()
    async with _platform(found) as of:
        with patch.object(
            Kube, "_send", lambda speaks, *words, **named: mortal.send(speaks, *words, **named)
        ):
            for round_ in range(KILLS // 10):
                await _live_and_die(found, of, mortal, newer=f"3.1.{round_}")


async def _live_and_die(found: Clusters, of: People, mortal: Mortal, newer: str) -> None:
    """The platform changes again and again, and is deleted in the end."""
    specs = (platform(), _with_pods(EU, 9), _with_pods(US, 30), platform(version=newer))
    for _ in range(8):
        await of.apply(random.choice(specs))
        await _life(found, mortal, random.randrange(1, 150))
    await of.apply(platform())
    await _converges(found, of, mortal)
    await delete(of.apis[HUB], kind.CLUSTERS.one(CLUSTER))
    for _ in range(2):
        await _life(found, mortal, random.randrange(1, 120))
    mortal.left = None
    async with delivery(found):
        await eventually(lambda: _gone(of))
    if left := {name: orphans for name in REGIONS if (orphans := await _marked(of, name))}:
        raise CheckError(f"orphaned: {left}")


async def _life(found: Clusters, mortal: Mortal, requests: int) -> None:
    """One process, until it has made so many requests or has nothing left to do."""
    mortal.left = requests
    mortal.died.clear()
    async with delivery(found):
        try:
            async with asyncio.timeout(4):
                await mortal.died.wait()
        except TimeoutError:
            mortal.left = 0


async def _converges(found: Clusters, of: People, mortal: Mortal) -> None:
    mortal.left = None
    async with delivery(found):
        await eventually(lambda: _ready(of))
    for region in regions_of(platform()):
        possible, _ = as_possible(region, frozenset(), None)
        wanted = {ObjectId.of(each) for each in objects.of_region(possible)}
        wanted = {each for each in wanted if each.kind not in changes.KEPT}
        if (there := await _marked(of, region.name)) != wanted:
            raise CheckError(f"{region.name}: {there ^ wanted}")


_STEPS: dict[str, Work] = {
    "a hand edit is undone, and what was deleted comes back": _hand_edits,
    "a field that somebody else applies stays his, and the status says so": _foreign_fields,
    "only what changed is sent, and nothing while nothing changes": _only_changes,
    "a cluster that is cut off is Degraded with its time, and the others go on": _cut_off,
    "an upgrade that fails in the second region stops there, and goes back when asked to": _failing_upgrade,
    "a paused platform is left alone": _paused,
    "Argo CD takes a platform over without a restart, and nobody takes it back in silence": (
        _to_git_and_back
    ),
    "a hub with the same names changes no byte of a region, also when it deletes its own": same_names,
    "a federation is taken, and its status tells of each link": _federation,
    "with Retain, volumes outlive a deleted platform, and nothing else does": _deleted("Retain"),
    "with Delete, volumes go, too": _deleted("Delete"),
}

"""One NovaCronCluster: what is to become of its regions, and its status."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Hashable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from dwcp_runtime.operator.decisions.conditions import Part, State, judged, moment, patience_ends
from dwcp_runtime.operator.decisions.delivery import link_status, platform_status, removal_throttle
from dwcp_runtime.operator.decisions.delivery.federation import (
    Federation,
    federated,
    federations_of,
    needed_by,
)
from dwcp_runtime.operator.decisions.delivery.ownership import Owner
from dwcp_runtime.operator.decisions.delivery.platform_status import Seen
from dwcp_runtime.operator.decisions.delivery.regions import regions_of
from dwcp_runtime.operator.decisions.delivery.upgrade_order import Running, targets
from dwcp_runtime.operator.delivery.region_delivery import Desired, RegionDelivery
from dwcp_runtime.operator.delivery.remote_cluster import Limits
from dwcp_runtime.operator.events import tell, write_status
from dwcp_runtime.operator.kube.client import Kube
from dwcp_runtime.operator.kube.informer import Informer
from dwcp_runtime.operator.kube.kind import CLUSTERS

GIVE_UP_SECONDS: Final = 600.0
TOGETHER_SECONDS: Final = 0.2
"""For how long news of regions is gathered until the status tells them."""

REMOVE_SECONDS: Final = 2.0


@dataclass(frozen=True, kw_only=True)
class Hub:
    """What all NovaCronClusters of the own cluster share."""

    kube: Kube
    uid: str
    """By which regions know it: that of its namespace `kube-system`."""
    clusters: Informer
    federations: Informer
    secrets: dict[str, Manifest]
    """The Secret that registers a region's cluster, by region; with several, the first by name."""
    limits: Limits
    enqueue: Callable[[str, str, float], None]
    """Has a region, or with an empty name the NovaCronCluster itself, looked at in so many seconds."""


class Platform:
    def __init__(self, hub: Hub, name: str) -> None:
        self.regions: dict[str, RegionDelivery] = {}
        self._hub = hub
        self._name = name
        self._asked: tuple[Hashable, tuple[Region, ...]] | None = None
        """What the object asks for, and of which generation that is."""
        self._removed: set[str] = set()
        """Regions that have gone. The status may still have them."""
        self._left_out: dict[str, float] = {}
        """Regions that run and that the spec leaves out, since when, by the clock of the event loop."""
        self._void_turn: Mapping[str, str] | None = None
        self._ending = False
        self._uid = ""
        """Of the object. Another one of its name knows nothing of what this one had."""

    async def close(self) -> None:
        for name in list(self.regions):
            await self._forget(name)

    async def deliver(self, name: str) -> float | None:
        """Take the steps that are due for a region."""
        region = self.regions.get(name)
        if region is None:
            return None
        desired, secret, before = region.desired, self._hub.secrets.get(name), region.seen
        try:
            if desired.region is None:
                gone = region.release(secret) if desired.release else region.remove(secret, desired.with_data)
                if not await gone:
                    return REMOVE_SECONDS
                await self._forget(name)
                self._removed.add(name)
                self._hub.enqueue(self._name, "", 0.0)
                return None
            again = await region.deliver(desired, secret)
            if (undone := region.undone()) and (cluster := self._hub.clusters.objects.get(self._name)):
                await tell(self._hub.kube, cluster, "HandEditUndone", f"{name}: {'; '.join(undone)}")
            if region.done != desired:
                region.done = desired
                self._news()
            return again
        except Exception:
            self._news()
            raise
        finally:
            if region.seen != before:
                self._news()

    def _news(self) -> None:
        """Have the status tell what is new of a region."""
        self._hub.enqueue(self._name, "", TOGETHER_SECONDS)

    async def _forget(self, name: str) -> None:
        if (region := self.regions.pop(name, None)) is not None:
            await region.close()

    async def run(self) -> float | None:
        """Look at the object, and at the federations of its regions."""
        federations = federations_of(self._name, self._hub.federations.objects.values())
        again = await self._run(federations)
        cluster = self._hub.clusters.objects.get(self._name)
        applied = cluster is not None and cluster["spec"].get("management") == "Operator"
        seen = {name: each.seen for name, each in self.regions.items()}
        if any(map(_is_new, seen.values())):
            return again
        for rules in federations:
            if (found := self._hub.federations.objects.get(rules.name)) is not None:
                told = link_status.status(found, rules, seen if applied else None, self._hub.kube.now())
                await write_status(self._hub.federations, found, told, tells=True)
        return again

    async def _run(self, federations: Sequence[Federation]) -> float | None:
        """Say what is to become of its regions, and write its status."""
        cluster = self._hub.clusters.objects.get(self._name)
        if cluster is None or cluster["metadata"]["uid"] != self._uid:
            await self.close()
            self._asked, self._ending = None, False
            self._removed.clear()
            self._left_out.clear()
            self._uid = "" if cluster is None else cluster["metadata"]["uid"]
        if cluster is None:
            return None
        if "deletionTimestamp" in cluster["metadata"]:
            return await self._end(cluster, Desired(region=None, with_data=_with_data(cluster)))
        if cluster["spec"].get("management") != "Operator":
            return await self._end(cluster, Desired(region=None, release=True))
        self._ending = False
        if not self._hub.federations.synced.is_set():
            # Nobody knows yet with whom its regions exchange data. Platforms that end need not wait for that:
            # the definition of federations may have gone first.
            return None
        now = self._hub.kube.now()
        try:
            regions = [federated(each, federations) for each in self._regions_of(cluster)]
        except ValueError as error:
            refused = judged(cluster, [Part(State.BROKEN, "NameNotAllowed", str(error))], now)
            await self._write(cluster, refused)
            return None
        if names.DELIVERY_FINALIZER not in (cluster["metadata"].get("finalizers") or ()):
            cluster = await self._hold(cluster, [names.DELIVERY_FINALIZER])
        before = cluster.get("status") or {}
        known = {each.name for each in regions} | self._removed
        unnamed = [each for each in self._there(cluster) if each not in known]
        needed = {each: why for each in unnamed if (why := self._needed(each, federations))}
        paused = _is_paused(cluster)
        never_ran = [
            each for each in unnamed if each not in needed and not paused and not self._ran(cluster, each)
        ]
        await self._take_back(cluster, never_ran)
        free = [each for each in unnamed if each not in needed and each not in never_ran]
        losing = [each.name for each in regions if self._loses(each.name)]
        going = removal_throttle.removal(self._last_turn(before.get("removal"), free), [*free, *losing], now)
        versions = targets(
            cluster["spec"]["version"], [self._running(cluster, each.name) for each in regions]
        )
        given = [
            self._give(
                cluster,
                each.name,
                Desired(
                    region=each,
                    version=versions[each.name],
                    paused=paused,
                    may_lose=_is_turn(cluster, each.name, going),
                ),
            )
            for each in regions
        ]
        if any(given):
            # What was asked for goes out first, and is told of after.
            return TOGETHER_SECONDS
        seen = [_newest(self.regions[each.name]) for each in regions]
        yet_to_look = any(map(_is_new, seen))
        seen += [
            Seen(
                name=each,
                problem=Part(State.BROKEN, "RegionInFederation", why),
                version=_entry(cluster, each).get("version"),
            )
            for each, why in needed.items()
        ]
        seen += [self.regions[each].seen for each in never_ran if each in self.regions]
        seen += [found for each in free if (found := await self._unnamed(cluster, each, going, now))]
        again = REMOVE_SECONDS if free or losing or never_ran else None
        if yet_to_look and before.get("observedGeneration") == cluster["metadata"]["generation"]:
            # What the process before this one said still holds.
            return again
        status = platform_status.status(cluster, seen, now, paused=paused, removal=going)
        await self._write(cluster, status)
        return again or patience_ends(status, now)

    def _regions_of(self, cluster: Manifest) -> tuple[Region, ...]:
        """ValueError as of `regions_of`."""
        now = cluster["metadata"]["uid"], cluster["metadata"]["generation"]
        if self._asked is None or self._asked[0] != now:
            before = {each.name: each for each in self._asked[1]} if self._asked else {}
            # Those that are as before stay the same objects: hundreds of them are compared often.
            same = (
                before[each.name] if before.get(each.name) == each else each for each in regions_of(cluster)
            )
            self._asked = now, tuple(same)
        return self._asked[1]

    def _there(self, cluster: Manifest) -> list[str]:
        """Regions that the status or this process knows."""
        told = (each["name"] for each in (cluster.get("status") or {}).get("regions") or ())
        return list(dict.fromkeys([*told, *self.regions]))

    def _ran(self, cluster: Manifest, region: str) -> bool:
        """Whether there has ever been anything of a region."""
        known = self.regions.get(region)
        return "version" in _entry(cluster, region) or (known is not None and known.seen.region is not None)

    async def _take_back(self, cluster: Manifest, regions: Sequence[str]) -> None:
        """Forget regions that never ran, such as one whose name was misspelled. Something may have been sent
        where a Secret leads to a cluster."""
        for each in regions:
            if each in self._hub.secrets:
                self._give(cluster, each, Desired(region=None))
            else:
                await self._forget(each)
                self._removed.add(each)

    def _last_turn(self, told: Mapping[str, str] | None, free: Sequence[str]) -> Mapping[str, str] | None:
        """Which region had its turn last, as the status has it. One that the spec named again before it went
        has had none. free: those that the spec leaves out."""
        now = asyncio.get_running_loop().time()
        before, self._left_out = self._left_out, {each: self._left_out.get(each, now) for each in free}
        if told is not None and told["region"] in before.keys() - free:
            known = self.regions.get(told["region"])
            if known is not None and known.desired.region is not None:
                self._void_turn = told
        return None if told == self._void_turn else told

    def _needed(self, region: str, federations: Sequence[Federation]) -> str | None:
        """Why a region stays that the spec doesn't name. One that is going already can't stay."""
        known = self.regions.get(region)
        return None if known is not None and known.desired.region is None else needed_by(region, federations)

    async def _unnamed(
        self, cluster: Manifest, region: str, going: dict[str, str] | None, now: float
    ) -> Seen | None:
        """Have a region removed when it is its turn; None if it is given up."""
        if going is None or not _is_turn(cluster, region, going) or _is_paused(cluster):
            why = removal_throttle.why_not(region, going) or "the region is being removed"
            version = _entry(cluster, region).get("version")
            return Seen(name=region, problem=Part(State.CHANGING, "Removing", why), version=version)
        stays = removal_throttle.RECONSIDER_SECONDS if region in self._left_out else 0.0
        if stays and asyncio.get_running_loop().time() - self._left_out[region] < stays:
            version = _entry(cluster, region).get("version")
            return Seen(name=region, problem=removal_throttle.LEFT_OUT, version=version)
        self._give(cluster, region, Desired(region=None, with_data=_with_data(cluster)))
        seen = self.regions[region].seen
        broken = seen.problem is not None and seen.problem.state is State.BROKEN
        if broken and now - moment(going["at"]) >= stays + GIVE_UP_SECONDS:
            await self._give_up(cluster, [region])
            return None
        return seen

    async def _give_up(self, cluster: Manifest, regions: list[str]) -> None:
        told = (
            f"objects were left behind in {', '.join(regions)}, because they could not be removed within "
            "ten minutes"
        )
        await tell(self._hub.kube, cluster, "RegionsLeft", told, kind="Warning")
        for region in regions:
            await self._forget(region)

    def _loses(self, region: str) -> bool:
        known = self.regions.get(region)
        return known is not None and known.seen.loses is not None

    def _give(self, cluster: Manifest, name: str, desired: Desired) -> bool:
        """Have a region looked at if there is anything new about it; whether there is."""
        self._removed.discard(name)
        if (secret := self._hub.secrets.get(name)) is not None:
            version = secret["metadata"]["uid"] + secret["metadata"]["resourceVersion"]
            desired = replace(desired, secret=version)
        region = self.regions.get(name)
        if region is None:
            self.regions[name] = RegionDelivery(
                desired,
                _owner(self._hub, cluster, name),
                self._hub.limits,
                changed=lambda: self._hub.enqueue(self._name, name, 0.0),
                before=_entry(cluster, name),
            )
        elif region.desired == desired:
            return False
        else:
            region.desired = desired
        self._hub.enqueue(self._name, name, 0.0)
        return True

    def _running(self, cluster: Manifest, region: str) -> Running:
        """What is known of the region's version; where its cluster is away, what the status says."""
        known = self.regions.get(region)
        if known is not None and known.seen.region is not None:
            return platform_status.running(known.seen)
        told = _entry(cluster, region).get("version")
        return Running(name=region, asked=told, settled=told, ready=False)

    async def _end(self, cluster: Manifest, desired: Desired) -> float | None:
        """The object is to go, or to be somebody else's: first all of its regions, then the finalizer."""
        if names.DELIVERY_FINALIZER not in (cluster["metadata"].get("finalizers") or ()):
            return None
        now = self._hub.kube.now()
        if desired.with_data:
            return await self._end_by_turns(cluster, now)
        if not self._ending:
            self._ending = True
            for region in {*self._there(cluster), *(each["name"] for each in cluster["spec"]["regions"])}:
                self._give(cluster, region, desired)
        left = list(self.regions)
        ended = cluster["metadata"].get("deletionTimestamp")
        over = ended is not None and now - moment(ended) >= GIVE_UP_SECONDS
        if left and not over:
            if not desired.release:
                seen = [each.seen for each in self.regions.values()]
                await self._write(cluster, platform_status.status(cluster, seen, now))
            return REMOVE_SECONDS
        if left:
            await self._give_up(cluster, left)
        self._ending = False
        await self._hold(cluster, [])
        return None

    async def _end_by_turns(self, cluster: Manifest, now: float) -> float | None:
        """The object is to go with all that its regions have stored, which nothing brings back."""
        before, there = cluster.get("status") or {}, self._there(cluster)
        if before.get("observedGeneration") != cluster["metadata"]["generation"]:
            # Nobody has looked since it is to go.
            there += [each["name"] for each in cluster["spec"]["regions"] if each["name"] not in there]
        left = [each for each in there if each not in self._removed]
        going = removal_throttle.removal(before.get("removal"), left, now)
        seen = [found for each in left if (found := await self._unnamed(cluster, each, going, now))]
        if seen:
            await self._write(cluster, platform_status.status(cluster, seen, now, removal=going))
            return REMOVE_SECONDS
        await self._hold(cluster, [])
        return None

    async def _hold(self, cluster: Manifest, finalizers: list[str]) -> Manifest:
        """Keep the object from going before its regions have, or let it go."""
        metadata = cluster["metadata"]
        own = {"name": metadata["name"], "namespace": metadata["namespace"], "uid": metadata["uid"]}
        head = {"apiVersion": cluster["apiVersion"], "kind": cluster["kind"]}
        body = {**head, "metadata": {**own, "finalizers": finalizers}}
        taken = await self._hub.kube.apply(CLUSTERS.one(metadata["name"]), body)
        if "deletionTimestamp" not in taken["metadata"]:
            self._hub.clusters.learn(taken)
        return taken

    async def _write(self, cluster: Manifest, status: dict[str, Any]) -> None:
        await write_status(self._hub.clusters, cluster, status, tells=True)


def _entry(cluster: Manifest, region: str) -> dict[str, Any]:
    entries = (cluster.get("status") or {}).get("regions") or ()
    return next((each for each in entries if each["name"] == region), {})


def _owner(hub: Hub, cluster: Manifest, region: str) -> Owner:
    metadata = cluster["metadata"]
    return Owner(
        hub=hub.uid,
        platform=metadata["name"],
        uid=metadata["uid"],
        region=region,
        since=metadata["creationTimestamp"],
    )


def _newest(region: RegionDelivery) -> Seen:
    """What was seen before anything new was desired says nothing about that."""
    return region.seen if region.done == region.desired else replace(region.seen, settling=True)


def _is_new(seen: Seen) -> bool:
    return seen.region is None and seen.problem is None


def _is_paused(cluster: Manifest) -> bool:
    return (cluster["metadata"].get("annotations") or {}).get(labels.PAUSED) == "true"


def _is_turn(cluster: Manifest, region: str, going: dict[str, str] | None) -> bool:
    """What the status doesn't say yet, the next process wouldn't know."""
    told = (cluster.get("status") or {}).get("removal") == going
    return told and going is not None and going["region"] == region


def _with_data(cluster: Manifest) -> bool:
    return bool(cluster["spec"].get("deletionPolicy") == "Delete")

"""Brings one region of a NovaCronCluster about in its cluster, and takes it away again."""

from __future__ import annotations

import asyncio
import random
import time
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from http import HTTPStatus
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from dwcp_runtime.operator.decisions.conditions import HinderedError, Part, State, stamp
from dwcp_runtime.operator.decisions.delivery import (
    api_discovery,
    changes,
    objects,
    platform_status,
    removal_throttle,
    upgrade_order,
)
from dwcp_runtime.operator.decisions.delivery.cluster_access import Access, access_of
from dwcp_runtime.operator.decisions.delivery.ownership import Metadata, Owner, Whose, whose
from dwcp_runtime.operator.decisions.delivery.platform_status import Seen
from dwcp_runtime.operator.decisions.delivery.regions import CERT_MANAGER, Missing, as_possible
from dwcp_runtime.operator.delivery.remote_cluster import LOOK_SECONDS, OWNED, TAKEN, Limits, Site, path_of
from dwcp_runtime.operator.kube.client import KubeError
from dwcp_runtime.operator.kube.kind import PODS, STATEFUL_SETS

SETTLE_SECONDS: Final = 2.0
"""How long after something was sent the region's own operator may still speak of what was before."""

AWAY_SECONDS: Final = 20.0
"""How long a cluster may not answer until its region counts as degraded."""

ROLL_SECONDS: Final = 2.0


UNREADY_SECONDS: Final = 5.0
"""How often to read a region that isn't ready and that isn't followed."""


@dataclass(frozen=True, kw_only=True)
class Desired:
    """What is to become of a region."""

    region: Region | None
    """None: it is to go."""
    version: str = ""
    """That it is to have now."""
    secret: str = ""
    """The version of the Secret that registers its cluster."""
    paused: bool = False
    may_lose: bool = False
    """Whether it is its turn to lose voters or agents that the settings no longer ask for."""
    with_data: bool = False
    release: bool = False
    """Whether it is somebody else's from now on, and stays as it is."""


class RegionDelivery:
    """One region. `changed` is called whenever its own status has changed. before: its entry in the status of
    an earlier process."""

    def __init__(
        self,
        desired: Desired,
        owner: Owner,
        limits: Limits,
        *,
        changed: Callable[[], None],
        before: Mapping[str, Any],
    ) -> None:
        self.seen = Seen(name=owner.region, version=before.get("version"))
        self.desired = desired
        self.done: Desired | None = None
        """What was brought about last."""
        self.site: Site | None = None
        self._owner = owner
        self._name = owner.region
        self._limits = limits
        self._changed = changed
        self._last_seen: str | None = before.get("lastSeen")
        self._delivered = "version" in before or "lastSeen" in before
        """Whether the NovaCronCluster has had the region before. It says nothing of one that it never had."""
        self._away_since: float | None = None
        """Since when the cluster hasn't answered, by the clock of the event loop."""
        self._next_member = asyncio.get_running_loop().time() + SETTLE_SECONDS
        """When the next member may be replaced at the earliest. What the cluster says of its pods may be from
        before the last one was."""
        self._asked: tuple[Region, str] | None = None
        """What was to be delivered last, with its version."""
        self._done: Hashable = None
        self._left_out: tuple[str, ...] = ()
        """What the cluster's Kubernetes has no place for, in words."""

    async def deliver(self, desired: Desired, secret: Manifest | None) -> float:
        """Send what differs; in how many seconds to look again. Raises KubeError. What it found is in `seen`,
        also then."""
        site = await self._reach(secret)
        if site is None:
            return LOOK_SECONDS
        try:
            with self._asking():
                return await self._deliver(site, desired)
        except HinderedError as error:
            told = str(error)
            if error.reason == TAKEN and secret is not None:
                told = platform_status.taken(self._name, secret, told)
            self._fails(State.BROKEN, error.reason, told)
            return LOOK_SECONDS

    async def remove(self, secret: Manifest | None, with_data: bool) -> bool:
        """Take away what was applied, once; whether all of it is gone. Raises KubeError. with_data: also what
        the region's workloads keep, which a region of the same name would go on with."""
        site = await self._reach(secret)
        if site is None:
            return False
        with self._asking():
            await self._look(site)
            left = changes.gone([], site.live)
            kept = await _data(site) if with_data and site.held else {}
            await site.delete(left)
            if not left and with_data:
                if not await _delete(site, kept):
                    return False
                # Nothing of ours is left: others may have the cluster.
                await site.release()
        self.seen = replace(
            self.seen, problem=Part(State.CHANGING, "Removing", f"{len(left)} objects remain to be deleted")
        )
        return not left

    async def release(self, secret: Manifest | None) -> bool:
        """Leave everything as it is to whoever delivers the region from now on; whether that is done. Raises
        KubeError."""
        site = await self._reach(secret)
        if site is None:
            return False
        with self._asking():
            await self._look(site)
            await site.release()
        return not site.live

    async def _look(self, site: Site) -> None:
        """See all that is ours. What may be somebody else's stays as it is."""
        await site.refresh(again=True)
        if site.namesakes:
            with suppress(HinderedError):
                await site.claim((), delivered=self._delivered)

    async def _reach(self, secret: Manifest | None) -> Site | None:
        """The region's cluster; None where no Secret leads there."""
        access: Access | None = None
        if secret is None:
            self.seen = replace(self.seen, problem=platform_status.not_registered(self._name), last_seen=None)
        else:
            try:
                access = access_of(secret)
            except HinderedError as error:
                self._fails(State.BROKEN, error.reason, str(error))
        if self.site is not None and self.site.access != access:
            await self.close()
        if access is not None and self.site is None:
            self.site = Site(access, self._limits, owner=self._owner, changed=self._changed)
        return self.site

    async def _deliver(self, site: Site, desired: Desired) -> float:
        region, version, paused = desired.region, desired.version, desired.paused
        assert region is not None
        # A change that is asked for doesn't wait for a look that is due, but for the first one.
        if (region, version) == self._asked or not site.served.groups:
            await site.refresh()
        self._asked = region, version
        if region.security.certificates == "cert-manager" and CERT_MANAGER not in site.served.groups:
            # Certificates of another authority instead would part the region from the others.
            told = "spec.security requires cert-manager; install it in the region's cluster"
            self._fails(State.BROKEN, "CertManagerMissing", told)
            return LOOK_SECONDS
        await site.read()
        if not site.held and not paused:
            possible, _ = as_possible(region, site.served.groups, (site.region or {}).get("spec"))
            await self._claim(site, objects.objects(possible, self._owner))
        there = site.region
        if there is not None and not site.held and not self._may_show(there):
            told = f"NovaCronRegion {self._name} already exists and may have another owner"
            raise HinderedError(told, reason=OWNED)
        if there is not None:
            await site.follow()
        running_spec = (there or {}).get("spec")
        kept, lost = removal_throttle.spared(region, running_spec)
        region, lost = (region, None) if desired.may_lose else (kept, lost)
        possible, missing = as_possible(region, site.served.groups, running_spec)
        possible = replace(possible, version=version)
        running = upgrade_order.running(site.live)
        step = upgrade_order.step(version, running, await self._complete(site, running, version))
        if not paused:
            async with self._limits.sends:
                await self._send(site, possible, step, there)
            if names.CONSENSUS in step.waits_for:
                await self._replace_member(site)
        waits = f"the region stays at {version} until the regions before it are ready at {region.version}"
        self._note(site, missing, waits=None if version == region.version else waits, loses=lost)
        if step.waits_for or step.begins:
            return ROLL_SECONDS
        if self.seen.settling:
            return SETTLE_SECONDS
        if not site.follows and not platform_status.running(self.seen).ready:
            return UNREADY_SECONDS
        await site.rest()
        # Not all regions at the same time.
        return random.uniform(0.6, 1) * LOOK_SECONDS

    def _may_show(self, region: Manifest) -> bool:
        """Whether one that we may not mark now, since the platform is paused, can be no other than ours."""
        of = whose(region["metadata"], self._owner)
        return of in (Whose.OURS, Whose.LEFT) or (of is Whose.RELEASED and self._delivered)

    async def _complete(self, site: Site, running: Mapping[str, str], version: str) -> dict[str, bool]:
        """Of the workloads that have a version that others wait for, whether all of their pods are new."""
        if all(each == version for each in running.values()):
            return {}
        new = [identity for identity in site.live if running.get(identity.name) == version]
        return {
            identity.name: upgrade_order.is_complete(await site.kube.find(path_of(identity)))
            for identity in new
            if identity.kind in _WORKLOADS
        }

    async def _send(
        self, site: Site, region: Region, step: upgrade_order.Step, there: Manifest | None
    ) -> None:
        asked = region, tuple(sorted(step.versions.items())), site.served.lacking
        key = (*asked, (there or {}).get("metadata", {}).get("uid"))
        if key == self._done and not site.drifted:
            return
        self._done = None
        wanted = upgrade_order.composed(
            step,
            region.version,
            lambda version: objects.objects(replace(region, version=version), self._owner),
        )
        unknown = {each for each in objects.listed(wanted) if each in site.served.lacking}
        self._left_out = api_discovery.left_out(unknown)
        wanted = [each for each in wanted if not unknown.intersection(objects.listed([each]))]
        if site.namesakes or any(changes.identity(each) not in site.live for each in wanted):
            await self._claim(site, wanted)
            wanted = [each for each in wanted if changes.identity(each) not in site.shared]
        if names.CONSENSUS in (*step.begins, *step.waits_for):
            wanted = [_replaced_by_us(each) for each in wanted]
        own = [each for each in wanted if each["kind"] == objects.REGION_KIND]
        before = wanted[: wanted.index(own[0])]
        await site.send(before)
        await site.send(own)
        await site.follow()
        owner = site.region
        assert owner is not None
        await site.send([objects.owned(each, owner) for each in wanted[len(before) + 1 :]])
        await site.delete(changes.gone(wanted, site.live))
        self._done = (*asked, owner["metadata"]["uid"])

    async def _claim(self, site: Site, wanted: Sequence[Manifest]) -> None:
        await site.claim(wanted, delivered=self._delivered)
        self._delivered = True

    async def _replace_member(self, site: Site) -> None:
        members = await site.kube.find(STATEFUL_SETS.one(names.CONSENSUS))
        now = asyncio.get_running_loop().time()
        if members is None or now < self._next_member:
            return
        listed = await site.kube.get(PODS.path, {"labelSelector": f"{labels.APP}={names.CONSENSUS}"})
        pods = {each["metadata"]["name"]: each for each in listed.get("items") or []}
        status = ((site.region or {}).get("status") or {}).get("consensus") or {}
        if (pod := upgrade_order.next_pod(list(pods.values()), members, status)) is not None:
            self._next_member = now + members["spec"].get("minReadySeconds", 0) + SETTLE_SECONDS
            # Its successor has the same name, and is not meant.
            await site.kube.delete(PODS.one(pod), pods[pod]["metadata"])

    def _note(
        self, site: Site, missing: tuple[Missing, ...], *, waits: str | None, loses: str | None
    ) -> None:
        left = tuple(f"{owner} manages {path} of {identity}" for (identity, path), owner in site.left.items())
        settling = asyncio.get_running_loop().time() - site.applied_at < SETTLE_SECONDS
        self.seen = Seen(
            name=self._name,
            region=site.region,
            settling=settling,
            waits=waits,
            loses=loses,
            remarks=(*(each.why for each in missing), *self._left_out, *left),
            without=tuple(each.setting for each in missing),
        )

    @contextmanager
    def _asking(self) -> Iterator[None]:
        """Keeps in `seen` what it means if the cluster refuses, or doesn't answer."""
        try:
            yield
        except KubeError as error:
            self._refused(error)
            raise
        self._away_since, self._last_seen = None, stamp(time.time())

    def _refused(self, error: KubeError) -> None:
        if error.status == 404:
            # A definition or a namespace takes a moment until it can be used.
            self._fails(State.CHANGING, "Delivering", f"some objects are still being applied: {error}")
            return
        if error.outrun:
            return
        if not error.passes:
            self._fails(State.BROKEN, "ClusterRefuses", str(error))
            return
        now = asyncio.get_running_loop().time()
        if self._away_since is None:
            self._away_since = now
        if now - self._away_since < AWAY_SECONDS:
            return
        if error.status == HTTPStatus.INTERNAL_SERVER_ERROR:
            self._fails(State.BROKEN, "ClusterFails", platform_status.failing(str(error)))
        else:
            since = f" since {self._last_seen}" if self._last_seen else ""
            answers = (
                "has not responded" if error.status is None else f"has returned only status {error.status}"
            )
            told = f"the region's cluster {answers}{since}. Its workloads keep running"
            self._fails(State.BROKEN, "ClusterAway", told)
            self.seen = replace(self.seen, last_seen=self._last_seen)

    def _fails(self, state: State, reason: str, message: str) -> None:
        self.seen = replace(self.seen, problem=Part(state, reason, message))

    def undone(self) -> list[str]:
        """Hand edits that were taken back since this was asked last."""
        if self.site is None:
            return []
        found, self.site.undone = self.site.undone, []
        return found

    async def close(self) -> None:
        if self.site is not None:
            site, self.site, self._done = self.site, None, None
            await site.close()


_WORKLOADS: Final = frozenset({"StatefulSet", "DaemonSet", "Deployment"})


def _replaced_by_us(found: Manifest) -> Manifest:
    """The members' StatefulSet so that its controller leaves running pods alone: it would not wait with the
    leader until the end."""
    if found["kind"] != "StatefulSet" or found["metadata"]["name"] != names.CONSENSUS:
        return found
    return {**found, "spec": {**found["spec"], "updateStrategy": {"type": "OnDelete"}}}


async def _data(site: Site) -> dict[ObjectId, Metadata]:
    """What the region keeps: volumes, and what a group of consensus and the certificates are known by. It
    gets our marks while all else is there by which it is known as ours."""
    found = {}
    for identity, metadata in (await site.made_by_region()).items():
        if whose(metadata, site.owner) in (Whose.NOBODYS, Whose.LEFT, Whose.RELEASED):
            patch = changes.taken(metadata, site.owner.marks, given=False)
            path, version = path_of(identity), metadata["resourceVersion"]
            metadata = (await site.kube.merge(path, patch, version=version))["metadata"]
        if whose(metadata, site.owner) is Whose.OURS and "deletionTimestamp" not in metadata:
            found[identity] = metadata
    return found


async def _delete(site: Site, found: Mapping[ObjectId, Metadata]) -> bool:
    """Whether all of them go. One that has changed meanwhile must be looked at again."""
    return all([await site.kube.delete(path_of(each), found[each]) for each in found])

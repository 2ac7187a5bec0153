"""One region in its cluster: looks at what is there, and sends what differs."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest, ObjectId, identity_of
from dwcp_runtime.operator.decisions.conditions import HinderedError
from dwcp_runtime.operator.decisions.delivery import changes, objects, ownership, platform_status, region_data
from dwcp_runtime.operator.decisions.delivery.api_discovery import Served, group_of, served
from dwcp_runtime.operator.decisions.delivery.changes import Head, Sent, conflict
from dwcp_runtime.operator.decisions.delivery.cluster_access import Access
from dwcp_runtime.operator.decisions.delivery.ownership import GROUND, Metadata, Owner, Whose, whose
from dwcp_runtime.operator.kube import kind as kinds
from dwcp_runtime.operator.kube.client import AT_ONCE, Kube, KubeError, side_by_side
from dwcp_runtime.operator.kube.informer import Informer
from dwcp_runtime.operator.kube.kind import CLAIMS, REGIONS, Kind

LOOK_SECONDS: Final = 30.0
"""How often everything is compared with what was sent: so long may a hand edit last."""

IDLE_SECONDS: Final = 4.0
"""How long a connection stays open for the next request. With TLS, each takes some 60 KiB."""


OWNED: Final = "OwnedByOthers"
"""Why nothing is sent where an object of the region's is somebody else's. The message says which."""

TAKEN: Final = "ClusterTaken"
"""The same where the cluster is another region's. The message is that one, in words."""

_REGIONS, _CLAIMS = (replace(each, namespace=None) for each in (REGIONS, CLAIMS))

Found = dict[ObjectId, Metadata]


class Limits:
    """Of one process, so that hundreds of regions don't need hundreds of times the memory. Whoever enters has
    had an answer from his cluster just now, so one that is cut off holds up nobody else."""

    def __init__(self) -> None:
        self.looks = asyncio.Semaphore(64)
        """For reading what is there."""
        self.sends = asyncio.Semaphore(8)
        """For making a region's objects and sending them."""
        self.watches = asyncio.Semaphore(50)
        """For having a connection of its own all the time."""


@dataclass(frozen=True, kw_only=True)
class RemoteServer:
    """By what a Secret says of it. Another Secret is another server. Otherwise as `ApiServer`."""

    access: Access

    @property
    def url(self) -> str:
        return self.access.server

    def token(self) -> str | None:
        return self.access.token

    def state(self) -> Hashable:
        """It never changes."""
        return None

    def context(self) -> ssl.SSLContext:
        """Raises ssl.SSLError for certificates that are none. Authorities of old clusters don't name their
        key, which Python would refuse."""
        context = ssl.create_default_context(cadata=self.access.authority)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if self.access.certificate and self.access.key:
            # OpenSSL takes a private key from a file only.
            with TemporaryDirectory() as folder:
                pair = Path(folder) / "pair.pem"
                pair.touch(mode=0o600)
                pair.write_text(f"{self.access.certificate}\n{self.access.key}")
                context.load_cert_chain(pair)
        return context


class Site:
    """The cluster of one region. Close it."""

    def __init__(self, access: Access, limits: Limits, *, owner: Owner, changed: Callable[[], None]) -> None:
        self.access = access
        self._limits = limits
        self.kube = Kube(RemoteServer(access=access), field_manager=names.DELIVERY, idle_seconds=IDLE_SECONDS)
        self.served = Served()
        """As of the last look."""
        self.owner = owner
        self.live: dict[ObjectId, Head] = {}
        """Objects with our marks: as of the last look, and what was sent since."""
        self.namesakes: dict[ObjectId, Metadata] = {}
        """Those with the name of our NovaCronCluster and other marks."""
        self.shared: frozenset[ObjectId] = frozenset()
        """Namespaces of others that the region uses as they are."""
        self.left: dict[tuple[ObjectId, str], str] = {}
        """Fields that others own, and who."""
        self.undone: list[str] = []
        """Hand edits that were taken back and not yet told of, in words."""
        self.applied_at = float("-inf")
        """When something that was sent last made a difference, by the clock of the event loop."""
        self._looked_at = float("-inf")
        self._sent: dict[ObjectId, Sent] = {}
        self._region = Informer(
            self.kube,
            REGIONS,
            changed=changed,
            selector={"fieldSelector": f"metadata.name={owner.region}"},
            keep=platform_status.kept,
        )
        self._following: asyncio.Task[None] | None = None

    @property
    def region(self) -> Manifest | None:
        """The NovaCronRegion as it is now; None if it isn't known yet."""
        return next(iter(self._region.objects.values()), None)

    @property
    def held(self) -> bool:
        """Whether the cluster is ours."""
        return GROUND in self.live

    async def read(self) -> None:
        """Know the NovaCronRegion as it is now. Raises KubeError."""
        if self._following is not None and self.region is not None:
            return
        try:
            await self._region.read()
        except KubeError as error:
            # Its kind may not be there yet.
            if error.status != 404:
                raise

    @property
    def follows(self) -> bool:
        """Whether changes of the NovaCronRegion are told at once, or only seen when it is read."""
        return self._following is not None

    async def refresh(self, *, again: bool = False) -> None:
        """See what there is with our marks, if the last look is long ago, or in any case `again`. Raises
        KubeError."""
        now = asyncio.get_running_loop().time()
        if not again and now - self._looked_at < LOOK_SECONDS / 2:
            return
        self.served = served(await self.kube.discover(), objects.kinds())
        known = [
            each
            for each in objects.kinds()
            if group_of(each.group) in (*self.served.groups, "") and each not in self.served.lacking
        ]
        ours = {"labelSelector": f"{labels.DELIVERED_BY}={self.owner.platform}"}
        live: dict[ObjectId, Head] = {}
        others: dict[ObjectId, Metadata] = {}
        async with self._limits.looks:
            reads = [partial(self.heads, each, ours) for each in known]
            # Only the first one is waited for.
            listed = await side_by_side(reads, 1 if self.live else AT_ONCE)
        for each, heads in zip(known, listed, strict=True):
            own = [one for one in heads if whose(one["metadata"], self.owner) is Whose.OURS]
            live |= changes.heads(own, each.group, each.kind, self.live)
            others |= by_id(each, (one for one in heads if one not in own)) if len(own) < len(heads) else {}
        self.live, self.namesakes, self._looked_at = live, others, now
        # Whoever keeps a field may have let go of it.
        for identity in {identity for identity, _ in self.left}:
            self._sent.pop(identity, None)

    @property
    def drifted(self) -> bool:
        """Whether something isn't as it was sent: changed, gone, or there though nobody wants it."""
        if any(identity not in self._sent for identity, _ in self.left):
            return True
        extra = any(
            identity not in self._sent and identity.kind not in changes.KEPT for identity in self.live
        )
        return extra or any(
            identity not in self.live or self.live[identity].fields != sent.fields
            for identity, sent in self._sent.items()
        )

    async def send(self, wanted: Sequence[Manifest]) -> None:
        """Apply those that differ. The first error is raised after all were tried."""
        await side_by_side(partial(self._apply, each) for each in changes.due(wanted, self._sent, self.live))

    async def delete(self, gone: Iterable[ObjectId]) -> None:
        """Delete objects with our marks. What they own goes after them."""
        await side_by_side(partial(self._delete, each) for each in gone)

    async def take(self, identity: ObjectId, metadata: Metadata, *, given: bool) -> None:
        """Put our marks on an object as it was seen. KubeError with status 409 if it has changed since."""
        patch = changes.taken(metadata, self.owner.marks, given=given)
        written = await self.kube.merge(path_of(identity), patch, version=metadata["resourceVersion"])
        self.namesakes.pop(identity, None)
        self.live[identity] = changes.head(written["metadata"])

    async def claim(self, wanted: Iterable[Manifest], *, delivered: bool) -> None:
        """Have all that is there of the region be ours, or change nothing. Raises HinderedError, and
        KubeError with status 409 if somebody else was quicker: then all is looked at again.

        delivered: whether the region was delivered by our NovaCronCluster before, as far as that knows.
        """
        found = await self._named(wanted)
        own: Found = {}
        if not self.held:
            found |= by_id(_REGIONS, await self.heads(_REGIONS, {}))
            own = await self.made_by_region()
            found |= own | await self._of_the_same(found.get(GROUND))
        seen = ownership.judged(found, self.owner, delivered=delivered, stored=own)
        if seen.others:
            if (tenant := ownership.tenant(found, self.owner)) is not None:
                raise HinderedError(tenant, reason=TAKEN)
            raise HinderedError(ownership.why(seen.others, found, self.owner), reason=OWNED)
        self.shared |= seen.shared

        async def take(each: ObjectId) -> None:
            await self.take(each, found[each], given=each in seen.given)

        if GROUND in seen.taken[:1]:
            await take(GROUND)
        await side_by_side(partial(take, each) for each in seen.taken if each != GROUND)
        if GROUND in seen.taken[1:]:
            await take(GROUND)

    async def made_by_region(self) -> Found:
        """What the region's own programs have made and keep."""
        claims = await self.heads(_CLAIMS, {"labelSelector": region_data.CLAIMS_SELECTOR})
        found = by_id(_CLAIMS, claims)

        async def look(of: Kind, name: str) -> None:
            if (one := await self.kube.find(of.one(name), head=True)) is not None:
                found[identity_of(of.group, of.kind, of.namespace or "", name)] = one["metadata"]

        await side_by_side(partial(look, *each) for each in region_data.SINGLE)
        return {
            identity: each
            for identity, each in found.items()
            if region_data.is_made_by_region(identity, each)
        }

    async def _named(self, wanted: Iterable[Manifest]) -> Found:
        """What has the names of wanted objects, and isn't known as ours, beside our name's other bearers."""
        found: Found = dict(self.namesakes)
        unknown = [
            each for each in map(changes.identity, wanted) if each not in self.live and each not in found
        ]

        async def look(identity: ObjectId) -> None:
            if (one := await self.kube.find(path_of(identity), head=True)) is not None:
                found[identity] = one["metadata"]

        if GROUND not in found:
            await look(GROUND)
        # In a namespace that isn't there is nothing.
        spaces = [each for each in unknown if each.kind == "Namespace" and each != GROUND]
        await side_by_side(partial(look, each) for each in spaces)
        there = {"", *(each.name for each in (*found, *self.live) if each.kind == "Namespace")}
        rest = [each for each in unknown if each.kind != "Namespace" and each.namespace in there]
        await side_by_side(partial(look, each) for each in rest)
        return found

    async def _of_the_same(self, ground: Metadata | None) -> Found:
        """All that has the marks of a namespace that was handed over to us."""
        before = ownership.marks(ground or {})
        if labels.OWNER not in before or not ownership.names_us(ground or {}, self.owner):
            return {}
        selector = {"labelSelector": ",".join(f"{key}={value}" for key, value in before.items())}
        found: Found = {}
        for each in objects.kinds():
            found |= by_id(each, await self.heads(each, selector))
        return found

    async def release(self) -> None:
        """Take our marks and our name off all objects, and leave what they say as it is."""
        await side_by_side(partial(self._release, each) for each in list(self.live))

    async def follow(self) -> None:
        """Have an eye on the NovaCronRegion from now on, if there is room. Its kind must be known."""
        if self._following is None and not self._limits.watches.locked():
            await self._limits.watches.acquire()
            self._following = asyncio.create_task(self._region.run())

    async def rest(self) -> None:
        """Hold no connection until there is something to do, unless one tells of changes."""
        if self._following is None:
            await self.kube.close()

    async def close(self) -> None:
        if self._following is not None:
            self._following.cancel()
            await asyncio.gather(self._following, return_exceptions=True)
            self._following = None
            self._limits.watches.release()
        await self.kube.close()

    async def heads(self, of: Kind, selector: Mapping[str, str]) -> list[Manifest]:
        """The metadata of all objects of a kind that `selector` finds; none if the cluster lacks the kind."""
        found: list[Manifest] = []
        try:
            async for page in self.kube.pages(of.path, selector, heads=True):
                found += page.get("items") or []
        except KubeError as error:
            if error.status == 404:
                return []
            raise
        return found

    async def _apply(self, wanted: Manifest) -> None:
        identity = changes.identity(wanted)
        path = kinds.of(wanted).one(identity.name)
        self.left = {key: owner for key, owner in self.left.items() if key[0] != identity}
        known = self.live.get(identity)
        try:
            taken = await self.kube.apply_to(path, wanted, None if known is None else known.uid)
        except KubeError as error:
            if known is None or not error.contested:
                if error.outrun:
                    # Another object has the name now. The next look shows whose it is.
                    self._looked_at = float("-inf")
                raise
            taken = await self._settle(identity, path, wanted, known, error)
        if wanted["kind"] == objects.REGION_KIND:
            self._region.learn(taken)
        head, before = changes.head(taken["metadata"]), self.live.get(identity)
        if before is None or before.revision != head.revision:
            self.applied_at = asyncio.get_running_loop().time()
        self.live[identity] = head
        self._sent[identity] = Sent(content=changes.content(wanted), fields=head.fields)

    async def _settle(
        self, identity: ObjectId, path: str, wanted: Manifest, known: Head, error: KubeError
    ) -> Manifest:
        """Somebody else has fields of it. What was ours is taken back; what he applies stays his."""
        found = conflict(error.causes)
        kept = changes.without(wanted, [field for field, _ in found.left])
        if kept is None:
            raise error
        taken = await self.kube.apply_to(path, kept, known.uid, force=True)
        self.left |= {(identity, field): owner for field, owner in found.left}
        self.undone += [
            f"reverted {field} of {identity}, which {owner} had changed" for field, owner in found.undone
        ]
        return taken

    async def _release(self, identity: ObjectId) -> None:
        path = path_of(identity)
        if (found := await self.kube.find(path)) is not None:
            metadata = found["metadata"]
            await self.kube.merge(path, changes.released(metadata), version=metadata["resourceVersion"])
        self._sent.pop(identity, None)
        self.live.pop(identity, None)

    async def _delete(self, identity: ObjectId) -> None:
        head = self.live[identity]
        known = {"uid": head.uid, "resourceVersion": head.revision}
        if await self.kube.delete(path_of(identity), known):
            self._sent.pop(identity, None)
            self.live.pop(identity, None)


def by_id(of: Kind, found: Iterable[Manifest]) -> dict[ObjectId, Metadata]:
    """The metadata of objects of one kind. Those of a list don't say what they are."""
    heads = [each["metadata"] for each in found]
    return {identity_of(of.group, of.kind, each.get("namespace", ""), each["name"]): each for each in heads}


def path_of(identity: ObjectId) -> str:
    """Of an object that `objects` gives for some region, or that a region has made."""
    wanted = identity.group, identity.kind
    known = (*objects.kinds(), *region_data.KINDS)
    found = next(each for each in known if (group_of(each.group), each.kind) == wanted)
    return replace(found, namespace=identity.namespace or None).one(identity.name)

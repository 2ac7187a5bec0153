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
from dwcp_runtime.operator.decisions.conditions import ReconcileBlockedError
from dwcp_runtime.operator.decisions.delivery import changes, objects, ownership, platform_status, region_data
from dwcp_runtime.operator.decisions.delivery.api_discovery import ServedApis, api_group, parse_discovery
from dwcp_runtime.operator.decisions.delivery.changes import AppliedObject, LiveObject, classify_conflicts
from dwcp_runtime.operator.decisions.delivery.cluster_access import ClusterAccess
from dwcp_runtime.operator.decisions.delivery.ownership import (
    REGION_NAMESPACE,
    Metadata,
    Owner,
    Ownership,
    ownership_of,
)
from dwcp_runtime.operator.kube import kind as kinds
from dwcp_runtime.operator.kube.client import MAX_CONCURRENT_REQUESTS, KubeClient, KubeError, run_concurrently
from dwcp_runtime.operator.kube.informer import Informer
from dwcp_runtime.operator.kube.kind import PVCS, REGIONS, Kind

RESYNC_INTERVAL_SECONDS: Final = 30.0
"""How often everything is compared with what was sent: so long may a hand edit last."""

KEEPALIVE_SECONDS: Final = 4.0
"""How long a connection stays open for the next request. With TLS, each takes some 60 KiB."""


REASON_OWNED_BY_OTHERS: Final = "OwnedByOthers"
"""Why nothing is sent where an object of the region's is somebody else's. The message says which."""

REASON_CLUSTER_TAKEN: Final = "ClusterTaken"
"""The same where the cluster is another region's. The message is that one, in words."""

_REGIONS, _PVCS = (replace(each, namespace=None) for each in (REGIONS, PVCS))

MetadataById = dict[ObjectId, Metadata]


class ConcurrencyLimits:
    """Of one process, so that hundreds of regions don't need hundreds of times the memory. Whoever enters has
    had an answer from his cluster just now, so one that is cut off holds up nobody else."""

    def __init__(self) -> None:
        self.reads = asyncio.Semaphore(64)
        """For reading what is there."""
        self.applies = asyncio.Semaphore(8)
        """For making a region's objects and sending them."""
        self.watches = asyncio.Semaphore(50)
        """For having a connection of its own all the time."""


@dataclass(frozen=True, kw_only=True)
class RemoteServer:
    """By what a Secret says of it. Another Secret is another server. Otherwise as `ApiServer`."""

    access: ClusterAccess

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
        context = ssl.create_default_context(cadata=self.access.ca_certificate)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if self.access.certificate and self.access.key:
            # OpenSSL takes a private key from a file only.
            with TemporaryDirectory() as directory:
                pair = Path(directory) / "pair.pem"
                pair.touch(mode=0o600)
                pair.write_text(f"{self.access.certificate}\n{self.access.key}")
                context.load_cert_chain(pair)
        return context


class RemoteCluster:
    """The cluster of one region. Close it."""

    def __init__(
        self, access: ClusterAccess, limits: ConcurrencyLimits, *, owner: Owner, on_change: Callable[[], None]
    ) -> None:
        self.access = access
        self._limits = limits
        self.kube = KubeClient(
            RemoteServer(access=access), field_manager=names.DELIVERY, keepalive_seconds=KEEPALIVE_SECONDS
        )
        self.apis = ServedApis()
        """As of the last look."""
        self.owner = owner
        self.live: dict[ObjectId, LiveObject] = {}
        """Objects with our marks: as of the last look, and what was sent since."""
        self.same_name_objects: dict[ObjectId, Metadata] = {}
        """Those with the name of our NovaCronCluster and other marks."""
        self.shared: frozenset[ObjectId] = frozenset()
        """Namespaces of others that the region uses as they are."""
        self.ceded_fields: dict[tuple[ObjectId, str], str] = {}
        """Fields that others own, and who."""
        self.reverted_edits: list[str] = []
        """Hand edits that were taken back and not yet told of, in words."""
        self.applied_at = float("-inf")
        """When something that was sent last made a difference, by the clock of the event loop."""
        self._refreshed_at = float("-inf")
        self._applied: dict[ObjectId, AppliedObject] = {}
        self._region_informer = Informer(
            self.kube,
            REGIONS,
            on_change=on_change,
            selector={"fieldSelector": f"metadata.name={owner.region}"},
            transform=platform_status.trim_region,
        )
        self._watch_task: asyncio.Task[None] | None = None

    @property
    def region(self) -> Manifest | None:
        """The NovaCronRegion as it is now; None if it isn't known yet."""
        return next(iter(self._region_informer.objects.values()), None)

    @property
    def is_owned(self) -> bool:
        """Whether the cluster is ours."""
        return REGION_NAMESPACE in self.live

    async def read_region(self) -> None:
        """Know the NovaCronRegion as it is now. Raises KubeError."""
        if self._watch_task is not None and self.region is not None:
            return
        try:
            await self._region_informer.read()
        except KubeError as error:
            # Its kind may not be there yet.
            if error.status != 404:
                raise

    @property
    def is_watching(self) -> bool:
        """Whether changes of the NovaCronRegion are told at once, or only seen when it is read."""
        return self._watch_task is not None

    async def refresh(self, *, force: bool = False) -> None:
        """See what there is with our marks, if the last look is long ago, or in any case `again`. Raises
        KubeError."""
        now = asyncio.get_running_loop().time()
        if not force and now - self._refreshed_at < RESYNC_INTERVAL_SECONDS / 2:
            return
        self.apis = parse_discovery(await self.kube.discover(), objects.managed_kinds())
        served_kinds = [
            each
            for each in objects.managed_kinds()
            if api_group(each.api_version) in (*self.apis.groups, "") and each not in self.apis.missing_kinds
        ]
        selector = {"labelSelector": f"{labels.DELIVERED_BY}={self.owner.platform}"}
        live: dict[ObjectId, LiveObject] = {}
        others: dict[ObjectId, Metadata] = {}
        async with self._limits.reads:
            reads = [partial(self.list_metadata, each, selector) for each in served_kinds]
            # Only the first one is waited for.
            results = await run_concurrently(reads, 1 if self.live else MAX_CONCURRENT_REQUESTS)
        for each, items in zip(served_kinds, results, strict=True):
            owned = [
                manifest
                for manifest in items
                if ownership_of(manifest["metadata"], self.owner) is Ownership.OURS
            ]
            live |= changes.live_objects(owned, each.api_version, each.kind, self.live)
            others |= (
                metadata_by_id(each, (manifest for manifest in items if manifest not in owned))
                if len(owned) < len(items)
                else {}
            )
        self.live, self.same_name_objects, self._refreshed_at = live, others, now
        # Whoever keeps a field may have let go of it.
        for identity in {identity for identity, _ in self.ceded_fields}:
            self._applied.pop(identity, None)

    @property
    def has_drifted(self) -> bool:
        """Whether something isn't as it was sent: changed, gone, or there though nobody wants it."""
        if any(identity not in self._applied for identity, _ in self.ceded_fields):
            return True
        extra = any(
            identity not in self._applied and identity.kind not in changes.NEVER_PRUNED_KINDS
            for identity in self.live
        )
        return extra or any(
            identity not in self.live or self.live[identity].fields_digest != applied.fields_digest
            for identity, applied in self._applied.items()
        )

    async def apply(self, desired: Sequence[Manifest]) -> None:
        """Apply those that differ. The first error is raised after all were tried."""
        await run_concurrently(
            partial(self._apply_one, each)
            for each in changes.objects_to_apply(desired, self._applied, self.live)
        )

    async def delete(self, identities: Iterable[ObjectId]) -> None:
        """Delete objects with our marks. What they own goes after them."""
        await run_concurrently(partial(self._delete_one, each) for each in identities)

    async def adopt(self, identity: ObjectId, metadata: Metadata, *, handed_over: bool) -> None:
        """Put our marks on an object as it was seen. KubeError with status 409 if it has changed since."""
        patch = changes.adoption_patch(metadata, self.owner.ownership_labels, handed_over=handed_over)
        written = await self.kube.merge(object_path(identity), patch, version=metadata["resourceVersion"])
        self.same_name_objects.pop(identity, None)
        self.live[identity] = changes.live_object(written["metadata"])

    async def claim(self, desired: Iterable[Manifest], *, delivered: bool) -> None:
        """Have all that is there of the region be ours, or change nothing. Raises HinderedError, and
        KubeError with status 409 if somebody else was quicker: then all is looked at again.

        delivered: whether the region was delivered by our NovaCronCluster before, as far as that knows.
        """
        existing = await self._find_existing(desired)
        data: MetadataById = {}
        if not self.is_owned:
            existing |= metadata_by_id(_REGIONS, await self.list_metadata(_REGIONS, {}))
            data = await self.list_region_data()
            existing |= data | await self._find_handed_over(existing.get(REGION_NAMESPACE))
        report = ownership.check_ownership(existing, self.owner, delivered=delivered, region_data=data)
        if report.foreign:
            if (occupant := ownership.describe_occupant(existing, self.owner)) is not None:
                raise ReconcileBlockedError(occupant, reason=REASON_CLUSTER_TAKEN)
            raise ReconcileBlockedError(
                ownership.conflict_message(report.foreign, existing, self.owner),
                reason=REASON_OWNED_BY_OTHERS,
            )
        self.shared |= report.shared

        async def adopt_one(each: ObjectId) -> None:
            await self.adopt(each, existing[each], handed_over=each in report.handed_over)

        if REGION_NAMESPACE in report.to_adopt[:1]:
            await adopt_one(REGION_NAMESPACE)
        await run_concurrently(
            partial(adopt_one, each) for each in report.to_adopt if each != REGION_NAMESPACE
        )
        if REGION_NAMESPACE in report.to_adopt[1:]:
            await adopt_one(REGION_NAMESPACE)

    async def list_region_data(self) -> MetadataById:
        """What the region's own programs have made and keep."""
        pvcs = await self.list_metadata(_PVCS, {"labelSelector": region_data.PVC_SELECTOR})
        existing = metadata_by_id(_PVCS, pvcs)

        async def fetch(kind: Kind, name: str) -> None:
            if (manifest := await self.kube.find(kind.object_path(name), metadata_only=True)) is not None:
                existing[identity_of(kind.api_version, kind.kind, kind.namespace or "", name)] = manifest[
                    "metadata"
                ]

        await run_concurrently(partial(fetch, *each) for each in region_data.NAMED_OBJECTS)
        return {
            identity: each
            for identity, each in existing.items()
            if region_data.is_region_data(identity, each)
        }

    async def _find_existing(self, desired: Iterable[Manifest]) -> MetadataById:
        """What has the names of wanted objects, and isn't known as ours, beside our name's other bearers."""
        existing: MetadataById = dict(self.same_name_objects)
        unknown = [
            each for each in map(changes.object_id, desired) if each not in self.live and each not in existing
        ]

        async def fetch(identity: ObjectId) -> None:
            if (manifest := await self.kube.find(object_path(identity), metadata_only=True)) is not None:
                existing[identity] = manifest["metadata"]

        if REGION_NAMESPACE not in existing:
            await fetch(REGION_NAMESPACE)
        # In a namespace that isn't there is nothing.
        namespaces = [each for each in unknown if each.kind == "Namespace" and each != REGION_NAMESPACE]
        await run_concurrently(partial(fetch, each) for each in namespaces)
        existing_namespaces = {
            "",
            *(each.name for each in (*existing, *self.live) if each.kind == "Namespace"),
        }
        rest = [
            each for each in unknown if each.kind != "Namespace" and each.namespace in existing_namespaces
        ]
        await run_concurrently(partial(fetch, each) for each in rest)
        return existing

    async def _find_handed_over(self, namespace: Metadata | None) -> MetadataById:
        """All that has the marks of a namespace that was handed over to us."""
        owner_labels = ownership.ownership_labels_of(namespace or {})
        if labels.OWNER not in owner_labels or not ownership.is_handed_over(namespace or {}, self.owner):
            return {}
        selector = {"labelSelector": ",".join(f"{key}={value}" for key, value in owner_labels.items())}
        existing: MetadataById = {}
        for each in objects.managed_kinds():
            existing |= metadata_by_id(each, await self.list_metadata(each, selector))
        return existing

    async def release(self) -> None:
        """Take our marks and our name off all objects, and leave what they say as it is."""
        await run_concurrently(partial(self._release_one, each) for each in list(self.live))

    async def watch_region(self) -> None:
        """Have an eye on the NovaCronRegion from now on, if there is room. Its kind must be known."""
        if self._watch_task is None and not self._limits.watches.locked():
            await self._limits.watches.acquire()
            self._watch_task = asyncio.create_task(self._region_informer.run())

    async def close_if_idle(self) -> None:
        """Hold no connection until there is something to do, unless one tells of changes."""
        if self._watch_task is None:
            await self.kube.close()

    async def close(self) -> None:
        if self._watch_task is not None:
            self._watch_task.cancel()
            await asyncio.gather(self._watch_task, return_exceptions=True)
            self._watch_task = None
            self._limits.watches.release()
        await self.kube.close()

    async def list_metadata(self, kind: Kind, selector: Mapping[str, str]) -> list[Manifest]:
        """The metadata of all objects of a kind that `selector` finds; none if the cluster lacks the kind."""
        items: list[Manifest] = []
        try:
            async for page in self.kube.pages(kind.path, selector, metadata_only=True):
                items += page.get("items") or []
        except KubeError as error:
            if error.status == 404:
                return []
            raise
        return items

    async def _apply_one(self, desired: Manifest) -> None:
        identity = changes.object_id(desired)
        path = kinds.kind_of(desired).object_path(identity.name)
        self.ceded_fields = {key: owner for key, owner in self.ceded_fields.items() if key[0] != identity}
        live_object = self.live.get(identity)
        try:
            applied = await self.kube.apply_to(
                path, desired, None if live_object is None else live_object.uid
            )
        except KubeError as error:
            if live_object is None or not error.has_field_conflicts:
                if error.is_conflict:
                    # Another object has the name now. The next look shows whose it is.
                    self._refreshed_at = float("-inf")
                raise
            applied = await self._resolve_conflict(identity, path, desired, live_object, error)
        if desired["kind"] == objects.REGION_KIND:
            self._region_informer.record_write(applied)
        current, previous = changes.live_object(applied["metadata"]), self.live.get(identity)
        if previous is None or previous.resource_version != current.resource_version:
            self.applied_at = asyncio.get_running_loop().time()
        self.live[identity] = current
        self._applied[identity] = AppliedObject(
            content_digest=changes.content_digest(desired), fields_digest=current.fields_digest
        )

    async def _resolve_conflict(
        self, identity: ObjectId, path: str, desired: Manifest, live_object: LiveObject, error: KubeError
    ) -> Manifest:
        """Somebody else has fields of it. What was ours is taken back; what he applies stays his."""
        conflicts = classify_conflicts(error.causes)
        reduced = changes.without_fields(desired, [field for field, _ in conflicts.ceded])
        if reduced is None:
            raise error
        applied = await self.kube.apply_to(path, reduced, live_object.uid, force=True)
        self.ceded_fields |= {(identity, field): owner for field, owner in conflicts.ceded}
        self.reverted_edits += [
            f"reverted {field} of {identity}, which {owner} had changed"
            for field, owner in conflicts.reverted
        ]
        return applied

    async def _release_one(self, identity: ObjectId) -> None:
        path = object_path(identity)
        if (manifest := await self.kube.find(path)) is not None:
            metadata = manifest["metadata"]
            await self.kube.merge(path, changes.release_patch(metadata), version=metadata["resourceVersion"])
        self._applied.pop(identity, None)
        self.live.pop(identity, None)

    async def _delete_one(self, identity: ObjectId) -> None:
        live_object = self.live[identity]
        preconditions = {"uid": live_object.uid, "resourceVersion": live_object.resource_version}
        if await self.kube.delete(object_path(identity), preconditions):
            self._applied.pop(identity, None)
            self.live.pop(identity, None)


def metadata_by_id(kind: Kind, manifests: Iterable[Manifest]) -> dict[ObjectId, Metadata]:
    """The metadata of objects of one kind. Those of a list don't say what they are."""
    metadata = [each["metadata"] for each in manifests]
    return {
        identity_of(kind.api_version, kind.kind, each.get("namespace", ""), each["name"]): each
        for each in metadata
    }


def object_path(identity: ObjectId) -> str:
    """Of an object that `objects` gives for some region, or that a region has made."""
    group_and_kind = identity.group, identity.kind
    candidates = (*objects.managed_kinds(), *region_data.KINDS)
    kind = next(each for each in candidates if (api_group(each.api_version), each.kind) == group_and_kind)
    return replace(kind, namespace=identity.namespace or None).object_path(identity.name)

"""The whole change to one cluster, for rules that must look at more than one object."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Any, cast

from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.review.model import Effect, ObjectReview
from charts_py.review.region_objects import RegionObjects


class ClusterChange:
    """The changed objects of a cluster with their effects. Unchanged objects are read on demand."""

    def __init__(self, region_objects: RegionObjects, removed_regions: Sequence[Manifest] = ()) -> None:
        self.removed_regions = removed_regions
        """The NovaCronRegions that leave Git in this cluster, such as that of a region's previous name."""
        self.region_objects = region_objects
        self._changed: dict[str, list[ObjectReview]] = {}
        self._effects: dict[ObjectId, Effect] = {}
        self._indexes: dict[object, Any] = {}
        self._by_identity: dict[str, dict[ObjectId, Manifest]] = {}

    @property
    def is_complete(self) -> bool:
        return self.region_objects.is_complete

    def add(self, review: ObjectReview, effect: Effect) -> None:
        self._changed.setdefault(qualified_kind(review.object), []).append(review)
        self._effects[review.object] = effect

    def effect(self, identity: ObjectId) -> Effect | None:
        """Return the predicted effect on an object, or None if it does not change."""
        return self._effects.get(identity)

    def changed(self, *kinds: str) -> Iterator[ObjectReview]:
        """Yield the added, updated and removed objects of these kinds, such as `Deployment.apps`."""
        for kind in kinds:
            yield from self._changed.get(kind, ())

    def all_changed(self) -> Iterator[ObjectReview]:
        return self.changed(*self._changed)

    def remaining(self, *kinds: str) -> Iterator[Manifest]:
        """Yield the objects of these kinds that exist after the sync, including those left behind."""
        for kind in kinds:
            for manifest in self.region_objects.of_kind(kind.partition(".")[0]):
                identity = ObjectId.of(manifest)
                if qualified_kind(identity) == kind and identity not in self._effects:
                    yield manifest
        for review in self.changed(*kinds):
            if review.new is not None:
                yield review.new
            elif review.old is not None and self._effects[review.object] is Effect.LEFT:
                yield review.old

    def previous(self, *kinds: str) -> Iterator[Manifest]:
        """Yield the objects of these kinds that existed before the change."""
        for manifest in self.remaining(*kinds):
            if ObjectId.of(manifest) not in self._effects:
                yield manifest
        for review in self.changed(*kinds):
            if review.old is not None:
                yield review.old

    def get(self, identity: ObjectId) -> Manifest | None:
        """Return an object as it is after the sync, or None if the manifests do not have it."""
        kind = qualified_kind(identity)
        if kind not in self._by_identity:
            self._by_identity[kind] = {ObjectId.of(manifest): manifest for manifest in self.remaining(kind)}
        return self._by_identity[kind].get(identity)

    def all_remaining(self) -> Iterator[Manifest]:
        """Yield every object that exists after the sync. This reads the whole region."""
        kinds = (qualified_kind(ObjectId.of(manifest)) for manifest in self.region_objects.all())
        return self.remaining(*dict.fromkeys((*self._changed, *kinds)))

    def deleted(self, *kinds: str) -> Iterator[Manifest]:
        for review in self.changed(*kinds):
            if (
                review.new is None
                and review.old is not None
                and self.effect(review.object) is not Effect.LEFT
            ):
                yield review.old

    def index[Index](self, build: Callable[[ClusterChange], Index]) -> Index:
        """Return `build(self)`, computed once, so that a rule does not scan the cluster for each object."""
        if build not in self._indexes:
            self._indexes[build] = build(self)
        return cast("Index", self._indexes[build])

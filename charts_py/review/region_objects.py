"""Look up the objects that a region has after a change, without scanning them for each changed object."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache
from itertools import chain
from typing import Any, NamedTuple

from charts_py.contract.accessors import value_at
from charts_py.contract.argocd.application import ArgoApplication
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest
from charts_py.review.breakage.context import ValidationContext


class SyncedApplication(NamedTuple):
    """An Application after the change."""

    definition: ArgoApplication
    read_objects: Callable[[], Iterable[Manifest]]


class RegionObjects:
    """The objects of one region, which all of its reviews share. Each kind is read once, on demand."""

    def __init__(
        self,
        read: Callable[[str], Sequence[Manifest]] = lambda kind: (),
        kinds: Callable[[], Iterable[str]] = tuple,
        application: Callable[[str], SyncedApplication | None] = lambda name: None,
        *,
        validation_context: Callable[[], ValidationContext | None] = lambda: None,
        is_complete: bool = True,
    ) -> None:
        self.application = application
        """Finds an Application by its name, or by `ObjectReview.application`."""
        self.kinds = kinds
        self.validation_context = validation_context
        """Returns None if too little of the cluster is known to validate it."""
        self.is_complete = is_complete
        """False if a source that the change can affect was not rendered."""
        self.of_kind = cache(read)
        self._by_target: dict[tuple[str, str], dict[str, list[Manifest]]] = {}

    @classmethod
    def of(cls, manifests: Iterable[Manifest], **options: Any) -> RegionObjects:
        """Return a region whose objects are already in memory."""
        by_kind = group_by(manifests, lambda manifest: manifest["kind"])
        return cls(lambda kind: by_kind.get(kind, ()), by_kind.keys, **options)

    def all(self) -> Iterator[Manifest]:
        """This reads the whole region."""
        return chain.from_iterable(map(self.of_kind, self.kinds()))

    def referring(self, kind: str, field: str, namespace: Any, name: Any) -> Sequence[Manifest]:
        """Return the objects of a kind in a namespace whose reference at `field` has this name."""

        def target(manifest: Manifest) -> str:
            # The keys are text, because an invalid manifest can have a list in place of a name.
            referred_name = value_at(manifest, *field.split("."), "name")
            return repr((value_at(manifest, "metadata", "namespace") or "", referred_name))

        if (kind, field) not in self._by_target:
            self._by_target[kind, field] = group_by(self.of_kind(kind), target)
        return self._by_target[kind, field].get(repr((namespace or "", name)), ())

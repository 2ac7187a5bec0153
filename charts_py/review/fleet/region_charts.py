"""Present the changed charts of one region to the risk rules as one partly known cluster."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from charts_py.contract.accessors import text
from charts_py.contract.argocd.application import ArgoApplication
from charts_py.contract.manifest import Manifest
from charts_py.review.breakage.context import ValidationContext
from charts_py.review.region_objects import RegionObjects, SyncedApplication


class RegionCharts:
    """Add every chart before a rule reads `objects`."""

    def __init__(self, kubernetes: str, added: Collection[Manifest]) -> None:
        """`added` are the region's new generated objects, which can replace an object of a chart."""
        self._kubernetes = kubernetes
        self._applications: dict[str, SyncedApplication] = {}
        self._by_kind: dict[str, list[Manifest]] = {}
        self._namespaces = {""}
        self._index(added)
        self.objects = RegionObjects(
            self._of_kind,
            self._by_kind.keys,
            self._applications.get,
            validation_context=self._validation_context,
            is_complete=False,
        )

    def add(self, application: ArgoApplication, manifests: Collection[Manifest]) -> None:
        self._applications[application.name] = SyncedApplication(application, lambda: manifests)
        self._index(manifests)

    def _index(self, manifests: Collection[Manifest]) -> None:
        for manifest in manifests:
            self._by_kind.setdefault(manifest["kind"], []).append(manifest)
            self._namespaces.add(text(manifest, "metadata", "namespace"))

    def _of_kind(self, kind: str) -> Sequence[Manifest]:
        return self._by_kind.get(kind, ())

    def _validation_context(self) -> ValidationContext:
        # The region's own manifests and its unchanged charts can provide what a chart newly refers to.
        return ValidationContext(schema_version=self._kubernetes, unread_namespaces=self._namespaces)

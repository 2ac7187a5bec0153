"""Derive from an object's old and new file which cluster and which Application sync it. No I/O."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from charts_py.contract import names
from charts_py.contract.argocd import objects as argo
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.repository import (
    GENERATED,
    USER_COMPONENT,
    chart_directory,
    containing_layer_directory,
    moved_copy_path,
    path_in_region,
)
from charts_py.generated_files.destinations import (
    Destinations,
    TargetCluster,
    is_applied_manually,
    is_optional_file,
)
from charts_py.review.model import ObjectReview


class ObjectKey(NamedTuple):
    """An object in its cluster."""

    target: TargetCluster | str
    """In place of a cluster, the hub has `ARGOCD`."""
    identity: ObjectId


class ObjectInFile(NamedTuple):
    path: str
    manifest: Manifest


class ChangedObject(NamedTuple):
    """An object in a changed file. `old` or `new` is None if the object is added or removed."""

    key: ObjectKey
    old: ObjectInFile | None
    new: ObjectInFile | None

    @property
    def latest(self) -> ObjectInFile:
        entry = self.new or self.old
        assert entry is not None
        return entry

    @property
    def argocd_cluster(self) -> str:
        """The name of the object's cluster in Argo CD, or "" for one of Argo CD's own objects."""
        target = self.key.target
        if isinstance(target, TargetCluster) and containing_layer_directory(self.latest.path):
            return target.cluster
        return ""


class _Handover(NamedTuple):
    """How an object that stays in its cluster changes its owner. `ObjectReview` describes the fields."""

    previous_region: str = ""
    new_application: str = ""
    layers: tuple[str, str] | None = None


@dataclass(frozen=True, kw_only=True)
class Locator:
    """Locates the objects of one change."""

    destinations: Destinations
    old_layers: Collection[str | None]
    """The layer directories that had objects before the change."""
    moved_copies: Collection[str]
    """The new files that keep an Application from pruning a moved object."""

    def locate(self, changed: ChangedObject) -> partial[ObjectReview]:
        """Return a constructor of the object's review that lacks only the object's content."""
        path = changed.latest.path
        synced_directory = self.destinations.after.deployed.directory_of(path)
        is_removed = changed.new is None
        handover = self._handover(changed)

        return partial(
            ObjectReview,
            cluster=region_of(path),
            object=changed.key.identity,
            application=synced_directory or containing_layer_directory(path) or "",
            no_longer_synced=is_removed and self._loses_application(changed),
            applied_manually=is_applied_manually(path),
            is_optional=is_optional_file(path),
            unprunable=is_removed and synced_directory is not None and not self._is_prunable(changed),
            built_in=_is_built_in(path),
            argocd_cluster=changed.argocd_cluster,
            other_cluster=self._other_cluster(changed),
            previous_region=handover.previous_region,
            layers=handover.layers,
            new_application=handover.new_application,
        )

    def _loses_application(self, removed: ChangedObject) -> bool:
        layer = containing_layer_directory(removed.latest.path)
        if layer is not None and self.destinations.new(layer) != removed.key.target:
            return True
        return self.destinations.is_abandoned(removed.latest.path)

    def _is_prunable(self, removed: ChangedObject) -> bool:
        if argo.is_untracked(removed.latest.manifest):
            return False
        return self.destinations.after.can_prune(removed.latest.path, removed.key.identity)

    def _other_cluster(self, changed: ChangedObject) -> str:
        """Return the cluster that the layer of a removed object moves to, or that of an added one left."""
        if changed.old is not None and changed.new is not None:
            return ""
        layer = containing_layer_directory(changed.latest.path)
        if layer is None or layer not in self.old_layers or not self.destinations.moves(layer):
            return ""

        other = self.destinations.new(layer) if changed.new is None else self.destinations.old(layer)
        assert other is not None
        return other.cluster

    def _handover(self, changed: ChangedObject) -> _Handover:
        key, old, new = changed
        if old is None or new is None or old.path == new.path:
            return _Handover()

        old_layer = containing_layer_directory(old.path)
        new_layer = containing_layer_directory(new.path)
        if old_layer is None or new_layer is None:
            return _Handover()

        # If the old layer is now synced to another cluster, its region continues there without this object.
        if old_layer != new_layer and self.destinations.new(old_layer) not in (None, key.target):
            return _Handover(previous_region=region_of(old_layer))

        if moved_copy_path(old.path, new.path) not in self.moved_copies:
            return _Handover(layers=self.destinations.application_move(old.path, new.path))

        new_directory = self.destinations.after.deployed.directory_of(new.path) or new_layer
        if region_of(old_layer) != region_of(new_layer):
            return _Handover(new_application=new_directory.removeprefix(f"{GENERATED}/"))
        return _Handover(new_application=path_in_region(new_directory))


def _is_built_in(path: str) -> bool:
    layer = containing_layer_directory(path)
    if layer is None:
        return True
    return (
        path_in_region(layer) in names.PARTS and not is_user_manifest(path) and chart_directory(path) is None
    )


def is_user_manifest(path: str) -> bool:
    """Return whether a generated file contains an object from `fleet/manifests/`."""
    if containing_layer_directory(path) is None:
        return False
    layer, *directories = path.split("/")[3:-1]
    if layer == names.APP_PART:
        directories = directories[1:]  # The first directory is the app's.
    return directories == [USER_COMPONENT]


def region_of(path: str) -> str:
    """Return the `<environment>/<region>` of a path in `generated/`, or else its top directory."""
    top, *segments = path.split("/")
    return "/".join(segments[:2]) if top == GENERATED else top

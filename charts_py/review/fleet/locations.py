"""Derive from an object's old and new file which cluster and which Application sync it. No I/O."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.repository import (
    GENERATED,
    USER_COMPONENT,
    chart_directory,
    containing_layer_directory,
    moved_copy_path,
    path_in_region,
)
from charts_py.generated_files.destinations import Destinations, Revision, TargetCluster
from charts_py.review.model import ORPHANED
from charts_py.review.pairing import ClusterObject, Pair
from charts_py.review.sync import Fate

_UNPRUNABLE: Final = "its AppProject no longer allows it, so Argo CD cannot prune it; delete it manually"


@dataclass(frozen=True, kw_only=True)
class FleetObject(ClusterObject):
    """An object in a generated file. Its `cluster` is its region, or `argocd`."""

    target: TargetCluster | str
    """In place of a cluster, the hub has `ARGOCD`."""
    layer: str | None
    """The directory of its layer. None for one of Argo CD's own objects."""
    directory: str
    """The directory of its Application, or else of its layer."""

    @classmethod
    def of(
        cls, manifest: Manifest, path: str, target: TargetCluster | str, revision: Revision
    ) -> FleetObject:
        layer = containing_layer_directory(path)
        synced = revision.deployed.directory_of(path)
        directory = synced or layer or ""
        return cls(
            cluster=region_of(path),
            manifest=manifest,
            path=path,
            application=revision.deployed.applications[synced].definition if synced else None,
            owner=directory and path_in_region(directory),
            built_in=_is_built_in(path),
            target=target,
            layer=layer,
            directory=directory,
        )

    @property
    def key(self) -> tuple[TargetCluster | str, ObjectId]:
        return self.target, self.identity

    @property
    def owner_key(self) -> str:
        return self.directory

    @property
    def argocd_cluster(self) -> str:
        """The name of its cluster in Argo CD, or "" for one of Argo CD's own objects."""
        return self.target.cluster if isinstance(self.target, TargetCluster) and self.layer else ""


@dataclass(frozen=True, kw_only=True)
class Moves:
    """What one change does to the layers and Applications that its objects leave."""

    destinations: Destinations
    old_layers: Collection[str | None]
    """The layer directories that had objects before the change."""
    moved_copies: Collection[str]
    """The new files that keep an Application from pruning a moved object."""

    def fate_of(self, old: FleetObject, new: FleetObject | None) -> Fate:
        destinations, after = self.destinations, self.destinations.after
        if new is not None:
            if self.previous_region(Pair(old, new)):
                return Fate(removal=ORPHANED)
            if moved_copy_path(old.path, new.path) in self.moved_copies:
                return Fate(keeps_copy=True)
            # A renamed region keeps its layers, and an Application also syncs its subdirectories.
            if old.owner == new.owner or new.path.startswith(f"{old.directory}/"):
                return Fate(obstacle="its Application still syncs it")
            return Fate()  # The old Application can sync this commit before a rollout updates or deletes it.

        if (old.layer and destinations.new(old.layer) != old.target) or destinations.is_abandoned(old.path):
            return Fate(removal=ORPHANED)
        application = after.deployed.application_of(old.path)
        return Fate(
            application=application.definition if application else None,
            is_emptied=after.deployed.directory_of(old.path) in after.emptied_applications,
            is_pruned_manually=True,
            obstacle="" if after.can_prune(old.path, old.identity) else _UNPRUNABLE,
        )

    def other_cluster(self, pair: Pair[FleetObject]) -> str:
        """Return the cluster that the layer of a removed object moves to, or that of an added one left."""
        layer = pair.latest.layer
        if (pair.old and pair.new) or layer is None or layer not in self.old_layers:
            return ""
        other = self.destinations.new(layer) if pair.new is None else self.destinations.old(layer)
        return other.cluster if other is not None and self.destinations.moves(layer) else ""

    def previous_region(self, pair: Pair[FleetObject]) -> str:
        """Return the region that had the object, if it continues in another cluster without the object."""
        old, new = pair.old, pair.new
        if old is None or new is None or old.layer is None or new.layer in (None, old.layer):
            return ""
        return "" if self.destinations.new(old.layer) in (None, old.target) else old.cluster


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

"""Map each layer directory in `generated/` to the cluster that it is deployed to.

This is the only module that decides which cluster an object goes to. A region is identified by that cluster;
its name only determines the directory of its manifests and the names of its Applications. The Applications on
the Argo CD hub define the mapping. For regions without a hub, the fleet file defines it.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from functools import cache, cached_property
from typing import Any, Final, NamedTuple

from charts_py.contract import names
from charts_py.contract.accessors import mappings, text
from charts_py.contract.manifest import ObjectId
from charts_py.contract.repository import ARGOCD, INSTALL, layer_directory
from charts_py.generated_files.argocd_files import instance_of, is_argocd_file, is_in_rollout
from charts_py.resources.argocd.deployed import HUB, Deployed


class TargetCluster(NamedTuple):
    """The identity of a cluster, as far as the fleet distinguishes clusters."""

    environment: str
    """The only environment with regions in this cluster, or "" if a hub knows the cluster by name."""
    cluster: str


@dataclass(frozen=True, kw_only=True)
class Revision:
    """The destinations of the generated manifests in one version: before or after a change."""

    deployed: Deployed = field(default_factory=Deployed)
    """The generated Applications and AppProjects. Without Argo CD, there are none."""
    fleet_clusters: Mapping[str, str] = field(default_factory=dict)
    """The cluster of each region without a hub, by `<environment>/<region>`."""
    empty_layers: Collection[str] = frozenset()
    """The layer directories that contain no manifest."""
    emptied_applications: Collection[str] = frozenset()
    """The directories of Applications that lose a file, and then contain only hooks or nothing."""
    missing_roots: Collection[str] = frozenset()
    """The directories of `argocd/` that a root Application used to sync, and that no longer exist."""

    @cached_property
    def hub_clusters(self) -> Mapping[str, str]:
        """The cluster of each layer directory that a hub syncs."""
        return {
            "/".join(directory.split("/")[:4]): application.destination.value
            for directory, application in self.deployed.applications.items()
            if application.instance == HUB
        }

    def cluster(self, directory: str) -> str | None:
        """Return the cluster that a layer directory is synced to, or None if it is not synced."""
        if directory in self.empty_layers and not self._is_emptied(directory):
            return None
        _, environment, region, layer = directory.split("/")
        if directory in self.hub_clusters:
            return self.hub_clusters[directory]
        # If the hub does not list the layer yet, the next full run of synth will add it.
        if layer == names.FEDERATION:
            for other, cluster in self.hub_clusters.items():
                if other.split("/")[1::2] == [environment, layer]:
                    return cluster
            return layer
        others = (
            self.hub_clusters.get(layer_directory(environment, region, other)) for other in names.ALL_PARTS
        )
        return next(filter(None, others), None) or self.fleet_clusters.get(f"{environment}/{region}", region)

    def _is_emptied(self, directory: str) -> bool:
        """Return whether an Application remains to prune the objects of an empty layer directory."""
        return any(
            application.is_emptied and f"{synced}/".startswith(f"{directory}/")
            for synced, application in self.deployed.applications.items()
        )

    def can_prune(self, path: str, identity: ObjectId) -> bool:
        """Return whether the AppProject lets Argo CD see the object of a file."""
        application = self.deployed.application_of(path)
        return application is None or self.deployed.can_prune(application, identity)


@dataclass(frozen=True, kw_only=True)
class Destinations:
    """The cluster of each layer directory before and after a change."""

    before: Revision = field(default_factory=Revision)
    after: Revision = field(default_factory=Revision)

    def old(self, directory: str) -> TargetCluster | None:
        return self._targets(directory)[0]

    def new(self, directory: str) -> TargetCluster | None:
        return self._targets(directory)[1]

    def moves(self, directory: str) -> bool:
        """Return whether a directory is synced before and after the change, but to different clusters."""
        old, new = self.old(directory), self.new(directory)
        return old is not None and new is not None and old != new

    def is_abandoned(self, path: str) -> bool:
        """Return whether the Application that synced a file is deleted, or loses its directory."""
        if root_directory(path) is not None:
            return root_directory(path) in self.after.missing_roots
        before, after = (side.deployed.directory_of(path) for side in (self.before, self.after))
        # If `argocd/` is gone altogether, another tool may have taken over.
        return before is not None and before != after and bool(self.after.deployed.applications)

    @cached_property
    def shared_clusters(self) -> Mapping[TargetCluster, tuple[str, ...]]:
        """Each cluster that has several regions in either version, with its regions after the change."""
        after = self.after.deployed.hub_regions
        shared = {}
        for revision in (self.before, self.after):
            for cluster, regions in revision.deployed.hub_regions.items():
                if len(regions) > 1:
                    shared[TargetCluster("", cluster)] = tuple(sorted(after.get(cluster, ())))
        return shared

    @cached_property
    def _targets(self) -> Callable[[str], tuple[TargetCluster | None, TargetCluster | None]]:
        return cache(lambda path: (self._target(self.before, path), self._target(self.after, path)))

    def _target(self, revision: Revision, directory: str) -> TargetCluster | None:
        cluster = revision.cluster(directory)
        if cluster is None:
            return None
        environment = directory.split("/")[1]
        return TargetCluster("" if environment in self._hub_environments else environment, cluster)

    @cached_property
    def _hub_environments(self) -> frozenset[str]:
        """The environments that a hub syncs in every revision that has them.

        A cluster name means the same cluster in two environments only if one hub knows both.
        """
        without_hub = {
            region.partition("/")[0] for region in (*self.before.fleet_clusters, *self.after.fleet_clusters)
        }
        with_hub = {
            directory.split("/")[1] for directory in (*self.before.hub_clusters, *self.after.hub_clusters)
        }
        return frozenset(with_hub - without_hub)


_APPLICATION_SETS_DIR: Final = "applicationsets"
_ROOT_APPLICATION_PREFIX: Final = f"{names.PRODUCT}-"
_ROOT_APPLICATION_DEPTHS: Final = (2, 4)
"""The number of segments in the path of a root Application, for the hub and for a region."""


def is_destination_file(path: str) -> bool:
    """Return whether a file can define the Application or AppProject of a layer."""
    if not is_argocd_file(path) or is_applied_manually(path):
        return False
    return not (root_directory(path) or "").endswith(f"/{names.ADD_ONS}")


def root_directory(path: str) -> str | None:
    """Return the directory of the root Application that syncs a file or its rollout, or else None."""
    segments = path.split("/")
    if segments[0] != ARGOCD:
        return None
    if is_in_rollout(path):
        return f"{ARGOCD}/{_APPLICATION_SETS_DIR}/{segments[3]}"
    depth = 3 if segments[1] == _APPLICATION_SETS_DIR else 0 if instance_of(path) == HUB else 4
    return "/".join(segments[:depth]) if 0 < depth < len(segments) else None


def layer_of_regional_argocd(path: str) -> str | None:
    """Return a layer directory with the same cluster as a file of a region's own Argo CD, or else None."""
    if not path.startswith(f"{ARGOCD}/") or instance_of(path) == HUB:
        return None
    environment, region = instance_of(path).split("/")
    return layer_directory(environment, region, "core")


def is_optional_file(path: str) -> bool:
    """Return whether neither an Application nor `novacron connect` applies the file."""
    return path.startswith(f"{ARGOCD}/{INSTALL}/optional/")


def is_applied_manually(path: str) -> bool:
    """Return whether an administrator applies the file, usually with `novacron connect`.

    Argo CD never updates or prunes the objects in such a file.
    """
    segments = path.split("/")
    return segments[0] == ARGOCD and (
        segments[1] == INSTALL
        or (segments[-1].startswith(_ROOT_APPLICATION_PREFIX) and len(segments) in _ROOT_APPLICATION_DEPTHS)
    )


def parse_fleet_clusters(
    environment: str, before: Mapping[str, Any], after: Mapping[str, Any]
) -> tuple[dict[str, str], dict[str, str]]:
    """Return the cluster of each region before and after the change, for a fleet file without a hub.

    A region's own Argo CD stays in its cluster and keeps syncing that region's directory, whatever `cluster`
    is set to.
    """
    old, new = _region_clusters(environment, before), _region_clusters(environment, after)
    if all(text(side, "argocd", "mode") == "per-cluster" for side in (before, after)):
        new |= {region: cluster for region, cluster in old.items() if region in new}
    return old, new


def _region_clusters(environment: str, fleet: Mapping[str, Any]) -> dict[str, str]:
    regions = [region for region in mappings(fleet, "regions") if "name" in region]
    return {f"{environment}/{each['name']}": str(each.get("cluster") or each["name"]) for each in regions}

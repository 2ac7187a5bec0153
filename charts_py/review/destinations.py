"""Where each part of the tree lands: the one place that decides which cluster an object goes to.

A region is the cluster that gets its objects. Its name only says in which folder they lie and how the
Applications are called. The hub's Applications say which cluster gets which folder; for regions that no hub
delivers, the fleet file does.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, Final

import yaml

from charts_py.contract import names
from charts_py.contract.manifest import ObjectId
from charts_py.contract.repository import ARGOCD, GENERATED, INSTALL, layer_directory
from charts_py.resources.argocd import rollout
from charts_py.tree.argocd_project import is_visible

_Loader: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)


@dataclass(frozen=True, order=True)
class TargetCluster:
    """A cluster, as far as the fleet tells clusters apart."""

    environment: str
    """Whose regions alone are in it; "" for a cluster that a hub knows by its name."""
    cluster: str


@dataclass(frozen=True, kw_only=True)
class Revision:
    """The tree before a change, or after it."""

    hub_clusters: Mapping[str, str] = field(default_factory=dict)
    """The cluster of each folder of a part that a hub delivers."""
    fleet_clusters: Mapping[str, str] = field(default_factory=dict)
    """The cluster of each region that no hub delivers, by `<environment>/<region>`."""
    empty_layers: Collection[str] = frozenset()
    """Folders of parts without a manifest. Nothing delivers them."""
    projects: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    """What Argo CD may see: the spec of each part's project, by the part where it is the hub's, and by the
    part's folder where it is a region's own. None where people keep the project."""

    def cluster(self, directory: str) -> str | None:
        """The cluster that gets the objects of a part's folder; None where nothing delivers them."""
        if directory in self.empty_layers:
            return None
        _, environment, region, layer = directory.split("/")
        if directory in self.hub_clusters:
            return self.hub_clusters[directory]
        # A hub that doesn't list the part yet learns of it by the next whole run of synth.
        if layer == names.FEDERATION:
            same_layer = (
                self.hub_clusters[each]
                for each in self.hub_clusters
                if each.split("/")[1::2] == [environment, layer]
            )
            return next(same_layer, layer)
        others = (
            self.hub_clusters.get(layer_directory(environment, region, other)) for other in names.ALL_PARTS
        )
        return next(filter(None, others), None) or self.fleet_clusters.get(f"{environment}/{region}", region)

    def can_prune(self, directory: str, identity: ObjectId) -> bool:
        """Whether the Application of a part's folder sees an object in its cluster, and can prune it."""
        project = self.projects.get(directory) or self.projects.get(directory.rpartition("/")[2])
        return project is None or is_visible(project, self.cluster(directory) or "", identity)


@dataclass(frozen=True, kw_only=True)
class Destinations:
    """Both sides of a change."""

    before: Revision = field(default_factory=Revision)
    after: Revision = field(default_factory=Revision)

    def old(self, directory: str) -> TargetCluster | None:
        return self._target(self.before, directory)

    def new(self, directory: str) -> TargetCluster | None:
        return self._target(self.after, directory)

    def moves(self, directory: str) -> bool:
        """Whether a folder that is delivered before and after goes to another cluster."""
        old, new = self.old(directory), self.new(directory)
        return old is not None and new is not None and old != new

    def _target(self, revision: Revision, directory: str) -> TargetCluster | None:
        cluster = revision.cluster(directory)
        if cluster is None:
            return None
        environment = directory.split("/")[1]
        return TargetCluster("" if environment in self._hub_environments else environment, cluster)

    @cached_property
    def _hub_environments(self) -> frozenset[str]:
        """The environments that a hub delivers on each side that they are on. A name of a cluster means the
        same in two environments only where one hub knows both."""
        without_hub = {
            region.partition("/")[0] for region in (*self.before.fleet_clusters, *self.after.fleet_clusters)
        }
        with_hub = {
            directory.split("/")[1] for directory in (*self.before.hub_clusters, *self.after.hub_clusters)
        }
        return frozenset(with_hub - without_hub)


_APPLICATION_SETS_DIR: Final = "applicationsets"
_MIN_REGION_PATH_DEPTH: Final = 4
"""Steps of a path of a region's own Argo CD, at least."""
_ROOT_APPLICATION_PREFIX: Final = f"{names.PRODUCT}-"
_ROOT_APPLICATION_DEPTHS: Final = (2, 4)
"""Steps of the path of a root Application: the hub's, and a region's."""


def is_destination_file(path: str) -> bool:
    """Whether a file says which cluster gets what: `path` is that from the fleet's folder."""
    segments = path.split("/")
    if segments[:2] == [ARGOCD, _APPLICATION_SETS_DIR] and len(segments) == 4:
        return segments[2] in names.ALL_PARTS
    if _project_key(path) is not None:
        return True
    return segments[:2] == [ARGOCD, rollout.DIRECTORY] and segments[-1] == rollout.FILE


def layer_of_regional_argocd(path: str) -> str | None:
    """A part that lands in the same cluster as a file of a region's own Argo CD: the core, which each region
    has. None for files of the hub."""
    segments = path.split("/")
    if (
        segments[0] != ARGOCD
        or len(segments) < _MIN_REGION_PATH_DEPTH
        or segments[1] in (_APPLICATION_SETS_DIR, rollout.DIRECTORY, INSTALL)
    ):
        return None
    return layer_directory(segments[1], segments[2], "core")


def is_applied_manually(path: str) -> bool:
    """Whether people apply the file themselves, so that nobody else changes or removes what it holds."""
    segments = path.split("/")
    return segments[0] == ARGOCD and (
        segments[1] == INSTALL
        or (segments[-1].startswith(_ROOT_APPLICATION_PREFIX) and len(segments) in _ROOT_APPLICATION_DEPTHS)
    )


def parse_hub_clusters(files: Mapping[str, bytes]) -> dict[str, str]:
    """The cluster of each folder that Argo CD delivers by these files, `is_destination_file` all of them."""
    clusters: dict[str, str] = {}
    for path, content in files.items():
        if "/AppProject" in path:
            continue
        is_application_set = path.startswith(f"{ARGOCD}/{_APPLICATION_SETS_DIR}/")
        clusters.update(
            _application_set_clusters(path, content) if is_application_set else _rollout_clusters(content)
        )
    return clusters


def _application_set_clusters(path: str, content: bytes) -> Iterator[tuple[str, str]]:
    """What an ApplicationSet makes for each region by itself."""
    *_, layer, file = path.split("/")
    try:
        (generator,) = yaml.load(content, _Loader)["spec"]["generators"]
        for element in generator["list"]["elements"]:
            if "cluster" in element:
                yield (
                    layer_directory(file.removesuffix(".yaml"), element["region"], layer),
                    element["cluster"],
                )
    except (yaml.YAMLError, AttributeError, KeyError, TypeError, ValueError):
        return  # a merge conflict, or a form that isn't ours: then the fleet file says it


def _rollout_clusters(content: bytes) -> Iterator[tuple[str, str]]:
    """What a rollout makes for the regions in their order."""
    for application in rollout.from_jsonnet(content.decode(errors="replace")):
        spec = application["spec"]
        directory = "/".join(spec["source"]["path"].split("/")[-4:])
        if directory.startswith(f"{GENERATED}/"):
            yield directory, spec["destination"]["name"]


def parse_projects(files: Mapping[str, bytes]) -> dict[str, Mapping[str, Any]]:
    """The projects of `Side.projects` in these files."""
    specs = {}
    for path, content in files.items():
        if (key := _project_key(path)) is not None:
            with suppress(yaml.YAMLError, KeyError, TypeError):
                specs[key] = yaml.load(content, _Loader)["spec"]
    return specs


def _project_key(path: str) -> str | None:
    """What a file's project delivers, as `Side.projects` calls it; None for another file."""
    *segments, file = path.split("/")
    if len(segments) < 3 or segments.pop(0) != ARGOCD or not file.startswith("AppProject"):
        return None
    layer = segments[-1]
    if not file.endswith(f"_{names.argocd_application(layer)}.yaml") or layer not in names.ALL_PARTS:
        return None
    return layer if segments[0] == _APPLICATION_SETS_DIR else "/".join((GENERATED, *segments))


def parse_fleet_clusters(
    environment: str, before: Mapping[str, Any], after: Mapping[str, Any]
) -> tuple[dict[str, str], dict[str, str]]:
    """The clusters that a fleet file without a hub names, by region: as it was, and as it is.

    A region's own Argo CD stays where it is and delivers the folder of its region, whatever `cluster` says.
    """
    old, new = (
        {
            f"{environment}/{each['name']}": each.get("cluster") or each["name"]
            for each in side.get("regions") or ()
            if isinstance(each, Mapping) and "name" in each
        }
        for side in (before, after)
    )
    modes = [(side.get("argocd") or {}).get("mode") for side in (before, after)]
    if modes == ["per-cluster", "per-cluster"]:
        new |= {region: cluster for region, cluster in old.items() if region in new}
    return old, new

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
from charts_py.contract.repository import ARGOCD, GENERATED, INSTALL, part_folder
from charts_py.resources.argocd import rollout
from charts_py.tree.argocd_project import sees

_Loader: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)


@dataclass(frozen=True, order=True)
class Place:
    """A cluster, as far as the fleet tells clusters apart."""

    environment: str
    """Whose regions alone are in it; "" for a cluster that a hub knows by its name."""
    cluster: str


@dataclass(frozen=True, kw_only=True)
class Side:
    """The tree before a change, or after it."""

    hub: Mapping[str, str] = field(default_factory=dict)
    """The cluster of each folder of a part that a hub delivers."""
    named: Mapping[str, str] = field(default_factory=dict)
    """The cluster of each region that no hub delivers, by `<environment>/<region>`."""
    empty: Collection[str] = frozenset()
    """Folders of parts without a manifest. Nothing delivers them."""
    projects: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    """What Argo CD may see: the spec of each part's project, by the part where it is the hub's, and by the
    part's folder where it is a region's own. None where people keep the project."""

    def cluster(self, folder: str) -> str | None:
        """The cluster that gets the objects of a part's folder; None where nothing delivers them."""
        if folder in self.empty:
            return None
        _, environment, region, part = folder.split("/")
        if folder in self.hub:
            return self.hub[folder]
        # A hub that doesn't list the part yet learns of it by the next whole run of synth.
        if part == names.FEDERATION:
            alike = (self.hub[each] for each in self.hub if each.split("/")[1::2] == [environment, part])
            return next(alike, part)
        others = (self.hub.get(part_folder(environment, region, other)) for other in names.ALL_PARTS)
        return next(filter(None, others), None) or self.named.get(f"{environment}/{region}", region)

    def sees(self, folder: str, one: ObjectId) -> bool:
        """Whether the Application of a part's folder sees an object in its cluster, and can prune it."""
        project = self.projects.get(folder) or self.projects.get(folder.rpartition("/")[2])
        return project is None or sees(project, self.cluster(folder) or "", one)


@dataclass(frozen=True, kw_only=True)
class Landing:
    """Both sides of a change."""

    before: Side = field(default_factory=Side)
    after: Side = field(default_factory=Side)

    def old(self, folder: str) -> Place | None:
        return self._place(self.before, folder)

    def new(self, folder: str) -> Place | None:
        return self._place(self.after, folder)

    def moves(self, folder: str) -> bool:
        """Whether a folder that is delivered before and after goes to another cluster."""
        old, new = self.old(folder), self.new(folder)
        return old is not None and new is not None and old != new

    def _place(self, side: Side, folder: str) -> Place | None:
        cluster = side.cluster(folder)
        if cluster is None:
            return None
        environment = folder.split("/")[1]
        return Place("" if environment in self._on_hub else environment, cluster)

    @cached_property
    def _on_hub(self) -> frozenset[str]:
        """The environments that a hub delivers on each side that they are on. A name of a cluster means the
        same in two environments only where one hub knows both."""
        alone = {region.partition("/")[0] for region in (*self.before.named, *self.after.named)}
        listed = {folder.split("/")[1] for folder in (*self.before.hub, *self.after.hub)}
        return frozenset(listed - alone)


_SETS: Final = "applicationsets"
_OF_REGION: Final = 4
"""Steps of a path of a region's own Argo CD, at least."""
_ROOT: Final = f"{names.PRODUCT}-"
_ROOTS: Final = (2, 4)
"""Steps of the path of a root Application: the hub's, and a region's."""


def is_delivery(path: str) -> bool:
    """Whether a file says which cluster gets what: `path` is that from the fleet's folder."""
    steps = path.split("/")
    if steps[:2] == [ARGOCD, _SETS] and len(steps) == 4:
        return steps[2] in names.ALL_PARTS
    if _project_of(path) is not None:
        return True
    return steps[:2] == [ARGOCD, rollout.FOLDER] and steps[-1] == rollout.FILE


def own_argocd(path: str) -> str | None:
    """A part that lands in the same cluster as a file of a region's own Argo CD: the core, which each region
    has. None for files of the hub."""
    steps = path.split("/")
    if steps[0] != ARGOCD or len(steps) < _OF_REGION or steps[1] in (_SETS, rollout.FOLDER, INSTALL):
        return None
    return part_folder(steps[1], steps[2], "core")


def by_hand(path: str) -> bool:
    """Whether people apply the file themselves, so that nobody else changes or removes what it holds."""
    steps = path.split("/")
    return steps[0] == ARGOCD and (
        steps[1] == INSTALL or (steps[-1].startswith(_ROOT) and len(steps) in _ROOTS)
    )


def hub_clusters(files: Mapping[str, bytes]) -> dict[str, str]:
    """The cluster of each folder that Argo CD delivers by these files, `is_delivery` all of them."""
    found: dict[str, str] = {}
    for path, content in files.items():
        if "/AppProject" in path:
            continue
        by_set = path.startswith(f"{ARGOCD}/{_SETS}/")
        found.update(_listed(path, content) if by_set else _rolled_out(content))
    return found


def _listed(path: str, content: bytes) -> Iterator[tuple[str, str]]:
    """What an ApplicationSet makes for each region by itself."""
    *_, part, file = path.split("/")
    try:
        (generator,) = yaml.load(content, _Loader)["spec"]["generators"]
        for each in generator["list"]["elements"]:
            if "cluster" in each:
                yield part_folder(file.removesuffix(".yaml"), each["region"], part), each["cluster"]
    except (yaml.YAMLError, AttributeError, KeyError, TypeError, ValueError):
        return  # a merge conflict, or a form that isn't ours: then the fleet file says it


def _rolled_out(content: bytes) -> Iterator[tuple[str, str]]:
    """What a rollout makes for the regions in their order."""
    for application in rollout.applications(content.decode(errors="replace")):
        spec = application["spec"]
        folder = "/".join(spec["source"]["path"].split("/")[-4:])
        if folder.startswith(f"{GENERATED}/"):
            yield folder, spec["destination"]["name"]


def projects(files: Mapping[str, bytes]) -> dict[str, Mapping[str, Any]]:
    """The projects of `Side.projects` in these files."""
    found = {}
    for path, content in files.items():
        if (key := _project_of(path)) is not None:
            with suppress(yaml.YAMLError, KeyError, TypeError):
                found[key] = yaml.load(content, _Loader)["spec"]
    return found


def _project_of(path: str) -> str | None:
    """What a file's project delivers, as `Side.projects` calls it; None for another file."""
    *folder, file = path.split("/")
    if len(folder) < 3 or folder.pop(0) != ARGOCD or not file.startswith("AppProject"):
        return None
    part = folder[-1]
    if not file.endswith(f"_{names.argocd_application(part)}.yaml") or part not in names.ALL_PARTS:
        return None
    return part if folder[0] == _SETS else "/".join((GENERATED, *folder))


def named_clusters(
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

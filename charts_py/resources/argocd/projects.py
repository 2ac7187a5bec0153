"""Build least-privilege AppProjects that allow only the objects that a layer has or used to have."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.argocd import records
from charts_py.contract.argocd.application import IN_CLUSTER_SERVER
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.resources.objects import manifest

if TYPE_CHECKING:
    from charts_py.contract.settings.delivery import ArgoCd

API_VERSION: Final = "argoproj.io/v1alpha1"
COMPONENT: Final = "delivery"

_ALLOWS_BY_NAME_SINCE: Final = (3, 3)
_PATTERN: Final = re.compile(r"[*?\[{!]")


@dataclass(frozen=True, kw_only=True, order=True)
class Destination:
    """The destination cluster of an Application."""

    field: str
    """`name` to identify the cluster by the name in its cluster Secret, or `server` to use its address."""
    value: str

    @classmethod
    def named(cls, cluster: str) -> Destination:
        return cls(field="name", value=cluster)

    @classmethod
    def in_cluster(cls) -> Destination:
        """Return the cluster that Argo CD itself runs in."""
        return cls(field="server", value=IN_CLUSTER_SERVER)

    @classmethod
    def of_applications(cls, argocd: ArgoCd) -> Destination:
        """Return the cluster that stores the Applications."""
        return cls(field="server", value=argocd.hub_server or IN_CLUSTER_SERVER)

    @classmethod
    def of(cls, entry: Mapping[str, Any]) -> Destination:
        """Read the destination of an Application, or one of the destinations of a project."""
        field = "name" if "name" in entry else "server"
        return cls(field=field, value=text(entry, field))

    def manifest(self, namespace: str) -> dict[str, str]:
        return {self.field: self.value, "namespace": namespace}


@dataclass(frozen=True, kw_only=True)
class Grants:
    """What an AppProject allows: namespaced objects by kind and namespace, cluster-scoped objects by name."""

    kinds: frozenset[tuple[str, str]] = frozenset()
    """The group and kind of namespaced objects."""
    cluster_objects: frozenset[tuple[str, str, str]] = frozenset()
    """The group, kind and name of cluster-scoped objects."""
    namespaces: frozenset[tuple[Destination, str]] = frozenset()
    delete_hook_clusters: frozenset[Destination] = frozenset()
    """The clusters that must stay allowed after their region is removed."""

    @classmethod
    def of_objects(cls, destination: Destination, objects: Collection[ObjectId]) -> Grants:
        """Return the least that an Application needs to sync these objects."""
        namespaced = [item for item in objects if item.namespace]
        return cls(
            kinds=frozenset((item.group, item.kind) for item in namespaced),
            cluster_objects=frozenset(
                (item.group, item.kind, item.name) for item in objects if not item.namespace
            ),
            namespaces=frozenset((destination, item.namespace) for item in namespaced),
        )

    @classmethod
    def of_project(cls, project: Mapping[str, Any] | None) -> Grants:
        """Read a generated project. Patterns are skipped, because only a manual edit can have added them."""
        spec = mapping(project, "spec")
        cluster_objects = set()
        for entry in _literal_entries(spec, "clusterResourceWhitelist"):
            if text(entry, "name"):
                cluster_objects.add((text(entry, "group"), text(entry, "kind"), text(entry, "name")))
        for line in text(project, "metadata", "annotations", labels.CLUSTER_OBJECTS).splitlines():
            if line.count("/") == 2 and not is_pattern(line):
                group, kind, name = line.split("/")
                cluster_objects.add((group, kind, name))

        kinds = _literal_entries(spec, "namespaceResourceWhitelist")
        destinations = _literal_entries(spec, "destinations")
        hook_clusters = text(project, "metadata", "annotations", labels.DELETE_HOOK_CLUSTERS).splitlines()
        return cls(
            kinds=frozenset((text(entry, "group"), text(entry, "kind")) for entry in kinds),
            cluster_objects=frozenset(cluster_objects),
            namespaces=frozenset((Destination.of(entry), text(entry, "namespace")) for entry in destinations),
            delete_hook_clusters=frozenset(map(Destination.named, hook_clusters)),
        )

    @property
    def namespace_names(self) -> set[str]:
        return {namespace for _, namespace in self.namespaces}

    def __or__(self, other: Grants) -> Grants:
        return Grants(
            kinds=self.kinds | other.kinds,
            cluster_objects=self.cluster_objects | other.cluster_objects,
            namespaces=self.namespaces | other.namespaces,
            delete_hook_clusters=self.delete_hook_clusters | other.delete_hook_clusters,
        )

    def __and__(self, other: Grants) -> Grants:
        return Grants(
            kinds=self.kinds & other.kinds,
            cluster_objects=self.cluster_objects & other.cluster_objects,
            namespaces=self.namespaces & other.namespaces,
            delete_hook_clusters=self.delete_hook_clusters & other.delete_hook_clusters,
        )

    def within(self, destinations: Collection[Destination]) -> Grants:
        """Return the grants without the namespaces of other clusters."""
        return replace(
            self, namespaces=frozenset(pair for pair in self.namespaces if pair[0] in destinations)
        )

    def with_earlier(self, earlier: Grants) -> Grants:
        """Add the grants of earlier commits that Argo CD may still need.

        A removed cluster stays only if it has delete hooks. Argo CD checks them against the current project,
        and a refused hook would block the deletion of its Application, and with it the whole rollout.
        """
        clusters = {destination for destination, _ in self.namespaces}
        removed = earlier.delete_hook_clusters - clusters
        return self | replace(earlier.within(clusters | removed), delete_hook_clusters=removed)

    def allow(self, destination: Destination, identity: ObjectId) -> bool:
        """Return whether the project's Applications can see the object, and therefore prune it."""
        return self.include(Grants.of_objects(destination, [identity]))

    def include(self, other: Grants) -> bool:
        """Return whether these grants allow every object that `other` allows."""
        return (
            self.kinds >= other.kinds
            and self.cluster_objects >= other.cluster_objects
            and self.namespaces >= other.namespaces
        )


def is_pattern(value: str) -> bool:
    return _PATTERN.search(value) is not None


def _literal_entries(spec: Mapping[str, Any], field: str) -> list[Mapping[str, Any]]:
    return [entry for entry in mappings(spec, field) if not is_pattern(" ".join(map(str, entry.values())))]


def region_project(name: str, layer: str, argocd: ArgoCd, grants: Grants) -> Manifest:
    """Return the AppProject for the regions' Applications of a layer, or of a chart in one environment."""
    subject = (
        f"the chart {names.chart_name(layer)}" if names.is_chart_layer(layer) else f"NovaCron's {layer} layer"
    )
    spec: dict[str, Any] = {
        "description": f"Generated objects of {subject}",
        "sourceRepos": [argocd.repo_url],
        "destinations": [target.manifest(namespace) for target, namespace in sorted(grants.namespaces)],
    }
    annotations = {}
    if hook_clusters := sorted(cluster.value for cluster in grants.delete_hook_clusters):
        annotations[labels.DELETE_HOOK_CLUSTERS] = "\n".join(hook_clusters)
    if grants.cluster_objects and argocd.required_version < _ALLOWS_BY_NAME_SINCE:
        kinds = {(group, kind) for group, kind, _ in grants.cluster_objects}
        spec["clusterResourceWhitelist"] = [{"group": group, "kind": kind} for group, kind in sorted(kinds)]
        # The next run still needs the names, to keep removed objects prunable.
        annotations[labels.CLUSTER_OBJECTS] = "\n".join(map("/".join, sorted(grants.cluster_objects)))
    elif grants.cluster_objects:
        spec["clusterResourceWhitelist"] = [
            {"group": group, "kind": kind, "name": object_name}
            for group, kind, object_name in sorted(grants.cluster_objects)
        ]
    if grants.kinds:
        spec["namespaceResourceWhitelist"] = [
            {"group": group, "kind": kind} for group, kind in sorted(grants.kinds)
        ]
    else:
        # Without a whitelist of namespaced kinds, Argo CD allows every kind.
        spec["namespaceResourceBlacklist"] = [{"group": "*", "kind": "*"}]
    return argocd_object(argocd, "AppProject", name, spec, annotations=annotations)


def fleet_project(layer: str, argocd: ArgoCd, kinds: Iterable[str]) -> Manifest:
    """Return the AppProject of a layer's root Application, which creates objects of these Argo CD `kinds`."""
    description = f"AppProjects and Applications of NovaCron's {layer} layer"
    return _control_plane_project(names.fleet_project(layer), argocd, description, kinds)


def rollout_project(layer: str, argocd: ArgoCd, *, has_records: bool) -> Manifest:
    """Return the AppProject of a rollout, which creates the regions' Applications in Argo CD's namespace."""
    description = f"Region-by-region rollout of NovaCron's {layer} layer"
    project = _control_plane_project(names.rollout_project(layer), argocd, description, ["Application"])
    if has_records:
        project["spec"]["namespaceResourceWhitelist"].append({"group": names.API_GROUP, "kind": records.KIND})
    return project


def project_file(directory: str, argocd: ArgoCd, project: Manifest) -> dict[str, list[Manifest]]:
    """Return the file for an AppProject, or no file if `argocd.project` names an existing project."""
    if argocd.project is not None:
        return {}
    # An environment name cannot contain `_`, so this name never collides with an environment's file.
    name = f"AppProject.argoproj.io_{argocd.namespace}_{project['metadata']['name']}.yaml"
    return {f"{directory}/{name}": [project]}


def _control_plane_project(name: str, argocd: ArgoCd, description: str, kinds: Iterable[str]) -> Manifest:
    spec = {
        "description": description,
        "sourceRepos": [argocd.repo_url],
        "destinations": [Destination.of_applications(argocd).manifest(argocd.namespace)],
        "namespaceResourceWhitelist": [{"group": "argoproj.io", "kind": kind} for kind in sorted(kinds)],
    }
    return argocd_object(argocd, "AppProject", name, spec)


def git_source(argocd: ArgoCd, path: str, directory: dict[str, Any]) -> dict[str, Any]:
    """Return the `source` of an Application. `path` is relative to the root of the Git repository."""
    return {
        "repoURL": argocd.repo_url,
        "targetRevision": argocd.revision,
        "path": path,
        "directory": directory,
    }


def argocd_object(argocd: ArgoCd, kind: str, name: str, spec: dict[str, Any], **metadata: Any) -> Manifest:
    """Return an `argoproj.io` object in the namespace that Argo CD watches."""
    return manifest(
        API_VERSION, kind, name, component=COMPONENT, namespace=argocd.namespace, spec=spec, **metadata
    )


def applications_path(namespace: str) -> str:
    return f"/apis/{API_VERSION}/namespaces/{namespace}/applications"

"""Assign each object to a cluster and a namespace. All compared revisions use the same cluster names.

A cluster that is addressed by both `name` and `server` counts twice, unless a Secret or the settings file
lists it.
"""

from __future__ import annotations

import json
import posixpath
import re
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain
from typing import Final

from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.step1_git_tree.manifest_files import ObjectDocument
from charts_py.argocd_repository.step1_git_tree.snapshot import is_below, parent_of
from charts_py.argocd_repository.step3_applications.applications import (
    Definition,
    DiscoveredApplication,
    source_path,
)
from charts_py.argocd_repository.step3_applications.expansion import ARGOCD_KINDS
from charts_py.argocd_repository.step4_sources.targets import Target
from charts_py.argocd_repository.step5_objects.cluster_roots import (
    innermost,
    is_named_like_environment,
    name_roots,
    roots_by_name,
    roots_by_repetition,
)
from charts_py.contract.accessors import mapping
from charts_py.contract.argocd.application import IN_CLUSTER, ArgoApplication
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.fleet.normalize import apply_default_namespace, cluster_scoped_kinds
from charts_py.review.pairing import ClusterObject
from charts_py.review.repeated_objects import OFTEN_REPEATED
from charts_py.validation.checks.argocd_view import ARGO_GROUP

_UNNAMED_CLUSTER: Final = "unnamed"
_CLUSTER_SCOPED_NAME: Final = re.compile(r"^Cluster[A-Z]|Clusterwide|Class$|^PodSecurityPolicy$")
"""The convention for cluster-scoped kinds. It applies to an object without a namespace and without a CRD."""


@dataclass(frozen=True, kw_only=True)
class PlacedManifest(ClusterObject):
    """An object in one cluster, with the source that renders it."""

    application: DiscoveredApplication | None = None
    instance: str = ""
    """The cluster of the Argo CD instance that manages its Application."""
    document: ObjectDocument
    target: Target | None = None
    """None for an object in a file that no source reads."""
    generated: DiscoveredApplication | None = None
    """Set if the object is an Application that an ApplicationSet generates."""
    in_scope: bool = True

    @property
    def source_paths(self) -> frozenset[str]:
        """The files from which it is rendered. Its Application can hold Helm values."""
        if self.target is None:
            return frozenset()
        definitions = [each.definition for each in self.target.lineage[:1]]
        return self.target.inputs.union(*({each.path, *each.inputs} for each in definitions))

    @property
    def owner_key(self) -> Hashable:
        if self.application is not None:
            return self.instance, self.application.identity
        return self.target and self.target.owner

    @property
    def is_synced(self) -> bool:
        return self.application is not None or self.generated is not None

    @property
    def key(self) -> tuple[str, ObjectId]:
        return self.cluster, self.identity


class ClusterPlacement:
    """The objects of each revision, in their clusters.

    Args:
        targets: For each version of the repository, the targets whose objects are needed.
        named_clusters: The cluster that the user chose for a directory or file, by its path.
    """

    def __init__(
        self, targets: Mapping[RepositoryRevision, Sequence[Target]], named_clusters: Mapping[str, str]
    ) -> None:
        self.revisions: Final = list(targets)
        self._named_clusters: Final = named_clusters
        self.directory: Final = self.revisions[-1].contents.snapshot.directory
        self._names_by_address: Final = _names_by_address(self.revisions)
        self._instances: Final = self._find_argocd_instances()
        self._instance_by_application: Final[dict[DiscoveredApplication, str]] = {}

        # The CRDs of all revisions decide which objects have a namespace.
        unplaced = {revision: list(self._unplaced(revision, targets[revision])) for revision in targets}
        self._cluster_scoped: Final = cluster_scoped_kinds(
            each.manifest for each in chain(*unplaced.values())
        )
        for objects in unplaced.values():
            objects[:] = [replace(each, manifest=self._in_namespace(each)) for each in objects]

        # An object without an Application gets its cluster from the directory layout and its neighbors.
        self._roots: Final = self._find_cluster_roots(unplaced.values())
        self._clusters_by_root: Final[dict[str, set[str]]] = {}
        for each in chain(*unplaced.values()):
            if each.cluster and each.in_scope:
                self._clusters_by_root.setdefault(innermost(each.path, self._roots), set()).add(each.cluster)
        self.objects: Final = {
            revision: list(map(self._in_cluster, unplaced[revision])) for revision in targets
        }

    def place_untouched(self, targets: Sequence[Target]) -> Iterator[PlacedManifest]:
        """Yield the objects of further sources of the last revision's Applications."""
        for placed in self._rendered(self.revisions[-1], targets):
            yield replace(placed, manifest=self._in_namespace(placed))

    def key(self, application: DiscoveredApplication) -> tuple[str, tuple[str, str]]:
        """Return what identifies an Application across revisions."""
        return self.instance_of(application), application.identity

    def generated_applications(self, revision: RepositoryRevision) -> Iterator[PlacedManifest]:
        """Yield the Applications of the directory's ApplicationSets as objects."""
        for application in revision.applications:
            if application.owner.kind == "ApplicationSet" and application.definition.in_scope:
                yield PlacedManifest(
                    cluster=self.instance_of(application),
                    manifest=application.manifest,
                    path=application.file,
                    document=application.definition.document,
                    generated=application,
                )

    def unsynced_paths(self, revision: RepositoryRevision) -> list[str]:
        """Return the files with objects that are in the directory of an Application, which skips them."""
        directories = set()
        for target in revision.targets:
            if target.application is not None and revision.is_local(target.request.settings):
                # Without recursion, a source above the manifests says nothing about its subdirectories.
                is_inside = target.directory != "." and revision.contents.in_scope(target.directory)
                if is_inside or mapping(target.request.settings, "directory").get("recurse") is True:
                    directories.add(target.directory)
        # A root Application is often applied by hand from the directory that it syncs.
        definition_files = {definition.path for definition in revision.definitions}
        paths = [path for path in revision.loose_paths() - definition_files if innermost(path, directories)]
        contents = revision.contents
        return [path for path in paths if contents.in_scope(path) and contents.file(path).documents]

    def loose_paths(self, revision: RepositoryRevision) -> list[str]:
        """Return the files of the directory that no source reads, and that are assumed to be deployed."""
        paths = revision.loose_paths().difference(self.unsynced_paths(revision))
        return sorted(filter(revision.contents.in_scope, paths))

    def argocd_cluster(self, *paths: str, installation: str = "") -> str:
        """Return the cluster of the Argo CD instance to which the first matching path belongs."""
        if _is_environment(installation):
            return installation
        for names in (self._named_clusters, self._instances):
            for path in paths:
                if root := innermost(path, names):
                    return names[root] or IN_CLUSTER
        return IN_CLUSTER

    def instance_of(self, application: DiscoveredApplication) -> str:
        """Return the cluster of the Argo CD instance that manages an Application."""
        if application not in self._instance_by_application:
            paths = map(source_path, application.sources)
            self._instance_by_application[application] = self.instance_of_definition(
                application.definition, *paths
            )
        return self._instance_by_application[application]

    def instance_of_definition(self, definition: Definition, *source_paths: str) -> str:
        remote = next(filter(None, map(self._remote_destination, definition.ancestors)), "")
        files = [definition.path, *(each.file for each in definition.ancestors)]
        return remote or self.argocd_cluster(
            *files, *filter(None, source_paths), installation=definition.installation
        )

    def cluster_of(self, application: DiscoveredApplication) -> str:
        """Return the cluster to which an Application syncs."""
        return self._remote_destination(application) or self.instance_of(application)

    def _remote_destination(self, application: DiscoveredApplication) -> str:
        destination = application.destination
        if destination in (IN_CLUSTER, self._names_by_address.get(IN_CLUSTER)):
            return ""
        return self._names_by_address.get(destination, destination)

    def _unplaced(self, revision: RepositoryRevision, targets: Sequence[Target]) -> Iterator[PlacedManifest]:
        """Yield the objects as they are written. Those without an Application have no cluster yet."""
        yield from self._rendered(revision, targets)
        for path in self.loose_paths(revision):
            for document in revision.contents.file(path).documents:
                if not document.is_template:
                    yield PlacedManifest(cluster="", manifest=document.manifest, path=path, document=document)

    def _rendered(self, revision: RepositoryRevision, targets: Sequence[Target]) -> Iterator[PlacedManifest]:
        seen = set()
        # A copy of an Application, such as one for bootstrapping, yields to the one that Argo CD syncs.
        for target in sorted(targets, key=lambda each: len(each.lineage) < 2):
            cluster = self.cluster_of_target(target)
            if (cluster, target.owner, target.request_key) in seen:
                continue
            seen.add((cluster, target.owner, target.request_key))
            is_in_scope = revision.in_scope(target)
            application, output = target.application, revision.reader.output(target)
            for path, document in output.objects:
                yield PlacedManifest(
                    cluster=cluster,
                    manifest=document.manifest,
                    path=path or revision.file_of(target),
                    document=document,
                    target=target,
                    application=application,
                    owner=application.name if application else "",
                    instance=self.instance_of(application) if application else "",
                    # Argo CD does not sync a root chart, and Helm itself can look up the live values.
                    random_fields=output.random_fields if target.installation is None else (),
                    in_scope=is_in_scope or revision.contents.in_scope(path),
                )

    def cluster_of_target(self, target: Target) -> str:
        if target.application is not None:
            return self.cluster_of(target.application)
        if _is_environment(target.owner.installation):
            return target.owner.installation
        return ""

    def _in_namespace(self, placed: PlacedManifest) -> Manifest:
        manifest = placed.manifest
        if not manifest["metadata"].get("namespace") and _CLUSTER_SCOPED_NAME.search(manifest["kind"]):
            return manifest
        namespace = placed.application.namespace if placed.application is not None else ""
        return apply_default_namespace(manifest, namespace, self._cluster_scoped)

    def _in_cluster(self, placed: PlacedManifest) -> PlacedManifest:
        return placed if placed.cluster else replace(placed, cluster=self._assumed_cluster(placed))

    def _assumed_cluster(self, placed: PlacedManifest) -> str:
        named = innermost(placed.path, self._named_clusters)
        if named:
            return self._named_clusters[named]
        if placed.identity.group == ARGO_GROUP and placed.identity.kind in ARGOCD_KINDS:
            return self.argocd_cluster(placed.path)
        root = innermost(placed.path, self._roots)
        neighbors = self._clusters_by_root.get(root, ())
        if len(neighbors) == 1:
            return min(neighbors)
        if name := self._roots.get(root):
            return name
        return _UNNAMED_CLUSTER if self.directory == "." else posixpath.basename(self.directory)

    def _find_argocd_instances(self) -> dict[str, str]:
        """Return the names of different Argo CD instances by path. Each instance has an Application once."""
        repeated: list[Collection[str]] = []
        for revision in self.revisions:
            repeated += self._files_of_namesakes(revision)
        names = name_roots(roots_by_repetition(repeated, min_shared=1), repeated, self.directory)
        moves = _moved_roots(self.revisions[0], self.revisions[-1], names)
        return {root: names[moves.get(root, root)] for root in names}

    def _files_of_namesakes(self, revision: RepositoryRevision) -> Iterator[set[str]]:
        """Yield, for each name, the files that define different Applications or ApplicationSets with it."""
        variants: dict[Hashable, dict[str, DiscoveredApplication]] = {}
        for application in revision.applications:
            definition = application.definition
            if _is_environment(definition.installation) or any(
                map(self._remote_destination, definition.ancestors)
            ):
                continue  # Its instance is known.
            # Copies with the same sources, such as one for bootstrapping, are the same Application.
            sources = json.dumps(application.sources, sort_keys=True)
            variants.setdefault(application.identity, {}).setdefault(sources, application)
            if application.owner.kind == "ApplicationSet":
                generators = repr(mapping(definition.manifest, "spec").get("generators"))
                variants.setdefault(application.owner, {}).setdefault(generators, application)

        for namesakes in variants.values():
            if len(namesakes) > 1 and not _is_name_collision(namesakes.values()):
                yield set(map(_file_of_instance, namesakes.values()))

    def _find_cluster_roots(self, revisions: Iterable[Sequence[PlacedManifest]]) -> dict[str, str]:
        """Return the names of the clusters that the layout suggests, by path."""
        roots: set[str] = set()
        all_repeated: list[Collection[str]] = []
        for objects in revisions:
            in_directory = [each for each in objects if is_below(each.path, self.directory)]
            repeated = _files_of_repeated_objects(in_directory)
            roots |= roots_by_repetition(repeated, min_shared=2)
            roots |= roots_by_name({each.path for each in in_directory}, self.directory)
            all_repeated += repeated
        return name_roots(roots, all_repeated, self.directory)


def _is_environment(installation: str) -> bool:
    return installation not in ("", IN_CLUSTER)


def _names_by_address(revisions: Iterable[RepositoryRevision]) -> dict[str, str]:
    names = {}
    for revision in revisions:
        for cluster in revision.expanded.clusters:
            if cluster.name:
                address = {"spec": {"destination": {"server": cluster.server}}}
                names[ArgoApplication(manifest=address).destination] = cluster.name
    return names


def _moved_roots(
    before: RepositoryRevision, after: RepositoryRevision, roots: Collection[str]
) -> dict[str, str]:
    """Return the new path of each root that was renamed. The same parent still syncs its Applications."""

    def roots_by_child(revision: RepositoryRevision) -> dict[Hashable, str]:
        return {
            (parent.file, parent.identity, application.identity): innermost(application.file, roots)
            for application in revision.applications
            if (parent := application.definition.parent) is not None
        }

    old, new = roots_by_child(before), roots_by_child(after)
    gone = set(old.values()) - set(new.values()) - {""}
    added = set(new.values()) - set(old.values()) - {""}
    return {root: new[child] for child, root in old.items() if root in gone and new.get(child) in added}


def _file_of_instance(application: DiscoveredApplication) -> str:
    if application.definition.document.written is None:
        return application.lineage[-1].file  # Several instances can render one template.
    return application.file


def _is_name_collision(namesakes: Collection[DiscoveredApplication]) -> bool:
    """Return whether Applications have one name by mistake, and are not variants for several instances."""
    if any(application.definition.parent is not None for application in namesakes):
        # Unless one deploys to another cluster, the descendants of an Application share its instance.
        roots = [application.lineage[-1] for application in namesakes]
        is_one_root = len({(root.file, root.identity, root.definition.installation) for root in roots}) == 1
        return is_one_root and all(application.definition.parent is not None for application in namesakes)
    directories = {parent_of(application.file) for application in namesakes}
    namespaces = {application.namespace for application in namesakes}
    has_environment = any(is_named_like_environment(application.file) for application in namesakes)
    return len(directories) == 1 and len(namespaces) > 1 and not has_environment


def _files_of_repeated_objects(objects: Iterable[PlacedManifest]) -> list[set[str]]:
    files: dict[ObjectId, set[str]] = {}
    for placed in objects:
        if placed.identity.kind not in OFTEN_REPEATED and "generateName" not in placed.manifest["metadata"]:
            files.setdefault(placed.identity, set()).add(placed.path)
    return [paths for paths in files.values() if len(paths) > 1]

"""Turn definitions into clusters and Applications."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from charts_py.application_sets.clusters import Cluster, cluster_of_secret, is_cluster_secret
from charts_py.application_sets.errors import UnsupportedApplicationSetError
from charts_py.application_sets.generators import Expansion, expand
from charts_py.application_sets.placeholders import has_placeholder
from charts_py.argocd_repository.step1_git_tree.contents import Contents
from charts_py.argocd_repository.step3_applications.applications import Definition, DiscoveredApplication
from charts_py.argocd_repository.step3_applications.repository_urls import LocalRepository
from charts_py.contract.accessors import mapping, mappings, text, walk_mappings
from charts_py.contract.manifest import Manifest
from charts_py.validation.checks.argocd_view import ARGO_GROUP

ARGOCD_KINDS: Final = ("Application", "ApplicationSet", "AppProject")


@dataclass(frozen=True, kw_only=True)
class ExpandedDefinitions:
    """The clusters and Applications that the definitions of a revision create."""

    clusters: list[Cluster] = field(default_factory=list)
    unreadable_clusters: list[Definition] = field(default_factory=list)
    """The cluster Secrets whose name or address is encrypted or missing."""
    applications: list[DiscoveredApplication] = field(default_factory=list)
    sets: dict[Definition, Expansion] = field(default_factory=dict)
    unreadable_sets: dict[Definition, UnsupportedApplicationSetError] = field(default_factory=dict)
    generator_files: set[str] = field(default_factory=set)
    """The files from which ApplicationSets read parameters."""


class _GeneratorRepository:
    """The repository as one Git generator sees it. It records the files that are read."""

    def __init__(self, contents: Contents, repository: LocalRepository) -> None:
        self._contents = contents
        self.paths = contents.snapshot.paths
        self.directories = contents.snapshot.directories
        self.has_url = repository.has_url
        self.read_files: set[str] = set()

    def read(self, paths: Sequence[str]) -> Mapping[str, bytes]:
        for path in paths:
            self.read_files.update(self._contents.snapshot.tree.dependencies(path))
        return {path: self._contents.content(path) for path in paths}


def configures_argocd(manifest: Manifest) -> bool:
    is_argocd_kind = manifest["kind"] in ARGOCD_KINDS and manifest["apiVersion"].startswith(f"{ARGO_GROUP}/")
    return is_argocd_kind or is_cluster_secret(manifest)


def cluster_generators(definition: Definition) -> list[Mapping[str, object]]:
    """Return the settings of an ApplicationSet's cluster generators."""
    generators = []
    for _, fields in walk_mappings(mappings(definition.manifest, "spec", "generators")):
        if isinstance(fields.get("clusters"), dict):
            generators.append(mapping(fields, "clusters"))
    return generators


def expand_definitions(
    definitions: Sequence[Definition], contents: Contents, repository: LocalRepository
) -> ExpandedDefinitions:
    result = ExpandedDefinitions(clusters=_clusters(definitions, contents))
    for definition in definitions:
        if definition.identity.kind == "Application":
            result.applications.append(
                DiscoveredApplication(manifest=definition.manifest, definition=definition)
            )
        elif definition.identity.kind == "ApplicationSet":
            try:
                _add_set(result, definition, _GeneratorRepository(contents, repository))
            except UnsupportedApplicationSetError as error:
                result.unreadable_sets[definition] = error
        elif is_cluster_secret(definition.manifest) and cluster_of_secret(definition.manifest) is None:
            result.unreadable_clusters.append(definition)
    return result


def _add_set(result: ExpandedDefinitions, definition: Definition, repository: _GeneratorRepository) -> None:
    expansion = expand(definition.manifest, repository, result.clusters)
    generator_files = frozenset(repository.read_files)

    applications = []
    for manifest in expansion.applications:
        application = DiscoveredApplication(
            manifest=manifest,
            definition=definition,
            generator_files=generator_files,
            has_placeholders=bool(expansion.placeholder_generators),
        )
        _check_generated(application)
        applications.append(application)

    result.sets[definition] = expansion
    result.applications.extend(applications)
    result.generator_files.update(generator_files)


def _check_generated(application: DiscoveredApplication) -> None:
    if not application.name:
        raise UnsupportedApplicationSetError("its template gives an Application no name")
    if not application.has_placeholders:
        return
    for source in application.sources:
        if has_placeholder(text(source, "repoURL")) or has_placeholder(text(source, "path")):
            raise UnsupportedApplicationSetError("a generator that only Argo CD can run chooses its source")


def _clusters(definitions: Iterable[Definition], contents: Contents) -> list[Cluster]:
    """Return the registered clusters. A cluster Secret overrides the settings file."""
    clusters = {}
    for definition in definitions:
        if definition.identity.kind == "Secret" and (cluster := cluster_of_secret(definition.manifest)):
            clusters[cluster.name] = cluster
    for listed in contents.settings.clusters:
        cluster = Cluster(
            name=listed.name, server=listed.server, labels=listed.labels, annotations=listed.annotations
        )
        clusters.setdefault(listed.name, cluster)
    return list(clusters.values())

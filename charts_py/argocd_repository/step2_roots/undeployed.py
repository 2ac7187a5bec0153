"""Decide whether the roots that define no Applications are deployed. No I/O.

An Application in another repository, or one that was created in the web UI, can deploy them. NovaCron assumes
so, unless the repository shows that its own Applications are all that there are.

A repository shows that if it creates its own Applications, and those read most of its manifests. Otherwise,
or with `--cluster`, each manifest and each top-level kustomization counts as deployed, with pruning.
"""

from __future__ import annotations

from collections.abc import Sequence

from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.step3_applications.applications import DiscoveredApplication, Owner
from charts_py.argocd_repository.step3_applications.expansion import cluster_generators
from charts_py.argocd_repository.step3_applications.path_patterns import PathPatterns, paths_of
from charts_py.argocd_repository.step4_sources.possible_inputs import sources_at
from charts_py.argocd_repository.step4_sources.targets import inputs_of


def manages_its_applications(revision: RepositoryRevision) -> bool:
    """Return whether Applications are created from this repository, and read most of its manifests."""
    synced = [target for target in revision.targets if target.application and target.inputs]
    cluster_paths = _paths_for_unknown_clusters(revision)
    if not cluster_paths and not any(_is_managed(target.lineage[0]) for target in synced):
        return False

    contents = revision.contents
    manifests = set()
    for path in contents.matches.manifests - contents.argocd_files:
        if contents.in_scope(path) and not contents.settings.excludes(path):
            manifests.add(path)
    read = manifests & inputs_of(synced)
    read.update(filter(sources_at(revision, PathPatterns(cluster_paths)), manifests - read))
    return len(read) > len(manifests - read)


def _paths_for_unknown_clusters(revision: RepositoryRevision) -> list[str]:
    paths: list[str] = []
    if not revision.contents.settings.clusters:
        for definition in filter(cluster_generators, revision.definitions):
            paths += paths_of(definition.manifest, revision.has_url)
    return paths


def set_aside_unused_roots(revisions: Sequence[RepositoryRevision]) -> None:
    """Keep only the roots from which Argo CD is bootstrapped in one of the revisions."""
    bootstrap_owners: set[Owner] = set()
    bootstrap_files: set[str] = set()
    for revision in revisions:
        bootstrap_owners.update(
            each.owner for each in filter(revision.may_configure_argocd, revision.targets)
        )
        bootstrap_files |= revision.contents.argocd_files

    for revision in revisions:
        revision.targets = [
            each for each in revision.targets if each.application or each.owner in bootstrap_owners
        ]
        deployed_files = inputs_of(revision.targets) | bootstrap_files
        revision.retired |= (revision.roots | revision.claimed) - deployed_files
        revision.roots &= deployed_files
        revision.claimed &= deployed_files
        revision.has_all_applications = True


def _is_managed(application: DiscoveredApplication) -> bool:
    return application.definition.source is not None or application.owner.kind == "ApplicationSet"

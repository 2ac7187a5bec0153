"""Decide whether the known clusters can stand for all clusters of an ApplicationSet.

Clusters are often registered outside Git, so a cluster Secret is no evidence that there are no others.
"""

from __future__ import annotations

import posixpath
import re
from typing import Final

from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.step3_applications.applications import Definition
from charts_py.argocd_repository.step3_applications.expansion import cluster_generators
from charts_py.argocd_repository.step3_applications.path_patterns import PathPatterns, paths_of
from charts_py.argocd_repository.step4_sources.targets import inputs_of
from charts_py.contract import selectors
from charts_py.contract.accessors import mapping, mappings, string_map, walk_mappings

_PARAMETER: Final = r"[^{}]*\b(name|nameNormalized|server|metadata|values)\b"
_CLUSTER_EXPRESSION: Final = re.compile(r"\{\{" + _PARAMETER)
_CLUSTER_CONDITION: Final = re.compile(r"\{\{[^{}]*\b(if|with|range|ternary)\b" + _PARAMETER)


def sets_with_missing_clusters(revision: RepositoryRevision) -> dict[Definition, PathPatterns]:
    """Return the ApplicationSets that show signs of further clusters, with the paths that those can read.

    A sign is a selection that matches nothing or an unreadable cluster Secret, or a path for one cluster that
    no known Application uses.
    """
    definitions = list(filter(cluster_generators, revision.expanded.sets))
    if not definitions:
        return {}

    unused_paths = _unused_paths(revision)
    result = {}
    for definition in definitions:
        paths = set(paths_of(definition.manifest, revision.has_url))
        per_cluster = set(filter(_CLUSTER_EXPRESSION.search, paths))
        has_unreadable = any(may_select(definition, each) for each in revision.expanded.unreadable_clusters)
        if has_unreadable or revision.expanded.sets[definition].has_unmatched_selection:
            result[definition] = PathPatterns(paths)
        elif of_other_clusters := set(filter(PathPatterns(per_cluster).names, unused_paths)):
            result[definition] = PathPatterns((paths - per_cluster) | of_other_clusters)
    return result


def may_select(definition: Definition, secret: Definition) -> bool:
    """Return whether a cluster generator of an ApplicationSet can select the cluster of a Secret."""
    labels = string_map(secret.manifest, "metadata", "labels")
    for generator in cluster_generators(definition):
        selector = mapping(generator, "selector")
        # In a matrix, another generator can fill in the selector.
        if "{{" in str(selector) or selectors.matches(selector, labels):
            return True
    return False


def cluster_conditions(definition: Definition) -> list[object]:
    """Return the parts of an ApplicationSet whose change can affect one cluster and spare another."""
    spec = mapping(definition.manifest, "spec")
    conditions: list[object] = []
    for _, fields in walk_mappings(mappings(spec, "generators")):
        if "clusters" in fields or fields.get("selector"):
            conditions.append(mapping(fields, "selector"))

    for _, fields in walk_mappings(spec):
        for value in fields.values():
            for entry in value if isinstance(value, list) else [value]:
                if isinstance(entry, str) and _CLUSTER_CONDITION.search(entry):
                    conditions.append(entry)
    return conditions


def _unused_paths(revision: RepositoryRevision) -> set[str]:
    """Return the files and directories that no known Application names or builds on."""
    contents = revision.contents
    unused = set(contents.snapshot.paths | contents.snapshot.directories)
    for application in revision.applications:
        unused.difference_update(paths_of(application.manifest, revision.has_url))

    # Every file in a chart counts as its input, even the values of another cluster.
    inputs = inputs_of(target for target in revision.targets if target.application)
    for directory, main_file in contents.buildable.items():
        if main_file in inputs:
            unused -= {directory, main_file, posixpath.join(directory, "values.yaml")}
    return {path for path in unused if not contents.settings.excludes(path)}

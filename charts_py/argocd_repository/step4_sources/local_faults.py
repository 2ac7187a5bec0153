"""Find the faults that break a kustomization whatever its remote charts and bases contain."""

from __future__ import annotations

import posixpath

from charts_py.argocd_repository.step1_git_tree.contents import Contents
from charts_py.argocd_repository.step4_sources.targets import Target
from charts_py.contract.accessors import texts
from charts_py.inputs.yaml_errors import YamlError
from charts_py.inputs.yaml_loader import load_manifests
from charts_py.renderers.errors import BrokenSourceError


def newly_invalid_resource(
    target: Target, old: Contents, new: Contents, changed_paths: frozenset[str]
) -> BrokenSourceError | None:
    """Return the error of a file under `resources` that the change turns into invalid YAML.

    Other inputs can hold any text, and a plugin can rewrite a file before kustomize reads it.
    """
    if target.directory not in new.kustomizations or "plugin" in target.request.settings:
        return None
    resources: set[str] = set()
    for directory, file in new.kustomizations.items():
        if file in target.inputs:
            entries = texts(new.mapping(file), "resources")
            resources.update(posixpath.normpath(posixpath.join(directory, entry)) for entry in entries)

    for path in sorted(resources & changed_paths):
        if (error := _yaml_error(new, path)) and not _yaml_error(old, path):
            return BrokenSourceError(f"The resource {path} is invalid: {error}.", "Fix the file.")
    return None


def _yaml_error(contents: Contents, path: str) -> YamlError | None:
    errors = (document.error for document in load_manifests(contents.content(path)))
    # An error without a position can be a limit that kustomize does not have.
    return next((error for error in errors if error is not None and error.mark is not None), None)

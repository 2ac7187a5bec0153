"""Find the patches and Helm values without effect in the kustomizations of `fleet/manifests/`."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from charts_py.contract.manifest import Manifest
from charts_py.contract.program.wording import join_truncated
from charts_py.fleet.manifest_directory import Kustomization
from charts_py.inputs.git import find_git_root
from charts_py.renderers.cache import Cache
from charts_py.renderers.errors import NotRenderedError
from charts_py.renderers.repository import Repository
from charts_py.renderers.source import Request, SourceType
from charts_py.renderers.tree import commit_tree, working_tree
from charts_py.review.model import Report
from charts_py.review.unused_inputs.check import find_unused_inputs
from charts_py.review.unused_inputs.model import SourceChange, SourceVersion


def review_kustomizations(
    kustomizations: Sequence[Kustomization], root: Path, base: str, cache: Cache
) -> Report:
    """Return the risks and notes for the kustomizations whose inputs differ from the commit `base`."""
    git_root = (find_git_root(root) or root).resolve()
    changes = []
    not_built = []
    with (
        Repository(git_root, commit_tree(git_root, base), cache=cache) as before,
        Repository(git_root, working_tree(git_root), cache=cache) as after,
    ):
        for kustomization in kustomizations:
            directory = os.path.relpath(kustomization.file.parent.resolve(), git_root)
            request = Request(settings={"path": directory}, build_options=kustomization.build_options)
            try:
                change = _source_change(before, after, request, f"{directory}/{kustomization.file.name}")
            except NotRenderedError:
                not_built.append(directory)
                continue
            if change is not None:
                changes.append(change)
        unused = find_unused_inputs(changes)

    notes = unused.notes
    if not_built:
        notes.append(
            "The search for unused Helm values and patches omits these kustomizations, which could not be "
            f"built: {join_truncated(not_built, 10)}."
        )
    return Report(risks=[each.file_risk for each in unused.confirmed], notes=notes)


def _source_change(before: Repository, after: Repository, request: Request, file: str) -> SourceChange | None:
    """Build both versions of a kustomization. Return None if the change cannot have left an input unused."""
    new = SourceVersion(after, request)
    if not _has_patches_or_charts(new):
        return None

    paths = after.find_inputs(request).paths | before.find_inputs(request).paths
    changed = frozenset(path for path in paths if before.tree.read(path) != after.tree.read(path))
    if not changed:
        return None

    old = None
    old_objects: Sequence[Manifest] = ()
    with suppress(NotRenderedError):  # A kustomization that did not build counts as a new one.
        candidate = SourceVersion(before, request)
        if candidate.source.type is SourceType.KUSTOMIZE:
            old_objects = candidate.render()
            old = candidate

    return SourceChange(
        old=old,
        new=new,
        base=before,
        file=file,
        inputs=after.find_inputs(request).paths,
        changed_paths=changed,
        old_objects=old_objects,
        new_objects=new.render(),
    )


def _has_patches_or_charts(version: SourceVersion) -> bool:
    references = version.references
    for settings in references.kustomizations.values():
        if settings.get("patches") or settings.get("patchesjson6902"):
            return True
    return bool(references.charts)

"""Find the lines from which an object, or a change to it, comes."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cache
from typing import Final

from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.step1_git_tree.manifest_files import ObjectDocument
from charts_py.argocd_repository.step1_git_tree.snapshot import ancestors
from charts_py.argocd_repository.step5_objects.placement import PlacedManifest
from charts_py.contract.finding import Cause
from charts_py.contract.manifest import ObjectId
from charts_py.contract.text_encoding import decode
from charts_py.inputs.positions import Mark
from charts_py.review.change import Change
from charts_py.review.line_matcher import LineMatcher
from charts_py.validation.schemas.check import field_name

_MAX_CAUSES: Final = 5
_MAX_COMPARED_LINES: Final = 5000
"""Each changed object is compared with every edited line."""
_TEMPLATE: Final = re.compile(r"(.*/)?(templates|crds)/[^_]*\.(ya?ml|json)")
"""A Helm template that produces objects of its own, unlike a file of helpers."""


def locate(revision: RepositoryRevision, placed: PlacedManifest, field: str) -> Cause:
    """Return the position of a field such as `spec.ports[0].name`, or of its closest ancestor.

    An object from a kustomization is located in the resource of the same kind and name, if there is one.
    """
    path, document = placed.path, placed.document
    if document.written is None and placed.target is not None:
        versions = _written_versions(revision, placed)  # A resource is longer than its patches.
        path, document = max(versions, key=lambda each: len(str(each[1].manifest)), default=(path, document))
    line, column, _ = document.written.locate(field) if document.written is not None else Mark(1, 1)
    return Cause(file=path, line=line, column=column, path=field)


def _written_versions(
    revision: RepositoryRevision, placed: PlacedManifest
) -> Iterator[tuple[str, ObjectDocument]]:
    if placed.target is None:
        return
    for path in sorted(filter(revision.contents.is_plain_file, placed.target.inputs)):
        for document in revision.contents.file(path).documents:
            identity = ObjectId.of(document.manifest)
            if (identity.kind, identity.name) == (placed.identity.kind, placed.identity.name):
                yield path, document


class Causes:
    """Traces changed objects to the edits between two revisions."""

    def __init__(self, revisions: Sequence[RepositoryRevision], changed_paths: frozenset[str]) -> None:
        self._before, self._after = revisions
        self._changed_paths = changed_paths
        self._edited_lines = cache(self._find_edited_lines)

    def of_change(
        self, old: PlacedManifest | None, new: PlacedManifest | None, changes: Sequence[Change]
    ) -> Sequence[Cause | str]:
        placed = new or old
        assert placed is not None
        if placed.document.written is not None and placed.generated is None:
            return list(self._of_written(placed, changes, is_removed=new is None))

        files = sorted(self._candidate_files(old, new))
        words = _words(changes) or {placed.identity.name}
        lines = self._best_lines(files, words)

        # A version label matches a line of Chart.yaml, which must not displace the object's own template.
        if placed.path in files and self._after.contents.is_chart_template(placed.path):
            lines = list(dict.fromkeys([*self._best_lines([placed.path], words)[:1], *lines]))
        return lines[:_MAX_CAUSES] or files or [placed.path]

    def _candidate_files(self, old: PlacedManifest | None, new: PlacedManifest | None) -> set[str]:
        """Return the changed files that most probably cause the change of a rendered object."""
        sides = [side for side in (old, new) if side is not None]
        inputs: set[str] = set()
        for side in sides:
            inputs |= self._changed_inputs(side)
        files = {path for path in inputs if not self._is_about_other_objects(path, sides)}

        # An unchanged template can still give another result, if the Application or its parent changes.
        requests = {side and side.target and side.target.request_key for side in (old, new)}
        if not files or len(requests) > 1:
            for side in sides:
                files |= self._changed_definitions(side)
        return files or inputs

    def _best_lines(self, files: Sequence[str], words: set[str]) -> list[Cause]:
        """Return the edited lines that contain one of the words, or else the first one of each file."""
        matching = []
        first_lines: dict[str, Cause] = {}
        for path in files:
            for number, line in self._edited_lines(path):
                first_lines.setdefault(path, Cause(file=path, line=number))
                if any(word in line for word in words):
                    matching.append(Cause(file=path, line=number))
        return matching or list(first_lines.values())

    def _of_written(
        self, placed: PlacedManifest, changes: Sequence[Change], *, is_removed: bool
    ) -> Iterator[Cause]:
        revision = self._before if is_removed else self._after
        if not changes:
            yield replace(locate(revision, placed, ""), path="removed" if is_removed else "")
        for change in changes[:_MAX_CAUSES]:
            steps = change.steps[:-1] if change.op == "remove" else change.steps
            yield replace(locate(revision, placed, field_name(steps)), path=change.path)

    def _changed_inputs(self, placed: PlacedManifest) -> frozenset[str]:
        return self._changed_paths & placed.target.inputs if placed.target is not None else frozenset()

    def _changed_definitions(self, placed: PlacedManifest) -> frozenset[str]:
        application = placed.generated or placed.application
        if application is None:
            return frozenset()
        files = application.changed_files(self._changed_paths)
        if files or placed.generated is None:
            return files

        # A Git generator adds or removes an Application together with its directory.
        directories = set(self._after.local_paths(application))
        return frozenset(path for path in self._changed_paths if directories.intersection(ancestors(path)))

    def _is_about_other_objects(self, path: str, sides: Sequence[PlacedManifest]) -> bool:
        if any(path == side.path for side in sides):
            return False
        if self._after.contents.chart_of(path):
            return _TEMPLATE.fullmatch(path) is not None
        documents = self._before.contents.file(path).documents + self._after.contents.file(path).documents
        identity = sides[0].identity
        return bool(documents) and not any(
            each.manifest["kind"] == identity.kind and each.manifest["metadata"]["name"] in identity.name
            for each in documents
        )

    def _find_edited_lines(self, path: str) -> list[tuple[int, str]]:
        """Return the number and text of the added lines, and of the removed ones at their former place."""
        old, new = (
            decode(revision.contents.content(path), "replace").splitlines()
            for revision in (self._before, self._after)
        )
        if max(len(old), len(new)) > _MAX_COMPARED_LINES:
            return []
        edited = []
        for tag, old_start, old_end, new_start, new_end in LineMatcher(old, new).get_opcodes():
            if tag == "delete":
                edited += [(number + 1, old[number]) for number in range(old_start, old_end)]
            elif tag != "equal":
                edited += [(number + 1, new[number]) for number in range(new_start, new_end)]
        return edited


def _words(changes: Sequence[Change]) -> set[str]:
    """Return the texts by which an edited line is recognized: the new values, and the tags of images."""
    words = set()
    for change in changes:
        value = change.old if change.op == "remove" else change.new
        if isinstance(value, str | int | float):
            words.add(str(value).lower() if isinstance(value, bool) else str(value).rpartition(":")[2])
    return words - {""}

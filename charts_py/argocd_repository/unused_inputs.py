"""Run `review.unused_inputs` on the charts and kustomizations that a change affects."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.step4_sources.reader import with_built_in_apis
from charts_py.argocd_repository.step4_sources.targets import Target
from charts_py.argocd_repository.step5_objects.selection import Selection
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest
from charts_py.contract.risks import RiskRule
from charts_py.renderers.objects import RepeatedKey, repeated_keys_of
from charts_py.review.model import Report
from charts_py.review.unused_inputs.check import UnusedInput, find_unused_inputs
from charts_py.review.unused_inputs.model import SourceChange, SourceVersion
from charts_py.review.unused_inputs.repeated_keys import newly_repeated, repetition_risk


def with_unused_inputs(report: Report, selection: Selection) -> Report:
    """Add the risks and notes."""
    _, after = selection.revisions
    unused = find_unused_inputs(list(_source_changes(selection)))
    other_readers = _files_with_other_readers(after, selection) if unused.confirmed else set()
    risks = list(report.risks)
    for unused_input in unused.confirmed:
        if unused_input.file not in other_readers or unused_input.risk.rule is RiskRule.KEY_REPEATED:
            risks.append(unused_input.file_risk)
    for repeated in _repeated_in_plain_files(selection):
        risks.append(UnusedInput(repeated.file, repetition_risk(repeated)).file_risk)
    return replace(report, risks=risks, notes=[*report.notes, *unused.notes])


def _repeated_in_plain_files(selection: Selection) -> Iterator[RepeatedKey]:
    before, after = selection.revisions
    applied = set(after.loose_paths())
    for target in selection.targets[after]:
        applied.update(target.plain_files or ())
    for path in sorted(applied & selection.changed_paths):
        if repeated := list(_repeated_keys(after, path)):
            yield from newly_repeated(_repeated_keys(before, path), repeated)


def _repeated_keys(revision: RepositoryRevision, path: str) -> Iterator[RepeatedKey]:
    for document in revision.contents.file(path).documents:
        if document.written is not None and not document.is_template:
            yield from repeated_keys_of(document.written, path)


def _files_with_other_readers(after: RepositoryRevision, selection: Selection) -> set[str]:
    """Return the changed files that an ApplicationSet generator or an unrendered source reads too."""
    rendered = {each.request_key for each in selection.targets[after] if not after.reader.output(each).error}
    files: set[str] = set()
    for target in after.targets:
        if target.application is None:
            continue
        files |= target.application.generator_files
        if target.plain_files is None and target.request_key not in rendered:
            files |= target.inputs
    return files & selection.changed_paths


def _source_changes(selection: Selection) -> Iterator[SourceChange]:
    before, after = selection.revisions
    old_targets = group_by(filter(_is_rendered, selection.targets[before]), lambda target: target.owner)
    for target in filter(_is_rendered, selection.targets[after]):
        old = _predecessor(target, old_targets.get(target.owner, ()))
        if after.reader.output(target).error or (old is not None and old.key == target.key):
            continue
        yield SourceChange(
            old=_version(before, old) if old else None,
            new=_version(after, target),
            base=before.reader.repository,
            file=after.file_of(target),
            is_generated=_is_generated(target),
            inputs=target.inputs,
            changed_paths=selection.changed_paths & target.inputs.union(old.inputs if old else ()),
            old_objects=_objects(before, old) if old else (),
            new_objects=_objects(after, target),
            old_repeated_keys=before.reader.output(old).repeated_keys if old else (),
            new_repeated_keys=after.reader.output(target).repeated_keys,
        )


def _is_rendered(target: Target) -> bool:
    return target.plain_files is None and target.error is None


def _is_generated(target: Target) -> bool:
    application = target.application
    if application is None:
        return False
    return application.owner.kind == "ApplicationSet" or application.definition.document.written is None


def _predecessor(target: Target, candidates: Sequence[Target]) -> Target | None:
    """Return the most similar source that an Application of the same name had before the change."""

    def similarity(other: Target) -> tuple[bool, bool, bool, int]:
        return (
            other.request_key == target.request_key,
            other.request.settings.get("chart") == target.request.settings.get("chart"),
            other.directory == target.directory,
            len(other.inputs & target.inputs),
        )

    return max(candidates, key=similarity, default=None)


def _version(revision: RepositoryRevision, target: Target) -> SourceVersion:
    return SourceVersion(revision.reader.repository, with_built_in_apis(target.request))


def _objects(revision: RepositoryRevision, target: Target) -> list[Manifest]:
    return [each.document.manifest for each in revision.reader.output(target).objects]

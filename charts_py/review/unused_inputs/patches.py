"""Find the kustomize patches whose target matches no object. Kustomize skips them without a message."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any, Final, NamedTuple

from charts_py.contract.accessors import mappings, string_map
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.risks import RiskRule
from charts_py.renderers.errors import BrokenSourceError
from charts_py.renderers.source import SourceType
from charts_py.review.helm_values import parse_mapping
from charts_py.review.unused_inputs.model import SourceChange, SourceVersion, Suspect

_FAILING_PATCH: Final = '[{"op": "test", "path": "/kind", "value": "-"}]'
"""Fails the build if it is applied to any object, so kustomize itself decides what a target matches."""


class _Patch(NamedTuple):
    file: str
    target: Mapping[str, str]
    failing_version: Callable[[], SourceVersion]

    @property
    def description(self) -> str:
        return ", ".join(f"{field} {value}" for field, value in sorted(self.target.items()))

    def matches_nothing(self) -> bool:
        try:
            self.failing_version().render()
        except BrokenSourceError:
            return False
        return True


def unmatched_patches(change: SourceChange) -> Iterator[Suspect]:
    patches = list(_patches(change.new, change.file))
    if not patches:
        return
    old_patches = list(_patches(change.old, change.file)) if change.old else []
    remaining = set(map(_selectable_fields, change.new_objects))
    lost = [each for each in change.old_objects if _selectable_fields(each) not in remaining]

    for patch in patches:
        old = next(
            (each for each in old_patches if (each.file, each.target) == (patch.file, patch.target)), None
        )
        if old is None and not _is_inherited(patch, change):
            yield _suspect(patch, "matches no object", patch.matches_nothing)
        elif old is not None and _may_have_matched(patch.target, lost):
            yield _suspect(patch, "no longer matches any object", partial(_stops_matching, old, patch))


def _suspect(patch: _Patch, outcome: str, confirm: Callable[[], bool]) -> Suspect:
    risk = Finding(
        RiskRule.PATCH_UNMATCHED,
        f"the patch for {patch.description} {outcome}, so it has no effect",
        "correct its target, which can select only the objects of this kustomization",
    )
    return Suspect(file=patch.file, subject=patch.description, risk=risk, confirm=confirm)


def _stops_matching(old: _Patch, new: _Patch) -> bool:
    return new.matches_nothing() and not old.matches_nothing()


def _is_inherited(patch: _Patch, change: SourceChange) -> bool:
    """Return whether the source only starts to use an existing patch, such as one in a shared component."""
    if patch.file not in change.new.references.kustomizations:
        return change.is_generated and change.old is None
    settings = parse_mapping(change.base.tree.read(patch.file))
    return any(target == patch.target for target, _ in _failing_variants(settings))


def _selectable_fields(manifest: Manifest) -> tuple[object, ...]:
    return ObjectId.of(manifest), manifest["apiVersion"]


def _may_have_matched(target: Mapping[str, str], objects: Sequence[Manifest]) -> bool:
    """Compare the literal parts of a target, so that a new hash suffix does not cause a build per patch."""
    kind, name = target.get("kind", ""), target.get("name", "")
    for identity in map(ObjectId.of, objects):
        if kind.isalnum() and kind != identity.kind:
            continue
        if name in identity.name or not name.replace("-", "").isalnum():
            return True
    return False


def _patches(version: SourceVersion, application_file: str) -> Iterator[_Patch]:
    if version.source.type is not SourceType.KUSTOMIZE:
        return
    for target, options in _failing_variants(version.source.options):
        yield _Patch(application_file, target, partial(version.with_options, **options))
    for file in version.references.kustomizations:
        for target, settings in _failing_variants(parse_mapping(version.repository.tree.read(file))):
            yield _Patch(file, target, partial(version.with_file, file, settings))


def _failing_variants(settings: Mapping[str, Any]) -> Iterator[tuple[dict[str, str], dict[str, Any]]]:
    """Yield each patch's target, and the settings in which the failing patch replaces that patch."""
    for field in ("patches", "patchesJson6902"):
        entries = mappings(settings, field)
        for entry in entries:
            if target := string_map(entry, "target"):
                failing = {"target": entry["target"], "patch": _FAILING_PATCH}
                yield target, {**settings, field: [failing if each is entry else each for each in entries]}

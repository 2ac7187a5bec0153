"""Attributes objects, fields, errors and findings to lines of the user's app. No I/O."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from charts_py.causes.app_sources import Action, AppSource, Line, overlaps, source_of
from charts_py.contract import names
from charts_py.contract.finding import Finding
from charts_py.contract.grouping import group_by
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.repository import APP

if TYPE_CHECKING:
    from charts_py.causes.recording import Call


class PlacedObject(NamedTuple):
    directory: str
    """`LAYER/COMPONENT`, relative to the directory of the region."""
    manifest: Manifest
    path: str
    """The construct path."""
    original: Manifest | None
    """The object before the app changed it, or None if the app created it."""

    def converted(self, convert: Callable[[Manifest], Manifest]) -> PlacedObject:
        """Convert the manifest and its original, so that the change is not attributed to the user's app."""
        manifest = convert(self.manifest)
        if manifest is self.manifest is self.original:
            return self
        original = manifest if self.manifest is self.original else self.original and convert(self.original)
        return self._replace(manifest=manifest, original=original)


def changed_fields(before: Any, after: Any, field: str = "") -> Iterator[str]:
    """Yield the dotted paths at which two values differ. A list whose length differs is one field."""
    if isinstance(before, dict) and isinstance(after, dict):
        for key in before | after:
            inner = f"{field}.{key}" if field else key
            if key in before and key in after:
                yield from changed_fields(before[key], after[key], inner)
            else:
                yield inner
    elif isinstance(before, list) and isinstance(after, list) and len(before) == len(after):
        for index, pair in enumerate(zip(before, after, strict=True)):
            yield from changed_fields(*pair, f"{field}[{index}]")
    elif before != after:
        yield field


def pointer_to_path(pointer: str, manifest: Any) -> str:
    """Convert a JSON pointer to a dotted path. The manifest distinguishes list indexes from numeric keys."""
    field, value = "", manifest
    for step in (token.replace("~1", "/").replace("~0", "~") for token in pointer.split("/")[1:]):
        if isinstance(value, list):
            if not step.isdecimal() or int(step) >= len(value):
                break
            field, value = f"{field}[{step}]", value[int(step)]
        else:
            field = f"{field}.{step}" if field else step
            value = value.get(step) if isinstance(value, dict) else None
    return field


def _contains(outer: str, path: str) -> bool:
    return not outer or path == outer or path.startswith(f"{outer}/")


def charts_of(objects: Iterable[PlacedObject], releases: Iterable[str]) -> dict[ObjectId, str]:
    """Return the chart of each of the user's objects: its Helm release, or else its top-level chart.

    A directory of custom manifests that has its own Application counts as a chart.
    """
    release_paths = set(releases)
    charts = {}
    for placed in objects:
        if placed.original is None:
            parent = placed.path.rpartition("/")[0]
            chart = parent if parent in release_paths else placed.path.partition("/")[0]
            charts[ObjectId.of(placed.manifest)] = chart
        elif placed.directory.startswith(f"{names.APP_PART}/"):
            charts[ObjectId.of(placed.manifest)] = placed.directory.split("/")[1]
    return charts


def line_of_construct(calls: Sequence[Call], path: str, action: Action = "created") -> Line:
    """Return the line that created or removed a construct, falling back to its nearest ancestor."""
    matching = [call for call in reversed(calls) if call.action == action and _contains(call.path, path)]
    if not matching and action != "created":
        return line_of_construct(calls, "")
    return max(matching, key=lambda call: len(call.path)).line if matching else Line(APP, 1)


def last_line(calls: Sequence[Call], path: str) -> Line:
    """Return the line that last patched a construct, or the line that created it if it has no patch."""
    patches = [call for call in calls if call.action == "patched" and call.path == path]
    return patches[-1].line if patches else line_of_construct(calls, path)


_FAILED_OBJECT: Final = re.compile(
    r"Failed serializing construct at path '(.*?)' with name '.*?': (.*)", re.S
)
_FAILED_VALIDATION: Final = re.compile(r"Validation failed.*?\n\s*(?:\[\] )?\[(.*?)\] ", re.S)
"""The validation of `allow_from` belongs to the app, whose path is empty, and then names the connection."""


def line_of_error(calls: Sequence[Call], message: str) -> tuple[Line, str]:
    """Return the line that a cdk8s synthesis error is about, and the message to show."""
    match = _FAILED_OBJECT.search(message)
    if match is not None:
        path, reason = match[1], match[2].removeprefix("Error: ")
        patches = (call for call in calls if call.action == "patched" and call.path == path)
        failed = next((call.line for call in patches if f"JsonPatch for {call.pointer}: " in reason), None)
        return failed or last_line(calls, path), f"{path}: {reason}"
    match = _FAILED_VALIDATION.search(message)
    return line_of_construct(calls, match[1] if match else ""), message


def app_sources(
    calls: Sequence[Call], objects: Iterable[PlacedObject], removed: Mapping[str, ObjectId]
) -> list[AppSource]:
    """Return the source map of a region.

    Args:
        calls: The recorded calls of the user's app.
        objects: The objects of the region.
        removed: NovaCron's objects that the app removed, by construct path.
    """
    by_path = group_by(calls, lambda call: call.path)

    sources = []
    for path, identity in removed.items():
        removed_at = line_of_construct(_calls_above(by_path, path), path, "removed")
        sources.append(source_at(identity, "removed", "", removed_at))

    for placed in objects:
        if placed.original is placed.manifest:
            continue
        created_at = line_of_construct(_calls_above(by_path, placed.path), placed.path)
        patches = _patches(by_path.get(placed.path, ()), placed.manifest)
        if placed.original is None:
            sources += _sources_of_created(placed.manifest, created_at, patches)
        else:
            sources += _sources_of_modified(placed.original, placed.manifest, created_at, patches)
    return sources


class _Patch(NamedTuple):
    field: str
    """Empty if the patch can change any field."""
    line: Line


def _patches(calls: Iterable[Call], manifest: Manifest) -> list[_Patch]:
    patches = []
    for call in calls:
        if call.action == "patched":
            patches.append(_Patch(pointer_to_path(call.pointer, manifest), call.line))
    return patches


def _calls_above(by_path: Mapping[str, Sequence[Call]], path: str) -> list[Call]:
    """Return the calls on the app, and on each construct from there down to `path`."""
    segments = path.split("/")
    calls: list[Call] = []
    for depth in range(len(segments) + 1):
        calls += by_path.get("/".join(segments[:depth]), ())
    return calls


def _sources_of_created(
    manifest: Manifest, created_at: Line, patches: Sequence[_Patch]
) -> Iterator[AppSource]:
    identity = ObjectId.of(manifest)
    yield source_at(identity, "created", "", created_at)

    last_lines = {patch.field: patch.line for patch in patches if patch.field}
    for field, line in last_lines.items():
        yield source_at(identity, "patched", field, line)


def _sources_of_modified(
    original: Manifest, manifest: Manifest, created_at: Line, patches: Sequence[_Patch]
) -> Iterator[AppSource]:
    identity = ObjectId.of(manifest)
    for field in changed_fields(original, manifest):
        yield source_at(identity, "patched", field, _line_of_change(field, created_at, patches))

    # A patch that renames the object removes the object with the old name.
    old_identity = ObjectId.of(original)
    if old_identity != identity and patches:
        yield source_at(old_identity, "removed", "", patches[-1].line)


def _line_of_change(field: str, created_at: Line, patches: Sequence[_Patch]) -> Line:
    for patch in reversed(patches):
        if not patch.field or overlaps(patch.field, field):
            return patch.line
    # Chart labels and resolvers change objects without a patch.
    return patches[-1].line if patches else created_at


def source_at(identity: ObjectId, action: Action, field: str, line: Line) -> AppSource:
    return AppSource(
        object=identity, action=action, field=field, file=line.file, line=line.number, callers=line.callers
    )


def with_app_causes(
    findings: Iterable[Finding],
    sources: Collection[AppSource],
    without_app: Iterable[Finding],
    hand_written: Collection[ObjectId],
) -> list[Finding]:
    """Return the findings, with a line of the app for those that the region does not have without it.

    A `hand_written` object has its own line, which is better than a guess.
    """
    baseline = {(finding.rule, finding.object, finding.field) for finding in without_app}
    by_object = group_by(sources, lambda source: source.object)
    result = []
    for finding in findings:
        is_new = (finding.rule, finding.object, finding.field) not in baseline
        candidates = sources
        if finding.object in by_object:
            candidates = by_object[finding.object]
        elif finding.object in hand_written:
            candidates = [
                each for each in sources if finding.target and each.object.name == finding.target.name
            ]
        result.append(with_app_cause(finding, candidates) if is_new else finding)
    return result


def with_app_cause(finding: Finding, sources: Collection[AppSource]) -> Finding:
    """Return the finding with the app line that most likely causes it."""
    changes = [entry for entry in sources if entry.action != "created"]
    object_changes = [entry for entry in changes if entry.object == finding.object]
    candidates = (
        # A finding about an unknown key is located at the parent.
        *(entry for entry in object_changes if _is_rejected(entry.field, finding)),
        source_of(sources, finding.object, finding.field),
        *(entry for entry in sources if entry.object == finding.object),
        *(
            entry
            for entry in (*changes, *sources)
            if finding.target and entry.object.name == finding.target.name
        ),
        *(entry for entry in changes if entry.object.name == finding.object.name),
        *changes,
        *sources,
    )
    source = next(filter(None, candidates), None)
    if source is None:
        return finding
    is_app_object = source.action == "created" and source.object == finding.object
    return replace(
        finding, cause=replace(source.cause, path=finding.field) if is_app_object else source.cause
    )


def _is_rejected(field: str, finding: Finding) -> bool:
    parent, _, key = field.rpartition(".")
    return bool(key) and parent == finding.field and key in (*finding.rejected, finding.missing)

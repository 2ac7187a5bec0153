"""Compare a directory with its version at a commit, and pass the changed objects to `charts_py.review`."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache
from typing import Final, NamedTuple

from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.program.wording import join_truncated, pluralize
from charts_py.fleet.problem import FleetError
from charts_py.rendered import notes
from charts_py.rendered.lines import locate
from charts_py.rendered.placement import PlacedObject, Placement
from charts_py.rendered.removal import ORPHANED, Removals
from charts_py.rendered.revision import Revision, read_revisions
from charts_py.rendered.snapshot import Snapshot, is_below
from charts_py.review.change import Change, changes
from charts_py.review.model import Effect, ObjectReview, OtherFile, Report, Verdict
from charts_py.review.region_objects import RegionObjects
from charts_py.review.review import VersionPairs, judge_objects
from charts_py.validation.schemas.check import field_name

_MAX_CAUSES: Final = 5
_MAIN_BRANCHES: Final = ("", "HEAD", "main", "master")

_Index = dict[tuple[str, ObjectId], list[PlacedObject]]
"""The definitions of each object, by its cluster and identity. There is usually one."""


class _Pair(NamedTuple):
    """An object before and after the change."""

    old: PlacedObject | None
    new: PlacedObject | None

    @property
    def latest(self) -> PlacedObject:
        placed = self.new or self.old
        assert placed is not None
        return placed


def compare_directory(
    working_tree: Snapshot, base: str, named_clusters: Mapping[str, str], *, full: bool
) -> Report:
    """Return the report for the changes since the commit `base`. With `full`, no note is shortened.

    Raises:
        UserError: The directory has no manifests, or the change makes a manifest file invalid.
    """
    snapshots = replace(working_tree, commit=base), working_tree
    revisions, guessed_repository = read_revisions(*snapshots)
    placement = Placement(revisions, named_clusters)
    changed_paths = working_tree.changed_paths(base)
    _check_input(placement)
    comparison = _Comparison(placement)
    pairs = list(comparison.changed_pairs())
    verdicts = comparison.verdicts(pairs)
    covered = {placed.path for pair in pairs for placed in pair if placed is not None}
    limit = None if full else notes.MAX_NAMES
    unknown = {*placement.skipped, *notes.unbuilt_kustomizations(placement)}.intersection(changed_paths)
    omission = f"the report omits {pluralize(len(unknown), 'changed file')} that it cannot read as manifests"
    return Report(
        verdicts=verdicts,
        other_files=[OtherFile(path=path) for path in changed_paths if path not in covered],
        warning=omission if unknown else "",
        base=base,
        notes=(
            *_assumptions(pairs, limit),
            *notes.input_notes(placement, guessed_repository, limit=limit, first=changed_paths),
            *_invalid_file_notes(placement, limit),
        ),
    )


def _check_input(placement: Placement) -> None:
    before, after = (revision.contents.files for revision in placement.revisions)
    problems = []
    for path, file in after.items():
        previous = before.get(path)
        # Ignoring the file would report its objects as pruned, or as unchanged if it defines an Application.
        is_relevant = is_below(path, placement.directory) or (previous is not None and previous.documents)
        if is_relevant and (previous is None or previous.content != file.content):
            problems += [replace(error, file=path) for error in file.errors]
    if problems:
        raise FleetError(problems)
    for files in (before, after):
        for path, file in files.items():
            if is_below(path, placement.directory) and (file.documents or file.skip_reason):
                return
    raise UserError(
        f"{placement.directory} contains no Kubernetes manifests, either now or at the base commit; pass the "
        "directory of your rendered .yaml, .yml or .json files to --directory"
    )


def _invalid_file_notes(placement: Placement, limit: int | None) -> Iterator[str]:
    before, after = (_invalid_paths(revision, placement.directory) for revision in placement.revisions)
    if after:
        listed = join_truncated(sorted(after), limit)
        yield f"Skipped invalid files, which novacron validate explains: {listed}."
    if before - after:
        listed = join_truncated(sorted(before - after), limit)
        yield f"These files are invalid at the base commit, so their objects count as new: {listed}."


def _invalid_paths(revision: Revision, directory: str) -> set[str]:
    return {
        path for path, file in revision.contents.files.items() if file.errors and is_below(path, directory)
    }


def _assumptions(pairs: Sequence[_Pair], limit: int | None) -> Iterator[str]:
    changed = [pair.latest for pair in pairs]
    clusters = notes.assumed_clusters(changed, limit)
    if clusters:
        yield (
            "Where no Application in this repository syncs a changed file, the report assumes that it "
            f"belongs to {clusters} and that removed objects are pruned. To choose the clusters, pass "
            "--cluster."
        )
    pinned = set()
    for application in {placed.application for placed in changed if placed.application is not None}:
        for source in application.sources:
            revision = text(source.settings, "targetRevision")
            if source.path and revision not in _MAIN_BRANCHES:
                pinned.add(f"{application.name} ({revision})")
    if pinned:
        listed = join_truncated(sorted(pinned), limit)
        yield f"The change is assumed to reach the targetRevision of these Applications: {listed}."


class _Comparison:
    def __init__(self, placement: Placement) -> None:
        self._before, self._after = placement.revisions
        self._removals = Removals(placement)
        self._old, self._new = (_index(placement, revision) for revision in placement.revisions)
        self._by_kind: dict[str, dict[str, list[Manifest]]] = {}
        self._region_objects = cache(self._objects_of)
        for (cluster, identity), definitions in self._new.items():
            self._by_kind.setdefault(cluster, {}).setdefault(identity.kind, []).append(
                definitions[-1].manifest
            )

    def changed_pairs(self) -> Iterator[_Pair]:
        for key in dict.fromkeys((*self._new, *self._old)):
            definitions = self._new.get(key, [])
            is_synced = any(placed.application for placed in definitions)
            for old, new in _pair_definitions(self._old.get(key, []), definitions):
                if old is not None and old.application is not None and not is_synced:
                    yield _Pair(old, None)  # It is removed, or moves to a file that no Application syncs.
                elif old is None or new is None or self._handover(old, new) or _differs(old, new):
                    yield _Pair(old, new)

    def verdicts(self, pairs: Sequence[_Pair]) -> list[Verdict]:
        reviews = {}
        version_pairs = VersionPairs()
        causes: dict[tuple[str, ObjectId], list[str]] = {}
        for pair in pairs:
            placed = pair.latest
            versions = version_pairs.compare(*(None if side is None else side.manifest for side in pair))
            review = replace(self._locate(pair), old=versions.old, new=versions.new, changes=versions.changes)
            reviews[placed.cluster, placed.identity, versions.fingerprint] = (
                review,
                placed.path,
                versions.fingerprint,
            )
            causes.setdefault((placed.cluster, placed.identity), []).extend(
                self._causes(pair, review.changes)
            )
        verdicts = []
        for verdict in judge_objects(reviews.values()):
            lines = [line for cluster in verdict.clusters for line in causes[cluster, verdict.object]]
            verdicts.append(replace(verdict, causes=tuple(dict.fromkeys(lines))))
        return verdicts

    def _locate(self, pair: _Pair) -> ObjectReview:
        """Build the review of an object from its old and new location, without its content."""
        placed = pair.latest
        removal = None
        if pair.new is None and placed.application is not None:
            removal = self._removals.outcome(placed.application, placed.manifest)
        return ObjectReview(
            cluster=placed.cluster,
            argocd_cluster=placed.cluster,
            object=placed.identity,
            old=None,
            new=None,
            application=placed.application.name if placed.application else "",
            region_objects=self._region_objects(placed.cluster),
            removal=None if removal is ORPHANED else removal,
            no_longer_synced=removal is ORPHANED,
            layers=self._handover(pair.old, pair.new) if pair.old and pair.new else None,
        )

    def _objects_of(self, cluster: str) -> RegionObjects:
        by_kind = self._by_kind.get(cluster, {})
        return RegionObjects(lambda kind: by_kind.get(kind, ()), by_kind.keys)

    def _handover(self, old: PlacedObject, new: PlacedObject) -> tuple[str, str] | None:
        """Return both Applications if the object moves to another one, and the old one may delete it."""
        if old.application is None or new.application is None:
            return None
        if self._removals.key(old.application) == self._removals.key(new.application):
            return None
        if self._removals.outcome(old.application, old.manifest).effect is not Effect.PRUNED:
            return None
        return old.application.name, new.application.name

    def _causes(self, pair: _Pair, differences: Sequence[Change]) -> Iterator[str]:
        placed = pair.latest
        content = (self._after if pair.new else self._before).contents.files[placed.path].content
        if not differences:
            cause = locate(placed.path, content, placed.document, "")
            yield str(cause if pair.new else replace(cause, path="removed"))
        for change in differences[:_MAX_CAUSES]:
            steps = change.steps[:-1] if change.op == "remove" else change.steps
            yield str(
                replace(locate(placed.path, content, placed.document, field_name(steps)), path=change.path)
            )


def _differs(old: PlacedObject, new: PlacedObject) -> bool:
    if old.document is new.document and old.identity == new.identity:
        return False  # Equal files share their documents.
    return bool(changes(old.manifest, new.manifest))


def _index(placement: Placement, revision: Revision) -> _Index:
    index: _Index = {}
    for placed in placement.objects(revision):
        index.setdefault((placed.cluster, placed.identity), []).append(placed)
    return index


def _pair_definitions(old: Sequence[PlacedObject], new: Sequence[PlacedObject]) -> Iterator[_Pair]:
    """Pair the definitions of one object, by file where possible.

    While any definition remains, the object is not removed. A surplus definition is compared with the last
    one of the other revision, which is the one that Argo CD applies.
    """
    unpaired_old, unpaired_new = list(old), []
    for placed in new:
        same_file = [candidate for candidate in unpaired_old if candidate.path == placed.path]
        if same_file:
            unpaired_old.remove(same_file[0])
            yield _Pair(same_file[0], placed)
        else:
            unpaired_new.append(placed)
    for placed in unpaired_new:
        previous = unpaired_old.pop(0) if unpaired_old else None
        yield _Pair(previous or (old[-1] if old else None), placed)
    for placed in unpaired_old:
        yield _Pair(placed, new[-1] if new else None)

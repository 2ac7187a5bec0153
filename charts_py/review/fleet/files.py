"""Turn the changed files of `generated/` and `argocd/` into objects to review."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache, partial
from itertools import chain
from typing import Final, NamedTuple

from charts_py.contract import labels
from charts_py.contract.accessors import text
from charts_py.contract.argocd import objects as argo
from charts_py.contract.deletion_protection import with_annotation
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import (
    ARGOCD,
    FORGOTTEN_FILE,
    GRANTS_FILE,
    HELM_RECORD_SUFFIX,
    containing_layer_directory,
    is_moved_copy,
)
from charts_py.contract.risks import RiskRule
from charts_py.generated_files.argocd_files import argocd_objects, is_rollout_file
from charts_py.generated_files.destinations import (
    Destinations,
    TargetCluster,
    layer_of_regional_argocd,
)
from charts_py.generated_files.git_tree import ChangedFile
from charts_py.inputs.documents import is_manifest_file, parse_objects
from charts_py.output.file_names import identity_of_file
from charts_py.output.index import INDEX_NAME
from charts_py.review.breakage.context import ValidationContext
from charts_py.review.fleet.known_risks import KnownRisks
from charts_py.review.fleet.locations import ChangedObject, Locator, ObjectInFile, ObjectKey, region_of
from charts_py.review.fleet.sync_notes import sync_note
from charts_py.review.fleet.takeovers import LiveKey, Takeover
from charts_py.review.model import ManifestLookup, ObjectReview, OtherFile, Verdict
from charts_py.review.redact import redacted
from charts_py.review.region_objects import RegionObjects, SyncedApplication
from charts_py.review.review import VersionPairs, judge_objects
from charts_py.review.unified_diff import Line, text_diff

_Contexts = Callable[[Sequence[str]], ValidationContext | None]

_BOOKKEEPING_FILES: Final = (INDEX_NAME, FORGOTTEN_FILE, GRANTS_FILE)

_COPY_DROPPED: Final = Finding(
    RiskRule.RECORD_DROPPED,
    "its copy in moved/ is dropped, so its previous Application prunes it in every region where the new one "
    "has not synced it yet",
    "make sure that both Applications have synced the move in every region",
)


def review_files(
    files: Iterable[ChangedFile],
    lookup: ManifestLookup,
    destinations: Destinations | None = None,
    takeovers: Mapping[LiveKey, Takeover] | None = None,
    contexts: _Contexts = lambda regions: None,
    *,
    files_in_git: Sequence[ChangedFile] | None = None,
) -> list[Verdict]:
    """Return a verdict for each changed object, the most severe first.

    Args:
        files: Every changed file, and every file of each layer that moves to another cluster.
        lookup: The other objects of the regions.
        destinations: The cluster of each layer before and after the change.
        takeovers: The added objects that a hand-written Application delivers.
        contexts: Returns what is needed to validate a cluster's regions. By default, none is validated.
        files_in_git: The change in Git, if overrides make `files` differ from it.

    Raises:
        UserError: A manifest file contains something other than manifests.
    """
    change = _FleetChange(
        list(files),
        lookup,
        destinations or Destinations(),
        takeovers or {},
        contexts,
        files_in_git=files_in_git,
    )
    return judge_objects(change.reviews(), lookup)


def other_files(files: Iterable[ChangedFile], verdicts: Iterable[Verdict]) -> list[OtherFile]:
    """Return the changed files that no verdict covers, except the records that only NovaCron reads."""
    covered = {path for verdict in verdicts for path in verdict.files}
    others = []
    for file in files:
        name = file.path.rpartition("/")[2]
        if file.path in covered or name in _BOOKKEEPING_FILES or name.endswith(HELM_RECORD_SUFFIX):
            continue
        diff: tuple[Line, ...] = ()
        if file.path.endswith(".jsonnet") and not is_moved_copy(file.path):
            diff = _redacted_diff(file)
        others.append(OtherFile(path=file.path, diff=diff))
    return others


def _redacted_diff(file: ChangedFile) -> tuple[Line, ...]:
    old_text = (file.old or b"").decode(errors="replace")
    new_text = (file.new or b"").decode(errors="replace")
    old, new = redacted({"text": old_text}, {"text": new_text})
    return text_diff(text(old, "text"), text(new, "text"))


class _ReviewInFile(NamedTuple):
    review: ObjectReview
    path: str
    fingerprint: str
    """See `VersionPair.fingerprint`."""


class _FleetChange:
    """The objects of the changed files, before and after the change."""

    def __init__(
        self,
        files: Sequence[ChangedFile],
        lookup: ManifestLookup,
        destinations: Destinations,
        takeovers: Mapping[LiveKey, Takeover],
        contexts: _Contexts,
        *,
        files_in_git: Sequence[ChangedFile] | None,
    ) -> None:
        self._lookup = lookup
        self._destinations = destinations
        self._takeovers = takeovers
        self._known_risks = KnownRisks(files, lookup, destinations, files_in_git)
        self._edited_paths = {file.path for file in files if file.old != file.new}
        self._pairs = VersionPairs()
        self._objects_of_regions = cache(partial(_objects_of_regions, lookup, destinations, contexts))

        self._old: dict[ObjectKey, ObjectInFile] = {}
        self._new: dict[ObjectKey, ObjectInFile] = {}
        for file in files:
            if is_manifest_file(file.path) or is_rollout_file(file.path):
                self._add_file(file)

        # These objects have a risk even if their own files are unchanged.
        self._unguarded = self._find_unguarded_objects(files)
        for key, entry in self._unguarded.items():
            if key not in self._old and key not in self._new:
                self._old[key] = self._new[key] = entry

        self._locator = Locator(
            destinations=destinations,
            old_layers={containing_layer_directory(entry.path) for entry in self._old.values()},
            moved_copies={file.path for file in files if file.new is not None and is_moved_copy(file.path)},
        )

    def reviews(self) -> Iterator[_ReviewInFile]:
        for key in self._new | self._old:
            entry = self._review(ChangedObject(key, self._old.get(key), self._new.get(key)))
            if _is_reported(entry.review):
                yield entry

    def _review(self, changed: ChangedObject) -> _ReviewInFile:
        path = changed.latest.path
        old = changed.old.manifest if changed.old else None
        new = changed.new.manifest if changed.new else None
        takeover = self._takeover(changed)
        if takeover is not None:
            old = takeover.manifest

        pair = self._pairs.compare(old, new)
        review = self._locator.locate(changed)(
            old=pair.old,
            new=pair.new,
            changes=pair.changes,
            taken_over_from=takeover.application if takeover and old else "",
            shares_cluster=changed.key.target in self._destinations.shared_clusters,
            region_objects=self._cluster_objects(changed.key.target, path),
            exists_in_other_region=partial(self._exists_in_other_region, path),
        )
        review = self._with_sync_note(review, path)

        risks = self._known_risks.of(review, path)
        if takeover is not None:
            risks += takeover.risks
        if new is not None and changed.key in self._unguarded:
            risks += (_COPY_DROPPED,)
        if risks:
            review = replace(review, known_risks=risks)
        return _ReviewInFile(review, path, pair.fingerprint)

    def _takeover(self, changed: ChangedObject) -> Takeover | None:
        target, identity = changed.key
        if changed.old is None and isinstance(target, TargetCluster):
            return self._takeovers.get((target.cluster, identity))
        return None

    def _with_sync_note(self, review: ObjectReview, path: str) -> ObjectReview:
        application = self._destinations.after.deployed.application_of(path)
        if application is None or application.definition is None:
            return review
        note = sync_note(review, application.definition)
        return replace(review, sync_note=note) if note else review

    def _cluster_objects(self, target: TargetCluster | str, path: str) -> RegionObjects:
        """Return the objects of a file's region, and those of other environments in the same cluster."""
        if isinstance(target, TargetCluster) and target in self._destinations.shared_clusters:
            return self._objects_of_regions(self._destinations.shared_clusters[target])
        return self._objects_of_regions((region_of(path),))

    def _exists_in_other_region(self, path: str) -> bool:
        return any(copy not in self._edited_paths for copy in self._lookup.copies(path))

    def _add_file(self, file: ChangedFile) -> None:
        old_objects = _parse(file.path, file.old) or {}  # An unreadable file never reached a cluster.
        new_objects = _parse(file.path, file.new)
        if new_objects is None:
            raise UserError(
                f"{file.path}: not a valid manifest file, possibly because of a merge conflict; "
                "run novacron synth to regenerate it, or delete it if NovaCron did not generate it"
            )

        targets = _targets(file.path, self._destinations)
        if targets.old is not None:
            self._old |= _by_key(targets.old, file.path, old_objects)
        if targets.new is not None:
            self._new |= _by_key(targets.new, file.path, new_objects)

    def _find_unguarded_objects(self, files: Sequence[ChangedFile]) -> dict[ObjectKey, ObjectInFile]:
        """Return each moved object that loses the copy that keeps its old Application from pruning it."""
        dropped_copies = [file.path for file in files if file.new is None and is_moved_copy(file.path)]
        if not dropped_copies:
            return {}

        directory_of = self._destinations.after.deployed.directory_of
        rewritten = {(directory_of(file.path), identity_of_file(file.path)) for file in files if file.new}

        unguarded = {}
        for path in dropped_copies:
            identity = identity_of_file(path)
            target = self._destinations.new(containing_layer_directory(path) or "")
            directory = directory_of(path)
            if identity is None or target is None or directory is None or (directory, identity) in rewritten:
                continue
            for manifest in self._cluster_objects(target, path).of_kind(identity.kind):
                if ObjectId.of(manifest) == identity:
                    unguarded[ObjectKey(target, identity)] = ObjectInFile(path, manifest)
        return unguarded


def _is_reported(review: ObjectReview) -> bool:
    """Return False for an object that only its file's formatting or path distinguishes from the old one."""
    if not review.updated or review.changes or review.known_risks:
        return True
    if review.taken_over_from or review.layers or review.new_application:
        return True
    return bool(review.previous_region) and review.has_volumes


def _objects_of_regions(
    lookup: ManifestLookup, destinations: Destinations, contexts: _Contexts, regions: tuple[str, ...]
) -> RegionObjects:
    def read(kind: str) -> list[Manifest]:
        return list(chain.from_iterable(lookup.of_kind(region, kind) for region in regions))

    def kinds() -> Iterable[str]:
        return dict.fromkeys(chain.from_iterable(map(lookup.kinds, regions)))

    def find_application(directory_or_name: str) -> SyncedApplication | None:
        for directory, application in destinations.after.deployed.applications.items():
            if application.definition and directory_or_name in (directory, application.name):
                return SyncedApplication(application.definition, partial(lookup.in_directory, directory))
        return None

    return RegionObjects(read, kinds, cache(find_application), validation_context=partial(contexts, regions))


class _Targets(NamedTuple):
    """Where a file's objects are applied before and after the change. None if nothing syncs the file."""

    old: TargetCluster | str | None
    new: TargetCluster | str | None


def _targets(path: str, destinations: Destinations) -> _Targets:
    if layer := containing_layer_directory(path):
        return _Targets(destinations.old(layer), destinations.new(layer))

    if layer := layer_of_regional_argocd(path):
        # A region without the runtime can lose its `core` layer.
        return _Targets(destinations.old(layer), destinations.new(layer) or destinations.old(layer))

    # A generated Application keeps its identity if it moves from an ApplicationSet to a rollout.
    if path.startswith(f"{ARGOCD}/"):
        return _Targets(ARGOCD, ARGOCD)
    return _Targets(path, path)


def _parse(path: str, content: bytes | None) -> Mapping[ObjectId, Manifest] | None:
    if path.startswith(f"{ARGOCD}/"):
        return argocd_objects(path, content)
    return parse_objects(content)


def _by_key(
    target: TargetCluster | str, path: str, manifests: Mapping[ObjectId, Manifest]
) -> dict[ObjectKey, ObjectInFile]:
    return {
        ObjectKey(target, identity): ObjectInFile(path, _without_application_name(manifest))
        for identity, manifest in manifests.items()
    }


def _without_application_name(manifest: Manifest) -> Manifest:
    """Replace the Application in a CRD's tracking annotation, so that all regions have the same change."""
    tracking_id = (
        text(manifest, "metadata", "annotations", labels.TRACKING_ID) if argo.is_crd(manifest) else ""
    )
    if not tracking_id:
        return manifest
    return with_annotation(manifest, labels.TRACKING_ID, f"APPLICATION:{tracking_id.partition(':')[2]}")

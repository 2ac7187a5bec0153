"""Turn the changed files of `generated/` and `argocd/` into objects to review."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache, partial
from itertools import chain
from typing import Final, NamedTuple

from charts_py.contract import labels
from charts_py.contract.accessors import text
from charts_py.contract.argocd import gate_file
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
    Revision,
    TargetCluster,
    is_applied_manually,
    is_optional_file,
    layer_of_regional_argocd,
)
from charts_py.generated_files.git_tree import ChangedFile
from charts_py.inputs.documents import is_manifest_file, parse_objects
from charts_py.output.file_names import identity_of_file
from charts_py.output.index import INDEX_NAME
from charts_py.review.breakage.context import ValidationContext
from charts_py.review.fleet.known_risks import KnownRisks
from charts_py.review.fleet.locations import FleetObject, Moves, region_of
from charts_py.review.fleet.takeovers import LiveKey, Takeover
from charts_py.review.fleet.timings import awaited_directories
from charts_py.review.model import ManifestLookup, OtherFile, Verdict
from charts_py.review.pairing import Pair, pair_objects
from charts_py.review.redact import redacted
from charts_py.review.region_objects import RegionObjects, SyncedApplication
from charts_py.review.review import is_reported, judge_objects
from charts_py.review.sync import ChangedObject, review_pairs
from charts_py.review.unified_diff import Line, text_diff

_Contexts = Callable[[Sequence[str]], ValidationContext | None]

_BOOKKEEPING_FILES: Final = (INDEX_NAME, FORGOTTEN_FILE, GRANTS_FILE, gate_file.NAME)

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
    files, destinations = list(files), destinations or Destinations()
    known_risks = KnownRisks(files, lookup, destinations, files_in_git)
    change = _FleetChange(files, lookup, destinations, takeovers or {}, contexts)
    reviews = review_pairs(change.pairs(), change.moves.fate_of)
    located = (known_risks.added_to(change.with_location(changed)) for changed in reviews)
    return judge_objects(filter(is_reported, located), lookup)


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


class _FleetChange:
    """The objects of the changed files, before and after the change."""

    def __init__(
        self,
        files: Sequence[ChangedFile],
        lookup: ManifestLookup,
        destinations: Destinations,
        takeovers: Mapping[LiveKey, Takeover],
        contexts: _Contexts,
    ) -> None:
        self._lookup = lookup
        self._destinations = destinations
        self._awaited = awaited_directories(destinations.after)
        self._edited_paths = {file.path for file in files if file.old != file.new}
        self._objects_of_regions = cache(partial(_objects_of_regions, lookup, destinations, contexts))

        self._old: list[FleetObject] = []
        self._new: list[FleetObject] = []
        for file in files:
            if is_manifest_file(file.path) or is_rollout_file(file.path):
                self._add_file(file)
        self.moves = Moves(
            destinations=destinations,
            old_layers={each.layer for each in self._old},
            moved_copies={file.path for file in files if file.new is not None and is_moved_copy(file.path)},
        )
        self._unguarded = {each.key: each for each in self._unguarded_objects(files)}

        existing = {each.key for each in self._old}
        self._takeovers = {}
        for added in self._new:
            takeover = takeovers.get((added.argocd_cluster, added.identity))
            if takeover is not None and added.key not in existing:
                self._takeovers[added.key] = takeover
                if takeover.manifest is not None:
                    self._old.append(replace(added, manifest=takeover.manifest, path=""))

    def pairs(self) -> list[Pair[FleetObject]]:
        pairs = list(pair_objects(self._old, self._new))
        paired = {pair.latest.key for pair in pairs}
        # These objects have a risk even if their own files are unchanged.
        return pairs + [Pair(each, each) for key, each in self._unguarded.items() if key not in paired]

    def with_location(self, changed: ChangedObject[FleetObject]) -> ChangedObject[FleetObject]:
        """Add the facts that follow from the object's place in the fleet."""
        pair, latest = changed.pair, changed.pair.latest
        takeover = self._takeovers.get(latest.key)
        risks = takeover.risks if takeover else ()
        if pair.new is not None and latest.key in self._unguarded:
            risks += (_COPY_DROPPED,)

        new_application = changed.review.new_application
        if new_application and pair.old and pair.old.cluster != latest.cluster:
            new_application = f"{latest.cluster}/{new_application}"
        return changed.with_facts(
            *risks,
            application=latest.directory,
            awaited_directories=self._awaited.get(latest.directory, ()),
            new_application=new_application,
            argocd_cluster=latest.argocd_cluster,
            applied_manually=is_applied_manually(latest.path),
            is_optional=is_optional_file(latest.path),
            other_cluster=self.moves.other_cluster(pair),
            previous_region=self.moves.previous_region(pair),
            taken_over_from=takeover.application if takeover and pair.old else "",
            shares_cluster=latest.target in self._destinations.shared_clusters,
            region_objects=self._cluster_objects(latest.target, latest.path),
            exists_in_other_region=partial(self._exists_in_other_region, latest.path),
        )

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
        self._old += _placed(old_objects, file.path, targets.old, self._destinations.before)
        self._new += _placed(new_objects, file.path, targets.new, self._destinations.after)

    def _unguarded_objects(self, files: Sequence[ChangedFile]) -> Iterator[FleetObject]:
        """Yield each moved object that loses the copy that keeps its old Application from pruning it."""
        dropped_copies = [file.path for file in files if file.new is None and is_moved_copy(file.path)]
        if not dropped_copies:
            return

        directory_of = self._destinations.after.deployed.directory_of
        rewritten = {(directory_of(file.path), identity_of_file(file.path)) for file in files if file.new}
        for path in dropped_copies:
            identity = identity_of_file(path)
            target = self._destinations.new(containing_layer_directory(path) or "")
            directory = directory_of(path)
            if identity is None or target is None or directory is None or (directory, identity) in rewritten:
                continue
            for manifest in self._cluster_objects(target, path).of_kind(identity.kind):
                if ObjectId.of(manifest) == identity:
                    yield FleetObject.of(manifest, path, target, self._destinations.after)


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


def _placed(
    manifests: Mapping[ObjectId, Manifest], path: str, target: TargetCluster | str | None, revision: Revision
) -> list[FleetObject]:
    if target is None:
        return []
    return [
        FleetObject.of(_without_application_name(each), path, target, revision) for each in manifests.values()
    ]


def _without_application_name(manifest: Manifest) -> Manifest:
    """Replace the Application in a CRD's tracking annotation, so that all regions have the same change."""
    tracking_id = (
        text(manifest, "metadata", "annotations", labels.TRACKING_ID) if argo.is_crd(manifest) else ""
    )
    if not tracking_id:
        return manifest
    return with_annotation(manifest, labels.TRACKING_ID, f"APPLICATION:{tracking_id.partition(':')[2]}")

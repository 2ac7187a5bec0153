"""Turn the changed files of `generated/` and `argocd/` into objects to review."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from functools import cache, partial
from typing import Final, NamedTuple

from charts_py.contract import labels, names
from charts_py.contract.accessors import text
from charts_py.contract.argocd import objects as argo
from charts_py.contract.data_holders import with_annotation
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.repository import (
    GENERATED,
    chart_directory,
    containing_layer_directory,
    is_moved_copy,
    moved_copy_path,
    path_in_region,
)
from charts_py.generated_files.destinations import (
    Destinations,
    TargetCluster,
    is_applied_manually,
    layer_of_regional_argocd,
)
from charts_py.generated_files.git_tree import ChangedFile
from charts_py.inputs.documents import is_manifest_file, parse_objects
from charts_py.review.model import ManifestLookup, ObjectReview, OtherFile, Verdict
from charts_py.review.redact import redacted
from charts_py.review.region_objects import RegionObjects
from charts_py.review.review import VersionPairs, judge_objects
from charts_py.review.unified_diff import text_diff

_USER_COMPONENT: Final = "own"
"""The component that holds the manifests from `fleet/manifests/`."""


def review_files(
    files: Iterable[ChangedFile], lookup: ManifestLookup, destinations: Destinations | None = None
) -> list[Verdict]:
    """Return a verdict for each changed object, the most severe first.

    Args:
        files: Every changed file, and every file of each layer that moves to another cluster.
        lookup: The other objects of the regions.
        destinations: The cluster of each layer before and after the change.

    Raises:
        UserError: A manifest file contains something other than manifests.
    """
    return judge_objects(_object_reviews(files, lookup, destinations or Destinations()), lookup)


def other_files(files: Iterable[ChangedFile], verdicts: Iterable[Verdict]) -> list[OtherFile]:
    """Return the changed files that no verdict covers: Jsonnet programs, indexes and formatting changes."""
    covered = {path for verdict in verdicts for path in verdict.files}
    others = []
    for file in files:
        if file.path.endswith(".jsonnet") and not is_moved_copy(file.path):
            before, after = (
                {"text": (side or b"").decode(errors="replace")} for side in (file.old, file.new)
            )
            old, new = (str((side or {})["text"]) for side in redacted(before, after))
            others.append(OtherFile(path=file.path, diff=text_diff(old, new)))
        elif file.path not in covered:
            others.append(OtherFile(path=file.path))
    return others


class _ObjectInFile(NamedTuple):
    """One version of an object, and the file that contains it."""

    path: str
    manifest: Manifest


_ObjectKey = tuple[TargetCluster | str, ObjectId]
"""An object in its cluster. The objects of the hub are identified by their file instead of a cluster."""


def _object_reviews(
    files: Iterable[ChangedFile], lookup: ManifestLookup, destinations: Destinations
) -> Iterator[tuple[ObjectReview, str, str]]:
    """Yield each changed object with its file and its `VersionPair.fingerprint`."""
    files = list(files)
    moved_copies = {file.path for file in files if file.new is not None and is_moved_copy(file.path)}
    files = [file for file in files if is_manifest_file(file.path)]
    old, new = _index_objects(files, destinations)
    old_layers = {containing_layer_directory(entry.path) for entry in old.values()}
    edited = {file.path for file in files if file.old != file.new}
    pairs = VersionPairs()
    region_objects = cache(
        lambda cluster: RegionObjects(partial(lookup.of_kind, cluster), partial(lookup.kinds, cluster))
    )
    for object_key in dict.fromkeys((*new, *old)):
        before, after = old.get(object_key), new.get(object_key)
        pair = pairs.compare(before.manifest if before else None, after.manifest if after else None)
        path = (new if after else old)[object_key].path
        review = _locate(object_key, before, after, destinations, old_layers, moved_copies)(
            old=pair.old,
            new=pair.new,
            changes=pair.changes,
            region_objects=region_objects(_cluster(path)),
            exists_in_other_region=partial(_exists_in_other_region, lookup, path, edited),
        )
        if (
            not review.updated
            or review.changes
            or review.layers
            or review.new_application
            or (review.previous_region and review.has_volumes)
        ):
            yield review, path, pair.fingerprint


def _index_objects(
    files: Iterable[ChangedFile], destinations: Destinations
) -> tuple[dict[_ObjectKey, _ObjectInFile], dict[_ObjectKey, _ObjectInFile]]:
    old: dict[_ObjectKey, _ObjectInFile] = {}
    new: dict[_ObjectKey, _ObjectInFile] = {}
    for file in files:
        after = parse_objects(file.new)
        if after is None:
            raise UserError(
                f"{file.path}: not a valid manifest file, possibly because of a merge conflict; "
                "run novacron synth to regenerate it, or delete it if NovaCron did not generate it"
            )
        before = parse_objects(file.old) or {}  # an unreadable file never reached a cluster
        directory = containing_layer_directory(file.path) or layer_of_regional_argocd(file.path)
        old_target = destinations.old(directory) if directory else file.path
        new_target = destinations.new(directory) if directory else file.path
        if layer_of_regional_argocd(file.path):
            new_target = new_target or old_target  # a region without the runtime can lose its `core` layer
        for index, manifests, target in ((old, before, old_target), (new, after, new_target)):
            if target is not None:
                for identity, manifest in manifests.items():
                    index[target, identity] = _ObjectInFile(file.path, _without_application_name(manifest))
    return old, new


def _without_application_name(manifest: Manifest) -> Manifest:
    """Replace the Application in a CRD's tracking annotation, so that all regions have the same change."""
    tracking_id = (
        text(manifest, "metadata", "annotations", labels.TRACKING_ID) if argo.is_crd(manifest) else ""
    )
    if not tracking_id:
        return manifest
    return with_annotation(manifest, labels.TRACKING_ID, f"APPLICATION:{tracking_id.partition(':')[2]}")


def _exists_in_other_region(lookup: ManifestLookup, path: str, edited: Collection[str]) -> bool:
    return any(copy not in edited for copy in lookup.copies(path))


def _locate(
    key: _ObjectKey,
    old: _ObjectInFile | None,
    new: _ObjectInFile | None,
    destinations: Destinations,
    old_layers: Collection[str | None],
    moved_copies: Collection[str],
) -> partial[ObjectReview]:
    """Fill in the review of an object from its location before and after the change, without its content.

    `old_layers` are the layer directories that had objects before the change. `moved_copies` are the new
    files that keep an Application from pruning a moved object.
    """
    target, identity = key
    entry = new or old
    assert entry is not None
    directory = containing_layer_directory(entry.path)
    other_cluster, previous_region, layers = None, "", None
    if (
        directory is not None
        and (new is None or old is None)
        and directory in old_layers
        and destinations.moves(directory)
    ):
        other_cluster = destinations.new(directory) if new is None else destinations.old(directory)
    old_directory = containing_layer_directory(old.path) if old is not None else None
    new_application = ""
    if new is not None and old is not None and old_directory is not None and directory is not None:
        # If the old layer is now synced to another cluster, its region continues there without this object.
        if old_directory != directory and destinations.new(old_directory) not in (None, target):
            previous_region = _cluster(old_directory)
        elif old.path != new.path and moved_copy_path(old.path, new.path) in moved_copies:
            new_directory = destinations.after.deployed.directory_of(new.path) or directory
            new_application = path_in_region(new_directory)
        elif old.path != new.path:
            layers = destinations.application_move(old.path, new.path)
    synced_directory = destinations.after.deployed.directory_of(entry.path)
    return partial(
        ObjectReview,
        cluster=_cluster(entry.path),
        object=identity,
        application=synced_directory or directory or "",
        no_longer_synced=new is None
        and (
            (directory is not None and destinations.new(directory) != target)
            or destinations.is_abandoned(entry.path)
        ),
        applied_manually=is_applied_manually(entry.path),
        unprunable=new is None
        and synced_directory is not None
        and (argo.is_untracked(entry.manifest) or not destinations.after.can_prune(entry.path, identity)),
        built_in=directory is None
        or (
            _layer(directory) in names.PARTS
            and not is_user_manifest(entry.path)
            and chart_directory(entry.path) is None
        ),
        argocd_cluster=target.cluster if directory is not None and isinstance(target, TargetCluster) else "",
        other_cluster=other_cluster.cluster if other_cluster is not None else "",
        previous_region=previous_region,
        layers=layers,
        new_application=new_application,
    )


def is_user_manifest(path: str) -> bool:
    """Return whether a generated file contains an object from `fleet/manifests/`."""
    if containing_layer_directory(path) is None:
        return False
    layer, *directories = path.split("/")[3:-1]
    return directories[1 if layer == names.APP_PART else 0 :] == [_USER_COMPONENT]


def _layer(directory: str) -> str:
    return directory.rpartition("/")[2]


def _cluster(path: str) -> str:
    top, *segments = path.split("/")
    return "/".join(segments[:2]) if top == GENERATED else top

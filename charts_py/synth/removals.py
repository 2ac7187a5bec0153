"""Compare the new objects with the committed ones, so that Argo CD deletes exactly what was removed."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.argocd import objects as argo
from charts_py.contract.data_holders import CRD, lacks_prune_option, with_annotation
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.repository import EMPTIED_FILE, is_moved_copy, layer_directory, moved_copy_path
from charts_py.inputs.documents import parse_objects
from charts_py.output.canonical import provenance_header
from charts_py.output.file_names import identity_of_file
from charts_py.resources.argocd.deployed import Deployed, DeployedApplication
from charts_py.resources.argocd.layers import RegionLayer
from charts_py.synth.committed import Committed

_HEADER: Final = provenance_header("fleet/")
_EMPTIED_TEXT: Final = (
    f"# {_HEADER}\n"
    "This directory has no objects. It exists so that Argo CD prunes the objects that it used to have.\n"
    "When they are gone from the cluster, `novacron synth --forget-removed` deletes it.\n"
).encode()
_MAX_LISTED: Final = 5


def removal_files(
    layers: Sequence[RegionLayer], objects: Mapping[str, Sequence[Manifest]], committed: Committed
) -> dict[str, bytes]:
    """Return the files that keep an emptied directory, and those that keep moved objects from being pruned.

    Args:
        layers: What each Application of the new manifests syncs.
        objects: The new objects, by the path of their file in the fleet repository.
        committed: The previous manifests.

    Raises:
        UserError: Argo CD would prune an object that holds data without asking for confirmation.
    """
    files = {f"{layer.directory}/{EMPTIED_FILE}": _EMPTIED_TEXT for layer in layers if not layer.objects}
    current = Deployed(applications={layer.directory: _application(layer) for layer in layers})
    vanished = list(_vanished_files(committed, current, objects))
    if not vanished:
        return files
    locations = {}
    for path, manifests in objects.items():
        application = current.application_of(path)
        if application is not None:
            locations[application.cluster, ObjectId.of(manifests[0])] = path
    removed = []
    for old_path, identity, application in vanished:
        new_path = locations.get((application.cluster, identity))
        if new_path is None:
            removed.append(old_path)
            continue
        # An Application that syncs both directories never misses the object.
        old_directory, new_directory = (
            committed.deployed.directory_of(old_path),
            current.directory_of(new_path),
        )
        is_seen = new_path.startswith(f"{old_directory}/") or old_path.startswith(f"{new_directory}/")
        if not is_seen and not argo.is_hook(objects[new_path][0]):
            files[moved_copy_path(old_path, new_path)] = _skipped_copy(objects[new_path][0], new_path)
    _refuse_unconfirmed_data_loss([path for path in removed if not is_moved_copy(path)], committed)
    return files


def _application(layer: RegionLayer) -> DeployedApplication:
    return DeployedApplication(
        name=layer.name, instance=layer.instance, project="", destination=layer.destination, namespace=""
    )


def _vanished_files(
    committed: Committed, current: Deployed, objects: Mapping[str, Sequence[Manifest]]
) -> Iterator[tuple[str, ObjectId, DeployedApplication]]:
    """Yield each committed file that has left a directory that Argo CD still syncs to the same cluster."""
    for path in sorted(committed.paths):
        identity = None if path in objects else identity_of_file(path)
        if identity is None:
            continue
        before, after = committed.deployed.application_of(path), current.application_of(path)
        if before is not None and after is not None and before.cluster == after.cluster:
            yield path, identity, before


def _skipped_copy(manifest: Manifest, new_path: str) -> bytes:
    """Return a copy of a moved object that its old Application neither applies nor prunes.

    The two Applications sync independently, so the old one would otherwise prune the object if it synced
    first. The copy is complete, because Argo CD sends it to the API server in a dry run. It is Jsonnet, which
    Argo CD reads and kubectl does not.
    """
    skipped = json.dumps(with_annotation(manifest, labels.HOOK, "Skip"), indent=2, ensure_ascii=False)
    return (
        f"// {_HEADER}\n"
        f"// This object has moved to {new_path}.\n"
        "// This copy keeps Argo CD from pruning it. `novacron synth --forget-removed` deletes the copy.\n"
        f"{skipped}\n"
    ).encode()


def _refuse_unconfirmed_data_loss(paths: Sequence[str], committed: Committed) -> None:
    """Raise UserError if a removed file has a data holder from before NovaCron added `Prune=confirm`.

    Argo CD reads that option from the live object, so the commit that removes the object cannot add it.
    """
    unprotected = []
    for path, content in zip(paths, committed.read(paths) if paths else (), strict=True):
        for identity, manifest in (parse_objects(content) or {}).items():
            # Argo CD does not prune the CRDs of those versions.
            if lacks_prune_option(manifest) and (identity.group, identity.kind) != CRD:
                unprotected.append(f"{identity} ({path})")
    if unprotected:
        raise UserError(
            "this change removes objects that hold data and are committed without the sync option "
            f"Prune=confirm, so Argo CD would delete them without confirmation:\n  {_listed(unprotected)}\n"
            "Restore them, run novacron synth to add the option, and merge. Remove them in a later commit, "
            "after every region has synced."
        )


def refuse_stranded_objects(region: Region, paths: Collection[str], committed: Committed) -> None:
    """Raise UserError if a change of the `applications` setting also removes objects of the region's charts.

    Only the Application that synced an object prunes it, and the change deletes that Application.

    Args:
        region: A region that Argo CD syncs.
        paths: The region's new files.
        committed: The previous manifests.
    """
    prefix = layer_directory(region.environment, region.name, "")
    replaced = set()
    for directory in committed.deployed.applications:
        layer = directory.removeprefix(prefix)
        is_app = directory.startswith(prefix) and layer not in names.PARTS
        if is_app and names.is_chart_layer(layer) != region.separate_applications:
            replaced.add(directory)
    if not replaced:
        return
    kept = {None, *map(identity_of_file, paths)}
    removed = [
        path
        for path in sorted(committed.paths)
        if committed.deployed.directory_of(path) in replaced
        and identity_of_file(path) not in kept
        and not is_moved_copy(path)
    ]
    # `committed` also lists the files that the last commit has already removed. They have no content.
    stranded = [
        f"{identity_of_file(path)} ({path})"
        for path, content in zip(removed, committed.read(removed) if removed else (), strict=True)
        if content is not None
    ]
    if stranded:
        raise UserError(
            "this change switches the setting `applications` and also removes objects, which would stay in "
            f"the cluster because their Application is replaced:\n  {_listed(stranded)}\n"
            "Merge the switch and the removal separately, and let every region sync in between."
        )


def _listed(lines: Sequence[str]) -> str:
    more = len(lines) - _MAX_LISTED
    return "\n  ".join([*lines[:_MAX_LISTED], *([f"and {more} more"] if more > 0 else [])])

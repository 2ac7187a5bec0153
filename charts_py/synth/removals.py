"""Compare the new objects with the committed ones, so that Argo CD deletes exactly what was removed.

What a commit removed is not restored if its Applications lack the annotation `novacron.io/prunes-removed`, as
those of 3.1.0 do.

A moved object leaves `moved/OWNER/FILE.jsonnet` in its previous directory: the whole object as JSON, with the
hook annotation `Skip`. `OWNER` is the directory name of its new Application. Without that file, the previous
Application may prune the object. `emptied.txt` keeps Git from dropping the directory of an Application
without objects, and its text is only for readers.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cache
from typing import Final, NamedTuple

from charts_py.contract import names
from charts_py.contract.argocd import objects as argo
from charts_py.contract.deletion_protection import lacks_prune_option
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.repository import EMPTIED_FILE, is_moved_copy, layer_directory, moved_copy_path
from charts_py.output.canonical import provenance_header
from charts_py.output.file_names import identity_of_file
from charts_py.resources.argocd.deployed import Deployed, DeployedApplication
from charts_py.resources.argocd.handover import skipped_copy
from charts_py.resources.argocd.layers import RegionLayer
from charts_py.synth.committed import Committed
from charts_py.synth.generated_version import Version

_HEADER: Final = provenance_header("fleet/")
_EMPTIED_TEXT: Final = (
    f"# {_HEADER}\n"
    "This directory has no objects. It exists so that Argo CD prunes the objects that it used to have.\n"
    "When they are gone from the cluster, `novacron synth --forget-removed` deletes it.\n"
).encode()
_MAX_LISTED: Final = 5


class Removals(NamedTuple):
    files: dict[str, bytes]
    """The files that keep an emptied directory, and those that keep moved objects from being pruned."""
    released: dict[str, set[ObjectId]]
    """The objects that have moved to another Application, by the directory of their previous one."""


def find_removals(
    layers: Sequence[RegionLayer], objects: Mapping[str, Sequence[Manifest]], committed: Committed
) -> Removals:
    """Return what Argo CD needs to prune the removed objects, and to keep the moved ones.

    Args:
        layers: What each Application of the new manifests syncs.
        objects: The new objects, by the path of their file in the fleet repository.
        committed: The previous manifests.

    Raises:
        UserError: Argo CD would prune an object that holds data without asking for confirmation.
    """
    files = {f"{layer.directory}/{EMPTIED_FILE}": _EMPTIED_TEXT for layer in layers if not layer.objects}
    current = Deployed(applications={layer.directory: _application(layer) for layer in layers})

    @cache
    def locations() -> dict[tuple[object, ObjectId], str]:
        paths: dict[tuple[object, ObjectId], str] = {}
        for path, manifests in objects.items():
            application = current.application_of(path)
            if application is not None:
                paths[application.cluster, ObjectId.of(manifests[0])] = path
        return paths

    for version in filter(None, (*committed.replaced, committed.last_removed)):
        vanished = _vanished_files(version, current, objects)
        removed = [path for path, identity, owner in vanished if (owner.cluster, identity) not in locations()]
        _refuse_unconfirmed_data_loss(removed, version)
    released: dict[str, set[ObjectId]] = {}
    for old_path, identity, application in _vanished_files(committed, current, objects):
        new_path = locations().get((application.cluster, identity))
        if new_path is None or argo.is_hook(objects[new_path][0]):
            continue
        old_directory = committed.deployed.directory_of(old_path) or ""
        # An Application that syncs both directories never misses the object.
        if new_path.startswith(f"{old_directory}/") or old_path.startswith(
            f"{current.directory_of(new_path)}/"
        ):
            continue
        files[moved_copy_path(old_path, new_path)] = _moved_copy(objects[new_path][0], new_path)
        released.setdefault(current.directory_of(old_path) or "", set()).add(identity)
    return Removals(files, released)


def _application(layer: RegionLayer) -> DeployedApplication:
    return DeployedApplication(
        name=layer.name, instance=layer.instance, project="", destination=layer.destination, namespace=""
    )


def _vanished_files(
    committed: Committed | Version, current: Deployed, objects: Mapping[str, Sequence[Manifest]]
) -> Iterator[tuple[str, ObjectId, DeployedApplication]]:
    """Yield each committed file that has left a directory that Argo CD still syncs to the same cluster."""
    for path in sorted(committed.paths):
        identity = None if path in objects else identity_of_file(path)
        if identity is None:
            continue
        before, after = committed.deployed.application_of(path), current.application_of(path)
        if before is not None and after is not None and before.cluster == after.cluster:
            yield path, identity, before


def _moved_copy(manifest: Manifest, new_path: str) -> bytes:
    """Return the `skipped_copy` of a moved object as Jsonnet, which Argo CD reads and kubectl does not."""
    skipped = json.dumps(skipped_copy(manifest), indent=2, ensure_ascii=False)
    return (
        f"// {_HEADER}\n"
        f"// This object has moved to {new_path}.\n"
        "// This copy keeps Argo CD from pruning it. `novacron synth --forget-removed` deletes the copy.\n"
        f"{skipped}\n"
    ).encode()


def _refuse_unconfirmed_data_loss(paths: Sequence[str], committed: Version) -> None:
    """Raise UserError if a removed object holds data and was written before NovaCron added `Prune=confirm`.

    Argo CD reads that option from the live object, so the commit that removes the object cannot add it.
    """
    # Argo CD does not prune the CRDs of those versions.
    unprotected = [
        name
        for name, manifest in committed.objects(paths)
        if lacks_prune_option(manifest) and not argo.is_crd(manifest)
    ]
    if unprotected:
        raise UserError(
            "this change removes objects that hold data and are committed without the sync option "
            f"Prune=confirm, so Argo CD would delete them without confirmation:\n  {listed(unprotected)}\n"
            "Restore them, run novacron synth to add the option, and merge. Remove them in a later pull "
            "request, after every region has synced the option."
        )


def refuse_stranded_objects(region: Region, paths: Collection[str], committed: Version) -> None:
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
    stranded = [name for name, _ in committed.objects(removed)]
    if stranded:
        raise UserError(
            "this change switches the setting `applications` and also removes objects, which would stay in "
            f"the cluster because their Application is replaced:\n  {listed(stranded)}\n"
            "Merge the switch and the removal separately, and let every region sync in between."
        )


def listed(lines: Sequence[str]) -> str:
    more = len(lines) - _MAX_LISTED
    return "\n  ".join([*lines[:_MAX_LISTED], *([f"and {more} more"] if more > 0 else [])])

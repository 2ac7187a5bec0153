"""Decide whether deleting one PersistentVolume's storage may also delete another's.

The handle identifies a block disk, whose attributes only repeat its class's parameters. A file driver can
instead name a directory after the PVC, reuse it if it exists, and still give each volume a unique handle.
"""

from __future__ import annotations

import posixpath
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Final

from charts_py.contract.accessors import mapping, mappings, text, texts
from charts_py.contract.manifest import Manifest
from charts_py.restore.decisions.inventory import disk_handle, provisioner, qualified_name

_IN_TREE_DISKS: Final = {
    "awsElasticBlockStore": "volumeID",
    "gcePersistentDisk": "pdName",
    "azureDisk": "diskURI",
}
_AZURE_SHARES: Final = {"file.csi.azure.com": "sharename", "blob.csi.azure.com": "containername"}
_EFS: Final = "efs.csi.aws.com"


@dataclass(frozen=True)
class _Directory:
    protocol: str
    server: str
    path: PurePosixPath


def problem(volume: Manifest, volumes: Iterable[Manifest], classes: Mapping[str, Manifest]) -> str | None:
    """Name one of `volumes` that may lose data with this volume. `classes` has the StorageClasses."""
    disk, directory = _disk(volume), _directory(volume)
    is_hidden = _hides_directory(volume, classes)
    for other in volumes:
        name = qualified_name(other)
        if name == qualified_name(volume):
            continue
        if disk and disk == _disk(other):
            return f"PersistentVolume {name} refers to the same disk"
        if directory and _overlaps(volume, directory, other):
            return f"PersistentVolume {name} may also use its directory {directory.path}"
        if is_hidden and _efs_file_system(volume) == _efs_file_system(other):
            return (
                f"PersistentVolume {name} is on the same EFS file system, and no StorageClass shows that "
                "their directories differ"
            )
    return None


def is_same(volume: Manifest, other: Manifest) -> bool:
    """Return whether both volumes name exactly the same disk or directory."""
    directory = _directory(volume)
    if directory is None:
        return bool(_disk(volume)) and _disk(volume) == _disk(other)
    return directory == _directory(other) and _overlaps(volume, directory, other)


def may_reuse_directory(volume: Manifest, classes: Mapping[str, Manifest], *unique_names: str) -> bool:
    """Return whether the provisioner may give the volume's directory to an earlier or a later PVC."""
    directory = _directory(volume)
    if directory is None:
        return _hides_directory(volume, classes)
    is_unique = any(name in str(directory.path) for name in filter(None, unique_names))
    return not is_unique and not _is_named_after(volume, directory)


def may_have_inherited_data(volume: Manifest) -> bool:
    """Return whether a provisioner may have given the volume the directory of an earlier PVC."""
    claim_uid = text(volume, "spec", "claimRef", "uid")
    return bool(provisioner(volume)) and may_reuse_directory(volume, {}, claim_uid)


def _is_named_after(volume: Manifest, directory: _Directory) -> bool:
    """A provisioned volume is named pvc-UID. Azure Files changes the prefix in the names of some shares."""
    return qualified_name(volume).removeprefix("pvc") in str(directory.path)


def _disk(volume: Manifest) -> str:
    for source, key in _IN_TREE_DISKS.items():
        if identifier := text(volume, "spec", source, key):
            return f"{source}/{identifier}"
    return disk_handle(volume)


def _overlaps(volume: Manifest, own: _Directory, other: Manifest) -> bool:
    theirs = _directory(other)
    if theirs is None or own.protocol != theirs.protocol:
        return False
    if own.protocol == "local" and _are_on_different_nodes(volume, other):
        return False

    # One server can have several names and addresses.
    if theirs.path.is_relative_to(own.path):
        return True
    # A volume for a whole export, such as the provisioner's own, does not own the pvc-UID directories in it.
    is_inside = own.server == theirs.server and own.path.is_relative_to(theirs.path)
    return is_inside and not _is_named_after(volume, own)


def _directory(volume: Manifest) -> _Directory | None:
    spec = volume["spec"]
    if local := text(spec, "local", "path") or text(spec, "hostPath", "path"):
        return _Directory("local", "", _path(local))
    if "nfs" in spec:
        return _Directory("nfs", text(spec, "nfs", "server"), _path(text(spec, "nfs", "path")))

    # The drivers ignore the case of their parameters' names.
    attributes = {key.lower(): value for key, value in mapping(spec, "csi", "volumeAttributes").items()}
    driver = text(spec, "csi", "driver")
    subdirectory = attributes.get("subdir") or attributes.get("subpath", "")
    if driver in _AZURE_SHARES:
        return _Directory(driver, "", _path(_azure_share(volume, attributes.get(_AZURE_SHARES[driver], ""))))
    if "server" in attributes and "share" in attributes:
        return _Directory("nfs", attributes["server"], _path(attributes["share"], subdirectory))
    if (source := attributes.get("source", "").replace("\\", "/")).startswith("//"):
        server, _, share = source.lower().lstrip("/").partition("/")
        return _Directory("smb", server, _path(share, subdirectory.lower()))
    return _Directory(driver, "", _path(subdirectory)) if subdirectory else None


def _path(*parts: str) -> PurePosixPath:
    return PurePosixPath(posixpath.normpath("/" + "/".join(parts).lstrip("/")))


def _azure_share(volume: Manifest, attribute: str) -> str:
    """A provisioned volume has the handle GROUP#ACCOUNT#SHARE#..., and its attribute can be a template."""
    fields = text(volume, "spec", "csi", "volumeHandle").split("#")
    return fields[2] if fields[2:] and (provisioner(volume) or not attribute) else attribute


def _are_on_different_nodes(first: Manifest, second: Manifest) -> bool:
    own, theirs = _required_labels(first), _required_labels(second)
    return any(own[key].isdisjoint(theirs[key]) for key in own.keys() & theirs.keys())


def _required_labels(volume: Manifest) -> dict[str, set[str]]:
    """Return the allowed values of each node label or field. Alternative terms prove nothing."""
    terms = mappings(volume, "spec", "nodeAffinity", "required", "nodeSelectorTerms")
    if len(terms) != 1:
        return {}
    requirements = [*mappings(terms[0], "matchExpressions"), *mappings(terms[0], "matchFields")]
    return {each["key"]: set(texts(each, "values")) for each in requirements if each["operator"] == "In"}


def _efs_file_system(volume: Manifest) -> str:
    if text(volume, "spec", "csi", "driver") != _EFS:
        return ""
    return text(volume, "spec", "csi", "volumeHandle").removeprefix("efs:").partition(":")[0]


def _hides_directory(volume: Manifest, classes: Mapping[str, Manifest]) -> bool:
    """An EFS volume names only its access point, so only its class shows that its directory is unique."""
    if not _efs_file_system(volume):
        return False
    storage_class = classes.get(text(volume, "spec", "storageClassName"))
    if storage_class is None:
        return True
    parameters = mapping(storage_class, "parameters")
    has_suffix = parameters.get("ensureUniqueDirectory", "").lower() not in ("false", "f", "0")
    return not has_suffix and "${.PV.name}" not in parameters.get("subPathPattern", "${.PV.name}")

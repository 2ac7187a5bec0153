"""Decide which PersistentVolumes a restore's temporary PVCs may use.

A new PVC is no proof of new storage. Kubernetes prefers any Available volume that fits, even if the PVC has
a data source, and a provisioner can return a directory that already exists.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass
from typing import Final, Literal

from charts_py.contract import names
from charts_py.contract.accessors import mapping, text, texts
from charts_py.contract.manifest import Manifest
from charts_py.contract.schema.quantity import is_smaller
from charts_py.restore.decisions import shared_storage
from charts_py.restore.decisions.inventory import (
    claim_reference,
    is_terminating,
    name_of,
    namespace_of,
    provisioner,
)
from charts_py.restore.decisions.progress import Volume

INSPECTION_ANNOTATION: Final = f"{names.API_GROUP}/restore-inspection"

_NO_CLAIM: Final = "reserved/reserved"

_HOST_PATH_PROVISIONER: Final = re.compile(r"/.*(local-path|hostpath)")
"""The provisioners of k3s, kind, MicroK8s and minikube. The name of a CSI driver has no slash."""

_DIRECTORY_PARAMETERS: Final = ("subdir", "pathpattern", "sharename", "containername")
_CLAIM_NAME: Final = re.compile(r"\{+ *\.?pvc\.(metadata\.)?name *\}+", re.IGNORECASE)
"""Matches the placeholders ${pvc.metadata.name}, ${.PVC.name} and {{ .PVC.Name }}."""

Content = Literal["unknown", "empty", "download", "foreign"]
"""A volume with a `download` was empty before Velero got it."""


@dataclass(frozen=True, kw_only=True)
class Inspection:
    """The state of a staged PVC's volume. The field names are a stored format."""

    restore: str
    claim_uid: str
    content: Content
    policy: str
    """The reclaim policy that the volume had when it was bound."""
    is_borrowed: bool
    """Whether the volume was Available before, instead of being provisioned for the staged PVC."""

    @classmethod
    def of(cls, volume: Manifest | None) -> Inspection | None:
        """Return None if the volume has no inspection, or has since been given to another PVC."""
        try:
            inspection = cls(**json.loads(text(volume, "metadata", "annotations", INSPECTION_ANNOTATION)))
        except TypeError, ValueError:
            return None
        holder = mapping(volume, "spec", "claimRef")
        return inspection if not holder or holder.get("uid") == inspection.claim_uid else None

    @property
    def changes(self) -> Manifest:
        """The changes that store the inspection, and that retain a volume unless it was found empty."""
        policy = self.policy if self.content in ("empty", "download") else "Retain"
        return {
            "metadata": {"annotations": {INSPECTION_ANNOTATION: json.dumps(asdict(self))}},
            "spec": {"persistentVolumeReclaimPolicy": policy},
        }


def content_of(volume: Manifest | None) -> Content:
    inspection = Inspection.of(volume)
    return inspection.content if inspection else "unknown"


def is_older(volume: Manifest, other: Manifest | None) -> bool:
    return text(volume, "metadata", "creationTimestamp") < text(other, "metadata", "creationTimestamp")


def _class_provisioner(spec: Manifest, classes: Mapping[str, Manifest]) -> str:
    name = text(classes.get(_class_name(spec, classes)), "provisioner")
    return "" if name == "kubernetes.io/no-provisioner" else name


def _class_name(spec: Manifest, classes: Mapping[str, Manifest]) -> str:
    """A PVC without a class gets the newest default class."""
    if "storageClassName" in spec:
        return text(spec, "storageClassName")
    defaults = {}
    for name, each in classes.items():
        if text(each, "metadata", "annotations", "storageclass.kubernetes.io/is-default-class") == "true":
            defaults[name] = text(each, "metadata", "creationTimestamp")
    return max(sorted(defaults), key=lambda name: defaults[name], default="")


def is_spare(volume: Manifest, classes: Mapping[str, Manifest]) -> bool:
    """Return whether an unclaimed volume was created in advance, and not for an earlier PVC."""
    return not (provisioner(volume) and _class_provisioner(volume["spec"], classes))


def other_use(
    volume: Manifest, inspection: Inspection, volumes: Iterable[Manifest], classes: Mapping[str, Manifest]
) -> str:
    """Return why a staged volume belongs to someone else even if it is empty, or ""."""
    if inspection.is_borrowed and not is_spare(volume, classes):
        return "was provisioned for an earlier PVC"
    for other in volumes:
        is_bound = text(other, "status", "phase") == "Bound"
        if (
            is_bound
            and claim_reference(other) != claim_reference(volume)
            and shared_storage.is_same(volume, other)
        ):
            return f"has the same storage as PVC {claim_reference(other)}"
    return ""


def has_earlier_attempt(
    volume: Manifest, volumes: Iterable[Manifest], classes: Mapping[str, Manifest]
) -> bool:
    """Return whether the provisioner has reused the directory of this restore's failed download."""
    attempts = [each for each in volumes if claim_reference(each) == claim_reference(volume)]
    downloads = [each for each in attempts if content_of(each) == "download"]
    return shared_storage.problem(volume, downloads, classes) is not None


def needs_data_mover(volume: Volume, classes: Mapping[str, Manifest]) -> bool:
    """Return whether the download must go through a PVC of Velero's, which cannot be inspected first.

    The data mover and file system backups write the same Kopia snapshots, so a file system download can read
    both. It cannot write to a block device or a hostPath volume.
    """
    is_host_path = _HOST_PATH_PROVISIONER.search(_class_provisioner(volume.spec, classes)) is not None
    return volume.method == "data-mover" and (is_host_path or volume.spec.get("volumeMode") == "Block")


def _can_inspect(download: Volume, classes: Mapping[str, Manifest]) -> bool:
    return download.method != "disk-snapshot" and not needs_data_mover(download, classes)


def class_problem(download: Volume, classes: Mapping[str, Manifest]) -> str | None:
    """Return why even creating the temporary PVC would endanger the live PVC's directory, if it would.

    The provisioner deletes a volume whose PVC is deleted before the restore can retain it, and fills a volume
    from a disk snapshot at once. The live volume is no evidence, because its class may have been corrected.
    """
    name = _class_name(download.spec, classes)
    if text(classes.get(name), "reclaimPolicy") == "Retain" and _can_inspect(download, classes):
        return None

    for key, pattern in mapping(classes.get(name), "parameters").items():
        # A staged PVC has the live PVC's name, but the data mover's PVC has a unique name.
        varying = pattern if needs_data_mover(download, classes) else _CLAIM_NAME.sub("", pattern)
        if key.lower() in _DIRECTORY_PARAMETERS and pattern and "{" not in varying:
            return (
                f"a download could overwrite or delete the directory of PVC {download.claim}, because the "
                f"StorageClass {name} has the {key} {pattern}. Recreate the class so that it gives each "
                f"volume its own directory, by adding the PVC's namespace or the volume's name to its {key}"
            )
    return None


def candidates(
    spec: Manifest, volumes: Iterable[Manifest], classes: Mapping[str, Manifest]
) -> list[Manifest]:
    """Return the unclaimed volumes that Kubernetes could bind to a PVC with this spec, on any node."""
    requested = text(spec, "resources", "requests", "storage")
    matches = []
    for volume in volumes:
        offer = volume["spec"]
        if "claimRef" in offer or is_terminating(volume):
            continue
        if (
            text(offer, "storageClassName") == _class_name(spec, classes)
            and offer.get("volumeMode", "Filesystem") == spec.get("volumeMode", "Filesystem")
            and set(texts(spec, "accessModes")) <= set(offer["accessModes"])
            and not is_smaller(offer["capacity"]["storage"], requested)
        ):
            matches.append(volume)
    return matches


def endangered(
    download: Volume, volumes: Iterable[Manifest], classes: Mapping[str, Manifest]
) -> list[Manifest]:
    """Return the volumes that a download could bind but must not. It may inspect and use a spare one."""
    can_inspect = _can_inspect(download, classes)
    matches = candidates(download.spec, volumes, classes)
    return [each for each in matches if not (can_inspect and is_spare(each, classes))]


def lacks_volume(download: Volume, volumes: Iterable[Manifest], classes: Mapping[str, Manifest]) -> bool:
    return not _class_provisioner(download.spec, classes) and not candidates(download.spec, volumes, classes)


def has_no_claim(volume: Manifest) -> bool:
    return claim_reference(volume) in ("/", _NO_CLAIM)


def reserve_command(volume_name: str, claim: str = _NO_CLAIM) -> str:
    """Return a command that reserves a volume, by default for a PVC that does not exist."""
    patch = {"spec": {"claimRef": {"namespace": namespace_of(claim), "name": name_of(claim)}}}
    return f"kubectl patch pv {volume_name} --type=merge -p '{json.dumps(patch, separators=(',', ':'))}'"

"""Generate the Velero volume policy, which selects a snapshot or a file system backup for each PVC.

The first rule that matches a volume applies, and overrides the annotations of its pods. Velero cannot try one
method and fall back to the other, so the rules cover only storage whose abilities are known. Any other
volume, including the emptyDir with the etcd snapshot, gets a file system backup if its pod asks for one, and
otherwise a snapshot.

Velero rejects the whole backup if it does not know a condition. Use only those of Velero 1.18.0.

A VolumeSnapshotClass in `existing` gives the replica store snapshots, but does not override pod annotations,
because synth does not know its driver.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, Literal

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, text
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.resources import volumes
from charts_py.resources.objects import manifest

_TYPES_WITHOUT_SNAPSHOTS: Final = ("azureFile", "fc", "flexVolume", "iscsi", "local", "nfs", "vsphereVolume")
"""Velero cannot read `hostPath` volumes, and its plugins take native snapshots of the other in-tree types."""

_DRIVERS_WITHOUT_SNAPSHOTS: Final = ("csi.hetzner.cloud", "efs.csi.aws.com", "smb.csi.k8s.io")

_ANY_CAPACITY: Final = "1,"
"""This range matches every PersistentVolume, but no volume that a pod defines inline."""

_DEFAULT_SNAPSHOT_CLASS: Final = "snapshot.storage.kubernetes.io/is-default-class"


def config_map(region: Region) -> Manifest:
    """Return the policy. It shares the Schedules' sync wave, in which Argo CD applies ConfigMaps first."""
    return manifest(
        "v1",
        "ConfigMap",
        names.VOLUME_POLICY,
        component="backup",
        namespace=names.VELERO_NAMESPACE,
        data=policy_data(region, [*volumes.manifests(region), *map(dict, region.manifests)]),
    )


def policy_data(region: Region, objects: Sequence[Manifest]) -> dict[str, str]:
    """Return the ConfigMap's data for a region that has these objects."""
    rules = [
        # Otherwise, a file system backup would reach an excluded PVC through its pod.
        _rule("skip", pvcLabels={labels.NO_BACKUP: "true"}),
        # Otherwise, Velero reports an error for a PVC that has no volume yet.
        _rule("skip", pvcPhase=["Pending"]),
        _rule("fs-backup", capacity=_ANY_CAPACITY, volumeTypes=_TYPES_WITHOUT_SNAPSHOTS),
    ]
    for driver in _DRIVERS_WITHOUT_SNAPSHOTS:
        rules.append(_rule("fs-backup", capacity=_ANY_CAPACITY, csi={"driver": driver}))

    if not any(_avoids_snapshots(each) for each in _of_kind(objects, "Schedule")):
        rules += _snapshot_rules(region, objects)

    # The replica store always runs, so a file system backup works with any driver.
    if region.dwcp.enabled and not _store_may_have_snapshots(region, objects):
        rules.append(_rule("fs-backup", pvcLabels={labels.APP: names.DWCP_STORE}))
    return {"policy.yaml": "version: v1\nvolumePolicies:\n" + "".join(rules)}


def lacks_snapshots(volume_spec: Mapping[str, object]) -> bool:
    """Return whether the policy selects a file system backup for a PersistentVolume with this spec."""
    has_type = any(each in volume_spec for each in _TYPES_WITHOUT_SNAPSHOTS)
    return has_type or text(volume_spec, "csi", "driver") in _DRIVERS_WITHOUT_SNAPSHOTS


def _rule(action: Literal["skip", "snapshot", "fs-backup"], **conditions: object) -> str:
    return f"- conditions: {json.dumps(conditions)}\n  action: {{type: {action}}}\n"


def _snapshot_rules(region: Region, objects: Sequence[Manifest]) -> Iterator[str]:
    """Yield the rules that keep the annotation of a finished pod from disabling its volume's snapshot.

    They name StorageClasses, because Velero cannot take a snapshot of a static volume that has none.
    """
    provisioners = _provisioners(region, objects)
    drivers = {text(each, "driver") for each in _of_kind(objects, "VolumeSnapshotClass") if is_chosen(each)}
    for driver in sorted(filter(None, drivers)):
        classes = sorted(name for name, provisioner in provisioners.items() if provisioner in (driver, None))
        if classes:
            yield _rule("snapshot", csi={"driver": driver}, storageClass=classes)


def is_chosen(snapshot_class: Manifest) -> bool:
    """Return whether Velero finds this VolumeSnapshotClass even if its driver has others."""
    is_labeled = volumes.VELERO_SNAPSHOT_CLASS in mapping(snapshot_class, "metadata", "labels")
    return is_labeled or _DEFAULT_SNAPSHOT_CLASS in mapping(snapshot_class, "metadata", "annotations")


def _avoids_snapshots(schedule: Manifest) -> bool:
    """Return whether a Schedule with this policy has a setting that a snapshot rule would override."""
    template = mapping(schedule, "spec", "template")
    if text(template, "resourcePolicy", "name") != names.VOLUME_POLICY:
        return False
    return template.get("snapshotVolumes") is False or template.get("defaultVolumesToFsBackup") is True


def _store_may_have_snapshots(region: Region, objects: Sequence[Manifest]) -> bool:
    if _existing(region, "VolumeSnapshotClass"):
        return True
    drivers = {text(each, "driver") for each in _of_kind(objects, "VolumeSnapshotClass")}
    class_name = volumes.storage_class(region, region.store.volume, region.store.file_system)
    provisioner = _provisioners(region, objects).get(class_name or "")
    return provisioner in drivers if provisioner else bool(drivers)


def _provisioners(region: Region, objects: Sequence[Manifest]) -> dict[str, str | None]:
    """Return the provisioner of each known StorageClass, or None if only the name of the class is known."""
    class_names = [*region.cloud.usual_storage_classes, *_existing(region, "StorageClass")]
    class_names += [each.name for each in volumes.externals(region)]
    provisioners: dict[str, str | None] = dict.fromkeys(class_names)
    for each in _of_kind(objects, "StorageClass"):
        provisioners[text(each, "metadata", "name")] = text(each, "provisioner")
    return provisioners


def _existing(region: Region, kind: str) -> list[str]:
    return [each.name for each in map(ObjectId.read, region.existing) if each and each.kind == kind]


def _of_kind(objects: Sequence[Manifest], kind: str) -> list[Manifest]:
    return [each for each in objects if each.get("kind") == kind]

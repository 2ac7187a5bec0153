"""Volumes that outlive their pods: their claims, their classes, and how they are snapshotted.

No StatefulSet may change the claims that it makes: the API server would refuse all of it, and with it
everything that is delivered after it. So a policy keeps the size that the StatefulSet was made with, and the
operator lets each volume grow as the fleet asks. Every other change of the claims is refused as before.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.external import ExternalObject
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.schema.quantity import canonical
from charts_py.contract.settings.workloads import Volume
from charts_py.resources import pods
from charts_py.resources.admission import match_writes, mutating_policy
from charts_py.resources.objects import add_on, manifest

VELERO_SNAPSHOT_CLASS: Final = "velero.io/csi-volumesnapshot-class"
"""The label by which Velero finds the VolumeSnapshotClass of a driver."""

_STORAGE_CLASSES: Final = {"ext4": names.CONSENSUS_STORAGE_CLASS, "xfs": names.STORE_STORAGE_CLASS}
"""Our classes by the file system of their volumes. Of these, xfs lets files share blocks."""


def manifests(region: Region) -> list[Manifest]:
    """A StorageClass if a volume uses ours, and a VolumeSnapshotClass if the region is backed up."""
    if not region.cloud.csi_driver:
        return []
    used = {storage_class(region, volume, file_system) for volume, file_system in _volumes(region)}
    classes = [
        _storage_class(region, name, fs_type) for fs_type, name in _STORAGE_CLASSES.items() if name in used
    ]
    return [*classes, *([_snapshot_class(region.cloud.csi_driver)] if region.backup.enabled else [])]


def externals(region: Region) -> tuple[ExternalObject, ...]:
    """The StorageClasses that the user named, which somebody else installs."""
    class_names = {volume.storage_class for volume, _ in _volumes(region)}
    if region.dwcp.enabled:
        class_names.add(region.agent.volume.storage_class)
    if region.postgresql is not None:
        class_names.add(region.postgresql.volume.storage_class)
    return tuple(
        ExternalObject.create("StorageClass.storage.k8s.io", name, "you")
        for name in sorted(filter(None, class_names))
    )


def storage_class(region: Region, volume: Volume, file_system: str) -> str | None:
    """None is the cluster's default."""
    if volume.storage_class is not None or not region.cloud.csi_driver:
        return volume.storage_class
    return _STORAGE_CLASSES[file_system]


def _volumes(region: Region) -> list[tuple[Volume, str]]:
    """Those of the region, each with its file system."""
    store = [(region.store.volume, region.store.file_system)] if region.dwcp.enabled else []
    return [(region.consensus.volume, "ext4"), *store]


def _storage_class(region: Region, name: str, file_system: str) -> Manifest:
    """Volumes are kept when their claim goes, grow while in use, and are made in the zone of their pod."""
    return manifest(
        "storage.k8s.io/v1",
        "StorageClass",
        name,
        app=names.CONSENSUS if name == names.CONSENSUS_STORAGE_CLASS else names.DWCP_STORE,
        component="storage",
        provisioner=region.cloud.csi_driver,
        parameters={**region.cloud.ssd_parameters, "csi.storage.k8s.io/fstype": file_system},
        reclaimPolicy="Retain",
        volumeBindingMode="WaitForFirstConsumer",
        allowVolumeExpansion=True,
    )


def _snapshot_class(driver: str) -> Manifest:
    """Velero moves a snapshot's data into the object store and deletes the snapshot itself; until then it
    must not vanish with the VolumeSnapshot."""
    return add_on(
        "snapshot.storage.k8s.io/v1",
        "VolumeSnapshotClass",
        names.SNAPSHOT_CLASS,
        component="backup",
        labels={VELERO_SNAPSHOT_CLASS: "true"},
        driver=driver,
        deletionPolicy="Retain",
    )


def pvc_spec(*, size: str, storage_class: str | None) -> dict[str, Any]:
    """Of a volume for one pod."""
    spec: dict[str, Any] = {"accessModes": ["ReadWriteOnce"]}
    if storage_class is not None:
        spec["storageClassName"] = storage_class
    return {**spec, "volumeMode": "Filesystem", "resources": {"requests": {"storage": canonical(size)}}}


def stateful_set_spec(
    region: Region,
    app: str,
    pod: dict[str, Any],
    volume: Volume,
    *,
    component: str,
    service: str,
    pvc_name: str,
    file_system: str = "ext4",
    min_ready_seconds: int | None = None,
) -> dict[str, Any]:
    """The spec of one. It says nothing of replicas: Git doesn't decide how many there are. `Parallel`, since
    Kubernetes else waits for a pod that can't get ready alone, or is broken, before it makes the next one or
    brings the template that mends it. data: the name of the claims. steady_seconds: how long an updated pod
    has to be ready before the next one's turn."""
    spec = {
        "serviceName": service,
        "podManagementPolicy": "Parallel",
        "revisionHistoryLimit": 5,
        "minReadySeconds": min_ready_seconds,
        "updateStrategy": {"type": "RollingUpdate"},
        "persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain", "whenScaled": "Retain"},
        "selector": labels.match_labels(app),
        "template": {"metadata": pods.metadata(region, app, component=component), "spec": pod},
        # With their kind and mode spelled out, as they are stored.
        "volumeClaimTemplates": [
            {
                "apiVersion": "v1",
                "kind": "PersistentVolumeClaim",
                "metadata": {"name": pvc_name, "labels": labels.standard(app, component=component)},
                "spec": pvc_spec(size=volume.size, storage_class=storage_class(region, volume, file_system)),
            }
        ],
    }
    return {key: value for key, value in spec.items() if value is not None}


def pvc_template_policy(region: Region) -> list[Manifest]:
    """The policy and its binding to the `novacron` namespace. Kubernetes 1.35 has no such policies yet."""
    if region.kubernetes == "1.35":
        return []
    size = "spec.volumeClaimTemplates[0].spec.resources.requests.storage"
    path = "/spec/volumeClaimTemplates/0/spec/resources/requests/storage"
    return mutating_policy(
        names.CONSENSUS_VOLUMES_POLICY,
        app=names.CONSENSUS,
        component="consensus",
        requests=match_writes(
            "apps/v1",
            "statefulsets",
            operations=["UPDATE"],
            resource_names=[names.CONSENSUS, names.DWCP_STORE],
        ),
        conditions={"another-size": f"object.{size} != oldObject.{size}"},
        patch=f"op: 'replace', path: '{path}', value: oldObject.{size}",
    )

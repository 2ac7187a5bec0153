"""Generate StorageClasses and the VolumeSnapshotClass, and build StatefulSets with persistent volumes.

A StatefulSet's PVC templates are immutable: the API server would reject the whole update, which would block
everything that syncs after it. A mutating policy therefore keeps the original size in the template, and the
operator expands each PVC to the size in the fleet file. Any other change to the templates is still rejected.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.external import ExternalObject
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.schema.quantity import canonical
from charts_py.contract.settings.databases import Postgresql
from charts_py.contract.settings.workloads import Volume
from charts_py.contract.third_party import WITHOUT_MUTATING_POLICIES
from charts_py.resources import pods
from charts_py.resources.admission import match_writes, mutating_policy
from charts_py.resources.objects import add_on, manifest

VELERO_SNAPSHOT_CLASS: Final = "velero.io/csi-volumesnapshot-class"
"""The label by which Velero finds the VolumeSnapshotClass of a driver."""

_STORAGE_CLASSES: Final = {"ext4": names.CONSENSUS_STORAGE_CLASS, "xfs": names.STORE_STORAGE_CLASS}
"""The classes of NovaCron's StatefulSets by file system. Only xfs lets files share blocks (reflinks)."""

_APP_BY_CLASS: Final = {
    names.CONSENSUS_STORAGE_CLASS: names.CONSENSUS,
    names.STORE_STORAGE_CLASS: names.DWCP_STORE,
    names.POSTGRESQL_STORAGE_CLASS: names.POSTGRESQL,
}


def manifests(region: Region) -> list[Manifest]:
    """Return the StorageClasses that volumes use, and a VolumeSnapshotClass if backups are enabled."""
    if not region.cloud.csi_driver:
        return []
    used = {storage_class(region, volume, file_system) for volume, file_system in _volumes(region)}
    classes = [
        _storage_class(region, name, fs_type) for fs_type, name in _STORAGE_CLASSES.items() if name in used
    ]
    if region.postgresql and postgresql_class(region, region.postgresql) == names.POSTGRESQL_STORAGE_CLASS:
        classes.append(_storage_class(region, names.POSTGRESQL_STORAGE_CLASS, "ext4"))
    return [*classes, *([_snapshot_class(csi_driver(region))] if region.backup.enabled else [])]


def externals(region: Region) -> tuple[ExternalObject, ...]:
    """Return the StorageClasses that the fleet file names, which the user must install."""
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
    """Return the name of a volume's StorageClass, or None for the cluster's default."""
    if volume.storage_class is not None or not region.cloud.csi_driver:
        return volume.storage_class
    return _STORAGE_CLASSES[file_system]


def postgresql_class(region: Region, settings: Postgresql) -> str | None:
    """Return the StorageClass of new PostgreSQL volumes, or None for the cluster's default."""
    generated = names.POSTGRESQL_STORAGE_CLASS if region.cloud.csi_driver else None
    return settings.volume.storage_class or generated


def has_volume_without_class(region: Region) -> bool:
    """Return whether the fleet file leaves a volume to NovaCron's StorageClasses, which only clouds have."""
    class_names = [volume.storage_class for volume, _ in _volumes(region)]
    if region.postgresql is not None:
        class_names.append(region.postgresql.volume.storage_class)
    return None in class_names


def csi_driver(region: Region) -> str:
    """Return the driver of NovaCron's StorageClasses, or "" if the provider has none."""
    return region.disks.driver if region.disks and region.disks.driver else region.cloud.csi_driver


def _disk_parameters(region: Region) -> dict[str, str]:
    parameters = dict(region.cloud.ssd_parameters)
    if region.disks and region.disks.type:
        parameters[region.cloud.disk_type_parameter] = region.disks.type
    return parameters


def _volumes(region: Region) -> list[tuple[Volume, str]]:
    """Return the persistent volumes of etcd and the replica store, each with its file system."""
    store = [(region.store.volume, region.store.file_system)] if region.dwcp.enabled else []
    return [(region.consensus.volume, "ext4"), *store]


def _storage_class(region: Region, name: str, file_system: str) -> Manifest:
    """Return a StorageClass whose volumes outlive their PVC, can be expanded, and are in the pod's zone."""
    return manifest(
        "storage.k8s.io/v1",
        "StorageClass",
        name,
        app=_APP_BY_CLASS[name],
        component="storage",
        provisioner=csi_driver(region),
        parameters={**_disk_parameters(region), "csi.storage.k8s.io/fstype": file_system},
        reclaimPolicy="Retain",
        volumeBindingMode="WaitForFirstConsumer",
        allowVolumeExpansion=True,
    )


def _snapshot_class(driver: str) -> Manifest:
    """Return a VolumeSnapshotClass that retains a snapshot when its VolumeSnapshot is deleted.

    Velero first moves the data to object storage, and then deletes the snapshot itself.
    """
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
    """Return a StatefulSet spec with one PVC template. It omits `replicas`, which Git does not manage.

    Pod management is `Parallel`. Otherwise Kubernetes would wait for a pod that is broken, or that cannot
    become ready alone, before it creates the next pod or applies the template that fixes it.

    `min_ready_seconds` is how long an updated pod must be ready before the next pod is updated.
    """
    spec = {
        "serviceName": service,
        "podManagementPolicy": "Parallel",
        "revisionHistoryLimit": 5,
        "minReadySeconds": min_ready_seconds,
        "updateStrategy": {"type": "RollingUpdate"},
        "persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain", "whenScaled": "Retain"},
        "selector": labels.match_labels(app),
        "template": {"metadata": pods.metadata(region, app, component=component), "spec": pod},
        # Include the kind and volume mode, to match the form that the API server stores.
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
    """Return the mutating policy that keeps the size in a StatefulSet's PVC template unchanged."""
    if region.kubernetes in WITHOUT_MUTATING_POLICIES:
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
        patches=[f"op: 'replace', path: '{path}', value: oldObject.{size}"],
    )

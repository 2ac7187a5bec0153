"""Simulate a CSI driver with its provisioner and snapshotter. Disks and snapshots are local directories.

Two parameters of a StorageClass imitate other provisioners:

- `volumeType`, which is `local` or `hostPath`, creates volumes without CSI, as local-path-provisioner does.
- `subDir`, such as `{namespace}-{name}`, names the directory after the PVC, as csi-driver-nfs does.
"""

from __future__ import annotations

import shutil
from contextlib import suppress
from pathlib import Path
from urllib.error import HTTPError

from charts_py.contract import labels
from tests.harness.control_plane import ControlPlane
from tests.harness.kubectl import Object, run
from tests.recovery.cache import Cache

_DRIVER = "simulated.novacron.io"
_NFS_DRIVER = "nfs.csi.k8s.io"
"""This driver has no VolumeSnapshotClass."""
_SNAPSHOT_API = "snapshot.storage.k8s.io/v1"
_SNAPSHOT_CONTENTS = f"/apis/{_SNAPSHOT_API}/volumesnapshotcontents"
_VOLUMES = "/api/v1/persistentvolumes"
_SELECTED_NODE = "volume.kubernetes.io/selected-node"
_PROVISIONED_BY = "pv.kubernetes.io/provisioned-by"
_FINALIZER = "external-provisioner.volume.kubernetes.io/finalizer"

OBJECTS: list[Object] = [
    {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {
            "name": "standard",
            "annotations": {"storageclass.kubernetes.io/is-default-class": "true"},
        },
        "provisioner": _DRIVER,
        "volumeBindingMode": "WaitForFirstConsumer",
    },
    {
        "apiVersion": _SNAPSHOT_API,
        "kind": "VolumeSnapshotClass",
        "metadata": {"name": "standard"},
        "driver": _DRIVER,
        "deletionPolicy": "Delete",
    },
]


def storage_class(name: str, policy: str = "Retain", **parameters: str) -> Object:
    return {**OBJECTS[0], "metadata": {"name": name}, "reclaimPolicy": policy, "parameters": parameters}


class Storage:
    def __init__(self, cluster: ControlPlane, directory: Path) -> None:
        self._cluster = cluster
        self._cache = Cache(cluster)
        self.disks = directory / "disks"
        self._snapshots = directory / "snapshots"
        self._scratch = directory / "scratch"
        self._provisioned: set[str] = set()
        self.full_claims: set[str] = set()
        """The names of the PVCs whose downloads fail."""
        self.slow_claims: set[str] = set()
        """The names of the PVCs whose downloads make no progress."""
        self.truncated_claims: set[str] = set()
        """The names of the PVCs whose downloads succeed without their files."""

    def claim(self, namespace: str, name: str) -> Object:
        return dict(self._cluster.request(f"/api/v1/namespaces/{namespace}/persistentvolumeclaims/{name}"))

    def volume(self, namespace: str, claim: str) -> Path:
        """Return the disk of a bound PVC."""
        return self.disk(self.claim(namespace, claim)["spec"]["volumeName"])

    def disk(self, volume_name: str) -> Path:
        return self._disk_of(self.persistent_volume(volume_name))

    def persistent_volume(self, name: str) -> Object:
        return dict(self._cluster.request(f"{_VOLUMES}/{name}"))

    def _disk_of(self, volume: Object) -> Path:
        spec = volume["spec"]
        if "csi" in spec:
            return self.disks / str(spec["csi"]["volumeHandle"]).partition("#")[0]
        return Path((spec.get("local") or spec["hostPath"])["path"])

    def scratch_volume(self, pod_uid: str) -> Path:
        directory = self._scratch / pod_uid
        directory.mkdir(parents=True, exist_ok=True)
        return directory

    def reconcile(self) -> None:
        for snapshot in self._cache.items(f"/apis/{_SNAPSHOT_API}/volumesnapshots"):
            if "status" not in snapshot:
                with suppress(HTTPError):
                    self._bind_snapshot(snapshot)
        for claim in self._cache.items("/api/v1/persistentvolumeclaims"):
            # Velero adds a selector, so that the provisioner leaves the PVC to the data mover.
            if _awaits_volume(claim) and "selector" not in claim["spec"]:
                with suppress(HTTPError):
                    self._provision(claim)
        for volume in self._cache.items(_VOLUMES):
            if volume["metadata"].get("annotations", {}).get(_PROVISIONED_BY) == _DRIVER:
                with suppress(HTTPError):
                    self._reclaim(volume)

    def _provision(self, claim: Object) -> None:
        name, requested = f"pvc-{claim['metadata']['uid']}", claim["spec"]
        if name in self._provisioned:
            return
        class_name = requested["storageClassName"]
        storage_class = self._cluster.request(f"/apis/storage.k8s.io/v1/storageclasses/{class_name}")
        node = self._cluster.request(f"/api/v1/nodes/{claim['metadata']['annotations'][_SELECTED_NODE]}")
        zone = node["metadata"]["labels"][labels.ZONE]
        source = self._source(name, claim, storage_class.get("parameters", {}), zone)
        disk = self._disk_of({"spec": source})
        if "dataSource" in requested:
            _copy(self._snapshot_data(claim["metadata"]["namespace"], requested["dataSource"]["name"]), disk)
        else:
            disk.mkdir(parents=True, exist_ok=True)

        metadata = {"name": name, "annotations": {_PROVISIONED_BY: _DRIVER}}
        spec = {
            "accessModes": requested["accessModes"],
            "capacity": requested["resources"]["requests"],
            "storageClassName": class_name,
            "persistentVolumeReclaimPolicy": storage_class["reclaimPolicy"],
            "claimRef": {key: claim["metadata"][key] for key in ("namespace", "name", "uid")},
            **source,
        }
        self._apply(
            _VOLUMES, {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec}
        )
        self._provisioned.add(name)

    def _source(self, name: str, claim: Object, parameters: dict[str, str], zone: str) -> Object:
        """Return the fields of a new PersistentVolume that say where its data is."""
        if "subDir" in parameters:
            directory = parameters["subDir"].format(**claim["metadata"])
            attributes = {"server": "nfs", "share": "/", "subdir": directory}
            handle = f"{directory}#{name}#"
            return {"csi": {"driver": _NFS_DRIVER, "volumeHandle": handle, "volumeAttributes": attributes}}

        in_zone = {"key": labels.ZONE, "operator": "In", "values": [zone]}
        affinity = {"nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [in_zone]}]}}}
        if "volumeType" in parameters:
            return {**affinity, parameters["volumeType"]: {"path": str(self.disks / name)}}
        return {**affinity, "csi": {"driver": _DRIVER, "volumeHandle": name}}

    def _reclaim(self, volume: Object) -> None:
        """Follow the CSI external-provisioner: deleting a volume without its finalizer leaks the disk."""
        metadata, phase = volume["metadata"], volume["status"]["phase"]
        finalizers = metadata.get("finalizers", [])
        others = [each for each in finalizers if each != _FINALIZER]
        if "deletionTimestamp" in metadata and _FINALIZER not in finalizers:
            return

        if volume["spec"]["persistentVolumeReclaimPolicy"] != "Delete":
            self._set_finalizers(volume, others)
        elif phase == "Bound" and _FINALIZER not in finalizers:
            self._set_finalizers(volume, [*others, _FINALIZER])
        elif phase == "Released":
            shutil.rmtree(self._disk_of(volume), ignore_errors=True)
            self._set_finalizers(volume, others)
            self._cluster.kubectl("delete", "--raw", f"{_VOLUMES}/{metadata['name']}")

    def _set_finalizers(self, volume: Object, finalizers: list[str]) -> None:
        metadata = volume["metadata"]
        if finalizers != metadata.get("finalizers", []):
            patch = {"finalizers": finalizers, "resourceVersion": metadata["resourceVersion"]}
            self._cluster.request(f"{_VOLUMES}/{metadata['name']}", {"metadata": patch})

    def _bind_snapshot(self, snapshot: Object) -> None:
        # The node agent moves a snapshot into its namespace through a second VolumeSnapshotContent.
        if content := snapshot["spec"]["source"].get("volumeSnapshotContentName"):
            handle = self._cluster.request(f"{_SNAPSHOT_CONTENTS}/{content}")["spec"]["source"][
                "snapshotHandle"
            ]
        else:
            content = handle = self._take_snapshot(snapshot)
        self._set_status(f"{_SNAPSHOT_CONTENTS}/{content}", snapshotHandle=handle, readyToUse=True)
        path = _snapshot_path(snapshot["metadata"]["namespace"], snapshot["metadata"]["name"])
        self._set_status(path, boundVolumeSnapshotContentName=content, readyToUse=True)

    def _take_snapshot(self, snapshot: Object) -> str:
        """Copy the disk, and return the name of both the copy and its VolumeSnapshotContent."""
        metadata = snapshot["metadata"]
        name = f"snapcontent-{metadata['uid']}"
        disk = self.volume(metadata["namespace"], snapshot["spec"]["source"]["persistentVolumeClaimName"])
        _copy(disk, self._snapshots / name)
        spec = {
            "driver": _DRIVER,
            "deletionPolicy": "Delete",
            "source": {"volumeHandle": disk.name},
            "volumeSnapshotClassName": "standard",
            "volumeSnapshotRef": {"name": metadata["name"], "namespace": metadata["namespace"]},
        }
        header = {"apiVersion": _SNAPSHOT_API, "kind": "VolumeSnapshotContent"}
        self._apply(_SNAPSHOT_CONTENTS, {**header, "metadata": {"name": name}, "spec": spec})
        return name

    def _snapshot_data(self, namespace: str, name: str) -> Path:
        snapshot = self._cluster.request(_snapshot_path(namespace, name))
        content_name = snapshot["spec"]["source"].get("volumeSnapshotContentName")
        if content_name is None:
            return self._snapshots / f"snapcontent-{snapshot['metadata']['uid']}"
        content = self._cluster.request(f"{_SNAPSHOT_CONTENTS}/{content_name}")
        return self._snapshots / str(content["spec"]["source"]["snapshotHandle"])

    def _apply(self, collection: str, manifest: Object) -> None:
        path = f"{collection}/{manifest['metadata']['name']}?fieldManager={_DRIVER}"
        self._cluster.request(path, manifest, "apply-patch+yaml")

    def _set_status(self, path: str, **status: object) -> None:
        self._cluster.request(f"{path}/status", {"status": status})


def _snapshot_path(namespace: str, name: str) -> str:
    return f"/apis/{_SNAPSHOT_API}/namespaces/{namespace}/volumesnapshots/{name}"


def _copy(source: Path, target: Path) -> None:
    """Unlike `shutil.copytree`, keep hard links and sparse files."""
    target.parent.mkdir(exist_ok=True)
    run(["cp", "--archive", "--no-target-directory", source, target])


def _awaits_volume(claim: Object) -> bool:
    has_consumer = _SELECTED_NODE in claim["metadata"].get("annotations", {})
    return has_consumer and "volumeName" not in claim["spec"]

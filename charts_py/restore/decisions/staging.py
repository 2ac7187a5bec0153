"""The temporary objects in which a restore downloads and checks its volumes.

Each live namespace has a staging namespace, whose name contains the restore's random ID. Velero finds the
target of a download by name, so the download of an abandoned restore can never reach another restore's PVC.
The live namespace's quotas, Services and controllers do not see these objects.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping
from charts_py.contract.labels import INJECT
from charts_py.contract.manifest import Manifest
from charts_py.contract.runtime_images import pull_policy
from charts_py.resources.backup.locations import velero_object
from charts_py.resources.backup.restore import RUN_LABEL, staging_namespace
from charts_py.restore.decisions.inventory import name_of, namespace_of, uid
from charts_py.restore.decisions.placement import Placement
from charts_py.restore.decisions.progress import Progress, Volume

HELPER_CONTAINER: Final = "restore-wait"
"""Velero's node agent starts a file system download only while an init container of this name runs."""

CLAIM_UID_LABEL: Final = "velero.io/pvc-uid"

_DATA_MOVER_LABEL: Final = "velero.io/dynamic-pv-restore"

_SPARSE_FILES: Final = {"WriteSparseFiles": "true"}
"""Otherwise, each disk image takes its full virtual size."""

_SECURITY_CONTEXT: Final = {
    # The check reads the directories of any user. The baseline Pod Security Standard allows this.
    "runAsUser": 0,
    "capabilities": {"drop": ["ALL"], "add": ["DAC_OVERRIDE"]},
    "allowPrivilegeEscalation": False,
    "readOnlyRootFilesystem": True,
    "seccompProfile": {"type": "RuntimeDefault"},
}


def staged_name(claim: str, restore_id: str) -> str:
    return f"{staging_namespace(restore_id, namespace_of(claim))}/{name_of(claim)}"


def is_staged(claim: str, restore_id: str) -> bool:
    return claim.startswith(f"{staging_namespace(restore_id)}-")


def short_digest(parts: Iterable[str]) -> str:
    return hashlib.sha256("\n".join(parts).encode()).hexdigest()[:10]


def namespace(name: str, restore_id: str) -> Manifest:
    labels = {RUN_LABEL: restore_id, "pod-security.kubernetes.io/enforce": "baseline"}
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}}


def staged_claim(volume: Volume, restore_id: str, *, for_data_mover: bool) -> Manifest:
    spec = dict(volume.spec)
    if for_data_mover:
        # A provisioner ignores a PVC with a selector, and Velero labels its volume to match.
        value = short_digest([restore_id, volume.claim])
        spec["selector"] = {"matchLabels": {_DATA_MOVER_LABEL: value}}
    return _claim(staged_name(volume.claim, restore_id), spec)


def awaits_data_mover(staged: Manifest) -> bool:
    """Return whether the PVC gets its volume only after the download."""
    return _DATA_MOVER_LABEL in mapping(staged, "spec", "selector", "matchLabels")


def placeholder_claim(claim: str, restore_id: str) -> Manifest:
    """Return a PVC that gets no volume. A Restore cannot select PVCs by name, but skips those that exist."""
    spec = {
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1"}},
        "storageClassName": staging_namespace(restore_id),
    }
    return _claim(staged_name(claim, restore_id), spec)


def _claim(name: str, spec: Manifest) -> Manifest:
    metadata = {"name": name_of(name), "namespace": namespace_of(name)}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}


def mount_path(staged: Manifest) -> str:
    return f"/restores/{uid(staged)}"


def helper_name(staged: Sequence[Manifest]) -> str:
    return f"{staged[0]['metadata']['namespace']}/helper-{short_digest(uid(each) for each in staged)}"


def helper_pod(
    staged: Sequence[Manifest], placement: Placement, image: str, pull_secrets: Iterable[str]
) -> Manifest:
    """Return a pod that mounts the staged PVCs, and waits in its init container until it is deleted."""
    volumes, mounts, devices = [], [], []
    for claim in staged:
        volumes.append(
            {"name": uid(claim), "persistentVolumeClaim": {"claimName": claim["metadata"]["name"]}}
        )
        if claim["spec"].get("volumeMode") == "Block":
            devices.append({"name": uid(claim), "devicePath": mount_path(claim)})
        else:
            mounts.append({"name": uid(claim), "mountPath": mount_path(claim)})

    container = {
        "image": image,
        "imagePullPolicy": pull_policy(image),
        "command": ["sleep", "infinity"],
        # The helper must fit beside the running workload, even on a full node.
        "resources": {"requests": {"cpu": "0", "memory": "0"}, "limits": {"memory": "256Mi"}},
        "securityContext": _SECURITY_CONTEXT,
    }
    waiting = {**container, "name": HELPER_CONTAINER, "volumeMounts": mounts, "volumeDevices": devices}
    spec = {
        **placement.spec,
        "automountServiceAccountToken": False,
        "imagePullSecrets": [{"name": name} for name in pull_secrets],
        "terminationGracePeriodSeconds": 1,
        "initContainers": [waiting],
        "containers": [{**container, "name": "unused"}],
        "volumes": volumes,
    }
    name = helper_name(staged)
    metadata = {
        "name": name_of(name),
        "namespace": namespace_of(name),
        "labels": {**placement.labels, INJECT: "false"},
        "annotations": {"karpenter.sh/do-not-disrupt": "true"},
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def request_name(staged: Manifest) -> str:
    return f"{names.PRODUCT}-files-{uid(staged)}"


def download_request(volume: Volume, staged: Manifest, helper: Manifest, progress: Progress) -> Manifest:
    """Return the request to Velero's node agent. With an owner, it would leave `.velero` in the volume."""
    name = request_name(staged)
    labels = {RUN_LABEL: progress.id, CLAIM_UID_LABEL: uid(staged)}
    spec: Manifest = {
        "snapshotID": volume.snapshot,
        "snapshotSize": volume.size,
        "sourceNamespace": namespace_of(volume.claim),
        "backupStorageLocation": progress.location,
    }
    if awaits_data_mover(staged):
        target = {"namespace": staged["metadata"]["namespace"], "pvc": staged["metadata"]["name"], "pv": ""}
        spec |= {"targetVolume": target, "operationTimeout": "10m", "dataMoverConfig": _SPARSE_FILES}
        request = velero_object("DataDownload", name, labels=labels, spec=spec)
        return {**request, "apiVersion": "velero.io/v2alpha1"}

    spec |= {
        "pod": {"kind": "Pod", **{key: helper["metadata"][key] for key in ("namespace", "name", "uid")}},
        "volume": uid(staged),
        "repoIdentifier": "",
        "uploaderType": volume.uploader or "kopia",
        "uploaderSettings": _SPARSE_FILES,
    }
    labels["velero.io/pod-uid"] = uid(helper)
    return velero_object("PodVolumeRestore", name, labels=labels, spec=spec)


def size_problem(volume: Volume, measured: Mapping[str, int]) -> str | None:
    """Compare the output of `measure.py` with the size that the backup recorded."""
    if volume.size is None:
        return None
    if volume.spec.get("volumeMode") == "Block":
        matches = volume.size <= measured["bytes"]
    else:
        # Kopia counts a symbolic link only if it has not changed since the previous backup.
        matches = measured["bytes"] <= volume.size <= measured["bytes"] + measured["link_bytes"]
    if matches:
        return None
    return f"the new volume has {measured['bytes']:,} bytes, but the backup recorded {volume.size:,}"


def describe_check(volume: Volume, measured: Mapping[str, int]) -> str:
    comparison = "the backup records no size to compare" if volume.size is None else "as the backup recorded"
    return f"the new volume of PVC {volume.claim} has {measured['bytes']:,} bytes ({comparison})"

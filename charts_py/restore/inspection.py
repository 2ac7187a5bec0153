"""Prove that a staged volume is empty before its download, and give back the volumes that were not used.

The result is stored on the PersistentVolume, because it must outlive the staged PVC and the restore.

The annotation is JSON with the restore's ID, the staged PVC's UID, the result, the original reclaim policy,
and whether the volume existed before. It is ignored once another PVC has the volume. Without it, a download
that has started continues, and any other volume is inspected.
"""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from types import ModuleType
from typing import Any

from charts_py.contract import names
from charts_py.contract.accessors import mapping, text
from charts_py.contract.manifest import Manifest
from charts_py.resources.backup.restore import RUN_LABEL, VELERO_RESTORE_LABEL
from charts_py.restore import find_data, velero
from charts_py.restore.cluster import Cluster, Container
from charts_py.restore.decisions import binding, staging
from charts_py.restore.decisions.binding import Content, Inspection
from charts_py.restore.decisions.errors import VolumeError
from charts_py.restore.decisions.inventory import Storage, by_name, provisioner, qualified_name, uid
from charts_py.restore.decisions.progress import Volume
from charts_py.restore.decisions.switching import POLICY_ANNOTATION, RETAINED_LABEL
from charts_py.restore.ownership import Owner
from charts_py.synth.streams import print_diagnostic


def run_script(cluster: Cluster, script: ModuleType, staged: Manifest, helper: Manifest) -> dict[str, Any]:
    metadata = helper["metadata"]
    container = Container(
        namespace=metadata["namespace"], pod=metadata["name"], name=staging.HELPER_CONTAINER
    )
    source = Path(str(script.__file__)).read_text(encoding="utf-8")
    return cluster.execute_json(container, "python3", "-c", source, staging.mount_path(staged))


def record_bindings(owner: Owner) -> None:
    """Retain each volume that a staged PVC has borrowed. Call this before deleting a staged PVC."""
    cluster, selector = owner.cluster, f"{RUN_LABEL}={owner.progress.id}"
    namespaces = by_name(cluster.items("namespaces", selector=selector))
    claims = {uid(each): each for each in cluster.items_in("persistentvolumeclaims", namespaces)}
    if not claims:
        return

    requests = by_name(cluster.items(velero.DOWNLOADS, names.VELERO_NAMESPACE, selector))
    volumes = cluster.items("persistentvolumes")
    for volume in volumes:
        staged = claims.get(text(volume, "spec", "claimRef", "uid"))
        if staged is None or Inspection.of(volume) or staging.awaits_data_mover(staged):
            continue
        inspection = _uninspected(owner, volume, staged)
        if VELERO_RESTORE_LABEL in mapping(staged, "metadata", "labels"):
            # A Restore can create the volume before its PVC.
            if binding.is_older(volume, namespaces[staged["metadata"]["namespace"]]):
                owner.update(volume, replace(inspection, content="foreign").changes)
        elif request := requests.get(f"{names.VELERO_NAMESPACE}/{staging.request_name(staged)}"):
            # Releases before 3.7 started their downloads without an inspection.
            other_use = binding.other_use(volume, inspection, volumes, cluster.storage_classes())
            if other_use:
                owner.update(request, {"spec": {"cancel": True}})
            content: Content = "foreign" if other_use else "download"
            owner.update(volume, replace(inspection, content=content).changes)
        elif inspection.is_borrowed:
            owner.update(volume, inspection.changes)


def _uninspected(owner: Owner, volume: Manifest, staged: Manifest) -> Inspection:
    return Inspection(
        restore=owner.progress.id,
        claim_uid=uid(staged),
        content="unknown",
        policy=volume["spec"]["persistentVolumeReclaimPolicy"],
        is_borrowed=binding.is_older(volume, staged) or not provisioner(volume),
    )


def accept(owner: Owner, download: Volume, staged: Manifest, helper: Manifest, storage: Storage) -> bool:
    """Return whether the download may use the mounted volume, or else must try another one.

    Raises:
        VolumeError: The provisioner's volume cannot be used, and its next one would be no better.
    """
    volume = storage.volumes[staged["spec"]["volumeName"]]
    inspection = Inspection.of(volume) or _uninspected(owner, volume, staged)
    problem = "may have data" if inspection.content == "foreign" else ""
    if inspection.content == "unknown":
        problem = _problem(owner.cluster, inspection, staged, helper, storage)
        if not problem and "hostPath" in volume["spec"] and download.method != "empty":
            raise VolumeError(
                f"Velero cannot download files into the hostPath volume {qualified_name(volume)}. Make its "
                "StorageClass provide `local` or CSI volumes"
            )
        usable: Content = "empty" if download.method == "empty" else "download"
        owner.update(volume, replace(inspection, content="foreign" if problem else usable).changes)
    if not problem:
        return True

    if inspection.is_borrowed:
        print_diagnostic(
            f"  PersistentVolume {qualified_name(volume)} {problem}, so PVC {download.claim} needs another "
            "volume. The restore makes it Available again when it finishes or is canceled."
        )
        return False
    raise VolumeError(
        f"its new PersistentVolume {qualified_name(volume)} {problem}, so the restore neither writes to it "
        f"nor deletes it. Make the StorageClass {text(volume, 'spec', 'storageClassName')} give each volume "
        "its own directory, for example with ${pv.metadata.name} in its subDir"
    )


def _problem(
    cluster: Cluster, inspection: Inspection, staged: Manifest, helper: Manifest, storage: Storage
) -> str:
    volume = storage.volumes[staged["spec"]["volumeName"]]
    classes = cluster.storage_classes()
    if other_use := binding.other_use(volume, inspection, storage.volumes.values(), classes):
        return other_use

    if not inspection.is_borrowed:
        # A new encrypted device reads as random bytes.
        is_device = volume["spec"].get("volumeMode") == "Block"
        if is_device or binding.has_earlier_attempt(volume, storage.volumes.values(), classes):
            return ""
    data = run_script(cluster, find_data, staged, helper)["data"]
    return f"already has data ({data})" if data else ""


def give_back(owner: Owner) -> str | None:
    """Make each borrowed volume without a download Available again, once the staged PVCs are gone."""
    waiting = None
    for volume in owner.cluster.items("persistentvolumes"):
        inspection = Inspection.of(volume)
        if inspection is None or inspection.restore != owner.progress.id:
            continue
        # With any other policy, Kubernetes is already reclaiming the empty volume.
        is_retained = volume["spec"]["persistentVolumeReclaimPolicy"] == "Retain"
        if not inspection.is_borrowed or inspection.content == "download" or not is_retained:
            continue

        owner.progress.retained_volumes.pop(qualified_name(volume), None)
        if "claimRef" in volume["spec"] or text(volume, "status", "phase") != "Available":
            # A provisioner would delete a volume that got the policy Delete while its phase is Released.
            owner.update(volume, {"spec": {"claimRef": None}})
            waiting = f"PersistentVolume {qualified_name(volume)} is becoming Available"
        else:
            annotations = dict.fromkeys([binding.INSPECTION_ANNOTATION, POLICY_ANNOTATION])
            metadata = {"annotations": annotations, "labels": {RETAINED_LABEL: None}}
            spec = {"persistentVolumeReclaimPolicy": inspection.policy}
            owner.update(volume, {"metadata": metadata, "spec": spec})
    return waiting

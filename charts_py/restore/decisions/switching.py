"""Decide the next action that moves a group of PVCs to other PersistentVolumes.

A PVC's volume is immutable, so a switch deletes the PVC and creates it again. The action follows from the
live objects alone, so a switch can be continued or reversed after any interruption.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final, Literal

from charts_py.contract import names
from charts_py.contract.accessors import mapping, text, texts
from charts_py.contract.manifest import Manifest
from charts_py.restore.decisions.errors import VolumeError
from charts_py.restore.decisions.inventory import (
    Storage,
    claim_reference,
    is_terminating,
    name_of,
    namespace_of,
    qualified_name,
    uid,
)
from charts_py.restore.decisions.staging import is_staged

RETAINED_LABEL: Final = f"{names.API_GROUP}/retained-by-restore"
POLICY_ANNOTATION: Final = f"{names.API_GROUP}/reclaim-policy"
"""The reclaim policy that a retained volume gets back if it is in use after the restore."""

_BINDING_PREFIXES: Final = (
    "pv.kubernetes.io/",
    "volume.kubernetes.io/",
    "volume.beta.kubernetes.io/storage-p",
)


@dataclass(frozen=True)
class Action:
    verb: Literal["delete", "bind"]
    claims: Sequence[str]


def next_action(targets: Mapping[str, str], storage: Storage, restore_id: str) -> Action | None:
    """Return the next action, or None if the switch is complete.

    `targets` has the UID of each claim's PersistentVolume, or "" for a PVC that is only deleted.

    Raises:
        VolumeError: A target volume cannot be used. This is decided before any PVC is deleted.
    """
    staged, outdated, unbound = [], [], []
    for claim, target in targets.items():
        live = storage.claims.get(claim)
        if target and (problem := target_problem(claim, target, storage, restore_id)):
            raise VolumeError(f"PVC {claim}: {problem}")

        volume = storage.volume_with_uid(target)
        if (
            volume is not None
            and claim_reference(volume) != claim
            and claim_reference(volume) in storage.claims
        ):
            staged.append(claim_reference(volume))
        elif live and (not target or is_terminating(live) or uid(storage.volume_of(claim)) != target):
            outdated.append(claim)
        elif target and not storage.is_bound(claim, target):
            unbound.append(claim)

    # The workload keeps running until its new volumes are free.
    if staged or outdated:
        return Action("delete", staged or outdated)
    return Action("bind", unbound) if unbound else None


def target_problem(claim: str, target: str, storage: Storage, restore_id: str = "") -> str | None:
    volume = storage.volume_with_uid(target)
    if volume is None or is_terminating(volume):
        return "the PersistentVolume with its data was deleted"
    holder = claim_reference(volume)
    if holder != claim and not (restore_id and is_staged(holder, restore_id)):
        return f"its PersistentVolume {qualified_name(volume)} was given to another PVC"
    is_released = uid(storage.volume_of(claim)) != target and holder == claim
    if is_released and volume["spec"]["persistentVolumeReclaimPolicy"] != "Retain":
        return f"its PersistentVolume {qualified_name(volume)} is being deleted"
    return None


def deletion_obstacle(claim: str, storage: Storage) -> str:
    if pods := [qualified_name(pod) for pod in storage.pods_of(claim) if "nodeName" in pod["spec"]]:
        return f"PVC {claim} is still used by pod {', '.join(pods)}"
    if finalizers := foreign_finalizers(storage.claims[claim]):
        return f"PVC {claim} still has the finalizer {', '.join(finalizers)}"
    return f"Kubernetes is deleting PVC {claim}"


def foreign_finalizers(claim: Manifest | None) -> list[str]:
    return sorted(set(texts(claim, "metadata", "finalizers")) - {"kubernetes.io/pvc-protection"})


def outage(claims: Sequence[str], storage: Storage) -> str:
    """Describe the effect of a switch that stops now, or return "" if the PVCs are usable."""
    unusable = [each for each in claims if not storage.is_bound(each, uid(storage.volume_of(each)))]
    if not unusable:
        return ""
    return f"Any workload that uses PVC {', '.join(unusable)} is down until the switch or its cancel finishes"


def claim_manifest(source: Manifest, *, keep_owners: bool = True) -> Manifest:
    """Return a PVC without its binding. The owners of a PVC in a backup may no longer exist."""
    keys = ("name", "namespace", "labels", *(["ownerReferences"] if keep_owners else []))
    metadata = {key: value for key, value in source["metadata"].items() if key in keys}
    metadata["annotations"] = {}
    for key, value in mapping(source, "metadata", "annotations").items():
        if not key.startswith((*_BINDING_PREFIXES, "velero.io/")):
            metadata["annotations"][key] = value
    spec = {key: value for key, value in source["spec"].items() if key != "volumeName"}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}


def claim_for(volume: Manifest) -> Manifest:
    """Return a PVC for a volume whose own was not stored. Argo CD adds its labels again."""
    claim, source = claim_reference(volume), volume["spec"]
    spec = {
        "accessModes": source["accessModes"],
        "resources": {"requests": source["capacity"]},
        "storageClassName": source.get("storageClassName", ""),
        "volumeMode": source.get("volumeMode", "Filesystem"),
    }
    return {"metadata": {"name": name_of(claim), "namespace": namespace_of(claim)}, "spec": spec}


def retention(volume: Manifest, restore_id: str, *, is_temporary: bool = True) -> Manifest:
    """Return the changes with which a PersistentVolume outlives its PVC."""
    metadata: Manifest = {"labels": {RETAINED_LABEL: restore_id}}
    policy = volume["spec"]["persistentVolumeReclaimPolicy"]
    is_own_retain = policy == "Retain" and not text(volume, "metadata", "labels", RETAINED_LABEL)
    # A permanent retention never returns to Delete, but records a Retain for the volume's successor.
    if (is_temporary and policy != "Retain") or (not is_temporary and is_own_retain):
        metadata["annotations"] = {POLICY_ANNOTATION: policy}
    return {"metadata": metadata, "spec": {"persistentVolumeReclaimPolicy": "Retain"}}

"""Decide which volumes an operation may delete without a confirmation, and which ones keep `Retain`.

The annotation `novacron.io/provisioned-for` proves that Velero's data mover provisioned a volume for a
download. Without it, a cancel keeps a volume whose temporary PVC is already deleted.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping, text
from charts_py.contract.manifest import Manifest
from charts_py.resources.backup.restore import VELERO_RESTORE_LABEL, restore_name
from charts_py.restore.decisions import binding, shared_storage, survivors
from charts_py.restore.decisions.inventory import (
    BackupContents,
    Storage,
    claim_reference,
    namespace_of,
    provisioner,
    qualified_name,
    uid,
)
from charts_py.restore.decisions.progress import Progress
from charts_py.restore.decisions.switching import POLICY_ANNOTATION, RETAINED_LABEL
from charts_py.restore.decisions.targets import is_database_claim

_PROOF_ANNOTATION: Final = f"{names.API_GROUP}/provisioned-for"


def staged_problem(
    volume: Manifest, storage: Storage, classes: Mapping[str, Manifest], restore_id: str
) -> str | None:
    """Return why the volume of a staged PVC must outlive that PVC, if there is a reason."""
    claim = claim_reference(volume)
    # The attempts at one download can share a directory.
    others = [each for each in storage.volumes.values() if claim_reference(each) != claim]
    if shared := shared_storage.problem(volume, others, classes):
        return shared
    if not provisioner(volume):
        return "no provisioner created it"
    if survivors.is_marked(volume) or not _was_provisioned_for_claim(volume, storage, restore_id):
        return "it may have existed before this restore, and may contain other data"
    # A directory can outlive its PersistentVolume, or belong to another cluster.
    if shared_storage.may_reuse_directory(volume, classes, namespace_of(claim), _claim_uid(volume)):
        return "its directory may have existed before this restore, and may contain other data"
    if binding.content_of(volume) == "foreign":
        return "it had data before this restore"
    return None


def _was_provisioned_for_claim(volume: Manifest, storage: Storage, restore_id: str) -> bool:
    if _claim_uid(volume) and qualified_name(volume).endswith(_claim_uid(volume)):
        return True
    # Velero creates the volume of a disk snapshot itself, before the PVC.
    if text(volume, "metadata", "labels", VELERO_RESTORE_LABEL).startswith(restore_name("files", restore_id)):
        return True
    is_recorded = text(volume, "metadata", "annotations", _PROOF_ANNOTATION) == _binding(volume)
    return is_recorded or bool(proof(volume, storage))


def proof(volume: Manifest, storage: Storage) -> Manifest:
    """Return the changes, if any, that record that the data mover provisioned the volume for its staged PVC.

    Such a volume is named after a PVC of Velero that no longer exists. It has the label that the staged PVC
    selects, and is not older than that PVC, which can be checked only until the PVC is deleted.
    """
    claim = storage.claims.get(claim_reference(volume))
    selected = mapping(claim, "spec", "selector", "matchLabels")
    if not selected or not selected.items() <= mapping(volume, "metadata", "labels").items():
        return {}
    if text(volume, "metadata", "creationTimestamp") < text(claim, "metadata", "creationTimestamp"):
        return {}
    return {"metadata": {"annotations": {_PROOF_ANNOTATION: _binding(volume)}}}


def _binding(volume: Manifest) -> str:
    return f"{uid(volume)}/{claim_reference(volume)}"


def _claim_uid(volume: Manifest) -> str:
    return text(volume, "spec", "claimRef", "uid")


def is_deleting_directory(claim: str, storage: Storage, classes: Mapping[str, Manifest]) -> bool:
    """Return whether the deletion of the claim's earlier volume could still empty its next one."""
    for volume in storage.volumes.values():
        if claim_reference(volume) != claim or _claim_uid(volume) in ("", uid(storage.claims.get(claim))):
            continue
        is_deleting = text(volume, "spec", "persistentVolumeReclaimPolicy") == "Delete"
        if is_deleting and shared_storage.may_reuse_directory(volume, classes, _claim_uid(volume)):
            return True
    return False


def own_policy(volume: Manifest | None) -> str:
    """Return the reclaim policy that the volume has when no restore retains it."""
    original = text(volume, "metadata", "annotations", POLICY_ANNOTATION)
    return original or text(volume, "spec", "persistentVolumeReclaimPolicy")


def had_retain(
    claim: str, progress: Progress, storage: Storage, backup: BackupContents | None = None
) -> bool:
    """Return whether `Retain` is the own policy of the claim's replaced, surviving or backed-up volume."""
    recorded = (progress.before.volumes, progress.earlier.volumes, progress.survivors)
    uids = [each[claim] for each in recorded if claim in each]
    uids += [each for each, holder in progress.other_survivors.items() if holder == claim]
    volumes = [storage.volume_of(claim), *map(storage.volume_with_uid, uids)]
    if backup is not None:
        name = text(backup.of("persistentvolumeclaims").get(claim), "spec", "volumeName")
        volumes.append(backup.of("persistentvolumes").get(name))
    return "Retain" in map(own_policy, volumes)


def claims_to_retain(progress: Progress, storage: Storage) -> list[str]:
    """Return the claims that the operation has replaced, and whose new volumes must have `Retain`."""
    claims = [each for each in progress.before.volumes if had_retain(each, progress, storage)]

    # The instances of a new PostgreSQL Cluster can have other numbers than the replaced ones.
    for name, replaced in progress.retained_volumes.items():
        original = text(storage.volumes.get(name), "metadata", "annotations", POLICY_ANNOTATION)
        if is_database_claim(replaced) and original == "Retain":
            return claims + [each for each in storage.claims if is_database_claim(each)]
    return claims


def end_of_retention(policy: str) -> Manifest:
    metadata = {"labels": {RETAINED_LABEL: None}, "annotations": {POLICY_ANNOTATION: None}}
    return {"metadata": metadata, "spec": {"persistentVolumeReclaimPolicy": policy}}

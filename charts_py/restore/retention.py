"""Keep PersistentVolumes when their PVCs are deleted, and return their reclaim policy afterwards.

The annotation `novacron.io/reclaim-policy` has the original policy. Without it, the volume keeps `Retain`
after an undo.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from charts_py.contract.accessors import text
from charts_py.contract.finding import Finding, command_warning
from charts_py.contract.manifest import Manifest, object_id
from charts_py.contract.merge_patch import merge_patch
from charts_py.restore.decisions import reclaim, shared_storage, survivors
from charts_py.restore.decisions.inventory import (
    BackupContents,
    Storage,
    claim_reference,
    namespaces_of,
    provisioner,
    uid,
)
from charts_py.restore.decisions.staging import is_staged, staged_name
from charts_py.restore.decisions.switching import POLICY_ANNOTATION, RETAINED_LABEL, retention
from charts_py.restore.decisions.unused_volumes import is_deleting
from charts_py.restore.ownership import Owner
from charts_py.synth.streams import print_diagnostic

_GUIDE: Final = "docs/guides/retained-volumes.md#volumes-that-a-restore-keeps"


def retain(owner: Owner, claim: str, volume: Manifest, *, is_temporary: bool = True) -> None:
    owner.progress.retained_volumes.setdefault(volume["metadata"]["name"], claim)
    owner.update(volume, retention(volume, owner.progress.id, is_temporary=is_temporary))


def keep(owner: Owner, volume: Manifest) -> None:
    """Retain the volume of a staged PVC, and record that it may contain more than a copy of the backup."""
    changes = retention(volume, owner.progress.id)
    if provisioner(volume):
        changes = merge_patch(changes, survivors.mark(volume, owner.progress.id))
    owner.update(volume, changes)


def protect_staged(owner: Owner, staged: Storage) -> None:
    """Prepare the deletion of these staged PVCs, which also deletes each disk that has the policy Delete."""
    classes = owner.cluster.storage_classes()
    for volume in staged.volumes.values():
        claim = claim_reference(volume)
        if claim not in staged.claims or is_deleting(volume):
            continue
        if reclaim.staged_problem(volume, staged, classes, owner.progress.id):
            retain(owner, claim, volume)
        else:
            owner.update(volume, reclaim.proof(volume, staged))


def pass_on_retain(owner: Owner, backup: BackupContents | None) -> None:
    """Make the temporary Retain of each target permanent, if an earlier volume of its claim had Retain."""
    progress = owner.progress
    storage = owner.cluster.storage(namespaces_of(progress.targets))
    for claim, target in progress.targets.items():
        volume = storage.volume_with_uid(target)
        is_temporary = text(volume, "metadata", "annotations", POLICY_ANNOTATION)
        if volume and is_temporary and reclaim.had_retain(claim, progress, storage, backup):
            owner.update(volume, {"metadata": {"annotations": {POLICY_ANNOTATION: None}}})


def retain_successors(owner: Owner, storage: Storage) -> None:
    """Pass Retain on to the volumes that etcd's StatefulSet and CloudNativePG created after the switch."""
    for claim in reclaim.claims_to_retain(owner.progress, storage):
        if volume := storage.volume_of(claim):
            owner.update(volume, {"spec": {"persistentVolumeReclaimPolicy": "Retain"}})


def label_unused(owner: Owner) -> None:
    """Label the volumes that 3.4.0 retained, which it listed only in its progress."""
    for name, volume in owner.cluster.storage([]).volumes.items():
        is_listed = owner.progress.retained_volumes.get(name) == claim_reference(volume)
        if is_listed and text(volume, "status", "phase") == "Released":
            owner.update(volume, {"metadata": {"labels": {RETAINED_LABEL: owner.progress.id}}})


def release_used_and_delete_staged(owner: Owner) -> None:
    """Leave only the volumes in `retained_volumes` that no PVC uses and that the user must delete."""
    progress = owner.progress
    storage = owner.cluster.storage(namespaces_of(progress.retained_volumes.values()))
    classes = owner.cluster.storage_classes()
    # Velero can also recreate the PersistentVolume of an unrelated disk for a placeholder PVC.
    copies = {staged_name(each, progress.id) for each in progress.claims}
    remaining, warnings = {}, []
    for name, volume in storage.volumes.items():
        claim = claim_reference(volume)
        if claim in copies:
            problem = reclaim.staged_problem(volume, storage, classes, progress.id)
            if problem is None or is_deleting(volume):
                owner.update(volume, reclaim.end_of_retention("Delete"))
                continue
            remaining[name] = claim
            warnings.append(_warning(name, f"is not deleted, because {problem}"))
            keep(owner, volume)
        elif name in progress.retained_volumes and storage.is_bound(claim, uid(volume)):
            if problem := _release(owner, volume, storage, classes):
                warnings.append(_warning(name, f"keeps the reclaim policy Retain, because {problem}"))
        elif name in progress.retained_volumes or is_staged(claim, progress.id):
            remaining[name] = claim

    progress.retained_volumes = remaining
    for warning in warnings:
        print_diagnostic(f"warning: {warning.problem}; {warning.fix}")


def _warning(volume: str, outcome: str) -> Finding:
    about = object_id("PersistentVolume", "", volume)
    return command_warning(f"PersistentVolume {volume} {outcome}", f"see {_GUIDE}", about=about)


def _release(owner: Owner, volume: Manifest, storage: Storage, classes: Mapping[str, Manifest]) -> str | None:
    """Give a volume that is in use its own policy back. Return why it keeps Retain instead, if it does."""
    progress = owner.progress
    retained_by = text(volume, "metadata", "labels", RETAINED_LABEL)
    if retained_by != progress.id and not (retained_by and claim_reference(volume) in progress.reserved):
        return None

    policy = reclaim.own_policy(volume)
    problem = (
        None if policy == "Retain" else shared_storage.problem(volume, storage.volumes.values(), classes)
    )
    owner.update(volume, reclaim.end_of_retention("Retain" if problem else policy))
    return problem

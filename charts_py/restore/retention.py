"""Keep PersistentVolumes when their PVCs are deleted, and return their reclaim policy afterwards."""

from __future__ import annotations

from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.restore.decisions.inventory import claim_reference, namespaces_of
from charts_py.restore.decisions.staging import is_staged, staged_name
from charts_py.restore.decisions.switching import RETAINED_LABEL, end_of_retention, retention
from charts_py.restore.ownership import Owner


def retain(owner: Owner, claim: str, volume: Manifest, *, is_temporary: bool = True) -> None:
    owner.progress.retained_volumes.setdefault(volume["metadata"]["name"], claim)
    owner.update(volume, retention(volume, owner.progress.id, is_temporary=is_temporary))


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
    # Velero can also recreate the PersistentVolume of an unrelated disk for a placeholder PVC.
    copies = {staged_name(each, progress.id) for each in progress.claims}
    remaining = {}
    for name, volume in storage.volumes.items():
        claim = claim_reference(volume)
        if name not in progress.retained_volumes and not is_staged(claim, progress.id):
            continue
        retained_by = text(volume, "metadata", "labels", RETAINED_LABEL)
        is_ours = (
            claim in copies or retained_by == progress.id or (retained_by and claim in progress.reserved)
        )
        changes = end_of_retention(volume, storage, progress.id)
        if changes is not None and is_ours:
            owner.update(volume, changes)
        elif changes is None or is_staged(claim, progress.id):
            remaining[name] = claim
    progress.retained_volumes = remaining

"""Let a Restore create the staged PVCs whose data only a Velero plugin can read, such as disk snapshots."""

from __future__ import annotations

from charts_py import contexts
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.resources.backup import restore
from charts_py.restore import velero
from charts_py.restore.decisions import staging
from charts_py.restore.decisions.errors import VolumeError
from charts_py.restore.decisions.inventory import by_name, name_of, namespace_of, namespaces_of
from charts_py.restore.decisions.progress import Volume
from charts_py.restore.ownership import Owner
from charts_py.restore.recovery import Recovery


def start(recovery: Recovery) -> None:
    """Start a Restore for each namespace that lacks one of these PVCs."""
    owner, progress = recovery.owner, recovery.progress
    wanted = [each.claim for each in progress.volumes if each.method == "disk-snapshot"]
    for namespace in namespaces_of(wanted):
        if _running_restore(owner, namespace) is not None:
            continue
        staged = by_name(
            owner.cluster.items("persistentvolumeclaims", restore.staging_namespace(progress.id, namespace))
        )
        is_needed = False
        for claim in recovery.backup.of("persistentvolumeclaims"):
            if namespace_of(claim) != namespace or staging.staged_name(claim, progress.id) in staged:
                continue
            if claim in wanted:
                is_needed = True
            else:
                owner.create(staging.placeholder_claim(claim, progress.id))
        if is_needed:
            velero.start_restore(owner, restore.volumes_restore(progress.backup, [namespace], progress.id))


def restore_of(owner: Owner, volume: Volume, staged: Manifest | None) -> Manifest:
    """Return the Restore that created the staged PVC, or that may still create it."""
    if staged is None:
        if running := _running_restore(owner, namespace_of(volume.claim)):
            return running
        # The Restore may have finished just now.
        name = staging.staged_name(volume.claim, owner.progress.id)
        staged = owner.cluster.find("persistentvolumeclaims", name_of(name), namespace_of(name))
    for each in velero.restores(owner, "files"):
        if each["metadata"]["name"] == text(staged, "metadata", "labels", restore.VELERO_RESTORE_LABEL):
            return each
    message = "Velero did not create its new volume; see `velero restore get`"
    raise VolumeError(contexts.in_advice(message, owner.cluster.context))


def _running_restore(owner: Owner, namespace: str) -> Manifest | None:
    for each in velero.restores(owner, "files"):
        if not velero.is_finished(each) and namespace in each["spec"]["includedNamespaces"]:
            return each
    return None

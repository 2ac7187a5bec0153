"""Read a cluster's backup coverage, and name the live volumes that a restore's backup lacks."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import text
from charts_py.contract.backup_coverage.causes import NOT_YET
from charts_py.contract.backup_coverage.decision import Coverage, State, classify
from charts_py.contract.backup_coverage.inventory import Inventory, Listing
from charts_py.contract.backup_coverage.records import Backup, Claim, Upload
from charts_py.contract.backup_coverage.scope import parse_scope
from charts_py.contract.region import Region
from charts_py.contract.schema.patterns import DNS_LABEL
from charts_py.resources.backup import team_namespaces
from charts_py.resources.backup.backup import included_namespaces
from charts_py.resources.backup.coverage import region_namespaces
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions.errors import KubectlError, MissingApiError
from charts_py.restore.decisions.inventory import BackupContents, namespaces_of
from charts_py.restore.decisions.progress import Progress
from charts_py.restore.decisions.scope import Situation

_FILTERED: Final = "the backup's filters exclude it"


def read_listings(cluster: Cluster, listings: Iterable[Listing]) -> None:
    """Raise KubectlError if a collection cannot be read, because it would otherwise look empty."""
    for each in listings:
        try:
            for manifest in cluster.items(each.resource, each.namespace, each.selector, each.version):
                each.add(manifest)
        except MissingApiError:
            if not each.is_optional:
                raise


def scheduled_namespaces(cluster: Cluster, target: Region) -> list[str]:
    """Return the namespaces that the region backs up. Only its Schedules have those of the user's app."""
    try:
        schedules = cluster.items("schedules.velero.io", names.VELERO_NAMESPACE)
    except MissingApiError:
        schedules = []
    listed = {name for name in team_namespaces.scheduled(schedules) if re.fullmatch(DNS_LABEL, name)}
    return sorted({*included_namespaces(target), *listed})


def missing_volume_lines(cluster: Cluster, situation: Situation, progress: Progress) -> list[str]:
    """Return a line of the confirmation for each live volume in scope whose data the backup lacks."""
    if situation.request.is_into_other_region or progress.keep_volumes:
        return []
    try:
        inventory = _read_inventory(cluster, situation, progress)
    except KubectlError as error:
        return [f"The backup may lack other volumes, because the check failed: {error}"]

    lines = []
    for volume in classify(inventory):
        if volume.state is not State.BACKED_UP and _is_in_scope(volume.claim, progress):
            reason = missing_data_reason(volume, inventory.backups[0], situation.backup)
            lines.append(f"No data in this backup: PVC {volume.claim}: {reason}")
    return lines


def _read_inventory(cluster: Cluster, situation: Situation, progress: Progress) -> Inventory:
    """Return the live volumes, with the chosen backup as the only one and as if it had just finished."""
    backup = Backup.of(cluster.find("backups.velero.io", progress.backup, names.VELERO_NAMESPACE))
    scope = parse_scope(cluster.find("configmaps", names.BACKUP_COVERAGE, names.VELERO_NAMESPACE))
    scope.update(region_namespaces(situation.request.target), namespaces_of(situation.storage.claims))
    inventory = Inventory(scope, backup.finished_at)
    read_listings(cluster, inventory.storage_listings())
    inventory.backups.append(backup)

    # Only the bucket has complete records in a new cluster. A restore matches them with PVCs by name.
    claims = {str(each): each for each in inventory.claims}
    for record in situation.backup.volumes:
        if claim := claims.get(f"{record.get('pvcNamespace')}/{record.get('pvcName')}"):
            upload = Upload(
                backup_uid=backup.uid,
                claim_uid=claim.uid,
                is_completed=record.get("result") != "failed",
                is_file_system="pvbInfo" in record,
            )
            inventory.add_upload(upload)
    return inventory


def _is_in_scope(claim: Claim, progress: Progress) -> bool:
    """The confirmation already describes the restored and ephemeral volumes, etcd, PostgreSQL and Redis."""
    if str(claim) in progress.targets:
        return False
    if claim.is_etcd_member or claim.is_postgresql or claim.is_ephemeral:
        return False
    if claim.namespace == names.NAMESPACE and names.REDIS in claim.name:
        return False
    return not progress.parts or claim.namespace in progress.parts or str(claim) in progress.parts


def missing_data_reason(volume: Coverage, backup: Backup, contents: BackupContents) -> str:
    if volume.state is State.NEW:
        # The live PVC can be the empty replacement of a lost one, so its age explains the least.
        if not backup.selection.includes(volume.claim):
            return _FILTERED
        stored = contents.of("persistentvolumeclaims").get(str(volume.claim))
        if text(stored, "status", "phase") == "Bound":
            return "Velero skipped its volume, or failed to upload it"
        return "it was bound to its volume after the backup started"
    if volume.state is State.UNVERIFIED:
        return "the backup has no snapshot of it"
    if volume.cause == NOT_YET:
        return _FILTERED
    return volume.cause.problem if volume.cause else "it is excluded from backups"

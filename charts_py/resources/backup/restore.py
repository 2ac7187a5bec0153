"""Generate the Velero objects that restore a region's data from one named backup.

Git provides the region's objects. The backup provides the etcd snapshot, the volumes and users' Secrets.
Velero runs a Restore only once, so the names end with the ID of the run.
"""

from __future__ import annotations

from typing import Any, Final, Literal

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes.snapshot_restore import restore_spec
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Copies
from charts_py.resources.backup.locations import API_VERSION, read_only_location
from charts_py.resources.objects import manifest

Loss = Literal["cluster", "namespace", "data"]
"""What a region has lost: its whole cluster, the objects in its namespace, or the integrity of its data."""

_VOLUMES_TIMEOUT: Final = "24h"
"""How long Velero may take to copy a volume's data. By default, it cancels after four hours."""


def manifests(source: Region, loss: Loss | None, backup: str) -> list[Manifest]:
    """Return the objects of a restore in place or, without a `loss`, into another region."""
    if loss is None:
        # Readers of the plan's JSON rely on the positions and names of the first two objects.
        location, *other_locations = foreign_locations(source)
        snapshot = snapshot_restore(backup)
        snapshot["metadata"]["name"] = location["metadata"]["name"]
        return [location, snapshot, *other_locations]
    restores = [snapshot_restore(backup), volumes_restore(backup)]
    if restores_secrets(loss):
        restores.append(secrets_restore(backup))
    return restores


def restores_secrets(loss: Loss | None) -> bool:
    """Return whether Secrets were lost. Otherwise a missing Secret may have been revoked on purpose."""
    return loss in ("cluster", "namespace")


def foreign_locations(source: Region) -> list[Manifest]:
    """Return the read-only locations through which another region's cluster sees the backups of `source`."""
    locations = []
    for bucket in (source.backup.cross_region, source.backup.bucket):
        if bucket is not None:
            backups = Copies(region=source.name, provider=source.provider, bucket=bucket)
            locations.append(read_only_location(source.environment, backups))
    if source.backup.cross_region is not None:
        locations[-1]["metadata"]["name"] += "-primary"
    return locations


def snapshot_restore(backup: str, run_id: str = "") -> Manifest:
    return _restore("state", run_id, restore_spec(names.RESTORE_NAMESPACE, backupName=backup))


def volumes_restore(backup: str, run_id: str = "") -> Manifest:
    spec = {
        "backupName": backup,
        # Without the PVs, Velero leaves a PVC bound to a volume that is gone or cannot be claimed again.
        "includedResources": ["persistentvolumeclaims", "persistentvolumes"],
        # Otherwise, each disk image takes its full virtual size.
        "uploaderConfig": {"writeSparseFiles": True},
        "itemOperationTimeout": _VOLUMES_TIMEOUT,
    }
    return _restore("files", run_id, spec)


def secrets_restore(backup: str, run_id: str = "") -> Manifest:
    # The operator reissues its own Secrets, possibly under a new CA.
    not_from_operator = {"key": labels.MANAGED_BY_KEY, "operator": "NotIn", "values": [names.OPERATOR]}
    spec = {
        "backupName": backup,
        "includedResources": ["secrets"],
        "labelSelector": {"matchExpressions": [not_from_operator]},
    }
    return _restore("secrets", run_id, spec)


def _restore(content: str, run_id: str, spec: dict[str, Any]) -> Manifest:
    component = f"{names.PRODUCT}-{content}"
    name = f"{component}-{run_id}" if run_id else component
    return manifest(
        API_VERSION, "Restore", name, component=component, namespace=names.VELERO_NAMESPACE, spec=spec
    )

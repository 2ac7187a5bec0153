"""Generate the Velero objects that restore a region's data from one named backup.

Git provides the region's objects. The backup provides the etcd snapshot, the volumes and users' Secrets.
Velero runs a Restore only once, so the names end with the ID of the run.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from typing import Any, Final, Literal

from charts_py.contract import names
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

RUN_LABEL: Final = f"{names.API_GROUP}/restore"
"""The ID of the restore that created a temporary object."""

VELERO_RESTORE_LABEL: Final = "velero.io/restore-name"


def staging_namespace(run_id: str, namespace: str = "") -> str:
    """Return the temporary namespace for the volumes of `namespace`, or by default for the etcd snapshot."""
    name = "-".join(filter(None, (names.RESTORE_NAMESPACE, run_id, namespace)))
    if len(name) > 63:
        return f"{name[:54]}-{hashlib.sha256(namespace.encode()).hexdigest()[:8]}"
    return name


def foreign_locations(source: Region, target: Region | None) -> list[Manifest]:
    """Return the read-only locations through which another region's cluster sees the backups of `source`."""
    locations = []
    for bucket in (source.backup.cross_region, source.backup.bucket):
        if bucket is not None:
            backups = Copies(region=source.name, provider=source.provider, bucket=bucket)
            locations.append(read_only_location(source.environment, backups, target))
    if source.backup.cross_region is not None:
        locations[-1]["metadata"]["name"] += "-primary"
    return locations


def snapshot_restore(backup: str, run_id: str = "") -> Manifest:
    return _restore("state", run_id, restore_spec(staging_namespace(run_id), backupName=backup))


def volumes_restore(backup: str, namespaces: Sequence[str], run_id: str = "") -> Manifest:
    spec = {
        "backupName": backup,
        "includedNamespaces": list(namespaces),
        "namespaceMapping": {each: staging_namespace(run_id, each) for each in namespaces},
        # Without the PVs, Velero leaves a PVC bound to a volume that is gone or cannot be claimed again.
        "includedResources": ["persistentvolumeclaims", "persistentvolumes"],
        # Otherwise, each disk image takes its full virtual size.
        "uploaderConfig": {"writeSparseFiles": True},
        "itemOperationTimeout": _VOLUMES_TIMEOUT,
    }
    return _restore("files", run_id, spec)


def restore_name(content: str, run_id: str = "") -> str:
    return "-".join(filter(None, (names.PRODUCT, content, run_id)))


def _restore(content: str, run_id: str, spec: dict[str, Any]) -> Manifest:
    component, name = restore_name(content), restore_name(content, run_id)
    return manifest(
        API_VERSION, "Restore", name, component=component, namespace=names.VELERO_NAMESPACE, spec=spec
    )

"""Generate the Velero objects and commands that restore a region's etcd snapshot into another cluster.

Everything else in a region comes from Git. Schedules have the same names in every region, and a Restore by
schedule uses the newest backup of that name from any location. The commands therefore first relabel the
source backups, with the location's name as their schedule name.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import snapshot_restore
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Copies
from charts_py.resources.backup.locations import API_VERSION, read_only_location
from charts_py.resources.objects import manifest

LOCATION_COMPONENT: Final = "backup"
RESTORE_COMPONENT: Final = "restore"
"""The `app.kubernetes.io/component` labels of the two objects, so that `kubectl apply -l` can select one."""


@dataclass(frozen=True, kw_only=True)
class Step:
    """One command of a restore procedure, and its purpose. The field names are part of the JSON output."""

    why: str
    command: str


CREATE_NAMESPACE: Final = Step(
    why="create a separate namespace for the restore",
    command=f"kubectl create namespace {names.RESTORE_NAMESPACE}",
)


def wait_for_restore(name: str) -> Step:
    return Step(
        why="wait for the restore to complete",
        command=f"kubectl wait -n {names.VELERO_NAMESPACE} restores.velero.io/{name} "
        "--for=jsonpath='{.status.phase}'=Completed --timeout=30m",
    )


def restore_object(name: str, component: str, spec: dict[str, Any]) -> Manifest:
    namespace = names.VELERO_NAMESPACE
    return manifest(API_VERSION, "Restore", name, component=component, namespace=namespace, spec=spec)


def preferred_backups(region: Region) -> Copies | None:
    """Return the backups to restore in another cluster, if any. The cross-region bucket is preferred."""
    bucket = region.backup.cross_region or region.backup.bucket
    if not region.backup.enabled or bucket is None:
        return None
    return Copies(region=region.name, provider=region.provider, bucket=bucket)


def manifests(environment: str, backups: Copies) -> tuple[Manifest, Manifest]:
    """Return the storage location and a Restore of the newest snapshot in it."""
    location = read_only_location(environment, backups)
    name = location["metadata"]["name"]
    spec = snapshot_restore.restore_spec(names.RESTORE_NAMESPACE, scheduleName=name)
    return location, restore_object(name, RESTORE_COMPONENT, spec)


def steps(backups: Copies, file: str) -> tuple[Step, ...]:
    """Return the commands to run, in order. `file` is the shell-quoted path of the manifests."""
    name = names.copies_location(backups.region)
    velero = f"-n {names.VELERO_NAMESPACE}"
    apply = f"kubectl apply -f {file} -l app.kubernetes.io/component"
    return (
        Step(why="register the backup location with Velero", command=f"{apply}={LOCATION_COMPONENT}"),
        Step(
            why="wait until Velero has listed its backups",
            command=f"kubectl wait {velero} backupstoragelocations.velero.io/{name} "
            "--for=jsonpath='{.status.lastSyncedTime}' --timeout=10m",
        ),
        Step(
            why="relabel those backups, because this cluster's schedules have the same names",
            command=f"kubectl label {velero} backups.velero.io -l velero.io/storage-location={name} "
            f"velero.io/schedule-name={name} --overwrite",
        ),
        CREATE_NAMESPACE,
        Step(why="restore the latest etcd snapshot", command=f"{apply}={RESTORE_COMPONENT}"),
        wait_for_restore(name),
    )

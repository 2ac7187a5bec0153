"""What a region needs for its backups, where the fleet says that Velero makes them, and when it does.

There is no full or incremental backup in Velero: each one moves what changed into the object store, and the
three schedules differ in how long they are kept and where they lie.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.labels import APP, MANAGED_BY_KEY
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes.commands import SAVE_COMMAND
from charts_py.contract.region import Region
from charts_py.resources.backup import consensus as consensus_backup
from charts_py.resources.backup import locations as backup_locations
from charts_py.resources.backup.locations import API_VERSION, snapshot_location_names
from charts_py.resources.objects import add_on


def manifests(region: Region) -> list[Manifest]:
    if not region.backup.enabled:
        return []
    return [
        *backup_locations.manifests(region),
        *consensus_backup.manifests(region),
        *schedules(region),
    ]


MINUTES_BETWEEN_REGIONS: Final = 7
"""How much later the next region runs the same schedule. Backups are named by their time, and a region reads
the backups of others, so that no two regions may start in the same minute. 7 and 60 have no common factor:
the first 60 regions all get another minute."""

HOOK_TIMEOUT: Final = "10m"

EXCLUDED_RESOURCES: Final = ("events", "events.events.k8s.io", "endpoints", "endpointslices.discovery.k8s.io")
"""What the cluster makes again by itself. Caches and the agents' volumes are left out by the label
`velero.io/exclude-from-backup`."""


@dataclass(frozen=True, kw_only=True)
class BackupPlan:
    name: str
    hours: str
    """The hour field of cron, in UTC."""
    minute: int
    """When the first region starts."""
    retention_days: int
    location: str


HOURLY: Final = BackupPlan(
    name=names.HOURLY_BACKUP, hours="*", minute=0, retention_days=7, location=names.BACKUP_LOCATION
)
DAILY: Final = BackupPlan(
    name=names.DAILY_BACKUP, hours="2", minute=20, retention_days=30, location=names.BACKUP_LOCATION
)
CROSS_REGION: Final = BackupPlan(
    name=names.CROSS_REGION_BACKUP,
    hours="3",
    minute=40,
    retention_days=90,
    location=names.CROSS_REGION_LOCATION,
)


def schedules(region: Region) -> list[Manifest]:
    plans = [HOURLY, DAILY] if region.backup.bucket is not None else []
    if region.backup.cross_region is not None:
        plans.append(CROSS_REGION)
    return [_schedule(region, plan) for plan in plans]


def cron(plan: BackupPlan, position: int) -> str:
    """When the region at `position` of the fleet file runs it, in cron's five fields, UTC."""
    return f"{(plan.minute + MINUTES_BETWEEN_REGIONS * position) % 60} {plan.hours} * * *"


def _schedule(region: Region, plan: BackupPlan) -> Manifest:
    template: dict[str, Any] = {
        "includedNamespaces": [names.NAMESPACE, names.SYSTEM_NAMESPACE],
        "excludedResources": list(EXCLUDED_RESOURCES),
        "labelSelector": _backup_selector(),
        "snapshotVolumes": True,
        "snapshotMoveData": True,
        # A server may be told to copy every volume file by file, scratch space of running pods included.
        "defaultVolumesToFsBackup": False,
        "storageLocation": plan.location,
        "volumeSnapshotLocations": snapshot_location_names(region),
        "ttl": f"{plan.retention_days * 24}h0m0s",
        "hooks": {"resources": [_consensus_hook()]},
    }
    if not template["volumeSnapshotLocations"]:
        del template["volumeSnapshotLocations"]
    spec = {
        "schedule": cron(plan, region.position),
        # Backups must survive the schedule that made them.
        "useOwnerReferencesInBackup": False,
        "template": template,
    }
    return add_on(
        API_VERSION, "Schedule", plan.name, component="backup", namespace=names.VELERO_NAMESPACE, spec=spec
    )


def _backup_selector() -> dict[str, Any]:
    """Everything but the consensus members and what the operator makes.

    The members' claims bear the same label as their pods. Copies of several members' volumes are of different
    instants, and a group that is made of them has lost its agreement. A resource policy would only skip the
    data, and a restore would bring the claims back.

    The operator makes the region's authority, certificates and tokens, and makes them anew where they are
    missing. A bucket holds everything in clear, and for longer than any of these is meant to be secret.
    """
    excluded = {APP: names.CONSENSUS, MANAGED_BY_KEY: names.OPERATOR}
    return {
        "matchExpressions": [
            {"key": key, "operator": "NotIn", "values": [value]} for key, value in excluded.items()
        ]
    }


def _consensus_hook() -> dict[str, Any]:
    """Takes the one snapshot of the group that the backup keeps; see `consensus_backup`."""
    return {
        "name": "consensus-snapshot",
        "includedNamespaces": [names.NAMESPACE],
        "includedResources": ["pods"],
        "labelSelector": labels.match_labels(names.CONSENSUS_BACKUP),
        "pre": [
            {
                "exec": {
                    "container": names.CONSENSUS_BACKUP_CONTAINER,
                    "command": list(SAVE_COMMAND),
                    "onError": "Fail",
                    "timeout": HOOK_TIMEOUT,
                }
            }
        ],
    }

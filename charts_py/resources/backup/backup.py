"""Generate a region's Velero Schedules and the objects that they need, if backups are enabled.

Velero does not distinguish full and incremental backups: each backup uploads the changed data to object
storage. The hourly, daily and cross-region schedules differ in retention and storage location.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.labels import APP, MANAGED_BY_KEY
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes.commands import SAVE_COMMAND
from charts_py.contract.region import Region
from charts_py.resources.backup import consensus as consensus_backup
from charts_py.resources.backup import coverage, exclusions, password, temporary_claims, volume_policy
from charts_py.resources.backup import locations as backup_locations
from charts_py.resources.backup.locations import snapshot_location_names, velero_object
from charts_py.resources.backup.plans import BackupPlan, region_plans


def manifests(region: Region) -> list[Manifest]:
    if not region.backup.enabled:
        return []
    return [
        *backup_locations.manifests(region),
        *coverage.manifests(region),
        *consensus_backup.manifests(region),
        volume_policy.config_map(region),
        *temporary_claims.manifests(),
        *password.manifests(),
        *exclusions.manifests(),
        *schedules(region),
    ]


HOOK_TIMEOUT: Final = "10m"

EXCLUDED_RESOURCES: Final = ("events", "events.events.k8s.io", "endpoints", "endpointslices.discovery.k8s.io")
"""Resources that the cluster recreates by itself. Caches and the agents' volumes are excluded by the label
`velero.io/exclude-from-backup`.
"""


def schedules(region: Region) -> list[Manifest]:
    plans = region_plans(region)
    active = [plans.hourly, plans.daily] if region.backup.bucket is not None else []
    if region.backup.cross_region is not None:
        active.append(plans.cross_region)
    return [_schedule(region, plan) for plan in active]


def included_namespaces(region: Region) -> list[str]:
    """Return the configured namespaces. Synth adds those of `team_namespaces.py` to the final Schedules."""
    team_namespaces = region.backup.namespaces or ()
    return list(dict.fromkeys([names.NAMESPACE, names.SYSTEM_NAMESPACE, *team_namespaces]))


def _schedule(region: Region, plan: BackupPlan) -> Manifest:
    locations = snapshot_location_names(region)
    template = {
        "includedNamespaces": included_namespaces(region),
        "excludedResources": list(EXCLUDED_RESOURCES),
        "labelSelector": _backup_selector(),
        "snapshotVolumes": True,
        "snapshotMoveData": True,
        # The server may default to file system backups of all volumes, including pods' scratch space.
        "defaultVolumesToFsBackup": False,
        "resourcePolicy": {"kind": "configmap", "name": names.VOLUME_POLICY},
        "storageLocation": plan.location,
        **({"volumeSnapshotLocations": locations} if locations else {}),
        "ttl": f"{plan.retention_days * 24}h0m0s",
        "hooks": {"resources": [_consensus_hook()]},
    }
    spec = {
        "schedule": plan.cron,
        # Backups must outlive the schedule that created them.
        "useOwnerReferencesInBackup": False,
        "template": template,
    }
    of_add_ons = ",".join(region.add_on_volume_namespaces)
    annotations = {labels.ADD_ON_NAMESPACES: of_add_ons} if of_add_ons else {}
    if not region.backup.recovering:
        return velero_object("Schedule", plan.name, annotations=annotations, spec=spec)

    # Velero sets no phase on a Schedule that is created paused, and Argo CD would wait for it forever. A sync
    # wave waits even for an object that has `ignore-healthcheck`. The status is not a subresource.
    return velero_object(
        "Schedule",
        plan.name,
        annotations={**annotations, labels.RECOVERING: "true"},
        spec={**spec, "paused": True},
        status={"phase": "Enabled"},
    )


def _backup_selector() -> dict[str, Any]:
    """Return a label selector that excludes the etcd members and the objects that the operator creates.

    The members' PVCs have the same label as their pods. Their volumes would be backed up at different times,
    so an etcd cluster restored from them would be inconsistent. A Velero resource policy would skip only the
    data, and a restore would still recreate the PVCs.

    The operator creates the region's CA, certificates and tokens, and recreates them if they are missing. A
    bucket would store them unencrypted, and for longer than they are meant to exist as secrets.
    """
    excluded = {APP: names.CONSENSUS, MANAGED_BY_KEY: names.OPERATOR}
    return {
        "matchExpressions": [
            {"key": key, "operator": "NotIn", "values": [value]} for key, value in excluded.items()
        ]
    }


def _consensus_hook() -> dict[str, Any]:
    """Return the pre-backup hook that takes the etcd snapshot in the pod of `consensus.py`."""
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

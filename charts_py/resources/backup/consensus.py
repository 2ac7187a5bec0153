"""Generate the pod in which each Velero backup takes an etcd snapshot.

etcd members agree on their state through their logs, so volumes that were copied at different times do not
form a consistent cluster. A backup therefore contains one verified snapshot, in this pod's scratch volume,
and no member data. Velero first runs `SAVE_COMMAND` in the pod and then copies the volume to object storage
file by file, which needs no storage snapshots. If the command fails, Velero skips the pod and marks the
backup as PartiallyFailed.

Before Velero 1.18.3, one file system backup that times out removes all others from the backup, including the
etcd snapshot.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands
from charts_py.contract.region import Region
from charts_py.contract.schema import quantity
from charts_py.contract.settings.compute import compute
from charts_py.resources import pods
from charts_py.resources.nodes import lost_node

COMPONENT: Final = "backup"
VOLUME: Final = "snapshot"

VELERO_VOLUMES_ANNOTATION: Final = "backup.velero.io/backup-volumes"
"""The pod annotation that lists the volumes that Velero copies file by file."""

_VOLUME_SIZE_FACTOR: Final = 3
"""The volume's size as a multiple of the etcd quota. The old snapshot is kept until the new one has been
verified, and the rest is headroom, because a database can slightly exceed its quota.
"""

RESOURCES: Final = compute("50m", "128Mi", memory_limit="1Gi")

_PROBE: Final = {
    "exec": {"command": [commands.RUNTIME, "--version"]},
    "periodSeconds": 60,
    "timeoutSeconds": 20,
}
"""The pod serves no requests. A backup only needs to be able to start the runtime program in it."""


def manifests(region: Region) -> list[Manifest]:
    """Return a single-replica Deployment. The pod has no persistent disk, and is idle between backups."""
    app, annotations = names.CONSENSUS_BACKUP, {VELERO_VOLUMES_ANNOTATION: VOLUME, **pods.EVICTABLE}
    return [
        pods.deployment(
            app,
            pods.metadata(region, app, component=COMPONENT, annotations=annotations),
            _pod(region),
            # With two pods, a backup during an update would contain two snapshots.
            strategy={"type": "Recreate"},
            component=COMPONENT,
            version=region.version,
        )
    ]


def _volume_size(region: Region) -> str:
    """Return the size of the snapshot volume.

    A quota below the default does not shrink the volume, because lowering it does not shrink the database.
    """
    quota = max(quantity.parse(region.consensus.store_limit), quantity.parse(commands.KEY_STORE_LIMIT))
    return str(quota.times(_VOLUME_SIZE_FACTOR).rounded_up())


def _pod(region: Region) -> dict[str, Any]:
    """Return a pod spec that needs neither its own ServiceAccount nor an existing certificate.

    A restore puts the pod into an empty namespace, where it cannot disturb anything, and it must start there.
    """
    size = _volume_size(region)
    container = pods.container(
        names.CONSENSUS_BACKUP_CONTAINER,
        region.image("consensus"),
        args=list(commands.BACKUP_CONTAINER_ARGUMENTS),
        env=pods.downward_api_env(commands.POD_NAMESPACE_VARIABLE),
        resources=pods.with_ephemeral_storage(RESOURCES, size),
        livenessProbe=_PROBE,
        readinessProbe=_PROBE,
        mounts=[{"name": VOLUME, "mountPath": commands.DATA_MOUNT}, pods.TLS_MOUNT, pods.TMP_MOUNT],
    )
    return pods.spec(
        container,
        grace_seconds=10,
        tolerations=lost_node.tolerations(),
        volumes=[
            {"name": VOLUME, "emptyDir": {"sizeLimit": size}},
            pods.tls_volume(names.CONSENSUS, optional=True),
            pods.TMP_VOLUME,
        ],
    )

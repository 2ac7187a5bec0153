"""The pod in which backups take a snapshot of the consensus group.

Members agree on one state through their logs, so a copy of each member's volume, made at different instants,
is no group any more. A backup therefore holds one verified snapshot, in the scratch volume of this pod, and
nothing of the members. Velero runs `SAVE_COMMAND` here first and then copies that volume file by file into
the object store, which needs no snapshots of the storage. If the command fails, Velero leaves the pod out and
the backup ends as PartiallyFailed.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands
from charts_py.contract.region import Region
from charts_py.contract.settings.compute import compute
from charts_py.resources import pods
from charts_py.resources.nodes import lost_node

COMPONENT: Final = "backup"
VOLUME: Final = "snapshot"

VELERO_VOLUMES_ANNOTATION: Final = "backup.velero.io/backup-volumes"
"""On a pod: its volumes that Velero copies file by file."""

VOLUME_SIZE: Final = "6Gi"
"""A store takes no more writes at 2 GiB. The old snapshot stays until the new one has been verified."""

RESOURCES: Final = compute("50m", "128Mi", memory_limit="1Gi")

_PROBE: Final = {
    "exec": {"command": [commands.RUNTIME, "--version"]},
    "periodSeconds": 60,
    "timeoutSeconds": 20,
}
"""The pod serves nobody. What a backup needs of it is that the program can be started in it."""


def manifests(region: Region) -> list[Manifest]:
    """A Deployment of one pod. It costs no disk: between backups it only waits."""
    app, annotations = names.CONSENSUS_BACKUP, {VELERO_VOLUMES_ANNOTATION: VOLUME, **pods.safe_to_evict()}
    return [
        pods.deployment(
            app,
            pods.metadata(region, app, component=COMPONENT, annotations=annotations),
            _pod(region),
            # With two pods, a backup during an update would hold two snapshots.
            strategy={"type": "Recreate"},
            component=COMPONENT,
            version=region.version,
        )
    ]


def _pod(region: Region) -> dict[str, Any]:
    """It starts in an empty namespace, too: there a restore puts it, beside nothing that it could disturb. So
    it needs no ServiceAccount of its own, and waits for no certificate."""
    container = pods.container(
        names.CONSENSUS_BACKUP_CONTAINER,
        region.image("consensus"),
        args=list(commands.BACKUP_CONTAINER_ARGUMENTS),
        env=pods.downward_api_env(commands.POD_NAMESPACE_VARIABLE),
        resources=pods.with_ephemeral_storage(RESOURCES, VOLUME_SIZE),
        livenessProbe=_PROBE,
        readinessProbe=_PROBE,
        mounts=[{"name": VOLUME, "mountPath": commands.DATA_MOUNT}, pods.tls_mount(), pods.tmp_mount()],
    )
    return pods.spec(
        container,
        grace_seconds=10,
        tolerations=lost_node.tolerations(),
        volumes=[
            {"name": VOLUME, "emptyDir": {"sizeLimit": VOLUME_SIZE}},
            pods.tls_volume(names.CONSENSUS, optional=True),
            pods.tmp_volume(),
        ],
    )

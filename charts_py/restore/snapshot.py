"""Download the backup's etcd snapshot into a staging namespace, and test it."""

from __future__ import annotations

from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes.commands import DATA_MOUNT, REHEARSE_COMMAND
from charts_py.resources.backup import restore
from charts_py.restore import temporary, velero
from charts_py.restore.cluster import Cluster, Container
from charts_py.restore.decisions.errors import KubectlError, RestoreError
from charts_py.restore.decisions.inventory import is_terminating, uid
from charts_py.restore.ownership import Owner
from charts_py.restore.recovery import Recovery
from charts_py.synth.streams import print_diagnostic

BACKUP_PODS: Final = f"{labels.APP}={names.CONSENSUS_BACKUP}"

_HIDE_OTHER_SNAPSHOTS: Final = (
    f'for f in {DATA_MOUNT}/*.json; do case $(cat "$f") in *"$0"*) ;; *) rm -f "$f"; esac; done'
)
"""The backup pod keeps the last snapshot of an earlier etcd cluster, whose revision can be higher."""


def fetch(recovery: Recovery) -> Container:
    """Return the container with the tested snapshot. If its pod is gone, download the snapshot again."""
    owner, cluster, progress = recovery.owner, recovery.cluster, recovery.progress
    namespace = restore.staging_namespace(progress.id)
    if progress.snapshot_pod and uid(_running_pod(cluster, namespace)) == progress.snapshot_pod:
        return backup_container(owner, namespace)

    print_diagnostic(f"  testing the Kopia password and the etcd snapshot of backup {progress.backup}")
    _download(recovery, namespace)
    container = backup_container(owner, namespace)
    if progress.snapshot_id is not None:
        cluster.execute(container, "sh", "-c", _HIDE_OTHER_SNAPSHOTS, progress.snapshot_id)
    try:
        rehearsal = cluster.execute_json(container, *REHEARSE_COMMAND)
    except KubectlError as error:
        raise RestoreError(f"{error}\nTo use another backup, pass --backup NAME --start-over") from None
    # The pod is part of the backup, so it runs the image of the release that made the backup.
    progress.snapshot, progress.keys = rehearsal["snapshot"], rehearsal.get("permanent_keys")
    progress.snapshot_pod = uid(_running_pod(cluster, namespace))
    return container


def _download(recovery: Recovery, namespace: str) -> None:
    owner, progress = recovery.owner, recovery.progress
    velero.cancel_restores(owner, "state")
    velero.check_repository(owner)
    temporary.prepare_namespace(recovery, namespace)

    def delete_earlier_pod() -> str | None:
        # Velero would not replace it.
        pods = recovery.cluster.items("pods", namespace, BACKUP_PODS)
        for pod in pods:
            owner.delete(pod)
        return "Kubernetes is deleting the pod of an earlier download" if pods else None

    owner.retry_until_done(delete_earlier_pod)
    if failure := velero.run_restore(owner, restore.snapshot_restore(progress.backup, progress.id)):
        raise RestoreError(
            f"cannot download the etcd snapshot: {failure}. Check that Velero's node agent runs, and that "
            f"the Secret {names.VELERO_NAMESPACE}/{names.VELERO_PASSWORD_SECRET} has the backup's Kopia "
            "password. Then run the command again"
        )


def backup_container(owner: Owner, namespace: str) -> Container:
    name = ""

    def obstacle() -> str | None:
        nonlocal name
        name = text(_running_pod(owner.cluster, namespace), "metadata", "name")
        return None if name else f"no pod {namespace}/{names.CONSENSUS_BACKUP} is running"

    owner.retry_until_done(obstacle)
    return Container(namespace=namespace, pod=name, name=names.CONSENSUS_BACKUP_CONTAINER)


def _running_pod(cluster: Cluster, namespace: str) -> Manifest | None:
    for pod in cluster.items("pods", namespace, BACKUP_PODS):
        if text(pod, "status", "phase") == "Running" and not is_terminating(pod):
            return pod
    return None

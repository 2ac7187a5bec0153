"""Generate the Velero Restores and commands that recover a region from its own backups.

The target is the region's cluster or its replacement. Git provides the objects, and the backups provide what
is not in Git: the etcd snapshot, received files, and Secrets that users created. Velero does not overwrite
existing objects, so the manifests from Git are synced first.
"""

from __future__ import annotations

from typing import Any, Final, Literal

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import snapshot_restore
from charts_py.contract.region import Region
from charts_py.resources.backup.restore import CREATE_NAMESPACE, Step, restore_object, wait_for_restore

Loss = Literal["cluster", "namespace", "data"]
"""What a region has lost: its whole cluster, the objects in its namespace, or the integrity of its data."""

_STORE: Final = f"statefulset {names.DWCP_STORE}"
_STORE_PVC: Final = f"pvc/{names.DWCP_DATA}-{names.DWCP_STORE}-0"
_IN_NAMESPACE: Final = f"-n {names.NAMESPACE}"


def manifests(region: Region, loss: Loss, backup: str | None) -> list[Manifest]:
    """Return the Restores that this loss requires, from `backup` or by default from the newest one."""
    return [restore_object(name, name, spec) for name, spec in _restore_specs(region, loss, backup).items()]


def steps(region: Region, loss: Loss, file: str) -> list[Step]:
    """Return the commands to run, in order. `file` is the shell-quoted path of the manifests."""

    def apply(component: str) -> str:
        return f"kubectl apply -f {file} -l app.kubernetes.io/component={component}"

    first_steps = [*_resync_steps(region, loss), _WAIT_FOR_BACKUP_LIST]
    if region.dwcp.enabled and loss != "cluster":
        # Do this first, because deleting the namespace also deletes the PVC.
        first_steps.insert(0, _RETAIN_STORE_VOLUME)
    if loss != "data":
        first_steps.append(Step(why="restore the Secrets that you created", command=apply(_SECRETS)))
    if region.dwcp.enabled:
        first_steps += _store_steps(apply(_FILES))
    return [
        *first_steps,
        CREATE_NAMESPACE,
        Step(why="restore the etcd snapshot into that namespace", command=apply(_STATE)),
        wait_for_restore(_STATE),
    ]


_STATE: Final = f"{names.PRODUCT}-state"
_FILES: Final = f"{names.PRODUCT}-files"
_SECRETS: Final = f"{names.PRODUCT}-secrets"

_WAIT_FOR_BACKUP_LIST: Final = Step(
    why="wait until Velero has listed the backups",
    command=f"kubectl wait -n {names.VELERO_NAMESPACE} backupstoragelocations.velero.io/"
    f"{names.BACKUP_LOCATION} --for=jsonpath='{{.status.lastSyncedTime}}' --timeout=30m",
)

_RETAIN_STORE_VOLUME: Final = Step(
    why="keep the replica store's current volume when its PVC is deleted, in case the restore fails",
    command=f"kubectl get {_STORE_PVC} {_IN_NAMESPACE} --ignore-not-found -o jsonpath='{{.spec.volumeName}}' "
    """| xargs -r kubectl patch pv -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'""",
)

_FILES_TIMEOUT: Final = "24h"
"""How long Velero may take to copy the replica store's data. By default, it cancels after four hours."""


def _store_steps(apply_restore: str) -> list[Step]:
    """Return the steps that replace the replica store's volume with a restored one.

    The replica store starts before Velero has finished, because a volume that waits for its first consumer is
    not provisioned until a pod uses it. The pod stays Pending until the data is complete.
    """
    wait = f"kubectl wait -n {names.VELERO_NAMESPACE} restores.velero.io/{_FILES}"
    return [
        Step(why="stop the replica store", command=f"kubectl scale {_STORE} {_IN_NAMESPACE} --replicas=0"),
        Step(
            why="wait until the replica store has stopped",
            command=f"kubectl wait pod/{names.DWCP_STORE}-0 {_IN_NAMESPACE} --for=delete --timeout=5m",
        ),
        Step(
            why="delete the replica store's PVC, so that Velero can restore it",
            command=f"kubectl delete {_STORE_PVC} {_IN_NAMESPACE} --ignore-not-found",
        ),
        Step(why="restore the received files and each VM's latest recovery point", command=apply_restore),
        Step(
            why="wait for the restored PVC",
            command=f"kubectl wait {_STORE_PVC} {_IN_NAMESPACE} --for=create --timeout=5m",
        ),
        Step(why="start the replica store", command=f"kubectl scale {_STORE} {_IN_NAMESPACE} --replicas=1"),
        Step(
            why="wait until Velero has copied the data",
            command=f"{wait} --for=jsonpath='{{.status.completionTimestamp}}' --timeout={_FILES_TIMEOUT}",
        ),
        Step(
            why=f"check that the restore succeeded; if it did not, run `velero restore describe {_FILES}`",
            command=f"{wait} --for=jsonpath='{{.status.phase}}'=Completed --timeout=10s",
        ),
    ]


def _restore_specs(region: Region, loss: Loss, backup: str | None) -> dict[str, dict[str, Any]]:
    source = {"scheduleName": names.HOURLY_BACKUP} if backup is None else {"backupName": backup}
    base = {**source, "includedNamespaces": [names.NAMESPACE]}
    specs = {_STATE: snapshot_restore.restore_spec(names.RESTORE_NAMESPACE, **source)}
    if region.dwcp.enabled:
        selector = labels.match_labels(names.DWCP_STORE)
        # Without the PVs, Velero leaves the PVC bound to a volume that is gone or cannot be claimed again.
        kinds = ["persistentvolumeclaims", "persistentvolumes"]
        specs[_FILES] = {
            **base,
            "includedResources": kinds,
            "labelSelector": selector,
            # Otherwise, each disk image takes its full virtual size.
            "uploaderConfig": {"writeSparseFiles": True},
            "itemOperationTimeout": _FILES_TIMEOUT,
        }
    if loss != "data":
        # The operator reissues its own Secrets, possibly under a new CA.
        not_from_operator = {"key": labels.MANAGED_BY_KEY, "operator": "NotIn", "values": [names.OPERATOR]}
        secrets = {
            "includedResources": ["secrets"],
            "labelSelector": {"matchExpressions": [not_from_operator]},
        }
        specs[_SECRETS] = {**base, **secrets}
    return specs


def _resync_steps(region: Region, loss: Loss) -> list[Step]:
    """Return the steps that recreate the region's objects from Git."""
    if loss == "data":
        return []
    wait_for_sync = Step(
        why="wait until the region's manifests are applied",
        command=f"kubectl wait statefulset/{names.CONSENSUS} {_IN_NAMESPACE} --for=create --timeout=30m",
    )
    if loss == "cluster":
        return [wait_for_sync]
    applications = " ".join(
        names.region_application(region.environment, region.name, layer)
        for layer in (("core", "dwcp") if region.dwcp.enabled else ("core",))
    )
    return [
        Step(
            why="delete the rest of the namespace",
            command=f"kubectl delete namespace {names.NAMESPACE} --timeout=10m",
        ),
        Step(why="recreate the namespace from Git", command=f"argocd app sync {applications}"),
        wait_for_sync,
    ]

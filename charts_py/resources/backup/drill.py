"""Generate the monthly restore test, which restores the newest backup into its own namespace and checks it.

Velero restores whatever a Restore requests, and can overwrite anything in the cluster. An admission policy
therefore limits the drill's ServiceAccount to one specific Restore.
"""

from __future__ import annotations

import json
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands, snapshot_restore
from charts_py.contract.processes.backup_drill import BackupDrill
from charts_py.contract.region import Region
from charts_py.contract.settings.compute import compute
from charts_py.resources import pods, rbac
from charts_py.resources.admission import forbid_unless, match_writes, validating_policy
from charts_py.resources.backup import coverage
from charts_py.resources.objects import manifest
from charts_py.resources.rbac import rule

COMPONENT: Final = "drill"
TIMEOUT_SECONDS: Final = 2 * 3600
"""The deadline of the Job. The drill itself stops waiting for Velero after one hour, and cleans up."""

MAX_START_DELAY_SECONDS: Final = 6 * 3600

_USER: Final = names.service_account_user(names.DRILL_NAMESPACE, names.DRILL)


def manifests(region: Region) -> list[Manifest]:
    if region.drill is None:
        return []
    return [
        *rbac.service_account_with_roles(
            names.DRILL,
            {
                None: coverage.CLUSTER_RULES,
                names.DRILL_NAMESPACE: _DRILL_RULES,
                names.VELERO_NAMESPACE: _VELERO_RULES,
            },
            component=COMPONENT,
            account_namespace=names.DRILL_NAMESPACE,
        ),
        *rbac.role_and_binding(
            names.OPERATOR,
            [rule("", ["configmaps"], ["get"], names.DRILL)],
            rbac.account(names.OPERATOR, names.SYSTEM_NAMESPACE),
            namespace=names.DRILL_NAMESPACE,
            app=names.DRILL,
            component=COMPONENT,
        ),
        *_restore_policy(),
        _cron_job(region, region.drill),
    ]


_DRILL_RULES: Final = [
    rule("", ["pods"], ["deletecollection"]),
    # Server-side apply can create the object, and its request includes the name, so RBAC can restrict it.
    rule("", ["configmaps"], ["create", "patch"], names.DRILL),
]
_VELERO_RULES: Final = [
    rule("velero.io", ["backups"], ["list"]),
    rule("velero.io", ["restores"], ["create"]),
    rule("velero.io", ["restores"], ["get", "delete"], names.DRILL),
]


def _restore_policy() -> list[Manifest]:
    """Return a policy that rejects a drill's Restore unless it restores only into the drill namespace."""
    required = snapshot_restore.restore_spec(names.DRILL_NAMESPACE)
    fields = [f"object.spec.?{key}.orValue(null) == {json.dumps(value)}" for key, value in required.items()]
    fields.append("!has(object.spec.existingResourcePolicy)")
    message = f"a restore test may only restore the etcd snapshot into the namespace {names.DRILL_NAMESPACE}"
    return validating_policy(
        names.DRILL,
        app=names.DRILL,
        component=COMPONENT,
        namespaces=[names.VELERO_NAMESPACE],
        requests=match_writes("velero.io/v1", "restores"),
        conditions={"by-a-drill": f"request.userInfo.username == '{_USER}'"},
        validations=[forbid_unless(" && ".join(fields), message)],
    )


def _cron_job(region: Region, settings: BackupDrill) -> Manifest:
    spec = {
        # The drill restores a finished backup, so it does not depend on the backup schedules.
        "schedule": f"30 {settings.hour} {settings.day} * *",
        "timeZone": "Etc/UTC",
        "concurrencyPolicy": "Forbid",
        "startingDeadlineSeconds": MAX_START_DELAY_SECONDS,
        "successfulJobsHistoryLimit": 1,
        "failedJobsHistoryLimit": 1,
        "jobTemplate": {
            "spec": {
                "backoffLimit": 0,
                "activeDeadlineSeconds": TIMEOUT_SECONDS,
                "template": {
                    "metadata": pods.metadata(region, names.DRILL, component=COMPONENT),
                    "spec": _pod(region),
                },
            }
        },
    }
    return manifest(
        "batch/v1",
        "CronJob",
        names.DRILL,
        namespace=names.DRILL_NAMESPACE,
        app=names.DRILL,
        component=COMPONENT,
        version=region.version,
        spec=spec,
    )


def _pod(region: Region) -> dict[str, Any]:
    container = pods.container(
        COMPONENT,
        region.image("operator"),
        args=list(commands.DRILL_ARGUMENTS),
        resources=compute("20m", "128Mi").manifest(),
        mounts=[pods.TMP_MOUNT],
    )
    return pods.spec(
        container,
        account=names.DRILL,
        token=True,
        restart="Never",
        grace_seconds=60,  # time to delete the restored objects
        volumes=[pods.TMP_VOLUME],
    )

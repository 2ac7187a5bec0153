"""Run a restore test (drill).

Restore the newest Velero backup into a separate namespace, verify it, and clean up.

The drill's pod is short-lived, so it saves its result in a ConfigMap. The operator reads that ConfigMap and
exports the result to Prometheus.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.backup_coverage.decision import State
from charts_py.contract.processes import metrics as contract
from charts_py.contract.processes.backup_drill import BackupDrillResult, parse_drill_result
from charts_py.contract.program.wording import join_truncated
from dwcp_runtime.operator.backup_coverage import log_volumes, read_coverage
from dwcp_runtime.operator.decisions import backup_drill_plan as plan
from dwcp_runtime.operator.decisions.backup_drill_plan import SourceBackup
from dwcp_runtime.operator.decisions.conditions import ReconcileBlockedError
from dwcp_runtime.operator.kube.client import KubeClient, KubeError, retry_transient
from dwcp_runtime.operator.kube.kind import BACKUPS, DRILL_PODS, DRILL_RESULTS, RESTORES
from dwcp_runtime.process.metrics import MetricSamples

RESTORE_TIMEOUT_SECONDS: Final = 3600
DELETE_TIMEOUT_SECONDS: Final = 120
"""Time allowed for deleting the previous Restore. Velero deletes its logs first."""


async def run(
    kube: KubeClient,
    *,
    clock: Callable[[], float] = time.time,
    poll_seconds: float = 2.0,
) -> BackupDrillResult:
    """Run one drill and save its result for the metrics.

    Raises:
        KubeError: The result could not be saved.
    """
    result = BackupDrillResult(started_at=clock())
    await _save_result(kube, result)
    try:
        await _clean_up_previous_drill(kube, poll_seconds)
        source = plan.newest_backup((await kube.get(BACKUPS.path))["items"])
        if source is None:
            raise ReconcileBlockedError(
                "there is no completed backup to restore; list the backups with `velero backup get`"
            )
        result = replace(result, backup=source.name, loss_seconds=result.started_at - source.started_at)
        restore_started = clock()
        await _restore(kube, source, poll_seconds)
        result = replace(
            result,
            passed=True,
            message=f"{source.name} was restored, and a standalone etcd read its snapshot",
            recovery_seconds=clock() - restore_started,
        )
    except (ReconcileBlockedError, KubeError) as error:
        result = replace(result, message=str(error))
    finally:
        await _delete_restored_pods(kube)
    if result.passed:
        # A failed Restore is kept until the next drill, because deleting it also deletes its logs.
        await _delete_restore(kube)
    result = await _with_coverage(kube, result)
    await _save_result(kube, result)
    return result


async def _with_coverage(kube: KubeClient, result: BackupDrillResult) -> BackupDrillResult:
    """Name the volumes that the backups leave out.

    They do not fail the drill, whose result stays for a month. Their own alert resolves with the next backup.
    """
    try:
        volumes = await read_coverage(kube)
    except KubeError as error:
        return replace(result, message=f"{result.message}. The volumes were not checked: {error}")
    log_volumes(volumes)

    left_out = tuple(str(each.claim) for each in volumes if each.state is State.LEFT_OUT)
    message = result.message
    if left_out:
        message += f". No recent backup has the data of {join_truncated(left_out, 10)}"
    return replace(result, message=message, volumes_not_backed_up=left_out)


async def _restore(kube: KubeClient, source: SourceBackup, poll_seconds: float) -> None:
    created = await kube.create(
        RESTORES.path, plan.restore_manifest(source, wait_seconds=RESTORE_TIMEOUT_SECONDS)
    )
    read = partial(kube.get, RESTORES.object_path(names.DRILL))
    try:
        async with asyncio.timeout(RESTORE_TIMEOUT_SECONDS):
            # An unavailable API server does not mean that the backup is bad, so keep polling.
            while not plan.is_finished(restored := await retry_transient(read, interval=poll_seconds)):
                await asyncio.sleep(poll_seconds)
    except TimeoutError:
        raise ReconcileBlockedError(
            f"{source.name} was not restored within {RESTORE_TIMEOUT_SECONDS} s"
        ) from None
    if restored["metadata"]["uid"] != created["metadata"]["uid"]:
        raise ReconcileBlockedError(
            f"the Restore {names.DRILL} was replaced by another one during the restore test"
        )
    if (problem := plan.failure_reason(restored)) is not None:
        raise ReconcileBlockedError(problem)


async def _clean_up_previous_drill(kube: KubeClient, poll_seconds: float) -> None:
    """Delete the pods and the Restore that an earlier drill may have left behind."""
    await _delete_restored_pods(kube)
    await _delete_restore(kube)
    try:
        async with asyncio.timeout(DELETE_TIMEOUT_SECONDS):
            while await kube.find(RESTORES.object_path(names.DRILL)) is not None:
                await asyncio.sleep(poll_seconds)
    except TimeoutError:
        raise ReconcileBlockedError(
            f"timed out deleting the Restore {names.DRILL} left by an earlier restore test; check that "
            "Velero is running"
        ) from None


async def _delete_restored_pods(kube: KubeClient) -> None:
    """Delete only the pods that a drill restored. Users may also restore into the drill's namespace."""
    await kube.delete_by_label(DRILL_PODS.path, plan.RESTORE_NAME_LABEL, names.DRILL)


async def _delete_restore(kube: KubeClient) -> None:
    restore = await kube.find(RESTORES.object_path(names.DRILL))
    if restore is None:
        return
    if not plan.is_drill_restore(restore):
        raise ReconcileBlockedError(
            f"the Restore {names.DRILL} in {names.VELERO_NAMESPACE} was not created by a restore test; use "
            "another name for it"
        )
    await kube.delete(RESTORES.object_path(names.DRILL), {"uid": restore["metadata"]["uid"]})


async def _save_result(kube: KubeClient, result: BackupDrillResult) -> None:
    object_labels = labels.standard(names.DRILL, component="drill")
    body = DRILL_RESULTS.manifest(names.DRILL, object_labels, data=result.to_config_map_data())
    await kube.apply(DRILL_RESULTS.object_path(names.DRILL), body)


async def read_last_result(kube: KubeClient) -> BackupDrillResult | None:
    """Return the saved result of the last drill, or None if no drill has run yet."""
    config_map = await kube.find(DRILL_RESULTS.object_path(names.DRILL))
    return parse_drill_result((config_map or {}).get("data") or {})


def metric_values(result: BackupDrillResult | None) -> MetricSamples:
    """Convert a drill result to values for the operator's metrics."""
    if result is None:
        return {}
    values = {
        contract.DRILL_PASSED: float(result.passed),
        contract.DRILL_START_TIME: result.started_at,
        contract.DRILL_RECOVERY: result.recovery_seconds,
        contract.DRILL_LOSS: result.loss_seconds,
    }
    return {metric: [((), value)] for metric, value in values.items() if value is not None}

"""A recovery drill: the newest backup restored beside everything that runs, tried, and taken away again. Its
pod is soon gone, so the operator reads how the last one went and tells Prometheus."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.processes import metrics as contract
from charts_py.contract.processes.backup_drill import BackupDrillResult, parse
from dwcp_runtime.operator.decisions import backup_drill_plan as plan
from dwcp_runtime.operator.decisions.backup_drill_plan import Source
from dwcp_runtime.operator.decisions.conditions import HinderedError
from dwcp_runtime.operator.kube.client import Kube, KubeError, answered
from dwcp_runtime.operator.kube.kind import BACKUPS, DRILL_PODS, DRILL_RESULTS, RESTORES
from dwcp_runtime.process.metrics import Figures

RESTORE_SECONDS: Final = 3600
LEAVE_SECONDS: Final = 120
"""How long an earlier Restore may take to go: Velero deletes its logs first."""


async def run(
    kube: Kube,
    *,
    clock: Callable[[], float] = time.time,
    look_seconds: float = 2.0,
) -> BackupDrillResult:
    """Hold one, and keep how it went for the metrics. Raises KubeError if that can't be kept."""
    result = BackupDrillResult(begun=clock())
    await _keep(kube, result)
    try:
        await _tidy(kube, look_seconds)
        source = plan.newest((await kube.get(BACKUPS.path))["items"])
        if source is None:
            raise HinderedError(
                "there is no completed backup to restore; list the backups with `velero backup get`"
            )
        result = replace(result, backup=source.name, loss_seconds=result.begun - source.begun)
        begun = clock()
        await _restore(kube, source, look_seconds)
        result = replace(
            result,
            passed=True,
            message=f"{source.name} was restored, and a standalone etcd read its snapshot",
            recovery_seconds=clock() - begun,
        )
    except (HinderedError, KubeError) as error:
        result = replace(result, message=str(error))
    finally:
        await _end_pods(kube)
    if result.passed:
        # One that failed stays until the next drill, because its logs would go with it.
        await _end_restore(kube)
    await _keep(kube, result)
    return result


async def _restore(kube: Kube, source: Source, look_seconds: float) -> None:
    created = await kube.create(RESTORES.path, plan.restore(source, wait_seconds=RESTORE_SECONDS))
    read = partial(kube.get, RESTORES.one(names.DRILL))
    try:
        async with asyncio.timeout(RESTORE_SECONDS):
            # An API server that is away says nothing of the backup.
            while not plan.ended(restored := await answered(read, pause=look_seconds)):
                await asyncio.sleep(look_seconds)
    except TimeoutError:
        raise HinderedError(f"{source.name} was not restored within {RESTORE_SECONDS} s") from None
    if restored["metadata"]["uid"] != created["metadata"]["uid"]:
        raise HinderedError(f"the Restore {names.DRILL} was replaced by another one during the restore test")
    if (problem := plan.problem(restored)) is not None:
        raise HinderedError(problem)


async def _tidy(kube: Kube, look_seconds: float) -> None:
    """Take away what an earlier drill may have left."""
    await _end_pods(kube)
    await _end_restore(kube)
    try:
        async with asyncio.timeout(LEAVE_SECONDS):
            while await kube.find(RESTORES.one(names.DRILL)) is not None:
                await asyncio.sleep(look_seconds)
    except TimeoutError:
        raise HinderedError(
            f"timed out deleting the Restore {names.DRILL} left by an earlier restore test; check that "
            "Velero is running"
        ) from None


async def _end_pods(kube: Kube) -> None:
    """Those that a drill has restored. People may restore something there, too."""
    await kube.delete_marked(DRILL_PODS.path, plan.RESTORED_BY, names.DRILL)


async def _end_restore(kube: Kube) -> None:
    found = await kube.find(RESTORES.one(names.DRILL))
    if found is None:
        return
    if not plan.is_drill(found):
        raise HinderedError(
            f"the Restore {names.DRILL} in {names.VELERO_NAMESPACE} was not created by a restore test; use "
            "another name for it"
        )
    await kube.delete(RESTORES.one(names.DRILL), {"uid": found["metadata"]["uid"]})


async def _keep(kube: Kube, result: BackupDrillResult) -> None:
    marks = labels.standard(names.DRILL, component="drill")
    body = DRILL_RESULTS.made(names.DRILL, marks, data=result.data())
    await kube.apply(DRILL_RESULTS.one(names.DRILL), body)


async def last(kube: Kube) -> BackupDrillResult | None:
    """What the last one has kept; None: there was none yet."""
    found = await kube.find(DRILL_RESULTS.one(names.DRILL))
    return parse((found or {}).get("data") or {})


def figures(result: BackupDrillResult | None) -> Figures:
    """For the metrics of the operator."""
    if result is None:
        return {}
    known = {
        contract.DRILL_PASSED: float(result.passed),
        contract.DRILL_BEGUN: result.begun,
        contract.DRILL_RECOVERY: result.recovery_seconds,
        contract.DRILL_LOSS: result.loss_seconds,
    }
    return {metric: [((), value)] for metric, value in known.items() if value is not None}

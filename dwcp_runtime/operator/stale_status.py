"""Set a region's status conditions to Unknown while the operator is down, as Kubernetes does for nodes.

A condition that is no longer updated keeps its last value, and both `kubectl wait` and Argo CD trust it. The
operator cannot report its own outage, so this code runs in the consensus agents, which exist for as long as
the region does. While an operator renews its Lease, the agents only read that Lease.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.processes import commands
from dwcp_runtime.operator.decisions.conditions import format_time
from dwcp_runtime.operator.kube.client import KubeClient, KubeError
from dwcp_runtime.operator.kube.kind import CLUSTERS, LEASES, REGIONS
from dwcp_runtime.process import logs
from dwcp_runtime.process.api_server import ApiServer

POLL_INTERVAL_SECONDS: Final = 15.0

OPERATOR_DOWN_AFTER_SECONDS: Final = 60.0
"""Treat the operator as down if its Lease is not renewed for this long. Leader failover takes at most 20
seconds.
"""

REASON: Final = "OperatorAway"

_log = logs.logger("operator")


@asynccontextmanager
async def monitor_operator(server: ApiServer | None, environment: Mapping[str, str]) -> AsyncIterator[None]:
    """Monitor the operator's Lease in the background while the context is active.

    The region and environment come from the pod's environment variables. Outside a pod, this does nothing.
    """
    region, cluster = (
        environment.get(name) for name in (commands.REGION_VARIABLE, commands.ENVIRONMENT_VARIABLE)
    )
    if server is None or not region or not cluster:
        yield
        return
    task = asyncio.create_task(
        _poll_lease(server, (REGIONS.object_path(region), CLUSTERS.object_path(cluster)))
    )
    try:
        yield
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


async def _poll_lease(server: ApiServer, paths: Sequence[str]) -> None:
    kube, clock = KubeClient(server, field_manager=names.CONSENSUS), time.monotonic
    renew_time, last_change = None, clock()
    try:
        while True:
            try:
                lease = await kube.find(LEASES.object_path(names.OPERATOR)) or {}
                # Only a change of the value counts, so the clocks do not have to agree.
                previous_renew_time, renew_time = (
                    renew_time,
                    str((lease.get("spec") or {}).get("renewTime", "")),
                )
                last_change = last_change if renew_time == previous_renew_time else clock()
            except KubeError:
                # A failed request does not prove that the operator is down.
                last_change = clock()
            for path in paths if clock() - last_change >= OPERATOR_DOWN_AFTER_SECONDS else ():
                with suppress(KubeError):
                    await _mark_unknown(kube, path, since=renew_time or "")
            await asyncio.sleep(POLL_INTERVAL_SECONDS)
    finally:
        await kube.close()


async def _mark_unknown(kube: KubeClient, path: str, *, since: str) -> None:
    resource = await kube.get(path)
    status = resource.get("status") or {}
    conditions = unknown_conditions(status.get("conditions") or (), since=since, now=time.time())
    if conditions is not None:
        # The write carries the resourceVersion that was read, so it cannot overwrite the status from an
        # operator that has just come back.
        await kube.replace(f"{path}/status", {**resource, "status": {**status, "conditions": conditions}})
        logs.event(_log, "operator-down", level=logging.WARNING, since=since, status=path)


def unknown_conditions(
    conditions: Sequence[Mapping[str, Any]], *, since: str, now: float
) -> list[dict[str, Any]] | None:
    """Return the conditions with the status Unknown, or None if there is nothing to change.

    Args:
        since: When the operator last renewed its Lease. Empty if there is no Lease.
    """
    if all(each["status"] == "Unknown" for each in conditions):
        return None
    when = f" since {since}" if since else ""
    return [
        {
            **each,
            "status": "Unknown",
            "reason": REASON,
            "lastTransitionTime": format_time(now),
            "message": (
                f"the operator has not updated this status{when}; see "
                "docs/runbooks/operator.md#novacronoperatordown. "
                f"The last known status was {each['status']}: {each['message']}"
            ),
        }
        for each in conditions
    ]

"""Says that a region's status is old when no operator looks any more, as Kubernetes says it of nodes.

A condition that nobody keeps up to date holds for ever: `kubectl wait` believes it, and so does Argo CD. The
operator can't say that it is away. So the agents of consensus run this, which are there for as long as the
region is. While an operator renews its Lease they only read that.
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
"""After so long without a renewal nobody looks at the region. Another replica leads within 20 seconds."""

REASON: Final = "OperatorAway"

_log = logs.logger("operator")


@asynccontextmanager
async def monitor_operator(server: ApiServer | None, environment: Mapping[str, str]) -> AsyncIterator[None]:
    """Look for the operator meanwhile, by what Kubernetes tells a pod. Outside of one nobody does."""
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
                # Clocks need not agree: what counts is whether it changes.
                previous_renew_time, renew_time = (
                    renew_time,
                    str((lease.get("spec") or {}).get("renewTime", "")),
                )
                last_change = last_change if renew_time == previous_renew_time else clock()
            except KubeError:
                # An API server that doesn't answer or refuses says nothing of the operator.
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
        # With the version that was read: an operator that has just come back is not overruled.
        await kube.replace(f"{path}/status", {**resource, "status": {**status, "conditions": conditions}})
        logs.event(_log, "operator-down", level=logging.WARNING, since=since, status=path)


def unknown_conditions(
    conditions: Sequence[Mapping[str, Any]], *, since: str, now: float
) -> list[dict[str, Any]] | None:
    """The same conditions as nobody knows them any more; None if they say that already, or if there are none.

    since: when the operator last renewed its Lease; empty if there is none.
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
                f"docs/runbooks/novacron-operator-down.md. The last known status was {each['status']}: "
                f"{each['message']}"
            ),
        }
        for each in conditions
    ]

"""Run one trial: put a cluster under load, inject a fault, and check the invariants afterwards."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path

from tests.acp.cluster import Cluster
from tests.acp.history import find_violation, now
from tests.acp.load import Load
from tests.acp.store import Store

WARM_UP_SECONDS = 1.5
COOL_DOWN_SECONDS = 1.0
FINAL_READ_TIMEOUT_SECONDS = 90
"""How long the final reads are retried."""


class InvariantViolationError(Exception):
    """An invariant that must hold under every fault was violated."""


@dataclass(frozen=True, kw_only=True)
class TrialResult:
    """The impact of a trial on its clients.

    Attributes:
        new_leader_s: The longest time from losing a leader to electing the next, or None if none was lost.
        unavailable_s: The longest time in which no client operation succeeded.
        healthy_s: The time from the end of the fault until the cluster had fully recovered.
    """

    name: str
    new_leader_s: float | None
    unavailable_s: float
    healthy_s: float
    operations: int
    unknown: int


async def run_trial(
    name: str,
    cluster: Cluster,
    store: Store,
    fault: Callable[[], Awaitable[None]],
    *,
    voters: int,
    seed: int,
    within_s: float = 60,
) -> TrialResult:
    """Run `fault` under load. It must repair what it broke before it returns.

    Raises:
        InvariantViolationError: An acknowledged write was lost, or the history is not linearizable.
        NotHealthyError: The cluster did not return to `voters` healthy members within `within_s` seconds.
    """
    load = Load(store, cluster.addresses, seed=seed)
    load.start()
    await asyncio.sleep(WARM_UP_SECONDS)
    begin = now()
    try:
        await fault()
        healthy = await cluster.wait_until_healthy(voters, seconds=within_s)
        end = now()
        await asyncio.sleep(COOL_DOWN_SECONDS)
    finally:
        await load.stop()
    path = cluster.directory / f"history-{seed}"
    await _check_invariants(load, path)
    return TrialResult(
        name=name,
        new_leader_s=cluster.failover_seconds(begin),
        unavailable_s=load.history.longest_gap(begin, end),
        healthy_s=healthy,
        operations=len(load.history.acknowledged()),
        unknown=sum(operation.outcome == "unknown" for operation in load.history.operations),
    )


async def _check_invariants(load: Load, path: Path) -> None:
    try:
        await check_no_lost_writes(load)
    finally:
        load.history.write(path)
    if problem := await asyncio.to_thread(find_violation, path):
        raise InvariantViolationError(f"{problem}; the history is {path}")
    if not load.history.acknowledged():
        raise InvariantViolationError(f"nothing was ever acknowledged: {load.error_counts}")


async def check_no_lost_writes(load: Load) -> None:
    """Raise InvariantViolationError unless every acknowledged write can be read."""
    deadline = now() + FINAL_READ_TIMEOUT_SECONDS * 1e9
    while lost := await load.read_all():
        if now() > deadline or not all("not readable" in line for line in lost):
            raise InvariantViolationError(
                f"{len(lost)} acknowledged writes are lost: {'; '.join(lost[:5])}; {load.error_counts}"
            )

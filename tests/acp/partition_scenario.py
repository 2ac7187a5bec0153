"""Scenarios with a partition that lasts until TCP has backed off to its longest retransmission interval."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from tests.acp.cluster import Cluster
from tests.acp.testbed import Testbed
from tests.acp.trial import TrialResult

PARTITION_SECONDS = 120.0
"""The kernel retransmits after about 105 s, and then not until about 210 s."""
MAX_RECOVERY_SECONDS = 20.0
RECOVERY_TIMEOUT_SECONDS = 150.0
"""Long enough to report how late a slow recovery was."""


async def partition_without_majority(testbed: Testbed) -> None:
    cluster = await testbed.healthy_cluster()

    def cut() -> None:
        testbed.network.partition([0, 1], [2, 3, 4])
        testbed.network.partition([2, 3], [4], both_ways=False)

    result = await _measure(testbed, cluster, "2|2|1 partition for 120 s", cut)
    late = result.unavailable_s - PARTITION_SECONDS
    assert late > -1, "the cluster served clients during the partition"
    assert late <= MAX_RECOVERY_SECONDS, f"clients were served only {late:.0f} s after the partition ended"


async def isolate_follower(testbed: Testbed) -> None:
    cluster = await testbed.healthy_cluster()
    victim, elections = cluster.followers()[0], len(cluster.leaders)

    def cut() -> None:
        testbed.network.partition([victim], cluster.pods - {victim})

    await _measure(testbed, cluster, "a follower is cut off for 120 s", cut)
    assert len(cluster.leaders) == elections, "the follower's return caused an election"


async def _measure(testbed: Testbed, cluster: Cluster, name: str, cut: Callable[[], None]) -> TrialResult:
    """Run a trial, and assert that all members recovered in time and without a restart."""
    starts = _etcd_starts(cluster)

    async def fault() -> None:
        cut()
        await asyncio.sleep(PARTITION_SECONDS)
        testbed.network.heal()

    await testbed.measure(name, cluster, fault, within_s=RECOVERY_TIMEOUT_SECONDS)
    result = testbed.measured[-1]
    assert result.healthy_s <= MAX_RECOVERY_SECONDS, f"the cluster recovered after {result.healthy_s:.0f} s"
    assert _etcd_starts(cluster) == starts, "an etcd was restarted"
    return result


def _etcd_starts(cluster: Cluster) -> int:
    return sum(event["event"] == "etcd-started" for pod in cluster.pods for event in cluster.events(pod))


SCENARIOS = {
    "Writes resume within 20 s after a long partition without a majority": partition_without_majority,
    "A follower rejoins within 20 s after a long isolation": isolate_follower,
}

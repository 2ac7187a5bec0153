"""Scenarios in which members are killed, partitioned, paused or wiped, singly or in a random storm."""

from __future__ import annotations

import asyncio
import random
import signal
import time
from collections.abc import Sequence
from email.utils import parsedate_to_datetime
from functools import partial
from typing import Literal

from charts_py.contract.access import ports
from tests.acp import clock
from tests.acp.cluster import Cluster
from tests.acp.testbed import VOTERS, Testbed

Fault = Literal["kill", "pause", "cut", "one way", "unplug"]

ROUNDS = 8
MAX_FAULT_SECONDS = 6.0
MAX_VICTIMS = 2
"""Out of five members."""


async def inject_fault(
    testbed: Testbed, cluster: Cluster, fault: Fault, victims: Sequence[int], seconds: float
) -> None:
    """Inject a fault into these members, and repair it after `seconds`."""
    match fault:
        case "kill":
            cluster.kill(*victims)
        case "pause":
            cluster.signal(signal.SIGSTOP, *victims)
        case "cut" | "one way":
            testbed.network.partition(victims, cluster.pods - set(victims), both_ways=fault == "cut")
        case "unplug":
            for victim in victims:
                testbed.network.unplug(victim)
    await asyncio.sleep(seconds)
    if fault == "kill":
        cluster.start(*victims)
    cluster.signal(signal.SIGCONT, *victims)
    testbed.network.heal()


async def lose_leader(name: str, fault: Fault, seconds: float, follower_count: int, testbed: Testbed) -> None:
    """Inject a fault into the leader and `follower_count` followers."""
    cluster = await testbed.healthy_cluster()

    async def lose() -> None:
        leader = cluster.leader
        if fault != "kill":
            cluster.record_loss(leader)
        await inject_fault(testbed, cluster, fault, [leader, *cluster.followers()[:follower_count]], seconds)

    await testbed.measure(name, cluster, lose)
    assert testbed.measured[-1].new_leader_s is not None, "no leader failover was observed"


async def lose_disk(name: str, on_leader: bool, testbed: Testbed) -> None:
    cluster = await testbed.healthy_cluster()
    victim = cluster.leader if on_leader else cluster.followers()[0]
    etcd = testbed.etcd.client_for(cluster.address(victim))
    before = (await etcd.status()).member_id

    async def fault() -> None:
        cluster.kill(victim)
        cluster.wipe_disk(victim)
        cluster.start(victim)

    await testbed.measure(name, cluster, fault, within_s=90)
    assert (await etcd.status()).member_id != before, "the old member is still there"


async def jump_clocks(testbed: Testbed) -> None:
    cluster = await testbed.healthy_cluster()
    elections = len(cluster.leaders)

    async def fault() -> None:
        for member in (cluster.leader, cluster.followers()[0]):
            for seconds in (3600, -7200, 0):
                for pid in testbed.network.pids(member):
                    clock.step(pid, seconds)
                for port in (ports.ETCD_CLIENT, ports.CONSENSUS_HTTP):
                    url = f"http://{cluster.address(member)}:{port.number}/"
                    # Servers update their Date header only once a second.
                    await asyncio.sleep(1.5)
                    async with testbed.session.get(url) as response:
                        server_time = parsedate_to_datetime(response.headers["Date"]).timestamp()
                    assert abs(server_time - time.time() - seconds) < 10, f"{url} did not jump"

    await testbed.measure("clocks of the leader and a follower jump 1 h ahead and 2 h back", cluster, fault)
    assert len(cluster.leaders) == elections, "a clock jump caused an election"


async def random_fault_storm(testbed: Testbed) -> None:
    """Inject random, overlapping faults that always leave enough members for a quorum."""
    cluster = await testbed.healthy_cluster()
    rng = random.Random(testbed.seed)
    injected: list[str] = []

    async def fault() -> None:
        for _ in range(ROUNDS):
            victims = rng.sample(sorted(cluster.pods), rng.randint(1, MAX_VICTIMS))
            if rng.random() < 0.5:
                victims[0] = cluster.leader
            injected.append(await _inject_random_fault(testbed, cluster, sorted(set(victims)), rng))
            # Sometimes the next fault comes before the cluster has recovered.
            await asyncio.sleep(rng.uniform(0, MAX_FAULT_SECONDS))

    try:
        await testbed.measure(
            f"{ROUNDS} random faults of up to {MAX_VICTIMS} of five", cluster, fault, within_s=120
        )
    except Exception as error:
        raise AssertionError(f"seed {testbed.seed}, after {'; '.join(injected)}: {error}") from error


async def _inject_random_fault(
    testbed: Testbed, cluster: Cluster, victims: list[int], rng: random.Random
) -> str:
    kind = rng.choice(("kill", "pause", "cut", "one way", "unplug", "disk"))
    seconds = rng.uniform(0.2, MAX_FAULT_SECONDS)
    if kind == "disk":
        # Losing a second disk before the first is replaced would lose acknowledged writes.
        await cluster.wait_until_healthy(VOTERS, seconds=120)
        cluster.kill(victims[0])
        cluster.wipe_disk(victims[0])
        cluster.start(victims[0])
        await cluster.wait_until_healthy(VOTERS, seconds=120)
    else:
        await inject_fault(testbed, cluster, kind, victims, seconds)
    return f"{kind} of {victims} for {seconds:.1f} s"


STORM = {"A storm of random faults loses no acknowledged write": random_fault_storm}

SCENARIOS = {
    "A killed leader is replaced, and its clients lose nothing": partial(
        lose_leader, "the leader is killed and comes back", "kill", 4.0, 0
    ),
    "Three of five members keep serving when two are killed": partial(
        lose_leader, "two of five are killed, the leader among them", "kill", 4.0, 1
    ),
    "The majority side of a partition keeps serving, and the minority catches up": partial(
        lose_leader, "3|2 partition, the leader among the two, and healed", "cut", 8.0, 1
    ),
    "An unreachable leader is replaced and later rejoins": partial(
        lose_leader, "the leader's link is disconnected and reconnected", "unplug", 8.0, 0
    ),
    "A leader that was paused for 30 s wakes up as a follower": partial(
        lose_leader, "the leader is paused for 30 s", "pause", 30.0, 0
    ),
    "A member that lost its disk rejoins as a learner": partial(
        lose_disk, "a follower's disk is lost", False
    ),
    "A leader that lost its disk rejoins as a learner": partial(lose_disk, "the leader's disk is lost", True),
    "A clock jump does not disturb the cluster": jump_clocks,
}

"""Members that are lost, cut off, paused or wiped, and come back: one fault each, and a storm of them."""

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
from tests.acp.cluster import Group
from tests.acp.testbed import VOTERS, Site

Fault = Literal["kill", "pause", "cut", "one way", "unplug"]

ROUNDS = 8
LONGEST_S = 6.0
MOST_DISTURBED = 2
"""Of five."""


async def disturb(site: Site, group: Group, fault: Fault, victims: Sequence[int], seconds: float) -> None:
    """Break these members, and mend them after a while."""
    match fault:
        case "kill":
            group.kill(*victims)
        case "pause":
            group.signal(signal.SIGSTOP, *victims)
        case "cut" | "one way":
            site.network.cut(victims, group.pods - set(victims), both_ways=fault == "cut")
        case "unplug":
            for victim in victims:
                site.network.unplug(victim)
    await asyncio.sleep(seconds)
    if fault == "kill":
        group.start(*victims)
    group.signal(signal.SIGCONT, *victims)
    site.network.heal()


async def the_leader_is_lost(told: str, fault: Fault, seconds: float, others: int, site: Site) -> None:
    """Together with so many followers."""
    group = await site.five()

    async def lose() -> None:
        leader = group.leader
        if fault != "kill":
            group.losing(leader)
        await disturb(site, group, fault, [leader, *group.followers()[:others]], seconds)

    await site.measure(told, group, lose)
    assert site.measured[-1].new_leader_s is not None, "nobody has missed the leader"


async def a_disk_is_lost(told: str, leads: bool, site: Site) -> None:
    group = await site.five()
    victim = group.leader if leads else group.followers()[0]
    etcd = site.etcd.at(group.address(victim))
    before = (await etcd.status()).member_id

    async def fault() -> None:
        group.kill(victim)
        group.lose_disk(victim)
        group.start(victim)

    await site.measure(told, group, fault, within_s=90)
    assert (await etcd.status()).member_id != before, "the old member is still there"


async def a_clock_jumps(site: Site) -> None:
    group = await site.five()
    elections = len(group.leaders)

    async def fault() -> None:
        for member in (group.leader, group.followers()[0]):
            for seconds in (3600, -7200, 0):
                for pid in site.network.pids(member):
                    clock.step(pid, seconds)
                for port in (ports.ETCD_CLIENT, ports.CONSENSUS_HTTP):
                    url = f"http://{group.address(member)}:{port.number}/"
                    # Of an answer a second ago, since servers make this text once a second.
                    await asyncio.sleep(1.5)
                    async with site.session.get(url) as answer:
                        told = parsedate_to_datetime(answer.headers["Date"]).timestamp()
                    assert abs(told - time.time() - seconds) < 10, f"{url} did not jump"

    await site.measure("clocks of the leader and a follower jump 1 h on and 2 h back", group, fault)
    assert len(group.leaders) == elections, "a jump cost the leader its place"


async def a_storm_passes(site: Site) -> None:
    """Faults in random order, several at a time, as long as a quorum could stand."""
    group = await site.five()
    chance = random.Random(site.seed)
    told: list[str] = []

    async def fault() -> None:
        for _ in range(ROUNDS):
            victims = chance.sample(sorted(group.pods), chance.randint(1, MOST_DISTURBED))
            if chance.random() < 0.5:
                victims[0] = group.leader
            told.append(await _disturb_by_chance(site, group, sorted(set(victims)), chance))
            # Sometimes the next one comes before the group has recovered.
            await asyncio.sleep(chance.uniform(0, LONGEST_S))

    try:
        await site.measure(
            f"{ROUNDS} random faults of up to {MOST_DISTURBED} of five", group, fault, within_s=120
        )
    except Exception as error:
        raise AssertionError(f"seed {site.seed}, after {'; '.join(told)}: {error}") from error


async def _disturb_by_chance(site: Site, group: Group, victims: list[int], chance: random.Random) -> str:
    kind = chance.choice(("kill", "pause", "cut", "one way", "unplug", "disk"))
    seconds = chance.uniform(0.2, LONGEST_S)
    if kind == "disk":
        # A second lost disk before the first one is replaced would lose what was acknowledged.
        await group.healthy(VOTERS, seconds=120)
        group.kill(victims[0])
        group.lose_disk(victims[0])
        group.start(victims[0])
        await group.healthy(VOTERS, seconds=120)
    else:
        await disturb(site, group, kind, victims, seconds)
    return f"{kind} of {victims} for {seconds:.1f} s"


STORM = {"A storm of random faults passes, and nothing that was acknowledged is lost": a_storm_passes}

SCENARIOS = {
    "A killed leader is replaced, and its clients lose nothing": partial(
        the_leader_is_lost, "the leader is killed and comes back", "kill", 4.0, 0
    ),
    "Three of five go on without two": partial(
        the_leader_is_lost, "two of five are killed, the leader among them", "kill", 4.0, 1
    ),
    "The larger side of a partition goes on, and the smaller one catches up": partial(
        the_leader_is_lost, "3|2 partition, the leader among the two, and healed", "cut", 8.0, 1
    ),
    "A member that nobody reaches is replaced as leader and comes back": partial(
        the_leader_is_lost, "the leader's line is unplugged and plugged in again", "unplug", 8.0, 0
    ),
    "A leader that was paused for 30 s wakes up as a follower": partial(
        the_leader_is_lost, "the leader is paused for 30 s", "pause", 30.0, 0
    ),
    "A member that lost its disk joins anew as a learner": partial(
        a_disk_is_lost, "a follower's disk is lost", False
    ),
    "A leader that lost its disk joins anew as a learner": partial(
        a_disk_is_lost, "the leader's disk is lost", True
    ),
    "A member whose clock jumps disturbs nobody": a_clock_jumps,
}

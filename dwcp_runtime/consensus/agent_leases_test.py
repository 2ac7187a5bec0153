"""Test leases across a leader change, a freeze and a recovery, with agent processes and a real etcd."""

import asyncio
import os
import signal
import time
from contextlib import AsyncExitStack, contextmanager, suppress
from pathlib import Path

import pytest

from dwcp_runtime.consensus_client import ABSENT, ConsensusClient, UnknownOutcomeError
from tests.fakes.consensus_recovery import create_plan, submit_plan, wait_for_log_end


@pytest.mark.long(seconds=40)
async def test_lock_survives_leader_change_and_recovery_but_expires_for_a_dead_holder(lab):
    lab.start_cluster(0, 1, 2)
    members = [lab.agent_url(ordinal) for ordinal in (0, 1, 2)]

    async def wait_until_deleted(client, key):
        async with asyncio.timeout(30):
            while await client.get(key):
                await asyncio.sleep(0.1)

    def recover(ordinal):
        wait_for_log_end(lab, ordinal)
        submit_plan(lab, ordinal, create_plan(lab, ordinal)[0])
        lab.wait_for_voters(ordinal, ordinal)

    async with ConsensusClient(members, seconds=30) as client:
        async with await client.lease(120) as lease:
            token = await lease.take("lock", b"1")
            leader = int(lab.status(0)["leader"].removeprefix("lab-"))
            await asyncio.to_thread(lab.kill, leader)
            assert (await client.get("lock")).revision == token
            survivors = sorted({0, 1, 2} - {leader})

            async with ConsensusClient(members) as dead_client:
                dead = await dead_client.lease(5)
                await dead_client.put("dead", b"", if_revision=ABSENT, lease=dead)
                dead._renew_task.cancel()
            await asyncio.to_thread(lab.kill, survivors[0])
            await asyncio.to_thread(recover, survivors[1])
            assert lease.held
            assert (await client.get("lock")).revision == token
            await wait_until_deleted(client, "dead")
            assert lease.held
        await wait_until_deleted(client, "lock")
        async with await client.lease(5) as lease:
            assert await lease.take("lock", b"2") > token


@contextmanager
def frozen(agent: int):
    """Stop an agent and its children, as freezing their container does."""
    children = Path(f"/proc/{agent}/task").glob("*/children")
    pids = [*(int(pid) for each in children for pid in each.read_text().split()), agent]
    for pid in reversed(pids):
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


@pytest.mark.long(seconds=40)
async def test_renewed_leases_survive_a_leader_that_is_frozen_for_longer_than_their_ttl(lab):
    leader = int(lab.start_cluster(0, 1, 2)["leader"].removeprefix("lab-"))
    members = [lab.agent_url(ordinal) for ordinal in (0, 1, 2)]
    follower = lab.agent_url((leader + 1) % 3)
    async with AsyncExitStack() as stack:
        # Each client of the whole list starts at a random member.
        clients = [
            await stack.enter_async_context(ConsensusClient(urls)) for urls in [[follower], members] * 6
        ]
        leases = [await stack.enter_async_context(await client.lease()) for client in clients]
        for number, lease in enumerate(leases):
            await lease.take(f"locks/{number}", b"")

        async def write(client):
            while True:
                with suppress(UnknownOutcomeError):
                    return await client.put("a", b"")

        with frozen(lab.agents[leader].pid):
            thaw_at = time.monotonic() + leases[0].seconds + 2
            await asyncio.wait_for(asyncio.gather(*map(write, clients)), 15)
            await asyncio.sleep(thaw_at - time.monotonic())
        await asyncio.to_thread(lab.wait, leader, lambda status: status.get("role") == "follower")
        assert "etcd-killed-after-pause" in (lab.root / f"log{leader}").read_text()
        assert len((await clients[0].list("locks/")).entries) == len(leases)
        assert all(lease.held for lease in leases)

"""Test leases across a leader change and a recovery, with agent processes and a real etcd."""

import asyncio

import pytest

from dwcp_runtime.consensus_client import ABSENT, ConsensusClient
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

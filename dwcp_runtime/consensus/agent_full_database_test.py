"""Test recovery from a full database with agent processes and a real etcd."""

import asyncio
import os

import pytest

from dwcp_runtime.consensus.conftest import Lab
from dwcp_runtime.consensus_client import ConsensusClient, ConsensusError


class SmallQuotaLab(Lab):
    def member_args(self, ordinal):
        return [*super().member_args(ordinal), "--store-limit", "32Mi"]


@pytest.fixture
def lab_kind():
    return SmallQuotaLab


@pytest.mark.long(seconds=40)
async def test_full_database_stays_readable_and_accepts_writes_after_keys_are_deleted(lab):
    lab.start_cluster(0, 1, 2)
    value = os.urandom(1_000_000)

    async def try_put(key):
        try:
            await client.put(key, value)
        except ConsensusError:
            return False
        return True

    async with ConsensusClient([lab.agent_url(ordinal) for ordinal in (0, 1, 2)], seconds=10) as client:
        await client.put("small", b"1")
        for number in range(100):
            if not await try_put(f"large/{number % 4}"):
                break
        else:
            pytest.fail("it never got full")
        for number in range(4):
            await client.delete(f"large/{number}")
        async with asyncio.timeout(90):
            while not await try_put("again"):
                assert (await client.get("small")).value == b"1"
                await asyncio.sleep(0.2)

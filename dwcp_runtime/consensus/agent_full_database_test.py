"""A store that was filled and emptied, by agents as processes, with real etcd."""

import asyncio
import os

import pytest

from dwcp_runtime.consensus.conftest import Lab
from dwcp_runtime.consensus_client import ConsensusClient, ConsensusError


class SmallLab(Lab):
    def words(self, ordinal):
        return [*super().words(ordinal), "--store-limit", "32Mi"]


@pytest.fixture
def lab_kind():
    return SmallLab


@pytest.mark.long(seconds=40)
async def test_a_store_whose_keys_were_deleted_has_room_again_and_is_read_meanwhile(lab):
    lab.start_group(0, 1, 2)
    value = os.urandom(1_000_000)

    async def is_written(key):
        try:
            await group.put(key, value)
        except ConsensusError:
            return False
        return True

    async with ConsensusClient([lab.agent(ordinal) for ordinal in (0, 1, 2)], seconds=10) as group:
        await group.put("small", b"1")
        for number in range(100):
            if not await is_written(f"large/{number % 4}"):
                break
        else:
            pytest.fail("it never got full")
        for number in range(4):
            await group.delete(f"large/{number}")
        async with asyncio.timeout(90):
            while not await is_written("again"):
                assert (await group.get("small")).value == b"1"
                await asyncio.sleep(0.2)

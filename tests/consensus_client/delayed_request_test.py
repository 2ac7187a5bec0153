"""Locks whose requests are delayed, unanswered or cancelled, against a real etcd."""

import asyncio

import pytest

from dwcp_runtime.consensus_client import ConflictError, ConsensusClient
from tests.fakes.consensus_api import serving
from tests.fakes.delaying_proxy import Fault, delaying_proxy

EACH_PUT = pytest.mark.parametrize("passing", [[], [None]], ids=["first put", "second put"])


async def assert_lock_is_free(member):
    async with ConsensusClient([member.base]) as rival, await rival.lease(60) as lease:
        await asyncio.wait_for(lease.take("lock", b"rival", wait=True), 10)


@EACH_PUT
async def test_delayed_put_does_not_recreate_a_released_lock(etcd, passing):
    async with (
        serving(etcd.client_url) as member,
        delaying_proxy(member.base) as proxy,
        ConsensusClient([proxy.url]) as client,
        await client.lease(60) as lease,
    ):
        proxy.faults = [*passing, Fault()]
        await client.delete("lock", if_revision=await lease.take("lock", b"me"))
        assert await proxy.deliver() in ([410], [412])
        assert await client.get("lock") is None


@EACH_PUT
async def test_lock_is_acquired_although_the_response_to_a_put_is_lost(etcd, passing):
    async with (
        serving(etcd.client_url) as member,
        delaying_proxy(member.base) as proxy,
        ConsensusClient([proxy.url]) as client,
        await client.lease(60) as lease,
    ):
        await client.put("lock/neighbor", b"")
        proxy.faults = [*passing, Fault(applied=True)]
        token = await lease.take("lock", b"me")
        assert not proxy.faults
        assert (await client.get("lock")).revision == token
        assert (await member.request("GET", f"/v1/leases/{lease.id}"))[2]["keys"] == ["lock"]
        with pytest.raises(ConflictError):
            await lease.take("lock", b"me")


@EACH_PUT
@pytest.mark.parametrize("applied", [False, True])
async def test_cancelled_take_leaves_the_lock_free_while_its_lease_lives(etcd, passing, applied):
    async with (
        serving(etcd.client_url) as member,
        delaying_proxy(member.base) as proxy,
        ConsensusClient([proxy.url]) as client,
        await client.lease(60) as lease,
    ):
        fault = Fault(applied=applied, silent=True)
        proxy.faults = [*passing, fault]
        taking = asyncio.create_task(lease.take("lock", b"cancelled"))
        await asyncio.wait_for(fault.happened.wait(), 10)
        taking.cancel()
        await asyncio.wait({taking})
        await proxy.deliver()
        await assert_lock_is_free(member)
        assert lease.held


@EACH_PUT
async def test_put_of_a_cancelled_take_does_not_recreate_the_lock_after_the_next_holder(etcd, passing):
    async with (
        serving(etcd.client_url) as member,
        delaying_proxy(member.base) as proxy,
        ConsensusClient([proxy.url]) as client,
        await client.lease(60) as lease,
    ):
        fault = Fault(silent=True)
        proxy.faults = [*passing, fault]
        taking = asyncio.create_task(lease.take("lock", b"cancelled"))
        await asyncio.wait_for(fault.happened.wait(), 10)
        taking.cancel()
        await client.delete("lock", if_revision=await lease.take("lock", b"next"))
        assert await proxy.deliver() in ([410], [412])
        assert await client.get("lock") is None


async def test_ending_the_lease_deletes_the_key_of_an_unfinished_take(etcd):
    async with (
        serving(etcd.client_url) as member,
        delaying_proxy(member.base) as proxy,
        ConsensusClient([proxy.url]) as client,
    ):
        lease, fault = await client.lease(60), Fault(applied=True, silent=True)
        proxy.faults = [fault]
        taking = asyncio.create_task(lease.take("lock", b"me"))
        await asyncio.wait_for(fault.happened.wait(), 10)
        taking.cancel()
        await lease.end()
        assert await client.get("lock") is None

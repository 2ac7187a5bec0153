import asyncio

import pytest
from msgspec import structs

from dwcp_runtime.consensus.api import key_encoding
from dwcp_runtime.consensus_client import (
    ConflictError,
    LeaseEndedError,
    NotDoneError,
    Put,
)
from dwcp_runtime.consensus_client import lease as leases
from tests.fakes.consensus_api import connected_client
from tests.fakes.consensus_statuses import HEALTHY, NO_QUORUM


async def test_lease_is_renewed_while_held_and_revoked_on_exit(etcd):
    async with connected_client(etcd) as (client, _):
        async with await client.lease(1) as lease:
            await client.put("a", b"", lease=lease)
            await client.commit([Put("b", b"", lease)])
            await asyncio.sleep(lease.seconds + 0.5)
            assert lease.held
            assert list((await client.list("")).entries) == ["a", "b"]
        assert list((await client.list("")).entries) == []
        assert lease.lost.is_set()
        with pytest.raises(LeaseEndedError):
            await client.put("a", b"", lease=lease)


async def test_lease_renewal_fails_over_and_lease_is_lost_without_quorum(etcd):
    async with connected_client(etcd, members=2) as (client, served), await client.lease(3) as lease:
        await client.put("a", b"", lease=lease)
        await served[0].set_status(NO_QUORUM)
        await asyncio.sleep(lease.seconds + 0.5)
        assert lease.held
        await served[1].set_status(NO_QUORUM)
        await asyncio.wait_for(lease.lost.wait(), 8)
        # Otherwise the client would keep looking for a member to revoke the lease.
        await served[1].set_status(HEALTHY)


async def test_paused_holder_immediately_treats_its_lease_as_lost(etcd, monkeypatch):
    async with connected_client(etcd) as (client, _), await client.lease(60) as lease:
        await client.put("a", b"", lease=lease)
        before = leases.now()
        with monkeypatch.context() as later:
            later.setattr(leases, "now", lambda: before + 61)
            assert not lease.held
            with pytest.raises(LeaseEndedError):
                await client.put("a", b"", lease=lease)


async def test_lock_is_exclusive_and_fencing_tokens_increase(etcd):
    async with connected_client(etcd) as (client, _):
        tokens, inside = [], []

        async def worker(number: int) -> None:
            async with await client.lease(5) as lease:
                token = await lease.take("lock", b"%d" % number, wait=True)
                assert not inside
                inside.append(number)
                await asyncio.sleep(0.01)
                tokens.append(token)
                inside.remove(number)

        await asyncio.gather(*(worker(number) for number in range(8)))
        assert tokens == sorted(set(tokens))
        assert len(tokens) == 8


async def test_lock_is_exclusive_between_tasks_that_share_a_lease(etcd):
    async with connected_client(etcd) as (client, _), await client.lease(60) as lease:
        tokens, inside = [], []

        async def worker(number: int) -> None:
            token = await lease.take("lock", b"me", wait=True)
            assert not inside
            inside.append(number)
            with pytest.raises(ConflictError):
                await lease.take("lock", b"me")
            tokens.append(token)
            inside.remove(number)
            await client.delete("lock", if_revision=token)

        async with asyncio.timeout(30):
            await asyncio.gather(*(worker(number) for number in range(5)))
        assert tokens == sorted(set(tokens))
        assert len(tokens) == 5


async def test_lease_is_lost_if_a_restored_cluster_lacks_its_lock(etcd, monkeypatch):
    async with (
        connected_client(etcd) as (client, served),
        await client.lease(1) as lease,
        await client.lease(1) as intact,
    ):
        await lease.take("lost", b"")
        await intact.take("there", b"")
        member = served[0].agent.etcd
        await member.delete(key_encoding.PREFIX + b"lost")
        renew = member.renew_lease

        async def renew_with_new_cluster_id(lease_id):
            renewed = await renew(lease_id)
            return structs.replace(renewed, header=structs.replace(renewed.header, cluster_id=7))

        monkeypatch.setattr(member, "renew_lease", renew_with_new_cluster_id)
        await asyncio.wait_for(lease.lost.wait(), 5)
        await asyncio.sleep(1)
        assert intact.held


async def test_lock_that_is_created_but_cannot_be_attached_is_released(etcd, monkeypatch):
    async with connected_client(etcd) as (client, _), await client.lease(60) as lease:
        commit = client.commit

        async def commit_then_fail_once(*args):
            monkeypatch.setattr(client, "commit", fail_once)
            return await commit(*args)

        async def fail_once(*_args):
            monkeypatch.setattr(client, "commit", commit)
            raise NotDoneError("no quorum")

        monkeypatch.setattr(client, "commit", commit_then_fail_once)
        with pytest.raises(NotDoneError):
            await lease.take("lock", b"first")
        token = await lease.take("lock", b"second")
        entry = await client.get("lock")
        assert (entry.value, entry.revision) == (b"second", token)


async def test_attempts_to_take_a_lock_leave_no_leases_behind(etcd):
    async with connected_client(etcd) as (client, served), await client.lease(60) as lease:
        token = await lease.take("lock", b"")
        with pytest.raises(ConflictError):
            await lease.take("lock", b"")
        await client.delete("lock", if_revision=token)
        await lease.take("lock", b"")
        async with served[0].session.post(f"{etcd.client_url}/v3/lease/leases", json={}) as response:
            assert (await response.json())["leases"] == [{"ID": str(int(lease.id, 16))}]


async def test_ordinary_key_of_the_same_lease_is_not_acquired_as_a_lock(etcd):
    async with connected_client(etcd) as (client, _), await client.lease(60) as lease:
        await client.put("key", b"data", lease=lease)
        with pytest.raises(ConflictError):
            await lease.take("key", b"me")


async def test_waiting_for_a_lock_fails_immediately_when_the_lease_is_revoked(etcd):
    async with connected_client(etcd) as (client, _), await client.lease(60) as holder:
        await holder.take("lock", b"1")
        waiting = await client.lease(60)
        taking = asyncio.create_task(waiting.take("lock", b"2", wait=True))
        await asyncio.sleep(0.2)
        await waiting.end()
        with pytest.raises(LeaseEndedError):
            await asyncio.wait_for(taking, 5)

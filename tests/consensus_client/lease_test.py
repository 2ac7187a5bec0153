import asyncio

import pytest
from msgspec import structs

from dwcp_runtime.consensus.api import key_encoding
from dwcp_runtime.consensus_client import ConflictError, LeaseEndedError, Put, UnknownOutcomeError
from dwcp_runtime.consensus_client import lease as leases
from tests.consensus_client.client_test import group
from tests.fakes.consensus_statuses import ALONE, STEADY


async def test_a_lease_is_kept_for_as_long_as_its_holder_runs_and_ends_with_it(etcd):
    async with group(etcd) as (client, _):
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


async def test_a_lease_goes_on_at_another_member_and_is_given_up_when_none_answers(etcd):
    async with group(etcd, members=2) as (client, served), await client.lease(3) as lease:
        await client.put("a", b"", lease=lease)
        await served[0].known(ALONE)
        await asyncio.sleep(lease.seconds + 0.5)
        assert lease.held
        await served[1].known(ALONE)
        await asyncio.wait_for(lease.lost.wait(), 8)
        # Else the client would look for somebody to end the lease.
        await served[1].known(STEADY)


async def test_a_holder_that_was_paused_knows_at_once_that_it_may_have_lost_its_lease(etcd, monkeypatch):
    async with group(etcd) as (client, _), await client.lease(60) as lease:
        await client.put("a", b"", lease=lease)
        before = leases.now()
        with monkeypatch.context() as later:
            later.setattr(leases, "now", lambda: before + 61)
            assert not lease.held
            with pytest.raises(LeaseEndedError):
                await client.put("a", b"", lease=lease)


async def test_of_many_who_wait_for_a_lock_one_has_it_at_a_time_with_a_larger_token_each(etcd):
    async with group(etcd) as (client, _):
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


async def test_two_tasks_with_one_lease_never_hold_a_lock_at_the_same_time(etcd):
    async with group(etcd) as (client, _), await client.lease(60) as lease:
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


async def test_a_lock_that_was_made_for_a_task_that_is_gone_goes_to_the_next_one(etcd, monkeypatch):
    async with group(etcd) as (client, _), await client.lease(60) as lease:
        put, made = client.put, asyncio.Event()

        async def never_heard_of(*words, **named):
            monkeypatch.setattr(client, "put", put)
            await put(*words, **named)
            made.set()
            await asyncio.Event().wait()

        monkeypatch.setattr(client, "put", never_heard_of)
        gone = asyncio.create_task(lease.take("lock", b"me"))
        await made.wait()
        gone.cancel()
        token = await asyncio.wait_for(lease.take("lock", b"me"), 10)
        assert (await client.get("lock")).revision == token
        with pytest.raises(ConflictError):
            await lease.take("lock", b"me")


async def test_a_group_that_was_made_anew_without_a_lock_takes_it_from_its_holder(etcd, monkeypatch):
    async with group(etcd) as (client, served), await client.lease(1) as lease, await client.lease(1) as kept:
        await lease.take("lost", b"")
        await kept.take("there", b"")
        member = served[0].agent.etcd
        await member.delete(key_encoding.PREFIX + b"lost")
        keep = member.keep_lease

        async def of_another_group(each):
            kept = await keep(each)
            return structs.replace(kept, header=structs.replace(kept.header, cluster_id=7))

        monkeypatch.setattr(member, "keep_lease", of_another_group)
        await asyncio.wait_for(lease.lost.wait(), 5)
        await asyncio.sleep(1)
        assert kept.held


async def test_a_lock_is_ones_own_though_nobody_answered_when_it_was_taken(etcd, monkeypatch):
    async with group(etcd) as (client, _), await client.lease(5) as lease, await client.lease(5) as other:
        put = client.put

        async def unanswered(*words, **named):
            monkeypatch.setattr(client, "put", put)
            await put(*words, **named)
            raise UnknownOutcomeError("cut")

        monkeypatch.setattr(client, "put", unanswered)
        token = await lease.take("lock", b"1")
        assert (await client.get("lock")).revision == token
        with pytest.raises(ConflictError):
            await other.take("lock", b"1")


async def test_who_waits_for_a_lock_hears_at_once_that_its_own_lease_is_lost(etcd):
    async with group(etcd) as (client, _), await client.lease(60) as holder:
        await holder.take("lock", b"1")
        waiting = await client.lease(60)
        taking = asyncio.create_task(waiting.take("lock", b"2", wait=True))
        await asyncio.sleep(0.2)
        await waiting.end()
        with pytest.raises(LeaseEndedError):
            await asyncio.wait_for(taking, 5)

import asyncio
from contextlib import suppress

import pytest
from aiohttp import TCPConnector
from msgspec import structs

from dwcp_runtime.consensus.conftest import add_voter
from dwcp_runtime.consensus.decisions.view import Joiner
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.etcd.formats import cluster_keys
from dwcp_runtime.consensus.etcd.formats.messages import AddedMember
from dwcp_runtime.consensus.member.options import DEFAULT_QUOTA_BYTES
from dwcp_runtime.consensus.status import cluster_status
from dwcp_runtime.consensus_client.status import Quorum
from tests.fakes.clock import Clock
from tests.fakes.consensus_observer import LOCAL_STATUS, observing
from tests.harness.wait import eventually


@pytest.fixture
def observer(etcd):
    """Return an observer for lab-0."""
    return observing(etcd.client_url)


async def test_leader_observes_members_joiners_and_shared_state(client, observer):
    joiner = Joiner(name="lab-3", peer_url="http://127.0.0.4:2380", instance="disk")
    await client.put(cluster_keys.joining_key("lab-3"), cluster_keys.joiner_value(joiner))
    await client.put(cluster_keys.VOTERS, b"3")
    learner = await client.add_learner("http://127.0.0.2:2380")
    await client.put(cluster_keys.admitted_key(learner.id), b"disk")
    view = (await observer.observe(LOCAL_STATUS)).view
    assert view.leading
    assert view.desired_voters == 3
    (joiner,) = view.joiners
    assert (joiner.ordinal, joiner.instance) == (3, "disk")
    mine, other = view.member(view.me), view.member(learner.id)
    assert (mine.ordinal, mine.reachable, mine.commit_seconds, mine.timings) == (0, True, 0.01, (100, 1000))
    assert (other.name, other.ordinal, other.learner, other.reachable) == ("", 1, True, False)
    assert (other.instance, other.label) == ("disk", "http://127.0.0.2:2380")


async def test_join_requests_from_another_cluster_are_refused(client, observer):
    for name, peer_url, mark in (
        ("lab-3", "http://127.0.0.4:2380", "ours"),
        ("lab-4", "http://127.0.0.5:2380", "theirs"),
        ("lab-5", "http://127.0.0.9:2380", None),
    ):
        joiner = Joiner(name=name, peer_url=peer_url, instance="disk", mark=mark)
        await client.put(cluster_keys.joining_key(name), cluster_keys.joiner_value(joiner))
    await client.put(cluster_keys.MARK, cluster_keys.mark_value("ours", (await client.status()).cluster_id))
    view = (await observer.observe(LOCAL_STATUS)).view
    assert [each.name for each in view.joiners] == ["lab-3"]
    assert [each.partition(" ")[0] for each in view.join_refusals] == ["lab-4", "lab-5"]


async def test_different_member_at_a_removed_members_address_is_ignored(client, start_etcd, observer):
    other = start_etcd("lab-1")
    listed = {"peerURLs": ["http://127.0.0.2:2380"], "isLearner": True}
    gone = (await client.call("/v3/cluster/member/add", listed, AddedMember)).member
    entry = structs.replace(gone, name="lab-1", client_urls=(other.client_url,))
    assert await observer._fetch_status(entry) is None
    async with EtcdClient(other.client_url) as second:
        present = structs.replace(entry, id=(await second.status()).member_id)
    assert (await observer._fetch_status(present)).member_id == present.id


async def test_leader_without_quorum_stops_leading_and_counts_itself_as_healthy(client, observer):
    # Add a second voter that does not exist, so that a quorum requires two.
    await client.call("/v3/cluster/member/add", {"peerURLs": ["http://127.0.0.2:2380"]})
    assert not (await observer.observe(LOCAL_STATUS)).view.leading, (
        "it may decide nothing, though it doesn't know yet"
    )
    while (await client.status()).leader:
        await asyncio.sleep(0.05)
    view = (await observer.observe(LOCAL_STATUS)).view
    assert cluster_status.quorum_status(view) == Quorum(size=2, voters=2, healthy=1, held=False)


async def test_unreachable_since_keeps_the_time_of_the_first_failure(etcd, client):
    clock = Clock()
    learner = await client.add_learner("http://127.0.0.2:2380")
    async with observing(etcd.client_url, clock=clock) as observer:
        await observer.observe(LOCAL_STATUS)
        clock.now = 160.0
        view = (await observer.observe(LOCAL_STATUS)).view
    assert view.member(learner.id).unreachable_since == 100.0
    assert view.member(view.me).unreachable_since is None


async def test_nospace_alarm_of_a_removed_member_is_observed(client, observer):
    me = (await client.status()).member_id
    for member in (4711, me):
        request = {"action": "ACTIVATE", "memberID": str(member), "alarm": "NOSPACE"}
        await client.call("/v3/maintenance/alarm", request)
    view = (await observer.observe(LOCAL_STATUS)).view
    assert view.removed_without_space == (4711,)
    assert view.member(me).alarms == {"NOSPACE"}


async def test_quota_falls_back_to_the_configured_value_if_etcd_does_not_report_it(observer, monkeypatch):
    real_status = EtcdClient.status

    async def as_of_3_5(self, *, timeout=None):
        return structs.replace(await real_status(self, timeout=timeout), db_quota=0)

    assert (await observer.observe(LOCAL_STATUS)).view.quota == DEFAULT_QUOTA_BYTES
    monkeypatch.setattr(EtcdClient, "status", as_of_3_5)
    assert (await observer.observe(LOCAL_STATUS)).view.quota == DEFAULT_QUOTA_BYTES


async def test_members_and_agents_are_polled_concurrently(observer, monkeypatch):
    both_started = asyncio.Barrier(2)

    async def poll(*_):
        await asyncio.wait_for(both_started.wait(), 10)

    monkeypatch.setattr(observer, "_poll_members", poll)
    monkeypatch.setattr(observer, "_poll_agents", poll)
    assert (await observer.observe(LOCAL_STATUS)).view.leading


async def test_follower_immediately_sees_other_members_follow_a_new_leader(start_etcd):
    async def lead(etcd, other):
        """Make `etcd` the leader of both members."""
        me = (await etcd.status()).member_id
        while not (await etcd.status()).leader == (await other.status()).leader == me:
            with suppress(EtcdError):
                await other.move_leader(me)
            await asyncio.sleep(0.05)

    first = start_etcd("lab-0")
    async with EtcdClient(first.client_url, timeout=1) as one:
        second = await add_voter(one, start_etcd, "lab-1", first)
        watching = observing(second.client_url, clock=Clock())
        async with EtcdClient(second.client_url, timeout=1) as two, watching as observer:
            await lead(two, one)
            assert (await observer.observe(LOCAL_STATUS)).view.leading
            await lead(one, two)
            view = (await observer.observe(LOCAL_STATUS)).view
    assert not view.leading
    assert [member.reachable for member in view.members] == [True, True]


async def test_member_is_found_again_after_dns_returned_another_members_address(start_etcd, monkeypatch):
    real_resolve = TCPConnector._resolve_host

    async def stale_resolve(self, host, _port, traces=None):
        return await real_resolve(self, host, int(first.client_url.rpartition(":")[2]), traces)

    async def reaches_both():
        return all(member.reachable for member in (await observer.observe(LOCAL_STATUS)).view.members)

    first = start_etcd("lab-0")
    async with EtcdClient(first.client_url) as client:
        await add_voter(client, start_etcd, "lab-1", first)
    async with observing(first.client_url) as observer:
        await eventually(reaches_both)

    async with observing(first.client_url) as observer:
        with monkeypatch.context() as patch:
            patch.setattr(TCPConnector, "_resolve_host", stale_resolve)
            assert not await reaches_both()
        await eventually(reaches_both, seconds=20)

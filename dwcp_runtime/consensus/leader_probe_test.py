import asyncio

import pytest

from dwcp_runtime.consensus import leader_probe
from dwcp_runtime.consensus.etcd.errors import NoResponseError
from dwcp_runtime.consensus.leader_probe import RESPONSE_TIMEOUT_SECONDS, LeaderProbe
from tests.fakes.clock import Clock


class FakeEtcd:
    """An etcd client whose reads either return immediately or block until the test completes them."""

    def __init__(self):
        self.responsive = True
        self.waiting = []

    async def range(self, _key):
        if not self.responsive:
            self.waiting.append(asyncio.get_running_loop().create_future())
            await self.waiting[-1]


@pytest.fixture
def follower(monkeypatch):
    """Return the fake etcd, a clock and the probe under test."""
    monkeypatch.setattr(leader_probe, "FIRST_RESPONSE_TIMEOUT_SECONDS", 0.01)
    member, clock = FakeEtcd(), Clock()
    return member, clock, LeaderProbe(member, clock=clock)


async def test_unresponsive_leader_is_detected_after_the_timeout_and_recovers_on_a_response(follower):
    member, clock, probe = follower
    assert await probe.is_responsive()
    clock.now += 60
    member.responsive = False
    assert await probe.is_responsive(), "no probe was sent in the meantime"
    clock.now += RESPONSE_TIMEOUT_SECONDS - 0.1
    assert await probe.is_responsive()
    clock.now += 0.1
    assert not await probe.is_responsive()
    await asyncio.sleep(0)
    assert len(member.waiting) == 1
    member.waiting[0].set_exception(NoResponseError("in vain"))
    await asyncio.sleep(0.01)
    assert not await probe.is_responsive()
    member.waiting[1].set_result(None)
    await asyncio.sleep(0.01)
    assert await probe.is_responsive()


async def test_new_leader_is_not_responsive_until_its_first_response(follower):
    member, _, probe = follower
    assert await probe.is_responsive()
    probe.reset()
    member.responsive = False
    assert not await probe.is_responsive()
    probe.reset()
    member.waiting[0].set_result(None)
    assert await probe.is_responsive()


async def test_probe_that_failed_in_a_leader_change_does_not_count_against_the_new_leader(follower):
    member, clock, probe = follower
    assert await probe.is_responsive()
    member.responsive = False
    assert await probe.is_responsive()
    await asyncio.sleep(0)
    member.waiting[0].set_exception(NoResponseError("etcdserver: leader changed"))
    await asyncio.sleep(0)
    member.responsive = True
    clock.now += RESPONSE_TIMEOUT_SECONDS
    assert await probe.is_responsive()

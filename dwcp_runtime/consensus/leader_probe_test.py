import asyncio

import pytest

from dwcp_runtime.consensus import leader_probe
from dwcp_runtime.consensus.etcd.errors import NoAnswerError
from dwcp_runtime.consensus.leader_probe import PATIENCE_SECONDS, LeaderAnswers
from tests.fakes.clock import Clock


class Member:
    """An etcd whose leader answers at once, or not before the test says so."""

    def __init__(self):
        self.heard = True
        self.waiting = []

    async def range(self, _key):
        if not self.heard:
            self.waiting.append(asyncio.get_running_loop().create_future())
            await self.waiting[-1]


@pytest.fixture
def follower(monkeypatch):
    """The own etcd, a clock, and what is tested."""
    monkeypatch.setattr(leader_probe, "FIRST_SECONDS", 0.01)
    member, clock = Member(), Clock()
    return member, clock, LeaderAnswers(member, clock=clock)


async def test_a_leader_that_stops_answering_is_found_out_within_seconds_and_believed_again_at_once(follower):
    member, clock, leader = follower
    assert await leader.still()
    clock.now += 60
    member.heard = False
    assert await leader.still(), "nobody asked meanwhile"
    clock.now += PATIENCE_SECONDS - 0.1
    assert await leader.still()
    clock.now += 0.1
    assert not await leader.still()
    await asyncio.sleep(0)
    assert len(member.waiting) == 1
    member.waiting[0].set_exception(NoAnswerError("in vain"))
    await asyncio.sleep(0.01)
    assert not await leader.still()
    member.waiting[1].set_result(None)
    await asyncio.sleep(0.01)
    assert await leader.still()


async def test_a_member_with_a_new_leader_is_not_ready_before_that_one_has_answered(follower):
    member, _, leader = follower
    assert await leader.still()
    leader.forget()
    member.heard = False
    assert not await leader.still()
    leader.forget()
    member.waiting[0].set_result(None)
    assert await leader.still()

import logging
from dataclasses import replace
from unittest.mock import create_autospec

import pytest
from msgspec import structs

from dwcp_runtime.consensus.decisions.view import (
    AddLearner,
    AllowRestart,
    ClearRestart,
    Defragment,
    MoveLeader,
    Remove,
    SetDesiredTimings,
    TakeSnapshot,
    Timings,
)
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import RejectedError
from dwcp_runtime.consensus.etcd.formats.messages import MemberEntry
from dwcp_runtime.consensus.execute import execute, stale_reason, successor, transfer_leadership
from tests.fakes.consensus_views import learner, observation, view, voter

TIMINGS = Timings(heartbeat_ms=150, election_ms=1500)


async def test_actions_take_effect_in_the_cluster(client):
    snapshots = []

    async def snapshot():
        snapshots.append(True)

    async def do(action):
        await execute(action, client, member=lambda _: client, snapshot=snapshot)
        return await client.shared_state()

    admitted = (await do(AddLearner(name="lab-1", peer_url="http://127.0.0.1:9", instance="disk"))).admitted
    (learner,) = [member.id for member in await client.members() if member.learner]
    assert admitted == {learner: "disk"}
    assert (await do(Remove(id=learner, why="test"))).admitted == {}
    assert len(await client.members()) == 1

    shared = await do(SetDesiredTimings(timings=TIMINGS, generation=4))
    assert (shared.desired_timings, shared.timings_generation) == (TIMINGS, 4)
    assert (await do(AllowRestart(name="lab-0"))).restarting == "lab-0"
    assert (await do(AllowRestart(name="lab-1"))).restarting == "lab-0"
    assert (await do(ClearRestart(name="lab-1"))).restarting == "lab-0"
    assert (await do(ClearRestart(name="lab-0"))).restarting is None
    await do(Defragment(id=1))
    await do(TakeSnapshot())
    assert snapshots == [True]


async def test_failed_placement_transfer_counts_toward_the_limit(client):
    for placement in (False, True):
        action = MoveLeader(to=1, why="test", for_placement=placement)
        with pytest.raises(RejectedError):
            await execute(action, client, member=lambda _: None, snapshot=lambda: None)
    assert (await client.shared_state()).placement_moves == 1


OBSERVATION = observation(100)
VIEW = replace(OBSERVATION.view, term=OBSERVATION.status.term)
FIRST, SECOND = (MemberEntry(id=each.id) for each in VIEW.members)


@pytest.mark.parametrize(
    ("status", "entries", "reason"),
    [
        ({}, (FIRST, SECOND), None),
        ({"term": 4}, (FIRST, SECOND), "the Raft term changed from 3 to 4"),
        ({"leader": 101}, (FIRST, SECOND), "this member is no longer the leader"),
        ({}, (FIRST,), "the membership has changed"),
        ({}, (FIRST, structs.replace(SECOND, learner=True)), "the membership has changed"),
    ],
    ids=["same", "another term", "another leader", "removed", "promoted"],
)
def test_view_is_stale_when_term_leader_or_membership_changes(status, entries, reason):
    assert stale_reason(VIEW, structs.replace(OBSERVATION.status, **status), entries) == reason


def test_successor_is_the_reachable_voter_with_the_newest_log():
    behind, newest = replace(voter(1), raft_index=7), replace(voter(2), raft_index=9)
    unreachable = replace(voter(3), raft_index=12, reachable=False)
    assert successor(view(voter(0), behind, newest, unreachable, learner(4))) == newest


def test_no_successor_for_a_follower_a_single_voter_or_a_missing_view():
    assert successor(view(voter(0), voter(1), leader=1, me=100)) is None
    assert successor(view(voter(0), learner(1))) is None
    assert successor(None) is None


async def test_leadership_transfer_is_logged_with_the_name_of_the_successor(caplog):
    caplog.set_level(logging.INFO, logger="dwcp")
    etcd = create_autospec(EtcdClient, instance=True)
    await transfer_leadership(view(voter(0), voter(1)), etcd)
    etcd.move_leader.assert_awaited_once_with(voter(1).id)
    (record,) = caplog.records
    assert (record.getMessage(), record.dwcp_fields) == ("leadership-transferred", {"to": "c-1"})

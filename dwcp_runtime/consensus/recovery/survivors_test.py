"""What is left of a group. Stopped disks are in recover_test."""

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer
from yarl import URL

from charts_py.contract.access import http_paths
from dwcp_runtime.consensus.decisions.bootstrap import DiskState
from dwcp_runtime.consensus.decisions.peer_map import PeerMap
from dwcp_runtime.consensus.decisions.recovery_plan import Survivor
from dwcp_runtime.consensus.etcd import files
from dwcp_runtime.consensus.member.local_member import OwnMember
from dwcp_runtime.consensus.recovery.survivors import MemberAnswer, find_survivors, remains_of
from dwcp_runtime.consensus_client.status import GroupStatus, Id, LogEndStatus, MemberStatus, Phase, as_json
from tests.fakes.local_member import address, options_of, own_member

THREE = ("c-0", "c-1", "c-2")


def answer(name, *, index=10, epoch=1, voter=True, **more):
    known = {"kind": "data-dir", "path": "", "intact": True, "revision": 1}
    survivor = Survivor(name=name, epoch=epoch, voter=voter, raft_index=index, **known)
    return MemberAnswer(survivor=survivor, **{"voters": THREE if voter else (), **more})


def joined(*answers):
    return remains_of(answers, voters=("c-9",), learners=("c-8",))


def test_the_group_is_what_its_newest_voter_knows():
    old = answer("c-0", index=10, voters=("c-0",), learners=("c-1",))
    new = answer("c-1", index=11)
    for answers in ((old, new), (new, old)):
        left = joined(*answers)
        assert (left.voters, left.learners) == (THREE, ())
    other_term = answer("c-2", index=9, term=1, voters=("c-2",))
    assert joined(new, other_term).voters == ("c-2",)
    other_epoch = answer("c-2", index=1, epoch=2, voters=("c-3",))
    assert joined(new, other_term, other_epoch).voters == ("c-3",)


def test_a_learner_says_nothing_of_the_group_and_of_its_leader():
    learner = answer("c-3", index=99, voter=False, leader="c-0")
    voter = answer("c-1", learners=("c-3",))
    for answers in ((learner, voter), (voter, learner)):
        left = joined(*answers)
        assert (left.voters, left.learners, left.leader) == (THREE, ("c-3",), None)
    assert joined(learner) == joined()


def test_a_leader_that_any_voter_knows_leads():
    assert joined(answer("c-0"), answer("c-1", leader="c-2")).leader == "c-2"


def test_a_group_of_which_nobody_answers_is_the_one_that_the_own_disk_knows():
    left = joined()
    assert (left.voters, left.learners, left.leader) == (("c-9",), ("c-8",), None)


def agent(port, status):
    """An agent that says `status`."""

    async def told(_):
        return web.json_response(as_json(status))

    application = web.Application()
    application.router.add_get(http_paths.CONSENSUS_STATUS, told)
    return TestServer(application, port=port)


@pytest.fixture
def seen(tools, tmp_path):
    """What lab-1, which has no data, finds of lab-0, whose agent says `said`."""

    async def find(said, etcd=None):
        running = (
            {"client_port": URL(etcd.client_url).port, "peer_port": URL(etcd.peer_url).port} if etcd else {}
        )
        other, me = address(0, **running), address(1)
        own = OwnMember(options_of(tmp_path / "none", me, peers=PeerMap(members=(other, me)), tools=tools))
        async with agent(other.http_port, said):
            found = await find_survivors(own)
        await own.close()
        return found

    return find


@pytest.mark.parametrize(
    ("member", "beyond", "known"),
    [(True, 1, True), (True, 0, True), (True, -1, False), (False, 1, False), (True, None, False)],
)
async def test_a_member_that_runs_is_ranked_by_the_end_of_its_log_if_its_agent_tells_it(
    etcd, client, seen, member, beyond, known
):
    """`member`: whether the agent speaks of that member; `beyond`: its log's end, from what is committed."""
    status = await client.status()
    said = GroupStatus(
        name="lab-0",
        phase=Phase.RUNNING,
        member_id=Id(status.member_id if member else 1),
        log_end=None if beyond is None else LogEndStatus(term=2, index=status.raft_index + beyond),
    )
    left = await seen(said, etcd)
    (survivor,) = left.survivors
    expected = (2, status.raft_index + beyond) if known else (None, status.raft_index)
    assert (survivor.raft_term, survivor.raft_index) == expected
    assert left.leader == "lab-0"


async def test_of_the_own_member_that_runs_the_log_is_read(etcd, tools, tmp_path):
    me = address(0, client_port=URL(etcd.client_url).port)
    async with own_member(options_of(tmp_path / "data", me, tools=tools)) as own:
        own.data.etcd.symlink_to(etcd.data)
        own.data.write(DiskState(epoch=1))
        left = await find_survivors(own)
    end = files.log_end(etcd.data)
    assert [(each.raft_term, each.raft_index) for each in left.survivors] == [(end.term, end.index)]


@pytest.mark.parametrize(
    ("end", "found"),
    [
        (LogEndStatus(term=2, index=9, revision=7), (True, True, 7, 2, 9)),
        (LogEndStatus(term=2, index=9, revision=7, whole=False), (True, False, 7, 2, 9)),
        (LogEndStatus(term=2, index=9, whole=False), (False, False, 0, 2, 9)),
        (None, (True, True, 0, None, None)),
    ],
    ids=["whole", "damaged", "unreadable", "not-read-yet"],
)
async def test_of_a_member_whose_etcd_answers_nobody_its_agent_says_what_it_has(seen, end, found):
    members = tuple(
        MemberStatus(name=f"lab-{each}", id=Id(each), learner=each == 3, reachable=False) for each in range(4)
    )
    said = GroupStatus(
        name="lab-0", phase=Phase.STARTING, member_id=Id(1), epoch=2, log_end=end, members=members
    )
    left = await seen(said)
    (one,) = left.survivors
    assert (one.name, one.epoch, one.voter) == ("lab-0", 2, True)
    assert (one.intact, one.whole, one.revision, one.raft_term, one.raft_index) == found
    assert (left.voters, left.learners) == (("lab-0", "lab-1", "lab-2"), ("lab-3",))


async def test_an_agent_that_speaks_of_no_data_has_none(seen, tmp_path):
    left = await seen(GroupStatus(name="lab-0", phase=Phase.WAITING))
    assert left.survivors == ()
    assert left.problems == (f"--data {tmp_path / 'none'} does not exist, so the disk of lab-1 was not read",)

"""Test how survivors are discovered. recover_test.py tests the disks of stopped members."""

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer
from yarl import URL

from charts_py.contract.access import http_paths
from dwcp_runtime.consensus.decisions.bootstrap import DiskState
from dwcp_runtime.consensus.decisions.peer_map import PeerMap
from dwcp_runtime.consensus.decisions.recovery_plan import Survivor
from dwcp_runtime.consensus.etcd import files
from dwcp_runtime.consensus.member.local_member import LocalMember
from dwcp_runtime.consensus.recovery.survivors import MemberReport, find_survivors, merge_reports
from dwcp_runtime.consensus_client.status import (
    ClusterStatus,
    EtcdId,
    LogEndStatus,
    MemberStatus,
    Phase,
    as_json,
)
from tests.fakes.local_member import address, open_member, options_of

THREE = ("c-0", "c-1", "c-2")


def member_report(name, *, index=10, epoch=1, voter=True, **extra):
    fields = {"kind": "data-dir", "path": "", "intact": True, "revision": 1}
    survivor = Survivor(name=name, epoch=epoch, voter=voter, raft_index=index, **fields)
    return MemberReport(survivor=survivor, **{"voters": THREE if voter else (), **extra})


def merge(*reports):
    return merge_reports(reports, voters=("c-9",), learners=("c-8",))


def test_membership_comes_from_the_most_up_to_date_voter():
    old = member_report("c-0", index=10, voters=("c-0",), learners=("c-1",))
    new = member_report("c-1", index=11)
    for reports in ((old, new), (new, old)):
        surviving = merge(*reports)
        assert (surviving.voters, surviving.learners) == (THREE, ())
    other_term = member_report("c-2", index=9, term=1, voters=("c-2",))
    assert merge(new, other_term).voters == ("c-2",)
    other_epoch = member_report("c-2", index=1, epoch=2, voters=("c-3",))
    assert merge(new, other_term, other_epoch).voters == ("c-3",)


def test_learner_reports_of_membership_and_leader_are_ignored():
    learner = member_report("c-3", index=99, voter=False, leader="c-0")
    voter = member_report("c-1", learners=("c-3",))
    for reports in ((learner, voter), (voter, learner)):
        surviving = merge(*reports)
        assert (surviving.voters, surviving.learners, surviving.leader) == (THREE, ("c-3",), None)
    assert merge(learner) == merge()


def test_leader_reported_by_any_voter_is_used():
    assert merge(member_report("c-0"), member_report("c-1", leader="c-2")).leader == "c-2"


def test_membership_falls_back_to_the_local_disk_if_no_voter_responds():
    surviving = merge()
    assert (surviving.voters, surviving.learners, surviving.leader) == (("c-9",), ("c-8",), None)


def fake_agent(port, status):
    """Return a server that responds like an agent with this status."""

    async def handle_status(_):
        return web.json_response(as_json(status))

    application = web.Application()
    application.router.add_get(http_paths.CONSENSUS_STATUS, handle_status)
    return TestServer(application, port=port)


@pytest.fixture
def discover(tools, tmp_path):
    """Return a function that finds survivors from lab-1, which has no data, given the status of lab-0."""

    async def find(agent_status, etcd=None):
        running = (
            {"client_port": URL(etcd.client_url).port, "peer_port": URL(etcd.peer_url).port} if etcd else {}
        )
        other, me = address(0, **running), address(1)
        member = LocalMember(
            options_of(tmp_path / "none", me, peers=PeerMap(members=(other, me)), tools=tools)
        )
        async with fake_agent(other.http_port, agent_status):
            surviving = await find_survivors(member)
        await member.close()
        return surviving

    return find


@pytest.mark.parametrize(
    ("same_member", "offset", "log_end_used"),
    [(True, 1, True), (True, 0, True), (True, -1, False), (False, 1, False), (True, None, False)],
)
async def test_running_member_is_ranked_by_the_log_end_that_its_agent_reports(
    etcd, client, discover, same_member, offset, log_end_used
):
    """`offset` is the distance from the commit index to the reported end of the log."""
    status = await client.status()
    agent_status = ClusterStatus(
        name="lab-0",
        phase=Phase.RUNNING,
        member_id=EtcdId(status.member_id if same_member else 1),
        log_end=None if offset is None else LogEndStatus(term=2, index=status.raft_index + offset),
    )
    surviving = await discover(agent_status, etcd)
    (survivor,) = surviving.survivors
    expected = (2, status.raft_index + offset) if log_end_used else (None, status.raft_index)
    assert (survivor.raft_term, survivor.raft_index) == expected
    assert surviving.leader == "lab-0"


async def test_log_end_of_the_running_local_member_is_read_from_disk(etcd, tools, tmp_path):
    me = address(0, client_port=URL(etcd.client_url).port)
    async with open_member(options_of(tmp_path / "data", me, tools=tools)) as member:
        member.data.etcd.symlink_to(etcd.data)
        member.data.write(DiskState(epoch=1))
        surviving = await find_survivors(member)
    end = files.log_end(etcd.data)
    assert [(each.raft_term, each.raft_index) for each in surviving.survivors] == [(end.term, end.index)]


@pytest.mark.parametrize(
    ("end", "expected"),
    [
        (LogEndStatus(term=2, index=9, revision=7), (True, True, 7, 2, 9)),
        (LogEndStatus(term=2, index=9, revision=7, whole=False), (True, False, 7, 2, 9)),
        (LogEndStatus(term=2, index=9, whole=False), (False, False, 0, 2, 9)),
        (None, (True, True, 0, None, None)),
    ],
    ids=["whole", "damaged", "unreadable", "not-read-yet"],
)
async def test_unresponsive_member_is_described_by_its_agent(discover, end, expected):
    members = tuple(
        MemberStatus(name=f"lab-{each}", id=EtcdId(each), learner=each == 3, reachable=False)
        for each in range(4)
    )
    agent_status = ClusterStatus(
        name="lab-0", phase=Phase.STARTING, member_id=EtcdId(1), epoch=2, log_end=end, members=members
    )
    surviving = await discover(agent_status)
    (survivor,) = surviving.survivors
    assert (survivor.name, survivor.epoch, survivor.voter) == ("lab-0", 2, True)
    assert (
        survivor.intact,
        survivor.whole,
        survivor.revision,
        survivor.raft_term,
        survivor.raft_index,
    ) == expected
    assert (surviving.voters, surviving.learners) == (("lab-0", "lab-1", "lab-2"), ("lab-3",))


async def test_agent_that_reports_no_data_is_not_a_survivor(discover, tmp_path):
    surviving = await discover(ClusterStatus(name="lab-0", phase=Phase.WAITING))
    assert surviving.survivors == ()
    assert surviving.problems == (
        f"--data {tmp_path / 'none'} does not exist, so the disk of lab-1 was not read",
    )

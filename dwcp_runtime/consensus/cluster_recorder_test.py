from contextlib import asynccontextmanager

import pytest
from yarl import URL

from dwcp_runtime.consensus.cluster_recorder import GroupRecord
from dwcp_runtime.consensus.decisions.bootstrap import Answering, GrantState, Group
from dwcp_runtime.consensus.decisions.view import Timings
from dwcp_runtime.consensus.etcd.formats import cluster_keys
from dwcp_runtime.consensus.observe_test import OWN, observing
from tests.fakes.clock import Clock
from tests.fakes.local_member import address, options_of, own_member

RUNNING = Timings(heartbeat_ms=150, election_ms=1500)


@pytest.fixture
def recording(etcd, tools, tmp_path):
    """The record of a member with this name of its disk, whose etcd runs, and what it sees of its group."""

    @asynccontextmanager
    async def made(disk="disk", **written):
        me = address(client_port=URL(etcd.client_url).port)
        options = options_of(tmp_path / disk, me, tools=tools, grant=tmp_path / "grant")
        async with own_member(options) as own, observing(etcd.client_url) as observer:
            own.data.update(instance=disk, **written)

            async def write(record):
                """By what was seen before anybody has written."""
                await record.write(seen, RUNNING)
                return (await observer.observe(OWN)).shared.mark

            seen = await observer.observe(OWN)
            yield own, write

    return made


async def test_a_group_without_a_mark_gets_one_and_every_member_the_same(recording):
    async with recording("a") as (one, write), recording("b") as (other, write_too):
        assert await write(GroupRecord(one)) == "a"
        assert await write_too(GroupRecord(other)) == "a"
        assert [each.data.state().mark for each in (one, other)] == ["a", "a"]


async def test_a_group_that_was_made_anew_takes_the_mark_of_the_disk_and_not_of_its_data(recording, client):
    await client.put(cluster_keys.GROUP, cluster_keys.mark_value("of-a-snapshot", 7))
    async with recording(mark="ours") as (own, write):
        assert await write(GroupRecord(own)) == "ours"


async def test_a_group_that_lives_is_written_to_the_disk_the_group_and_the_grant(recording, client, tmp_path):
    async with recording() as (own, write):
        record = GroupRecord(own)
        record.founding = True
        await write(record)
        state = own.data.state()
        assert (state.member_id, state.epoch) == ((await client.status()).member_id, 1)
        assert (state.voters, state.timings) == (("lab-0",), RUNNING)
        assert (await client.range(cluster_keys.EPOCH)).kvs[0].value == b"1"
        found = await own.grant.read()
        assert (found.state, found.epoch, found.founded) == (GrantState.GIVEN, 1, True)
        (tmp_path / "grant").unlink()
        await write(record)
        assert (await own.grant.read()).state is GrantState.ABSENT
        for content, kept in ((None, found), ("{", None)):
            record.founding = True
            if content:
                (tmp_path / "grant").write_text(content)
            await write(record)
            assert not record.founding
            assert (await own.grant.read()) == kept or (tmp_path / "grant").read_text() == content


class Peers:
    """Others that answer as a group of some epoch."""

    strangers = ()

    def __init__(self, epoch):
        self.group = Group(cluster_id=8, epoch=epoch, members=())
        self.asked = 0

    async def find(self, disk, grant):
        self.asked += 1
        return Answering(own=self.group)

    async def close(self):
        """As a finder."""


@pytest.fixture
def looked(tools, tmp_path):
    """Whether a member of epoch 2 finds itself outdated, and is to record its founding again, where the grant
    says this and the others are of that epoch; and how often these were asked."""

    async def look(said, others, *, led=True, mark=None):
        if said:
            (tmp_path / "grant").write_text(said)
        grant = None if said is None else tmp_path / "grant"
        async with own_member(options_of(tmp_path / "data", tools=tools, grant=grant)) as own:
            await own.finder.close()
            own.finder, record = Peers(others), GroupRecord(own, clock=Clock())
            own.data.update(epoch=2, mark=mark)
            return await record.outdated(led=led), record.founding, own.finder.asked

    return look


def given(epoch, *, founded="true", **more):
    fields = ", ".join(f'"{name}": "{value}"' for name, value in {"holder": "disk", **more}.items())
    return f'{{{fields}, "epoch": {epoch}, "founded": {founded}}}'


@pytest.mark.parametrize("said", [None, "", "{"], ids=["unnamed", "gone", "damaged"])
async def test_where_no_grant_says_it_the_others_are_asked_even_while_the_own_group_has_a_leader(
    looked, said
):
    assert await looked(said, 3) == (True, False, 1)
    assert (await looked(said, 2))[0] is False


async def test_a_grant_that_says_the_own_epoch_spares_asking_the_others(looked):
    assert await looked(given(2), 3) == (False, False, 0)
    assert await looked(given(2), 3, led=False) == (True, False, 1)


@pytest.mark.parametrize(
    "said", ["", given(1), given(2, founded="false")], ids=["gone", "older", "unfounded"]
)
async def test_a_grant_that_is_gone_or_behind_is_recorded_again_by_a_group_that_lives(looked, said):
    assert (await looked(said, 1, led=False))[:2] == (False, False)
    assert (await looked(said, 1))[:2] == (False, True)


async def test_the_grant_of_another_group_ends_nobody_and_one_without_a_mark_gets_it(looked):
    assert (await looked(given(9, mark="theirs"), 1, mark="ours"))[:2] == (False, False)
    assert (await looked(given(2), 1, mark="ours"))[:2] == (False, True)


async def test_without_any_grant_nothing_is_recorded(looked):
    assert (await looked(None, 1))[:2] == (False, False)

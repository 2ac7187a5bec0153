"""Whether a recovery that people want is carried out. Those that are stand in recover_test and
agent_recovery_test."""

import json
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from dwcp_runtime.consensus.decisions import recovery_plan
from dwcp_runtime.consensus.decisions.recovery_plan import RecoveryPlan, Survivor
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.member.cluster_discovery import GroupFinder
from dwcp_runtime.consensus.member.data_dir import DataDirError
from dwcp_runtime.consensus.recovery import pending_recovery
from dwcp_runtime.consensus.recovery.pending_recovery import FILE, REFUSED, RecoveryError
from dwcp_runtime.consensus.recovery.recover import Recovery
from tests.fakes.local_member import options_of, own_member


def plan_of(data, **changes):
    fields = {"kind": "data-dir", "name": "lab-0", "path": str(data.etcd), "intact": True, "epoch": 1}
    source = Survivor(**{**fields, "revision": 1, **changes})
    return RecoveryPlan(source=source, epoch=2, may_lose="", fenced=(), steps=())


@asynccontextmanager
async def with_a_plan(options):
    async with own_member(options) as made:
        await made.grant.take("founder")
        await made.grant.record(holder="founder", epoch=1)
        plan = recovery_plan.as_json(plan_of(made.data))
        (made.data.root / FILE).write_text(json.dumps(plan))
        yield made


@pytest.fixture
def own(tools, tmp_path):
    """A member of a group of epoch 1, in whose data folder there is a plan."""
    return with_a_plan(options_of(tmp_path / "data", tools=tools, grant=tmp_path / "grant"))


@pytest.fixture
def carried_out(monkeypatch):
    """Under which names plans were carried out, of which only the grant is done here."""
    names = []

    async def make_anew(recovery, plan, *, holder):
        names.append(holder)
        await recovery._own.grant.record(holder=holder, epoch=plan.epoch)

    monkeypatch.setattr(Recovery, "make_anew", make_anew)
    return names


def left(own):
    return {each.name for each in own.data.root.iterdir()} & {FILE, REFUSED}


async def test_it_is_due_while_no_quorum_answers_if_it_can_be_read(own):
    recovery = Recovery(own)
    assert await recovery.due()
    (own.data.root / FILE).write_text("{")
    assert not await recovery.due()
    (own.data.root / FILE).unlink()
    assert not await recovery.due()


async def test_it_is_put_away_when_a_quorum_stands_again(own, etcd, monkeypatch):
    async with EtcdClient(etcd.client_url) as answering:
        own.etcd = answering
        with monkeypatch.context() as read_only:
            read_only.setattr(
                pending_recovery, "refuse", lambda _: (_ for _ in ()).throw(OSError(30, "read-only"))
            )
            assert not await Recovery(own).due()
        assert left(own) == {FILE}
        assert not await Recovery(own).due()
        assert left(own) == {REFUSED}


@pytest.mark.parametrize("mark", ["founder", "of-another-group"])
async def test_a_plan_for_another_group_is_put_away(own, carried_out, mark):
    plan = replace(plan_of(own.data), mark=mark)
    (own.data.root / FILE).write_text(json.dumps(recovery_plan.as_json(plan)))
    await Recovery(own).carry_out()
    assert (bool(carried_out), left(own)) == ((True, {FILE}) if mark == "founder" else (False, {REFUSED}))
    own.data.update(mark="founder")
    assert ("this member belongs to cluster founder" in str(pending_recovery.missing(own.data, plan))) == (
        mark != "founder"
    )


async def test_one_that_has_begun_has_a_name_and_goes_on_whatever_its_peers_say(
    own, carried_out, monkeypatch
):
    await Recovery(own).carry_out()
    name = pending_recovery.read(own.data).name
    assert (await own.grant.read()).holder == name

    async def found(*_):
        return pytest.fail("nobody is asked")

    monkeypatch.setattr(GroupFinder, "find", found)
    await Recovery(own).carry_out()
    assert carried_out == [name, name]


@pytest.mark.parametrize(("begun", "epoch"), [(False, 2), (False, 3), (True, 3)])
async def test_one_whose_epoch_another_recovery_has_reached_is_put_away(
    own, carried_out, caplog, begun, epoch
):
    if begun:
        await Recovery(own).carry_out()
    await own.grant.record(holder="recovery-of-another-host", epoch=epoch)
    await Recovery(own).carry_out()
    assert len(carried_out) == begun
    found = await own.grant.read()
    assert (found.holder, found.epoch) == ("recovery-of-another-host", epoch)
    assert left(own) == {REFUSED}
    assert "create a new plan" in caplog.records[-1].dwcp_fields["why"]


async def test_a_plan_is_wanted_once_until_it_is_removed_and_then_again_as_another_one(own, carried_out):
    await Recovery(own).carry_out()
    before = pending_recovery.read(own.data)
    assert not pending_recovery.ask(own.data, before.plan)
    with pytest.raises(
        RecoveryError, match=r"recover\.json contains a different plan.*remove .*recover\.json"
    ):
        pending_recovery.ask(own.data, replace(before.plan, epoch=3))
    assert pending_recovery.read(own.data) == before
    (own.data.root / FILE).unlink()
    assert pending_recovery.ask(own.data, before.plan)
    await Recovery(own).carry_out()
    assert len(carried_out) == 1
    assert left(own) == {REFUSED}


async def test_nothing_is_carried_out_while_the_grant_can_not_be_read(own, carried_out, tmp_path):
    (tmp_path / "grant").write_text("{")
    with pytest.raises(RecoveryError, match="cannot be read"):
        await Recovery(own).carry_out()
    assert carried_out == []


@pytest.mark.parametrize("error", [RecoveryError, DataDirError, OSError])
async def test_what_cannot_be_carried_out_says_how_to_give_it_up(own, monkeypatch, error):
    async def fail(*_, **__):
        raise error("so it is")

    monkeypatch.setattr(Recovery, "make_anew", fail)
    with pytest.raises(RecoveryError, match=rf"so it is.*remove {own.data.root / FILE}"):
        await Recovery(own).carry_out()


async def test_a_file_that_is_no_plan_says_so_and_how_to_give_it_up(own):
    (own.data.root / FILE).write_text("{")
    said = rf"{own.data.root / FILE}: not a valid recovery plan.*remove {own.data.root / FILE}"
    with pytest.raises(RecoveryError, match=said):
        await Recovery(own).carry_out()
    with pytest.raises(RecoveryError, match=said):
        pending_recovery.ask(own.data, plan_of(own.data))


def leave_copies(root):
    """As a recovery of the member's data does on its way."""
    for folder in ("etcd", "etcd.copy", "etcd.restored"):
        (root / folder / "member" / "wal").mkdir(parents=True)
        (root / folder / "member" / "wal" / "0.wal").write_bytes(b"x")
    (root / "recovered.db").write_bytes(b"x")


@pytest.mark.parametrize("refused", [True, False])
async def test_a_recovery_that_does_not_go_on_leaves_no_copies_of_the_data(own, refused):
    leave_copies(own.data.root)
    if refused:
        await own.grant.record(holder="recovery-of-another-host", epoch=2)
    else:
        (own.data.root / FILE).unlink()
    await Recovery(own).carry_out()
    there = {each.name for each in own.data.root.iterdir()}
    assert there == {"agent.lock", "etcd", *([REFUSED] if refused else [])}


async def test_the_copies_stay_while_they_are_all_that_is_in_place(own):
    leave_copies(own.data.root)
    (own.data.root / FILE).unlink()
    own.data.set_aside()
    await Recovery(own).carry_out()
    assert {"recovered.db", "etcd.restored"} < {each.name for each in own.data.root.iterdir()}

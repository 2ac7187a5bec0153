"""Test when a pending recovery is executed or rejected.

recover_test.py and agent_recovery_test.py test the recovery itself.
"""

import json
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from dwcp_runtime.consensus.decisions import recovery_plan
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.member.cluster_discovery import ClusterFinder
from dwcp_runtime.consensus.member.data_dir import DataDirError
from dwcp_runtime.consensus.recovery import pending_recovery
from dwcp_runtime.consensus.recovery.pending_recovery import PLAN_FILE, REJECTED_PLAN_FILE, RecoveryError
from dwcp_runtime.consensus.recovery.recover import Recovery
from tests.fakes.consensus_recovery import make_plan
from tests.fakes.local_member import open_member, options_of


@asynccontextmanager
async def member_with_plan(options):
    async with open_member(options) as local_member:
        await local_member.grant.take("founder")
        await local_member.grant.record(holder="founder", epoch=1)
        plan = recovery_plan.as_json(make_plan(local_member.data))
        (local_member.data.root / PLAN_FILE).write_text(json.dumps(plan))
        yield local_member


@pytest.fixture
def member(tools, tmp_path):
    """Return a member at epoch 1 whose data directory contains a plan."""
    return member_with_plan(options_of(tmp_path / "data", tools=tools, grant=tmp_path / "grant"))


@pytest.fixture
def executed(monkeypatch):
    """Stub the rebuild so that it only updates the grant, and return the names of the executed recoveries."""
    names = []

    async def record_grant(recovery, plan, *, holder):
        names.append(holder)
        await recovery._member.grant.record(holder=holder, epoch=plan.epoch)

    monkeypatch.setattr(Recovery, "rebuild_cluster", record_grant)
    return names


def plan_files(member):
    return {each.name for each in member.data.root.iterdir()} & {PLAN_FILE, REJECTED_PLAN_FILE}


async def test_recovery_is_due_without_quorum_if_the_plan_is_readable(member):
    recovery = Recovery(member)
    assert await recovery.is_due()
    (member.data.root / PLAN_FILE).write_text("{")
    assert not await recovery.is_due()
    (member.data.root / PLAN_FILE).unlink()
    assert not await recovery.is_due()


async def test_plan_is_rejected_when_quorum_returns(member, etcd, monkeypatch):
    async with EtcdClient(etcd.client_url) as client:
        member.etcd = client
        with monkeypatch.context() as read_only:
            read_only.setattr(
                pending_recovery, "reject", lambda _: (_ for _ in ()).throw(OSError(30, "read-only"))
            )
            assert not await Recovery(member).is_due()
        assert plan_files(member) == {PLAN_FILE}
        assert not await Recovery(member).is_due()
        assert plan_files(member) == {REJECTED_PLAN_FILE}


@pytest.mark.parametrize("mark", ["founder", "of-another-group"])
async def test_plan_for_another_cluster_is_rejected(member, executed, mark):
    plan = replace(make_plan(member.data), mark=mark)
    (member.data.root / PLAN_FILE).write_text(json.dumps(recovery_plan.as_json(plan)))
    await Recovery(member).execute()
    assert (bool(executed), plan_files(member)) == (
        (True, {PLAN_FILE}) if mark == "founder" else (False, {REJECTED_PLAN_FILE})
    )
    member.data.update(mark="founder")
    assert (
        "this member belongs to cluster founder"
        in str(pending_recovery.unmet_precondition(member.data, plan))
    ) == (mark != "founder")


async def test_started_recovery_resumes_under_its_name_without_querying_peers(member, executed, monkeypatch):
    await Recovery(member).execute()
    name = pending_recovery.read(member.data).name
    assert (await member.grant.read()).holder == name

    async def fail_if_called(*_):
        return pytest.fail("the recovery must not query its peers")

    monkeypatch.setattr(ClusterFinder, "find", fail_if_called)
    await Recovery(member).execute()
    assert executed == [name, name]


@pytest.mark.parametrize(("started", "epoch"), [(False, 2), (False, 3), (True, 3)])
async def test_plan_is_rejected_if_another_recovery_reached_its_epoch(
    member, executed, caplog, started, epoch
):
    if started:
        await Recovery(member).execute()
    await member.grant.record(holder="recovery-of-another-host", epoch=epoch)
    await Recovery(member).execute()
    assert len(executed) == started
    grant = await member.grant.read()
    assert (grant.holder, grant.epoch) == ("recovery-of-another-host", epoch)
    assert plan_files(member) == {REJECTED_PLAN_FILE}
    assert "create a new plan" in caplog.records[-1].dwcp_fields["why"]


async def test_submit_is_idempotent_and_a_resubmitted_plan_is_a_new_recovery(member, executed):
    await Recovery(member).execute()
    before = pending_recovery.read(member.data)
    assert not pending_recovery.submit(member.data, before.plan)
    with pytest.raises(
        RecoveryError, match=r"recover\.json contains a different plan.*remove .*recover\.json"
    ):
        pending_recovery.submit(member.data, replace(before.plan, epoch=3))
    assert pending_recovery.read(member.data) == before
    (member.data.root / PLAN_FILE).unlink()
    assert pending_recovery.submit(member.data, before.plan)
    await Recovery(member).execute()
    assert len(executed) == 1
    assert plan_files(member) == {REJECTED_PLAN_FILE}


async def test_recovery_does_not_run_while_the_grant_is_unreadable(member, executed, tmp_path):
    (tmp_path / "grant").write_text("{")
    with pytest.raises(RecoveryError, match="cannot be read"):
        await Recovery(member).execute()
    assert executed == []


@pytest.mark.parametrize("error", [RecoveryError, DataDirError, OSError])
async def test_failed_recovery_explains_how_to_cancel_it(member, monkeypatch, error):
    async def fail(*_, **__):
        raise error("so it is")

    monkeypatch.setattr(Recovery, "rebuild_cluster", fail)
    with pytest.raises(RecoveryError, match=rf"so it is.*remove {member.data.root / PLAN_FILE}"):
        await Recovery(member).execute()


async def test_invalid_plan_file_is_reported_with_how_to_cancel_it(member):
    (member.data.root / PLAN_FILE).write_text("{")
    message = (
        rf"{member.data.root / PLAN_FILE}: not a valid recovery plan.*remove {member.data.root / PLAN_FILE}"
    )
    with pytest.raises(RecoveryError, match=message):
        await Recovery(member).execute()
    with pytest.raises(RecoveryError, match=message):
        pending_recovery.submit(member.data, make_plan(member.data))


def create_copies(root):
    """Create the intermediate copies that a recovery from a data directory leaves."""
    for name in ("etcd", "etcd.copy", "etcd.restored"):
        (root / name / "member" / "wal").mkdir(parents=True)
        (root / name / "member" / "wal" / "0.wal").write_bytes(b"x")
    (root / "recovered.db").write_bytes(b"x")


@pytest.mark.parametrize("rejected", [True, False])
async def test_rejected_or_cancelled_recovery_deletes_its_copies(member, rejected):
    create_copies(member.data.root)
    if rejected:
        await member.grant.record(holder="recovery-of-another-host", epoch=2)
    else:
        (member.data.root / PLAN_FILE).unlink()
    await Recovery(member).execute()
    names = {each.name for each in member.data.root.iterdir()}
    assert names == {"agent.lock", "etcd", *([REJECTED_PLAN_FILE] if rejected else [])}


async def test_copies_are_kept_while_the_original_data_is_set_aside(member):
    create_copies(member.data.root)
    (member.data.root / PLAN_FILE).unlink()
    member.data.set_aside()
    await Recovery(member).execute()
    assert {"recovered.db", "etcd.restored"} < {each.name for each in member.data.root.iterdir()}

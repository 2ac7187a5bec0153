"""Test recovery on real etcd data. agent_recovery_test.py tests the recovery of running clusters."""

import json
import os
import shutil
import time
from dataclasses import replace
from pathlib import Path

import pytest

from dwcp_runtime.consensus.decisions import recovery_plan
from dwcp_runtime.consensus.decisions.bootstrap import DiskState
from dwcp_runtime.consensus.etcd import files
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.tools import find_tools
from dwcp_runtime.consensus.member.bootstrap_lock import FileGrant
from dwcp_runtime.consensus.member.data_dir import DataDir
from dwcp_runtime.consensus.member.local_member import LocalMember
from dwcp_runtime.consensus.recovery import pending_recovery, standalone_etcd
from dwcp_runtime.consensus.recovery.pending_recovery import RecoveryError
from dwcp_runtime.consensus.recovery.recover import Recovery
from dwcp_runtime.consensus.recovery.survivors import find_survivors
from tests.fakes.consensus_recovery import make_plan, snapshot
from tests.fakes.local_member import options_of

HOLDER = "recovery-of-the-test"


@pytest.fixture
def adopt_data(tmp_path):
    """Return a function that kills an etcd and moves its data into the data directory of lab-0."""
    data = DataDir(tmp_path / "data")
    data.open()

    def adopt(etcd):
        etcd.process.kill()
        etcd.process.wait()
        shutil.move(etcd.data, data.etcd)
        data.write(DiskState(instance="disk", epoch=1, voters=("lab-0", "lab-1", "lab-2")))
        return data

    yield adopt
    data.close()


@pytest.fixture
def crashed_member(start_etcd, adopt_data, run):
    """Return the data directory of lab-0, whose etcd was killed right after a write, and its revision."""
    etcd = start_etcd("lab-0")
    revision = run(write_keys(etcd))
    return adopt_data(etcd), revision


WRITTEN = {b"k%d" % number for number in range(30)}


async def write_keys(etcd):
    """Write 30 keys and return the last revision."""
    async with EtcdClient(etcd.client_url) as client:
        for key in sorted(WRITTEN):
            revision = await client.put(key, b"v")
        return revision


@pytest.fixture
def with_member(tools, tmp_path):
    """Return a function that runs an action with the member lab-0, without locking its data directory."""
    options = options_of(tmp_path / "data", tools=tools, grant=tmp_path / "grant")

    async def run_with_member(action, **changes):
        member = LocalMember(replace(options, **changes))
        try:
            return await action(member)
        finally:
            await member.close()

    return run_with_member


@pytest.fixture
def rebuild(with_member, run):
    def run_plan(plan, **changes):
        run(with_member(lambda member: Recovery(member).rebuild_cluster(plan, holder=HOLDER), **changes))

    return run_plan


@pytest.fixture
def scan_survivors(with_member, run):
    """Return a function that finds the survivors as seen from lab-0."""

    def find(*snapshots, **changes):
        return run(with_member(lambda member: find_survivors(member, snapshots), **changes))

    return find


def read_recovered(data, tools, run):
    """Return the revision and the keys of the recovered cluster."""

    async def read():
        result = find_tools(tools)
        async with standalone_etcd.running(data, name="lab-0", tools=result, synced=False) as etcd:
            return await etcd.range(b"\0", b"\0")

    result = run(read())
    return result.revision, {kv.key for kv in result.kvs}


class SimulatedCrashError(Exception):
    """Simulates the agent being killed."""


def crash_at(monkeypatch, owner, name, when=lambda *_: True, *, after=False):
    """Crash instead of a call whose arguments satisfy `when`, or after the call if `after` is set."""
    original = getattr(owner, name)

    def call(*args, **kwargs):
        if when(*args) and not after:
            raise SimulatedCrashError
        return crash_after(original(*args, **kwargs)) if after else original(*args, **kwargs)

    async def crash_after(awaitable):
        await awaitable
        raise SimulatedCrashError

    monkeypatch.setattr(owner, name, call)


@pytest.mark.slow
@pytest.mark.parametrize(
    "crash_point",
    [
        (Recovery, "rebuild_cluster"),
        (Recovery, "_restore"),
        (FileGrant, "record"),
        (DataDir, "set_aside"),
        (Path, "rename", lambda path, _: path.name == "etcd.restored"),
        (DataDir, "write", lambda _, state: state.epoch == 2),
        (Recovery, "_finish"),
        (Path, "unlink", lambda path, **_: path.name == pending_recovery.PLAN_FILE),
    ],
    ids=["begin", "snapshot", "grant", "set-aside", "put-in-place", "write-down", "tidy-up", "remove-plan"],
)
def test_interrupted_recovery_resumes_from_any_step(
    crashed_member, with_member, tools, run, tmp_path, monkeypatch, crash_point
):
    data, _ = crashed_member
    started_at = time.time()
    pending_recovery.submit(data, make_plan(data))
    with monkeypatch.context() as patched:
        crash_at(patched, *crash_point, after=crash_point[0] is FileGrant)
        with pytest.raises(SimulatedCrashError):
            run(with_member(lambda member: Recovery(member).execute()))
    run(with_member(lambda member: Recovery(member).execute()))
    revision, keys = read_recovered(data, tools, run)
    assert keys == WRITTEN
    assert started_at * 1e6 <= revision <= time.time() * 1e6, "an old revision may be reused"
    assert data.state().epoch == 2
    assert pending_recovery.read(data) is None
    assert not (data.root / pending_recovery.REJECTED_PLAN_FILE).exists()
    assert json.loads((tmp_path / "grant").read_text())["epoch"] == 2
    assert not any((data.root / name).exists() for name in ("etcd.copy", "etcd.restored", "recovered.db"))


def test_plan_that_cannot_be_executed_changes_nothing(crashed_member, rebuild, tmp_path):
    data, _ = crashed_member
    before = data.state()
    bad = tmp_path / "bad.db"
    bad.write_bytes(b"no database")
    for plan, changes, message in (
        (make_plan(data), {"grant": None}, "--founding-grant"),
        (make_plan(data, name="lab-1"), {}, "on lab-1"),
        (make_plan(data, kind="snapshot", path=str(tmp_path / "none.db")), {}, "does not exist"),
        (make_plan(data, kind="snapshot", path=str(bad)), {}, "etcdutl cannot restore"),
    ):
        with pytest.raises(RecoveryError, match=message):
            rebuild(plan, **changes)
        assert data.state() == before
        assert data.has_log()
        assert not (tmp_path / "grant").exists()


def test_stopped_disk_is_a_survivor_with_its_log_end(crashed_member, scan_survivors):
    _, revision = crashed_member
    surviving = scan_survivors()
    (survivor,) = surviving.survivors
    assert (survivor.kind, survivor.name, survivor.intact, survivor.epoch) == ("data-dir", "lab-0", True, 1)
    assert survivor.raft_index >= 30
    assert survivor.revision <= revision
    assert (surviving.voters, surviving.leader) == (("lab-0",), None)


def test_surviving_snapshots_have_absolute_paths(scan_survivors, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    local_snapshot = snapshot(1, Path("data/snapshots"))
    local_snapshot.path.parent.mkdir(parents=True)
    local_snapshot.path.write_bytes(b"x")
    local_snapshot.write()
    surviving = scan_survivors(Path("backup.db"), data=Path("data"))
    paths = [survivor.path for survivor in surviving.survivors]
    assert paths == [str(tmp_path / local_snapshot.path), str(tmp_path / "backup.db")]


@pytest.mark.slow
def test_failed_copy_reports_the_cause_and_is_removed(crashed_member, rebuild):
    data, _ = crashed_member
    os.mkfifo(data.etcd / "pipe")
    with pytest.raises(RecoveryError, match=r"cannot be copied: .*named pipe"):
        rebuild(make_plan(data))
    assert not (data.root / "etcd.copy").exists()


@pytest.mark.slow
def test_data_that_was_set_aside_is_found_and_recovered(
    crashed_member, rebuild, scan_survivors, tools, run, tmp_path
):
    """This is the state after a recovery was started and then cancelled."""
    data, _ = crashed_member
    data.set_aside()
    surviving = scan_survivors()
    (survivor,) = surviving.survivors
    assert (survivor.intact, survivor.whole, survivor.epoch, survivor.voter) == (True, True, 1, False)
    run(FileGrant(tmp_path / "grant").record(holder="given-up", epoch=2))
    rebuild(recovery_plan.plan(surviving, grant_epoch=2))
    assert data.state().epoch == 3
    assert len(files.known_members(data.etcd)) == 1
    assert read_recovered(data, tools, run)[0] > survivor.revision


def delete_log(etcd_dir):
    shutil.rmtree(etcd_dir / "member" / "wal")


def corrupt_log(etcd_dir):
    """Corrupt the log so early that the database is ahead of it."""
    segment = max((etcd_dir / "member" / "wal").glob("*.wal"))
    content = segment.read_bytes()
    offset = content.index(b"\x02k5") + 1
    segment.write_bytes(content[:offset] + b"X" + content[offset + 1 :])


@pytest.mark.slow
@pytest.mark.parametrize("damage", [delete_log, corrupt_log])
def test_disk_with_a_missing_or_corrupt_log_is_recovered_from_its_database(
    start_etcd, adopt_data, rebuild, scan_survivors, tools, run, damage
):
    etcd = start_etcd("lab-0")
    revision = run(write_keys(etcd))
    # etcd flushes its database before it exits.
    etcd.process.terminate()
    etcd.process.wait()
    data = adopt_data(etcd)
    damage(data.etcd)
    surviving = scan_survivors()
    (survivor,) = surviving.survivors
    assert (survivor.intact, survivor.whole, survivor.revision) == (True, False, revision)
    assert "loses the writes committed after index" in surviving.problems[0]
    rebuild(make_plan(data))
    assert read_recovered(data, tools, run)[0] > revision
    assert data.state().epoch == 2

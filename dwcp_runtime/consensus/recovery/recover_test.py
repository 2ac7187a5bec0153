"""Recovery on real data. Groups that are recovered are in agent_recovery_test."""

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
from dwcp_runtime.consensus.member.local_member import OwnMember
from dwcp_runtime.consensus.member.snapshot_files_test import snapshot
from dwcp_runtime.consensus.recovery import pending_recovery, standalone_etcd
from dwcp_runtime.consensus.recovery.pending_recovery import RecoveryError
from dwcp_runtime.consensus.recovery.pending_recovery_test import plan_of
from dwcp_runtime.consensus.recovery.recover import Recovery
from dwcp_runtime.consensus.recovery.survivors import find_survivors
from tests.fakes.local_member import options_of

HOLDER = "recovery-of-the-test"


@pytest.fixture
def kept(tmp_path):
    """Makes the data folder of lab-0 out of the data that its etcd left."""
    data = DataDir(tmp_path / "data")
    data.open()

    def keep(etcd):
        etcd.process.kill()
        etcd.process.wait()
        shutil.move(etcd.data, data.etcd)
        data.write(DiskState(instance="disk", epoch=1, voters=("lab-0", "lab-1", "lab-2")))
        return data

    yield keep
    data.close()


@pytest.fixture
def old(start_etcd, kept, run):
    """The data folder of lab-0, whose etcd was killed just after its last write."""
    etcd = start_etcd("lab-0")
    revision = run(written(etcd))
    return kept(etcd), revision


WRITTEN = {b"k%d" % number for number in range(30)}


async def written(etcd):
    """30 writes; the revision of the last."""
    async with EtcdClient(etcd.client_url) as client:
        for key in sorted(WRITTEN):
            revision = await client.put(key, b"v")
        return revision


@pytest.fixture
def of_lab_0(tools, tmp_path):
    """Runs work for the member lab-0, whose data folder is another's."""
    options = options_of(tmp_path / "data", tools=tools, grant=tmp_path / "grant")

    async def work_for(work, **changes):
        own = OwnMember(replace(options, **changes))
        try:
            return await work(own)
        finally:
            await own.close()

    return work_for


@pytest.fixture
def carry_out(of_lab_0, run):
    def carry(plan, **changes):
        run(of_lab_0(lambda own: Recovery(own).make_anew(plan, holder=HOLDER), **changes))

    return carry


@pytest.fixture
def remains(of_lab_0, run):
    """What lab-0 finds of its group."""

    def find(*snapshots, **changes):
        return run(of_lab_0(lambda own: find_survivors(own, snapshots), **changes))

    return find


def recovered(data, tools, run):
    """The revision of the new group, and its keys."""

    async def read():
        found = find_tools(tools)
        async with standalone_etcd.started(data, name="lab-0", tools=found, synced=False) as etcd:
            return await etcd.range(b"\0", b"\0")

    found = run(read())
    return found.revision, {kv.key for kv in found.kvs}


class CutError(Exception):
    """Here the agent was killed."""


def cut(monkeypatch, owner, name, when=lambda *_: True, *, after=False):
    """Have the agent end instead of a call, or after it, the first time that `when` holds of its words."""
    plain = getattr(owner, name)

    def call(*words, **named):
        if when(*words) and not after:
            raise CutError
        return ended(plain(*words, **named)) if after else plain(*words, **named)

    async def ended(work):
        await work
        raise CutError

    monkeypatch.setattr(owner, name, call)


@pytest.mark.slow
@pytest.mark.parametrize(
    "words",
    [
        (Recovery, "make_anew"),
        (Recovery, "_restore"),
        (FileGrant, "record"),
        (DataDir, "set_aside"),
        (Path, "rename", lambda path, _: path.name == "etcd.restored"),
        (DataDir, "write", lambda _, state: state.epoch == 2),
        (Recovery, "_finish"),
        (Path, "unlink", lambda path, **_: path.name == pending_recovery.FILE),
    ],
    ids=["begin", "snapshot", "grant", "set-aside", "put-in-place", "write-down", "tidy-up", "remove-plan"],
)
def test_a_recovery_that_is_cut_short_goes_on_where_it_was(
    old, of_lab_0, tools, run, tmp_path, monkeypatch, words
):
    data, _ = old
    begun = time.time()
    pending_recovery.ask(data, plan_of(data))
    with monkeypatch.context() as patched:
        cut(patched, *words, after=words[0] is FileGrant)
        with pytest.raises(CutError):
            run(of_lab_0(lambda own: Recovery(own).carry_out()))
    run(of_lab_0(lambda own: Recovery(own).carry_out()))
    revision, keys = recovered(data, tools, run)
    assert keys == WRITTEN
    assert begun * 1e6 <= revision <= time.time() * 1e6, "a revision of the old group may come twice"
    assert data.state().epoch == 2
    assert pending_recovery.read(data) is None
    assert not (data.root / pending_recovery.REFUSED).exists()
    assert json.loads((tmp_path / "grant").read_text())["epoch"] == 2
    assert not any((data.root / name).exists() for name in ("etcd.copy", "etcd.restored", "recovered.db"))


def test_what_cannot_be_carried_out_changes_nothing(old, carry_out, tmp_path):
    data, _ = old
    before = data.state()
    bad = tmp_path / "bad.db"
    bad.write_bytes(b"no database")
    for plan, changes, said in (
        (plan_of(data), {"grant": None}, "--founding-grant"),
        (plan_of(data, name="lab-1"), {}, "on lab-1"),
        (plan_of(data, kind="snapshot", path=str(tmp_path / "none.db")), {}, "does not exist"),
        (plan_of(data, kind="snapshot", path=str(bad)), {}, "etcdutl cannot restore"),
    ):
        with pytest.raises(RecoveryError, match=said):
            carry_out(plan, **changes)
        assert data.state() == before
        assert data.has_log()
        assert not (tmp_path / "grant").exists()


def test_a_stopped_disk_is_a_survivor_with_the_end_of_its_log(old, remains):
    _, revision = old
    left = remains()
    (survivor,) = left.survivors
    assert (survivor.kind, survivor.name, survivor.intact, survivor.epoch) == ("data-dir", "lab-0", True, 1)
    assert survivor.raft_index >= 30
    assert survivor.revision <= revision
    assert (left.voters, left.leader) == (("lab-0",), None)


def test_a_snapshot_is_named_so_that_an_agent_finds_it_that_was_started_in_another_folder(
    remains, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    own = snapshot(1, Path("data/snapshots"))
    own.path.parent.mkdir(parents=True)
    own.path.write_bytes(b"x")
    own.write()
    left = remains(Path("backup.db"), data=Path("data"))
    found = [survivor.path for survivor in left.survivors]
    assert found == [str(tmp_path / own.path), str(tmp_path / "backup.db")]


@pytest.mark.slow
def test_data_that_cannot_be_copied_says_why_and_leaves_no_copy(old, carry_out):
    data, _ = old
    os.mkfifo(data.etcd / "pipe")
    with pytest.raises(RecoveryError, match=r"cannot be copied: .*named pipe"):
        carry_out(plan_of(data))
    assert not (data.root / "etcd.copy").exists()


@pytest.mark.slow
def test_data_that_was_set_aside_is_found_and_recovered(old, carry_out, remains, tools, run, tmp_path):
    """As when a recovery that had begun was given up."""
    data, _ = old
    data.set_aside()
    left = remains()
    (kept,) = left.survivors
    assert (kept.intact, kept.whole, kept.epoch, kept.voter) == (True, True, 1, False)
    run(FileGrant(tmp_path / "grant").record(holder="given-up", epoch=2))
    carry_out(recovery_plan.plan(left, granted=2))
    assert data.state().epoch == 3
    assert len(files.known_members(data.etcd)) == 1
    assert recovered(data, tools, run)[0] > kept.revision


def lost(folder):
    shutil.rmtree(folder / "member" / "wal")


def torn(folder):
    """Damaged so early that the database is further on."""
    segment = max((folder / "member" / "wal").glob("*.wal"))
    content = segment.read_bytes()
    place = content.index(b"\x02k5") + 1
    segment.write_bytes(content[:place] + b"X" + content[place + 1 :])


@pytest.mark.slow
@pytest.mark.parametrize("damage", [lost, torn])
def test_a_disk_whose_log_is_lost_or_damaged_early_gives_what_its_database_has(
    start_etcd, kept, carry_out, remains, tools, run, damage
):
    etcd = start_etcd("lab-0")
    revision = run(written(etcd))
    # It writes its database before it ends.
    etcd.process.terminate()
    etcd.process.wait()
    data = kept(etcd)
    damage(data.etcd)
    left = remains()
    (survivor,) = left.survivors
    assert (survivor.intact, survivor.whole, survivor.revision) == (True, False, revision)
    assert "loses the writes committed after index" in left.problems[0]
    carry_out(plan_of(data))
    assert recovered(data, tools, run)[0] > revision
    assert data.state().epoch == 2

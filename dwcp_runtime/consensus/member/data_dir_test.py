import os
import shutil

import pytest

from dwcp_runtime.consensus.decisions.bootstrap import DiskState
from dwcp_runtime.consensus.decisions.view import Timings
from dwcp_runtime.consensus.member.data_dir import DataDir, DataDirError


@pytest.fixture
def data(tmp_path):
    directory = DataDir(tmp_path / "data")
    directory.open()
    yield directory
    directory.close()


def create_log(data):
    (data.etcd / "member" / "wal").mkdir(parents=True)
    (data.etcd / "member" / "wal" / "0.wal").write_bytes(b"x")


def test_disk_state_round_trips(data):
    state = DiskState(
        instance="a",
        started=True,
        epoch=2,
        cluster_id=2**63,
        member_id=5,
        timings=Timings(heartbeat_ms=1, election_ms=10),
        voters=("lab-0",),
        learners=("lab-1",),
    )
    data.write(state)
    assert data.state() == state


def test_disk_ids_are_unique(data):
    assert data.assign_disk_id() != data.assign_disk_id()


def test_second_agent_is_locked_out_until_the_first_closes(data):
    other = DataDir(data.root)
    with pytest.raises(DataDirError, match="in use by another agent"):
        other.open()
    data.close()
    other.open()
    other.close()


def test_set_aside_leaves_an_empty_disk_without_an_id(data):
    create_log(data)
    data.write(DiskState(instance="a", epoch=1))
    moved = data.set_aside()
    assert (moved / "member" / "wal" / "0.wal").is_file()
    assert not data.has_log()
    assert data.disk().instance is None


def test_set_aside_keeps_only_the_newest_data(data):
    for _ in range(3):
        create_log(data)
        data.set_aside()
    assert len(list((data.root / "set-aside").iterdir())) == 1


def test_set_aside_keeps_the_data_of_each_cluster(data):
    for mark in ("ours", "theirs", "ours"):
        create_log(data)
        data.write(DiskState(instance="a", mark=mark))
        moved = data.set_aside()
        # Rename the directory, as if time had passed.
        moved.rename(moved.with_name(f"{moved.name}-{len(list(moved.parent.iterdir()))}-{mark}"))
    assert sorted(state.mark for _, state in data.list_set_aside()) == ["ours", "theirs"]


def test_set_aside_without_a_log_does_not_displace_older_data(data):
    create_log(data)
    moved = data.set_aside().rename(data.root / "set-aside" / "20260101T000000Z")
    (data.etcd / "member" / "snap").mkdir(parents=True)
    data.set_aside()
    assert (moved / "member" / "wal" / "0.wal").is_file()
    assert not data.etcd.exists()


def test_restored_older_log_has_a_lower_run_count_than_the_disk(data):
    data.count_run()
    assert (data.disk().runs, data.disk().log_runs) == (0, None)
    create_log(data)
    data.count_run()
    shutil.copytree(data.etcd, data.root / "copy")
    data.count_run()
    assert (data.disk().runs, data.disk().log_runs) == (2, 2)
    shutil.rmtree(data.etcd)
    (data.root / "copy").rename(data.etcd)
    assert (data.disk().runs, data.disk().log_runs) == (2, 1)


@pytest.mark.parametrize("content", [b"{", b"[]", b'{"epoch": "x"}', b'{"timings": [1]}', b"\xff"])
def test_corrupt_disk_json_raises_instead_of_reading_as_an_empty_disk(data, content):
    (data.root / "disk.json").write_bytes(content)
    with pytest.raises(DataDirError, match=r"disk\.json cannot be read"):
        data.disk()


def test_failed_write_keeps_the_previous_disk_state(data, monkeypatch):
    data.write(DiskState(instance="a"))

    def full(_descriptor):
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(os, "fsync", full)
    with pytest.raises(DataDirError, match="No space left"):
        data.write(DiskState(instance="b"))
    assert data.state().instance == "a"

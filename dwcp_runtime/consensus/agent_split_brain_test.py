"""Test that manual changes to a member's data or environment never create a second cluster.

These tests use agent processes and a real etcd.
"""

import shutil
import subprocess

import pytest

from tests.fakes.consensus_recovery import create_plan, submit_plan
from tests.fakes.key_client import get, put


@pytest.mark.long(seconds=15)
def test_etcd_environment_variables_are_ignored(lab, monkeypatch):
    cluster_id = lab.start_cluster(0, 1, 2)["cluster_id"]
    lab.stop(1)
    put(lab, 0, "a", b"1")
    monkeypatch.setenv("ETCD_FORCE_NEW_CLUSTER", "true")
    monkeypatch.setenv("ETCD_NAME", "another")
    lab.start(1)
    assert lab.wait_for_voters(1, 0, 1, 2)["cluster_id"] == cluster_id
    assert get(lab, 1, "a") == b"1"
    assert "variables-ignored" in (lab.root / "log1").read_text()


def restore(lab, ordinal, snapshot):
    """Restore a snapshot with etcdutl, as the etcd documentation describes."""
    data = lab.root / str(ordinal) / "etcd"
    shutil.rmtree(data, ignore_errors=True)
    command = [lab.tools / "etcdutl", "snapshot", "restore", snapshot, "--data-dir", data]
    subprocess.run(command, check=True, capture_output=True, timeout=30)


def take_snapshot(lab, ordinal):
    assert lab.run("snapshot", "--agent", lab.agent_url(ordinal)).returncode == 0
    return max((lab.root / str(ordinal) / "snapshots").glob("*.db"), key=lambda each: each.stat().st_mtime_ns)


@pytest.mark.long(seconds=20)
def test_manually_restored_member_rejoins_instead_of_starting_a_second_cluster(lab):
    cluster_id = lab.start_cluster(0, 1, 2)["cluster_id"]
    put(lab, 0, "a", b"1")
    snapshot = take_snapshot(lab, 0)
    put(lab, 0, "a", b"2")
    lab.stop(2)
    restore(lab, 2, snapshot)
    lab.start(2)
    assert lab.wait_for_voters(2, 0, 1, 2)["cluster_id"] == cluster_id
    assert get(lab, 2, "a") == b"2"
    assert list((lab.root / "2").glob("set-aside/*/member/wal"))


@pytest.mark.long(seconds=15)
def test_copy_of_another_members_data_directory_joins_as_a_new_member(lab):
    lab.start(0, 1)
    lab.wait(1, lambda status: status.get("role") == "learner")
    lab.stop(1)
    shutil.copytree(lab.root / "1", lab.root / "2")
    lab.start(1, 2)
    status = lab.wait_for_voters(2, 0, 1, 2)
    assert len({member["id"] for member in status["members"]}) == 3
    assert "etcd-exited" not in (lab.root / "log1").read_text()


@pytest.mark.long(seconds=12)
def test_manually_restored_member_without_peers_waits_for_snapshot_recovery(lab):
    lab.start_cluster(0)
    put(lab, 0, "a", b"1")
    snapshot = shutil.copy(take_snapshot(lab, 0), lab.root / "backup.db")
    lab.kill(0, gone=[0])
    restore(lab, 0, snapshot)
    lab.start(0)
    status = lab.wait(0, lambda status: status.get("phase") == "waiting")
    assert "recover --snapshot FILE" in status["waiting_for"][0]
    path, _ = create_plan(lab, 0, "--snapshot", str(snapshot))
    submit_plan(lab, 0, path)
    assert lab.wait_for_voters(0, 0)["epoch"] == 2
    assert get(lab, 0, "a") == b"1"

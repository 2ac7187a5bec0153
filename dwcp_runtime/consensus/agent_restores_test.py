"""Test successive restores from backups with agent processes and a real etcd."""

import json
import urllib.request

import pytest

from tests.fakes.consensus_recovery import create_plan, submit_plan
from tests.fakes.key_client import put


def save_backup(lab, name):
    """Create a backup with `consensus save` and return the snapshot's path."""
    path = lab.root / name
    path.mkdir()
    result = lab.save(path)
    assert result.returncode == 0, result.stderr
    (snapshot,) = path.glob("*.db")
    return snapshot


def restore_backup(lab, snapshot, *, elsewhere):
    """Delete all data and restore `snapshot`. With `elsewhere`, also delete the bootstrap grant."""
    lab.kill(0, gone=[0])
    (lab.root / "0").mkdir()
    if elsewhere:
        (lab.root / "grant").unlink()
    path, _ = create_plan(lab, 0, "--snapshot", str(snapshot))
    submit_plan(lab, 0, path)
    lab.start_cluster(0)


def next_fencing_token(lab):
    """Take a lock and return its fencing token."""
    return json.loads(put(lab, 0, "lock", b"me"))["revision"]


def last_watch_event(lab, revision):
    """Resume a watch from `revision` and return the last line that it sends."""
    with urllib.request.urlopen(
        f"{lab.agent_url(0)}/v1/watch?prefix=&revision={revision}", timeout=20
    ) as lines:
        *_, last = lines
        return json.loads(last)


@pytest.mark.long(seconds=30)
def test_restoring_any_backup_increases_fencing_tokens_and_invalidates_watches(lab):
    lab.start_cluster(0)
    put(lab, 0, "a", b"1")
    monday = save_backup(lab, "monday")
    for _ in range(20):
        last = next_fencing_token(lab)
    tuesday = save_backup(lab, "tuesday")
    for snapshot, elsewhere in ((tuesday, False), (monday, False), (monday, True), (tuesday, True)):
        restore_backup(lab, snapshot, elsewhere=elsewhere)
        assert last_watch_event(lab, last + 1)["reason"] == "compacted"
        token = next_fencing_token(lab)
        assert token > last
        last = token

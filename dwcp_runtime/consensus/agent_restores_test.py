"""Backups that are restored one after another by agents as processes, with real etcd."""

import json
import urllib.request

import pytest

from dwcp_runtime.consensus.agent_recovery_test import ordered, planned
from tests.fakes.key_client import put


def saved(lab, name):
    """A backup, as `consensus save` makes it."""
    path = lab.root / name
    path.mkdir()
    told = lab.save(path)
    assert told.returncode == 0, told.stderr
    (snapshot,) = path.glob("*.db")
    return snapshot


def restored(lab, snapshot, *, elsewhere):
    """After everything was lost, the grant too if `elsewhere`."""
    lab.kill(0, gone=[0])
    (lab.root / "0").mkdir()
    if elsewhere:
        (lab.root / "grant").unlink()
    path, _ = planned(lab, 0, "--snapshot", str(snapshot))
    ordered(lab, 0, path)
    lab.start_group(0)


def token(lab):
    """What a lock that is taken now gives its holder."""
    return json.loads(put(lab, 0, "lock", b"me"))["revision"]


def how_a_watch_ends(lab, revision):
    """The last line of one that goes on from `revision`."""
    with urllib.request.urlopen(f"{lab.agent(0)}/v1/watch?prefix=&revision={revision}", timeout=20) as lines:
        *_, last = lines
        return json.loads(last)


@pytest.mark.long(seconds=30)
def test_tokens_rise_and_watches_learn_that_they_lost_their_place_whichever_backup_is_restored(lab):
    lab.start_group(0)
    put(lab, 0, "a", b"1")
    monday = saved(lab, "monday")
    for _ in range(20):
        last = token(lab)
    tuesday = saved(lab, "tuesday")
    for snapshot, elsewhere in ((tuesday, False), (monday, False), (monday, True), (tuesday, True)):
        restored(lab, snapshot, elsewhere=elsewhere)
        assert how_a_watch_ends(lab, last + 1)["reason"] == "compacted"
        now = token(lab)
        assert now > last
        last = now

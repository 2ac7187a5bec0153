"""Test recovery from quorum loss with agent processes and a real etcd.

The cases are a power failure, a leftover plan on another host, a learner, and TLS.
"""

import json

import pytest
import trustme

from dwcp_runtime.consensus.conftest import Lab
from dwcp_runtime.consensus.recovery import pending_recovery
from tests.fakes.certified_lab import CertifiedLab
from tests.fakes.consensus_recovery import create_plan, submit_plan, wait_for_log_end
from tests.fakes.key_client import get, put


def grant_epoch(lab):
    return json.loads((lab.root / "grant").read_text())["epoch"]


def kill_two_and_plan(lab, *, at):
    """Write key `a`, kill two voters and create a plan on member `at`. The last voter is its source."""
    put(lab, 0, "a", b"1")
    lab.kill(0, 1)
    wait_for_log_end(lab, 2)
    path, output = create_plan(lab, at)
    assert "source: data-dir of lab-2" in output
    return path, output


@pytest.mark.long(seconds=40)
def test_recovery_from_the_only_surviving_disk_keeps_every_acknowledged_write(lab):
    lab.start_cluster(0, 1, 2)
    assert lab.run("snapshot", "--agent", lab.agent_url(2)).returncode == 0
    for number in range(50):
        put(lab, 0, f"k{number}", b"%d" % number)
    lab.kill(0, 1, 2, gone=(0, 1))
    lab.start(0, 1, 2)
    wait_for_log_end(lab, 2)
    status = lab.run("status", "--agent", lab.agent_url(2))
    assert status.returncode == 5
    assert "quorum lost: 1 of 3 voters are healthy, 2 required" in status.stdout
    assert "see docs/runbooks/novacron-consensus-quorum-lost.md" in status.stdout
    path, output = create_plan(lab, 2)
    assert "source: data-dir of lab-2" in output
    submit_plan(lab, 2, path)
    lab.wait_for_voters(2, 0, 1, 2)
    assert [get(lab, 0, f"k{number}") for number in range(50)] == [b"%d" % number for number in range(50)]


@pytest.mark.long(seconds=60)
def test_recovery_uses_the_newer_disk_and_the_restarted_other_member_rejoins(lab):
    lab.start_cluster(0, 1, 2, 3, 4)
    put(lab, 0, "a", b"1")
    lab.kill(4)
    put(lab, 0, "a", b"2")
    lab.wait(3, lambda status: status["raft_index"] == lab.status(0)["raft_index"])
    lab.kill(0, 1, 2, 3, gone=(0, 1, 2))
    lab.start(3, 4)
    for ordinal in (3, 4):
        wait_for_log_end(lab, ordinal)
        lab.wait(ordinal, lambda status: (status.get("quorum") or {}).get("healthy") == 2)
    path, output = create_plan(lab, 4)
    assert "source: data-dir of lab-3" in output
    submit_plan(lab, 3, path)
    lab.wait(4, lambda status: status.get("role") == "learner")
    lab.start(0)
    lab.wait_for_voters(3, 0, 3, 4)
    assert get(lab, 4, "a") == b"2"


@pytest.mark.long(seconds=25)
def test_leftover_recovery_plan_on_another_host_is_refused_and_its_member_rejoins(lab):
    lab.start_cluster(0, 1, 2)
    put(lab, 0, "a", b"1")
    lab.kill(0, 1, 2)
    for ordinal in (1, 2):
        submit_plan(lab, ordinal, create_plan(lab, ordinal)[0])
    lab.start_cluster(2)
    put(lab, 2, "a", b"2")
    lab.start(0, 1)
    lab.wait_for_voters(2, 0, 1, 2)
    cluster_ids = {lab.wait(each, lambda status: status.get("leader"))["cluster_id"] for each in (0, 1, 2)}
    assert len(cluster_ids) == 1
    assert get(lab, 1, "a") == b"2"
    assert grant_epoch(lab) == 2
    assert (lab.root / "1" / pending_recovery.REJECTED_PLAN_FILE).exists()


@pytest.mark.long(seconds=50)
def test_learner_that_reports_a_dead_leader_does_not_block_recovery(lab):
    lab.start_cluster(0, 1, 2)
    lab.start(3)
    lab.wait(3, lambda status: status.get("role") == "learner")
    lab.wait(2, lambda status: len(status.get("members", ())) == 4)
    path, output = kill_two_and_plan(lab, at=3)
    assert "log up to index" in output
    assert set(json.loads(path.read_text())["fenced"]) == {"lab-0", "lab-1", "lab-3"}
    submit_plan(lab, 2, path)
    lab.wait(2, lambda status: status.get("epoch") == 2 and status.get("leader") == "lab-2")
    lab.kill(3)
    lab.start(0, 1, 3)
    lab.wait(2, lambda status: len(status.get("members", ())) == 4)
    for ordinal in (0, 1, 3):
        lab.wait(ordinal, lambda status: status.get("epoch") == 2 and status.get("phase") == "running")
    assert get(lab, 2, "a") == b"1"


class TestWithCertificates:
    @pytest.fixture
    def lab_kind(self) -> type[Lab]:
        return CertifiedLab

    @pytest.mark.long(seconds=30)
    def test_recovery_restores_quorum_and_old_members_rejoin_empty(self, lab):
        ca = trustme.CA()
        lab.trust(ca)
        lab.issue(ca, 0, 1, 2)
        lab.start_cluster(0, 1, 2)
        assert lab.run("recover", *lab.member_args(2)).returncode == 4
        path, output = kill_two_and_plan(lab, at=2)
        assert "nothing was changed" in output
        assert grant_epoch(lab) == 1
        submit_plan(lab, 2, path)
        lab.wait_for_voters(2, 2)
        assert grant_epoch(lab) == 2
        assert get(lab, 2, "a") == b"1"
        lab.start(0, 1)
        assert lab.wait_for_voters(0, 0, 1, 2)["epoch"] == 2
        assert (lab.root / "0" / "set-aside").is_dir()
        assert get(lab, 0, "a") == b"1"

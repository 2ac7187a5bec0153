"""Recoveries by agents as processes, with real etcd: after a power cut, one more on another host, with
certificates, with a learner."""

import json

import pytest
import trustme

from dwcp_runtime.consensus.conftest import Lab
from dwcp_runtime.consensus.recovery import pending_recovery
from tests.fakes.certified_lab import CertifiedLab
from tests.fakes.key_client import get, put


def planned(lab, ordinal, *words):
    """A plan of this member's, saved."""
    path = lab.root / f"plan{ordinal}.json"
    told = lab.run("recover", *lab.words(ordinal), *words, "--save", str(path))
    assert told.returncode == 0, told.stderr
    return path, told.stdout


def ordered(lab, ordinal, path):
    done = lab.run("recover", *lab.words(ordinal), "--execute", str(path))
    assert done.returncode == 0, done.stderr


def epoch_of_grant(lab):
    return json.loads((lab.root / "grant").read_text())["epoch"]


def until_its_log_is_known(lab, ordinal):
    lab.wait(ordinal, lambda status: status.get("log_end") is not None)


def planned_when_two_are_dead(lab, *, at):
    """After a write of `a`, by agent `at`: the last voter is what is recovered from."""
    put(lab, 0, "a", b"1")
    lab.kill(0, 1)
    until_its_log_is_known(lab, 2)
    path, told = planned(lab, at)
    assert "source: data-dir of lab-2" in told
    return path, told


@pytest.mark.long(seconds=40)
def test_after_a_power_cut_the_one_whole_disk_brings_every_acknowledged_write_back(lab):
    lab.start_group(0, 1, 2)
    assert lab.run("snapshot", "--agent", lab.agent(2)).returncode == 0
    for number in range(50):
        put(lab, 0, f"k{number}", b"%d" % number)
    lab.kill(0, 1, 2, gone=(0, 1))
    lab.start(0, 1, 2)
    until_its_log_is_known(lab, 2)
    status = lab.run("status", "--agent", lab.agent(2))
    assert status.returncode == 5
    assert "quorum lost: 1 of 3 voters are healthy, 2 required" in status.stdout
    assert "see docs/runbooks/novacron-consensus-quorum-lost.md" in status.stdout
    path, told = planned(lab, 2)
    assert "source: data-dir of lab-2" in told
    ordered(lab, 2, path)
    lab.voters(2, 0, 1, 2)
    assert [get(lab, 0, f"k{number}") for number in range(50)] == [b"%d" % number for number in range(50)]


@pytest.mark.long(seconds=60)
def test_of_two_disks_the_newer_one_is_the_source_and_the_other_member_joins_though_it_was_restarted(lab):
    lab.start_group(0, 1, 2, 3, 4)
    put(lab, 0, "a", b"1")
    lab.kill(4)
    put(lab, 0, "a", b"2")
    lab.wait(3, lambda status: status["raft_index"] == lab.status(0)["raft_index"])
    lab.kill(0, 1, 2, 3, gone=(0, 1, 2))
    lab.start(3, 4)
    for ordinal in (3, 4):
        until_its_log_is_known(lab, ordinal)
        lab.wait(ordinal, lambda status: (status.get("quorum") or {}).get("healthy") == 2)
    path, told = planned(lab, 4)
    assert "source: data-dir of lab-3" in told
    ordered(lab, 3, path)
    lab.wait(4, lambda status: status.get("role") == "learner")
    lab.start(0)
    lab.voters(3, 0, 3, 4)
    assert get(lab, 4, "a") == b"2"


@pytest.mark.long(seconds=25)
def test_a_plan_that_was_left_over_on_another_host_is_refused_and_its_member_joins(lab):
    lab.start_group(0, 1, 2)
    put(lab, 0, "a", b"1")
    lab.kill(0, 1, 2)
    for ordinal in (1, 2):
        ordered(lab, ordinal, planned(lab, ordinal)[0])
    lab.start_group(2)
    put(lab, 2, "a", b"2")
    lab.start(0, 1)
    lab.voters(2, 0, 1, 2)
    groups = {lab.wait(each, lambda status: status.get("leader"))["cluster_id"] for each in (0, 1, 2)}
    assert len(groups) == 1
    assert get(lab, 1, "a") == b"2"
    assert epoch_of_grant(lab) == 2
    assert (lab.root / "1" / pending_recovery.REFUSED).exists()


@pytest.mark.long(seconds=50)
def test_a_learner_that_names_the_dead_leader_forbids_no_recovery(lab):
    lab.start_group(0, 1, 2)
    lab.start(3)
    lab.wait(3, lambda status: status.get("role") == "learner")
    lab.wait(2, lambda status: len(status.get("members", ())) == 4)
    path, told = planned_when_two_are_dead(lab, at=3)
    assert "log up to index" in told
    assert set(json.loads(path.read_text())["fenced"]) == {"lab-0", "lab-1", "lab-3"}
    ordered(lab, 2, path)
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
    def test_a_lost_quorum_is_recovered_by_a_plan_and_the_old_members_come_back_empty(self, lab):
        authority = trustme.CA()
        lab.trust(authority)
        lab.issue(authority, 0, 1, 2)
        lab.start_group(0, 1, 2)
        assert lab.run("recover", *lab.words(2)).returncode == 4
        path, told = planned_when_two_are_dead(lab, at=2)
        assert "nothing was changed" in told
        assert epoch_of_grant(lab) == 1
        ordered(lab, 2, path)
        lab.voters(2, 2)
        assert epoch_of_grant(lab) == 2
        assert get(lab, 2, "a") == b"1"
        lab.start(0, 1)
        assert lab.voters(0, 0, 1, 2)["epoch"] == 2
        assert (lab.root / "0" / "set-aside").is_dir()
        assert get(lab, 0, "a") == b"1"

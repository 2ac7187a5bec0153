"""Test agent processes with a real etcd. Network partitions and load are tested in tests/acp."""

import json
import urllib.error
import urllib.request

import pytest

from tests.fakes.key_client import get, put


@pytest.mark.long(seconds=15)
def test_agents_bootstrap_one_cluster_that_survives_kills_and_lost_disks(lab):
    status = lab.start_cluster(2, 1, 0)
    assert status["leader"] == "lab-0"
    put(lab, 1, "a", b"1")

    lab.kill(0)
    lab.wait(1, lambda status: status.get("leader") in ("lab-1", "lab-2"))
    put(lab, 2, "a", b"2")
    lab.start(0)
    lab.wait_for_voters(0, 0, 1, 2)
    assert get(lab, 0, "a") == b"2"

    member = lab.status(0)["member_id"]
    lab.kill(0, gone=[0])
    lab.start(0)
    lab.wait(
        0, lambda status: status.get("role") == "learner" or status.get("member_id") not in (None, member)
    )
    status = lab.wait_for_voters(0, 0, 1, 2)
    assert status["member_id"] != member
    assert get(lab, 0, "a") == b"2"

    leader = int(status["leader"].removeprefix("lab-"))
    lab.wait(
        leader, lambda status: all(each["reachable"] for each in status.get("members", [{"reachable": 0}]))
    )
    lab.stop(leader)
    assert lab.agents[leader].returncode == 0
    assert not (lab.root / str(leader) / "etcd.pid").exists()
    events = [json.loads(line)["event"] for line in (lab.root / f"log{leader}").read_text().splitlines()]
    assert "leadership-transferred" in events


@pytest.mark.long(seconds=12)
def test_scale_down_to_desired_voters_retires_the_other_members(lab):
    lab.start_cluster(0, 1, 2)
    request = urllib.request.Request(f"{lab.agent_url(1)}/v1/members", data=b'{"voters": 1}', method="POST")
    urllib.request.urlopen(request, timeout=10).read()
    lab.wait_for_voters(0, 0)
    for ordinal in (1, 2):
        status = lab.wait(ordinal, lambda status: status.get("phase") == "retired")
        assert "raise the number" in status["waiting_for"][0]
    snapshot = lab.run("snapshot", "--agent", lab.agent_url(1))
    assert (snapshot.returncode, "is retired and cannot take a snapshot" in snapshot.stderr) == (4, True)


def health(lab, ordinal):
    """Return the HTTP status of /health and the reason of its quorum condition."""
    try:
        response = urllib.request.urlopen(f"{lab.agent_url(ordinal)}/health", timeout=10)
    except urllib.error.HTTPError as error:
        response = error
    return response.status, json.loads(response.read())["conditions"][0]["reason"]


@pytest.mark.long(seconds=12)
def test_learner_is_healthy_only_while_the_voters_have_a_quorum(lab):
    lab.start_cluster(0, 1, 2)
    lab.start(3)
    lab.wait(3, lambda status: status.get("role") == "learner" and status["quorum"] is not None)
    assert health(lab, 3) == (200, "MajorityAnswers")
    result = lab.run("status", "--agent", lab.agent_url(3))
    assert result.returncode == 0
    assert "3 of 3 voters are healthy" in result.stdout
    lab.kill(0, 1)
    lab.wait(3, lambda status: status["quorum"] is not None and not status["quorum"]["held"])
    assert health(lab, 3) == (503, "MajorityLost")
    assert lab.run("status", "--agent", lab.agent_url(3)).returncode == 5
    lab.kill(2)
    lab.wait(3, lambda status: status["quorum"] is None)
    assert health(lab, 3) == (503, "NotTold")

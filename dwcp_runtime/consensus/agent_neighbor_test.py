"""Test two clusters that share a network and member names, and whose peer address ranges overlap."""

import pytest

from dwcp_runtime.consensus.conftest import Lab, killing_agents_on_exit
from tests.fakes.consensus_recovery import create_plan, submit_plan
from tests.fakes.key_client import get, put


@pytest.fixture
def neighbor(lab, tools, tmp_path):
    """Return a second lab whose members use the addresses at which `lab` expects lab-8 and above."""
    root = tmp_path / "neighbour"
    root.mkdir()
    with killing_agents_on_exit(Lab(tools, root, beside=lab, first=9)) as other_lab:
        yield other_lab


@pytest.mark.long(seconds=15)
def test_cluster_bootstraps_next_to_another_cluster(lab, neighbor):
    neighbor.start_cluster(0)
    put(neighbor, 0, "a", b"theirs")
    lab.start_cluster(0, 1, 2)
    put(lab, 0, "a", b"ours")
    assert get(neighbor, 0, "a") == b"theirs"
    neighbor.wait_for_voters(0, 0)
    output = lab.run("status", "--agent", lab.agent_url(0)).stdout
    assert f"another cluster at these peer addresses: {neighbor.net}.{neighbor.first}:2379" in output


@pytest.mark.long(seconds=30)
def test_member_keeps_its_data_when_restarted_next_to_a_recovered_cluster(lab, neighbor):
    lab.start_cluster(0)
    put(lab, 0, "a", b"ours")
    assert lab.run("snapshot", "--agent", lab.agent_url(0)).returncode == 0
    snapshot = max((lab.root / "0" / "snapshots").glob("*.db"))
    lab.stop(0)
    (neighbor.root / "0").mkdir()
    path, _ = create_plan(neighbor, 0, "--snapshot", str(snapshot))
    submit_plan(neighbor, 0, path)
    assert neighbor.start_cluster(0)["epoch"] == 2
    put(neighbor, 0, "a", b"theirs")
    lab.start_cluster(0)
    assert get(lab, 0, "a") == b"ours"
    assert get(neighbor, 0, "a") == b"theirs"
    assert not (lab.root / "0" / "set-aside").exists()

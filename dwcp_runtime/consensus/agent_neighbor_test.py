"""Two groups with the same names on one network, each within the other's pattern of addresses."""

import pytest

from dwcp_runtime.consensus.agent_recovery_test import ordered, planned
from dwcp_runtime.consensus.conftest import Lab, ended_afterwards
from tests.fakes.key_client import get, put


@pytest.fixture
def neighbour(lab, tools, tmp_path):
    """Its members are where `lab` looks for lab-8 and so on."""
    root = tmp_path / "neighbour"
    root.mkdir()
    with ended_afterwards(Lab(tools, root, beside=lab, first=9)) as made:
        yield made


@pytest.mark.long(seconds=15)
def test_a_group_is_founded_beside_another_one(lab, neighbour):
    neighbour.start_group(0)
    put(neighbour, 0, "a", b"theirs")
    lab.start_group(0, 1, 2)
    put(lab, 0, "a", b"ours")
    assert get(neighbour, 0, "a") == b"theirs"
    neighbour.voters(0, 0)
    told = lab.run("status", "--agent", lab.agent(0)).stdout
    assert f"another cluster at these peer addresses: {neighbour.net}.{neighbour.first}:2379" in told


@pytest.mark.long(seconds=30)
def test_a_member_that_restarts_beside_a_group_that_was_made_anew_keeps_its_data(lab, neighbour):
    lab.start_group(0)
    put(lab, 0, "a", b"ours")
    assert lab.run("snapshot", "--agent", lab.agent(0)).returncode == 0
    snapshot = max((lab.root / "0" / "snapshots").glob("*.db"))
    lab.end(0)
    (neighbour.root / "0").mkdir()
    path, _ = planned(neighbour, 0, "--snapshot", str(snapshot))
    ordered(neighbour, 0, path)
    assert neighbour.start_group(0)["epoch"] == 2
    put(neighbour, 0, "a", b"theirs")
    lab.start_group(0)
    assert get(lab, 0, "a") == b"ours"
    assert get(neighbour, 0, "a") == b"theirs"
    assert not (lab.root / "0" / "set-aside").exists()

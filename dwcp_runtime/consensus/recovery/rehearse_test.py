import json

import pytest

from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.tools import find_tools
from dwcp_runtime.consensus.member.snapshots import Snapshots
from dwcp_runtime.consensus.recovery.pending_recovery import RecoveryError
from dwcp_runtime.consensus.recovery.rehearse import rehearse


@pytest.fixture
def saved(etcd, tools, tmp_path, run):
    """A folder with a snapshot of a group that holds two keys."""
    folder = tmp_path / "backup"

    async def save():
        async with EtcdClient(etcd.client_url) as client:
            await client.put(b"vm/1", b"on")
            await client.put(b"vm/2", b"off")
            snapshots = Snapshots(folder, etcd=client, etcdutl=tools / "etcdutl", free=lambda _: 1 << 40)
            await snapshots.take(member="lab-0", epoch=1)

    run(save())
    return folder


def test_a_snapshot_makes_a_group_with_all_of_its_keys_and_stays_as_it_was(saved, tools, run):
    before = {path.name: path.read_bytes() for path in saved.iterdir()}
    found = run(rehearse(saved, find_tools(tools)))
    assert found.keys == 2
    assert found.revision == json.loads(next(saved.glob("*.json")).read_text())["revision"]
    assert {path.name: path.read_bytes() for path in saved.iterdir()} == before


def test_a_snapshot_of_which_a_byte_has_changed_is_refused(saved, tools, run):
    (path,) = saved.glob("*.db")
    content = bytearray(path.read_bytes())
    content[len(content) // 2] ^= 1
    path.write_bytes(content)
    with pytest.raises(RecoveryError, match="SHA-256 differs"):
        run(rehearse(saved, find_tools(tools)))


def test_a_folder_without_a_finished_snapshot_is_refused(saved, tools, run):
    next(saved.glob("*.json")).unlink()
    with pytest.raises(RecoveryError, match="contains no complete snapshot"):
        run(rehearse(saved, find_tools(tools)))

"""Test reading the files of a real etcd, both running and stopped."""

import pytest

from dwcp_runtime.consensus.decisions.bootstrap import DiskState
from dwcp_runtime.consensus.etcd import files
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.member import stored_data
from dwcp_runtime.consensus.member.data_dir import DataDir
from dwcp_runtime.consensus.member.stored_data import LEADERLESS_DELAY_SECONDS, StoredDataMonitor
from tests.fakes.clock import Clock


async def put(etcd, key):
    async with EtcdClient(etcd.client_url) as client:
        await client.put(key, b"v")
        return await client.status()


@pytest.fixture
def data(etcd, tmp_path):
    """Return the data directory of the running etcd member."""
    opened = DataDir(tmp_path / "data")
    opened.open()
    opened.etcd.symlink_to(etcd.data)
    opened.write(DiskState(instance="disk", epoch=1))
    yield opened
    opened.close()


def test_data_is_readable_while_etcd_has_the_database_open(etcd, data, run):
    status = run(put(etcd, b"a"))
    stored = stored_data.read(data.etcd, data.state(), "only-0")
    assert stored.whole
    assert (stored.log.term, stored.log.index) == (status.term, status.raft_index)
    assert stored.store.revision <= status.revision
    assert [(each.id, each.name, each.learner) for each in stored.store.members] == [
        (status.member_id, "lab-0", False)
    ]


def test_damaged_or_foreign_data_is_incomplete(etcd, data, run):
    run(put(etcd, b"a"))
    etcd.process.terminate()
    etcd.process.wait()
    assert stored_data.read(data.etcd, data.state(), "only-0").whole
    data.write(DiskState(instance="disk", epoch=1, cluster_id=1, member_id=1))
    assert not stored_data.read(data.etcd, data.state(), "only-0").whole
    data.write(DiskState(instance="disk", epoch=1))
    database = data.etcd / "member" / "snap" / "db"
    content = bytearray(database.read_bytes())
    # Zero everything except the two meta pages.
    content[2 * 4096 :] = bytes(len(content) - 2 * 4096)
    database.write_bytes(content)
    stored = stored_data.read(data.etcd, data.state(), "only-0")
    assert stored.store is None
    assert not stored.whole


async def test_monitor_reads_data_after_the_leaderless_delay_and_again_when_the_log_grows(etcd, data):
    clock = Clock()
    monitor = StoredDataMonitor(data, "only-0", clock=clock)
    await put(etcd, b"a")
    await monitor.update(has_leader=False)
    clock.now += LEADERLESS_DELAY_SECONDS - 0.1
    await monitor.update(has_leader=False)
    assert monitor.latest is None
    clock.now += 0.1
    await monitor.update(has_leader=False)
    first = monitor.latest.log
    assert first == files.log_end(etcd.data)
    await put(etcd, b"b")
    await monitor.update(has_leader=False)
    assert monitor.latest.log.index > first.index
    await monitor.update(has_leader=True)
    assert monitor.latest is None
    await monitor.update(has_leader=False)
    assert monitor.latest is None


async def test_monitor_does_not_reread_unchanged_data(etcd, data, monkeypatch):
    clock = Clock()
    monitor = StoredDataMonitor(data, "only-0", clock=clock)
    await monitor.update(has_leader=False)
    clock.now += LEADERLESS_DELAY_SECONDS
    await monitor.update(has_leader=False)
    etcd.process.kill()
    etcd.process.wait()
    await monitor.update(has_leader=False)
    before = monitor.latest
    monkeypatch.setattr(stored_data, "read", lambda *_: pytest.fail("it was read again"))
    await monitor.update(has_leader=False)
    assert monitor.latest == before


def test_empty_directory_has_no_data(tmp_path, run):
    clock = Clock()
    monitor = StoredDataMonitor(DataDir(tmp_path), "only-0", clock=clock)
    run(monitor.update(has_leader=False))
    clock.now += LEADERLESS_DELAY_SECONDS
    run(monitor.update(has_leader=False))
    assert monitor.latest is None

import asyncio
import errno

import pytest

from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.member import snapshot_files
from dwcp_runtime.consensus.member.snapshot_files import StoredSnapshot
from dwcp_runtime.consensus.member.snapshots import HEADROOM_BYTES, SnapshotError, SnapshotManager
from tests.fakes.clock import Clock


@pytest.fixture
def directory(tmp_path):
    return tmp_path / "snapshots"


def make_manager(client, directory, tools, **overrides):
    return SnapshotManager(directory, etcd=client, etcdutl=tools / "etcdutl", **overrides)


async def test_snapshot_is_stored_with_metadata_and_found_after_reload(client, directory, tools):
    revision = await client.put(b"a", b"1")
    snapshots = make_manager(client, directory, tools)
    taken = await snapshots.take(member="lab-0", epoch=3)
    assert taken.revision == revision
    reloaded = make_manager(client, directory, tools)
    reloaded.read()
    assert reloaded.newest == taken
    (stored,) = snapshot_files.list_snapshots(directory)
    assert (stored.epoch, stored.member) == (3, "lab-0")
    assert stored.path.stat().st_size == taken.size_bytes


async def test_concurrent_requests_share_one_snapshot(client, directory, tools):
    snapshots = make_manager(client, directory, tools)
    one, other = await asyncio.gather(*(snapshots.take(member="lab-0", epoch=1) for _ in range(2)))
    assert one is other
    assert len(list(directory.glob("*.db"))) == 1


class CorruptingClient(EtcdClient):
    """An etcd client that corrupts the snapshot in transit."""

    async def snapshot(self):
        content = b"".join([chunk async for chunk in super().snapshot()])
        yield self.change(content)


@pytest.mark.parametrize(
    "change",
    [
        lambda content: content[:-1],
        lambda content: content[:99] + bytes([content[99] ^ 1]) + content[100:],
        lambda content: content[512:],
        lambda content: b"",
    ],
)
async def test_corrupt_snapshot_is_rejected_and_leaves_no_files(etcd, directory, tools, change):
    async with CorruptingClient(etcd.client_url) as client:
        client.change = change
        snapshots = make_manager(client, directory, tools)
        with pytest.raises(SnapshotError, match="corrupt or truncated"):
            await snapshots.take(member="lab-0", epoch=1)
        assert list(directory.iterdir()) == []
        assert snapshots.newest is None


@pytest.mark.slow
async def test_oldest_snapshots_are_deleted_to_free_space_but_never_the_newest(client, directory, tools):
    clock, volume = Clock(1_000_000.0), 1 << 40

    def free(path):
        return volume - sum(each.stat().st_size for each in path.iterdir())

    snapshots = make_manager(client, directory, tools, clock=clock, free=free)
    taken = []
    for _ in range(4):
        clock.now += 60
        await client.put(b"a", b"1")
        taken.append((await snapshots.take(member="lab-0", epoch=1)).name)
    size = (await client.status()).db_size
    volume = HEADROOM_BYTES + 2 * size + 2 * (size + 1000)
    clock.now += 60
    last = await snapshots.take(member="lab-0", epoch=1)
    assert sorted(each.name for each in directory.glob("*.db")) == sorted([*taken[2:], last.name])

    volume = HEADROOM_BYTES
    before = sorted(directory.iterdir())
    with pytest.raises(SnapshotError, match=f"a snapshot needs {HEADROOM_BYTES + 2 * size} "):
        await snapshots.take(member="lab-0", epoch=1)
    assert sorted(directory.iterdir()) == before, "what would not be enough is not deleted"


async def test_snapshots_of_another_cluster_are_ignored_and_not_deleted(client, directory, tools):
    clock, snapshots = Clock(1_000_000.0), None
    for mark, epoch in (("theirs", 9), ("ours", 1), ("ours", 1)):
        clock.now += snapshot_files.MAX_AGE_SECONDS + 1
        snapshots = make_manager(client, directory, tools, clock=clock)
        await snapshots.take(member="lab-0", epoch=epoch, mark=mark)
    assert [each.mark for each in snapshot_files.list_snapshots(directory)] == ["ours", "theirs"]
    snapshots.read("ours")
    (ours,) = snapshot_files.for_cluster(snapshot_files.list_snapshots(directory), "ours")
    assert snapshots.newest == ours.status


def test_incomplete_snapshot_is_deleted_at_startup(directory, tools):
    directory.mkdir()
    (directory / snapshot_files.file_name("lab-0", taken_at=1, revision=1)).write_bytes(b"x")
    SnapshotManager(directory, etcd=EtcdClient("http://127.0.0.1:1"), etcdutl=tools / "etcdutl").read()
    assert list(directory.iterdir()) == []


async def test_snapshot_dated_in_the_future_has_no_age(client, directory, tools):
    clock = Clock(1_000_000.0)
    snapshots = make_manager(client, directory, tools, clock=clock)
    assert snapshots.age is None
    await snapshots.take(member="lab-0", epoch=1)
    clock.now += 10
    assert snapshots.age == 10
    clock.now -= 86_400
    assert snapshots.age is None
    later = await snapshots.take(member="lab-0", epoch=1)
    assert snapshots.age == 0
    reloaded = make_manager(client, directory, tools, clock=clock)
    reloaded.read()
    assert reloaded.newest == later


async def test_age_is_zero_while_a_snapshot_is_in_progress(client, directory, tools):
    snapshots = make_manager(client, directory, tools)
    taking = asyncio.create_task(snapshots.take(member="lab-0", epoch=1))
    await asyncio.sleep(0)
    assert snapshots.age == 0
    await taking


async def test_failed_metadata_write_leaves_no_files(client, directory, tools, monkeypatch):
    def full(_):
        raise OSError(errno.ENOSPC, "no space left on device")

    monkeypatch.setattr(StoredSnapshot, "write", full)
    snapshots = make_manager(client, directory, tools)
    with pytest.raises(OSError, match="no space left"):
        await snapshots.take(member="lab-0", epoch=1)
    assert list(directory.iterdir()) == []
    assert snapshots.newest is None

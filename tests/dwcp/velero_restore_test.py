"""Velero's Kopia uploader restores a replica store that fits its volume, fails over and accepts syncs."""

import asyncio
import json
import subprocess
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from charts_py.resources.backup.restore import volumes_restore
from dwcp_runtime.node_agent.recovery_point_watcher import RecoveryPointWatcher
from dwcp_runtime.transport.receive.staging import INCOMING
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.recovery_points.store_layout import NEXT_DIR, find_newest_point, list_points
from tests.fakes.point_store import PointStore
from tests.fakes.recover_host import DEFINITION, host
from tests.fakes.regional_api import ADMIN
from tests.fakes.transfer_ends import receiving
from tests.fakes.vm import FakeVm, make_protector
from tests.harness.toolchain import BINARIES

__all__ = ["host"]

pytestmark = pytest.mark.long(seconds=10)

MIB = 1 << 20
DISK_BYTES, DATA_BYTES = 128 * MIB, 32 * MIB
UUID = "00000000-0000-0000-0000-000000000001"


class ThinVm(FakeVm):
    """A libvirt VM whose disk is mostly empty."""

    def __init__(self):
        super().__init__(uuid=UUID, vda=DATA_BYTES)
        self.disks["vda"] += bytes(DISK_BYTES - DATA_BYTES)

    @asynccontextmanager
    async def view(self, checkpoint_id, *, since):
        definition = DEFINITION.format(name="web-1", uuid=UUID, network="default", memory=1)
        async with super().view(checkpoint_id, since=since) as view:
            yield replace(view, hypervisor="libvirt", definition=definition)


class Bucket:
    """A Kopia repository that Velero's uploader writes and reads."""

    def __init__(self, directory):
        self._directory = directory
        directory.mkdir()

    def back_up(self, volume):
        """Return the snapshot's ID, the bytes read from the volume, and the bytes added to the bucket."""
        before = allocated(self._directory)
        result = json.loads(self._run("backup", volume))
        return result["snapshot"], result["read"], allocated(self._directory) - before

    def restore(self, snapshot, volume):
        """Restore with the options of the Restore that `novacron restore run` creates."""
        options = volumes_restore("backup", ["novacron"])["spec"]["uploaderConfig"]
        self._run("restore", volume, snapshot, json.dumps(options))

    def _run(self, action, *arguments):
        command = [BINARIES / "velero-uploader", action, self._directory, *arguments]
        return subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout


@pytest.fixture
def bucket(tmp_path):
    return Bucket(tmp_path / "bucket")


def allocated(directory):
    return sum(path.stat().st_blocks * 512 for path in directory.rglob("*") if path.is_file())


async def sync(vm, ends, tmp_path):
    return await make_protector(vm, ends, tmp_path, keep=24).sync()


def add_unfinished_disks(store_dir):
    """Add the files of a sync in progress, which start as clones of the latest recovery point."""
    latest = find_newest_point(store_dir, "web-1")
    for directory in (store_dir / INCOMING, latest.path.with_name(NEXT_DIR)):
        directory.mkdir(exist_ok=True)
        (directory / "vda.raw").hardlink_to(latest.disk("vda"))


async def test_restored_store_is_small_and_serves_a_failover_and_an_incremental_sync(host, bucket, tmp_path):
    vm, lost, restored = ThinVm(), tmp_path / "lost", host.store.directory
    async with receiving(lost) as ends:
        for block in range(3):
            vm.write("vda", block)
            await sync(vm, ends, tmp_path)
        _, _, first_upload = await asyncio.to_thread(bucket.back_up, lost)
        vm.write("vda", 5)
        await sync(vm, ends, tmp_path)
        backed_up = bytes(vm.disks["vda"])
        add_unfinished_disks(lost)
        snapshot, read, second_upload = await asyncio.to_thread(bucket.back_up, lost)
        # The source host is ahead of the backup.
        for directory in (lost / INCOMING, lost / "recovery-points/web-1" / NEXT_DIR):
            (directory / "vda.raw").unlink()
        vm.write("vda", 7)
        await sync(vm, ends, tmp_path)

    await asyncio.to_thread(bucket.restore, snapshot, restored)

    # Kopia's chunks have at most 8 MiB, and its chunk of zeros is stored once.
    assert DATA_BYTES <= first_upload < DATA_BYTES + 17 * MIB
    assert second_upload < 9 * MIB
    assert read < DISK_BYTES + MIB
    assert allocated(restored) < DATA_BYTES + MIB
    (point,) = list_points(restored, "web-1")
    assert (point.damage(), point.disk("vda").read_bytes() == backed_up) == ({}, True)

    code, result = await host.recover()
    assert (code, result["machines"][0]["point"], host.started) == (0, point.path.name, ["web-1"])
    assert backed_up[:MIB] in (host.images / "web-1/vda.qcow2").read_bytes()

    assert (await host.api.request("/v1/vms/web-1/takeover", method="DELETE", token=ADMIN.token))[0] < 300
    vm.write("vda", 9)
    async with receiving(restored) as ends:
        synced = await sync(vm, ends, tmp_path)
    assert synced.progress.wire < 3 * MIN_BLOCK
    assert find_newest_point(restored, "web-1").disk("vda").read_bytes() == vm.disks["vda"]


async def test_upgraded_store_backs_up_its_files_and_the_latest_point_of_each_vm(bucket, tmp_path):
    store, restored = PointStore(tmp_path / "store"), tmp_path / "restored"
    latest = {}
    for minute in range(3):
        for vm in ("web-1", "db [1]"):
            latest[vm] = store.seal(minute, vm=vm).name
    (store.directory / "image.raw").write_bytes(b"received")
    # Earlier releases wrote no ignore files.
    for path in list(store.directory.rglob(".kopiaignore")):
        path.unlink()

    await RecoveryPointWatcher(store.directory).refresh()
    bucket.restore(bucket.back_up(store.directory)[0], restored)

    assert (restored / "image.raw").read_bytes() == b"received"
    for vm, name in latest.items():
        assert [point.path.name for point in list_points(restored, vm)] == [name]
        assert len(list_points(store.directory, vm)) == 3

"""The files that syncs pass to a real QEMU, whose guest is paused for some of them."""

import asyncio
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest

from dwcp_runtime.vms.protect import qemu_files
from dwcp_runtime.vms.protect.qemu import QemuVm
from dwcp_runtime.vms.protect.qemu_graph import PREFIX
from dwcp_runtime.vms.protect.qmp import SharedMonitor
from tests.harness.wait import wait_until

pytestmark = [pytest.mark.needs("qemu-system-x86_64"), pytest.mark.slow]

MIB = 1 << 20
SIZES = {"vda": 2 * MIB, "vdb": 2 * MIB, "vdc": 4 * MIB}


@dataclass(frozen=True)
class Guest:
    vm: QemuVm
    monitor: SharedMonitor

    async def fill(self, disk, byte):
        device = f"/machine/peripheral/{disk}/virtio-backend"
        command = f'qemu-io -d {device} "write -q -P {byte} 0 {SIZES[disk]}"'
        await self.monitor.execute("human-monitor-command", {"command-line": command})

    def deleted_files(self):
        """Return the status of each deleted file that QEMU has open."""
        links = Path(f"/proc/{self.monitor.pid}/fd").iterdir()
        return [link.stat() for link in links if link.is_file() and link.stat().st_nlink == 0]


@pytest.fixture
def guest(tmp_path):
    """A paused guest with three empty disks."""
    sockets = [tmp_path / "qmp", tmp_path / "guest"]
    command = ["qemu-system-x86_64", "-m", "16", "-nodefaults", "-display", "none", "-S"]
    for name, size in SIZES.items():
        (tmp_path / name).write_bytes(bytes(size))
        command += ["-drive", f"file={tmp_path / name},format=raw,if=none,id=drive-{name}"]
        command += ["-device", f"virtio-blk-pci,drive=drive-{name},id={name}"]
    for path in sockets:
        command += ["-qmp", f"unix:{path},server=on,wait=off"]
    # QEMU must not inherit the deleted files in which pytest captures output.
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as qemu:
        try:
            wait_until("QEMU listens", lambda: all(path.exists() for path in sockets), seconds=60)
            vm = QemuVm(path=sockets[0], key="test", scratch=tmp_path)
            yield Guest(vm, asyncio.run(SharedMonitor.connect(sockets[1])))
        finally:
            qemu.kill()


async def read_disk(disk):
    content = bytearray(SIZES[disk.name])
    await asyncio.to_thread(disk.connections[0].read, 0, memoryview(content))
    return content


async def test_syncs_of_a_paused_guest_keep_neither_more_files_nor_scratch_space(guest):
    counts, expected = [], dict.fromkeys(SIZES, 0)
    for sync in range(3):
        async with guest.vm.view(f"sync{sync}", since=None) as view:
            written = {name: 10 * sync + number for number, name in enumerate(SIZES, start=1)}
            for name, byte in written.items():
                await guest.fill(name, byte)
            for disk in view.disks:
                assert await read_disk(disk) == bytes([expected[disk.name]]) * SIZES[disk.name]
            expected = written
        counts.append(len(guest.deleted_files()))
        assert sum(each.st_blocks * 512 for each in guest.deleted_files()) < MIB
    assert counts == [counts[0]] * 3
    assert (await guest.monitor.execute("query-status"))["status"] == "prelaunch"


async def test_guest_that_is_resumed_during_a_sync_keeps_no_files(guest):
    async with guest.vm.view("first", since=None):
        pass
    async with guest.vm.view("second", since=None) as view:
        await guest.monitor.execute("cont")
        await guest.fill("vda", 1)
        assert await read_disk(view.disks[0]) == bytes(SIZES["vda"])
    assert guest.deleted_files() == []


async def test_guest_that_is_paused_during_a_sync_keeps_no_scratch_space(guest):
    await guest.monitor.execute("cont")
    async with guest.vm.view("first", since=None):
        await guest.fill("vdc", 1)
        await guest.monitor.execute("stop")
    assert sum(each.st_blocks * 512 for each in guest.deleted_files()) < MIB


async def test_sync_leaves_the_files_of_other_programs_and_older_releases_intact(guest, tmp_path):
    paths = {opaque: tmp_path / opaque for opaque in ("other", PREFIX)}
    for opaque, path in paths.items():
        path.write_text("data")
        with path.open("rb+") as file:
            await guest.monitor.execute("add-fd", {"opaque": opaque}, file=file.fileno())
    for sync in range(2):
        async with guest.vm.view(f"sync{sync}", since=None):
            await guest.fill("vda", 1)
    assert [path.read_text() for path in paths.values()] == ["data", "data"]
    fdsets = await guest.monitor.execute("query-fdsets")
    assert "other" in [entry["opaque"] for fdset in fdsets for entry in fdset["fds"]]


async def test_scratch_file_that_may_be_in_use_is_not_shared(guest, tmp_path):
    for node in ("first", "second"):
        await qemu_files.add_scratch(
            guest.monitor, node, directory=tmp_path, disk="vda", size=MIB, may_reuse=False
        )
    await guest.monitor.execute("block_resize", {"node-name": "second", "size": 0})
    assert {each.st_size for each in guest.deleted_files()} == {0, MIB}

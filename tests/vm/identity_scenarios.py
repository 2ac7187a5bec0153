"""Recovery points contain the disks that a VM uses now, whatever was attached under their names before.

These VMs stay paused and have no operating system, so they need almost no CPU time. Their disks are SCSI
disks, which can be unplugged without the guest's cooperation.
"""

from __future__ import annotations

import json
import os
import shlex
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any, Final
from uuid import UUID, uuid4

from dwcp_runtime.vms.recovery_points.store_layout import find_newest_point
from tests.harness.wait import wait_until
from tests.released.data import released_dwcp
from tests.vm.other_tool import QmpConnection
from tests.vm.proxmox import ProxmoxHost
from tests.vm.qemu_vm import QemuVm
from tests.vm.site import DWCP_COMMAND, Site, run_json, scenario

SIZE: Final = 4 << 20

DOMAIN: Final = """\
<domain type='qemu'>
  <name>{name}</name><uuid>{uuid}</uuid><memory unit='MiB'>32</memory>
  <os><type arch='x86_64'>hvm</type></os>
  <features><acpi/></features>
  <devices><controller type='scsi' model='virtio-scsi'/>{disks}</devices>
</domain>
"""
DISK: Final = (
    "<disk type='file'><driver name='qemu' type='qcow2'/><source file='{path}'/>"
    "<target dev='{name}' bus='scsi'/></disk>"
)


def _qemu_img(*arguments: str | Path) -> str:
    return subprocess.run(["qemu-img", *arguments], capture_output=True, text=True, check=True).stdout


class Images:
    """Creates disk images of one size, and records which recovery points differ from them."""

    def __init__(self, site: Site, vm: str) -> None:
        self._site = site
        self._vm = vm
        self._directory = site.supervisor.directory / f"{site.name}-images"
        self._directory.mkdir()
        self.mismatches: list[str] = []

    def random(self, name: str) -> Path:
        raw, image = self._directory / "raw", self._directory / f"{name}.qcow2"
        raw.write_bytes(os.urandom(SIZE))
        _qemu_img("convert", "-f", "raw", "-O", "qcow2", raw, image)
        return image

    def overlay(self, name: str, base: Path) -> Path:
        image = self._directory / f"{name}.qcow2"
        _qemu_img("create", "-f", "qcow2", "-F", "qcow2", "-b", base, image)
        return image

    def is_replicated(self, disk: str, image: Path) -> bool:
        point = find_newest_point(self._site.received_dir, self._vm)
        assert point is not None
        raw = self._directory / "raw"
        _qemu_img("convert", "--force-share", "-O", "raw", image, raw)
        return point.disk(disk).read_bytes() == raw.read_bytes()

    def check(self, change: str, **disks: Path) -> None:
        self.mismatches += [
            f"{disk} after {change}" for disk, image in disks.items() if not self.is_replicated(disk, image)
        ]


@contextmanager
def _released(site: Site, command: Sequence[str]) -> Iterator[list[str]]:
    """Run the receiver of release c649cb13, and yield the command line with that release's `dwcp`.

    That release identifies disks by name and size. Afterwards, today's receiver takes over its directory.
    """
    start = command.index(DWCP_COMMAND[0])
    program = released_dwcp("c649cb13/dwcp", site.supervisor.directory / f"{site.name}-released")
    arguments = ["receive", str(site.received_dir), "--insecure", "--listen", f"127.0.0.1:{site.port}"]
    with site.supervisor.scope():
        receiver = site.supervisor.start(f"{site.name}-released-receiver", [*program, *arguments])
        site.supervisor.wait_ready(receiver, lambda: "listening on" in receiver.log.read_text())
        yield [*command[:start], *program, *command[start + len(DWCP_COMMAND) :]]
    site.start_receiver()


class Domain:
    """A paused libvirt domain."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self.uuid = uuid4()
        self.host = site.libvirt()

    def virsh(self, command: str, *arguments: str) -> str:
        return self.host.virsh(command, self._site.name, *arguments)

    def start(self, **disks: Path) -> None:
        devices = "".join(DISK.format(name=name, path=path) for name, path in disks.items())
        definition = self.host.directory / "domain.xml"
        definition.write_text(DOMAIN.format(name=self._site.name, uuid=self.uuid, disks=devices))
        self.host.virsh("define", str(definition))
        self.virsh("start", "--paused")

    def stop(self) -> None:
        # QEMU saves its dirty bitmaps only when it exits cleanly.
        self.virsh("destroy", "--graceful")

    def protect(self) -> int:
        """Create a recovery point, and return the number of bytes that were compared."""
        return int(self._site.protect(self.host)["compared"])


@scenario("disk identity under libvirt: renamed and swapped disks are read in full")
def swapped_disks_under_libvirt(site: Site) -> None:
    site.start_receiver()
    images, domain = Images(site, site.name), Domain(site)
    one, two = images.random("one"), images.random("two")
    domain.start(sda=one, sdb=two)
    domain.protect()
    domain.stop()
    domain.start(sda=one, sdb=two)
    assert domain.protect() == 0, "a clean restart must not cause a full read"

    domain.stop()
    aside = one.rename(one.with_suffix(".aside"))
    two.rename(one)
    aside.rename(two)
    domain.start(sda=one, sdb=two)
    domain.protect()
    images.check("two files swapped names", sda=one, sdb=two)

    domain.stop()
    three, four = images.random("three"), images.random("four")
    domain.start(sda=three, sdb=four)
    domain.protect()
    domain.stop()
    contents = three.read_bytes(), four.read_bytes()
    four.write_bytes(contents[0])
    three.write_bytes(contents[1])
    domain.start(sda=three, sdb=four)
    domain.protect()
    images.check("two files swapped contents in place", sda=three, sdb=four)

    domain.stop()
    remaining = images.random("remaining")
    domain.start(sda=images.random("removed"), sdb=remaining)
    domain.protect()
    for disk in ("sda", "sdb"):
        domain.virsh("detach-disk", disk)
    domain.virsh("attach-disk", str(remaining), "sda", "--subdriver", "qcow2", "--targetbus", "scsi")
    domain.protect()
    images.check("sdb was attached as sda", sda=remaining)
    assert not images.mismatches, images.mismatches

    assert domain.protect() == 0, "the next recovery point must be incremental again"
    for checkpoint in domain.virsh("checkpoint-list", "--name").split():
        domain.virsh("checkpoint-delete", checkpoint)
    domain.stop()
    details = json.loads(_qemu_img("info", "--output=json", remaining))["format-specific"]["data"]
    assert "bitmaps" not in details, f"a dirty bitmap has outlived its checkpoint: {details}"


@scenario("disk identity under libvirt: a disk with a changed backing file is read in full")
def backing_files_under_libvirt(site: Site) -> None:
    site.start_receiver()
    images, domain = Images(site, site.name), Domain(site)
    disks = {"sda": images.overlay("overlay", images.random("first")), "sdb": images.random("data")}
    overlay, base = disks["sda"], images.random("base")
    domain.start(**disks)
    domain.protect()

    def restart(change: Callable[[], object] = lambda: None) -> int:
        domain.stop()
        change()
        domain.start(**disks)
        return domain.protect()

    def overwrite_base() -> None:
        before = base.stat()
        base.write_bytes(images.random("new").read_bytes())
        os.utime(base, ns=(before.st_atime_ns, before.st_mtime_ns))

    assert restart() == 0, "a clean restart must not cause a full read"
    compared = restart(lambda: _qemu_img("rebase", "-u", "-F", "qcow2", "-b", base, overlay))
    images.check("a rebase", **disks)
    restart(overwrite_base)
    images.check("the backing file was overwritten", **disks)
    # QEMU keeps reading the old file until the VM restarts.
    images.random("new").rename(base)
    domain.protect()
    restart()
    images.check("the backing file was replaced while the VM was running", **disks)
    assert not images.mismatches, images.mismatches
    assert compared == SIZE, "only the rebased disk must be read in full"


@scenario("disk identity under libvirt: an upgrade repairs recovery points that hold the wrong disk")
def upgrade_under_libvirt(site: Site) -> None:
    images, domain = Images(site, site.name), Domain(site)
    one, two = images.random("one"), images.random("two")
    domain.start(sda=one, sdb=two)
    with _released(site, site.protect_command(domain.host, "--once", "--json")) as released:
        run_json(released)
        domain.stop()
        domain.start(sda=two)
        run_json(released)
    assert not images.is_replicated("sda", two), "the released version was expected to keep the wrong disk"
    old = set(domain.virsh("checkpoint-list", "--name").split())
    domain.protect()
    assert images.is_replicated("sda", two)
    assert domain.protect() == 0
    assert old.isdisjoint(domain.virsh("checkpoint-list", "--name").split())


@scenario(
    "disk identity under libvirt: checkpoints survive a crash and an external snapshot without piling up"
)
def checkpoints_under_libvirt(site: Site) -> None:
    site.start_receiver()
    images, domain = Images(site, site.name), Domain(site)
    disks = {"sda": images.random("one"), "sdb": images.random("two"), "sdc": images.random("old")}
    _qemu_img("amend", "-o", "compat=0.10", disks["sdc"])
    domain.start(**disks)
    domain.virsh("checkpoint-create-as", "foreign", "--diskspec", "sdc,checkpoint=no")
    domain.protect()
    assert domain.protect() == SIZE, "only the disk without a bitmap must be read in full"

    before = domain.virsh("checkpoint-list", "--name")
    domain.virsh("blockcopy", "sdb", str(disks["sdb"].with_suffix(".mirror")), "--transient-job")
    site.protect(domain.host, code=3)
    domain.virsh("blockjob", "sdb", "--abort")
    assert domain.virsh("checkpoint-list", "--name") == before, "a failed sync must not leave checkpoints"
    assert domain.protect() == SIZE

    pid = (domain.host.directory / f"run/libvirt/qemu/{site.name}.pid").read_text()
    subprocess.run([*domain.host.prefix, "sh", "-c", f"kill -KILL {int(pid)}"], check=True)
    wait_until("libvirt notices the crash", lambda: "shut off" in domain.virsh("domstate"), seconds=60)
    domain.start(**disks)
    assert domain.protect() == 3 * SIZE
    assert len(domain.virsh("checkpoint-list", "--name").split()) == 3, "one per tracked disk, and `foreign`"

    domain.virsh("snapshot-create-as", "--disk-only", "--no-metadata", "--diskspec", "sdc,snapshot=no")
    domain.protect()
    assert domain.protect() == SIZE, "a snapshot must cause only one full read"
    images.check("a snapshot", **disks)
    assert not images.mismatches, images.mismatches
    checkpoints = domain.virsh("checkpoint-list", "--name").split()
    assert "foreign" in checkpoints
    assert len(checkpoints) == 5, f"expected two per tracked disk, and `foreign`: {checkpoints}"


class Qemu:
    """A paused QEMU without libvirt. Each disk has a throttle node on top, as under Proxmox VE 9."""

    def __init__(self, site: Site, *, proxmox: bool, uuid: UUID | None = None) -> None:
        self.vm = "101" if proxmox else site.name
        self._socket = site.supervisor.directory / f"{site.name}.qmp"
        host = ProxmoxHost(site.supervisor, site.name) if proxmox else None
        if host:
            self._socket = host.root / f"var/run/qemu-server/{self.vm}.qmp"
            host.configuration(int(self.vm)).write_text(f"smbios1: uuid={uuid4()}\n")
        line = f"""qemu-system-x86_64 -S -accel tcg -m 32 -nodefaults -display none -device virtio-scsi-pci
            {f"-uuid {uuid}" if uuid else ""} -object throttle-group,id=limits -qmp"""
        process = site.supervisor.start(
            site.name, [*shlex.split(line), f"unix:{self._socket},server=on,wait=off"]
        )
        wait_until("QEMU listens", self._socket.exists, seconds=60)
        if host:
            self.command = host.command(site, self.vm, "--once", "--json")
        else:
            self.command = site.protect_command(QemuVm(process, *[self._socket] * 3), "--once", "--json")

    def do(self, command: str, **arguments: Any) -> Any:
        with closing(QmpConnection(self._socket)) as monitor:
            monitor.read()
            monitor.execute("qmp_capabilities")
            return monitor.execute(command, **arguments)

    def add_image(self, node: str, image: Path, **options: Any) -> None:
        file = {"driver": "file", "node-name": f"{node}-file", "filename": str(image)}
        self.do("blockdev-add", driver="qcow2", node_name=node, file=file, **options)

    def add_drive(self, drive: str, node: str) -> None:
        self.do("blockdev-add", driver="throttle", node_name=drive, file=node, throttle_group="limits")

    def attach(self, **drives: str) -> None:
        for disk, drive in drives.items():
            self.do("device_add", driver="scsi-hd", id=disk, drive=drive)

    def swap(self, **drives: str) -> None:
        for disk in drives:
            self.do("device_del", id=disk)
        wait_until("QEMU has released the disks", lambda: not self.do("query-block"), seconds=60)
        self.attach(**drives)

    def reopen(self, node: str, **options: str) -> None:
        self.do("blockdev-reopen", options=[{"node-name": node, **options}])

    def protect(self) -> int:
        """Create a recovery point, and return the number of bytes that were compared."""
        return int(run_json(self.command)["compared"])


@scenario(
    "disk identity under plain QEMU: swapped, replaced and rebased disks are read in full", proxmox=False
)
@scenario(
    "disk identity under Proxmox VE: swapped, replaced and rebased disks are read in full", proxmox=True
)
def changed_disks_under_qemu(site: Site, *, proxmox: bool) -> None:
    qemu = Qemu(site, proxmox=proxmox)
    images = Images(site, qemu.vm)
    one, two = images.random("one"), images.random("two")
    for node, image in (("one", one), ("two", two)):
        qemu.add_image(node, image)
        qemu.add_drive(f"drive-{node}", node)
    qemu.attach(scsi0="drive-one", scsi1="drive-two")
    with _released(site, qemu.command) as released:
        run_json(released)
        qemu.swap(scsi0="drive-two", scsi1="drive-one")
        run_json(released)
    assert not images.is_replicated("scsi0", two), "the released version was expected to keep the wrong disk"
    qemu.protect()
    images.check("an upgrade", scsi0=two, scsi1=one)

    three, four = images.random("three"), images.random("four")
    for node, image in (("three", three), ("four", four)):
        qemu.add_image(node, image)
        qemu.add_drive(f"drive-{node}", node)
    qemu.swap(scsi0="drive-three", scsi1="drive-four")
    qemu.protect()
    qemu.swap(scsi0="drive-four", scsi1="drive-three")
    qemu.protect()
    images.check("two disks swapped names", scsi0=four, scsi1=three)

    first, second = images.random("first"), images.random("second")
    qemu.add_image("first", first, read_only=True)
    qemu.add_image("second", second, read_only=True)
    qemu.add_image("overlay", images.overlay("overlay", first), backing="first")
    qemu.reopen("drive-four", driver="throttle", file="overlay", **{"throttle-group": "limits"})
    qemu.protect()
    images.check("the image below the throttle node was replaced", scsi0=first)
    qemu.reopen("overlay", driver="qcow2", file="overlay-file", backing="second")
    qemu.protect()
    images.check("a live rebase", scsi0=second)
    assert not images.mismatches, images.mismatches

    qemu.do("human-monitor-command", command_line='qemu-io -d scsi0 "write -P 7 0 64k"')
    assert qemu.protect() == 64 << 10, "a write to an overlay must not cause a full read"

"""Check the sector sizes of the disks that a failover from QEMU to libvirt creates."""

from __future__ import annotations

import re
from typing import Final

from tests.harness.wait import wait_until
from tests.vm.qemu_vm import QemuVm
from tests.vm.site import Site, scenario

_DEVICES: Final = (
    "virtio-blk-pci,serial=VIRTIO,logical_block_size=4096,physical_block_size=4096",
    "nvme,serial=NVME,logical_block_size=4096,physical_block_size=8192",
    "ide-hd,serial=IDE,physical_block_size=4096",
    "virtio-blk-pci,serial=DEFAULT",
)


@scenario("sector size: a failover from QEMU to libvirt keeps it on every bus")
def qemu_to_libvirt(site: Site) -> None:
    region = site.start_region()
    qmp = site.supervisor.directory / f"{site.name}.qmp"
    command = ["qemu-system-x86_64", "-m", "32", "-nodefaults", "-display", "none", "-S"]
    command += ["-qmp", f"unix:{qmp},server=on,wait=off"]
    for number, (image, device) in enumerate(zip(site.create_images(len(_DEVICES)), _DEVICES, strict=True)):
        command += ["-drive", f"file={image},format=qcow2,if=none,id=drive{number}"]
        command += ["-device", f"{device},drive=drive{number},id=disk{number}"]
    source = QemuVm(site.supervisor.start(site.name, command), qmp, qmp, qmp)
    wait_until("QEMU listens", qmp.exists, seconds=60)
    site.protect(source)
    source.process.kill()

    host = site.libvirt()
    region.fail_over(host, site.name)
    devices = host.virsh("qemu-monitor-command", site.name, "--hmp", "info qtree")
    pattern = r'logical_block_size = (\d+).*?physical_block_size = (\d+).*?serial = "(\w+)"'
    sizes = {
        serial: (int(logical), int(physical))
        for logical, physical, serial in re.findall(pattern, devices, re.DOTALL)
    }
    assert sizes == {
        "VIRTIO": (4096, 4096),
        "NVME": (4096, 8192),
        "IDE": (512, 4096),
        "DEFAULT": (512, 512),
    }, sizes

"""Check the sector sizes, UUID and network isolation after a failover from QEMU to libvirt."""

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


_HOTPLUGGED: Final = {"virtio-blk-pci": "LATERVIRTIO", "scsi-hd": "LATERSCSI"}

_UUID: Final = "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"


@scenario("sector size: a failover from QEMU to libvirt keeps it on every bus, also for hot-plugged disks")
def qemu_to_libvirt(site: Site) -> None:
    region = site.start_region()
    qmp = site.supervisor.directory / f"{site.name}.qmp"
    command = ["qemu-system-x86_64", "-m", "32", "-nodefaults", "-display", "none", "-S"]
    command += ["-qmp", f"unix:{qmp},server=on,wait=off"]
    command += ["-uuid", _UUID, "-nic", "user,model=e1000,restrict=on"]
    images = site.create_images(len(_DEVICES) + len(_HOTPLUGGED))
    for number, (image, device) in enumerate(zip(images, _DEVICES, strict=False)):
        command += ["-drive", f"file={image},format=qcow2,if=none,id=drive{number}"]
        command += ["-device", f"{device},drive=drive{number},id=disk{number}"]
    source = QemuVm(site.supervisor.start(site.name, command), qmp, qmp, qmp)
    wait_until("QEMU listens", qmp.exists, seconds=60)
    source.execute("device_add", {"driver": "virtio-scsi-pci", "id": "controller"})
    for image, (driver, name) in zip(images[len(_DEVICES) :], _HOTPLUGGED.items(), strict=True):
        file = {"driver": "file", "filename": str(image)}
        source.execute("blockdev-add", {"driver": "qcow2", "node-name": name, "file": file})
        sectors = {"logical_block_size": 4096, "physical_block_size": 4096}
        source.execute("device_add", {"driver": driver, "id": name, "drive": name, "serial": name} | sectors)
    site.protect(source)
    assert "serial=LATERSCSI" in region.start_script(site.name, "qemu").read_text()

    host = site.libvirt()
    output = region.fail_over(host, site.name, "&network=user", code=8)
    assert "(restrict=on). The interface is disconnected" in output, output
    assert "<link state='down'/>" in host.virsh("dumpxml", _UUID)
    assert site.protect(source, code=8)["late"]
    source.process.kill()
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
        "LATERVIRTIO": (4096, 4096),
        "LATERSCSI": (4096, 4096),
    }, sizes

"""The same VM as each hypervisor describes it, for tests that start it on another hypervisor."""

import json
from dataclasses import replace

from tests.fakes.vm_configs import remote_point

MAC = "52:54:00:11:22:33"
# The same VM on each hypervisor: a data disk, then the boot disk, on virtio-scsi. The network boots second.
LIBVIRT = f"""<domain type='qemu'><name>web-1</name><memory unit='MiB'>64</memory>
<os><type arch='x86_64' machine='pc-q35-6.2'>hvm</type></os><features><acpi/></features><devices>
<disk type='file'><source file='/old/a'/><target dev='sda' bus='scsi'/><serial>ROOT</serial><boot order='1'/>
  <address type='drive' controller='0' bus='0' target='0' unit='10'/></disk>
<disk type='file'><source file='/old/b'/><target dev='sdb' bus='scsi'/><serial>DATA</serial><shareable/>
  <address type='drive' controller='0' bus='0' target='0' unit='2'/></disk>
<controller type='scsi' index='0' model='virtio-scsi'/>
<interface type='user'><mac address='{MAC}'/><model type='e1000'/><boot order='2'/></interface>
</devices></domain>"""
QEMU = f"""qemu-system-x86_64 -m 64 -machine q35 -machine usb=off -cpu Nehalem -boot strict=on
-drive file=/old/a,if=none,id=a -drive file=/old/b,if=none,id=b -device virtio-scsi-pci,id=hba
-device scsi-hd,bus=hba.0,drive=b,id=data,serial=DATA,share-rw=on
-device scsi-hd,bus=hba.0,drive=a,id=root,serial=ROOT,bootindex=0
-netdev user,id=n -device e1000,netdev=n,mac={MAC},bootindex=7"""
PROXMOX = f"""boot: order=ide2;scsi10;net0
ide2: none,media=cdrom
kvm: 0
machine: q35
memory: 64
net0: e1000={MAC},bridge=vmbr0,firewall=1
scsi10: local-lvm:vm-101-disk-0,serial=ROOT
scsi2: local-lvm:vm-101-disk-1,serial=DATA
scsihw: virtio-scsi-single
#novacron:firewall=off
"""
KUBEVIRT_DOMAIN = {
    "memory": {"guest": "64Mi"},
    "devices": {
        "disks": [
            {"name": "data", "lun": {"bus": "scsi"}, "serial": "DATA", "shareable": True},
            {"name": "root", "disk": {"bus": "scsi"}, "serial": "ROOT", "bootOrder": 1},
        ],
        "interfaces": [{"name": "lan", "model": "e1000", "macAddress": MAC, "bootOrder": 2}],
    },
}
SOURCES = {
    "libvirt": (LIBVIRT, "sda", "sdb"),
    "qemu": (json.dumps(QEMU.split()), "root", "data"),
    "proxmox": (PROXMOX, "scsi10", "scsi2"),
    "kubevirt": (json.dumps({"spec": {"template": {"spec": {"domain": KUBEVIRT_DOMAIN}}}}), "root", "data"),
}
"""The VM configuration, the boot disk and the data disk."""


def source(kind, changes=None, **fields):
    """Return a recovery point of the VM. `changes` are replacements in its configuration."""
    definition, *disks = SOURCES[kind]
    for old, new in (changes or {}).items():
        assert old in definition
        definition = definition.replace(old, new)
    point = remote_point("", *disks, hypervisor=kind)
    return replace(point, record=replace(point.record, **{"definition": definition} | fields))


def with_sector_size(kind, logical, physical, changes=None):
    """Return a recovery point of the VM in which the data disk has this sector size."""
    properties = [f"logical_block_size={logical}", f"physical_block_size={physical}"]
    blockio = f"<blockio logical_block_size='{logical}' physical_block_size='{physical}'/>"
    custom = json.dumps({"custom": {"logical": logical, "physical": physical}})
    sectors = {
        "libvirt": {"<shareable/>": blockio},
        "qemu": {"share-rw=on": ",".join(properties)},
        "proxmox": {
            "kvm: 0": "kvm: 0\nargs: " + " ".join(f"-set device.scsi2.{each}" for each in properties)
        },
        "kubevirt": {'"shareable": true': f'"blockSize": {custom}'},
    }
    return source(kind, sectors[kind] | (changes or {}))


def here_document(commands):
    begin = next(at for at, line in enumerate(commands) if line.startswith("cat >"))
    return "\n".join(commands[begin + 1 : commands.index("END_OF_FILE")])


def many_disks(bus, count):
    names = [f"d{index}" for index in range(count)]
    devices = {"disks": [{"name": name, "disk": {"bus": bus}} for name in names]}
    spec = {"domain": KUBEVIRT_DOMAIN | {"devices": devices}}
    return remote_point(json.dumps({"spec": {"template": {"spec": spec}}}), *names, hypervisor="kubevirt")

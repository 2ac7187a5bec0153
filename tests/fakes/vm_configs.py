"""Typical VM configurations of each hypervisor, and a recovery point to generate start scripts for."""

import json
from datetime import UTC, datetime

from dwcp_runtime.vms.recovery_points.record import Disk, Record
from dwcp_runtime.vms.start.start_script import RemotePoint

LIBVIRT = """<domain type='kvm' id='3' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
  <name>web</name><memory unit='GiB'>2</memory><vcpu>4</vcpu>
  <os firmware='efi'><type arch='x86_64' machine='pc-q35-8.2'>hvm</type>
    <nvram template='/usr/share/vars.fd'>/old/web_VARS.fd</nvram></os>
  <cpu mode='custom' match='exact'><model>Skylake-Server</model><topology sockets='2' cores='2'/></cpu>
  <devices><emulator>/usr/libexec/qemu-kvm</emulator>
    <disk type='network' device='disk'><driver name='qemu' type='qcow2' discard='unmap'/>
      <auth username='x'/><source protocol='rbd' name='old/a'/><backingStore type='file'/>
      <target dev='vda' bus='scsi'/></disk>
    <disk type='file' device='disk'><source file='/old/skipped'/><target dev='vdz' bus='virtio'/></disk>
    <disk type='file' device='cdrom'><source file='/old/cd.iso'/><target dev='sda' bus='sata'/></disk>
    <interface type='bridge'><mac address='52:54:00:11:22:33'/><source bridge='br0'/>
      <model type='virtio'/></interface>
    <hostdev mode='subsystem' type='pci'/>
    <channel type='unix'><source mode='bind' path='/run/old'/><target type='virtio'/></channel>
  </devices><seclabel type='dynamic'/><qemu:commandline><qemu:arg value='-x'/></qemu:commandline></domain>"""
PROXMOX = """#ask ann
#novacron%3Astart=11111111111111111111111111111111
agent: 1
args: -device old
bios: ovmf
boot: order=ide2;scsi0;net0
cores: 2
cpu: x86-64-v3
efidisk0: local-lvm:vm-101-disk-1,efitype=4m,size=4M
hostpci0: 0000:01:00
ide2: local:iso/debian.iso,media=cdrom
machine: pc-q35-9.2+pve1
memory: 2048
name: web
net0: virtio=52:54:00:11:22:33,bridge=vmbr1,tag=5
scsi0: local-lvm:vm-101-disk-0,discard=on,iothread=1,mbps_rd=9,size=32G
scsihw: virtio-scsi-single
serial0: /dev/ttyS0
smbios1: uuid=5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11
sockets: 2
vmgenid: c773c261-d800-4348-9f5d-167fadd53cf8
"""
KUBEVIRT = {
    "kind": "VirtualMachine",
    "spec": {
        "template": {
            "spec": {
                "architecture": "amd64",
                "networks": [{"name": "lan", "multus": {"networkName": "office"}}],
                "domain": {
                    "cpu": {"cores": 2, "sockets": 2, "threads": 1, "model": "host-model"},
                    "memory": {"guest": "2Gi"},
                    "machine": {"type": "pc-q35-rhel9.6.0"},
                    "firmware": {"bootloader": {"efi": {"secureBoot": False}}},
                    "devices": {
                        "disks": [{"name": "root", "disk": {"bus": "scsi"}}, {"name": "cd", "cdrom": {}}],
                        "interfaces": [{"name": "lan", "bridge": {}, "macAddress": "52:54:00:11:22:33"}],
                    },
                },
            }
        }
    },
}
FIRST_DISK = {"proxmox": "scsi0", "kubevirt": "root"}
"""The name of the first disk, for hypervisors where it is not `vda`."""


def remote_point(definition, *disks, hypervisor="qemu", vm="web-1"):
    record = Record(
        vm=vm,
        instant=datetime(2026, 12, 22, 6, 25, 37, 123000, UTC),
        host="host-1",
        hypervisor=hypervisor,
        definition=json.dumps(definition) if hypervisor == "qemu" else definition,
        frozen=True,
        keep=3,
        autostart=False,
        disks=tuple(
            Disk(name=disk, size=4096, block_size=4096, root="0" * 64)
            for disk in disks or [FIRST_DISK.get(hypervisor, "vda")]
        ),
    )
    return RemotePoint(record=record, vm=vm, api="https://api.example", token="novacron.ann.copy-1")

"""Generate the start script for a recovery point on any target hypervisor, and read a VM's hardware.

A VM from libvirt or QEMU keeps its UUID on every target. The guest of a VM from Proxmox VE sees a new UUID on
other hypervisors, and that of a VM from KubeVirt on all of them.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Final

from dwcp_runtime.vms.config_limits import check_definition
from dwcp_runtime.vms.hardware import DefinitionError, Hardware, StartOverrides, shorten
from dwcp_runtime.vms.recovery_points.record import Record
from dwcp_runtime.vms.recovery_points.state_files import NVRAM, TPM
from dwcp_runtime.vms.recovery_points.vm_config import excluded_disks
from dwcp_runtime.vms.start import (
    domain,
    kubevirt,
    kubevirt_hardware,
    libvirt,
    proxmox,
    qemu,
    qemu_builder,
    qemu_hardware,
)
from dwcp_runtime.vms.start.disks import fit_disks
from dwcp_runtime.vms.start.start_script import TPM_LOST, VARIABLES_LOST, RemotePoint, StartScript


class Hypervisor(StrEnum):
    """A hypervisor on which a VM can be started."""

    LIBVIRT = "libvirt"
    QEMU = "qemu"
    KUBEVIRT = "kubevirt"
    PROXMOX = "proxmox"


_HARDWARE_READERS: Final = {
    "qemu": qemu_hardware.read_hardware,
    "proxmox": proxmox.read_hardware,
    "kubevirt": kubevirt_hardware.read_hardware,
}
_STATE_LOST: Final = {NVRAM: VARIABLES_LOST, TPM: TPM_LOST}


def generate_start_script(target: Hypervisor, point: RemotePoint, overrides: StartOverrides) -> StartScript:
    """Return the script that starts the VM from `point` on `target`.

    Raises:
        DefinitionError: The VM configuration is invalid, or the target cannot run it.
    """
    check_definition(point.record.hypervisor, point.record.definition)
    script = _generate(target, point, overrides)
    if target is not Hypervisor.LIBVIRT:
        # For libvirt, adapting the domain XML already reports each dropped disk.
        script.lost += [f"disk {each} (not replicated)" for each in excluded_disks(point.record)]
    script.lost += [f"the encryption of disk {each.name}" for each in point.record.disks if each.encrypted]
    script.lost = [shorten(each) for each in dict.fromkeys([*script.shortfalls, *script.lost])]
    if any("\0" in line for line in script.commands):
        # A shell drops the character, so the script would not mean what was checked.
        raise DefinitionError("the VM configuration contains a NUL character")
    return script


def _generate(target: Hypervisor, point: RemotePoint, overrides: StartOverrides) -> StartScript:
    # If source and target are the same hypervisor, the configuration is adapted and not rebuilt.
    foreign_hardware = None if point.record.hypervisor == target else source_hardware(point.record)
    match target:
        case Hypervisor.LIBVIRT:
            return libvirt.generate(point, foreign_hardware, overrides)
        case Hypervisor.QEMU:
            return qemu.generate(point, foreign_hardware, overrides)
        case Hypervisor.KUBEVIRT:
            script = kubevirt.generate(point, source_hardware(point.record), overrides)
        case Hypervisor.PROXMOX:
            return proxmox.generate(point, foreign_hardware, overrides)
    script.lost += [message for name, message in _STATE_LOST.items() if name in point.state]
    return script


def source_hardware(record: Record) -> Hardware:
    """Return the VM's hardware, whichever hypervisor it ran on. Raises DefinitionError."""
    check_definition(record.hypervisor, record.definition)
    read = _HARDWARE_READERS.get(record.hypervisor, domain.read_hardware)
    return read(record.definition, [disk.name for disk in record.disks])


def drill_hardware(record: Record) -> Hardware:
    """Return the hardware for a test failover, which is that of a real failover to libvirt.

    Raises DefinitionError.
    """
    return fit_disks(libvirt.target_hardware(record, source_hardware(record)), qemu_builder.DISKS, [])

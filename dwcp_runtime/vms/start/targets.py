"""How a machine is started from its copy at each kind of place."""

from __future__ import annotations

from enum import StrEnum
from typing import Final

from dwcp_runtime.vms.config_limits import check_definition
from dwcp_runtime.vms.hardware import DefinitionError, Hardware, Wishes, shortened
from dwcp_runtime.vms.recovery_points.record import Record
from dwcp_runtime.vms.recovery_points.state_files import NVRAM, TPM
from dwcp_runtime.vms.recovery_points.vm_config import left_out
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
from dwcp_runtime.vms.start.disks import fit
from dwcp_runtime.vms.start.start_script import TPM_LOST, VARIABLES_LOST, Copy, Recipe


class Place(StrEnum):
    LIBVIRT = "libvirt"
    QEMU = "qemu"
    KUBEVIRT = "kubevirt"
    PROXMOX = "proxmox"


_READERS: Final = {
    "qemu": qemu_hardware.hardware,
    "proxmox": proxmox.hardware,
    "kubevirt": kubevirt_hardware.hardware,
}
_LOST: Final = {NVRAM: VARIABLES_LOST, TPM: TPM_LOST}


def recipe(place: Place, copy: Copy, wishes: Wishes) -> Recipe:
    """DefinitionError."""
    check_definition(copy.record.hypervisor, copy.record.definition)
    found = _written(place, copy, wishes)
    if place is not Place.LIBVIRT:
        # There each part of the definition that is left is named.
        found.lost += [f"disk {each} (not replicated)" for each in left_out(copy.record)]
    if copy.record.hypervisor == Place.PROXMOX:
        found.lost += proxmox.firewall_lost(copy.record)
    found.lost = [shortened(each) for each in dict.fromkeys(found.lost)]
    if any("\0" in line for line in found.commands):
        # A shell drops the character, so the script would not mean what was checked.
        raise DefinitionError("the VM configuration contains a NUL character")
    return found


def _written(place: Place, copy: Copy, wishes: Wishes) -> Recipe:
    # Where its definition is of the same kind, that is taken over.
    other = None if copy.record.hypervisor == place else hardware(copy.record)
    match place:
        case Place.LIBVIRT:
            return libvirt.write(copy, other, wishes)
        case Place.QEMU:
            return qemu.write(copy, other, wishes)
        case Place.KUBEVIRT:
            found = kubevirt.write(copy, hardware(copy.record), wishes)
        case Place.PROXMOX:
            return proxmox.write(copy, other, wishes)
    found.lost += [words for name, words in _LOST.items() if name in copy.state]
    return found


def hardware(record: Record) -> Hardware:
    """What a machine is made of, whatever its definition is written for. DefinitionError."""
    check_definition(record.hypervisor, record.definition)
    read = _READERS.get(record.hypervisor, domain.hardware)
    return read(record.definition, [disk.name for disk in record.disks])


def drill_hardware(record: Record) -> Hardware:
    """Return the hardware for a test failover, which is that of a real failover to libvirt.

    Raises DefinitionError.
    """
    return fit(libvirt.target_hardware(record, hardware(record)), qemu_builder.DISKS, [])

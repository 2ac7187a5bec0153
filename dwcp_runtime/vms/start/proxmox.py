"""A machine for a host with Proxmox VE, and what another host can have of one that was there."""

from __future__ import annotations

import json
import re
import shlex
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final
from urllib.parse import quote, unquote

from dwcp_runtime.vms.config_limits import number
from dwcp_runtime.vms.hardware import VIRTIO_SCSI, DefinitionError, HardDisk, Hardware, Nic, Wishes, words
from dwcp_runtime.vms.qemu_options import is_key, joined, parts, read
from dwcp_runtime.vms.recovery_points import proxmox_config
from dwcp_runtime.vms.recovery_points.record import Record
from dwcp_runtime.vms.recovery_points.state_files import NVRAM, TPM, state_file
from dwcp_runtime.vms.recovery_points.store_layout import thin_file
from dwcp_runtime.vms.start import firmware_state, ownership, proxmox_script
from dwcp_runtime.vms.start.autostart import PROXMOX_TRUE, restore_autostart
from dwcp_runtime.vms.start.disks import IDE_PORTS, SATA_PORTS, DiskSupport, fit
from dwcp_runtime.vms.start.qemu_hardware import boot
from dwcp_runtime.vms.start.start_script import (
    KERNEL_LOST,
    OTHER_SETTINGS_LOST,
    SECURE_BOOT_LOST,
    TPM_LOST,
    VARIABLES_LOST,
    Copy,
    Recipe,
    comment,
    found_first,
)

STORAGE: Final = "local-lvm"
BRIDGE: Final = "vmbr0"

_TAKEN: Final = words(
    "acpi agent arch balloon bios cores cpu cpulimit cpuunits hotplug keyboard kvm localtime machine memory "
    "name numa onboot ostype protection reboot scsihw shares smbios1 sockets startup tablet tags vcpus vga "
    "serial0 serial1 serial2 serial3"
)
"""Options of a configuration that name nothing of the old host."""
_LEFT: Final = words("boot bootdisk digest efidisk0 meta tpmstate0 vmgenid")
"""These are made anew, or from others."""
_TAKEN_OF_DISK: Final = words("aio cache discard iothread serial ssd wwn")

_VOLUME: Final = re.compile(r"([A-Za-z][A-Za-z0-9._-]{0,99}):")
"""Begins with its storage."""
_NET: Final = re.compile(r"net[0-9]{1,3}")
_PROPERTY: Final = re.compile(r"[A-Za-z0-9%_.:;+-]*")
"""Proxmox VE cannot escape a comma, which would begin another property."""

_PROCESSOR: Final = "host"

_SLOTS: Final = {"ide": IDE_PORTS, "scsi": 31, "virtio": 16, "sata": SATA_PORTS}
"""The number of disks on each bus, in the order in which Proxmox VE attaches the buses."""

_SCSIHW: Final = {
    VIRTIO_SCSI: VIRTIO_SCSI,
    "lsi53c895a": "lsi",
    "lsi53c810": "lsi53c810",
    "megasas": "megasas",
    "pvscsi": "pvscsi",
}
"""The values of `scsihw` for QEMU's SCSI controllers."""

_DISKS: Final = DiskSupport(
    buses=_SLOTS, scsi_controllers=tuple(_SCSIHW), serial=re.compile(r"[ -~]{1,20}"), mixes_controllers=False
)

_MAX_NICS: Final = 32
_MAX_ARGS: Final = 1 << 15
"""Splitting `args` takes time that grows with the square of its longest word."""

_CARDS: Final = frozenset({"e1000", "e1000e", "ne2k_pci", "pcnet", "rtl8139", "virtio", "vmxnet3"})
"""Of those that `qm` takes, what others have, too."""

_FOLDER: Final = "/var/lib/novacron"
"""Nobody but root makes a folder there. The disks go from here into the storage."""

_UEFI: Final = {131_072: "2m", 540_672: "4m"}
"""What Proxmox calls firmware that keeps so many bytes of variables."""


@dataclass(kw_only=True)
class Made:
    options: dict[str, str]
    """Of `qm create`."""
    disks: dict[str, tuple[str, str, str]]
    """By slot: the file of the disk here, its storage, and further options."""
    uefi: str | None
    """The storage for its variables."""
    boot: list[str]
    bridges: set[str] = field(default_factory=set)
    notes: str = ""


def hardware(definition: str, disks: Sequence[str]) -> Hardware:
    """What a machine of Proxmox VE is made of. DefinitionError."""
    given = _options(definition, disks)
    if len(arguments := given.get("args", "")) > _MAX_ARGS:
        raise DefinitionError(f"the VM configuration has more than {_MAX_ARGS} characters in args")
    started_by = json.dumps(["kvm", *proxmox_config.words(arguments)])
    order = {name: index for index, name in enumerate(_boot_order(given))}
    controllers = {scsihw: name for name, scsihw in _SCSIHW.items()}
    return Hardware(
        mebibytes=number(parts(given.get("memory", "512"), "current").get("current", "")),
        processors=number(given.get("sockets", "1")) * number(given.get("cores", "1")),
        processor=parts(given["cpu"], "cputype").get("cputype") if "cpu" in given else None,
        architecture=given.get("arch", "x86_64"),
        chipset="q35" if "q35" in given.get("machine", "") else "pc",
        uefi=given.get("bios") == "ovmf",
        secure_boot=parts(given.get("efidisk0", ""), "file").get("pre-enrolled-keys") in PROXMOX_TRUE,
        emulated=given.get("kvm") == "0",
        disks=tuple(
            HardDisk(
                name=disk,
                bus=_slot(disk)[0],
                scsi_controller=controllers.get(given.get("scsihw", "lsi"), VIRTIO_SCSI),
                serial=unquote(parts(given[disk], "file").get("serial", "")) or None,
                boot_index=order.get(disk),
            )
            for disk in sorted(disks, key=_attachment_order)
        ),
        nics=tuple(_nic(given[name], order.get(name)) for name in _nic_names(given)),
        boot=boot(read(started_by)[1]),
    )


def _slot(name: str) -> tuple[str, int]:
    bus = name.rstrip("0123456789")
    return bus, number(name.removeprefix(bus))


def _attachment_order(disk: str) -> tuple[int, int]:
    bus, index = _slot(disk)
    return list(_SLOTS).index(bus), index


def _nic_names(given: Mapping[str, str]) -> list[str]:
    return sorted(filter(_NET.fullmatch, given), key=_slot)


def _boot_order(given: Mapping[str, str]) -> list[str]:
    """Return the boot devices, as `device_bootorder` in qemu-server's PVE/QemuServer.pm does.

    In the legacy format, `c` stands for the disk in `bootdisk`, and `n` for all network interfaces.
    """
    found = parts(given.get("boot", ""), "legacy")
    if "order" in found:
        return list(dict.fromkeys(re.split(r"[;,\s]+", found["order"])))
    devices = {"c": [given.get("bootdisk", "")], "n": _nic_names(given)}
    return [name for kind in dict.fromkeys(found.get("legacy") or "cdn") for name in devices.get(kind, ())]


def firewall_lost(record: Record) -> list[str]:
    """Name the firewall rules of a VM from Proxmox VE, which are stored outside of its configuration."""
    given = proxmox_config.options(record.definition)
    names = [name for name in _nic_names(given) if parts(given[name]).get("firewall") in PROXMOX_TRUE]
    path = f"/etc/pve/firewall/{record.vm}.fw"
    return [f"the firewall rules for {', '.join(names)} ({path} on the source)"] if names else []


def _options(definition: str, disks: Sequence[str]) -> Mapping[str, str]:
    given = proxmox_config.options(definition)
    if unknown := set(disks) - set(proxmox_config.disks(given)):
        raise DefinitionError(f"the VM configuration has no disk {', '.join(sorted(unknown))}")
    return given


def _nic(value: str, boot_index: int | None) -> Nic:
    """The model and its address come first: `virtio=BC:24:11:00:00:01,bridge=vmbr0`."""
    found = parts(value)
    model, mac = next(iter(found.items()), ("", ""))
    network = f"bridge {found.get('bridge', 'none')}"
    return Nic(network=network, mac=mac or None, model=model, boot_index=boot_index)


def _properties(name: str, found: Mapping[str, str], recipe: Recipe) -> dict[str, str]:
    """Return the properties that can be passed to `qm` unambiguously, and report the others."""
    kept = {key: value for key, value in found.items() if is_key(key) and _PROPERTY.fullmatch(value)}
    if len(kept) < len(found):
        recipe.lost.append(f"{name}: {', '.join(key for key in found if key not in kept)}")
    return kept


def adapted(copy: Copy, wishes: Wishes, recipe: Recipe) -> Made:
    names = [disk.name for disk in copy.record.disks]
    given = _options(copy.record.definition, names)
    made = Made(options={}, disks={}, uefi=None, boot=[])
    all_disks = set(proxmox_config.disks(given))
    for name, value in given.items():
        if name in names:
            found = parts(value, "file")
            volume = _VOLUME.match(found.get("file", ""))
            storage = wishes.storage or (volume[1] if volume else STORAGE)
            kept = joined(
                _properties(name, {key: found[key] for key in found if key in _TAKEN_OF_DISK}, recipe)
            )
            made.disks[name] = (thin_file(name), storage, f",{shlex.quote(kept)}" if kept else "")
            recipe.differs("storage", was=found.get("file", ""), now=storage, change="&storage=NAME")
        elif _NET.fullmatch(name):
            card = _properties(name, parts(value), recipe)
            was = card.get("bridge", BRIDGE)
            card["bridge"] = bridge = wishes.network or was
            made.bridges.add(bridge)
            made.options[name] = joined(card)
            recipe.differs("network", was=f"bridge {was}", now=f"bridge {bridge}", change="&network=BRIDGE")
        elif name in _TAKEN and ("/" not in value or name == "smbios1"):
            made.options[name] = value
        elif name not in _LEFT and name not in all_disks:
            recipe.lost.append(f"{name}: {value}")
    if wishes.processor:
        made.options["cpu"] = wishes.processor
    if given.get("bios") == "ovmf":
        made.uefi = next(iter(made.disks.values()))[1]
    if "tpmstate0" in given:
        recipe.lost.append(TPM_LOST)
    devices = {*made.disks, *_nic_names(given)}
    made.boot = [each for each in _boot_order(given) if each in devices]
    if made.disks.keys().isdisjoint(made.boot):
        made.boot += sorted(made.disks, key=_attachment_order)
    made.notes = proxmox_config.notes_of_people(copy.record.definition)
    return made


def write(copy: Copy, found: Hardware | None, wishes: Wishes) -> Recipe:
    """`found` is what it is made of; None: its definition is one of Proxmox VE. DefinitionError."""
    recipe, folder = Recipe(), wishes.folder or f"{_FOLDER}/{copy.short}"
    made = adapted(copy, wishes, recipe) if found is None else _anew(copy, found, wishes, recipe)
    variables = _UEFI.get(copy.state[NVRAM].size) if made.uefi and NVRAM in copy.state else None
    if NVRAM in copy.state and variables is None:
        recipe.lost.append(VARIABLES_LOST)
    if TPM in copy.state:
        recipe.lost.append(TPM_LOST)
    if found is not None and found.uefi and found.secure_boot and variables is None:
        recipe.lost.append(SECURE_BOOT_LOST)
    autostart = restore_autostart(copy, recipe.lost, command="qm set VMID --onboot 1")
    volumes = _uefi(made.uefi, variables) | {
        slot: f'{shlex.quote(f"{storage}:0,import-from=")}"$PWD/{file}"{how}'
        for slot, (file, storage, how) in made.disks.items()
    }
    download = [
        *found_first([], _checks(made)),
        *copy.download(),
        *firmware_state.get(copy, [NVRAM] if variables else []),
    ]
    options = made.options | {"boot": f"order={';'.join(made.boot)}"}
    recipe.commands = copy.script(
        "created=",
        f"[ -e {shlex.quote(folder)} ] || created=yes",
        *copy.enter_directory(folder),
        *proxmox_script.find_vm(copy),
        *comment("The disks stay in WORK until Proxmox VE has imported them."),
        'cd "$WORK"',
        *proxmox_script.create_vm(
            copy, download=download, options=options, volumes=volumes, notes=made.notes
        ),
        *proxmox_script.start_vm(copy, autostart=autostart),
        *copy.take_over(marked=True),
        "cd /",
        ownership.REMOVE_WORK_DIRECTORY,
        f'[ -z "$created" ] || rmdir {shlex.quote(folder)} 2> /dev/null || :',
    )
    return recipe


def _anew(copy: Copy, found: Hardware, wishes: Wishes, recipe: Recipe) -> Made:
    storage, bridge = wishes.storage or STORAGE, wishes.network or BRIDGE
    processor = wishes.processor or _PROCESSOR
    found = fit(found, _DISKS, recipe.lost)
    if len(found.nics) > _MAX_NICS:
        raise DefinitionError(f"the VM configuration has more than {_MAX_NICS} network interfaces")
    controller = next((disk.scsi_controller for disk in found.disks if disk.bus == "scsi"), VIRTIO_SCSI)
    recipe.differs("storage", was="host storage", now=storage, change="&storage=NAME")
    for nic in found.nics:
        recipe.differs("network", was=nic.network, now=f"bridge {bridge}", change="&network=BRIDGE")
    recipe.differs("CPU model", was=found.processor or "QEMU's default", now=processor, change="&cpu=MODEL")
    if found.boot is not None:
        recipe.lost.append(KERNEL_LOST)
    recipe.lost.append(OTHER_SETTINGS_LOST)
    options = {
        "name": re.sub(r"[^A-Za-z0-9]+", "-", copy.record.vm).strip("-") or "vm",
        "memory": str(found.mebibytes),
        "cores": str(found.processors),
        "cpu": processor,
        "scsihw": _SCSIHW[controller],
        "serial0": "socket",
    }
    if found.chipset == "q35":
        options["machine"] = "q35"
    if found.uefi:
        options["bios"] = "ovmf"
    order: dict[str, int | None] = {}
    for index, nic in enumerate(found.nics):
        mac = "" if nic.mac is None else f",macaddr={nic.mac}"
        options[f"net{index}"] = f"{nic.model_among(_CARDS)}{mac},bridge={bridge}"
        order[f"net{index}"] = nic.boot_index
    used: Counter[str] = Counter()
    disks = {}
    for disk in found.disks:
        slot = f"{disk.bus}{used[disk.bus]}"
        used[disk.bus] += 1
        serial = "" if disk.serial is None else f",serial={quote(disk.serial, safe='')}"
        disks[slot] = (thin_file(disk.name), storage, serial and shlex.quote(serial))
        order[slot] = disk.boot_index
    return Made(
        options=options,
        disks=disks,
        uefi=storage if found.uefi else None,
        boot=[name for _, name in sorted((index, name) for name, index in order.items() if index)],
        bridges={bridge} if found.nics else set(),
    )


def _checks(made: Made) -> Iterator[str]:
    for bridge in sorted(made.bridges):
        lacks = shlex.quote(f"the bridge {bridge}: create it, or choose another with &network=BRIDGE")
        yield f"[ -e {shlex.quote(f'/sys/class/net/{bridge}')} ] || lacks {lacks}"
    for storage in sorted({storage for _, storage, _ in made.disks.values()}):
        lacks = shlex.quote(f"the storage {storage}: create it, or choose another with &storage=NAME")
        yield f"pvesm status --storage {shlex.quote(storage)} > /dev/null 2>&1 || lacks {lacks}"


def _uefi(storage: str | None, variables: str | None) -> dict[str, str]:
    """Return the quoted volume for the UEFI variables by its slot, if the VM needs one."""
    if storage is None:
        return {}
    how = f"efitype={variables or '4m'},pre-enrolled-keys=0"
    if variables is None:
        return {"efidisk0": shlex.quote(f"{storage}:1,{how}")}
    return {"efidisk0": f'{shlex.quote(f"{storage}:0,{how},import-from=")}"$PWD/{state_file(NVRAM)}"'}

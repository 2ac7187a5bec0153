"""Generate the script that starts a VM on Proxmox VE, and read the hardware of a Proxmox VE VM. No I/O."""

from __future__ import annotations

import json
import re
import shlex
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final
from urllib.parse import quote, unquote

from dwcp_runtime.vms.config_limits import parse_number
from dwcp_runtime.vms.hardware import (
    VIRTIO_SCSI,
    Clock,
    DefinitionError,
    HardDisk,
    Hardware,
    Nic,
    SectorSize,
    StartOverrides,
    name_set,
)
from dwcp_runtime.vms.qemu_options import (
    Option,
    format_properties,
    is_key,
    parse_command_line,
    parse_properties,
)
from dwcp_runtime.vms.recovery_points import proxmox_config
from dwcp_runtime.vms.recovery_points.state_files import NVRAM, TPM, state_file
from dwcp_runtime.vms.recovery_points.store_layout import thin_file
from dwcp_runtime.vms.start import firmware_state, ownership, proxmox_script
from dwcp_runtime.vms.start.autostart import PROXMOX_TRUE, restore_autostart
from dwcp_runtime.vms.start.clock import fit_clock
from dwcp_runtime.vms.start.disks import IDE_PORTS, SATA_PORTS, DiskSupport, fit_disks
from dwcp_runtime.vms.start.isolation import disconnect_isolated, report_disconnected
from dwcp_runtime.vms.start.qemu_hardware import read_clock, read_kernel_boot
from dwcp_runtime.vms.start.qemu_sectors import DISK_DRIVERS, read_sector_options, set_options
from dwcp_runtime.vms.start.start_script import (
    KERNEL_LOST,
    OTHER_SETTINGS_LOST,
    SECURE_BOOT_LOST,
    TPM_LOST,
    VARIABLES_LOST,
    RemotePoint,
    StartScript,
    check_prerequisites,
    comment,
)

DEFAULT_STORAGE: Final = "local-lvm"
DEFAULT_BRIDGE: Final = "vmbr0"

_ALLOWED_OPTIONS: Final = name_set(
    "acpi agent arch balloon bios cores cpu cpulimit cpuunits hotplug keyboard kvm localtime machine memory "
    "name numa onboot ostype protection reboot scsihw shares smbios1 sockets startup tablet tags vcpus vga "
    "serial0 serial1 serial2 serial3"
)
"""Options that refer to nothing on the source host, and are copied unchanged."""
_REGENERATED_OPTIONS: Final = name_set("boot bootdisk digest efidisk0 meta tpmstate0 vmgenid")
"""Options that are regenerated or derived from others, and are therefore not reported as lost."""
_ALLOWED_DISK_PROPERTIES: Final = name_set("aio cache discard iothread serial ssd wwn")

_VOLUME: Final = re.compile(r"([A-Za-z][A-Za-z0-9._-]{0,99}):")
"""A volume ID begins with the name of its storage."""
_NET: Final = re.compile(r"net[0-9]{1,3}")
_PROPERTY: Final = re.compile(r"[A-Za-z0-9%_.:;+-]*")
"""Proxmox VE cannot escape a comma, which would begin another property."""

_FIREWALL: Final = "firewall rules"
"""They are stored in /etc/pve/firewall, and can refer to the cluster's groups, aliases and IP sets."""

_DEFAULT_CPU: Final = "host"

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

_NIC_MODELS: Final = frozenset({"e1000", "e1000e", "ne2k_pci", "pcnet", "rtl8139", "virtio", "vmxnet3"})
"""The models that `qm` accepts and that other hypervisors have too."""

_DOWNLOAD_DIR: Final = "/var/lib/novacron"
"""Only root can create a directory there. The disks are imported from it into the storage."""

_EFI_TYPES: Final = {131_072: "2m", 540_672: "4m"}
"""Proxmox VE's `efitype` by the size of the UEFI variables in bytes."""


@dataclass(kw_only=True)
class TargetConfig:
    """The configuration of the VM that the script creates."""

    options: dict[str, str]
    """The options for `qm create`."""
    disks: dict[str, tuple[str, str, str]]
    """By slot: the disk's downloaded file, its storage, and further options."""
    efi_storage: str | None
    """The storage for the UEFI variables, or None if the VM does not use UEFI."""
    boot: list[str]
    bridges: set[str] = field(default_factory=set)
    notes: str = ""


def read_hardware(definition: str, disks: Sequence[str]) -> Hardware:
    """Return the hypervisor-neutral hardware of a Proxmox VE VM. Raises DefinitionError."""
    vm_options = _options(definition, disks)
    qemu_options = _qemu_options(vm_options)
    sector_sizes = _sector_sizes(qemu_options, disks)
    order = {name: index for index, name in enumerate(_boot_order(vm_options))}
    has_firewall = proxmox_config.may_have_firewall(definition)
    controllers = {scsihw: name for name, scsihw in _SCSIHW.items()}
    return Hardware(
        memory_mib=parse_number(
            parse_properties(vm_options.get("memory", "512"), "current").get("current", "")
        ),
        vcpus=parse_number(vm_options.get("sockets", "1")) * parse_number(vm_options.get("cores", "1")),
        cpu_model=parse_properties(vm_options["cpu"], "cputype").get("cputype")
        if "cpu" in vm_options
        else None,
        architecture=vm_options.get("arch", "x86_64"),
        chipset="q35" if "q35" in vm_options.get("machine", "") else "pc",
        uefi=vm_options.get("bios") == "ovmf",
        secure_boot=parse_properties(vm_options.get("efidisk0", ""), "file").get("pre-enrolled-keys")
        in PROXMOX_TRUE,
        emulated=vm_options.get("kvm") == "0",
        clock=read_clock(qemu_options) or _clock(vm_options),
        disks=tuple(
            HardDisk(
                name=disk,
                bus=_slot(disk)[0],
                scsi_controller=controllers.get(vm_options.get("scsihw", "lsi"), VIRTIO_SCSI),
                serial=unquote(parse_properties(vm_options[disk], "file").get("serial", "")) or None,
                sector_size=sector_sizes[disk],
                boot_index=order.get(disk),
            )
            for disk in sorted(disks, key=_attachment_order)
        ),
        nics=tuple(
            _nic(vm_options[name], order.get(name), has_firewall=has_firewall)
            for name in _nic_names(vm_options)
        ),
        boot=read_kernel_boot(qemu_options),
    )


def _qemu_options(vm_options: Mapping[str, str]) -> list[Option]:
    if len(arguments := vm_options.get("args", "")) > _MAX_ARGS:
        raise DefinitionError(f"the VM configuration has more than {_MAX_ARGS} characters in args")
    _, options = parse_command_line(json.dumps(["kvm", *proxmox_config.split_args(arguments)]))
    return options


def _sector_sizes(qemu_options: Sequence[Option], slots: Sequence[str]) -> dict[str, SectorSize | None]:
    """Proxmox VE has no option for the sector size, but `args` can set it. A device's ID is its slot."""
    sectors = read_sector_options(qemu_options)
    return {slot: sectors.sector_size({"driver": DISK_DRIVERS[_slot(slot)[0]], "id": slot}) for slot in slots}


def _sector_args(sizes: Mapping[str, SectorSize | None]) -> dict[str, str]:
    """Return the option for `qm` that gives these sector sizes to the slots, if they need one."""
    arguments = [argument for slot, size in sizes.items() for argument in set_options(slot, size)]
    return {"args": " ".join(arguments)} if arguments else {}


def _clock(vm_options: Mapping[str, str]) -> Clock:
    if "localtime" in vm_options:
        return Clock(host_local_time=vm_options["localtime"].lower() in PROXMOX_TRUE)
    # Local time is the default for the Windows types, such as `win11` and `w2k8`. Only they begin with w.
    return Clock(host_local_time=vm_options.get("ostype", "").startswith("w"))


def _slot(name: str) -> tuple[str, int]:
    bus = name.rstrip("0123456789")
    return bus, parse_number(name.removeprefix(bus))


def _attachment_order(disk: str) -> tuple[int, int]:
    bus, index = _slot(disk)
    return list(_SLOTS).index(bus), index


def _nic_names(vm_options: Mapping[str, str]) -> list[str]:
    return sorted(filter(_NET.fullmatch, vm_options), key=_slot)


def _boot_order(vm_options: Mapping[str, str]) -> list[str]:
    """Return the boot devices, as `device_bootorder` in qemu-server's PVE/QemuServer.pm does.

    In the legacy format, `c` stands for the disk in `bootdisk`, and `n` for all network interfaces.
    """
    properties = parse_properties(vm_options.get("boot", ""), "legacy")
    if "order" in properties:
        return list(dict.fromkeys(re.split(r"[;,\s]+", properties["order"])))
    devices = {"c": [vm_options.get("bootdisk", "")], "n": _nic_names(vm_options)}
    return [
        name for kind in dict.fromkeys(properties.get("legacy") or "cdn") for name in devices.get(kind, ())
    ]


def _options(definition: str, disks: Sequence[str]) -> Mapping[str, str]:
    vm_options = proxmox_config.options(definition)
    if unknown := set(disks) - set(proxmox_config.disks(vm_options)):
        raise DefinitionError(f"the VM configuration has no disk {', '.join(sorted(unknown))}")
    return vm_options


def _nic(value: str, boot_index: int | None, *, has_firewall: bool) -> Nic:
    """Parse a `net` option. The model and MAC address come first: `virtio=BC:24:11:00:00:01,bridge=vmbr0`."""
    properties = parse_properties(value)
    model, mac = next(iter(properties.items()), ("", ""))
    firewall = [_FIREWALL] if has_firewall and _is_set(properties, "firewall") else []
    return Nic(
        network=f"bridge {properties.get('bridge', 'none')}",
        mac=mac or None,
        model=model,
        boot_index=boot_index,
        isolation=(*firewall, *(f"VLAN {properties[key]}" for key in ("tag", "trunks") if key in properties)),
        is_connected=not _is_set(properties, "link_down"),
    )


def _is_set(properties: Mapping[str, str], key: str) -> bool:
    return properties.get(key, "").lower() in PROXMOX_TRUE


def _properties(name: str, properties: Mapping[str, str], script: StartScript) -> dict[str, str]:
    """Return the properties that can be passed to `qm` unambiguously, and report the others."""
    safe = {key: value for key, value in properties.items() if is_key(key) and _PROPERTY.fullmatch(value)}
    if len(safe) < len(properties):
        script.lost.append(f"{name}: {', '.join(key for key in properties if key not in safe)}")
    return safe


def _adapt_args(vm_options: Mapping[str, str], disks: Sequence[str], script: StartScript) -> dict[str, str]:
    """Keep only the sector sizes, because other QEMU arguments can refer to the source host."""
    try:
        kept = _sector_args(_sector_sizes(_qemu_options(vm_options), disks))
    except DefinitionError:
        kept = {}
    if vm_options["args"] != kept.get("args"):
        script.lost.append(f"args{', except for the sector sizes' if kept else ''}: {vm_options['args']}")
    return kept


def adapt(point: RemotePoint, overrides: StartOverrides, script: StartScript) -> TargetConfig:
    """Adapt a Proxmox VE configuration to another host, and add the notes about it to `script`."""
    names = [disk.name for disk in point.record.disks]
    vm_options = _options(point.record.definition, names)
    config = TargetConfig(options={}, disks={}, efi_storage=None, boot=[])
    has_firewall = proxmox_config.may_have_firewall(point.record.definition)
    all_disks = set(proxmox_config.disks(vm_options))
    for name, value in vm_options.items():
        if name in names:
            properties = parse_properties(value, "file")
            volume = _VOLUME.match(properties.get("file", ""))
            storage = overrides.storage or (volume[1] if volume else DEFAULT_STORAGE)
            disk_options = format_properties(
                _properties(
                    name,
                    {key: properties[key] for key in properties if key in _ALLOWED_DISK_PROPERTIES},
                    script,
                )
            )
            config.disks[name] = (
                thin_file(name),
                storage,
                f",{shlex.quote(disk_options)}" if disk_options else "",
            )
            script.add_difference(
                "storage", source=properties.get("file", ""), target=storage, hint="&storage=NAME"
            )
        elif _NET.fullmatch(name):
            nic = _properties(name, parse_properties(value), script)
            source_bridge = nic.get("bridge", DEFAULT_BRIDGE)
            nic["bridge"] = bridge = overrides.network or source_bridge
            config.bridges.add(bridge)
            if has_firewall and _is_set(nic, "firewall"):
                nic["link_down"] = "1"
                report_disconnected(name, (_FIREWALL,), script)
            config.options[name] = format_properties(nic)
            script.add_difference(
                "network", source=f"bridge {source_bridge}", target=f"bridge {bridge}", hint="&network=BRIDGE"
            )
        elif name in _ALLOWED_OPTIONS and ("/" not in value or name == "smbios1"):
            config.options[name] = value
        elif name == "args":
            config.options |= _adapt_args(vm_options, names, script)
        elif name not in _REGENERATED_OPTIONS and name not in all_disks:
            script.lost.append(f"{name}: {value}")
    if overrides.cpu_model:
        config.options["cpu"] = overrides.cpu_model
    if vm_options.get("bios") == "ovmf":
        config.efi_storage = next(iter(config.disks.values()))[1]
    if "tpmstate0" in vm_options:
        script.lost.append(TPM_LOST)
    devices = {*config.disks, *_nic_names(vm_options)}
    config.boot = [each for each in _boot_order(vm_options) if each in devices]
    if config.disks.keys().isdisjoint(config.boot):
        config.boot += sorted(config.disks, key=_attachment_order)
    config.notes = proxmox_config.user_notes(point.record.definition)
    return config


def generate(point: RemotePoint, hardware: Hardware | None, overrides: StartOverrides) -> StartScript:
    """Return the start script for Proxmox VE.

    `hardware` is the source VM's hardware, or None if the source is Proxmox VE too. Raises DefinitionError.
    """
    script, directory = point.new_script(), overrides.directory or f"{_DOWNLOAD_DIR}/{point.directory_name}"
    config = (
        adapt(point, overrides, script)
        if hardware is None
        else _from_hardware(point, hardware, overrides, script)
    )
    efi_type = (
        _EFI_TYPES.get(point.state[NVRAM].size) if config.efi_storage and NVRAM in point.state else None
    )
    if NVRAM in point.state and efi_type is None:
        script.lost.append(VARIABLES_LOST)
    if TPM in point.state:
        script.lost.append(TPM_LOST)
    if hardware is not None and hardware.uefi and hardware.secure_boot and efi_type is None:
        script.lost.append(SECURE_BOOT_LOST)
    autostart = restore_autostart(point, script.lost, command="qm set VMID --onboot 1")
    volumes = _efi_disk(config.efi_storage, efi_type) | {
        slot: f'{shlex.quote(f"{storage}:0,import-from=")}"$PWD/{file}"{disk_options}'
        for slot, (file, storage, disk_options) in config.disks.items()
    }
    download = [
        *check_prerequisites([], _host_checks(config)),
        *point.download(),
        *firmware_state.download_files(point, [NVRAM] if efi_type else []),
    ]
    options = config.options | {"boot": f"order={';'.join(config.boot)}"}
    script.commands = point.wrap_script(
        "created=",
        f"[ -e {shlex.quote(directory)} ] || created=yes",
        *point.enter_directory(directory),
        *proxmox_script.find_vm(point),
        *comment("The disks stay in WORK until Proxmox VE has imported them."),
        'cd "$WORK"',
        *proxmox_script.create_vm(
            point, download=download, options=options, volumes=volumes, notes=config.notes
        ),
        *proxmox_script.start_vm(point, autostart=autostart),
        *point.commit_failover(has_failover_ids=True),
        *script.report_shortfalls(),
        "cd /",
        ownership.REMOVE_WORK_DIRECTORY,
        f'[ -z "$created" ] || rmdir {shlex.quote(directory)} 2> /dev/null || :',
    )
    return script


def _from_hardware(
    point: RemotePoint, hardware: Hardware, overrides: StartOverrides, script: StartScript
) -> TargetConfig:
    storage, bridge = overrides.storage or DEFAULT_STORAGE, overrides.network or DEFAULT_BRIDGE
    cpu_model = overrides.cpu_model or _DEFAULT_CPU
    hardware = fit_disks(hardware, _DISKS, script.lost)
    hardware = fit_clock(hardware, script.lost, has_local_time=True, has_time_zones=False)
    hardware = disconnect_isolated(hardware, script)
    if len(hardware.nics) > _MAX_NICS:
        raise DefinitionError(f"the VM configuration has more than {_MAX_NICS} network interfaces")
    controller = next((disk.scsi_controller for disk in hardware.disks if disk.bus == "scsi"), VIRTIO_SCSI)
    script.add_difference("storage", source="host storage", target=storage, hint="&storage=NAME")
    for nic in hardware.nics:
        script.add_difference(
            "network", source=nic.network, target=f"bridge {bridge}", hint="&network=BRIDGE"
        )
    script.add_difference(
        "CPU model", source=hardware.cpu_model or "QEMU's default", target=cpu_model, hint="&cpu=MODEL"
    )
    if hardware.boot is not None:
        script.lost.append(KERNEL_LOST)
    script.lost.append(OTHER_SETTINGS_LOST)
    options = {
        "name": re.sub(r"[^A-Za-z0-9]+", "-", point.record.vm).strip("-") or "vm",
        "memory": str(hardware.memory_mib),
        "cores": str(hardware.vcpus),
        "cpu": cpu_model,
        "scsihw": _SCSIHW[controller],
        "serial0": "socket",
    }
    if hardware.uuid is not None:
        options["smbios1"] = f"uuid={hardware.uuid}"
    if hardware.chipset == "q35":
        options["machine"] = "q35"
    if hardware.uefi:
        options["bios"] = "ovmf"
    if hardware.clock.host_local_time:
        options["localtime"] = "1"
    order: dict[str, int | None] = {}
    for index, nic in enumerate(hardware.nics):
        mac = "" if nic.mac is None else f",macaddr={nic.mac}"
        link = "" if nic.is_connected else ",link_down=1"
        options[f"net{index}"] = f"{nic.closest_model(_NIC_MODELS)}{mac},bridge={bridge}{link}"
        order[f"net{index}"] = nic.boot_index
    used: Counter[str] = Counter()
    disks, sector_sizes = {}, {}
    for disk in hardware.disks:
        slot = f"{disk.bus}{used[disk.bus]}"
        used[disk.bus] += 1
        serial = "" if disk.serial is None else f",serial={quote(disk.serial, safe='')}"
        disks[slot] = (thin_file(disk.name), storage, serial and shlex.quote(serial))
        order[slot] = disk.boot_index
        sector_sizes[slot] = disk.sector_size
    return TargetConfig(
        options=options | _sector_args(sector_sizes),
        disks=disks,
        efi_storage=storage if hardware.uefi else None,
        boot=[name for _, name in sorted((index, name) for name, index in order.items() if index)],
        bridges={bridge} if hardware.nics else set(),
    )


def _host_checks(config: TargetConfig) -> Iterator[str]:
    for bridge in sorted(config.bridges):
        message = shlex.quote(f"the bridge {bridge}: create it, or choose another with &network=BRIDGE")
        yield f"[ -e {shlex.quote(f'/sys/class/net/{bridge}')} ] || lacks {message}"
    for storage in sorted({storage for _, storage, _ in config.disks.values()}):
        message = shlex.quote(f"the storage {storage}: create it, or choose another with &storage=NAME")
        yield f"pvesm status --storage {shlex.quote(storage)} > /dev/null 2>&1 || lacks {message}"


def _efi_disk(storage: str | None, efi_type: str | None) -> dict[str, str]:
    """Return the quoted volume for the UEFI variables by its slot, if the VM needs one."""
    if storage is None:
        return {}
    properties = f"efitype={efi_type or '4m'},pre-enrolled-keys=0"
    if efi_type is None:
        return {"efidisk0": shlex.quote(f"{storage}:1,{properties}")}
    return {"efidisk0": f'{shlex.quote(f"{storage}:0,{properties},import-from=")}"$PWD/{state_file(NVRAM)}"'}

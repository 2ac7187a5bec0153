"""Read a VM's hardware from its KubeVirt VirtualMachine. No I/O."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Final

import msgspec
from msgspec import Meta, Struct

from charts_py.contract.schema.quantity import parse
from dwcp_runtime.vms.config_limits import load_json
from dwcp_runtime.vms.hardware import (
    DEFAULT_SECTOR_SIZE,
    Clock,
    DefinitionError,
    HardDisk,
    Hardware,
    Nic,
    SectorSize,
)

_MEBIBYTE: Final = 1 << 20
_NANO: Final = 10**9

_HOST_CPU_MODES: Final = ("host-model", "host-passthrough")

_BUSES: Final = frozenset({"virtio", "scsi", "sata", "usb"})

type _Count = Annotated[int, Meta(ge=0, lt=1 << 32)]
type _Quantity = Annotated[str, Meta(max_length=32)] | Annotated[int, Meta(ge=0, lt=1 << 62)]


class _Part(Struct, frozen=True, rename="camel"):
    """A part of KubeVirt's API, reduced to the fields that a failover uses."""


class _Target(_Part, frozen=True):
    bus: str = "virtio"


class _CustomBlockSize(_Part, frozen=True):
    logical: int = 0
    physical: int = 0


class _Feature(_Part, frozen=True):
    enabled: bool = True


class _BlockSize(_Part, frozen=True):
    custom: _CustomBlockSize | None = None
    match_volume: _Feature = _Feature(enabled=False)


class _Disk(_Part, frozen=True):
    name: str
    disk: _Target | None = None
    lun: _Target | None = None
    serial: str | None = None
    block_size: _BlockSize = _BlockSize()
    shareable: bool = False
    boot_order: _Count | None = None


class _Interface(_Part, frozen=True):
    name: str
    mac_address: str | None = None
    model: str | None = None
    state: str = ""
    boot_order: _Count | None = None


class _Devices(_Part, frozen=True):
    disks: tuple[_Disk, ...] = ()
    interfaces: tuple[_Interface, ...] = ()


class _Cpu(_Part, frozen=True):
    cores: _Count = 1
    sockets: _Count = 1
    threads: _Count = 1
    model: str | None = None


class _Memory(_Part, frozen=True):
    guest: _Quantity | None = None


class _Requests(_Part, frozen=True):
    memory: _Quantity | None = None


class _Resources(_Part, frozen=True):
    requests: _Requests = _Requests()


class _Machine(_Part, frozen=True):
    type: str = ""


class _Efi(_Part, frozen=True):
    secure_boot: bool = True


class _Bootloader(_Part, frozen=True):
    efi: _Efi | None = None


class _Firmware(_Part, frozen=True):
    bootloader: _Bootloader = _Bootloader()


class _Utc(_Part, frozen=True):
    offset_seconds: int = 0


class _Clock(_Part, frozen=True):
    utc: _Utc | None = None
    timezone: str | None = None


class _Domain(_Part, frozen=True):
    clock: _Clock = _Clock()
    devices: _Devices = _Devices()
    cpu: _Cpu = _Cpu()
    memory: _Memory = _Memory()
    resources: _Resources = _Resources()
    machine: _Machine = _Machine()
    firmware: _Firmware = _Firmware()


class _Multus(_Part, frozen=True):
    network_name: str = ""


class _Network(_Part, frozen=True):
    name: str
    multus: _Multus = _Multus()


class _Spec(_Part, frozen=True):
    domain: _Domain
    networks: tuple[_Network, ...] = ()
    architecture: str = ""


def read_hardware(definition: str, disks: Sequence[str]) -> Hardware:
    """Raises DefinitionError."""
    try:
        spec = msgspec.convert(_without_nulls(load_json(definition)["spec"]["template"]["spec"]), _Spec)
        memory = spec.domain.memory.guest or spec.domain.resources.requests.memory
        if memory is None:
            raise ValueError("it has no memory size")
        memory_mib = parse(str(memory)).nano // _NANO // _MEBIBYTE
    except (ValueError, TypeError, KeyError) as error:
        raise DefinitionError(
            f"the VM configuration is not a valid KubeVirt VirtualMachine: {error}"
        ) from None
    domain, cpu, efi = spec.domain, spec.domain.cpu, spec.domain.firmware.bootloader.efi
    networks = {each.name: each.multus.network_name for each in spec.networks}
    machine_type = domain.machine.type or "q35"
    return Hardware(
        memory_mib=memory_mib,
        vcpus=(cpu.cores or 1) * (cpu.sockets or 1) * (cpu.threads or 1),
        cpu_model=None if cpu.model in _HOST_CPU_MODES else cpu.model,
        architecture="aarch64" if spec.architecture == "arm64" else "x86_64",
        chipset="q35" if "q35" in machine_type else machine_type,
        uefi=efi is not None,
        secure_boot=efi is not None and efi.secure_boot,
        clock=_clock(domain.clock),
        disks=_disks(domain.devices.disks, disks),
        nics=tuple(
            Nic(
                network=networks.get(each.name) or "the pod network",
                mac=each.mac_address,
                model=each.model or "virtio",
                boot_index=each.boot_order,
                is_connected=each.state not in ("down", "absent"),
            )
            for each in domain.devices.interfaces
        ),
    )


def _clock(clock: _Clock) -> Clock:
    """KubeVirt ignores `timezone` if `utc` is set."""
    if clock.utc is not None:
        return Clock(offset_seconds=clock.utc.offset_seconds)
    return Clock(time_zone=clock.timezone)


def _without_nulls(value: object) -> object:
    """Kubernetes treats a null field as an absent one."""
    if isinstance(value, dict):
        return {key: _without_nulls(inner) for key, inner in value.items() if inner is not None}
    return [_without_nulls(each) for each in value] if isinstance(value, list) else value


def _disks(devices: Sequence[_Disk], names: Sequence[str]) -> tuple[HardDisk, ...]:
    """KubeVirt attaches disks in the order of `devices.disks`. The order of `volumes` has no effect."""
    replicated = set(names)
    by_name = {each.name: each for each in devices if each.name in replicated}
    return tuple(map(_disk, [*by_name.values(), *(_Disk(name) for name in names if name not in by_name)]))


def _disk(device: _Disk) -> HardDisk:
    bus = (device.disk or device.lun or _Target()).bus
    return HardDisk(
        name=device.name,
        bus=bus if bus in _BUSES else "virtio",
        serial=device.serial or None,
        sector_size=_sector_size(device.block_size),
        shareable=device.shareable,
        boot_index=device.boot_order,
    )


def _sector_size(size: _BlockSize) -> SectorSize | None:
    if size.custom is not None:
        return SectorSize.from_settings(logical=size.custom.logical, physical=size.custom.physical)
    return None if size.match_volume.enabled else DEFAULT_SECTOR_SIZE

"""A hypervisor-neutral description of a VM's hardware, and checks for the program and file names in it.

A VM configuration comes from the source host, which may be compromised. Its paths are therefore never used on
the target. Each file is mapped to a name in the VM's directory, where the user puts what the VM needs.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Final
from uuid import UUID

_IDENTIFIER: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")
_MAC: Final = re.compile(r"[0-9A-Fa-f]{2}(:[0-9A-Fa-f]{2}){5}")

KVM_PROGRAMS: Final = frozenset({"kvm", "qemu-kvm"})
"""The names under which distributions ship a QEMU that uses KVM by default."""

NVRAM_FILE: Final = "nvram.fd"
"""The file that holds a VM's UEFI variables on the target, from its first start on."""

PASSWORD_FILE: Final = "display-password"

VIRTIO_SCSI: Final = "virtio-scsi-pci"
SCSI_CONTROLLERS: Final = (VIRTIO_SCSI, "lsi53c895a", "lsi53c810", "megasas", "mptsas1068", "pvscsi")
"""By their names in QEMU."""

NIC_MODELS: Final = frozenset(
    {"e1000", "e1000-82544gc", "e1000-82545em", "e1000e", "i82551", "i82557b", "i82559er", "igb", "ne2k_isa"}
    | {"ne2k_pci", "pcnet", "rtl8139", "tulip", "virtio", "vmxnet3"}
)
"""The models that a VM keeps under QEMU and libvirt."""

MAX_NICS: Final = 256
_MAX_VCPUS: Final = 8192
_MAX_MEMORY_MIB: Final = 1 << 28
_MAX_MESSAGE_LENGTH: Final = 300

SECTOR_BYTES: Final = 512
_SECTOR_SIZES: Final = frozenset(SECTOR_BYTES << shift for shift in range(13))
"""QEMU and KubeVirt accept the powers of two from 512 bytes to 2 MiB."""

_QEMU_PREFIX: Final = "qemu-system-"
_RED_HAT_QEMU: Final = "/usr/libexec/qemu-kvm"
"""The only QEMU on Red Hat's distributions. It is not in PATH."""

_SAFE_FILE_NAME: Final = re.compile(r"[A-Za-z0-9_][^/:,=]{0,99}")
_RESERVED_SUFFIXES: Final = (".qcow2", ".part", ".raw", ".xml", ".json", ".txt")
_FIRMWARE_PATH: Final = re.compile(r"/usr/share/(?:[\w+-]+/+){1,3}[\w+-][\w.+-]*\.(?:fd|bin|rom)")


class DefinitionError(ValueError):
    """A VM configuration is invalid or unsupported. The message gives the reason."""

    def __init__(self, message: str) -> None:
        super().__init__(shorten(message))


def shorten(text: str) -> str:
    """Cut text that quotes a VM configuration to a length that suits a message."""
    return text if len(text) <= _MAX_MESSAGE_LENGTH else f"{text[: _MAX_MESSAGE_LENGTH - 3]}..."


@dataclass(frozen=True, kw_only=True)
class SectorSize:
    """The sector size that a guest sees, in bytes."""

    logical: int = SECTOR_BYTES
    """The unit of the partition table. With another size, the guest does not find its partitions."""
    physical: int = SECTOR_BYTES

    @classmethod
    def from_settings(cls, *, logical: int, physical: int) -> SectorSize | None:
        """Return None if no hypervisor accepts these settings. A setting of 0 selects the default."""
        logical = logical or SECTOR_BYTES
        physical = physical or logical
        is_valid = logical <= physical and {logical, physical} <= _SECTOR_SIZES
        return cls(logical=logical, physical=physical) if is_valid else None


DEFAULT_SECTOR_SIZE: Final = SectorSize()


@dataclass(frozen=True, kw_only=True)
class HardDisk:
    name: str
    bus: str = "virtio"
    """`virtio`, `scsi`, `sata`, `ide`, `nvme` or `usb`."""
    scsi_controller: str = VIRTIO_SCSI
    """The controller's name in QEMU. It applies only to the `scsi` bus."""
    serial: str | None = None
    sector_size: SectorSize | None = DEFAULT_SECTOR_SIZE
    """None if the VM configuration does not state a valid size, as with KubeVirt's `matchVolume`."""
    shareable: bool = False
    """Whether other VMs could write to the same disk."""
    boot_index: int | None = None
    """The firmware tries disks and network interfaces in ascending order of this number."""


@dataclass(frozen=True, kw_only=True)
class Nic:
    network: str
    """A description of the network to which it was connected."""
    mac: str | None = None
    model: str = "virtio"
    """`virtio`, or QEMU's name for the model, such as `e1000`."""
    boot_index: int | None = None
    isolation: tuple[str, ...] = ()
    """Descriptions of the settings that restrict its traffic, such as a VLAN or firewall rules."""
    is_connected: bool = True
    """False if its link is down, as if the cable were unplugged."""

    def __post_init__(self) -> None:
        if not _IDENTIFIER.fullmatch(self.model) or (self.mac is not None and not _MAC.fullmatch(self.mac)):
            raise DefinitionError(
                "the VM configuration has an invalid model or MAC address for the network interface "
                f"{self.model!r}"
            )

    def closest_model(self, supported: Collection[str]) -> str:
        """Return the model if it is supported, and otherwise virtio or e1000, which every hypervisor has."""
        if self.model in supported:
            return self.model
        return "virtio" if self.model.startswith("virtio") else "e1000"


@dataclass(frozen=True, kw_only=True)
class KernelBoot:
    """A direct kernel boot, in which the host loads the kernel and initrd for the VM."""

    kernel: str
    initrd: str | None
    cmdline: str

    @property
    def files(self) -> list[str]:
        return [each for each in (self.kernel, self.initrd) if each]

    def relocated(self, prefix: str) -> KernelBoot:
        """Return a copy with its files in the VM's directory. `prefix` is empty or ends with a slash."""
        initrd = None if self.initrd is None else prefix + local_file_name(self.initrd, "initrd")
        return KernelBoot(
            kernel=prefix + local_file_name(self.kernel, "kernel"), initrd=initrd, cmdline=self.cmdline
        )


@dataclass(frozen=True, kw_only=True)
class Clock:
    """The time that the hardware clock (RTC) shows. The default is UTC, but Windows expects local time."""

    host_local_time: bool = False
    """Whether the clock follows the time zone of the host."""
    time_zone: str | None = None
    """A time zone that is independent of the host, such as `Europe/Paris`."""
    offset_seconds: int = 0


UTC_CLOCK: Final = Clock()


@dataclass(frozen=True, kw_only=True)
class Hardware:
    """The hardware of a VM, reduced to what can be recreated on any hypervisor."""

    memory_mib: int
    vcpus: int
    cpu_model: str | None
    """None if the configuration does not specify one."""
    architecture: str = "x86_64"
    chipset: str = "q35"
    """`q35` or `pc`, or QEMU's machine type for other architectures."""
    uefi: bool = False
    secure_boot: bool = False
    emulated: bool = False
    """Whether the CPU is emulated in software, as on a host without KVM."""
    clock: Clock = UTC_CLOCK
    disks: tuple[HardDisk, ...]
    """In the order in which the guest finds them."""
    nics: tuple[Nic, ...] = ()
    boot: KernelBoot | None = None
    """None if the VM boots through its firmware."""
    uuid: UUID | None = None
    """The UUID that both the guest and the replica store know the VM by. Proxmox VE and KubeVirt have none,
    because several of their VMs can show the same UUID to their guests."""

    def __post_init__(self) -> None:
        if self.architecture not in ARCHITECTURES or not _IDENTIFIER.fullmatch(self.chipset):
            description = f"architecture {self.architecture!r} and machine type {self.chipset!r}"
            raise DefinitionError(f"the VM configuration has {description}, which QEMU does not support")
        for unit, count, minimum, maximum in (
            ("MiB of memory", self.memory_mib, 1, _MAX_MEMORY_MIB),
            ("CPUs", self.vcpus, 1, _MAX_VCPUS),
            ("network interfaces", len(self.nics), 0, MAX_NICS),
        ):
            if not minimum <= count <= maximum:
                raise DefinitionError(
                    f"the VM configuration has {count} {unit}; expected {minimum} to {maximum}"
                )


@dataclass(frozen=True, kw_only=True)
class StartOverrides:
    """Settings to change on the target. None keeps the source's setting if the hypervisor is the same."""

    network: str | None = None
    storage: str | None = None
    """The storage class or pool for the disks, on targets that have one."""
    cpu_model: str | None = None
    directory: str | None = None
    instant_recovery: bool = False
    """Whether to start the VM before its disks have been downloaded."""


# The class name, the field names and the docstrings are published in the OpenAPI document.
@dataclass(frozen=True, kw_only=True)
class Difference:
    """A setting that differs between the source and the target, and that you should review."""

    what: str
    """The name of the setting, such as `network`."""
    was: str
    now: str
    """The value that the failover script uses instead."""
    change: str
    """How to choose a different value."""

    def __str__(self) -> str:
        return f"{self.what}: {self.was} on the source, {self.now} on the target"


def parse_uuid(text: str) -> UUID | None:
    """Return None if the text is not a UUID, or is the nil UUID that stands for none."""
    try:
        uuid = UUID(text.strip())
    except ValueError:
        return None
    return uuid if uuid.int else None


def name_set(text: str) -> frozenset[str]:
    """Return the set of whitespace-separated names in `text`."""
    return frozenset(text.split())


ARCHITECTURES: Final = name_set(
    "aarch64 alpha arm avr cris hppa i386 loongarch64 m68k microblaze microblazeel mips mips64 mips64el "
    "mipsel nios2 or1k ppc ppc64 riscv32 riscv64 rx s390x sh4 sh4eb sparc sparc64 tricore x86_64 xtensa "
    "xtensaeb"
)
"""The architectures for which a `qemu-system-*` program exists."""


def qemu_program(path: str) -> str | None:
    """Return the command that runs this QEMU on the target, or None if the program is not QEMU."""
    name = PurePosixPath(path).name
    if path == _RED_HAT_QEMU:
        return path
    is_system_emulator = name.startswith(_QEMU_PREFIX) and name.removeprefix(_QEMU_PREFIX) in ARCHITECTURES
    return name if is_system_emulator or name in KVM_PROGRAMS else None


def architecture(program: str) -> str:
    return program.removeprefix(_QEMU_PREFIX) if program.startswith(_QEMU_PREFIX) else "x86_64"


def local_file_name(path: str, fallback: str) -> str:
    """Return the name that a file from the source host gets in the VM's directory.

    `fallback` replaces a name that is unsafe or could collide with the script's own files.
    """
    name = PurePosixPath(path).name
    usable = (
        _SAFE_FILE_NAME.fullmatch(name)
        and name.isprintable()
        and not name.lower().endswith(_RESERVED_SUFFIXES)
    )
    return name if usable else fallback


def is_firmware(path: str) -> bool:
    """Return whether the path is one where packages install firmware.

    Such firmware is public and the same on every host.
    """
    return _FIRMWARE_PATH.fullmatch(path) is not None

"""What a machine is made of, as far as each hypervisor has it, and what its definition may say of the host
that starts it: the names of programs and of files.

A definition comes from the old host, which somebody may have broken into. So its files are no files of this
host: each one has a name in the folder of the copy, and a person puts there what the machine needs.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Final

_IDENTIFIER: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")
_MAC: Final = re.compile(r"[0-9A-Fa-f]{2}(:[0-9A-Fa-f]{2}){5}")

KVM_PROGRAMS: Final = frozenset({"kvm", "qemu-kvm"})
"""Distributions call it so where it uses KVM without being told."""

NVRAM_FILE: Final = "nvram.fd"
"""Has the variables of a machine's UEFI, from its first start on."""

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

_QEMU_PREFIX: Final = "qemu-system-"
_RED_HAT_QEMU: Final = "/usr/libexec/qemu-kvm"
"""The only one that Red Hat's distributions have."""

_SAFE_FILE_NAME: Final = re.compile(r"[A-Za-z0-9_][^/:,=]{0,99}")
_RESERVED_SUFFIXES: Final = (".qcow2", ".part", ".raw", ".xml", ".json", ".txt")
_FIRMWARE_PATH: Final = re.compile(r"/usr/share/(?:[\w+-]+/+){1,3}[\w+-][\w.+-]*\.(?:fd|bin|rom)")


class DefinitionError(ValueError):
    """The definition of a machine can't be read; the message says why."""

    def __init__(self, message: str) -> None:
        super().__init__(shorten(message))


def shorten(text: str) -> str:
    """Cut text that quotes a VM configuration to a length that suits a message."""
    return text if len(text) <= _MAX_MESSAGE_LENGTH else f"{text[: _MAX_MESSAGE_LENGTH - 3]}..."


@dataclass(frozen=True, kw_only=True)
class HardDisk:
    name: str
    bus: str = "virtio"
    """`virtio`, `scsi`, `sata`, `ide`, `nvme` or `usb`."""
    scsi_controller: str = VIRTIO_SCSI
    """The controller's name in QEMU. It applies only to the `scsi` bus."""
    serial: str | None = None
    shareable: bool = False
    """Whether other VMs could write to the same disk."""
    boot_index: int | None = None
    """The firmware tries disks and network interfaces in ascending order of this number."""


@dataclass(frozen=True, kw_only=True)
class Nic:
    network: str
    """What it was connected to, in words."""
    mac: str | None = None
    model: str = "virtio"
    """`virtio`, or what QEMU calls it, such as `e1000`."""
    boot_index: int | None = None

    def __post_init__(self) -> None:
        if not _IDENTIFIER.fullmatch(self.model) or (self.mac is not None and not _MAC.fullmatch(self.mac)):
            raise DefinitionError(
                "the VM configuration has an invalid model or MAC address for the network interface "
                f"{self.model!r}"
            )

    def closest_model(self, supported: Collection[str]) -> str:
        """The model, or the nearest that a hypervisor knows. All of them know the two."""
        if self.model in supported:
            return self.model
        return "virtio" if self.model.startswith("virtio") else "e1000"


@dataclass(frozen=True, kw_only=True)
class KernelBoot:
    """A kernel that the host gives to the machine."""

    kernel: str
    initrd: str | None
    cmdline: str

    @property
    def files(self) -> list[str]:
        return [each for each in (self.kernel, self.initrd) if each]

    def relocated(self, prefix: str) -> KernelBoot:
        """The same with files that lie in the folder of the copy, where a person puts them."""
        initrd = None if self.initrd is None else prefix + local_file_name(self.initrd, "initrd")
        return KernelBoot(
            kernel=prefix + local_file_name(self.kernel, "kernel"), initrd=initrd, cmdline=self.cmdline
        )


@dataclass(frozen=True, kw_only=True)
class Hardware:
    memory_mib: int
    vcpus: int
    cpu_model: str | None
    """The model; None: nobody chose one."""
    architecture: str = "x86_64"
    chipset: str = "q35"
    """`q35` or `pc`, and for other architectures what QEMU calls it."""
    uefi: bool = False
    secure_boot: bool = False
    emulated: bool = False
    """Whether its processors are software, as where the host can't lend its own."""
    disks: tuple[HardDisk, ...]
    """In the order in which the guest finds them."""
    nics: tuple[Nic, ...] = ()
    boot: KernelBoot | None = None
    """None: the firmware boots it."""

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
    """What is to be otherwise than at the old place. None: as it was, where the hypervisor is the same."""

    network: str | None = None
    storage: str | None = None
    """A class or a pool, where disks go to one."""
    cpu_model: str | None = None
    directory: str | None = None
    instant_recovery: bool = False
    """Whether it is to run before its disks are there."""


@dataclass(frozen=True, kw_only=True)
class Difference:
    """Something that a host has otherwise, and that is to be looked at."""

    what: str
    """Such as `network`."""
    was: str
    now: str
    """What the commands have in its place."""
    change: str
    """How it gets another one."""

    def __str__(self) -> str:
        return f"{self.what}: {self.was} on the source, {self.now} on the target"


def name_set(text: str) -> frozenset[str]:
    return frozenset(text.split())


ARCHITECTURES: Final = name_set(
    "aarch64 alpha arm avr cris hppa i386 loongarch64 m68k microblaze microblazeel mips mips64 mips64el "
    "mipsel nios2 or1k ppc ppc64 riscv32 riscv64 rx s390x sh4 sh4eb sparc sparc64 tricore x86_64 xtensa "
    "xtensaeb"
)
"""Those of QEMU's programs."""


def qemu_program(path: str) -> str | None:
    """The program of QEMU that this is; None for any other one."""
    name = PurePosixPath(path).name
    if path == _RED_HAT_QEMU:
        return path
    is_system_emulator = name.startswith(_QEMU_PREFIX) and name.removeprefix(_QEMU_PREFIX) in ARCHITECTURES
    return name if is_system_emulator or name in KVM_PROGRAMS else None


def architecture(program: str) -> str:
    return program.removeprefix(_QEMU_PREFIX) if program.startswith(_QEMU_PREFIX) else "x86_64"


def local_file_name(path: str, fallback: str) -> str:
    """What a file of the old host is called in the folder of the copy. `otherwise` takes the place of a name
    that means something else there."""
    name = PurePosixPath(path).name
    usable = (
        _SAFE_FILE_NAME.fullmatch(name)
        and name.isprintable()
        and not name.lower().endswith(_RESERVED_SUFFIXES)
    )
    return name if usable else fallback


def is_firmware(path: str) -> bool:
    """Whether packages put firmware there, which is the same for everybody and no secret."""
    return _FIRMWARE_PATH.fullmatch(path) is not None

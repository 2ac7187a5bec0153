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

_WORD: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")
_MAC: Final = re.compile(r"[0-9A-Fa-f]{2}(:[0-9A-Fa-f]{2}){5}")

LENDS_PROCESSORS: Final = frozenset({"kvm", "qemu-kvm"})
"""Distributions call it so where it uses KVM without being told."""

VARIABLES: Final = "nvram.fd"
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
_MAX_PROCESSORS: Final = 8192
_MAX_MEBIBYTES: Final = 1 << 28
_MAX_MESSAGE: Final = 300

_SYSTEM: Final = "qemu-system-"
_OUTSIDE_OF_PATH: Final = "/usr/libexec/qemu-kvm"
"""The only one that Red Hat's distributions have."""

_FILE: Final = re.compile(r"[A-Za-z0-9_][^/:,=]{0,99}")
_COPY_S_OWN: Final = (".qcow2", ".part", ".raw", ".xml", ".json", ".txt")
_FIRMWARE: Final = re.compile(r"/usr/share/(?:[\w+-]+/+){1,3}[\w+-][\w.+-]*\.(?:fd|bin|rom)")


class DefinitionError(ValueError):
    """The definition of a machine can't be read; the message says why."""

    def __init__(self, message: str) -> None:
        super().__init__(shortened(message))


def shortened(text: str) -> str:
    """Cut text that quotes a VM configuration to a length that suits a message."""
    return text if len(text) <= _MAX_MESSAGE else f"{text[: _MAX_MESSAGE - 3]}..."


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
        if not _WORD.fullmatch(self.model) or (self.mac is not None and not _MAC.fullmatch(self.mac)):
            raise DefinitionError(
                "the VM configuration has an invalid model or MAC address for the network interface "
                f"{self.model!r}"
            )

    def model_among(self, known: Collection[str]) -> str:
        """The model, or the nearest that a hypervisor knows. All of them know the two."""
        if self.model in known:
            return self.model
        return "virtio" if self.model.startswith("virtio") else "e1000"


@dataclass(frozen=True, kw_only=True)
class Boot:
    """A kernel that the host gives to the machine."""

    kernel: str
    first_files: str | None
    words: str

    @property
    def files(self) -> list[str]:
        return [each for each in (self.kernel, self.first_files) if each]

    def below(self, folder: str) -> Boot:
        """The same with files that lie in the folder of the copy, where a person puts them."""
        first = None if self.first_files is None else folder + file_here(self.first_files, "initrd")
        return Boot(kernel=folder + file_here(self.kernel, "kernel"), first_files=first, words=self.words)


@dataclass(frozen=True, kw_only=True)
class Hardware:
    mebibytes: int
    processors: int
    processor: str | None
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
    boot: Boot | None = None
    """None: the firmware boots it."""

    def __post_init__(self) -> None:
        if self.architecture not in ARCHITECTURES or not _WORD.fullmatch(self.chipset):
            words = f"architecture {self.architecture!r} and machine type {self.chipset!r}"
            raise DefinitionError(f"the VM configuration has {words}, which QEMU does not support")
        for what, count, least, most in (
            ("MiB of memory", self.mebibytes, 1, _MAX_MEBIBYTES),
            ("CPUs", self.processors, 1, _MAX_PROCESSORS),
            ("network interfaces", len(self.nics), 0, MAX_NICS),
        ):
            if not least <= count <= most:
                raise DefinitionError(f"the VM configuration has {count} {what}; expected {least} to {most}")


@dataclass(frozen=True, kw_only=True)
class Wishes:
    """What is to be otherwise than at the old place. None: as it was, where the hypervisor is the same."""

    network: str | None = None
    storage: str | None = None
    """A class or a pool, where disks go to one."""
    processor: str | None = None
    folder: str | None = None
    at_once: bool = False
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


def words(text: str) -> frozenset[str]:
    return frozenset(text.split())


ARCHITECTURES: Final = words(
    "aarch64 alpha arm avr cris hppa i386 loongarch64 m68k microblaze microblazeel mips mips64 mips64el "
    "mipsel nios2 or1k ppc ppc64 riscv32 riscv64 rx s390x sh4 sh4eb sparc sparc64 tricore x86_64 xtensa "
    "xtensaeb"
)
"""Those of QEMU's programs."""


def qemu_program(word: str) -> str | None:
    """The program of QEMU that this is; None for any other one."""
    name = PurePosixPath(word).name
    if word == _OUTSIDE_OF_PATH:
        return word
    system = name.startswith(_SYSTEM) and name.removeprefix(_SYSTEM) in ARCHITECTURES
    return name if system or name in LENDS_PROCESSORS else None


def architecture(program: str) -> str:
    return program.removeprefix(_SYSTEM) if program.startswith(_SYSTEM) else "x86_64"


def file_here(path: str, otherwise: str) -> str:
    """What a file of the old host is called in the folder of the copy. `otherwise` takes the place of a name
    that means something else there."""
    name = PurePosixPath(path).name
    usable = _FILE.fullmatch(name) and name.isprintable() and not name.lower().endswith(_COPY_S_OWN)
    return name if usable else otherwise


def is_firmware(path: str) -> bool:
    """Whether packages put firmware there, which is the same for everybody and no secret."""
    return _FIRMWARE.fullmatch(path) is not None

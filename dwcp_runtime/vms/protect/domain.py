"""Parses libvirt domain XML, and builds the XML for pull backups and checkpoints. No I/O."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final
from xml.etree import ElementTree
from xml.etree.ElementTree import Element, SubElement

from dwcp_runtime.vms.protect.disk_identity import Layer

BITMAP: Final = "changes"

NVRAM_LABEL: Final = "the UEFI variables"
TPM_LABEL: Final = "the TPM state"
"""The names of the firmware state in user-facing messages."""

_MIN_QCOW2_VERSION_WITH_BITMAPS: Final = 3
"""The first qcow2 version with dirty bitmaps: https://www.qemu.org/docs/master/interop/qcow2.html."""


@dataclass(frozen=True, kw_only=True)
class DomainDisk:
    name: str
    supports_bitmaps: bool
    """True if libvirt can track changed blocks on the disk, which requires qcow2 version 3."""
    path: str | None = None
    """The disk's file or block device on this host, if it has one."""
    encrypted: bool = False
    """True if the host decrypts the disk, or one of its backing images, for the guest."""
    backing: tuple[Layer, ...] = ()
    """Its backing images, from top to bottom."""


@dataclass(frozen=True, kw_only=True)
class Domain:
    """The parts of a libvirt domain's configuration that replication needs."""

    domain_id: int
    name: str
    uuid: str
    disks: tuple[DomainDisk, ...]
    has_iothreads: bool
    nvram_path: str | None = None
    """The file that holds the UEFI variables."""
    has_tpm: bool = False
    """True if libvirt stores TPM state for the VM."""
    unsupported_state: tuple[str, ...] = ()
    """The firmware state that cannot be replicated, each entry with its reason."""
    display_password: bool = False

    @property
    def encrypted_disks(self) -> list[str]:
        return [each.name for each in self.disks if each.encrypted]


def parse_domain(xml: str) -> Domain:
    """Parse the output of `virsh dumpxml`. Drives with removable media are not counted as disks."""
    root = ElementTree.fromstring(xml)
    nvram_path, nvram_problem = _parse_nvram(root.find("os/nvram"))
    has_tpm, tpm_problem = _parse_tpm(root.find("devices/tpm"))
    disks = [each for each in root.iterfind("devices/disk") if each.get("device", "disk") in ("disk", "lun")]
    return Domain(
        domain_id=int(root.get("id", "-1")),
        name=root.findtext("name", ""),
        uuid=root.findtext("uuid", ""),
        disks=tuple(_parse_disk(each) for each in disks),
        has_iothreads=any(
            each.get("iothread") or each.find("iothreads") is not None
            for each in root.iterfind("devices//driver")
        ),
        nvram_path=nvram_path,
        has_tpm=has_tpm,
        unsupported_state=tuple(reason for reason in (nvram_problem, tpm_problem) if reason),
        display_password=any(each.get("passwd") for each in root.iterfind("devices/graphics")),
    )


def _parse_nvram(nvram: Element | None) -> tuple[str | None, str | None]:
    """Return the path of the NVRAM file, or None and the reason why it cannot be replicated."""
    if nvram is None:
        return None, None
    source = nvram.find("source")
    path = (nvram.text or "").strip() if source is None else source.get("file")
    if not path or nvram.get("format", "raw") != "raw":
        return None, f"{NVRAM_LABEL}: they are not stored in a raw file"
    return path, None


def _parse_tpm(tpm: Element | None) -> tuple[bool, str | None]:
    """Return whether the VM has TPM state that can be replicated, and the reason if it cannot be."""
    backend = None if tpm is None else tpm.find("backend")
    if backend is None:
        return False, None
    if backend.get("type") != "emulator":
        return False, f"{TPM_LABEL}: the VM uses the host's TPM"
    if backend.get("version", "2.0") != "2.0" or list(backend.iterfind("encryption")):
        return False, f"{TPM_LABEL}: the TPM is version 1.2, or its state is encrypted with a libvirt secret"
    if backend.find("source") is not None:
        return False, f"{TPM_LABEL}: it is stored in a custom location"
    return True, None


def exclude_disks(domain: Domain, patterns: Iterable[str]) -> Domain:
    """Return the domain without the disks whose names match one of the shell patterns."""
    included = [
        each for each in domain.disks if not any(fnmatchcase(each.name, pattern) for pattern in patterns)
    ]
    return replace(domain, disks=tuple(included))


def _parse_disk(disk: Element) -> DomainDisk:
    target, driver = disk.find("target"), disk.find("driver")
    assert target is not None
    supports_bitmaps = driver is not None and driver.get("type") == "qcow2" and disk.find("readonly") is None
    return DomainDisk(
        name=target.get("dev", ""),
        supports_bitmaps=supports_bitmaps,
        path=_path(disk),
        encrypted=any(True for _ in disk.iter("encryption")),
        backing=tuple(_backing(disk)),
    )


def _path(image: Element) -> str | None:
    source = image.find("source")
    return None if source is None else source.get("file") or source.get("dev")


def _backing(disk: Element) -> Iterator[Layer]:
    """The XML of a running domain lists the whole chain, and ends it with an empty element."""
    return map(_layer, disk.iterfind(".//backingStore[source]"))


def _layer(image: Element) -> Layer:
    parts = [part for child in image if child.tag != "backingStore" for part in child.iter()]
    source = " ".join(f"{part.tag}{sorted(part.attrib.items())}" for part in parts)
    return Layer(source=source, path=_path(image))


def file_layer(path: str, image_format: str) -> Layer:
    """Describe a backing file as the XML of a running domain would."""
    image = Element("backingStore")
    SubElement(image, "format", type=image_format)
    SubElement(image, "source", file=path)
    return _layer(image)


def has_autostart(info: str) -> bool:
    """Parse the output of `virsh dominfo`."""
    return re.search(r"^Autostart: +enable", info, re.MULTILINE) is not None


def is_old_qcow2(header: bytes) -> bool:
    """Return whether this is the header of a qcow2 file without bitmap support (`compat: 0.10`)."""
    return header[:4] == b"QFI\xfb" and int.from_bytes(header[4:8]) < _MIN_QCOW2_VERSION_WITH_BITMAPS


def backup_xml(
    disks: Sequence[DomainDisk], *, socket: Path, scratch: Mapping[str, Path], since: Mapping[str, str]
) -> str:
    """Build the XML of a pull backup. `since` maps each incremental disk to its base checkpoint."""
    root = Element("domainbackup", mode="pull")
    SubElement(root, "server", transport="unix", socket=str(socket))
    disk_list = SubElement(root, "disks")
    for disk in disks:
        attributes = {"backupmode": "full"}
        if disk.name in since:
            attributes = {
                "backupmode": "incremental",
                "incremental": since[disk.name],
                "exportbitmap": BITMAP,
            }
        element = SubElement(
            disk_list, "disk", {"name": disk.name, "backup": "yes", "type": "file", **attributes}
        )
        element.set("exportname", disk.name)
        SubElement(element, "scratch", file=str(scratch[disk.name]))
    return ElementTree.tostring(root, encoding="unicode")


def checkpoint_xml(disk: str, name: str, *, redefine: bool = False) -> str:
    """Build the XML of a checkpoint for one disk. libvirt requires a creation time to redefine one."""
    root = Element("domaincheckpoint")
    SubElement(root, "name").text = name
    if redefine:
        SubElement(root, "creationTime").text = "1"
    SubElement(SubElement(root, "disks"), "disk", name=disk, checkpoint="bitmap", bitmap=name)
    return ElementTree.tostring(root, encoding="unicode")

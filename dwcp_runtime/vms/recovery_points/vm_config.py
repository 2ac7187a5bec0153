"""What the definition of a machine tells of it: its UUID, its starts, and the disks that its copy has not.

Whoever starts a copy gives the machine a new mark at random, behind those that it had. Every copy of the
machine brings its definition, and so all of its marks. libvirt keeps them in the domain's metadata, in a
namespace of their own: https://libvirt.org/formatdomain.html. A plain QEMU has them among the words that its
board tells the guest: `-smbios type=11`. Proxmox VE has them in the notes of a machine. Pure.
"""

from __future__ import annotations

import json
import re
import secrets
from collections.abc import Collection, Iterable
from contextlib import suppress
from functools import lru_cache
from itertools import pairwise
from typing import Final, TypeAlias
from xml.etree import ElementTree
from xml.etree.ElementTree import Element, SubElement, register_namespace

from dwcp_runtime.vms.recovery_points import limits, proxmox_config
from dwcp_runtime.vms.recovery_points.proxmox_config import notes
from dwcp_runtime.vms.recovery_points.record import Record, is_disk_name

Starts: TypeAlias = tuple[str, ...]
"""Marks, the last start's at the end. None: nobody has started a copy, or not with a mark."""

PATTERN: Final = r"[0-9a-f]{32}"
"""Of one mark."""

MOST: Final = 16
"""Marks that a definition has: a board's words are few."""

NAMESPACE: Final = "https://novacron.io/starts"

_WORD: Final = "novacron:start="
_WRITTEN: Final = re.compile(rf"{PATTERN}(?:\.{PATTERN})*")
_IN_WORDS: Final = re.compile(rf"{_WORD}({_WRITTEN.pattern})")
_ELEMENT: Final = f"{{{NAMESPACE}}}starts"

_NEW_AT_EACH_START: Final = frozenset({"containerDisk", "emptyDisk", "ephemeral"})
"""Volumes of KubeVirt's machines, which are in no copy."""

_ON_PVC: Final = frozenset({"persistentVolumeClaim", "dataVolume"})

_MALFORMED: Final = (
    ElementTree.ParseError,
    ValueError,
    LookupError,
    TypeError,
    AttributeError,
    RecursionError,
)
"""What reading a definition raises if it does not have the hypervisor's structure."""

register_namespace("novacron", NAMESPACE)


def with_new(before: Iterable[str]) -> Starts:
    """Those of a machine that is about to start."""
    return joined(before, [secrets.token_hex(16)])[-MOST:]


def joined(*some: Iterable[str]) -> Starts:
    """Each once, in the order in which they came first."""
    return tuple(dict.fromkeys(each for one in some for each in one))


def starts_of(record: Record) -> Starts:
    """As the host tells them, which may write there what it likes."""
    with suppress(*_MALFORMED):
        if record.hypervisor == "qemu":
            words = json.loads(record.definition)
            texts = [_IN_WORDS.findall(value) for option, value in pairwise(words) if _is_smbios(option)]
            return _read(text for some in texts for text in some)
        if record.hypervisor == "proxmox":
            return _read(_IN_WORDS.findall(notes(record.definition)))
        return starts_in_domain(record.definition)
    return ()


def starts_in_domain(definition: str) -> Starts:
    """Those that libvirt's definition has. ElementTree.ParseError."""
    root = ElementTree.fromstring(definition)
    return _read(each.text or "" for each in root.iterfind(f"metadata/{_ELEMENT}"))


def _is_smbios(option: str) -> bool:
    return option in ("-smbios", "--smbios")


def _read(texts: Iterable[str]) -> Starts:
    return joined(*(text.split(".") for text in texts if _WRITTEN.fullmatch(text)))[-MOST:]


def into_domain(definition: str, starts: Starts) -> str:
    """The same definition of libvirt with these marks, and no other metadata."""
    root = ElementTree.fromstring(definition)
    for each in root.findall("metadata"):
        root.remove(each)
    metadata = Element("metadata")
    SubElement(metadata, _ELEMENT).text = ".".join(starts)
    root.insert(1, metadata)
    ElementTree.indent(root)
    return ElementTree.tostring(root, encoding="unicode") + "\n"


def into_words(words: Iterable[list[str]], starts: Starts) -> list[list[str]]:
    """The same options of QEMU with these marks in the place of others."""
    others = [each for each in words if not (_is_smbios(each[0]) and _WORD in each[-1])]
    return [*others, ["-smbios", f"type=11,value={in_words(starts)}"]]


def in_words(starts: Starts) -> str:
    return f"{_WORD}{'.'.join(starts)}"


def uuid_of(record: Record) -> str | None:
    """As the definition has it."""
    with suppress(*_MALFORMED):
        if record.hypervisor == "kubevirt":
            return str(json.loads(record.definition)["metadata"]["uid"])
        if record.hypervisor == "proxmox":
            return proxmox_config.identity(record.vm, record.definition)
        if record.hypervisor == "qemu":
            words = pairwise(json.loads(record.definition))
            return next((uuid.lower() for option, uuid in words if option in ("-uuid", "--uuid")), None)
        return (ElementTree.fromstring(record.definition).findtext("uuid") or "").strip().lower() or None
    return None


def left_out(record: Record) -> tuple[str, ...]:
    """Disks that the machine had and its copy has not, by the names of the hypervisor. Nobody can leave out
    those of a QEMU without libvirt."""
    return disks_without_copy(
        record.hypervisor, record.definition, frozenset(disk.name for disk in record.disks)
    )


@lru_cache(maxsize=1000)
def disks_without_copy(hypervisor: str, definition: str, copied: Collection[str]) -> tuple[str, ...]:
    """The hard disks of a definition but for those."""
    names: Iterable[object] = ()
    # A host may write there what it likes.
    with suppress(*_MALFORMED):
        if hypervisor == "proxmox":
            names = proxmox_config.disks(proxmox_config.options(definition))
        elif hypervisor == "libvirt":
            disks = ElementTree.fromstring(definition).findall("devices/disk")
            hard = [each.find("target") for each in disks if each.get("device", "disk") in ("disk", "lun")]
            names = [target.get("dev", "") for target in hard if target is not None]
        elif hypervisor == "kubevirt":
            spec = json.loads(definition)["spec"]["template"]["spec"]
            lost = {each["name"] for each in spec["volumes"] if _NEW_AT_EACH_START.intersection(each)}
            devices = spec["domain"]["devices"]["disks"]
            names = [each["name"] for each in devices if each["name"] in lost and "cdrom" not in each]
            claimed = {each["name"] for each in spec["volumes"] if _ON_PVC.intersection(each)}
            shares = spec["domain"]["devices"].get("filesystems") or ()
            names += [each["name"] for each in shares if each["name"] in claimed]
    missing = [each for each in names if isinstance(each, str) and each not in copied]
    return tuple(each if is_disk_name(each) else "?" for each in missing[: limits.MAX_DISKS])

"""Read a VM's UUID, failover IDs and excluded disks from its configuration, and write failover IDs. No I/O.

Each failover appends a new random failover ID to those that the VM already has. Every recovery point includes
the VM configuration, and therefore all of its failover IDs. Their location depends on the hypervisor:

- libvirt: the domain's metadata, in a separate namespace (https://libvirt.org/formatdomain.html).
- Standalone QEMU: an SMBIOS OEM string (`-smbios type=11`).
- Proxmox VE: the VM's notes.
"""

from __future__ import annotations

import json
import re
import secrets
from collections.abc import Collection, Iterable
from contextlib import suppress
from functools import lru_cache
from itertools import pairwise
from typing import Final
from xml.etree import ElementTree
from xml.etree.ElementTree import Element, SubElement, register_namespace

from dwcp_runtime.vms.recovery_points import limits, proxmox_config
from dwcp_runtime.vms.recovery_points.proxmox_config import notes
from dwcp_runtime.vms.recovery_points.record import Record, is_disk_name

type FailoverIds = tuple[str, ...]
"""A VM's failover IDs, the latest last. Empty if the VM has never failed over, or only without an ID."""

FAILOVER_ID_PATTERN: Final = r"[0-9a-f]{32}"
"""Matches one failover ID."""

MAX_FAILOVER_IDS: Final = 16
"""Failover IDs that a VM configuration retains. Space in SMBIOS strings is limited."""

NAMESPACE: Final = "https://novacron.io/starts"

_TAG_PREFIX: Final = "novacron:start="
_ID_LIST: Final = re.compile(rf"{FAILOVER_ID_PATTERN}(?:\.{FAILOVER_ID_PATTERN})*")
_TAG: Final = re.compile(rf"{_TAG_PREFIX}({_ID_LIST.pattern})")
_ELEMENT: Final = f"{{{NAMESPACE}}}starts"

_EPHEMERAL_VOLUMES: Final = frozenset({"containerDisk", "emptyDisk", "ephemeral"})
"""KubeVirt volume types that are recreated at each start, and that no recovery point includes."""

_PVC_VOLUMES: Final = frozenset({"persistentVolumeClaim", "dataVolume"})

_PARSE_ERRORS: Final = (
    ElementTree.ParseError,
    ValueError,
    LookupError,
    TypeError,
    AttributeError,
    RecursionError,
)
"""What reading a definition raises if it does not have the hypervisor's structure."""

register_namespace("novacron", NAMESPACE)


def append_new_failover_id(previous_ids: Iterable[str]) -> FailoverIds:
    """Return the failover IDs for a VM that is about to fail over: the previous ones and a new random one."""
    return merge_failover_ids(previous_ids, [secrets.token_hex(16)])[-MAX_FAILOVER_IDS:]


def merge_failover_ids(*id_lists: Iterable[str]) -> FailoverIds:
    """Concatenate lists of failover IDs, keeping only the first occurrence of each ID."""
    return tuple(dict.fromkeys(each for ids in id_lists for each in ids))


def read_failover_ids(record: Record) -> FailoverIds:
    """Return the failover IDs in a record. They are untrusted, because the host can write anything there."""
    with suppress(*_PARSE_ERRORS):
        if record.hypervisor == "qemu":
            argv = json.loads(record.definition)
            texts = [_TAG.findall(value) for option, value in pairwise(argv) if _is_smbios(option)]
            return _parse_ids(text for matches in texts for text in matches)
        if record.hypervisor == "proxmox":
            return _parse_ids(_TAG.findall(notes(record.definition)))
        return failover_ids_in_domain(record.definition)
    return ()


def failover_ids_in_domain(definition: str) -> FailoverIds:
    """Return the failover IDs in libvirt domain XML. Raises ElementTree.ParseError."""
    root = ElementTree.fromstring(definition)
    return _parse_ids(each.text or "" for each in root.iterfind(f"metadata/{_ELEMENT}"))


def _is_smbios(option: str) -> bool:
    return option in ("-smbios", "--smbios")


def _parse_ids(texts: Iterable[str]) -> FailoverIds:
    return merge_failover_ids(*(text.split(".") for text in texts if _ID_LIST.fullmatch(text)))[
        -MAX_FAILOVER_IDS:
    ]


def tag_domain_xml(definition: str, failover_ids: FailoverIds) -> str:
    """Return the domain XML with these failover IDs as its only metadata."""
    root = ElementTree.fromstring(definition)
    for each in root.findall("metadata"):
        root.remove(each)
    metadata = Element("metadata")
    SubElement(metadata, _ELEMENT).text = ".".join(failover_ids)
    root.insert(1, metadata)
    ElementTree.indent(root)
    return ElementTree.tostring(root, encoding="unicode") + "\n"


def tag_qemu_options(options: Iterable[list[str]], failover_ids: FailoverIds) -> list[list[str]]:
    """Return the QEMU options with these failover IDs in place of any existing ones."""
    others = [each for each in options if not (_is_smbios(each[0]) and _TAG_PREFIX in each[-1])]
    return [*others, ["-smbios", f"type=11,value={format_failover_tag(failover_ids)}"]]


def format_failover_tag(failover_ids: FailoverIds) -> str:
    """Return the text that stores failover IDs in an SMBIOS string or in Proxmox VE notes."""
    return f"{_TAG_PREFIX}{'.'.join(failover_ids)}"


def read_vm_uuid(record: Record) -> str | None:
    """Return the VM's UUID according to its configuration, or None if it has none or cannot be parsed."""
    with suppress(*_PARSE_ERRORS):
        if record.hypervisor == "kubevirt":
            return str(json.loads(record.definition)["metadata"]["uid"])
        if record.hypervisor == "proxmox":
            return proxmox_config.identity(record.vm, record.definition)
        if record.hypervisor == "qemu":
            pairs = pairwise(json.loads(record.definition))
            return next((uuid.lower() for option, uuid in pairs if option in ("-uuid", "--uuid")), None)
        return (ElementTree.fromstring(record.definition).findtext("uuid") or "").strip().lower() or None
    return None


def excluded_disks(record: Record) -> tuple[str, ...]:
    """Return the hypervisor's names of the VM's disks that the recovery point does not include.

    The disks of a standalone QEMU cannot be excluded.
    """
    return unreplicated_disks(
        record.hypervisor, record.definition, frozenset(disk.name for disk in record.disks)
    )


@lru_cache(maxsize=1000)
def unreplicated_disks(hypervisor: str, definition: str, replicated: Collection[str]) -> tuple[str, ...]:
    """Return the hard disks in a VM configuration that are not among the `replicated` ones."""
    names: Iterable[object] = ()
    # The configuration comes from the host and can contain anything.
    with suppress(*_PARSE_ERRORS):
        if hypervisor == "proxmox":
            names = proxmox_config.disks(proxmox_config.options(definition))
        elif hypervisor == "libvirt":
            disks = ElementTree.fromstring(definition).findall("devices/disk")
            targets = [each.find("target") for each in disks if each.get("device", "disk") in ("disk", "lun")]
            names = [target.get("dev", "") for target in targets if target is not None]
        elif hypervisor == "kubevirt":
            spec = json.loads(definition)["spec"]["template"]["spec"]
            ephemeral = {each["name"] for each in spec["volumes"] if _EPHEMERAL_VOLUMES.intersection(each)}
            devices = spec["domain"]["devices"]["disks"]
            names = [each["name"] for each in devices if each["name"] in ephemeral and "cdrom" not in each]
            on_pvc = {each["name"] for each in spec["volumes"] if _PVC_VOLUMES.intersection(each)}
            shares = spec["domain"]["devices"].get("filesystems") or ()
            names += [each["name"] for each in shares if each["name"] in on_pvc]
    missing = [each for each in names if isinstance(each, str) and each not in replicated]
    return tuple(each if is_disk_name(each) else "?" for each in missing[: limits.MAX_DISKS])

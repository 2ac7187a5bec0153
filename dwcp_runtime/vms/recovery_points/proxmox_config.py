"""What Proxmox VE keeps of a machine: https://pve.proxmox.com/pve-docs/qm.conf.5.html. Notes, options, then
sections with changes that wait and with snapshots. Pure.

A copy has what is before the sections.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from typing import Final
from urllib.parse import unquote
from uuid import UUID, uuid5

from dwcp_runtime.vms.qemu_options import parse_properties

_OPTION: Final = re.compile(r"([a-z][a-z_]*\d*):(.*)")
_DISK: Final = re.compile(r"(?:ide|sata|scsi|virtio)\d+")

_FREEZE_KEYS: Final = ("freeze-fs", "freeze-fs-on-backup", "guest-fsfreeze")
_FALSE: Final = ("0", "off", "no", "false")
"""The values that Proxmox VE reads as false (`parse_boolean` in pve-common)."""

_IDENTITY_PREFIX: Final = "novacron:machine="
_IDENTITY_TAG: Final = re.compile(rf"{_IDENTITY_PREFIX}([0-9a-f-]{{36}})@(\d+)")


def strip_sections(text: str) -> str:
    """What is before the sections."""
    return re.split(r"^\[", text, maxsplit=1, flags=re.MULTILINE)[0]


def options(text: str) -> Mapping[str, str]:
    matches = map(_OPTION.fullmatch, strip_sections(text).splitlines())
    return {each[1]: each[2].strip() for each in matches if each}


def notes(text: str) -> str:
    """What people, and whoever started a copy, have written there."""
    return "\n".join(unquote(line[1:]) for line in strip_sections(text).splitlines() if line.startswith("#"))


def user_notes(text: str) -> str:
    return "\n".join(line for line in notes(text).splitlines() if not line.startswith("novacron:"))


def identity_tag(uuid: str) -> str:
    """The words by which notes say that a machine is the one with this UUID. Its number has to follow."""
    return f"{_IDENTITY_PREFIX}{uuid}@"


def disks(vm_options: Mapping[str, str]) -> tuple[str, ...]:
    """Those of the options that are hard disks."""
    return tuple(
        name
        for name, value in vm_options.items()
        if _DISK.fullmatch(name) and parse_properties(value, "file").get("media", "disk") == "disk"
    )


def may_freeze(vm_options: Mapping[str, str]) -> bool:
    """Whether the guest's file systems may be frozen: `freeze-fs` of `agent`, by any of its names."""
    agent = parse_properties(vm_options.get("agent", ""), "enabled")
    return all(agent.get(name, "1").lower() not in _FALSE for name in _FREEZE_KEYS)


def identity(vmid: str, text: str) -> str | None:
    """The UUID by which a store knows the machine; None: nothing tells it from the next one of its number.

    A number is used again, and a machine that is restored beside the old one has its UUID. So it takes both.
    A copy that was started under another number is still the same machine: its notes say so, and are of no
    account where they were copied to a third one."""
    tag = _IDENTITY_TAG.search(notes(text))
    if tag and tag[2] == vmid:
        return tag[1]
    vm_options = options(text)
    base_uuid = parse_properties(vm_options.get("smbios1", "")).get("uuid") or vm_options.get("vmgenid", "")
    try:
        return str(uuid5(UUID(base_uuid), vmid))
    except ValueError:
        return None


def split_args(arguments: str) -> list[str]:
    """The words that `args` gives to QEMU; none where they can't be told apart."""
    try:
        return shlex.split(arguments)
    except ValueError:
        return []

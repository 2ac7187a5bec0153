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

from dwcp_runtime.vms.qemu_options import parts

_OPTION: Final = re.compile(r"([a-z][a-z_]*\d*):(.*)")
_DISK: Final = re.compile(r"(?:ide|sata|scsi|virtio)\d+")

_FREEZES: Final = ("freeze-fs", "freeze-fs-on-backup", "guest-fsfreeze")
_FALSE: Final = ("0", "off", "no", "false")
"""The values that Proxmox VE reads as false (`parse_boolean` in pve-common)."""

_MACHINE: Final = "novacron:machine="
_IS_MACHINE: Final = re.compile(rf"{_MACHINE}([0-9a-f-]{{36}})@(\d+)")


def first_part(text: str) -> str:
    """What is before the sections."""
    return re.split(r"^\[", text, maxsplit=1, flags=re.MULTILINE)[0]


def options(text: str) -> Mapping[str, str]:
    found = map(_OPTION.fullmatch, first_part(text).splitlines())
    return {each[1]: each[2].strip() for each in found if each}


def notes(text: str) -> str:
    """What people, and whoever started a copy, have written there."""
    return "\n".join(unquote(line[1:]) for line in first_part(text).splitlines() if line.startswith("#"))


def notes_of_people(text: str) -> str:
    return "\n".join(line for line in notes(text).splitlines() if not line.startswith("novacron:"))


def is_machine(uuid: str) -> str:
    """The words by which notes say that a machine is the one with this UUID. Its number has to follow."""
    return f"{_MACHINE}{uuid}@"


def disks(found: Mapping[str, str]) -> tuple[str, ...]:
    """Those of the options that are hard disks."""
    return tuple(
        name
        for name, value in found.items()
        if _DISK.fullmatch(name) and parts(value, "file").get("media", "disk") == "disk"
    )


def may_freeze(found: Mapping[str, str]) -> bool:
    """Whether the guest's file systems may be frozen: `freeze-fs` of `agent`, by any of its names."""
    agent = parts(found.get("agent", ""), "enabled")
    return all(agent.get(name, "1").lower() not in _FALSE for name in _FREEZES)


def identity(number: str, text: str) -> str | None:
    """The UUID by which a store knows the machine; None: nothing tells it from the next one of its number.

    A number is used again, and a machine that is restored beside the old one has its UUID. So it takes both.
    A copy that was started under another number is still the same machine: its notes say so, and are of no
    account where they were copied to a third one."""
    known = _IS_MACHINE.search(notes(text))
    if known and known[2] == number:
        return known[1]
    found = options(text)
    own = parts(found.get("smbios1", "")).get("uuid") or found.get("vmgenid", "")
    try:
        return str(uuid5(UUID(own), number))
    except ValueError:
        return None


def words(arguments: str) -> list[str]:
    """The words that `args` gives to QEMU; none where they can't be told apart."""
    try:
        return shlex.split(arguments)
    except ValueError:
        return []

"""Parse a Proxmox VE VM configuration: https://pve.proxmox.com/pve-docs/qm.conf.5.html. No I/O.

The file has notes, then options, then sections for pending changes and snapshots. A recovery point includes
only the part before the sections.

The last line of a recovery point's notes is `#novacron:firewall=on` or `off`. Without it, the VM's firewall
counts as enabled. Releases before 4.0.0 drop the line in a failover.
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

_FIREWALL_PREFIX: Final = "novacron:firewall="


def strip_sections(text: str) -> str:
    """Return the configuration without its sections for pending changes and snapshots."""
    return re.split(r"^\[", text, maxsplit=1, flags=re.MULTILINE)[0]


def options(text: str) -> Mapping[str, str]:
    matches = map(_OPTION.fullmatch, strip_sections(text).splitlines())
    return {each[1]: each[2].strip() for each in matches if each}


def notes(text: str) -> str:
    """Return the VM's notes, including the lines that a failover script has added."""
    return "\n".join(unquote(line[1:]) for line in strip_sections(text).splitlines() if line.startswith("#"))


def user_notes(text: str) -> str:
    return "\n".join(line for line in notes(text).splitlines() if not line.startswith("novacron:"))


def identity_tag(uuid: str) -> str:
    """Return the line in a VM's notes that pins its UUID. The caller must append the VM ID."""
    return f"{_IDENTITY_PREFIX}{uuid}@"


def with_firewall_state(text: str, *, is_enabled: bool) -> str:
    """Append a line of notes that says whether the firewall is enabled, which the configuration omits."""
    return f"{text}#{_FIREWALL_PREFIX}{'on' if is_enabled else 'off'}\n"


def may_have_firewall(text: str) -> bool:
    """Return False only if the source host has recorded that the VM's firewall was disabled.

    The `firewall` flag of an interface does not tell, because the web interface sets it by default.
    """
    return notes(text).rpartition("\n")[2] != f"{_FIREWALL_PREFIX}off"


def disks(vm_options: Mapping[str, str]) -> tuple[str, ...]:
    """Return the names of the options that are hard disks."""
    return tuple(
        name
        for name, value in vm_options.items()
        if _DISK.fullmatch(name) and parse_properties(value, "file").get("media", "disk") == "disk"
    )


def may_freeze(vm_options: Mapping[str, str]) -> bool:
    """Return whether the guest may be quiesced, according to `freeze-fs` of `agent` or one of its aliases."""
    agent = parse_properties(vm_options.get("agent", ""), "enabled")
    return all(agent.get(name, "1").lower() not in _FALSE for name in _FREEZE_KEYS)


def identity(vmid: str, text: str) -> str | None:
    """Return the UUID that identifies the VM in a replica store, or None if the VM has only its VM ID.

    VM IDs are reused, and a VM that is restored next to the original has the same SMBIOS UUID, so the result
    is derived from both. A VM that failed over to another VM ID is still the same VM, and a tag in its notes
    says so. The tag includes the VM ID, so it has no effect in a clone.
    """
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
    """Split the `args` option into QEMU arguments. Return an empty list if its quoting is invalid."""
    try:
        return shlex.split(arguments)
    except ValueError:
        return []

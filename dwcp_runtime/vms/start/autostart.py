"""Whether a VM starts when its host boots. No I/O."""

from __future__ import annotations

from typing import Final

from dwcp_runtime.vms.recovery_points import proxmox_config
from dwcp_runtime.vms.recovery_points.record import Record
from dwcp_runtime.vms.start.start_script import RemotePoint

PROXMOX_TRUE: Final = frozenset({"1", "on", "yes", "true"})


def autostart(record: Record) -> bool | None:
    """Return the source VM's setting, or None if the recovery point does not record it."""
    if record.hypervisor == "proxmox":
        return proxmox_config.options(record.definition).get("onboot", "0").lower() in PROXMOX_TRUE
    return False if record.hypervisor == "qemu" else record.autostart


def restore_autostart(point: RemotePoint, lost: list[str], *, command: str) -> bool:
    """Return whether to enable autostart on the target. If it may be lost, append a note with `command`."""
    source = autostart(point.record)
    if source is None:
        lost.append(f"autostart, which this recovery point does not record (to enable it, run: {command})")
    elif source and point.stays_off:
        lost.append(f"autostart, because the VM stays off (to enable it, run: {command})")
    return bool(source) and not point.stays_off

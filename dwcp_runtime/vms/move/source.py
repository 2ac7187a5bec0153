"""Inspects, shuts down and restarts the VM on the source host of a migration, through libvirt."""

from __future__ import annotations

import asyncio
import re
import time
from contextlib import suppress
from typing import Final
from xml.etree import ElementTree

from dwcp_runtime.vms.errors import PermanentError, RetryableError
from dwcp_runtime.vms.move.decision import SourceState
from dwcp_runtime.vms.protect.domain import has_autostart
from dwcp_runtime.vms.protect.virsh import VirshError, checked, virsh, virsh_batch

POLL_INTERVAL_SECONDS: Final = 1.0

SHUTDOWN_RETRY_SECONDS: Final = 30.0
"""The shutdown request is repeated at this interval, because a guest that is still booting misses it."""

_WRITES: Final = re.compile(r"\.wr\.reqs=([1-9]\d*)$", re.MULTILINE)


class SourceHost:
    """Controls one libvirt domain on this host. Every method may raise VmError.

    Args:
        shutdown_timeout: How long the guest may take to shut down, in seconds.
        force: Power the VM off when the timeout expires.
    """

    def __init__(self, name: str, *, shutdown_timeout: float, force: bool) -> None:
        self._name = name
        self._shutdown_timeout = shutdown_timeout
        self._force = force

    async def uuid(self) -> str:
        """Return the VM's UUID. Raises PermanentError if libvirt has no such VM."""
        try:
            return (await virsh("domuuid", self._name)).strip()
        except VirshError as error:
            reason = (
                "libvirt on this host has no VM with this name"
                if "failed to get domain" in str(error)
                else str(error)
            )
            raise PermanentError(
                f"{reason}. A VM that runs without libvirt must be migrated manually"
            ) from error

    async def definition(self) -> str:
        return await virsh("dumpxml", self._name, "--inactive")

    async def state(self) -> SourceState:
        state, info, blocks = await virsh_batch(
            ("domstate", self._name), ("dominfo", self._name), ("domstats", self._name, "--block")
        )
        return parse_state(checked(state).strip(), checked(info), checked(blocks))

    async def autostart_enabled(self) -> bool:
        return has_autostart(await virsh("dominfo", self._name))

    async def set_autostart(self, enabled: bool) -> None:
        await virsh("autostart", self._name, *([] if enabled else ["--disable"]))

    async def shut_down(self) -> None:
        """Shut the guest down gracefully, and wait until the VM is off."""
        started_at = requested_at = time.monotonic()
        await virsh("shutdown", self._name)
        while await self.state() not in (SourceState.OFF, SourceState.SAVED):
            now = time.monotonic()
            if now - started_at >= self._shutdown_timeout:
                if not self._force:
                    raise RetryableError(
                        f"the VM did not shut down within {self._shutdown_timeout:.0f} s. Check its "
                        "console. If it still shuts down later, start it again. Use --within to wait "
                        "longer, or --force-off to power it off after the timeout"
                    )
                with suppress(VirshError):
                    await virsh("destroy", self._name, "--graceful")
            elif now - requested_at >= SHUTDOWN_RETRY_SECONDS:
                requested_at = now
                # The VM may have shut off since the last poll.
                with suppress(VirshError):
                    await virsh("shutdown", self._name)
            await asyncio.sleep(POLL_INTERVAL_SECONDS)

    async def start_paused(self) -> None:
        await virsh("start", self._name, "--paused")

    async def resume(self) -> None:
        """Let the VM run again, whether it is shut off or was started paused."""
        await virsh("resume" if await self.state() is SourceState.STARTED_PAUSED else "start", self._name)

    async def stop_paused(self) -> None:
        """Destroy the domain that `start_paused` started."""
        await virsh("destroy", self._name, "--graceful")


def exclusive_disks(definition: str) -> list[str]:
    """Return the VM's disk files, except the read-only and shareable ones, which other VMs may use."""
    return [
        source.attrib["file"]
        for disk in ElementTree.fromstring(definition).iterfind("devices/disk")
        if disk.get("device", "disk") == "disk"
        and {"readonly", "shareable"}.isdisjoint(each.tag for each in disk)
        for source in disk.iterfind("source[@file]")
    ]


def parse_state(state: str, info: str, blocks: str) -> SourceState:
    """Derive the VM's state from the output of `virsh domstate`, `dominfo` and `domstats --block`."""
    if state == "shut off":
        return SourceState.SAVED if re.search(r"^Managed save: +yes", info, re.MULTILINE) else SourceState.OFF
    if state == "paused" and not _WRITES.search(blocks):
        return SourceState.STARTED_PAUSED
    return SourceState.RUNNING if state in ("running", "idle", "in shutdown") else SourceState.SUSPENDED

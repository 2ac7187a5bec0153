"""Lists, starts and undefines the libvirt domains on this host for a failover, and waits for them to boot."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Final
from xml.etree import ElementTree

from dwcp_runtime.vms.errors import RetryableError
from dwcp_runtime.vms.protect import guest_agent
from dwcp_runtime.vms.protect.virsh import VirshError, virsh, virsh_batch
from dwcp_runtime.vms.recover.sandbox_boot import Console
from dwcp_runtime.vms.recovery_points.vm_config import FailoverIds, failover_ids_in_domain

POLL_INTERVAL_SECONDS: Final = 2.0
"""How often the guest agent and the domain's state are polled."""

CONSOLE_IDLE_SECONDS: Final = 10.0

_KEEP_TPM: Final = "--keep-tpm"

_CONSOLE_POLL_SECONDS: Final = 0.2

_PING: Final = '{"execute":"guest-ping"}'


@dataclass(frozen=True, kw_only=True)
class Domain:
    """A libvirt domain on this host."""

    name: str
    uuid: str
    failover_ids: FailoverIds
    is_on: bool
    is_paused: bool = False
    definition: str

    @property
    def has_link_down(self) -> bool:
        root = ElementTree.fromstring(self.definition)
        return root.find("devices/interface/link[@state='down']") is not None


async def list_domains() -> list[Domain]:
    """Return all domains of this host. Raises RetryableError or PermanentError."""
    uuids = (await virsh("list", "--all", "--uuid")).split()
    results = await virsh_batch(
        *(command for uuid in uuids for command in (("dumpxml", uuid), ("domstate", uuid)))
    )
    domains = []
    for uuid, definition, state in zip(uuids, results[::2], results[1::2], strict=True):
        # A domain may be removed in the meantime.
        if isinstance(definition, str) and isinstance(state, str):
            root = ElementTree.fromstring(definition)
            domains.append(
                Domain(
                    name=root.findtext("name", ""),
                    uuid=uuid,
                    failover_ids=failover_ids_in_domain(definition),
                    is_on=state.strip() not in ("shut off", "crashed"),
                    is_paused=state.strip() == "paused",
                    definition=definition,
                )
            )
    return domains


async def start(domain: Domain) -> None:
    """Start the domain. Raises VirshError."""
    await virsh("start", domain.uuid)


async def enable_autostart(domain: Domain) -> None:
    """Make the domain start when the host boots. Raises VirshError."""
    await virsh("autostart", domain.uuid)


async def undefine(domain: Domain) -> None:
    """Undefine a domain that has never run or is off, keeping its disks, NVRAM and TPM. Raises VirshError."""
    if domain.is_on:
        await virsh("destroy", domain.uuid)
    # The checkpoints belong to the VM's earlier replication from this host, and the new instance cannot use
    # them.
    command = ("undefine", "--keep-nvram", "--checkpoints-metadata", domain.uuid)
    try:
        await virsh(*command, _KEEP_TPM)
    except VirshError as error:
        # libvirt before 8.9 does not support this option.
        if _KEEP_TPM not in str(error):
            raise
        await virsh(*command)


async def wait_for_boot(domain: Domain, *, expected: str, timeout: float, is_new: bool) -> str | None:
    """Wait until the VM responds. Return `agent` or `console`, or None if the VM has neither.

    Args:
        domain: The domain as it was listed while running.
        is_new: True if the VM was just started. Otherwise, it may already have printed `expected`.

    Raises:
        StartFailedError: The VM stopped, or did not respond within `timeout` seconds.
    """
    root = ElementTree.fromstring(domain.definition)
    console = next(_console_paths(root), None)
    has_agent = root.find(f"devices/channel/target[@name='{guest_agent.PORT}']") is not None
    if console is None and not has_agent:
        return None
    stream = asyncio.StreamReader()
    watcher = Console(stream)
    probes = [
        _wait_until_off(domain),
        watcher.wait_for_text(expected),
        *([_wait_for_agent(domain)] if has_agent else []),
    ]
    reading = asyncio.ensure_future(_read_console(console, stream, press_enter=not is_new))
    try:
        return await watcher.first_response(
            *probes, timeout=timeout, timeout_message="the VM is running but did not respond"
        )
    finally:
        reading.cancel()
        await asyncio.gather(reading, return_exceptions=True)


def _console_paths(root: ElementTree.Element) -> Iterator[str]:
    """Yield the files from which the serial ports and consoles of a running VM can be read."""
    for port in (*root.findall("devices/serial"), *root.findall("devices/console")):
        source = port.find("source")
        path = port.get("tty") or (None if source is None else source.get("path"))
        if port.get("type") in ("pty", "file") and path:
            yield path


async def _wait_until_off(domain: Domain) -> str | None:
    while True:
        with suppress(RetryableError):
            if (await virsh("domstate", domain.uuid)).strip() in ("shut off", "crashed"):
                return None
        await asyncio.sleep(POLL_INTERVAL_SECONDS)


async def _wait_for_agent(domain: Domain) -> str | None:
    while True:
        with suppress(RetryableError):
            await virsh("qemu-agent-command", domain.uuid, _PING, "--timeout", "5")
            return "agent"
        await asyncio.sleep(POLL_INTERVAL_SECONDS)


async def _read_console(path: str | None, stream: asyncio.StreamReader, *, press_enter: bool) -> None:
    """Feed the console's output into the stream.

    With `press_enter`, send Enter whenever the console is idle, so that the guest repeats its login prompt.
    """
    if path is None:
        return
    try:
        fd = os.open(path, (os.O_RDWR if press_enter else os.O_RDONLY) | os.O_NOCTTY | os.O_NONBLOCK)
    except OSError:
        return
    idle_seconds = 0.0
    try:
        while True:
            with suppress(BlockingIOError):
                while chunk := os.read(fd, 1 << 16):
                    stream.feed_data(chunk)
                    idle_seconds = 0.0
            await asyncio.sleep(_CONSOLE_POLL_SECONDS)
            idle_seconds += _CONSOLE_POLL_SECONDS
            if press_enter and idle_seconds >= CONSOLE_IDLE_SECONDS and os.isatty(fd):
                os.write(fd, b"\r")
                idle_seconds = 0.0
    except OSError:
        # The VM has stopped, which closes its console.
        return
    finally:
        os.close(fd)

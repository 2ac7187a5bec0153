"""libvirt on this host, as far as the start of copies needs it."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Final
from xml.etree import ElementTree

from dwcp_runtime.vms.errors import NotNowError
from dwcp_runtime.vms.protect import guest_agent
from dwcp_runtime.vms.protect.virsh import VirshError, virsh, virsh_each
from dwcp_runtime.vms.recover.sandbox_boot import Console
from dwcp_runtime.vms.recovery_points.vm_config import Starts, starts_in_domain

LOOK_SECONDS: Final = 2.0
"""From one question to a guest agent to the next."""

QUIET_SECONDS: Final = 10.0

_KEEP_TPM: Final = "--keep-tpm"

_READ_SECONDS: Final = 0.2

_PING: Final = '{"execute":"guest-ping"}'


@dataclass(frozen=True, kw_only=True)
class Domain:
    """A machine that libvirt has on this host."""

    name: str
    uuid: str
    starts: Starts
    is_on: bool
    is_paused: bool = False
    definition: str


async def domains() -> list[Domain]:
    """NotNowError, NeverError."""
    uuids = (await virsh("list", "--all", "--uuid")).split()
    told = await virsh_each(*(words for uuid in uuids for words in (("dumpxml", uuid), ("domstate", uuid))))
    found = []
    for uuid, definition, state in zip(uuids, told[::2], told[1::2], strict=True):
        # One may go meanwhile.
        if isinstance(definition, str) and isinstance(state, str):
            root = ElementTree.fromstring(definition)
            found.append(
                Domain(
                    name=root.findtext("name", ""),
                    uuid=uuid,
                    starts=starts_in_domain(definition),
                    is_on=state.strip() not in ("shut off", "crashed"),
                    is_paused=state.strip() == "paused",
                    definition=definition,
                )
            )
    return found


async def start(found: Domain) -> None:
    """VirshError."""
    await virsh("start", found.uuid)


async def enable_autostart(found: Domain) -> None:
    """Raises VirshError."""
    await virsh("autostart", found.uuid)


async def undefine(found: Domain) -> None:
    """Forget a machine that never ran, or is off. Its disks stay, and what opens them. VirshError."""
    if found.is_on:
        await virsh("destroy", found.uuid)
    # Those are of its last copies from here, and of no use for its next life.
    words = ("undefine", "--keep-nvram", "--checkpoints-metadata", found.uuid)
    try:
        await virsh(*words, _KEEP_TPM)
    except VirshError as error:
        # libvirt before 8.9 doesn't know the option.
        if _KEEP_TPM not in str(error):
            raise
        await virsh(*words)


async def first_answer(found: Domain, *, expected: str, seconds: float, is_new: bool) -> str | None:
    """Who answered: `agent` or `console`, None if it has neither. `found` is as it is while it runs. Unless
    it `is_new`, it may have said before that it is up. NotStartedError."""
    root = ElementTree.fromstring(found.definition)
    console = next(_consoles(root), None)
    has_agent = root.find(f"devices/channel/target[@name='{guest_agent.PORT}']") is not None
    if console is None and not has_agent:
        return None
    stream = asyncio.StreamReader()
    heard = Console(stream)
    answers = [_ended(found), heard.says(expected), *([_agent(found)] if has_agent else [])]
    reading = asyncio.ensure_future(_read(console, stream, asks=not is_new))
    try:
        return await heard.first_answer(
            *answers, seconds=seconds, silent="the VM is running but did not respond"
        )
    finally:
        reading.cancel()
        await asyncio.gather(reading, return_exceptions=True)


def _consoles(root: ElementTree.Element) -> Iterator[str]:
    """The files in which a running machine's first serial port can be read."""
    for port in (*root.findall("devices/serial"), *root.findall("devices/console")):
        source = port.find("source")
        path = port.get("tty") or (None if source is None else source.get("path"))
        if port.get("type") in ("pty", "file") and path:
            yield path


async def _ended(found: Domain) -> str | None:
    while True:
        with suppress(NotNowError):
            if (await virsh("domstate", found.uuid)).strip() in ("shut off", "crashed"):
                return None
        await asyncio.sleep(LOOK_SECONDS)


async def _agent(found: Domain) -> str | None:
    while True:
        with suppress(NotNowError):
            await virsh("qemu-agent-command", found.uuid, _PING, "--timeout", "5")
            return "agent"
        await asyncio.sleep(LOOK_SECONDS)


async def _read(path: str | None, stream: asyncio.StreamReader, *, asks: bool) -> None:
    """Feed the stream with what the console says from now on. With `asks`, press Enter where it says nothing:
    it asks for a login again."""
    if path is None:
        return
    try:
        file = os.open(path, (os.O_RDWR if asks else os.O_RDONLY) | os.O_NOCTTY | os.O_NONBLOCK)
    except OSError:
        return
    quiet = 0.0
    try:
        while True:
            with suppress(BlockingIOError):
                while more := os.read(file, 1 << 16):
                    stream.feed_data(more)
                    quiet = 0.0
            await asyncio.sleep(_READ_SECONDS)
            quiet += _READ_SECONDS
            if asks and quiet >= QUIET_SECONDS and os.isatty(file):
                os.write(file, b"\r")
                quiet = 0.0
    except OSError:
        # The machine has ended, and its console with it.
        return
    finally:
        os.close(file)

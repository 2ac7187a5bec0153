"""The drill of all machines: they run under QEMU from their copies, all together, and then they are gone. The
region is told of no start, and its copies stay as they are.

The machines have a network of their own: they see each other and nothing else. It is gone with them.
"""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from dwcp_runtime.process.parent_death import tied_to
from dwcp_runtime.vms.errors import NeverError, NotNowError, NotStartedError
from dwcp_runtime.vms.hardware import DefinitionError
from dwcp_runtime.vms.recover import sandbox_boot
from dwcp_runtime.vms.recover.failover import Attempt, Wanted, no_usable_point
from dwcp_runtime.vms.recover.preflight import Needs, together
from dwcp_runtime.vms.recover.region_client import Region
from dwcp_runtime.vms.recover.sandbox_boot import LocalCopy
from dwcp_runtime.vms.recover.selection import Selection
from dwcp_runtime.vms.recovery_points.store_layout import encoded
from dwcp_runtime.vms.start.targets import hardware


def taps(nics: Mapping[str, Sequence[str]]) -> tuple[Mapping[str, Sequence[str]], Sequence[str]]:
    """The taps of each machine, whose cards are in these networks, and the commands of `ip` that make them:
    a bridge for each network. Pure."""
    bridges: dict[str, str] = {}
    found: dict[str, list[str]] = {}
    commands = []
    for machine, networks in nics.items():
        found[machine] = []
        for network in networks:
            if network not in bridges:
                bridges[network] = f"net{len(bridges)}"
                commands.append(f"link add {bridges[network]} type bridge")
                commands.append(f"link set {bridges[network]} up")
            tap = f"tap{sum(map(len, found.values()))}"
            found[machine].append(tap)
            commands += [f"tuntap add {tap} mode tap", f"link set {tap} master {bridges[network]} up"]
    return found, commands


@asynccontextmanager
async def own_network(commands: Iterable[str]) -> AsyncIterator[Sequence[str]]:
    """What goes before a command that is to run in it. NeverError."""
    script = "\n".join(["set -e", *(f"ip {each}" for each in commands), "echo made", "exec cat"])
    try:
        # Nothing on the disk stands for the network: it ends with the last process in it.
        holder = await asyncio.create_subprocess_exec(
            *("unshare", "--net", "sh", "-c", script),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            preexec_fn=tied_to(os.getpid()),
            start_new_session=True,
        )
    except FileNotFoundError:
        raise NeverError("unshare is not installed (Debian: util-linux)") from None
    assert holder.stdout is not None
    assert holder.stderr is not None
    try:
        if await holder.stdout.readline() != b"made\n":
            why = (await holder.stderr.read()).decode(errors="replace").strip().splitlines()
            raise NeverError(
                f"cannot create the isolated test network: {why[-1] if why else 'no reason was given'}. "
                "This requires root and `ip` (Debian: iproute2)"
            )
        yield ["nsenter", f"--net=/proc/{holder.pid}/ns/net"]
    finally:
        if holder.returncode is None:
            holder.kill()
        await holder.wait()


@dataclass(frozen=True, kw_only=True)
class Site:
    """Where the machines run."""

    folder: Path
    """For their disks, and what they write."""
    inside: Sequence[str]
    """What goes before a command that is to run in their network."""
    taps: Mapping[str, Sequence[str]]
    running: AsyncExitStack
    """Ends them."""
    wanted: Wanted


@asynccontextmanager
async def site(
    region: Region, selections: Sequence[Selection], folder: Path, wanted: Wanted
) -> AsyncIterator[Site]:
    """For all machines that have a copy. MachineError where they have no room here."""
    needs, networks = {}, {}
    for selection in selections:
        machine = selection.machine
        if machine.point is None:
            continue
        # The VM's own `Trial` reports these errors, so that the other VMs are still tested.
        with suppress(DefinitionError, NotNowError, NotStartedError):
            record = await region.record(machine.name, machine.point)
            found = hardware(record)
            networks[machine.name] = [nic.network for nic in found.nics]
            room = await region.thin_size(machine.name, machine.point, record)
            memory = 0 if wanted.leaves_off(selection) else found.mebibytes << 20
            needs[machine.name] = Needs(memory=memory, room=room)
    if missing := together(needs, folder):
        raise NeverError(f"this host lacks {'; '.join(missing)}. Use --only to test fewer VMs")
    ends, made = taps(networks)
    async with own_network(made) as inside, AsyncExitStack() as running:
        yield Site(
            folder=folder,
            inside=inside,
            taps=ends,
            running=running,
            wanted=wanted,
        )


class Trial:
    """One machine of the drill."""

    def __init__(self, region: Region, site: Site, selection: Selection, does: Callable[[str], None]) -> None:
        self._region = region
        self._site = site
        self.selection = selection
        self.machine = selection.machine
        self._does = does
        self._folder = site.folder / encoded(self.machine.name)
        self._copy: LocalCopy | None = None
        self.got: float | None = None

    async def bring(self) -> None:
        name, point = self.machine.name, self.machine.point
        if point is None:
            raise NotNowError(no_usable_point(self.machine))
        record = await self._region.record(name, point)
        sandbox_boot.check(record, with_tpm=True)
        begun = time.monotonic()
        self._does("is downloading its disks")
        self._folder.mkdir(mode=0o700)
        self._copy = await self._region.copy(name, point, record, self._folder, lambda count: None)
        self.got = time.monotonic() - begun
        self._does("is ready to start")

    async def start(self) -> Attempt:
        """It runs until the site ends."""
        assert self._copy is not None
        site, wanted = self._site, self._site.wanted
        if wanted.leaves_off(self.selection):
            return Attempt(selection=self.selection, state="stopped", got=self.got)
        self._does("is booting")
        answer = await site.running.enter_async_context(
            sandbox_boot.running(
                self._copy,
                self._folder,
                expected=wanted.expected,
                seconds=wanted.seconds,
                taps=site.taps.get(self.machine.name, ()),
                inside=site.inside,
            )
        )
        return Attempt(
            selection=self.selection, state="answered", got=self.got, answered=answer.seconds, by=answer.by
        )

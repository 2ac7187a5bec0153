"""Inspect, start and undefine the VM on the target host of a migration.

The target's libvirt is the source of truth: a domain that is not defined there cannot be started.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from xml.etree import ElementTree

from dwcp_runtime.vms.errors import MachineError, NeverError, NotNowError
from dwcp_runtime.vms.move import scripts
from dwcp_runtime.vms.move.decision import Note, There
from dwcp_runtime.vms.move.ssh import Ssh
from dwcp_runtime.vms.move.sync_runner import machine_with
from dwcp_runtime.vms.recover.region_client import Region, Start
from dwcp_runtime.vms.recover.script_runner import Said, said
from dwcp_runtime.vms.recovery_points.record import Record
from dwcp_runtime.vms.recovery_points.vm_config import Starts, starts_in_domain
from dwcp_runtime.vms.start.start_script import NOT_STARTED, ONLY_LOOKED


@dataclass(frozen=True, kw_only=True)
class Found:
    """What libvirt has there under the machine's UUID."""

    is_off: bool
    never_ran: bool
    definition: str


@dataclass(kw_only=True)
class LibvirtThere:
    """Each method may raise MachineError."""

    ssh: Ssh
    region: Region
    uuid: str
    definition: str
    """That of the machine here."""
    folder: str
    """For its disks there."""
    wishes: Mapping[str, str]
    """For the region's commands, such as the network."""
    back: str | None
    """The receiver that gets copies from there."""
    only_look: bool
    """Whether all has to stay there as it is."""
    kept: str | None = None
    """Where the machine lies that it had before."""
    differences: Sequence[str] = ()
    """What it has otherwise there, in words."""
    protected: str | None = None
    """By what."""

    @property
    def name(self) -> str:
        return self.ssh.target

    @property
    def _scripts(self) -> scripts.TargetScripts:
        return scripts.TargetScripts(folder=self.folder, uuid=self.uuid)

    async def state(self, start: str) -> There:
        """Of the machine that has got this mark there."""
        found = await self._found()
        if found is None or start not in starts_in_domain(found.definition):
            return There.ABSENT
        if not found.is_off:
            return There.RUNS
        return There.READY if found.never_ran else There.OFF

    async def check(self) -> None:
        """What can be said without a copy. NeverError."""
        if lacks := (await self._lacking(None, 0)).lacks:
            raise self._lacks(lacks)

    async def _lacking(self, record: Record | None, size: int) -> Said:
        return said(*await self.ssh.run(self._scripts.prerequisites(record, size, self.back)))

    def _lacks(self, what: Sequence[str]) -> NeverError:
        return NeverError(f"{self.name} lacks:" + "".join(f"\n- {each}" for each in what))

    async def look(self, point: str) -> None:
        """NeverError for what is lacking there."""
        vm, how, record = await self._commands(point, ONLY_LOOKED)
        await self._make_room(record)
        own = await self._lacking(record, await self.region.thin_size(vm, point, record))
        found = await self._run(how.commands, until="looked")
        if lacks := [*own.lacks, *found.lacks]:
            raise self._lacks(lacks)
        if not found.done:
            raise NotNowError(self._why(found))
        self.differences = [
            *map(str, how.differences),
            *(f"not restored: {each}" for each in how.lost),
        ]

    async def prepare(self, point: str) -> str:
        """Bring the machine there, off. The mark that it has got."""
        _, how, record = await self._commands(point, NOT_STARTED)
        await self._make_room(record)
        await self._do(self._scripts.claim(record))
        found = await self._run(how.commands, until="defined")
        if not found.done:
            raise NotNowError(self._why(found))
        await self._do(self._scripts.record_disks(record))
        return how.start

    async def start(self) -> None:
        await self._do(self._scripts.start())

    async def forget(self) -> None:
        """Remove what has never run. Afterwards nobody can start it."""
        await self._do(self._scripts.forget())

    async def finish(self, note: Note) -> None:
        """Say that it runs there, and have it protected."""
        machine = await machine_with(self.region, self.uuid, note.point)
        try:
            await self.region.taken_over(machine.name, note.point, note.start)
        except MachineError as error:
            raise NotNowError(f"cannot commit the failover in the region: {error}") from error
        if note.autostart:
            await self._do(f"virsh autostart {self.uuid} > /dev/null")
        if self.back is not None:
            name = ElementTree.fromstring(self.definition).findtext("name", "")
            self.protected = (await self._do(scripts.protection(name, self.back))).strip()

    async def _commands(self, point: str, end: str) -> tuple[str, Start, Record]:
        """What the region calls the machine, and its commands, which have to know this end."""
        vm = (await machine_with(self.region, self.uuid, point)).name
        wishes = {**self.wishes, "folder": self.folder}
        how = await self.region.how_to_start(vm, point, wishes)
        if end not in how.commands:
            raise NeverError("the region's version does not support planned migration. Upgrade the region")
        return vm, how, await self.region.record(vm, point)

    async def _run(self, commands: str, *, until: str) -> Said:
        api = f"API={shlex.quote(self.ssh.api)}"
        commands = re.sub("^API=.*$", lambda _: api, commands, count=1, flags=re.MULTILINE)
        return said(*await self.ssh.run(f"export UNTIL={until}\n{commands}", with_api=True))

    async def _make_room(self, record: Record) -> None:
        """What libvirt has there of this machine goes, if it is older than this one, or has never run."""
        found = await self._found(record)
        if found is None:
            return
        if self.only_look:
            raise NeverError(
                f"{self.name} already has a VM with this UUID, so a dry run cannot check any further"
            )
        if not found.is_off:
            raise NeverError(
                f"the VM is also running on {self.name} (split brain). Stop the instance that you do not "
                "want to keep"
            )
        if found.never_ran:
            await self._do(f"virsh undefine --keep-nvram {self.uuid}")
        elif is_older(starts_in_domain(found.definition), starts_in_domain(self.definition)):
            self.kept, script = self._scripts.put_aside(found.definition, record)
            await self._do(script)
        else:
            raise NeverError(
                f"{self.name} already has a VM with this UUID, and it is not an earlier instance of this "
                f"VM. If you no longer need it, run this there: virsh undefine {self.uuid}"
            )

    async def _found(self, record: Record | None = None) -> Found | None:
        code, text = await self.ssh.run(self._scripts.state(record))
        head, begin, definition = text.partition("<domain")
        if code:
            raise NeverError(f"cannot query libvirt on {self.name}: {said(code, text).why}")
        if head.startswith("absent"):
            return None
        return Found(
            is_off=head.startswith(("shut off", "crashed")),
            never_ran="never ran" in head,
            definition=begin + definition,
        )

    async def _do(self, script: str) -> str:
        code, text = await self.ssh.run(script)
        if code:
            raise NotNowError(self._why(said(code, text)))
        return text

    def _why(self, found: Said) -> str:
        return f"{self.name}{' lacks' if found.lacks else ''}: {found.why}"


def is_older(theirs: Starts, ours: Starts) -> bool:
    """Whether a machine with our starts goes on from one with theirs. Without any, each may be anybody's."""
    return theirs[-1] in ours if theirs else bool(ours)

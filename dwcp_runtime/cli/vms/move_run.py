"""Runs `dwcp move` with what its command line asks for."""

from __future__ import annotations

import asyncio
import json
import os
import shlex
import signal
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from charts_py.contract.access import http_paths
from charts_py.contract.program.exit_code import ExitCode
from charts_py.contract.program.terminal import line
from dwcp_runtime.api.replica_store import below
from dwcp_runtime.cli.shared import console, exit_codes, watched_transfer
from dwcp_runtime.cli.shared.quantities import duration
from dwcp_runtime.cli.vms import move as codes
from dwcp_runtime.vms.errors import MachineError, NeverError, RefusedError
from dwcp_runtime.vms.move.decision import ElsewhereError, Here, Note, Step, UnclearError, UnfinishedError
from dwcp_runtime.vms.move.migrator import Mover, NoteFile
from dwcp_runtime.vms.move.source import LibvirtHere, exclusive_disks
from dwcp_runtime.vms.move.ssh import Ssh
from dwcp_runtime.vms.move.sync_runner import CopyError, ProtectCopies, machine_with
from dwcp_runtime.vms.move.target import LibvirtThere
from dwcp_runtime.vms.protect.host_resources import alone
from dwcp_runtime.vms.recover.region_client import Region

AGAIN_SECONDS: Final = 60.0
"""What takes long is said again after that."""

_SAME_CODE: Final = (exit_codes.BAD_INPUT, exit_codes.REFUSED, exit_codes.NO_SPACE, exit_codes.PROTOCOL)

_STATES = {
    Here.RUNS: "The VM is running on this host",
    Here.SHOWN: "The VM is not running on this host: it was started paused, so that its disks can be read",
    Here.HELD: "The VM is paused on this host",
    Here.OFF: "The VM is shut off on this host",
    Here.SAVED: "The VM is shut off on this host, with a saved memory state",
}


@dataclass(frozen=True, kw_only=True)
class MoveOptions:
    vm: str
    receiver: str
    protect: tuple[str, ...]
    """The command that makes one copy."""
    api: str
    token: str
    api_there: str | None
    to: str | None
    back: str | None
    seconds: float
    force: bool
    folder: str
    wishes: Mapping[str, str]
    state: Path
    dry_run: bool
    as_json: bool


def run(options: MoveOptions) -> int:
    if os.geteuid() != 0:
        return console.fail("dwcp: run this command as root on the VM's host")
    return asyncio.run(_Run(options).watched())


class _Run:
    def __init__(self, options: MoveOptions) -> None:
        self._options = options
        self._here = LibvirtHere(options.vm, seconds=options.seconds, force=options.force)
        self._does = "running preflight checks"
        self._since = time.monotonic()
        self._off_since: float | None = None
        self._notes: NoteFile | None = None
        self._there: LibvirtThere | None = None

    async def watched(self) -> int:
        work = asyncio.ensure_future(self._run())
        # A terminal may go, and the machine shall not stay off for that.
        if signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:
            asyncio.get_running_loop().add_signal_handler(signal.SIGHUP, work.cancel)
        telling = asyncio.ensure_future(self._tell_again())
        try:
            await watched_transfer.watch(work, bar=lambda width: "", line=lambda: "", quiet=True)
        except (MachineError, OSError) as error:
            why = f"{error.filename}: {error.strerror}" if isinstance(error, OSError) else str(error)
            self._say(f"{why}. {await self._state(error)}".strip())
            self._out(runs=None, point=None, error=why)
            return code_of(error)
        finally:
            telling.cancel()
        if work.cancelled():
            self._say(f"interrupted. {await self._state()}")
            return exit_codes.INTERRUPTED
        return codes.OK

    async def _run(self) -> None:
        options = self._options
        uuid = await self._here.uuid()
        options.state.mkdir(mode=0o700, parents=True, exist_ok=True)
        try:
            async with Region(options.api, options.token) as region:
                with alone(f"move-{uuid}", "another dwcp move is already migrating this VM"):
                    self._notes = NoteFile(options.state, uuid)
                    await self._move(self._notes, region, uuid)
        finally:
            if self._there is not None and self._there.kept:
                self._say(f"the VM's earlier files on {self._there.name} were moved to {self._there.kept}")

    async def _move(self, notes: NoteFile, region: Region, uuid: str) -> None:
        options, definition = self._options, await self._here.definition()
        if options.to is not None:
            self._there = LibvirtThere(
                ssh=Ssh(options.to, options.api, options.api_there),
                region=region,
                uuid=uuid,
                definition=definition,
                folder=options.folder,
                wishes=options.wishes,
                back=options.back,
                only_look=options.dry_run,
            )
        # Where a move was cut, the machine may be off, and all that follows has to let it go on.
        if options.dry_run or notes.read() is None:
            await self._look_first(region, uuid)
        if options.dry_run:
            self._tell_differences()
            self._say("all preflight checks passed")
            self._out(runs=None, point=None)
            return
        copies = ProtectCopies(options.protect, region, uuid)
        mover = Mover(here=self._here, there=self._there, copies=copies, notes=notes, say=self._step)
        point = await mover.run()
        if self._there is None:
            name = (await machine_with(region, uuid, point)).name
            start = how_to_start(options.api, name, point)
            self._say(
                f"the VM is shut off and fully replicated to {options.receiver}. To start it, run this on "
                f"the target host: {start}"
            )
        else:
            self._tell_moved(self._there)
        files = [file for file in exclusive_disks(definition) if Path(file).is_file()]
        remove = how_to_remove(options.vm, files)
        self._say(f"the old disks remain on this host. When you no longer need them, run: {remove}")
        self._out(runs=options.to, point=point)

    async def _look_first(self, region: Region, uuid: str) -> None:
        """What can be known before the machine notices anything."""
        known = [each for each in await region.machines() if each.uuid == uuid and each.point]
        if (there := self._there) is not None:
            await (there.look(str(known[0].point)) if len(known) == 1 else there.check())

    def _tell_differences(self) -> None:
        if self._there is not None:
            for each in self._there.differences:
                self._say(f"on {self._there.name}: {each}")

    def _tell_moved(self, there: LibvirtThere) -> None:
        off = self._off_since
        self._say(
            f"running on {there.name}"
            + (f" after a downtime of {duration(time.monotonic() - off)}" if off else "")
        )
        if there.protected:
            self._say(f"{there.protected} now replicates the VM from the target host to {self._options.back}")
        else:
            protect = shlex.join(["dwcp", "protect", self._options.vm])
            self._say(
                "the VM is unprotected. To replicate it to its original region, run this on the target "
                f"host: {protect} HOST"
            )

    def _step(self, step: Step) -> None:
        options = self._options
        words = {
            Step.COPY: f"replicating the running VM to {options.receiver}",
            Step.LOOK: f"checking prerequisites on {options.to}",
            Step.SHUT_DOWN: f"shutting down (timeout: {duration(options.seconds)})",
            Step.COPY_LAST: "shut off; replicating the last changes",
            Step.PREPARE: f"transferring the VM to {options.to}",
            Step.START: f"starting on {options.to}",
        }
        if step is Step.SHUT_DOWN:
            self._tell_differences()
        if step is Step.SHOW:
            self._off_since = time.monotonic()
        if step in words:
            self._does, self._since = words[step], time.monotonic()
            self._say(self._does)

    async def _tell_again(self) -> None:
        while True:
            await asyncio.sleep(AGAIN_SECONDS)
            self._say(f"{self._does} ({duration(time.monotonic() - self._since)} elapsed)")

    async def _state(self, error: Exception | None = None) -> str:
        """Which side runs, or how to find out."""
        if isinstance(error, UnfinishedError):
            return "Run the command again"
        here, note = None, None
        with suppress(MachineError):
            here = await self._here.state()
        if self._notes is None:
            return "" if here is None else where_it_runs(self._options.vm, here, None, Path())
        with suppress(MachineError, OSError):
            note = self._notes.read()
        return where_it_runs(self._options.vm, here, note, self._notes.path)

    def _say(self, text: str) -> None:
        first, *more = f"dwcp: {self._options.vm}: {text}".split("\n")
        console.err("\n".join(map(line, (first, *more))))

    def _out(self, *, runs: str | None, point: str | None, error: str | None = None) -> None:
        if self._options.as_json:
            off = None if self._off_since is None else round(time.monotonic() - self._off_since, 1)
            told = {"vm": self._options.vm, "runs": runs, "point": point, "off": off, "error": error}
            console.out(json.dumps(told))


def code_of(error: Exception) -> ExitCode:
    if isinstance(error, CopyError):
        return next((each for each in _SAME_CODE if each == error.code), codes.NOT_NOW)
    if isinstance(error, RefusedError):
        return exit_codes.REFUSED
    if isinstance(error, UnfinishedError):
        return codes.UNFINISHED
    if isinstance(error, (UnclearError, ElsewhereError)):
        return codes.UNCLEAR
    return codes.LACKING if isinstance(error, (NeverError, OSError)) else codes.NOT_NOW


def where_it_runs(vm: str, here: Here | None, note: Note | None, noted: Path) -> str:
    """After a move that came to nothing. `noted` is the file of the note. Without `here` libvirt doesn't
    answer."""
    if note is None or not note.given:
        return (
            f"Check whether the VM is running on this host: virsh domstate {shlex.quote(vm)}"
            if here is None
            else _STATES[here]
        )
    look = shlex.join(["ssh", note.to or "", "virsh", "domstate", vm])
    return (
        f"Check whether the VM is running on the target host: {look}. Then run the command again with --to "
        f"{note.to}. If the VM can never run there again, delete {noted} and start the VM on this host"
    )


def how_to_start(api: str, name: str, point: str) -> str:
    """The one command for another host. It has no secret in it."""
    url = f"{api.rstrip('/')}{below(http_paths.API_VMS, name)}/start?for=libvirt&point={point}"
    return f"curl -fsS -H @me {shlex.quote(url)} -H 'Accept: text/plain' | sh"


def how_to_remove(vm: str, files: Sequence[str]) -> str:
    """The machine that stays at its old host, and its disks."""
    remove = shlex.join(["virsh", "undefine", "--nvram", "--checkpoints-metadata", vm])
    return f"{remove} && {shlex.join(['rm', *files])}" if files else remove

"""Moves one machine, a step at a time: a run may be cut anywhere, and the next one goes on."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

import msgspec

from dwcp_runtime.process.synced_file import sync_folder, write_synced
from dwcp_runtime.vms.errors import MachineError, NotNowError
from dwcp_runtime.vms.move.decision import (
    ElsewhereError,
    Here,
    Note,
    Refusal,
    Step,
    There,
    UnclearError,
    UnfinishedError,
    next_step,
)
from dwcp_runtime.vms.move.source import LibvirtHere
from dwcp_runtime.vms.move.sync_runner import ProtectCopies
from dwcp_runtime.vms.move.target import LibvirtThere
from dwcp_runtime.vms.protect.state_directory import move_note, moved_marker


class NoteFile:
    """Keeps the note of a move, one for each machine of this host. OSError where the disk fails."""

    def __init__(self, folder: Path, uuid: str) -> None:
        self.path = move_note(folder, uuid)
        self._moved = moved_marker(folder, uuid)

    def read(self) -> Note | None:
        """UnclearError if nobody can read it: it may say that the machine runs elsewhere."""
        try:
            return msgspec.json.decode(self.path.read_bytes(), type=Note)
        except FileNotFoundError:
            return None
        except ValueError as error:
            raise UnclearError(
                f"cannot read {self.path}, which records where the VM runs: {error}"
            ) from error

    def write(self, note: Note) -> None:
        write_synced(self.path, msgspec.json.encode(note))

    def mark_moved(self) -> None:
        """Keep `dwcp protect` from sending a final recovery point of the disks that stay behind."""
        write_synced(self._moved, b"")

    def remove(self) -> None:
        self.path.unlink(missing_ok=True)
        sync_folder(self.path.parent)


@dataclass(kw_only=True)
class Mover:
    here: LibvirtHere
    there: LibvirtThere | None
    """None: somebody else starts the last copy."""
    copies: ProtectCopies
    notes: NoteFile
    say: Callable[[Step], None]
    _done: dict[Step, str] = field(default_factory=dict)

    async def run(self) -> str:
        """Move it; the last copy. MachineError: it goes on here, where its class doesn't say otherwise."""
        try:
            return await self._run()
        except (UnclearError, UnfinishedError):
            raise
        except ElsewhereError:
            await self._stay_off()
            raise
        except (Exception, asyncio.CancelledError) as error:
            if self.may_run_there():
                if isinstance(error, asyncio.CancelledError):
                    raise
                raise UnclearError(f"{Refusal.UNKNOWN}: {error}") from error
            try:
                await self._go_on_here()
            except Exception as worse:
                raise UnclearError(f"{error}. Restarting the VM on this host also failed: {worse}") from error
            raise

    def may_run_there(self) -> bool:
        note = self.notes.read()
        return note is not None and note.given

    async def _run(self) -> str:
        if self.there is None:
            self._done |= {Step.LOOK: "", Step.PREPARE: ""}
        while True:
            here, note = await self.here.state(), self.notes.read()
            step = next_step(here, await self._state_there(note), note, self._done)
            if isinstance(step, Refusal):
                raise _refused(step, note)
            if step is Step.GIVE and self.there is None:
                return await self._leave()
            self.say(step)
            self._done[step] = await self._do(step, note) or ""
            if step is Step.FINISH and note is not None:
                return note.point

    async def _state_there(self, note: Note | None) -> There:
        if note is None or not note.given:
            return There.ABSENT
        if self.there is None or self.there.name != note.to:
            return There.UNKNOWN
        try:
            return await self.there.state(note.start)
        except MachineError:
            return There.UNKNOWN

    async def _do(self, step: Step, note: Note | None) -> str | None:
        match step:
            case Step.COPY | Step.COPY_LAST:
                return await self.copies.make(last=step is Step.COPY_LAST)
            case Step.SHUT_DOWN:
                self.notes.write(Note(ran=True, autostart=await self.here.starts_with_host()))
                await self.here.shut_down()
            case Step.SHOW:
                await self.here.show()
            case Step.END:
                await self.here.end()
            case Step.FORGET:
                self.notes.remove()
            case _:
                assert self.there is not None
                return await self._do_there(self.there, step, note)
        return None

    async def _do_there(self, there: LibvirtThere, step: Step, note: Note | None) -> str | None:
        match step:
            case Step.LOOK:
                await there.look(self._done[Step.COPY])
            case Step.PREPARE:
                return await there.prepare(self._done[Step.COPY_LAST])
            case Step.GIVE:
                before = note or Note(ran=False, autostart=await self.here.starts_with_host())
                last, start = self._done[Step.COPY_LAST], self._done[Step.PREPARE]
                self.notes.write(replace(before, to=there.name, point=last, start=start, given=True))
            case Step.START if note is not None:
                # First: a restart of this host would start it here, too.
                await self.here.start_with_host(False)
                await self._start(there, note)
            case Step.FINISH if note is not None:
                await self.here.start_with_host(False)
                try:
                    await there.finish(note)
                except MachineError as error:
                    raise UnfinishedError(
                        f"the VM is now running on {there.name}, but a final step failed: {error}"
                    ) from error
                self.notes.mark_moved()
                self.notes.remove()
        return None

    async def _start(self, there: LibvirtThere, note: Note) -> None:
        try:
            await there.start()
        except MachineError as error:
            match await self._state_there(note):
                case There.RUNS:
                    return
                case There.READY:
                    try:
                        await there.forget()
                    except MachineError:
                        raise _refused(Refusal.UNKNOWN, note) from error
                    self.notes.write(replace(note, given=False))
                    raise
                case There.OFF:
                    raise UnclearError(
                        f"the VM does not start on {there.name}: {error}. It may already have run there, "
                        "so that host has its latest disks. Fix the problem on that host"
                    ) from error
                case _:
                    raise _refused(Refusal.UNKNOWN, note) from error

    async def _leave(self) -> str:
        """Off for good, for whoever starts the copy."""
        await self.here.start_with_host(False)
        # First: without it nothing lets the machine run here again.
        self.notes.remove()
        await self.here.end()
        self.notes.mark_moved()
        return self._done[Step.COPY_LAST]

    async def _go_on_here(self) -> None:
        note = self.notes.read()
        here = await self.here.state()
        if note is not None and note.ran and here in (Here.SHOWN, Here.OFF):
            await self.here.start_with_host(note.autostart)
            await self.here.go_on()
        elif here is Here.SHOWN:
            await self.here.end()
        self.notes.remove()
        if self.there is not None and self._done.get(Step.PREPARE):
            # What is left there is off, and the next move removes it.
            with suppress(MachineError):
                await self.there.forget()

    async def _stay_off(self) -> None:
        self.notes.remove()
        if await self.here.state() is Here.SHOWN:
            await self.here.end()


def _refused(why: Refusal, note: Note | None) -> MachineError:
    where = f" (target: {note.to})" if note is not None and note.to else ""
    return (UnclearError if note is not None and note.given else NotNowError)(f"{why}{where}")

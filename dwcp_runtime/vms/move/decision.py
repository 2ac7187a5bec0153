"""What a move does next, by what is so at the moment. Pure.

A move may be killed at any moment, so a run knows only what it sees: how the machine is here, how it is
there, and the note that lies beside. Two rules keep it from running twice. Before it may run there, that is
noted. From then on it is started here only when it is certain that it doesn't run there, and can't begin to.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from enum import Enum, StrEnum, auto
from typing import Literal

from dwcp_runtime.vms.errors import MachineError


class ElsewhereError(MachineError):
    """Another side of the machine goes on, so this one must not."""


class UnclearError(MachineError):
    """A person has to look where the machine runs, or why it doesn't go on here."""


class UnfinishedError(MachineError):
    """The machine runs there, and something is left to do."""


class Here(StrEnum):
    RUNS = "runs"
    SHOWN = "shown"
    """Started without letting it run: its disks can be copied, and nothing writes to them."""
    HELD = "held"
    """Somebody has paused it, or it has crashed or sleeps: what is in its memory would be lost."""
    OFF = "off"
    SAVED = "saved"
    """Off, and its memory lies in a file."""


class There(StrEnum):
    ABSENT = "absent"
    """Not with the mark of this start."""
    READY = "ready"
    """All is there, and it has never run."""
    OFF = "off"
    """It may have run."""
    RUNS = "runs"
    UNKNOWN = "unknown"
    """Its host doesn't say."""


@dataclass(frozen=True, kw_only=True)
class Note:
    """What has to be known when a move that was cut goes on. It is on the disk before that is done."""

    format: Literal[1] = 1
    ran: bool
    """Whether the machine ran here: if the move comes to nothing, it does so again."""
    autostart: bool
    """Whether it started with this host."""
    to: str | None = None
    """The new host."""
    point: str = ""
    """The last copy."""
    start: str = ""
    """The mark that the machine has there."""
    given: bool = False
    """Whether it may run there."""


class Step(Enum):
    COPY = auto()
    """While it runs, so that the last copy is small."""
    LOOK = auto()
    """What the new host lacks."""
    SHUT_DOWN = auto()
    SHOW = auto()
    COPY_LAST = auto()
    PREPARE = auto()
    """Bring all to the new host, and leave it off there."""
    GIVE = auto()
    """From now on it may run there."""
    END = auto()
    """It can't run here any more."""
    START = auto()
    FINISH = auto()
    FORGET = auto()
    """Somebody has it run on here: what the note says is past."""


class Refusal(StrEnum):
    """Where a person has to decide."""

    HELD = "the VM is paused on this host. Resume it with `virsh resume`, or shut it down"
    SAVED = "the VM has a managed save image on this host. Start it with `virsh start` first"
    STARTED = "the VM was started on this host during the migration"
    TWICE = "the VM is running on both hosts (split brain). Stop the instance that you do not want to keep"
    UNKNOWN = "the VM was not started on this host because it may already be running on the target"
    LOST = (
        "the VM was not started on this host because it was handed over to the target, which no longer has it"
    )


def next_step(here: Here, there: There, note: Note | None, done: Collection[Step]) -> Step | Refusal:
    """`done` are the steps of this run. `there` counts only where the note says that it may run there."""
    if note is not None and note.given:
        return _given(here, there, done)
    match here:
        case Here.HELD:
            return Refusal.HELD
        case Here.SAVED:
            return Refusal.SAVED
        case Here.RUNS:
            order = [Step.COPY, Step.LOOK, Step.SHUT_DOWN]
            return next((each for each in order if each not in done), Refusal.STARTED)
        case Here.OFF:
            return Refusal.STARTED if Step.SHOW in done else Step.SHOW
        case Here.SHOWN:
            order = [Step.COPY_LAST, Step.PREPARE]
            return next((each for each in order if each not in done), Step.GIVE)


def _given(here: Here, there: There, done: Collection[Step]) -> Step | Refusal:
    if there is There.UNKNOWN:
        return Refusal.UNKNOWN
    if here in (Here.RUNS, Here.HELD):
        return Refusal.TWICE if there is There.RUNS else Step.FORGET
    if there is There.ABSENT:
        return Refusal.LOST
    if here is Here.SHOWN:
        return Step.END
    # It may have ended at once, by itself.
    return Step.FINISH if there is There.RUNS or Step.START in done else Step.START

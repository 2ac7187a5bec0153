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

from dwcp_runtime.vms.errors import VmError


class ActiveElsewhereError(VmError):
    """Another side of the machine goes on, so this one must not."""


class ManualCheckRequiredError(VmError):
    """A person has to look where the machine runs, or why it doesn't go on here."""


class MigrationIncompleteError(VmError):
    """The machine runs there, and something is left to do."""


class SourceState(StrEnum):
    RUNNING = "runs"
    STARTED_PAUSED = "shown"
    """Started without letting it run: its disks can be copied, and nothing writes to them."""
    SUSPENDED = "held"
    """Somebody has paused it, or it has crashed or sleeps: what is in its memory would be lost."""
    OFF = "off"
    SAVED = "saved"
    """Off, and its memory lies in a file."""


class TargetState(StrEnum):
    ABSENT = "absent"
    """Not with the mark of this start."""
    READY = "ready"
    """All is there, and it has never run."""
    OFF = "off"
    """It may have run."""
    RUNNING = "runs"
    UNKNOWN = "unknown"
    """Its host doesn't say."""


@dataclass(frozen=True, kw_only=True)
class MigrationState:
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
    SYNC = auto()
    """While it runs, so that the last copy is small."""
    PREFLIGHT = auto()
    """What the new host lacks."""
    SHUT_DOWN = auto()
    START_PAUSED = auto()
    FINAL_SYNC = auto()
    PREPARE = auto()
    """Bring all to the new host, and leave it off there."""
    HAND_OVER = auto()
    """From now on it may run there."""
    STOP_SOURCE = auto()
    """It can't run here any more."""
    START_TARGET = auto()
    FINISH = auto()
    DISCARD_STATE = auto()
    """Somebody has it run on here: what the note says is past."""


class Refusal(StrEnum):
    """Where a person has to decide."""

    SUSPENDED = "the VM is paused on this host. Resume it with `virsh resume`, or shut it down"
    SAVED = "the VM has a managed save image on this host. Start it with `virsh start` first"
    STARTED_ON_SOURCE = "the VM was started on this host during the migration"
    SPLIT_BRAIN = (
        "the VM is running on both hosts (split brain). Stop the instance that you do not want to keep"
    )
    TARGET_UNKNOWN = "the VM was not started on this host because it may already be running on the target"
    MISSING_ON_TARGET = (
        "the VM was not started on this host because it was handed over to the target, which no longer has it"
    )


def next_step(
    source: SourceState, target: TargetState, migration: MigrationState | None, done: Collection[Step]
) -> Step | Refusal:
    """`done` are the steps of this run. `there` counts only where the note says that it may run there."""
    if migration is not None and migration.given:
        return _next_step_after_handover(source, target, done)
    match source:
        case SourceState.SUSPENDED:
            return Refusal.SUSPENDED
        case SourceState.SAVED:
            return Refusal.SAVED
        case SourceState.RUNNING:
            steps = [Step.SYNC, Step.PREFLIGHT, Step.SHUT_DOWN]
            return next((each for each in steps if each not in done), Refusal.STARTED_ON_SOURCE)
        case SourceState.OFF:
            return Refusal.STARTED_ON_SOURCE if Step.START_PAUSED in done else Step.START_PAUSED
        case SourceState.STARTED_PAUSED:
            steps = [Step.FINAL_SYNC, Step.PREPARE]
            return next((each for each in steps if each not in done), Step.HAND_OVER)


def _next_step_after_handover(
    source: SourceState, target: TargetState, done: Collection[Step]
) -> Step | Refusal:
    if target is TargetState.UNKNOWN:
        return Refusal.TARGET_UNKNOWN
    if source in (SourceState.RUNNING, SourceState.SUSPENDED):
        return Refusal.SPLIT_BRAIN if target is TargetState.RUNNING else Step.DISCARD_STATE
    if target is TargetState.ABSENT:
        return Refusal.MISSING_ON_TARGET
    if source is SourceState.STARTED_PAUSED:
        return Step.STOP_SOURCE
    # It may have ended at once, by itself.
    return Step.FINISH if target is TargetState.RUNNING or Step.START_TARGET in done else Step.START_TARGET

"""The state machine of a planned migration: chooses the next step from the observed state. No I/O.

A migration can be killed at any moment, so a run relies only on what it observes: the VM's state on the
source host, its state on the target host, and the migration's state file. Two rules prevent split brain:

1. The handover is recorded in the state file before the VM may run on the target.
2. After that, the VM is started on the source only if it is certain that it is not running on the target and
   cannot start there.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from enum import Enum, StrEnum, auto
from typing import Literal

from dwcp_runtime.vms.errors import VmError


class ActiveElsewhereError(VmError):
    """The VM is active at another site, so it must not run on this host."""


class ManualCheckRequiredError(VmError):
    """An administrator must check where the VM is running, or why it does not restart on this host."""


class MigrationIncompleteError(VmError):
    """The VM is running on the target host, but a final step failed."""


class SourceState(StrEnum):
    """The state of the VM on the source host."""

    RUNNING = "runs"
    STARTED_PAUSED = "shown"
    """Started with `--paused` and never resumed: its disks can be read, and nothing writes to them."""
    SUSPENDED = "held"
    """Paused after it has run, crashed, or suspended. Migrating it would lose its memory state."""
    OFF = "off"
    SAVED = "saved"
    """Shut off, with its memory in a managed save image."""


class TargetState(StrEnum):
    """The state of the VM on the target host."""

    ABSENT = "absent"
    """The target has no domain with this migration's failover ID."""
    READY = "ready"
    """Defined, with all its disks, and never started."""
    OFF = "off"
    """Shut off, but it may have run."""
    RUNNING = "runs"
    UNKNOWN = "unknown"
    """The target host cannot be queried."""


@dataclass(frozen=True, kw_only=True)
class MigrationState:
    """The state that an interrupted migration needs in order to resume.

    It is written to disk before the step that it describes. The field names are part of the file format.
    """

    format: Literal[1] = 1
    ran: bool
    """True if the VM was running on the source. If so, a failed migration restarts it."""
    autostart: bool
    """True if the VM started automatically when the source host booted."""
    to: str | None = None
    """The target host."""
    point: str = ""
    """The final recovery point."""
    start: str = ""
    """The failover ID of the VM on the target."""
    given: bool = False
    """True after the handover: the VM may be running on the target."""


class Step(Enum):
    """The steps of a migration, in their normal order."""

    SYNC = auto()
    """Replicate the running VM, so that the final sync is small."""
    PREFLIGHT = auto()
    """Check the prerequisites on the target."""
    SHUT_DOWN = auto()
    START_PAUSED = auto()
    FINAL_SYNC = auto()
    PREPARE = auto()
    """Download the disks and define the VM on the target, without starting it."""
    HAND_OVER = auto()
    """Record that the VM may run on the target from now on."""
    STOP_SOURCE = auto()
    """Destroy the paused domain, so that it cannot be resumed on the source."""
    START_TARGET = auto()
    FINISH = auto()
    DISCARD_STATE = auto()
    """Delete the state file, which is obsolete because someone has restarted the VM on the source."""


class Refusal(StrEnum):
    """Situations in which an administrator must decide. The values are the error messages."""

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
    """Return the next step, or the reason why the migration cannot continue.

    Args:
        target: Ignored unless `migration` records the handover.
        done: The steps that this run has completed.
    """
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
    # The VM may have shut itself down right after it started.
    return Step.FINISH if target is TargetState.RUNNING or Step.START_TARGET in done else Step.START_TARGET

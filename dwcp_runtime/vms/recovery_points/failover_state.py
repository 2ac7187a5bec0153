"""Track a VM's failovers, and decide whether a recovery point is current or diverged.

`takeover.json` is the failover record, and `starts.json` says which failover is current. Their field names
are a stored format. Hold `seal.lock_store` while you write either file.

Each failover creates a new side of the VM: an instance with a new failover ID. A recovery point is current if
its VM has the latest failover ID that the replica store knows. Clocks and host names play no part. The old
source cannot claim to be current, whatever it writes into its VM configuration, because it would have to
guess an ID that was given to another host. Its recovery points are stored as diverged.

A failover from another replica store gives the VM an ID that is unknown here. The VM also keeps its earlier
IDs, which prove that it descends from the current side.

Without `starts.json` and the failover IDs, a committed failover stays in effect, and every recovery point
that arrives later counts as diverged.

A region cannot identify the right instance of a VM that was failed over to two different places.
"""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final, Literal

import msgspec

from dwcp_runtime.process.synced_file import sync_directory, write_synced
from dwcp_runtime.vms.recovery_points.store_layout import FAILOVER_FILE, LINEAGE_FILE
from dwcp_runtime.vms.recovery_points.vm_config import FailoverIds, merge_failover_ids

ORIGINAL_SIDE: Final = ""
"""Stands in for the failover ID of a VM that has never failed over."""

UNREADABLE_ID: Final = "?"
"""Stands in for a failover ID that cannot be read. No recovery point matches it."""

_MAX_KNOWN_IDS: Final = 256


@dataclass(frozen=True, kw_only=True)
class FailoverLineage:
    """The failovers of a VM that the replica store knows about. Stored as `starts.json`."""

    format: Literal[1] = 1
    goes_on: str | None = ORIGINAL_SIDE
    """The ID of the current failover. If None, the next recovery point to arrive determines it."""
    known: FailoverIds = ()
    """All failover IDs that have been current, in order."""
    apart: bool = False
    """Whether the VM has more than one side. If so, current and diverged recovery points are pruned
    separately.
    """

    def after_failover(self, failover_id: str) -> FailoverLineage:
        """Return the lineage after a failover with this ID is committed."""
        return FailoverLineage(
            goes_on=failover_id,
            known=merge_failover_ids(self.known, [failover_id])[-_MAX_KNOWN_IDS:],
            apart=True,
        )

    def is_superseded(self, failover_id: str) -> bool:
        """Return whether another failover has become current since this one."""
        return failover_id in self.known and self.goes_on not in (None, failover_id)

    def after_undo(self) -> FailoverLineage:
        """Return the lineage after the failover is undone."""
        return replace(self, goes_on=None, apart=False)

    def after_point(self, failover_ids: FailoverIds) -> tuple[FailoverLineage, bool]:
        """Return the lineage after a recovery point with these IDs arrives, and whether it is diverged."""
        latest_id = failover_ids[-1] if failover_ids else ORIGINAL_SIDE
        is_newer = latest_id not in self.known and self.goes_on in (ORIGINAL_SIDE, *failover_ids)
        if self.goes_on not in (None, latest_id) and not is_newer:
            return replace(self, apart=True), True
        known = merge_failover_ids(self.known, failover_ids)[-_MAX_KNOWN_IDS:]
        return FailoverLineage(
            goes_on=latest_id, known=known, apart=self.apart or self.goes_on not in (None, latest_id)
        ), False


@dataclass(frozen=True, kw_only=True)
class FailoverRecord:
    """A committed failover: when it happened and who committed it. Stored as `takeover.json`."""

    at: datetime
    by: str
    point: str
    """The name of the recovery point that the VM was started from."""
    start: str | None = None
    """The failover ID that the VM was given. If None, every later recovery point counts as diverged."""


@dataclass(frozen=True, kw_only=True)
class FailoverState:
    """A VM's failover record together with its lineage."""

    failover: FailoverRecord | None
    """None if there is no record, or if a later failover has superseded it."""
    lineage: FailoverLineage

    def after_point(self, failover_ids: FailoverIds) -> tuple[FailoverLineage, bool]:
        """Like `FailoverLineage.after_point`, but after a failover without an ID, every point is diverged."""
        if self.failover is not None and self.failover.start is None:
            return self.lineage, True
        return self.lineage.after_point(failover_ids)


def read(vm_dir: Path) -> FailoverState:
    """Read the failover state from a VM's directory."""
    failover, lineage = _read_failover(vm_dir), _read_lineage(vm_dir)
    if failover is not None and failover.start not in (None, lineage.goes_on):
        failover = None
    return FailoverState(failover=failover, lineage=lineage)


def _read_failover(vm_dir: Path) -> FailoverRecord | None:
    try:
        return msgspec.json.decode((vm_dir / FAILOVER_FILE).read_bytes(), type=FailoverRecord)
    except FileNotFoundError:
        return None
    except (OSError, ValueError):
        # The file exists, so there was a failover, even if its details are unreadable.
        return FailoverRecord(at=datetime.fromtimestamp(0, UTC), by="?", point="?")


def _read_lineage(vm_dir: Path) -> FailoverLineage:
    try:
        return msgspec.json.decode((vm_dir / LINEAGE_FILE).read_bytes(), type=FailoverLineage)
    except FileNotFoundError:
        return FailoverLineage()
    except (OSError, ValueError):
        return FailoverLineage(goes_on=UNREADABLE_ID)


def save_lineage(vm_dir: Path, lineage: FailoverLineage) -> None:
    """Write the lineage if it has changed. Raises OSError."""
    if lineage != _read_lineage(vm_dir):
        _write(vm_dir / LINEAGE_FILE, lineage)


def save_failover(vm_dir: Path, failover: FailoverRecord) -> None:
    """Write the failover record, and make its ID the current one. Raises OSError."""
    if failover.start is not None:
        # Write the lineage first, because a record whose ID is not current counts as superseded.
        save_lineage(vm_dir, _read_lineage(vm_dir).after_failover(failover.start))
    _write(vm_dir / FAILOVER_FILE, failover)


def clear_failover(vm_dir: Path) -> None:
    """Undo the failover, so that the next recovery point from any side is current. Raises OSError."""
    save_lineage(vm_dir, _read_lineage(vm_dir).after_undo())
    (vm_dir / FAILOVER_FILE).unlink(missing_ok=True)
    sync_directory(vm_dir)


def _write(path: Path, value: Any) -> None:
    write_synced(path, json.dumps(asdict(value), default=datetime.isoformat, indent=2).encode())

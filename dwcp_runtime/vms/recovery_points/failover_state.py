"""What a store notes beside the copies of a machine when somebody starts one: `takeover.json`, and which side
goes on since, `starts.json`. Whoever writes holds the store: see `seal.held`.

A copy is of the side that goes on if its machine had the last start that the store knows. No clock and no
name says that, and no host can: it would have to know a mark that was given to another one. So what comes
from a host that was given up lies beside, whatever it writes into its definition.

A machine may be started by another store, which gives it a mark that is new here. It has the old ones, too:
that is how it shows that it goes on from there.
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
"""In the place of a mark: the machine as it was before anybody started a copy."""

UNREADABLE_ID: Final = "?"
"""In the place of a mark that can't be read: no copy has it."""

_MAX_KNOWN_IDS: Final = 256


@dataclass(frozen=True, kw_only=True)
class FailoverLineage:
    """What a store knows of the starts of a machine."""

    format: Literal[1] = 1
    goes_on: str | None = ORIGINAL_SIDE
    """The start whose copies are the newest; None: that of the next copy, whichever that is."""
    known: FailoverIds = ()
    """All that went on once, in order."""
    apart: bool = False
    """Whether there is another side, so that each replaces only copies of its own."""

    def after_failover(self, failover_id: str) -> FailoverLineage:
        """Somebody starts a copy, and says so."""
        return FailoverLineage(
            goes_on=failover_id,
            known=merge_failover_ids(self.known, [failover_id])[-_MAX_KNOWN_IDS:],
            apart=True,
        )

    def is_superseded(self, failover_id: str) -> bool:
        """Whether the machine has gone on from another start since this one."""
        return failover_id in self.known and self.goes_on not in (None, failover_id)

    def after_undo(self) -> FailoverLineage:
        return replace(self, goes_on=None, apart=False)

    def after_point(self, failover_ids: FailoverIds) -> tuple[FailoverLineage, bool]:
        """What is known when a copy of a machine with these starts has come, and whether that is late: of
        another side than the one that goes on."""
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
    at: datetime
    by: str
    point: str
    """The place of the point that it was started from."""
    start: str | None = None
    """The mark that the machine got. None: it has none, so nothing that comes can be its copy."""


@dataclass(frozen=True, kw_only=True)
class FailoverState:
    """Both notes of a machine."""

    failover: FailoverRecord | None
    """None also where the machine has gone on from another start since."""
    lineage: FailoverLineage

    def after_point(self, failover_ids: FailoverIds) -> tuple[FailoverLineage, bool]:
        """As `Sides.with_copy`."""
        if self.failover is not None and self.failover.start is None:
            return self.lineage, True
        return self.lineage.after_point(failover_ids)


def read(vm_dir: Path) -> FailoverState:
    """Those in the folder of a machine."""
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
        # Whatever it says, that it is there holds.
        return FailoverRecord(at=datetime.fromtimestamp(0, UTC), by="?", point="?")


def _read_lineage(vm_dir: Path) -> FailoverLineage:
    try:
        return msgspec.json.decode((vm_dir / LINEAGE_FILE).read_bytes(), type=FailoverLineage)
    except FileNotFoundError:
        return FailoverLineage()
    except (OSError, ValueError):
        return FailoverLineage(goes_on=UNREADABLE_ID)


def save_lineage(vm_dir: Path, lineage: FailoverLineage) -> None:
    """OSError."""
    if lineage != _read_lineage(vm_dir):
        _write(vm_dir / LINEAGE_FILE, lineage)


def save_failover(vm_dir: Path, failover: FailoverRecord) -> None:
    """OSError."""
    if failover.start is not None:
        # First: a takeover whose start doesn't go on counts as one that is past.
        save_lineage(vm_dir, _read_lineage(vm_dir).after_failover(failover.start))
    _write(vm_dir / FAILOVER_FILE, failover)


def clear_failover(vm_dir: Path) -> None:
    """The next copy is the newest, whichever side sends it. OSError."""
    save_lineage(vm_dir, _read_lineage(vm_dir).after_undo())
    (vm_dir / FAILOVER_FILE).unlink(missing_ok=True)
    sync_directory(vm_dir)


def _write(path: Path, value: Any) -> None:
    write_synced(path, json.dumps(asdict(value), default=datetime.isoformat, indent=2).encode())

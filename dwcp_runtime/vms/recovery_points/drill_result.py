"""Store the reported result of the last drill (test failover) of all VMs in `.drill.json`.

Without `.drill.json`, the region reports that no test has run.
"""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final, Literal

import msgspec

from charts_py.contract.settings.dwcp import Recovery
from dwcp_runtime.process.synced_file import write_synced
from dwcp_runtime.vms.recovery_points.store_layout import POINTS_DIR

_FILE: Final = ".drill.json"

_CLOCK_TOLERANCE: Final = timedelta(minutes=1)
"""How far the replica store's clock may have been set back since the drill."""


@dataclass(frozen=True, kw_only=True)
class DrillRecord:
    """The result of a drill of all VMs that had a recovery point. The field names are a stored format."""

    format: Literal[1] = 1
    at: datetime
    """When the drill finished, by the replica store's clock."""
    by: str
    """The name of the API token that reported the result."""
    machines: int
    """The number of VMs that were tested."""
    answered: int
    """The number of VMs that booted."""
    seconds: float
    """Time from the start of the drill until the last VM had booted."""
    held: datetime | None = None
    """When the last drill in which all VMs booted finished."""


def next_due(last: DrillRecord | None, settings: Recovery, now: datetime) -> datetime | None:
    """Return the time by which the next drill must pass, or None if no drill is required. No I/O."""
    if last is not None and last.at > now + _CLOCK_TOLERANCE:
        # The replica store's clock was wrong, so the time of that drill is unknown.
        last = None
    if last is not None and last.answered < last.machines:
        return last.at
    if settings.drill_days is None:
        return None
    return datetime.fromtimestamp(0, UTC) if last is None else last.at + timedelta(days=settings.drill_days)


def read(store_dir: Path) -> DrillRecord | None:
    """Return the last result, or None if it is missing or unreadable, in which case a new drill is due."""
    try:
        return msgspec.json.decode((store_dir / POINTS_DIR / _FILE).read_bytes(), type=DrillRecord)
    except (OSError, ValueError):
        return None


def save(
    store_dir: Path, *, at: datetime, by: str, machines: int, answered: int, seconds: float
) -> DrillRecord:
    """Store and return the result of a drill. `answered` is the number of VMs that booted. Raises OSError."""
    previous = read(store_dir)
    passed_at = None if previous is None else previous.held
    if machines and answered == machines:
        passed_at = at
    result = DrillRecord(at=at, by=by, machines=machines, answered=answered, seconds=seconds, held=passed_at)
    (store_dir / POINTS_DIR).mkdir(exist_ok=True)
    write_synced(
        store_dir / POINTS_DIR / _FILE,
        json.dumps(asdict(result), default=datetime.isoformat, indent=2).encode(),
    )
    return result

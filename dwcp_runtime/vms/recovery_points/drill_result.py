"""How the last drill of all machines of a store ended, as whoever ran it has said: `.drill.json`."""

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
"""How far a store's clock may have been set back since."""


@dataclass(frozen=True, kw_only=True)
class DrillRecord:
    """Of all machines that had a copy."""

    format: Literal[1] = 1
    at: datetime
    """When it ended, by the store's clock."""
    by: str
    """The name of the token that said so."""
    machines: int
    answered: int
    seconds: float
    """From its begin until the last machine had answered."""
    held: datetime | None = None
    """When the last one ended in which all machines answered."""


def next_due(last: DrillRecord | None, settings: Recovery, now: datetime) -> datetime | None:
    """By when the next one should have held; None: nobody wants any. Pure."""
    if last is not None and last.at > now + _CLOCK_TOLERANCE:
        # The store's clock was wrong then, so nobody knows when it was.
        last = None
    if last is not None and last.answered < last.machines:
        return last.at
    if settings.drill_days is None:
        return None
    return datetime.fromtimestamp(0, UTC) if last is None else last.at + timedelta(days=settings.drill_days)


def read(store_dir: Path) -> DrillRecord | None:
    """None also where it can't be read: then it is time for the next one."""
    try:
        return msgspec.json.decode((store_dir / POINTS_DIR / _FILE).read_bytes(), type=DrillRecord)
    except (OSError, ValueError):
        return None


def save(
    store_dir: Path, *, at: datetime, by: str, machines: int, answered: int, seconds: float
) -> DrillRecord:
    """OSError."""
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

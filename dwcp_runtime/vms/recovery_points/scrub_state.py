"""The progress of a VM's scrub, and the time at which each recovery point was last verified.

A scrub pass walks through the VM's disks once, and checks each window in all recovery points that exist at
that moment. A recovery point that arrives later takes each block either from one that was checked or from the
source. The start of the last complete pass therefore holds for all recovery points, including future ones.

`scrub.json` has the start and end of the last complete pass, and the position of the current one. Without it,
the VM counts as never verified, and a pass starts.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path
from typing import Annotated, Final, Literal

import msgspec
from msgspec import Meta

from dwcp_runtime.process.synced_file import write_synced
from dwcp_runtime.vms.recovery_points.history import OlderPoints
from dwcp_runtime.vms.recovery_points.store_layout import StoredPoint

FILE: Final = "scrub.json"

OVERDUE_AFTER_INTERVALS: Final = 3
"""As for replication. A pass that takes a whole interval leaves data unread for up to two."""

type _Time = Annotated[datetime, Meta(tz=True)]


@dataclass(frozen=True, kw_only=True)
class Position:
    """How far a pass has come. It takes the disks in the order of their names."""

    started_at: _Time
    disk: str = ""
    offset: Annotated[int, Meta(ge=0)] = 0


@dataclass(frozen=True, kw_only=True)
class ScrubState:
    format: Literal[1] = 1
    verified_at: _Time | None = None
    """The start of the last complete pass."""
    finished_at: _Time | None = None
    """The end of that pass."""
    position: Position | None = None
    """The pass in progress."""

    def pass_is_due(self, points: Iterable[StoredPoint], interval: timedelta, now: datetime) -> bool:
        """Return whether to scrub now. Damage that was found outside a pass starts one, to find the rest."""
        if self.position is not None or self.verified_at is None or self.finished_at is None:
            return True
        return not now - interval < self.verified_at <= now or any(
            disk.damage is not None and disk.read_at is not None and self.finished_at < disk.read_at <= now
            for point in points
            for disk in point.sealed.disks.values()
        )


def read(vm_dir: Path) -> ScrubState:
    """Read the state in a VM's directory. If it is missing or invalid, the VM counts as never scrubbed."""
    try:
        return msgspec.json.decode((vm_dir / FILE).read_bytes(), type=ScrubState)
    except (OSError, ValueError):
        return ScrubState()


def write(vm_dir: Path, state: ScrubState) -> None:
    """Raises OSError."""
    write_synced(vm_dir / FILE, msgspec.json.encode(state))


def verified_at(point: StoredPoint, now: datetime) -> datetime | None:
    """Return the time since which all data of a recovery point has been verified, or None if it has not."""
    return oldest_verification([point], read(point.path.parents[point.diverged]), now)


def oldest_verification(
    points: Iterable[StoredPoint], state: ScrubState, now: datetime, *, older: Sequence[OlderPoints] = ()
) -> datetime | None:
    """Return the time since which all data of one VM's `points` and `older` ones has been verified."""
    if any(each.needs_verification for each in older):
        return None
    read_times = {read_at for each in older for read_at in each.read_times}
    for point in points:
        for name, disk in point.sealed.disks.items():
            if disk.damage is not None or point.needs_verification(name):
                return None
            read_times.add(disk.read_at)
    times = []
    for read_at in read_times:
        # A time in the future comes from a wrong clock and proves nothing.
        known = [each for each in (state.verified_at, read_at) if each is not None and each <= now]
        if not known:
            return None
        times.append(max(known))
    return min(times, default=None)

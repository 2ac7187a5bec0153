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

from dwcp_runtime.process.synced_file import sync_folder, write_synced
from dwcp_runtime.vms.recovery_points.store_layout import STARTS, TAKEOVER
from dwcp_runtime.vms.recovery_points.vm_config import Starts, joined

FIRST: Final = ""
"""In the place of a mark: the machine as it was before anybody started a copy."""

UNREADABLE: Final = "?"
"""In the place of a mark that can't be read: no copy has it."""

_MOST_KNOWN: Final = 256


@dataclass(frozen=True, kw_only=True)
class Sides:
    """What a store knows of the starts of a machine."""

    format: Literal[1] = 1
    goes_on: str | None = FIRST
    """The start whose copies are the newest; None: that of the next copy, whichever that is."""
    known: Starts = ()
    """All that went on once, in order."""
    apart: bool = False
    """Whether there is another side, so that each replaces only copies of its own."""

    def started(self, start: str) -> Sides:
        """Somebody starts a copy, and says so."""
        return Sides(goes_on=start, known=joined(self.known, [start])[-_MOST_KNOWN:], apart=True)

    def is_past(self, start: str) -> bool:
        """Whether the machine has gone on from another start since this one."""
        return start in self.known and self.goes_on not in (None, start)

    def given_back(self) -> Sides:
        return replace(self, goes_on=None, apart=False)

    def with_copy(self, starts: Starts) -> tuple[Sides, bool]:
        """What is known when a copy of a machine with these starts has come, and whether that is late: of
        another side than the one that goes on."""
        own = starts[-1] if starts else FIRST
        is_newer = own not in self.known and self.goes_on in (FIRST, *starts)
        if self.goes_on not in (None, own) and not is_newer:
            return replace(self, apart=True), True
        known = joined(self.known, starts)[-_MOST_KNOWN:]
        return Sides(goes_on=own, known=known, apart=self.apart or self.goes_on not in (None, own)), False


@dataclass(frozen=True, kw_only=True)
class Takeover:
    at: datetime
    by: str
    point: str
    """The place of the point that it was started from."""
    start: str | None = None
    """The mark that the machine got. None: it has none, so nothing that comes can be its copy."""


@dataclass(frozen=True, kw_only=True)
class Noted:
    """Both notes of a machine."""

    takeover: Takeover | None
    """None also where the machine has gone on from another start since."""
    sides: Sides

    def with_copy(self, starts: Starts) -> tuple[Sides, bool]:
        """As `Sides.with_copy`."""
        if self.takeover is not None and self.takeover.start is None:
            return self.sides, True
        return self.sides.with_copy(starts)


def read(home: Path) -> Noted:
    """Those in the folder of a machine."""
    takeover, sides = _takeover(home), _sides(home)
    if takeover is not None and takeover.start not in (None, sides.goes_on):
        takeover = None
    return Noted(takeover=takeover, sides=sides)


def _takeover(home: Path) -> Takeover | None:
    try:
        return msgspec.json.decode((home / TAKEOVER).read_bytes(), type=Takeover)
    except FileNotFoundError:
        return None
    except (OSError, ValueError):
        # Whatever it says, that it is there holds.
        return Takeover(at=datetime.fromtimestamp(0, UTC), by="?", point="?")


def _sides(home: Path) -> Sides:
    try:
        return msgspec.json.decode((home / STARTS).read_bytes(), type=Sides)
    except FileNotFoundError:
        return Sides()
    except (OSError, ValueError):
        return Sides(goes_on=UNREADABLE)


def note_sides(home: Path, sides: Sides) -> None:
    """OSError."""
    if sides != _sides(home):
        _write(home / STARTS, sides)


def note(home: Path, takeover: Takeover) -> None:
    """OSError."""
    if takeover.start is not None:
        # First: a takeover whose start doesn't go on counts as one that is past.
        note_sides(home, _sides(home).started(takeover.start))
    _write(home / TAKEOVER, takeover)


def end(home: Path) -> None:
    """The next copy is the newest, whichever side sends it. OSError."""
    note_sides(home, _sides(home).given_back())
    (home / TAKEOVER).unlink(missing_ok=True)
    sync_folder(home)


def _write(path: Path, noted: Any) -> None:
    write_synced(path, json.dumps(asdict(noted), default=datetime.isoformat, indent=2).encode())

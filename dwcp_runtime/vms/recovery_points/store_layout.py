"""Where a store keeps recovery points, and what lies there.

    FOLDER/recovery-points/
      .lock                           held while a point gets its place
      .drill.json                     how the last drill of all machines ended: see `held_drill`
      web-1/                          a machine, its handle percent-encoded
        machine.json                  who it is: see `marks`
        20261222T062537.123Z/         a complete point, by its instant
          vda.raw                     a disk, whole
          vda.blocks                  the digests of its blocks, one after the other
          point.json                  the record, as it arrived
          sealed.json                 when it was complete, and how its files were then
          vda.sha256                  once somebody has asked for it
          used                        written to while somebody gets a disk: the point stays for a while
        .lock                         held while a part of `next` changes, or is read
        next/                         the point that is on its way
        failed-attempt.json           why the last attempt failed: see `failed_attempt`
        scrub.json                    the progress of verification: see `scrub_state`
        takeover.json                 somebody has started a copy
        starts.json                   which side of the machine goes on: see `takeover`
        late/20261222T071500.000Z/    complete, from another side

A disk and its digests can be hard links to those of other points, so nothing may write to them in place.
What is on its way out has a name that begins with `.removed`.
"""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime
from functools import cached_property
from pathlib import Path
from sys import intern
from typing import Final
from urllib.parse import quote, unquote

from dwcp_runtime.encoding.digest_table import DigestTable
from dwcp_runtime.transport import target_name
from dwcp_runtime.vms.recovery_points import record
from dwcp_runtime.vms.recovery_points.record import Disk, PointsError, Record, Sealed, state_of

POINTS: Final = target_name.POINTS
"""The folder of all machines, below the one that a receiver serves."""

NEXT: Final = "next"
RECORD: Final = "point.json"
SEALED: Final = "sealed.json"
USED: Final = "used"
LATE: Final = "late"
TAKEOVER: Final = "takeover.json"
STARTS: Final = "starts.json"

_MOST_NAME_BYTES: Final = 255
"""Of a folder: NAME_MAX of Linux file systems."""

_remembered: Final[dict[Path, dict[str, tuple[int, int, Point]]]] = {}
"""Points that are not read again until their note is another file, each with its inode and time: by the
folder that they are in, as far as that was looked at, and by name."""

_WITH_UUID: Final = re.compile(
    rf"({POINTS}/[^/]+/{NEXT})@([0-9a-f]{{8}}(?:-[0-9a-f]{{4}}){{3}}-[0-9a-f]{{12}})(/[^/]+)"
)

_PLACE: Final = re.compile(r"\d{8}T\d{6}\.\d{3}Z")

THIN_FORMAT: Final = 1
"""Of the layout. Another one gives other bytes for the same disk."""

THIN_SUFFIX: Final = ".qcow2"

AWAITS_VERIFICATION: Final = "awaiting verification, because the file's size or modification time changed"
"""Why a disk that may well be intact cannot be used yet."""


@dataclass(frozen=True, kw_only=True)
class Point:
    path: Path
    record: Record
    sealed: Sealed

    @cached_property
    def late(self) -> bool:
        """Whether it came from another side than the one that goes on."""
        return self.path.parent.name == LATE

    @property
    def vm(self) -> str:
        """The handle of its machine."""
        return unquote(self.path.parents[self.late].name)

    @property
    def as_of(self) -> datetime:
        """When its machine was like this at the latest: before it arrived, whatever its host's clock said."""
        return min(self.record.instant, self.sealed.arrived)

    def disk(self, name: str) -> Path:
        return self.path / disk_file(name)

    def damage(self) -> dict[str, str]:
        """What is wrong with its disks, as far as is known without reading them. No machine is started from
        it then."""
        return {each.name: words for each in self.record.disks if (words := self._damage(each.name))}

    def _damage(self, disk: str) -> str | None:
        sealed = self.sealed.disks.get(disk)
        # Listings do this for every disk image in the store, and building a Path takes longer than the call.
        state = state_of(f"{self.path}/{disk_file(disk)}")
        if sealed is None or state is None:
            return "the disk image is missing"
        return sealed.damage or (None if state.matches(sealed.state) else AWAITS_VERIFICATION)

    @property
    def is_damaged(self) -> bool:
        """Whether a disk is known to be damaged, as opposed to only awaiting verification."""
        return any(each != AWAITS_VERIFICATION for each in self.damage().values())

    def is_marked_damaged(self, disk: str) -> bool:
        """Whether a verification has found the disk damaged."""
        sealed = self.sealed.disks.get(disk)
        return sealed is not None and sealed.damage is not None

    def needs_verification(self, disk: str) -> bool:
        """Whether the disk's file has changed since it was stored or last verified, as after a restore."""
        sealed, state = self.sealed.disks.get(disk), state_of(self.disk(disk))
        return state is not None and (sealed is None or state != sealed.state)


@dataclass(frozen=True, kw_only=True)
class PreviousDisk:
    path: Path
    digests: DigestTable
    """`UNKNOWN` marks a block that the next recovery point must not inherit."""
    size: int
    block_size: int


@dataclass(frozen=True, kw_only=True)
class Arriving:
    """What a name stands for under which a part of a point is sent."""

    vm: str
    disk: str | None
    """None: it is the record."""


def disk_file(disk: str) -> str:
    return f"{disk}.raw"


def blocks_file(disk: str) -> str:
    return f"{disk}.blocks"


def encoded(vm: str) -> str:
    """A machine's name as that of a folder. PointsError if it can't be one."""
    # What can't be used goes first: half of a surrogate pair can't be encoded.
    name = quote(vm, safe="") if vm.isprintable() and "/" not in vm else ""
    if not name or vm in (".", "..") or len(name) > _MOST_NAME_BYTES:
        raise PointsError(
            f"{vm!r} is not a valid VM name: a name must not contain / or control characters, and can be "
            f"at most {_MOST_NAME_BYTES} bytes long. Characters other than ASCII letters, digits, - and _ "
            "count as 3 to 12 bytes"
        )
    # Hidden files are the store's own.
    return f"%2E{name[1:]}" if name.startswith(".") else name


def named(folder: str) -> str | None:
    """The machine whose name is encoded in that of a folder, None if this is not the one spelling of it."""
    try:
        vm = unquote(folder, errors="strict")
        return vm if encoded(vm) == folder else None
    except (UnicodeDecodeError, PointsError):
        return None


def name_to_send(vm: str, disk: str | None, *, uuid: str | None = None) -> str:
    """The name of a part on its way. A `uuid` is for receivers that have the capability of that name."""
    known_by = "" if uuid is None else f"@{uuid}"
    return f"{POINTS}/{encoded(vm)}/{NEXT}{known_by}/{RECORD if disk is None else disk_file(disk)}"


def without_uuid(name: str) -> tuple[str, str | None]:
    """The same name as if no UUID had been told, and the UUID."""
    found = _WITH_UUID.fullmatch(name)
    return (name, None) if found is None else (found[1] + found[3], found[2])


def arriving(name: str) -> Arriving | None:
    """None for a name that has nothing to do with points. PointsError for what nobody may write to."""
    first, *rest = name.split("/")
    if first != POINTS:
        return None
    match rest:
        case [folder, there, file] if there == NEXT and (vm := named(folder)) is not None:
            disk = file.removesuffix(disk_file(""))
            if file == RECORD:
                return Arriving(vm=vm, disk=None)
            if disk != file and record.is_disk_name(disk):
                return Arriving(vm=vm, disk=disk)
    raise PointsError(target_name.only_for_points(name))


def machine(folder: Path, vm: str) -> Path:
    return folder / POINTS / encoded(vm)


def handles(folder: Path) -> list[str]:
    """By which the store knows its machines, in order."""
    with suppress(FileNotFoundError):
        folders = [path.name for path in (folder / POINTS).iterdir() if path.is_dir()]
        return sorted(vm for name in folders if (vm := named(name)) is not None)
    return []


def points(folder: Path, vm: str) -> list[Point]:
    """The complete ones in the order in which they arrived, also from the old side, as far as they can be
    read."""
    home = machine(folder, vm)
    found = [point for place in (home, home / LATE) for point in _points(place)]
    return sorted(found, key=lambda point: point.sealed.at)


def newest(folder: Path, vm: str) -> Point | None:
    """The point that arrived last of those to start a machine from: it is good, and not from the old side."""
    return newest_of(points(folder, vm))


def newest_of(points: Sequence[Point]) -> Point | None:
    return next((each for each in reversed(points) if not each.late and not each.damage()), None)


def previous_disk(folder: Path, vm: str, disk: str) -> PreviousDisk | None:
    """Return the disk that arrived last, as the base of the next recovery point. It may be damaged: see
    `repair.base_is_suspect`."""
    arrived = points(folder, vm)
    if not arrived:
        return None
    last = arrived[-1]
    for each in last.record.disks:
        if each.name == disk and (digests := stored_digests(last.path, each)) is not None:
            return PreviousDisk(
                path=last.disk(disk), digests=digests, size=each.size, block_size=each.block_size
            )
    return None


def stored_digests(directory: Path, disk: Disk) -> DigestTable | None:
    """Read the block digests of `disk` in a recovery point's directory. None if missing or damaged."""
    with suppress(OSError, ValueError):
        digests = DigestTable.read(directory / blocks_file(disk.name))
        if digests.root(disk.size, disk.block_size).hex() == disk.root:
            return digests
    return None


def read_point(path: Path) -> Point | None:
    if known := _if_unchanged(_remembered.get(path.parent, {}).get(path.name)):
        return known
    try:
        note = (path / SEALED).stat()
        # The record never changes.
        found = record.read((path / RECORD).read_bytes())
        sealed = Sealed.read((path / SEALED).read_bytes())
    except (OSError, ValueError):
        return None
    # Most points of a machine have the same one, and it is long.
    found = replace(found, definition=intern(found.definition))
    point = Point(path=path, record=found, sealed=sealed)
    if (beside := _remembered.get(path.parent)) is not None:
        beside[path.name] = note.st_ino, note.st_mtime_ns, point
    return point


def unreadable_points(folder: Path, vm: str, *, readable: Iterable[Point]) -> Iterator[tuple[Path, str]]:
    """Yield the recovery points that `points` omits because their metadata cannot be read, with the cause."""
    home = machine(folder, vm)
    # A diverged recovery point never has the name of a regular one.
    known = {point.path.name for point in readable}
    for place in (home, home / LATE):
        with suppress(FileNotFoundError, NotADirectoryError):
            for path in (place / name for name in sorted(_point_names(place) - known)):
                try:
                    record.read((path / RECORD).read_bytes())
                    Sealed.read((path / SEALED).read_bytes())
                except (OSError, ValueError) as error:
                    # Retention may have removed it since the listing.
                    if path.exists():
                        yield path, getattr(error, "strerror", None) or str(error)


def _point_names(place: Path) -> set[str]:
    with os.scandir(place) as entries:
        return {entry.name for entry in entries if _PLACE.fullmatch(entry.name)}


def _if_unchanged(remembered: tuple[int, int, Point] | None) -> Point | None:
    """Return a remembered recovery point unless its `sealed.json` was replaced."""
    if remembered is None:
        return None
    inode, modified, point = remembered
    try:
        note = os.stat(f"{point.path}/{SEALED}")  # noqa: PTH116 - building a Path takes longer than the call
    except OSError:
        return None
    return point if (note.st_ino, note.st_mtime_ns) == (inode, modified) else None


def _points(place: Path) -> list[Point]:
    try:
        names = _point_names(place)
    except (FileNotFoundError, NotADirectoryError):
        _remembered.pop(place, None)
        return []
    before = _remembered.setdefault(place, {})
    found = [
        point
        for name in sorted(names)
        if (point := _if_unchanged(before.get(name)) or read_point(place / name))
    ]
    for name in before.keys() - names:
        # Another thread may look at the same time.
        before.pop(name, None)
    return found


def forget_gone(folder: Path, there: Collection[str]) -> None:
    """Keep no points in memory but those of the machines that are `there`."""
    homes = {machine(folder, vm) for vm in there}
    for place in list(_remembered):
        if place.parents[place.name == LATE] == folder / POINTS and not homes & {place, place.parent}:
            _remembered.pop(place, None)


def later(at: datetime, than: Point | None) -> datetime:
    """A time of arrival after that of the last point, also where the clock was set back."""
    return at if than is None else max(at, than.sealed.at + than.sealed.at.resolution)


def thin_file(disk: str) -> str:
    return f"{disk}{THIN_SUFFIX}"


def tag(disk: Disk) -> str:
    """What stands for the content of the thin disk: the same everywhere for the same disk."""
    return f"{disk.root}-qcow2-{THIN_FORMAT}"

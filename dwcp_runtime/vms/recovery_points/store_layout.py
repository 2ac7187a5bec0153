"""The directory layout of a replica store, and the functions that list and read its recovery points.

    STORE_DIR/recovery-points/
      .lock                         held while a recovery point is committed
      .daily-by-default             an earlier release stored VMs here with reflinks; see `retention`
      .drill.json                   the result of the last drill of all VMs; see `drill_result`
      .pending/                     the VMs of which no data has arrived yet; see `pending_vms`
      web-1/                        one VM, named by its percent-encoded handle
        machine.json                the VM's name, UUID and owner; see `vm_metadata`
        machine-copy.json           the same content
        20261222T062537.123Z/       a complete recovery point, named by its timestamp
          vda.raw                   a complete disk image
          vda.blocks                the concatenated digests of its blocks
          point.json                the record, with omitted settings filled in
          sealed.json               the time of completion, and the state of the files at that time
          vda.sha256                the cached checksum, written on the first request
          size.json                     the space that it adds, if its host has a quota; see `space_usage`
          used                      touched during downloads, which delays deletion
        .lock                       held while a file in `next` is changed or read
        next/                       the recovery point in progress
        failed-attempt.json         why the last attempt failed; see `failed_attempt`
        scrub.json                  the progress of verification; see `scrub_state`
        takeover.json               the failover record; see `failover_state`
        starts.json                 which failover is current; see `failover_state`
        late/20261222T071500.000Z/  a complete but diverged recovery point

A disk and its digests can be hard links to those of other recovery points, so nothing may write to them in
place. A directory that is being deleted has a name that begins with `.removed`.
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

from charts_py.contract import path_checks
from dwcp_runtime.encoding.digest_table import DigestTable
from dwcp_runtime.transport import target_name
from dwcp_runtime.vms.recovery_points import record
from dwcp_runtime.vms.recovery_points.point_times import PointTimes
from dwcp_runtime.vms.recovery_points.record import Disk, PointSeal, PointsError, Record, read_file_state
from dwcp_runtime.vms.recovery_points.request_priority import BackgroundWork

POINTS_DIR: Final = target_name.RECOVERY_POINTS_DIR
"""The directory that holds all VMs, relative to the directory that the receiver serves."""

NEXT_DIR: Final = "next"
RECORD_FILE: Final = "point.json"
SEAL_FILE: Final = "sealed.json"
USED_FILE: Final = "used"
DIVERGED_DIR: Final = "late"
FAILOVER_FILE: Final = "takeover.json"
LINEAGE_FILE: Final = "starts.json"

_MAX_NAME_BYTES: Final = 255
"""The longest directory name: NAME_MAX of Linux file systems."""

_point_cache: Final[dict[Path, dict[str, tuple[int, int, StoredPoint]]]] = {}
"""Parsed recovery points by parent directory and name, each with the inode and mtime of its `sealed.json`. An
entry is valid until that file is replaced. Only directories that have been listed are cached.
"""

UUID_PATTERN: Final = r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"

_WITH_UUID: Final = re.compile(rf"({POINTS_DIR}/[^/]+/{NEXT_DIR})@({UUID_PATTERN})(/[^/]+)")

_POINT_NAME: Final = re.compile(record.POINT_NAME_PATTERN)

THIN_FORMAT: Final = 1
"""The version of the qcow2 layout. Another version produces different bytes for the same disk."""

THIN_SUFFIX: Final = ".qcow2"

AWAITS_VERIFICATION: Final = "awaiting verification, because the file's size or modification time changed"
INACCESSIBLE: Final = "not accessible, because the replica store cannot read the state of its file"

NOT_DAMAGE: Final = (AWAITS_VERIFICATION, INACCESSIBLE)
"""Why a disk that may well be intact cannot be used now."""

BAD_RECORD: Final = f"the record {RECORD_FILE} does not match its checksum"


@dataclass(frozen=True, kw_only=True)
class StoredPoint:
    """A complete recovery point in the replica store."""

    path: Path
    record: Record
    sealed: PointSeal
    is_record_intact: bool = True
    """Whether the record matched its checksum when it was read."""
    is_saved: bool = True
    """False if `sealed` has a verification result that could not be written to its file."""

    @cached_property
    def diverged(self) -> bool:
        """Whether it was sent by a side of the VM other than the current one, such as the old source."""
        return self.path.parent.name == DIVERGED_DIR

    @property
    def vm(self) -> str:
        """The handle of its VM."""
        return unquote(self.path.parents[self.diverged].name)

    @property
    def as_of(self) -> datetime:
        """The time of its data. It is never after its arrival, even if the host's clock was ahead."""
        return min(self.record.instant, self.sealed.arrived)

    @property
    def name(self) -> str:
        return self.path.name

    @property
    def times(self) -> PointTimes:
        return PointTimes(
            instant=self.record.instant, started=self.sealed.started, arrived=self.sealed.arrived
        )

    def disk(self, name: str) -> Path:
        return self.path / disk_file(name)

    def damage(self) -> dict[str, str]:
        """Return the problems by disk name, as far as they are known without reading the disks.

        No VM is started from a recovery point that has any.
        """
        problems = {disk.name: self._damage(disk.name) for disk in self.record.disks}
        return {name: problem for name, problem in problems.items() if problem}

    def _damage(self, disk: str) -> str | None:
        if not self.is_record_intact:
            return BAD_RECORD
        sealed = self.sealed.disks.get(disk)
        try:
            # Listings do this for every disk image in the store, and building a Path is slower than the call.
            state = read_file_state(f"{self.path}/{disk_file(disk)}")
        except OSError:
            return (sealed and sealed.damage) or INACCESSIBLE
        if sealed is None or state is None:
            return "the disk image is missing"
        return sealed.damage or (None if state.matches(sealed.state) else AWAITS_VERIFICATION)

    @property
    def is_damaged(self) -> bool:
        """Whether a disk is known to be damaged, as opposed to only being unavailable."""
        return any(problem not in NOT_DAMAGE for problem in self.damage().values())

    def is_marked_damaged(self, disk: str) -> bool:
        """Whether a verification has found the disk damaged."""
        sealed = self.sealed.disks.get(disk)
        return sealed is not None and sealed.damage is not None

    def needs_verification(self, disk: str) -> bool:
        """Whether the disk's file has changed since it was stored or last verified, as after a restore."""
        try:
            sealed, state = self.sealed.disks.get(disk), read_file_state(f"{self.path}/{disk_file(disk)}")
        except OSError:
            return True
        return state is not None and (sealed is None or state != sealed.state)

    def allocated_by_inode(self) -> dict[int, int]:
        """Return the bytes that each of the disks and their digests takes, as far as they are accessible."""
        allocated = {}
        for disk in self.record.disks:
            for name in (disk_file(disk.name), blocks_file(disk.name)):
                with suppress(OSError):
                    status = os.stat(f"{self.path}/{name}")  # noqa: PTH116 - building a Path is slower
                    allocated[status.st_ino] = status.st_blocks * 512
        return allocated


@dataclass(frozen=True, kw_only=True)
class PreviousDisk:
    """The disk that serves as the base of an incremental sync."""

    path: Path
    digests: DigestTable
    """`UNKNOWN` marks a block that the next recovery point must not inherit."""
    size: int
    block_size: int


@dataclass(frozen=True, kw_only=True)
class IncomingPart:
    """A disk or record of a recovery point, as identified by the name under which it is sent."""

    vm: str
    disk: str | None
    """None for the record."""


def disk_file(disk: str) -> str:
    return f"{disk}.raw"


def blocks_file(disk: str) -> str:
    return f"{disk}.blocks"


def encode_vm_name(vm: str) -> str:
    """Return the directory name for a VM name. Raises PointsError if the name is invalid."""
    # Validate before quoting, because a lone surrogate cannot be encoded.
    name = quote(vm, safe="") if vm.isprintable() and "/" not in vm else ""
    if not name or vm in (".", "..") or len(name) > _MAX_NAME_BYTES:
        raise PointsError(
            f"{vm!r} is not a valid VM name: a name must not contain / or control characters, and can be "
            f"at most {_MAX_NAME_BYTES} bytes long. Characters other than ASCII letters, digits, - and _ "
            "count as 3 to 12 bytes"
        )
    # Names that start with a dot are reserved for the replica store's own files.
    return f"%2E{name[1:]}" if name.startswith(".") else name


def decode_vm_name(directory_name: str) -> str | None:
    """Return the VM name that a directory name encodes, or None if the encoding is not the canonical one."""
    try:
        vm = unquote(directory_name, errors="strict")
        return vm if encode_vm_name(vm) == directory_name else None
    except (UnicodeDecodeError, PointsError):
        return None


def name_to_send(vm: str, disk: str | None, *, uuid: str | None = None) -> str:
    """Return the name under which a disk is sent, or that of the record if `disk` is None.

    Pass `uuid` only if the receiver has the UUID capability.
    """
    uuid_suffix = "" if uuid is None else f"@{uuid}"
    return (
        f"{POINTS_DIR}/{encode_vm_name(vm)}/{NEXT_DIR}{uuid_suffix}/"
        f"{RECORD_FILE if disk is None else disk_file(disk)}"
    )


def split_uuid(name: str) -> tuple[str, str | None]:
    """Return the name without its UUID, and the UUID if the name has one."""
    match = _WITH_UUID.fullmatch(name)
    return (name, None) if match is None else (match[1] + match[3], match[2])


def parse_part_name(name: str) -> IncomingPart | None:
    """Parse the name of a sent file. Return None if it is outside the recovery points directory.

    Raises:
        PointsError: The name is inside that directory, but senders may not write to it.
    """
    first, *rest = name.split("/")
    if first != POINTS_DIR:
        return None
    match rest:
        case [directory_name, subdirectory, file] if (
            subdirectory == NEXT_DIR and (vm := decode_vm_name(directory_name)) is not None
        ):
            disk = file.removesuffix(disk_file(""))
            if file == RECORD_FILE:
                return IncomingPart(vm=vm, disk=None)
            if disk != file and record.is_disk_name(disk):
                return IncomingPart(vm=vm, disk=disk)
    raise PointsError(target_name.reserved_for_points_message(name))


def vm_directory(store_dir: Path, vm: str) -> Path:
    return store_dir / POINTS_DIR / encode_vm_name(vm)


def list_handles(store_dir: Path) -> list[str]:
    """Return the handles of all VMs in the replica store, sorted."""
    with suppress(FileNotFoundError):
        names = [path.name for path in (store_dir / POINTS_DIR).iterdir() if path_checks.is_dir(path)]
        return sorted(vm for name in names if (vm := decode_vm_name(name)) is not None)
    return []


def list_points(store_dir: Path, vm: str) -> list[StoredPoint]:
    """Return a VM's complete, readable recovery points in order of arrival, including diverged ones."""
    vm_dir = vm_directory(store_dir, vm)
    stored = [point for directory in (vm_dir, vm_dir / DIVERGED_DIR) for point in _read_points(directory)]
    return sorted(stored, key=lambda point: point.sealed.at)


def find_newest_point(store_dir: Path, vm: str) -> StoredPoint | None:
    """Return the last recovery point to arrive that is fit for a failover: intact and not diverged."""
    return select_newest(list_points(store_dir, vm))


def select_newest(points: Sequence[StoredPoint]) -> StoredPoint | None:
    return next((each for each in reversed(points) if not each.diverged and not each.damage()), None)


def previous_disk(store_dir: Path, vm: str, disk: str) -> PreviousDisk | None:
    """Return the disk that arrived last, as the base of the next recovery point. It may be damaged."""
    stored = list_points(store_dir, vm)
    if not stored:
        return None
    last = stored[-1]
    for entry in last.record.disks:
        if entry.name == disk and (digests := stored_digests(last.path, entry)) is not None:
            return PreviousDisk(
                path=last.disk(disk), digests=digests, size=entry.size, block_size=entry.block_size
            )
    return None


def stored_digests(directory: Path, disk: Disk) -> DigestTable | None:
    """Read the block digests of `disk` in a recovery point's directory. None if missing or damaged."""
    with suppress(OSError, ValueError):
        digests = DigestTable.read(directory / blocks_file(disk.name))
        if digests.root(disk.size, disk.block_size).hex() == disk.root:
            return digests
    return None


def read_point(path: Path) -> StoredPoint | None:
    """Return the recovery point in a directory, or None if its metadata is missing or invalid."""
    if cached := _if_unchanged(_point_cache.get(path.parent, {}).get(path.name)):
        return cached
    try:
        seal_stat = (path / SEAL_FILE).stat()
        # The record never changes.
        text = (path / RECORD_FILE).read_bytes()
        point_record = record.read(text)
        sealed = PointSeal.read((path / SEAL_FILE).read_bytes())
    except (OSError, ValueError):
        return None
    # The VM configuration is long, and most recovery points of a VM have the same one.
    point_record = replace(point_record, definition=intern(point_record.definition))
    point = StoredPoint(path=path, record=point_record, sealed=sealed, is_record_intact=sealed.covers(text))
    siblings = _point_cache.get(path.parent)
    if siblings is not None:
        siblings[path.name] = seal_stat.st_ino, seal_stat.st_mtime_ns, point
    return point


def cache_points_in(directory: Path) -> None:
    """Make `read_point` cache the recovery points in this directory, as it does after `list_points`."""
    _point_cache.setdefault(directory, {})


def cache_unsaved(point: StoredPoint) -> None:
    """Make this process use the seal of `point` until its file is replaced. Raises OSError."""
    seal_stat = (point.path / SEAL_FILE).stat()
    entry = seal_stat.st_ino, seal_stat.st_mtime_ns, replace(point, is_saved=False)
    _point_cache.setdefault(point.path.parent, {})[point.path.name] = entry


def unreadable_points(
    store_dir: Path, vm: str, *, readable: Iterable[StoredPoint]
) -> Iterator[tuple[Path, str]]:
    """Yield the recovery points that `points` omits because their metadata cannot be read, with the cause."""
    vm_dir = vm_directory(store_dir, vm)
    # A diverged recovery point never has the name of a regular one.
    known = {point.path.name for point in readable}
    for directory in (vm_dir, vm_dir / DIVERGED_DIR):
        with suppress(FileNotFoundError, NotADirectoryError):
            yield from explain_unreadable(
                directory / name for name in sorted(_point_names(directory) - known)
            )


def explain_unreadable(point_dirs: Iterable[Path]) -> Iterator[tuple[Path, str]]:
    """Yield each of these recovery points whose metadata cannot be read, with the cause."""
    for path in point_dirs:
        try:
            record.read((path / RECORD_FILE).read_bytes())
            PointSeal.read((path / SEAL_FILE).read_bytes())
        except (OSError, ValueError) as error:
            # Retention may have removed it since the listing.
            if path_checks.exists(path):
                yield path, getattr(error, "strerror", None) or str(error)


def _point_names(directory: Path) -> set[str]:
    with os.scandir(directory) as entries:
        return {entry.name for entry in entries if _POINT_NAME.fullmatch(entry.name)}


def _if_unchanged(cached: tuple[int, int, StoredPoint] | None) -> StoredPoint | None:
    """Return a cached recovery point unless its `sealed.json` was replaced."""
    if cached is None:
        return None
    inode, modified, point = cached
    try:
        seal_stat = os.stat(f"{point.path}/{SEAL_FILE}")  # noqa: PTH116 - building a Path is slower
    except OSError:
        return None
    return point if (seal_stat.st_ino, seal_stat.st_mtime_ns) == (inode, modified) else None


def _read_points(directory: Path) -> list[StoredPoint]:
    try:
        names = _point_names(directory)
    except (FileNotFoundError, NotADirectoryError):
        _point_cache.pop(directory, None)
        return []
    cache = _point_cache.setdefault(directory, {})
    # A sync that finds only its own new recovery point missing from the cache has no reason to wait.
    work = BackgroundWork() if len(names) > len(cache) + 1 else None
    stored = []
    for name in sorted(names):
        if work is not None:
            work.give_way()
        if point := _if_unchanged(cache.get(name)) or read_point(directory / name):
            stored.append(point)
    for name in cache.keys() - names:
        # Another thread may be listing the same directory.
        cache.pop(name, None)
    return stored


def evict_deleted_vms(store_dir: Path, existing: Collection[str]) -> None:
    """Remove from the cache the recovery points of all VMs that are not among the `existing` ones."""
    vm_dirs = {vm_directory(store_dir, vm) for vm in existing}
    for directory in list(_point_cache):
        if directory.parents[directory.name == DIVERGED_DIR] == store_dir / POINTS_DIR and not vm_dirs & {
            directory,
            directory.parent,
        }:
            _point_cache.pop(directory, None)


def next_arrival_time(now: datetime, previous: StoredPoint | None) -> datetime:
    """Return an arrival time after that of the previous recovery point, even if the clock was set back."""
    return now if previous is None else max(now, previous.sealed.at + previous.sealed.at.resolution)


def thin_file(disk: str) -> str:
    return f"{disk}{THIN_SUFFIX}"


def thin_disk_etag(disk: Disk) -> str:
    """Return the entity tag of a disk's qcow2 image, which is the same in every replica store."""
    return f"{disk.root}-qcow2-{THIN_FORMAT}"

"""The stored metadata of a recovery point. The field names in this module are a stored format.

The record (`point.json`) comes from the host and arrives last. It describes the VM and identifies each disk
by a digest. The seal (`sealed.json`) is written by the replica store. It holds the time at which the recovery
point was complete and the state of its files.

Earlier releases omit some fields:

- Without `omitted`, the record's own values apply.
- Without `stopped` and `autostart`, the VM counts as running and without autostart.
- Without `started`, `--point-in-time` detects a wrong host clock only if the timestamps go backwards.
- Without `bad_runs`, which has up to 256 pairs, the repair reads the disk to find the bad blocks.
- Without `week_points`, the number follows from `keep`, so that the VM takes no more copies than before. It
  ranges from 0 to 7: each seal takes over the VM's highest value, and a VM's first seal has 7. Releases
  before 4.0.0 ignore it, and retain only the latest `keep` recovery points.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import stat
from collections.abc import Mapping
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated, Final, Literal

import msgspec
from msgspec import Meta

from dwcp_runtime.encoding.block_digest import Bytes, root
from dwcp_runtime.vms.recovery_points import checked_json, limits

FORMAT: Final = 1
"""The format version of the record and of the recovery point's directory."""

POINT_NAME_PATTERN: Final = r"\d{8}T\d{6}\.\d{3}Z"
_DISK_NAME: Final = r"^[A-Za-z0-9][A-Za-z0-9_-]{0,62}\Z"

_TIMESTAMP_RANGE: Final = datetime(1970, 1, 1, tzinfo=UTC), datetime(9999, 1, 1, tzinfo=UTC)
"""Timestamps outside this range give directory names that sort incorrectly or are invalid."""

MAX_STATE_BYTES: Final = 64 << 20
"""The size of a firmware flash device on Arm VMs."""

OPTIONAL_SETTINGS: Final = ("keep", "every_seconds")
"""The fields that `Record.omitted` can name."""

type _Count = Annotated[int, Meta(gt=0)]
type _Hash = Annotated[str, Meta(pattern=r"^[0-9a-f]{64}\Z")]


class PointsError(Exception):
    """An operation on recovery points failed. The message tells the user what is wrong and what to do.

    If the storage failed, `__cause__` is the OSError.
    """


class RecordError(ValueError):
    """The data is not a valid recovery point record. The message gives the reason."""


@dataclass(frozen=True, kw_only=True)
class Disk:
    """One disk of a recovery point. `size` is in bytes."""

    name: Annotated[str, Meta(pattern=_DISK_NAME)]
    """The hypervisor's name for the disk, such as `vda`. Its files are named after it."""
    size: _Count
    block_size: _Count
    """The size in bytes of the blocks from which `root` is computed."""
    root: _Hash
    """BLAKE3 over the digests of all blocks, in hex. See `encoding.block_digest`."""
    encrypted: bool = False
    """Whether the disk was encrypted on its host. A recovery point holds the data as the guest sees it."""

    def matches_digests(self, digests: Bytes) -> bool:
        """Return whether these block digests produce the disk's root digest."""
        try:
            return root(self.size, self.block_size, digests).hex() == self.root
        except ValueError:
            return False


@dataclass(frozen=True, kw_only=True)
class StateFile:
    """Describes a file with the VM's UEFI variables or TPM state. See `state_files` for the content."""

    name: Annotated[str, Meta(pattern=_DISK_NAME)]
    size: Annotated[int, Meta(gt=0, le=MAX_STATE_BYTES)]
    sha256: _Hash


@dataclass(frozen=True, kw_only=True)
class Record:
    """Describes a recovery point: all disks of a VM at one point in time, and the VM's configuration."""

    vm: Annotated[str, Meta(min_length=1)]
    instant: Annotated[datetime, Meta(tz=True)]
    """The point in time of all disks, by the host's clock. In UTC, with millisecond precision."""
    host: str
    hypervisor: str
    """`libvirt`, `qemu`, `proxmox` or `kubevirt`. Determines the format of `definition`."""
    definition: str
    """The VM configuration: libvirt domain XML, QEMU's arguments as a JSON list, a Proxmox VE configuration
    file, or a KubeVirt VirtualMachine as JSON.
    """
    frozen: bool
    not_frozen_why: str | None = None
    every_seconds: _Count | None = None
    keep: _Count
    """How many of the latest recovery points to retain, in addition to the receiver's own policy."""
    disks: Annotated[tuple[Disk, ...], Meta(min_length=1)]
    state: tuple[StateFile, ...] = ()
    display_password: bool = False
    """Whether the graphical console required a password. The password itself is never replicated."""
    stopped: bool = False
    """True if the VM was shut off. No further recovery point is due until it runs again, and a failover
    defines the VM without starting it."""
    autostart: bool | None = None
    """Whether libvirt starts the VM when its host boots. None: unknown, or not a libvirt VM."""
    omitted: tuple[str, ...] | None = None
    """Which of `keep` and `every_seconds` the user did not specify. The receiver replaces them with the
    values of the previous recovery point. None in records from before release 3.2.0."""

    @property
    def point_name(self) -> str:
        """The name of the recovery point and of its directory. Names sort chronologically."""
        return self.instant.strftime("%Y%m%dT%H%M%S.") + f"{self.instant.microsecond // 1000:03d}Z"


class _FormatHeader(msgspec.Struct):
    format: int


def write(record: Record, *, contents: Mapping[str, str] | None = None) -> bytes:
    """Serialize a record. `contents` holds its encoded state files, which `read` does not return."""
    fields = asdict(record) | {"instant": record.instant.isoformat(timespec="milliseconds")}
    contents_field = {"contents": dict(contents)} if contents else {}
    return json.dumps({"format": FORMAT} | fields | contents_field, indent=2).encode()


def read(text: bytes) -> Record:
    """Parse a record, ignoring fields that a later version added.

    Texts, the interval and the retention are clamped to `limits`.

    Raises:
        RecordError: The record is invalid or has a newer format.
    """
    try:
        is_newer_format = msgspec.json.decode(text, type=_FormatHeader).format != FORMAT
        record = None if is_newer_format else msgspec.json.decode(text, type=Record)
    except (ValueError, RecursionError) as error:
        cause = limits.truncate(str(error), limits.MAX_NAME_LENGTH)
        raise RecordError(f"invalid recovery point record: {cause}") from error
    if record is None:
        raise RecordError("the recovery point record has a newer format; upgrade this receiver")
    record = _clamped(record)
    if len({each.name for each in record.disks}) != len(record.disks):
        raise RecordError("the disks of a recovery point must have unique names")
    if not _TIMESTAMP_RANGE[0] <= record.instant < _TIMESTAMP_RANGE[1]:
        raise RecordError(
            f"the timestamp {record.instant.isoformat()} is implausible; synchronize the clock of "
            f"{record.host} with NTP"
        )
    return replace(record, instant=record.instant.astimezone(UTC))


def _clamped(record: Record) -> Record:
    every, reason = record.every_seconds, record.not_frozen_why
    return replace(
        record,
        vm=limits.truncate(record.vm, limits.MAX_NAME_LENGTH),
        host=limits.truncate(record.host, limits.MAX_NAME_LENGTH),
        hypervisor=limits.truncate(record.hypervisor, limits.MAX_NAME_LENGTH),
        not_frozen_why=reason and limits.truncate(reason, limits.MAX_MESSAGE_LENGTH),
        every_seconds=every and min(every, limits.MAX_INTERVAL_SECONDS),
        keep=limits.clamp_keep(record.keep, disks=len(record.disks)),
        omitted=record.omitted and tuple(name for name in OPTIONAL_SETTINGS if name in record.omitted),
    )


def is_disk_name(name: str) -> bool:
    return re.match(_DISK_NAME, name) is not None


@dataclass(frozen=True, kw_only=True)
class FileState:
    """The size and modification time of a file.

    The inode is omitted, because restoring the volume from a backup changes it without damaging any data.
    """

    size: int
    modified: int
    """In nanoseconds since the Unix epoch."""

    def matches(self, stored: FileState) -> bool:
        """Whether this is the `stored` state, possibly restored by a tool that truncates timestamps.

        GNU tar keeps whole seconds by default.
        """
        truncated = (stored.modified - stored.modified % 10**digits for digits in (0, 2, 3, 6, 9))
        return self.size == stored.size and self.modified in truncated


@dataclass(frozen=True, kw_only=True)
class DiskSeal(FileState):
    """The expected state of a disk image, and the result of its last verification."""

    read_at: datetime | None = None
    """When the disk was last verified, or None if it has not been since it arrived."""
    damage: str | None = None
    bad_runs: tuple[tuple[int, int], ...] = ()
    """The first block and the block count of the damage that is known. There may be more."""

    @property
    def state(self) -> FileState:
        return FileState(size=self.size, modified=self.modified)


@dataclass(frozen=True, kw_only=True)
class PointSeal:
    """The content of `sealed.json`: when a recovery point was completed, and the state of its disks."""

    format: Literal[1] = 1
    at: datetime
    """The arrival time in UTC by the replica store's clock, adjusted to follow all earlier arrivals."""
    clock: datetime | None = None
    """The actual clock reading if `at` had to be adjusted, for example because the clock used to be ahead."""
    started: datetime | None = None
    """When the transfer of the last disk began, by the replica store's clock."""
    disks: Mapping[str, DiskSeal]
    record_sha256: str | None = None
    """The checksum of `point.json`, or None if an earlier release wrote the seal."""
    week_points: int | None = None
    """How many recovery points cover the VM's last week by default, or None if an earlier release wrote the
    seal. See `retention.week_points_of`."""

    @property
    def arrived(self) -> datetime:
        """The arrival time for display and for retention periods. Use `at` for ordering."""
        return self.clock or self.at

    def covers(self, record_text: bytes) -> bool:
        """Return whether this is the content that `point.json` had when it was sealed, as far as is known."""
        return self.record_sha256 in (None, record_checksum(record_text))

    def write(self) -> bytes:
        return checked_json.encode(asdict(self))

    @classmethod
    def read(cls, text: bytes) -> PointSeal:
        """Parse `sealed.json`. Raises ValueError if it is damaged or has a newer format."""
        sealed = msgspec.json.decode(text, type=cls)
        checked_json.check(text)
        return sealed


def record_checksum(record_text: bytes) -> str:
    return hashlib.sha256(record_text).hexdigest()


def read_file_state(path: Path | str) -> FileState | None:
    """Return the current state of a file, or None if it is missing or not a regular file. Raises OSError."""
    try:
        status = os.lstat(path)
    except (FileNotFoundError, NotADirectoryError):
        return None
    if not stat.S_ISREG(status.st_mode):
        return None
    return FileState(size=status.st_size, modified=status.st_mtime_ns)

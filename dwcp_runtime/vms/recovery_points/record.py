"""The record of a recovery point: what it is of, and by what its disks are known. It arrives last. Beside it
the store notes when the point was complete, and how its files are."""

from __future__ import annotations

import json
import os
import re
import stat
from collections.abc import Mapping
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated, Final, Literal, TypeAlias

import msgspec
from msgspec import Meta

from dwcp_runtime.encoding.block_digest import Bytes, root
from dwcp_runtime.vms.recovery_points import limits

FORMAT: Final = 1
"""Of the record and of the folder around it."""

_DISK_NAME: Final = r"^[A-Za-z0-9][A-Za-z0-9_-]{0,62}\Z"

_TIMESTAMP_RANGE: Final = datetime(1970, 1, 1, tzinfo=UTC), datetime(9999, 1, 1, tzinfo=UTC)
"""Others have no place in the order of time, or none at all."""

MAX_STATE_BYTES: Final = 64 << 20
"""The flash chips of Arm's machines have as many."""

_Count: TypeAlias = Annotated[int, Meta(gt=0)]
_Hash: TypeAlias = Annotated[str, Meta(pattern=r"^[0-9a-f]{64}\Z")]


class PointsError(Exception):
    """The message says to people what was wrong and what to do. Where the disk failed, `__cause__` is its
    OSError."""


class RecordError(ValueError):
    """A text is no record of a point; the message says why."""


@dataclass(frozen=True, kw_only=True)
class Disk:
    name: Annotated[str, Meta(pattern=_DISK_NAME)]
    """As the hypervisor calls it, such as `vda`. The file is called so, too."""
    size: _Count
    block_size: _Count
    """Bytes of the blocks that the root is made of."""
    root: _Hash
    """BLAKE3 over the digests of all blocks, in hex: see `encoding.block_digest`."""
    encrypted: bool = False
    """Whether it was so at its host. A copy has what the guest sees."""

    def matches_digests(self, digests: Bytes) -> bool:
        """Whether its blocks have these."""
        try:
            return root(self.size, self.block_size, digests).hex() == self.root
        except ValueError:
            return False


@dataclass(frozen=True, kw_only=True)
class StateFile:
    """What the machine keeps beside its disks: see `state_files`, which has their contents."""

    name: Annotated[str, Meta(pattern=_DISK_NAME)]
    size: Annotated[int, Meta(gt=0, le=MAX_STATE_BYTES)]
    sha256: _Hash


@dataclass(frozen=True, kw_only=True)
class Record:
    """All disks of a machine as of one instant, with its definition."""

    vm: Annotated[str, Meta(min_length=1)]
    instant: Annotated[datetime, Meta(tz=True)]
    """When all disks were like this, by the clock of the host. UTC, to the millisecond."""
    host: str
    hypervisor: str
    """`libvirt`, `qemu`, `proxmox` or `kubevirt`: what the definition is written for."""
    definition: str
    """Domain XML of libvirt, the arguments of QEMU as a JSON list, a configuration of Proxmox VE, or the
    VirtualMachine of KubeVirt in JSON."""
    frozen: bool
    not_frozen_why: str | None = None
    every_seconds: _Count | None = None
    keep: _Count
    """How many of the last complete points stay, beside those of the receiver's history."""
    disks: Annotated[tuple[Disk, ...], Meta(min_length=1)]
    state: tuple[StateFile, ...] = ()
    display_password: bool = False
    """Whether its display asked for one. No copy has it."""
    stopped: bool = False
    """True if the VM was shut off. No further recovery point is due until it runs again, and a failover
    defines the VM without starting it."""
    autostart: bool | None = None
    """Whether libvirt starts the VM when its host boots. None: unknown, or not a libvirt VM."""

    @property
    def point_name(self) -> str:
        """The name of the point's folder, and of the point for people. In the order of time."""
        return self.instant.strftime("%Y%m%dT%H%M%S.") + f"{self.instant.microsecond // 1000:03d}Z"


class _FormatHeader(msgspec.Struct):
    format: int


def write(record: Record, *, contents: Mapping[str, str] | None = None) -> bytes:
    """`contents` are those of its state, which `read` leaves out."""
    fields = asdict(record) | {"instant": record.instant.isoformat(timespec="milliseconds")}
    contents_field = {"contents": dict(contents)} if contents else {}
    return json.dumps({"format": FORMAT} | fields | contents_field, indent=2).encode()


def read(text: bytes) -> Record:
    """RecordError if it is none, or of a later version. Fields that a later version added are left out.

    Texts, the interval and the retention are clamped to `limits`.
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
    )


def is_disk_name(name: str) -> bool:
    return re.match(_DISK_NAME, name) is not None


@dataclass(frozen=True, kw_only=True)
class FileState:
    """Its inode doesn't count: a volume that comes back from a backup has others, and its copies are good."""

    size: int
    modified: int
    """When it was written to, in ns since 1970."""

    def matches(self, stored: FileState) -> bool:
        """Whether this is the `stored` state, possibly restored by a tool that truncates timestamps. GNU tar
        keeps whole seconds by default."""
        truncated = (stored.modified - stored.modified % 10**digits for digits in (0, 2, 3, 6, 9))
        return self.size == stored.size and self.modified in truncated


@dataclass(frozen=True, kw_only=True)
class DiskSeal(FileState):
    read_at: datetime | None = None
    """When it was last read and compared; None: not since it arrived."""
    damage: str | None = None

    @property
    def state(self) -> FileState:
        return FileState(size=self.size, modified=self.modified)


@dataclass(frozen=True, kw_only=True)
class PointSeal:
    format: Literal[1] = 1
    at: datetime
    """By the store's clock, and later than that of each point before. UTC."""
    clock: datetime | None = None
    """What the clock said where that was not later, as after it had been ahead for a while."""
    disks: Mapping[str, DiskSeal]

    @property
    def arrived(self) -> datetime:
        """For people, and for periods. The order is that of `at`."""
        return self.clock or self.at

    def write(self) -> bytes:
        return json.dumps(asdict(self), default=datetime.isoformat, indent=2).encode()

    @classmethod
    def read(cls, text: bytes) -> PointSeal:
        """ValueError for what is none, or of a later version."""
        return msgspec.json.decode(text, type=cls)


def read_file_state(path: Path | str) -> FileState | None:
    """How a file is now; None if there is no plain one."""
    try:
        status = os.lstat(path)
    except OSError:
        return None
    if not stat.S_ISREG(status.st_mode):
        return None
    return FileState(size=status.st_size, modified=status.st_mtime_ns)

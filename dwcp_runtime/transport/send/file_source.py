"""Read blocks from a regular file or block device, and detect modifications during the transfer.

All reads block, so call them in a worker thread.
"""

from __future__ import annotations

import errno
import os
import re
import stat
import struct
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from blake3 import blake3

from charts_py.contract import path_checks
from dwcp_runtime.encoding.block_digest import digest, zero_digest
from dwcp_runtime.encoding.digest_table import DigestTable
from dwcp_runtime.encoding.file_blocks import holes, next_data_offset, read_into, stored_bytes
from dwcp_runtime.transport.path_confinement import Boundary, PathRefusedError, check_open
from dwcp_runtime.transport.send.block_source import BlockSource
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.limits import clamp_file_time
from dwcp_runtime.transport.wire.runs import Run

_IDENTITY = struct.Struct(">QQQqq")


TICK_SECONDS: Final = 0.01
"""The kernel's clock for file timestamps advances at least this often, because CONFIG_HZ is 100 or more."""

_RECENT_SECONDS: Final = 1.0
"""A file that was modified this recently may still have an active writer."""

_MAX_SETTLE_ATTEMPTS: Final = 6
"""How many times to try to find a moment without writes before the file counts as modified."""


class FileSource(BlockSource):
    """A regular file or block device that is open for reading.

    A modification during the transfer is detected by the file's modification time and by the device's write
    counters. A write through mmap updates the time only if the page was clean; see `page_mkwrite` in Linux's
    Documentation/filesystems/locking.rst. A transfer therefore starts at a moment when all pages are clean.
    A file system in memory never cleans its pages, so its files are read a second time instead.

    Raises:
        DwcpError: `io` if the file cannot be read, or if it is a device that is mounted read-write and
            `force_mounted` is not set. `bad-name` if the file is not within `boundary`.
    """

    def __init__(self, path: Path, *, force_mounted: bool = False, boundary: Boundary | None = None) -> None:
        self.path = path
        try:
            self._file = os.open(path, os.O_RDONLY | os.O_CLOEXEC | os.O_NONBLOCK)
            try:
                if boundary is not None:
                    check_open(boundary, self._file, str(path))
                self._initialize(force_mounted)
            except BaseException:
                os.close(self._file)
                raise
        except OSError as error:
            raise DwcpError(ErrorCode.IO, f"cannot read {path}: {error.strerror or error}") from error
        except PathRefusedError as error:
            raise DwcpError(ErrorCode.BAD_NAME, f"{path.name}: {error}") from None

    def _initialize(self, force_mounted: bool) -> None:
        kind = os.fstat(self._file).st_mode
        self._is_device = stat.S_ISBLK(kind)
        if not self._is_device and not stat.S_ISREG(kind):
            raise DwcpError(
                ErrorCode.IO, f"{self.path} is not a regular file or a block device, so it cannot be sent"
            )
        if self._is_device and not force_mounted:
            self._check_mounts()
        self._settle()
        self.size = os.lseek(self._file, 0, os.SEEK_END) if self._is_device else self._stat.st_size
        self.mode = stat.S_IMODE(self._stat.st_mode) & 0o777
        self._initial_counters = self._counters()
        self._is_in_memory = not self._is_device and _is_in_memory(self._stat.st_dev)

    def _settle(self) -> None:
        """Find a moment after which every write is detectable.

        At that moment, a sync has cleaned all pages, with no write during the sync.

        If there is no such moment, the file counts as being modified. A write updates the modification time
        first, and may then wait for the disk while a sync overtakes it. A recently modified file therefore
        needs two quiet syncs in a row.
        """
        self._stat = os.fstat(self._file)
        quiet_syncs = 0
        for _ in range(_MAX_SETTLE_ATTEMPTS):
            age = time.time() - self._stat.st_mtime
            if 0 <= age < TICK_SECONDS:
                # A write in the same clock tick would not change the modification time.
                time.sleep(TICK_SECONDS)
            _sync(self._file)
            before, self._stat = self._stat, os.fstat(self._file)
            quiet_syncs = quiet_syncs + 1 if _size_and_mtime(before) == _size_and_mtime(self._stat) else 0
            if quiet_syncs == 2 or (quiet_syncs and not 0 <= age < _RECENT_SECONDS):
                self._is_busy = False
                return
        self._is_busy = True

    def _check_mounts(self) -> None:
        mount_point = _mounted_for_writing(os.fstat(self._file).st_rdev)
        if mount_point is not None:
            raise DwcpError(
                ErrorCode.IO,
                f"{self.path} is mounted read-write at {mount_point}, so a copy could be inconsistent. "
                "Send a snapshot, or mount it read-only. --force-mounted sends it anyway, provided that "
                "nothing writes to it",
            )

    def _counters(self) -> tuple[int, ...]:
        if not self._is_device:
            return ()
        try:
            return (*_sectors_written(self._stat.st_rdev), *_backing_file_state(self._stat.st_rdev))
        except OSError:
            # For example, in a container without /sys. Only the device node's modification time can be used
            # then.
            return ()

    @property
    def status(self) -> os.stat_result:
        """The file's status when it was opened, which is the version that is sent."""
        return self._stat

    def transfer_id(self, name: str, block_size: int) -> bytes:
        """Return a 16-byte ID that stays the same for an unchanged file and name.

        Both sides use it to resume after a restart.
        """
        status = self._stat
        identity = _IDENTITY.pack(
            self.size, status.st_dev, status.st_ino, clamp_file_time(status.st_mtime_ns), block_size
        )
        return blake3(identity + name.encode()).digest(16)

    def check_unchanged(self, sent: DigestTable, block_size: int) -> None:
        try:
            _sync(self._file)
        except OSError as error:
            raise DwcpError(ErrorCode.IO, f"cannot read {self.path}: {error.strerror or error}") from error
        if self.was_written():
            # Appending, as to a log, does not change what was sent.
            is_intact = self._has_grown() and self._still_has(sent, block_size)
        else:
            is_intact = not self._is_in_memory or self._still_has(sent, block_size)
        if not is_intact:
            raise DwcpError(
                ErrorCode.SOURCE_CHANGED,
                f"{self.path} was modified while it was being sent. Send a snapshot, or stop the process "
                "that writes to it and send it again; only the changes will be transferred",
            )

    def _has_grown(self) -> bool:
        return not self._is_device and os.fstat(self._file).st_size > self.size

    def _still_has(self, sent: DigestTable, block_size: int) -> bool:
        """Read the sent range again. If both reads match, the file had that content between them."""
        for index, offset in enumerate(range(0, self.size, block_size)):
            length = min(block_size, self.size - offset)
            if self.is_hole(offset, length):
                block_digest = zero_digest(length)
            else:
                block = memoryview(bytearray(length))
                self.read(offset, block)
                block_digest = digest(block)
            if block_digest != sent.get(index):
                return False
        return True

    def was_written(self) -> bool:
        """Return whether the file changed since it was opened, as far as is detectable without a sync."""
        same_state = _size_and_mtime(os.fstat(self._file)) == _size_and_mtime(self._stat)
        return self._is_busy or not same_state or self._counters() != self._initial_counters

    def holes(self, block_size: int) -> Iterator[Run]:
        return holes(self._file, self.size, block_size)

    def stored_bytes(self) -> int:
        return stored_bytes(self._file, self.size)

    def is_hole(self, offset: int, length: int) -> bool:
        return next_data_offset(self._file, offset, self.size) >= offset + length

    def read(self, offset: int, into: memoryview) -> None:
        """Fill `into` with the bytes that start at `offset`.

        Raises:
            DwcpError: `source-changed` if the file is now too short, or `io` if it cannot be read.
        """
        try:
            complete = read_into(self._file, offset, into)
        except OSError as error:
            raise DwcpError(ErrorCode.IO, f"cannot read {self.path}: {error.strerror or error}") from error
        if not complete:
            raise DwcpError(
                ErrorCode.SOURCE_CHANGED, f"{self.path} was truncated while it was being sent; send it again"
            )

    def close(self) -> None:
        os.close(self._file)


def _size_and_mtime(status: os.stat_result) -> tuple[int, int]:
    """Return the status fields that change when a file is written to."""
    return status.st_size, status.st_mtime_ns


def _sync(file: int) -> None:
    """Sync a file, so that its modification time reflects every write so far. May raise OSError."""
    try:
        os.fsync(file)
    except OSError as error:
        # Read-only file systems such as squashfs and erofs neither support nor need fsync.
        if error.errno != errno.EINVAL or not os.fstatvfs(file).f_flag & os.ST_RDONLY:
            raise


_SYS_DEV_BLOCK: Final = Path("/sys/dev/block")
_MOUNTS: Final = Path("/proc/self/mountinfo")

_MEMORY_FILE_SYSTEMS: Final = frozenset({"tmpfs", "ramfs", "hugetlbfs"})

_SECTOR_FIELDS: Final = (6, 13)
"""Zero-based fields of the sysfs `stat` file: sectors written and sectors discarded. A sync is a write
without sectors.
"""


def _sectors_written(device: int) -> tuple[int, ...]:
    """Return counters that grow with every write to a device, through any device node.

    A node's modification time changes only for writes through that node. For a partition, writes to the whole
    disk are counted too. See Linux's Documentation/admin-guide/iostats.rst.

    Raises:
        OSError: The kernel does not expose counters for the device.
    """
    directory = (_SYS_DEV_BLOCK / _major_minor(device)).resolve()
    counters = _read_counters(directory)
    if not path_checks.exists(directory / "partition"):
        return counters
    disk = _read_counters(directory.parent)
    parts = [_read_counters(part.parent) for part in directory.parent.glob("*/partition")]
    # The disk's counters include the writes to its partitions, so subtract those.
    return counters + tuple(disk_total - sum(each) for disk_total, *each in zip(disk, *parts, strict=True))


def _backing_file_state(device: int) -> tuple[int, ...]:
    """Return the size and modification time of the file behind a loop device or its partition, if any."""
    directory = (_SYS_DEV_BLOCK / _major_minor(device)).resolve()
    disk = directory.parent if path_checks.exists(directory / "partition") else directory
    try:
        path = os.fsdecode((disk / "loop/backing_file").read_bytes().removesuffix(b"\n"))
        return _size_and_mtime(Path(path).stat())
    except OSError:
        return ()


class _Mount(NamedTuple):
    device: str
    mount_point: str
    file_system: str
    source: str
    options: list[str]


def _mounts() -> Iterator[_Mount]:
    """Yield the mounts that are visible to this process."""
    for line in _MOUNTS.read_text(errors="surrogateescape").splitlines():
        # See proc_pid_mountinfo(5): fields, a hyphen, then the file system's type, source and options.
        mount, _, file_system = line.partition(" - ")
        fields, (kind, source, options, *_) = mount.split(), [*file_system.split(" "), "", ""]
        yield _Mount(fields[2], _unescaped(fields[4]), kind, _unescaped(source), options.split(","))


def _is_in_memory(device: int) -> bool:
    number = _major_minor(device)
    return any(each.device == number and each.file_system in _MEMORY_FILE_SYSTEMS for each in _mounts())


def _mounted_for_writing(device: int) -> str | None:
    """Return where the device, one of its partitions or a volume on top of it is mounted read-write, or None.

    Only mounts that are visible to this process are found.
    """
    numbers = set(_stacked_devices(_major_minor(device)))
    for mount in _mounts():
        if "rw" not in mount.options:
            continue
        number = mount.device
        with suppress(OSError):
            # Some file systems, such as Btrfs, report a device number of their own.
            number = (
                _major_minor(Path(mount.source).stat().st_rdev) if mount.source.startswith("/") else number
            )
        if number in numbers or mount.device in numbers:
            return mount.mount_point
    return None


def _stacked_devices(number: str) -> Iterator[str]:
    """Yield the numbers of the device, its partitions and the devices that are built on them."""
    yield number
    directory = _SYS_DEV_BLOCK / number
    for above in (*directory.glob("*/partition"), *directory.glob("holders/*/dev")):
        yield from _stacked_devices(above.with_name("dev").read_text().strip())


def _read_counters(directory: Path) -> tuple[int, ...]:
    fields = (directory / "stat").read_text().split()
    return tuple(int(fields[index]) if index < len(fields) else 0 for index in _SECTOR_FIELDS)


def _major_minor(device: int) -> str:
    return f"{os.major(device)}:{os.minor(device)}"


def _unescaped(text: str) -> str:
    """Decode the octal escapes that mountinfo uses for spaces and similar characters."""
    return re.sub(r"\\([0-7]{3})", lambda match: chr(int(match[1], 8)), text)

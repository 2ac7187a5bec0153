"""The file that is sent: its identity, its holes, its blocks. Reads block; they belong in a worker thread."""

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
from typing import Final

from blake3 import blake3

from dwcp_runtime.encoding.block_digest import digest
from dwcp_runtime.encoding.digest_table import DigestTable
from dwcp_runtime.encoding.file_blocks import holes, next_data_offset, read_into, stored_bytes
from dwcp_runtime.transport.path_confinement import PathRefusedError, check_open
from dwcp_runtime.transport.send.block_source import BlockSource
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.limits import clamp_file_time
from dwcp_runtime.transport.wire.runs import Run

_IDENTITY = struct.Struct(">QQQqq")


TICK_SECONDS: Final = 0.01
"""The kernel's clock for the times of files moves at least that often: CONFIG_HZ is 100 or more."""

_RECENT_SECONDS: Final = 1.0
"""Who wrote to a file so lately may still do."""

_MAX_SETTLE_ATTEMPTS: Final = 6
"""How often to look for a moment in which nobody writes to the file, before it counts as written to."""


class FileSource(BlockSource):
    """A regular file or block device opened for reading. DwcpError `io` when it cannot be read, and for a
    device that is mounted for writing, unless `force_mounted`.

    A change while it is sent is seen by the file's time, and by the device's counters of writes. What is
    written through a mapping moves the time only where the page was clean: `page_mkwrite` in
    Documentation/filesystems/locking.rst of Linux. So a transfer begins in a moment in which all pages are.

    What isn't `within` a folder that is served is refused: DwcpError `bad-name`.
    """

    def __init__(self, path: Path, *, force_mounted: bool = False, served_root: Path | None = None) -> None:
        self.path = path
        try:
            self._file = os.open(path, os.O_RDONLY | os.O_CLOEXEC | os.O_NONBLOCK)
            try:
                if served_root is not None:
                    check_open(served_root, self._file, str(path))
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

    def _settle(self) -> None:
        """Find a moment from which on every write shows: a sync cleans the pages, and while it did, none was
        written to. Where there is none, the file is being written to.

        A write first moves the time, and may then wait for the disk while a sync passes it by. So two syncs
        in a row are to be calm where somebody has written lately."""
        self._stat = os.fstat(self._file)
        quiet_syncs = 0
        for _ in range(_MAX_SETTLE_ATTEMPTS):
            age = time.time() - self._stat.st_mtime
            if 0 <= age < TICK_SECONDS:
                # A write in the same tick of the clock would not move the file's time.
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
                f"{self.path} is mounted read-write at {mount_point}, so a copy could be inconsistent. Send a "
                "snapshot, or mount it read-only. --force-mounted sends it anyway, provided that nothing "
                "writes to it",
            )

    def _counters(self) -> tuple[int, ...]:
        if not self._is_device:
            return ()
        try:
            return _sectors_written(self._stat.st_rdev)
        except OSError:
            # Such as in a container without /sys: only the node's time is left.
            return ()

    @property
    def status(self) -> os.stat_result:
        """As it was when it was opened, which is what is sent."""
        return self._stat

    def transfer_id(self, name: str, block_size: int) -> bytes:
        """16 bytes that stay the same when the same unchanged file is sent again under the same name, so that
        both ends can be started again and go on."""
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
        if self.was_written() and not self._has_only_grown(sent, block_size):
            raise DwcpError(
                ErrorCode.SOURCE_CHANGED,
                f"{self.path} was modified while it was being sent. Send a snapshot, or stop the process "
                "that writes to it and send it again; only the changes will be transferred",
            )

    def _has_only_grown(self, sent: DigestTable, block_size: int) -> bool:
        """Whether it has more now, and what was sent is still there, such as in a log: read twice without a
        difference, it was all there at the moment between."""
        if self._is_device or os.fstat(self._file).st_size <= self.size:
            return False
        for index, offset in enumerate(range(0, self.size, block_size)):
            block = memoryview(bytearray(min(block_size, self.size - offset)))
            self.read(offset, block)
            if digest(block) != sent.get(index):
                return False
        return True

    def was_written(self) -> bool:
        """Whether the file was written to since it was opened, as far as that can be seen without a sync."""
        same_state = _size_and_mtime(os.fstat(self._file)) == _size_and_mtime(self._stat)
        return self._is_busy or not same_state or self._counters() != self._initial_counters

    def holes(self, block_size: int) -> Iterator[Run]:
        return holes(self._file, self.size, block_size)

    def stored_bytes(self) -> int:
        return stored_bytes(self._file, self.size)

    def is_hole(self, offset: int, length: int) -> bool:
        return next_data_offset(self._file, offset, self.size) >= offset + length

    def read(self, offset: int, into: memoryview) -> None:
        """Fill `into` from `offset` bytes on. DwcpError `source-changed` if the file ends before, `io`."""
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
    """What moves when a file is written to."""
    return status.st_size, status.st_mtime_ns


def _sync(file: int) -> None:
    """Have the file's time tell of every write so far. OSError."""
    try:
        os.fsync(file)
    except OSError as error:
        # squashfs, erofs and others that are only read know no sync, and need none.
        if error.errno != errno.EINVAL or not os.fstatvfs(file).f_flag & os.ST_RDONLY:
            raise


_SYS_DEV_BLOCK: Final = Path("/sys/dev/block")
_MOUNTS: Final = Path("/proc/self/mountinfo")

_SECTOR_FIELDS: Final = (6, 13)
"""Fields of `stat` from 0 on: sectors written, sectors discarded. A sync is a write without sectors."""


def _sectors_written(device: int) -> tuple[int, ...]:
    """Counters that grow with each write to the device with this number, through whichever node: the time of
    a node moves only for writes through that one. See Documentation/admin-guide/iostats.rst of Linux. For a
    partition, writes to its whole disk count, too. Raises OSError where the kernel has no counters."""
    directory = (_SYS_DEV_BLOCK / _major_minor(device)).resolve()
    counters = _read_counters(directory)
    if not (directory / "partition").exists():
        return counters
    disk = _read_counters(directory.parent)
    parts = [_read_counters(part.parent) for part in directory.parent.glob("*/partition")]
    # The disk counts what goes to its partitions as its own.
    return counters + tuple(disk_total - sum(each) for disk_total, *each in zip(disk, *parts, strict=True))


def _mounted_for_writing(device: int) -> str | None:
    """Where it, a partition of it, or a volume on top is mounted for writing, as far as this process sees."""
    numbers = set(_stacked_devices(_major_minor(device)))
    for line in _MOUNTS.read_text(errors="surrogateescape").splitlines():
        # proc_pid_mountinfo(5): fields, a hyphen, the file system's type, its source and its options.
        mount, _, file_system = line.partition(" - ")
        fields, (_, source, options, *_) = mount.split(), [*file_system.split(), "", "", ""]
        if "rw" not in options.split(","):
            continue
        number = fields[2]
        with suppress(OSError):
            # Some file systems, such as Btrfs, have a number of their own.
            number = (
                _major_minor(Path(_unescaped(source)).stat().st_rdev) if source.startswith("/") else number
            )
        if number in numbers or fields[2] in numbers:
            return _unescaped(fields[4])
    return None


def _stacked_devices(number: str) -> Iterator[str]:
    """The device itself, its partitions, and what is built of them."""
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
    """Spaces and the like are written as octal numbers."""
    return re.sub(r"\\([0-7]{3})", lambda match: chr(int(match[1], 8)), text)

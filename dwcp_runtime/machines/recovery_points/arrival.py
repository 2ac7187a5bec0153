"""What arrives of a machine's next recovery point: its disks, and the record that completes it."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from dwcp_runtime.encoding.block_digest import DIGEST_BYTES, Bytes
from dwcp_runtime.encoding.file_blocks import next_data
from dwcp_runtime.machines.recovery_points import admission, limits, record, state_files
from dwcp_runtime.machines.recovery_points.folder import (
    LATE,
    Arriving,
    PreviousDisk,
    arriving,
    blocks_file,
    name_to_send,
    previous_disk,
    without_uuid,
)
from dwcp_runtime.machines.recovery_points.identity import Brought, Owner
from dwcp_runtime.machines.recovery_points.marks import place
from dwcp_runtime.machines.recovery_points.record import PointsError
from dwcp_runtime.machines.recovery_points.seal import held_next, seal
from dwcp_runtime.machines.recovery_points.shared_blocks import share
from dwcp_runtime.process.synced_file import write_synced
from dwcp_runtime.transport.receive.earlier_run import OpenedStage, StageFiles, open_part, opened
from dwcp_runtime.transport.receive.journal import Journal, StageIdentity
from dwcp_runtime.transport.receive.staging import stage_of
from dwcp_runtime.transport.receive.target_file import TargetFile
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Outcome

_LATE: Final = b"the VM has failed over and now runs elsewhere"
"""Why a point is not the newest, for who sent it."""

_COPY_BYTES: Final = 64 << 20
"""Copied at a time, so that a transfer that ends doesn't wait for a large disk."""


class PointKeeper:
    """Keeps the machines that an `owner` brings, as a receiver asks: see `Keeper`. None: nobody has to prove
    who he is."""

    def __init__(self, owner: Owner | None, *, max_vms: int | None = limits.MAX_VMS_PER_HOST) -> None:
        self.owner = owner
        self._max_vms = max_vms
        self._sent_as: dict[str, str] = {}
        """The names under which this connection sent VMs, by their handles."""

    def check_size(self, sent: str, size: int) -> None:
        if _part(without_uuid(sent)[0]).disk is None:
            try:
                admission.check_size(size)
            except record.RecordError as error:
                raise DwcpError(ErrorCode.LIMIT, str(error)) from error

    def name(self, folder: Path, sent: str) -> str:
        name, uuid = without_uuid(sent)
        part = _part(name)
        try:
            handle = place(folder, Brought(name=part.vm, uuid=uuid, owner=self.owner), max_vms=self._max_vms)
        except PointsError as error:
            raise DwcpError(ErrorCode.BAD_NAME, str(error)) from error
        self._sent_as[handle] = part.vm
        return name_to_send(handle, part.disk)

    def stage(self, folder: Path, name: str) -> Path:
        """A machine may run twice, and its old host take hours: the other one does not wait for that."""
        _part(name)
        common = stage_of(folder, name)
        if self.owner is None:
            return common
        own = stage_of(folder, f"{name}@{self.owner.name}")
        if not own.with_suffix(".journal").exists():
            # A released version had one for all, and what it has begun goes on.
            for kind in (".part", ".journal"):
                with suppress(FileNotFoundError):
                    common.with_suffix(kind).rename(own.with_suffix(kind))
        return own

    def target(self, folder: Path, name: str, done: Path) -> TargetFile:
        part = _part(name)
        if part.disk is None:
            return _Record(folder, name.split("/"), done, part, sent_as=self._sent_as.get(part.vm, part.vm))
        return _Disk(folder, name.split("/"), done, part)


def _part(name: str) -> Arriving:
    """DwcpError `bad-name` for what is none."""
    try:
        part = arriving(name)
    except PointsError as error:
        raise DwcpError(ErrorCode.BAD_NAME, str(error)) from error
    assert part is not None, "a receiver asks only for names of points"
    return part


class _Disk(TargetFile):
    def __init__(self, folder: Path, parts: Sequence[str], done: Path, part: Arriving) -> None:
        super().__init__(folder, parts, done)
        self._known = self.path.with_name(blocks_file(str(part.disk)))
        self._before = partial(previous_disk, folder, part.vm, str(part.disk))
        self._held = partial(held_next, folder, part.vm)

    def open(self, stage: StageFiles) -> OpenedStage:
        """It begins with the disk as it arrived last, so that only what changed since is to come. OSError."""
        with self._held():
            previous = self._arrived(stage.identity) or self._before()
            if previous is None or previous.block_size != stage.identity.block_size:
                return open_part(stage)
            try:
                source = os.open(previous.path, os.O_RDONLY | os.O_NOFOLLOW | os.O_CLOEXEC)
            except OSError:
                return open_part(stage)
        with os.fdopen(source, "rb"):
            stage.part.unlink(missing_ok=True)
            with opened(stage.part, os.O_RDWR | os.O_CREAT | os.O_EXCL) as file:
                per_block = previous.block_size
                _copy(source, file, previous.size, lambda done: stage.on_progress(done // per_block))
                os.ftruncate(file, stage.identity.size)
                block_map = stage.new_map()
                block_map.take_over(previous.digests, size=previous.size)
                # Only what comes is noted: a stage that is taken up later begins with the same disk.
                stage.begin_journal()
                return OpenedStage(file=file, block_map=block_map, inherits=True)

    def _arrived(self, identity: StageIdentity) -> PreviousDisk | None:
        """The disk that an earlier try has brought, if no point was made of it."""
        with suppress(OSError):
            size, digests = self.path.stat().st_size, self._known.read_bytes()
            # Where only one block size fits, it is this one: all are powers of two.
            if len(digests) == DIGEST_BYTES * -(-size // identity.block_size):
                return PreviousDisk(
                    path=self.path, digests=digests, size=size, block_size=identity.block_size
                )
        return None

    def put(self, part: Path, file: int, mode: int, journal: Journal, digests: Bytes) -> None:
        """The digests stay beside it, and never those of another content."""
        with self._held():
            self._known.unlink(missing_ok=True)
            super().put(part, file, mode, journal, digests)
            write_synced(self._known, bytes(digests))


class _Record(TargetFile):
    """The record of the point that is on its way. With it the point is complete."""

    def __init__(
        self, folder: Path, parts: Sequence[str], done: Path, part: Arriving, *, sent_as: str
    ) -> None:
        super().__init__(folder, parts, done)
        self._root, self._vm, self._sent_as = folder, part.vm, sent_as

    def put(self, part: Path, file: int, mode: int, journal: Journal, digests: Bytes) -> None:
        """Have the point take its place. DwcpError if the disks are not those of the record."""
        try:
            with held_next(self._root, self._vm):
                super().put(part, file, mode, journal, digests)
                text = self.path.read_bytes()
                found = record.read(text)
                admission.check_record(found, sent_as=self._sent_as)
                for each in found.state:
                    state_files.content(text, each)
                sealed = seal(self._root, self._vm, found, dict(self._known(found)))
        except (PointsError, record.RecordError) as error:
            if isinstance(error.__cause__, OSError):
                raise error.__cause__ from error
            raise DwcpError(ErrorCode.ROOT_MISMATCH, str(error)) from error
        if sealed.parent.name == LATE:
            self.outcomes = [(0, Outcome.REFUSED, _LATE)]

    def _known(self, found: record.Record) -> Iterator[tuple[str, bytes]]:
        """The digests that were kept with the disks. A disk without them is read."""
        for disk in found.disks:
            with suppress(OSError):
                digests = self.path.with_name(blocks_file(disk.name)).read_bytes()
                if disk.consists_of(digests):
                    yield disk.name, digests


def _copy(source: int, file: int, size: int, on_progress: Callable[[int], None]) -> None:
    """Holes stay holes."""
    if share(source, file):
        return
    position = 0
    while position < size:
        position, end = next_data(source, position, size)
        while position < end:
            count = os.copy_file_range(source, file, min(end - position, _COPY_BYTES), position, position)
            if not count:
                return
            position += count
            on_progress(position)

"""What arrives of a machine's next recovery point: its disks, and the record that completes it."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from typing import Final

from dwcp_runtime.encoding.digest_table import UNKNOWN, DigestTable
from dwcp_runtime.process.synced_file import sync_folder
from dwcp_runtime.transport.receive.journal import Journal, StageIdentity
from dwcp_runtime.transport.receive.resume import OpenedStage, StageFiles, open_part, opened
from dwcp_runtime.transport.receive.staging import stage_of
from dwcp_runtime.transport.receive.target_file import TargetFile
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Outcome
from dwcp_runtime.vms.recovery_points import admission, limits, reclaim, record, repair, state_files
from dwcp_runtime.vms.recovery_points.capacity import retention_cost
from dwcp_runtime.vms.recovery_points.identity import Brought, Owner
from dwcp_runtime.vms.recovery_points.inheritance import inherit, write_digests
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.reflink import can_share
from dwcp_runtime.vms.recovery_points.retention_request import RetentionRequest, split_request
from dwcp_runtime.vms.recovery_points.seal import held_next, seal
from dwcp_runtime.vms.recovery_points.store_layout import (
    LATE,
    Arriving,
    PreviousDisk,
    arriving,
    blocks_file,
    name_to_send,
    points,
    previous_disk,
    without_uuid,
)
from dwcp_runtime.vms.recovery_points.vm_metadata import place

_LATE: Final = b"the VM has failed over and now runs elsewhere"
"""Why a point is not the newest, for who sent it."""


class PointKeeper:
    """Keeps the machines that an `owner` brings, as a receiver asks: see `Keeper`. None: nobody has to prove
    who he is."""

    def __init__(self, owner: Owner | None, *, max_vms: int | None = limits.MAX_VMS_PER_HOST) -> None:
        self.owner = owner
        self._retention: RetentionRequest | None = None
        """That of the part that was named last. A keeper serves one connection, so one part at a time."""
        self._max_vms = max_vms
        self._sent_as: dict[str, str] = {}
        """The names under which this connection sent VMs, by their handles."""

    def check_size(self, sent: str, size: int) -> None:
        if _part(without_uuid(split_request(sent)[0])[0]).disk is None:
            try:
                admission.check_size(size)
            except record.RecordError as error:
                raise DwcpError(ErrorCode.LIMIT, str(error)) from error

    def name(self, folder: Path, sent: str) -> str:
        name, self._retention = split_request(sent)
        name, uuid = without_uuid(name)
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
            return _Record(
                folder,
                name.split("/"),
                done,
                part,
                sent_as=self._sent_as.get(part.vm, part.vm),
                reports_cost=self._retention is not None,
            )
        return _Disk(folder, name.split("/"), done, part)

    def make_room(self, folder: Path, name: str) -> None:
        part = _part(name)
        if part.disk is not None:
            # The recovery point may fit even if nothing can be removed.
            with suppress(OSError):
                reclaim.apply_retention(folder, part.vm, self._retention)

    def on_no_space(self, folder: Path, name: str) -> None:
        with suppress(OSError):
            reclaim.recover_from_full_volume(folder, _part(name).vm)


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
        self._blocks_name = blocks_file(str(part.disk))
        self._known = self.path.with_name(self._blocks_name)
        self._base_digests: Path | None = None
        self._before = partial(previous_disk, folder, part.vm, str(part.disk))
        self._held = partial(held_next, folder, part.vm)
        self._is_suspect = partial(repair.base_is_suspect, folder, part.vm, str(part.disk))
        self._report_damage = partial(repair.report_uninherited, folder, part.vm, str(part.disk))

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
            self._base_digests = previous.path.with_name(self._blocks_name)
            is_suspect = self._is_suspect()
            with ExitStack() as on_failure:
                on_failure.callback(os.close, source)
                stage.part.unlink(missing_ok=True)
                # Only what comes is noted: a stage that is taken up later begins with the same disk.
                stage.begin_journal()
                block_map = stage.new_map()
                is_linked = not is_suspect and _is_unchanged(previous, stage) and self._link(previous, stage)
                on_failure.pop_all()
        if is_linked:
            # The descriptor is read-only, and a published stage refuses writes.
            block_map.take_over(previous.digests, size=previous.size)
            return OpenedStage(file=source, block_map=block_map, inherits=True, published=True)
        with os.fdopen(source, "rb"), opened(stage.part, os.O_RDWR | os.O_CREAT | os.O_EXCL) as file:
            try:
                digests = inherit(previous, source, file, stage.on_progress, verify=is_suspect)
                self._report_damage(digests, previous.block_size)
                os.ftruncate(file, stage.identity.size)
            except BaseException:
                # The next attempt starts over, so a partial copy would only take up space.
                stage.part.unlink(missing_ok=True)
                raise
            block_map.take_over(digests, size=previous.size)
            return OpenedStage(file=file, block_map=block_map, inherits=True)

    def _link(self, previous: PreviousDisk, stage: StageFiles) -> bool:
        """Make `previous` the disk of the next recovery point without copying it. Returns False if the caller
        has to clone or copy it. A clone is preferred, because a stray write to it harms no other point."""
        if previous.path == self.path:
            return True
        if can_share(stage.part.parent):
            return False
        self.path.parent.mkdir(mode=0o755, exist_ok=True)
        sync_folder(self.path.parent.parent)
        self._known.unlink(missing_ok=True)
        self.path.unlink(missing_ok=True)
        # A crash must not leave one version's digests next to another version's disk.
        sync_folder(self.path.parent)
        try:
            os.link(previous.path, self.path)
            os.link(previous.path.with_name(self._blocks_name), self._known)
        except OSError:
            # For example, the file system has no hard links, or the file has too many.
            self.path.unlink(missing_ok=True)
            return False
        sync_folder(self.path.parent)
        return True

    def _arrived(self, identity: StageIdentity) -> PreviousDisk | None:
        """The disk that an earlier try has brought, if no point was made of it."""
        with suppress(OSError, ValueError):
            status = self.path.stat()
            # For a hard link, only the recovery point's seal shows whether the file is still intact.
            if status.st_nlink > 1:
                return None
            digests = DigestTable.read(self._known)
            # Where only one block size fits, it is this one: all are powers of two.
            if digests.count == -(-status.st_size // identity.block_size):
                return PreviousDisk(
                    path=self.path, digests=digests, size=status.st_size, block_size=identity.block_size
                )
        return None

    def put(self, part: Path, file: int, mode: int, journal: Journal, digests: DigestTable) -> None:
        """The digests stay beside it, and never those of another content."""
        with self._held():
            new = self._known.with_name(f".{self._known.name}.new")
            new.parent.mkdir(mode=0o755, exist_ok=True)
            sync_folder(new.parent.parent)
            try:
                write_digests(new, digests, similar=self._base_digests)
                self._known.unlink(missing_ok=True)
                super().put(part, file, mode, journal, digests)
                new.replace(self._known)
            finally:
                new.unlink(missing_ok=True)
            sync_folder(new.parent)


def _is_unchanged(previous: PreviousDisk, stage: StageFiles) -> bool:
    """Whether the sender reports that the disk still has exactly the content of `previous`."""
    return (
        stage.unchanged_root is not None
        and previous.size == stage.identity.size
        and previous.digests.root(previous.size, previous.block_size) == stage.unchanged_root
        and not previous.digests.runs_with(UNKNOWN)
    )


class _Record(TargetFile):
    """The record of the point that is on its way. With it the point is complete."""

    def __init__(
        self,
        folder: Path,
        parts: Sequence[str],
        done: Path,
        part: Arriving,
        *,
        sent_as: str,
        reports_cost: bool,
    ) -> None:
        super().__init__(folder, parts, done)
        self._root, self._vm, self._sent_as = folder, part.vm, sent_as
        self._reports_cost = reports_cost
        """False for older senders, which take every outcome to mean that the recovery point has diverged."""

    def put(self, part: Path, file: int, mode: int, journal: Journal, digests: DigestTable) -> None:
        """Have the point take its place. DwcpError if the disks are not those of the record."""
        try:
            with held_next(self._root, self._vm):
                super().put(part, file, mode, journal, digests)
                text = self.path.read_bytes()
                found = record.read(text)
                admission.check_record(found, sent_as=self._sent_as)
                for each in found.state:
                    state_files.content(text, each)
                is_first = not points(self._root, self._vm)
                repair.distrust_inherited_disks(self._root, self._vm, found)
                sealed = seal(self._root, self._vm, found, {})
        except (PointsError, record.RecordError) as error:
            if isinstance(error.__cause__, OSError):
                raise error.__cause__ from error
            raise DwcpError(ErrorCode.ROOT_MISMATCH, str(error)) from error
        if sealed.parent.name == LATE:
            self.outcomes = [(0, Outcome.REFUSED, _LATE)]
        elif self._reports_cost:
            cost = retention_cost(self._root, points(self._root, self._vm))
            if cost is not None and (is_first or not cost.fits):
                self.outcomes = [(0, Outcome.CHANGED, cost.encode())]

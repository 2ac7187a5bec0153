"""Receive the files of a VM's next recovery point: first its disks, then the record that completes it."""

from __future__ import annotations

import logging
import os
from collections.abc import Sequence
from contextlib import AbstractContextManager, ExitStack, suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from dwcp_runtime.encoding.block_digest import DIGEST_BYTES
from dwcp_runtime.encoding.digest_table import UNKNOWN, DigestTable
from dwcp_runtime.process import logs
from dwcp_runtime.process.synced_file import sync_directory, write_synced
from dwcp_runtime.transport.query.sync_report import SyncReport
from dwcp_runtime.transport.receive.journal import Journal, StageIdentity
from dwcp_runtime.transport.receive.resume import OpenedStage, StageFiles, open_descriptor, open_part
from dwcp_runtime.transport.receive.staging import stage_path
from dwcp_runtime.transport.receive.target_file import TargetFile
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Outcome
from dwcp_runtime.vms.integrity import staged_disks
from dwcp_runtime.vms.receive import admission, lost_final_point, omitted_settings, reclaim
from dwcp_runtime.vms.receive.inheritance import inherit, write_digests
from dwcp_runtime.vms.receive.quota import group_quota
from dwcp_runtime.vms.recovery_points import (
    failed_attempt,
    failover_state,
    limits,
    record,
    reserve,
    retention,
    state_files,
)
from dwcp_runtime.vms.recovery_points.capacity import retention_cost
from dwcp_runtime.vms.recovery_points.identity import IncomingVm, Owner
from dwcp_runtime.vms.recovery_points.lag_reason import explain_wrong_clock
from dwcp_runtime.vms.recovery_points.record import PointsError, Record
from dwcp_runtime.vms.recovery_points.reflink import supports_reflinks
from dwcp_runtime.vms.recovery_points.retention_request import RetentionRequest, split_request
from dwcp_runtime.vms.recovery_points.seal import lock_vm, seal
from dwcp_runtime.vms.recovery_points.store_layout import (
    DIVERGED_DIR,
    IncomingPart,
    PreviousDisk,
    blocks_file,
    list_points,
    name_to_send,
    parse_part_name,
    previous_disk,
    split_uuid,
    vm_directory,
)
from dwcp_runtime.vms.recovery_points.vm_config import read_failover_ids
from dwcp_runtime.vms.recovery_points.vm_metadata import assign_handle

_DIVERGED_DETAIL: Final = b"the VM has failed over and now runs elsewhere"
"""Tells the sender why its recovery point was stored as diverged."""

_last_disk_started: Final[dict[tuple[Path, str], datetime]] = {}
"""When a disk transfer last began, by replica store and VM. The start of an earlier attempt must not count,
because the host may have been compromised since."""

_log = logs.logger("points")


class RecoveryPointHandler:
    """The receiver's hooks for files that belong to recovery points. Implements `PointHandler`.

    Args:
        owner: The authenticated sender, or None if the receiver does not authenticate senders.
        max_vms: The number of VMs that one host may store, or None for no limit.
        quota_bytes: The disk space that the owner's host group may use, or None for no limit.
    """

    def __init__(
        self,
        owner: Owner | None,
        *,
        max_vms: int | None = limits.MAX_VMS_PER_HOST,
        quota_bytes: int | None = None,
    ) -> None:
        self.owner = owner
        self._retention: RetentionRequest | None = None
        """The retention request of the file that was named last. A handler serves one connection, and
        therefore one file at a time.
        """
        self._max_vms = max_vms
        self._quota_bytes = quota_bytes
        self._sent_as: dict[str, str] = {}
        """The names under which this connection sent VMs, by their handles."""

    def check_size(self, sent_name: str, size: int) -> None:
        """Raise DwcpError if the file is a record and its announced size exceeds the limit."""
        if _parse_part(split_uuid(split_request(sent_name)[0])[0]).disk is None:
            try:
                admission.check_size(size)
            except record.RecordError as error:
                raise DwcpError(ErrorCode.LIMIT, str(error)) from error

    def name(self, directory: Path, sent_name: str) -> str:
        """Return the name under which the file is stored, with the VM's handle in place of its name."""
        name, self._retention = split_request(sent_name)
        name, uuid = split_uuid(name)
        part = _parse_part(name)
        try:
            handle = assign_handle(
                directory, IncomingVm(name=part.vm, uuid=uuid, owner=self.owner), max_vms=self._max_vms
            )
        except PointsError as error:
            raise DwcpError(ErrorCode.BAD_NAME, str(error)) from error
        self._sent_as[handle] = part.vm
        return name_to_send(handle, part.disk)

    def stage(self, directory: Path, name: str) -> Path:
        """Return the staging path of a file, which is separate for each sending host.

        In a split brain, the old source may take hours to send a disk, and must not block the new one.
        """
        _parse_part(name)
        return stage_path(directory, name if self.owner is None else f"{name}@{self.owner.name}")

    def target(self, directory: Path, name: str, done: Path) -> TargetFile:
        """Return the file's target. Raises OSError or DwcpError if the volume or the quota is full."""
        reserve.replenish(directory)
        part = _parse_part(name)
        target = self._create_target(directory, name, done, part)
        if self.owner is not None and self._quota_bytes is not None:
            target.quota = quota = group_quota(directory, self.owner.names, self._quota_bytes)
            quota.add_stage(part.vm, done, target.path.name)
            quota.require(0)
        return target

    def _create_target(self, directory: Path, name: str, done: Path, part: IncomingPart) -> TargetFile:
        if part.disk is None:
            return _RecordTarget(
                directory,
                name.split("/"),
                done,
                part,
                sent_as=self._sent_as.get(part.vm, part.vm),
            )
        _last_disk_started[directory, part.vm] = datetime.now(UTC)
        return _DiskTarget(directory, name.split("/"), done, part)

    def apply_retention(self, directory: Path, name: str) -> None:
        """Apply the VM's retention before one of its disks is received, if space is short.

        Otherwise a lower `--keep` has to wait for its recovery point, which may never be complete.
        """
        part = _parse_part(name)
        if part.disk is not None:
            # The recovery point may fit even if nothing can be removed.
            with suppress(OSError):
                if reclaim.is_space_short(directory, part.vm):
                    reclaim.apply_retention(directory, part.vm, self._retention)

    def on_no_space(self, directory: Path, name: str) -> None:
        with suppress(OSError):
            reclaim.recover_from_full_volume(directory, _parse_part(name).vm, self._retention)

    def on_closed(self, directory: Path, name: str, *, started: float, is_complete: bool) -> None:
        vm = _parse_part(name).vm
        if reclaim.belongs_to_failed_sync(directory, vm, started=started, is_complete=is_complete):
            reclaim.release_partial_data(directory, vm)

    def on_sync_report(self, directory: Path, report: SyncReport) -> bool:
        with suppress(PointsError):
            if lost_final_point.must_resend(directory, report, self.owner):
                return True
            with suppress(OSError):
                # Pending VMs cost their sender nothing, so they always have a limit.
                max_vms = self._max_vms or limits.MAX_VMS_PER_HOST
                failed_attempt.record_report(directory, report, self.owner, max_vms=max_vms)
        return False


def _parse_part(name: str) -> IncomingPart:
    """Parse the name of a disk or record. Raises DwcpError with the code `bad-name` if it is invalid."""
    try:
        part = parse_part_name(name)
    except PointsError as error:
        raise DwcpError(ErrorCode.BAD_NAME, str(error)) from error
    assert part is not None, "the receiver passes only names of recovery point files"
    return part


class _DiskTarget(TargetFile):
    """A disk of the next recovery point."""

    def __init__(self, directory: Path, parts: Sequence[str], done: Path, part: IncomingPart) -> None:
        super().__init__(directory, parts, done)
        self._blocks_name = blocks_file(str(part.disk))
        self._digests_path = self.path.with_name(self._blocks_name)
        self._base_digests: Path | None = None
        self._previous_disk = partial(previous_disk, directory, part.vm, str(part.disk))
        self._lock = partial(lock_vm, directory, part.vm)
        self._base: staged_disks.Base | None = staged_disks.NO_BASE
        self._is_trusted = partial(staged_disks.is_trusted, directory, part.vm, str(part.disk))
        self._report_damage = partial(staged_disks.report_uninherited, directory, part.vm, str(part.disk))

    def open(self, stage: StageFiles) -> OpenedStage:
        """Open a stage that starts as the disk that arrived last, so that only changed blocks are sent.

        Raises:
            OSError: The stage cannot be created.
        """
        with self._lock():
            previous = self._uncommitted_disk(stage.identity) or self._previous_disk()
            if previous is None or previous.block_size != stage.identity.block_size:
                return open_part(stage)
            try:
                source = os.open(previous.path, os.O_RDONLY | os.O_NOFOLLOW | os.O_CLOEXEC)
            except OSError:
                return open_part(stage)
            self._base_digests = previous.path.with_name(self._blocks_name)
            self._base = staged_disks.base_of(previous.path)
            is_suspect = not self._is_trusted(self._base)
            with ExitStack() as on_failure:
                on_failure.callback(os.close, source)
                stage.part.unlink(missing_ok=True)
                # The journal lists only received blocks, because a resumed stage starts from the same base
                # disk.
                stage.reset_journal()
                block_map = stage.new_map()
                is_linked = not is_suspect and _is_unchanged(previous, stage) and self._link(previous, stage)
                on_failure.pop_all()
        if is_linked:
            # The descriptor is read-only, and a published stage refuses writes.
            block_map.inherit(previous.digests, size=previous.size)
            return OpenedStage(file=source, block_map=block_map, inherits=True, published=True)
        with os.fdopen(source, "rb"), open_descriptor(stage.part, os.O_RDWR | os.O_CREAT | os.O_EXCL) as file:
            try:
                digests = inherit(previous, source, file, partial(self._copying, stage), verify=is_suspect)
                self._report_damage(digests, previous.block_size)
                os.ftruncate(file, stage.identity.size)
            except BaseException:
                # The next attempt starts over, so a partial copy would only take up space.
                stage.part.unlink(missing_ok=True)
                raise
            block_map.inherit(digests, size=previous.size)
            return OpenedStage(file=file, block_map=block_map, inherits=True)

    def _copying(self, stage: StageFiles, index: int) -> AbstractContextManager[None]:
        stage.on_progress(index)
        return self.charge(stage.identity.block_size)

    def _link(self, previous: PreviousDisk, stage: StageFiles) -> bool:
        """Make `previous` the disk of the next recovery point without copying it.

        Returns False if the caller has to clone or copy it. A clone is preferred, because a stray write to it
        harms no other point.
        """
        if previous.path == self.path:
            return True
        if supports_reflinks(stage.part.parent):
            return False
        self.path.parent.mkdir(mode=0o755, exist_ok=True)
        sync_directory(self.path.parent.parent)
        self._digests_path.unlink(missing_ok=True)
        staged_disks.forget_base(self.path)
        self.path.unlink(missing_ok=True)
        # A crash must not leave one version's digests next to another version's disk.
        sync_directory(self.path.parent)
        try:
            os.link(previous.path, self.path)
            os.link(previous.path.with_name(self._blocks_name), self._digests_path)
        except OSError:
            # For example, the file system has no hard links, or the file has too many.
            self.path.unlink(missing_ok=True)
            return False
        staged_disks.save_base(self.path, self._base)
        sync_directory(self.path.parent)
        return True

    def _uncommitted_disk(self, identity: StageIdentity) -> PreviousDisk | None:
        """Return the disk from an earlier attempt that never became a recovery point, if there is one."""
        with suppress(OSError, ValueError):
            status = self.path.stat()
            # For a hard link, only the recovery point's seal shows whether the file is still intact.
            if status.st_nlink > 1:
                return None
            digests = DigestTable.read(self._digests_path)
            # Block sizes are powers of two, so for a disk of several blocks a matching count means the same
            # size.
            if digests.count == -(-status.st_size // identity.block_size):
                return PreviousDisk(
                    path=self.path, digests=digests, size=status.st_size, block_size=identity.block_size
                )
        return None

    def publish(self, part: Path, file: int, mode: int, journal: Journal, digests: DigestTable) -> None:
        """Move the disk and its digest file into place. A crash never leaves digests of different content."""
        with self.charge(digests.count * DIGEST_BYTES), self._lock():
            temporary = self._digests_path.with_name(f".{self._digests_path.name}.new")
            temporary.parent.mkdir(mode=0o755, exist_ok=True)
            sync_directory(temporary.parent.parent)
            try:
                write_digests(temporary, digests, similar=self._base_digests)
                self._digests_path.unlink(missing_ok=True)
                staged_disks.forget_base(self.path)
                super().publish(part, file, mode, journal, digests)
                staged_disks.save_base(self.path, self._base)
                temporary.replace(self._digests_path)
            finally:
                temporary.unlink(missing_ok=True)
            sync_directory(temporary.parent)


def _is_unchanged(previous: PreviousDisk, stage: StageFiles) -> bool:
    """Whether the sender reports that the disk still has exactly the content of `previous`."""
    return (
        stage.unchanged_root is not None
        and previous.size == stage.identity.size
        and previous.digests.root(previous.size, previous.block_size) == stage.unchanged_root
        and not previous.digests.runs_with(UNKNOWN)
    )


class _RecordTarget(TargetFile):
    """The record of the next recovery point. Its arrival completes the recovery point."""

    def __init__(
        self,
        directory: Path,
        parts: Sequence[str],
        done: Path,
        part: IncomingPart,
        *,
        sent_as: str,
    ) -> None:
        super().__init__(directory, parts, done)
        self._root, self._vm, self._sent_as = directory, part.vm, sent_as

    def publish(self, part: Path, file: int, mode: int, journal: Journal, digests: DigestTable) -> None:
        """Store the record and seal the recovery point.

        Raises DwcpError if the disks do not match the record.
        """
        try:
            with lock_vm(self._root, self._vm):
                super().publish(part, file, mode, journal, digests)
                text = self.path.read_bytes()
                point_record = record.read(text)
                admission.check_record(point_record, sent_as=self._sent_as)
                for state_file in point_record.state:
                    state_files.extract_state_file(text, state_file)
                stored = list_points(self._root, self._vm)
                min_age = retention.min_age(retention.effective_policy(self._root))
                failovers = failover_state.read(vm_directory(self._root, self._vm))
                _, diverged = failovers.after_point(read_failover_ids(point_record))
                # After a failover, the old source must not use up the limit of the new one.
                own_side = [point for point in stored if point.diverged == diverged]
                admission.check_count(own_side, min_age=min_age, now=datetime.now(UTC))
                if not diverged:
                    admission.check_not_a_clone(point_record, own_side)
                filled = omitted_settings.fill_in(point_record, stored, diverged=diverged)
                if filled != point_record:
                    write_synced(self.path, _with_settings(text, filled))
                staged_disks.require_reading_of_untrusted_disks(self._root, self._vm, filled)
                started = _last_disk_started.pop((self._root, self._vm), datetime.now(UTC))
                point_dir = seal(self._root, self._vm, filled, {}, started=started)
        except (PointsError, record.RecordError) as error:
            if isinstance(error.__cause__, OSError):
                raise error.__cause__ from error
            raise DwcpError(ErrorCode.ROOT_MISMATCH, str(error)) from error
        stored_now = list_points(self._root, self._vm)
        problem = explain_wrong_clock(stored_now)
        if problem is not None:
            logs.event(_log, "clocks-disagree", level=logging.WARNING, vm=self._vm, problem=problem)
        if point_dir.parent.name == DIVERGED_DIR:
            self.outcomes = [(0, Outcome.REFUSED, _DIVERGED_DETAIL)]
        else:
            cost = retention_cost(self._root, stored_now)
            if cost is not None and (not stored or not cost.fits):
                self.outcomes = [(0, Outcome.CHANGED, cost.encode())]


def _with_settings(text: bytes, filled: Record) -> bytes:
    """Return a serialized record with the settings of `filled`.

    The other fields stay byte for byte, including the state files and any that a later version added.
    """
    fields = msgspec.json.decode(text, type=dict[str, msgspec.Raw])
    return msgspec.json.encode({**fields, "keep": filled.keep, "every_seconds": filled.every_seconds})

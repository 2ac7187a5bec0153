"""The destination of a received file: check what it may replace, and move the file into place.

A transfer uses its `TargetFile` in this order:

1. The constructor, `check_mount` and `set_guard` refuse a destination before any data is sent.
2. `open` returns the file that receives the blocks, which is usually a partial file in a staging directory.
3. `publish` renames the complete file to the destination.

Only regular files are replaced. A new file gets its permissions as with `scp`. A replacement keeps the owner
and permissions of the old file, so that users of the disk image can still open it.

With `--archive`, a symlink inside the directory is replaced, unless the sender sends a directory under
exactly that name. A block device is overwritten only if the file fits and the device is not in use. A
separate mount needs its own receiver.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from pathlib import Path
from typing import Final, Protocol

from charts_py.contract import path_checks
from dwcp_runtime.encoding.digest_table import DigestTable
from dwcp_runtime.transport import path_confinement
from dwcp_runtime.transport.file_version import Origin
from dwcp_runtime.transport.receive import access
from dwcp_runtime.transport.receive.file_system import (
    mount_id,
    open_directory,
    process_umask,
)
from dwcp_runtime.transport.receive.journal import Journal
from dwcp_runtime.transport.receive.remover import rename_into_place
from dwcp_runtime.transport.receive.replace_guard import RENAME_LOCK, ReplaceGuard
from dwcp_runtime.transport.receive.resume import (
    PRIVATE_MODE,
    OpenedStage,
    StageFiles,
    open_device,
    open_in_place,
    open_part,
    open_published,
)
from dwcp_runtime.transport.target_name import RECEIVER_DIR, RECOVERY_POINTS_DIR
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Outcome

FILE_TYPE_NAMES: Final = {
    stat.S_IFIFO: "a pipe",
    stat.S_IFSOCK: "a socket",
    stat.S_IFCHR: "a character device",
    stat.S_IFLNK: "a dangling symlink",
}


class SpaceQuota(Protocol):
    """A limit on the disk space of a sender. The methods block, and may raise OSError."""

    def require(self, count: int) -> None:
        """Raise DwcpError with the code `no-space` unless `count` more bytes fit."""

    def charge(self, count: int) -> AbstractContextManager[None]:
        """Like `require`, for bytes that are written inside the returned context."""


class TargetFile:
    """The destination at the path components `parts` below `directory`.

    Symlinks that stay inside are followed.

    Args:
        done: The journal of the last file published there.
        in_place: Overwrite an existing file instead of replacing it. A block device is always overwritten.

    Raises:
        DwcpError: `bad-name` if the destination is not allowed.
    """

    outcomes: Sequence[tuple[int, Outcome, bytes]] = ()
    """The outcomes to report in UNPACKED, for the entries of a bundle or for a recovery point."""

    quota: SpaceQuota | None = None
    """The limit on the disk space of the sender, if it has one."""

    def __init__(
        self,
        directory: Path,
        parts: Sequence[str],
        done: Path,
        *,
        write_devices: bool = False,
        in_place: bool = False,
    ) -> None:
        self._name = "/".join(parts)
        self._directory = directory
        self._published_journal = done
        self._guard: ReplaceGuard | None = None
        self.path = Path(os.path.realpath(directory.joinpath(*parts)))

        file_type = _file_type(self.path)
        self._check_file_type(file_type, write_devices=write_devices)
        self.is_device = file_type == stat.S_IFBLK
        self.in_place = self.is_device or (in_place and file_type == stat.S_IFREG)

        # Only a block device may be outside the directory, where a symlink points to it.
        if not self.is_device:
            self._parts = self._confined_parts(parts)

    def _confined_parts(self, requested: Sequence[str]) -> tuple[str, ...]:
        """Return the components of the resolved path below the directory, if senders may write there."""
        if not self.path.is_relative_to(self._directory):
            raise self._bad_name_error("a symlink in the path points outside the receiver's directory")
        resolved = self.path.relative_to(self._directory).parts
        if not resolved:
            raise self._bad_name_error("a symlink in the path points to the receiver's internal files")

        # Only files that a `PointHandler` manages have such a name.
        is_recovery_point = (
            requested[0] == RECOVERY_POINTS_DIR
            and path_confinement.reserved_name(self._directory, resolved[0]) != RECEIVER_DIR
        )
        if not is_recovery_point and path_confinement.is_reserved(self._directory, resolved):
            raise self._bad_name_error(path_confinement.reserved_reason(self._directory, requested, resolved))

        with self._refusing():
            path_confinement.check_keeps_backup(self._directory, resolved)
        return resolved

    @property
    def is_image(self) -> bool:
        """Whether the destination is an ordinary, separately published file whose pages can be indexed."""
        return type(self) is TargetFile and not self.in_place

    def _check_file_type(self, file_type: int | None, *, write_devices: bool) -> None:
        if file_type is None:
            return
        if file_type == stat.S_IFBLK and not write_devices:
            raise self._bad_name_error(
                "it is a block device, and `dwcp receive` writes to block devices only with --write-devices"
            )
        if file_type == stat.S_IFDIR:
            raise self._bad_name_error("a directory with that name exists; use another name")
        if file_type in FILE_TYPE_NAMES:
            raise self._bad_name_error(
                f"{FILE_TYPE_NAMES[file_type]} with that name exists, and only regular files can be replaced"
            )

    def _bad_name_error(self, reason: str) -> DwcpError:
        return DwcpError(ErrorCode.BAD_NAME, f"{self._name}: {reason}")

    def charge(self, count: int) -> AbstractContextManager[None]:
        """Count the bytes that are written inside the returned context against the quota, if there is one."""
        return nullcontext() if self.quota is None else self.quota.charge(count)

    def check_mount(self, stage_dir: Path) -> None:
        """Refuse a destination on another mount before data is sent, because a rename cannot cross it."""
        parent = self.path.parent
        while not path_checks.exists(parent):
            parent = parent.parent
        if not path_checks.is_dir(parent):
            raise self._bad_name_error("a parent in the path is a file instead of a directory")
        if mount_id(parent) != mount_id(stage_dir):
            raise self._bad_name_error(
                f"{parent} is on a different mount than the receiver's directory {self._directory}; start a "
                "receiver for that mount and send to it"
            )

    def part_mode(self, mode: int, journal: Path) -> int:
        """Return the permissions for the partial file, whose journal is at `journal`.

        It is private, unless the file system refuses to change its mode later. Its directory is private in
        any case.
        """
        if access.is_permitted(journal.chmod, PRIVATE_MODE):
            return PRIVATE_MODE
        return access.requested_mode(_status(self.path), mode & ~process_umask()) | PRIVATE_MODE

    def check_access(self, file: int, mode: int) -> None:
        """Give the partial `file` the owner of any file that it will replace, and check its permissions.

        Raises:
            DwcpError: `bad-name` if the owner cannot be preserved, or a refused chmod would expose the file.
        """
        replaced = _status(self.path)
        with self._refusing():
            if replaced is not None:
                access.set_owner(file, replaced)
            requested = access.requested_mode(replaced, mode & ~process_umask())
            access.check_not_exposed(access.set_mode(file, PRIVATE_MODE), requested)

    @contextmanager
    def _refusing(self) -> Iterator[None]:
        try:
            yield
        except path_confinement.PathRefusedError as error:
            raise self._bad_name_error(str(error)) from None

    def open(self, stage: StageFiles) -> OpenedStage:
        """Open the file that receives the blocks: a device, the destination, or the stage's partial file."""
        if self.is_device:
            return open_device(self.path, stage)
        if not self.in_place and not path_checks.exists(self.path):
            return open_part(stage)

        with self._parent_directory(create=False) as dir_fd:
            path = Path(f"/proc/self/fd/{dir_fd}/{self._parts[-1]}")
            if self.in_place:
                return open_in_place(path, stage)
            # The destination may be the result of this transfer, if its sender missed FINISHED.
            published = open_published(path, self._published_journal, stage)

        if published is not None:
            return published
        return open_part(stage)

    @contextmanager
    def _parent_directory(self, *, create: bool) -> Iterator[int]:
        """Open the destination's directory, without following a symlink that has appeared since the check."""
        dir_fd = open_directory(self._directory, self._parts[:-1], create=create)
        try:
            yield dir_fd
        finally:
            os.close(dir_fd)

    def forget_published(self) -> None:
        self._published_journal.unlink(missing_ok=True)

    def set_guard(self, origin: Origin, *, peer: str, size: int, block_size: int) -> None:
        """Enforce the sender's replacement condition. Raise `precondition` if it already fails."""
        guard = ReplaceGuard(
            path=self.path,
            done_journal=self._published_journal,
            peer=peer,
            origin=origin,
            block_size=block_size,
        )
        guard.check(size)
        self._guard = guard

    def publish(self, part: Path, file: int, mode: int, journal: Journal, digests: DigestTable) -> None:
        """Move `part`, which is open as `file`, to the destination.

        This is atomic, even across a power failure.
        """
        if self.in_place:
            os.fsync(file)
            return

        with self._parent_directory(create=True) as dir_fd:
            self._set_access(file, mode, dir_fd)
            if self._guard is not None:
                self._guard.write_provenance(file)
            os.fsync(file)

            with self._guarded(file, digests):
                self._save_journal(journal)
                rename_into_place(part, self._parts[-1], dir_fd)
            os.fsync(dir_fd)

    def _save_journal(self, journal: Journal) -> None:
        """Save the journal for a sender that misses FINISHED and reconnects.

        This precedes the rename, in case the process exits right after it. If the process exits before the
        rename, the journal describes an unpublished file, which `open_published` detects by its content.
        """
        with suppress(OSError):
            journal.copy_to(self._published_journal)

    @contextmanager
    def _guarded(self, file: int, digests: DigestTable) -> Iterator[None]:
        """Check any guard, and keep other transfers from replacing the file during the `with` block.

        Raises:
            DwcpError: `precondition` if the existing file may not be replaced.
        """
        if self._guard is None:
            yield
            return

        # The check can read the whole file, so it runs without the lock, and again if the file has changed.
        while True:
            existing_tag = self._guard.check(os.fstat(file).st_size, digests)
            with RENAME_LOCK:
                if self._guard.is_unchanged(existing_tag):
                    yield
                    return

    def _set_access(self, file: int, mode: int, dir_fd: int) -> None:
        """Give `file` the owner and mode of the file that it replaces, or else `mode` within the umask."""
        name = self._parts[-1]
        existing = None
        with suppress(FileNotFoundError):
            existing = os.stat(name, dir_fd=dir_fd, follow_symlinks=False)
            self._check_file_type(stat.S_IFMT(existing.st_mode), write_devices=False)
        with self._refusing():
            access.set_owner_and_mode(file, existing, mode & ~process_umask(), dir_fd, name)


def _status(path: Path) -> os.stat_result | None:
    try:
        return path.lstat()
    except FileNotFoundError:
        return None


def _file_type(path: Path) -> int | None:
    """Return a constant such as `stat.S_IFREG`, or None if the file does not exist."""
    status = _status(path)
    return None if status is None else stat.S_IFMT(status.st_mode)

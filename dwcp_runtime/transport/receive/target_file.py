"""The place where a received file gets its name: what may be there before, and what stays of it.

Only a plain file is replaced. A new one is made as `scp` makes it; one that replaces another keeps its owner
and its permission bits, since whoever uses the image must still be able to open it.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from dwcp_runtime.encoding.digest_table import DigestTable
from dwcp_runtime.transport import path_confinement
from dwcp_runtime.transport.file_version import Origin
from dwcp_runtime.transport.receive.file_system import give_access, mount_id, open_folder, process_umask
from dwcp_runtime.transport.receive.journal import Journal
from dwcp_runtime.transport.receive.remover import give_name
from dwcp_runtime.transport.receive.replace_guard import PLACING, GuardedPlace
from dwcp_runtime.transport.receive.resume import (
    OpenedStage,
    StageFiles,
    open_device,
    open_in_place,
    open_part,
    open_published,
)
from dwcp_runtime.transport.target_name import POINTS, RECEIVER_FOLDER
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Outcome

KINDS: Final = {
    stat.S_IFIFO: "a pipe",
    stat.S_IFSOCK: "a socket",
    stat.S_IFCHR: "a character device",
    stat.S_IFLNK: "a dangling symlink",
}


class TargetFile:
    """What `parts` name below `folder`, links that stay in it followed. `done` is the journal of what was
    last published there. With `in_place` a file that is there is written over, as a device always is.
    DwcpError `bad-name` where nothing may be put."""

    outcomes: Sequence[tuple[int, Outcome, bytes]] = ()
    """What became of those entries of a bundle that are not simply there, or of a recovery point."""

    def __init__(
        self,
        folder: Path,
        parts: Sequence[str],
        done: Path,
        *,
        write_devices: bool = False,
        in_place: bool = False,
    ) -> None:
        self._name = "/".join(parts)
        self._folder = folder
        self._done = done
        self._guard: GuardedPlace | None = None
        self.path = Path(os.path.realpath(folder.joinpath(*parts)))
        kind = 0
        with suppress(FileNotFoundError):
            kind = stat.S_IFMT(self.path.lstat().st_mode)
            self._check(kind, write_devices=write_devices)
        self.is_device = kind == stat.S_IFBLK
        self.in_place = self.is_device or (in_place and kind == stat.S_IFREG)
        if self.is_device:
            return
        if not self.path.is_relative_to(folder):
            raise self._refused("a symlink in the path points outside the receiver's directory")
        self._parts = self.path.relative_to(folder).parts
        # Only what a `Keeper` has is named so.
        is_point = parts[0] == POINTS and self._parts[:1] != (RECEIVER_FOLDER,)
        if not self._parts or (not is_point and path_confinement.is_own(folder, self._parts)):
            raise self._refused("a symlink in the path points to the receiver's internal files")

    @property
    def is_image(self) -> bool:
        """Whether it gets a name as a file of its own, whose pages others may refer to."""
        return type(self) is TargetFile and not self.in_place

    def _check(self, kind: int, *, write_devices: bool) -> None:
        if kind == stat.S_IFBLK and not write_devices:
            raise self._refused(
                "it is a block device, and `dwcp receive` writes to block devices only with --write-devices"
            )
        if kind == stat.S_IFDIR:
            raise self._refused("a directory with that name exists; use another name")
        if kind in KINDS:
            raise self._refused(
                f"{KINDS[kind]} with that name exists, and only regular files can be replaced"
            )

    def _refused(self, reason: str) -> DwcpError:
        return DwcpError(ErrorCode.BAD_NAME, f"{self._name}: {reason}")

    def check_mount(self, stages: Path) -> None:
        """A file can't get its name from one mount to another: refuse that before anything is sent."""
        folder = self.path.parent
        while not folder.exists():
            folder = folder.parent
        if not folder.is_dir():
            raise self._refused("a parent in the path is a file instead of a directory")
        if mount_id(folder) != mount_id(stages):
            raise self._refused(
                f"{folder} is on a different mount than the receiver's directory {self._folder}; start a "
                "receiver for that mount and send to it"
            )

    def keep_owner(self, file: int) -> None:
        """Give `file` the owner of the plain file that it is going to replace, if there is one."""
        with suppress(FileNotFoundError):
            before = self.path.lstat()
            try:
                os.fchown(file, before.st_uid, before.st_gid)
            except PermissionError:
                raise self._refused(
                    f"the existing file belongs to user {before.st_uid} and group {before.st_gid}, and the "
                    "receiver is not permitted to preserve that ownership; run the receiver as root or as "
                    "that user, or remove the file"
                ) from None

    def open(self, stage: StageFiles) -> OpenedStage:
        if self.is_device:
            return open_device(self.path, stage)
        if self.in_place or self.path.exists():
            # By the folder that was judged: a link that somebody puts in its place is not followed.
            *folders, last = self._parts
            here = open_folder(self._folder, folders, make=False)
            try:
                path = Path(f"/proc/self/fd/{here}/{last}")
                if self.in_place:
                    return open_in_place(path, stage)
                if (published := open_published(path, self._done, stage)) is not None:
                    return published
            finally:
                os.close(here)
        return open_part(stage)

    def forget(self) -> None:
        self._done.unlink(missing_ok=True)

    def guard(self, origin: Origin, *, peer: str, size: int, block_size: int) -> None:
        """Let it take the place only of what its sender wants replaced. DwcpError `precondition` if that
        isn't there."""
        guard = GuardedPlace(
            path=self.path, noted=self._done, peer=peer, origin=origin, block_size=block_size
        )
        guard.check(size)
        self._guard = guard

    def put(self, part: Path, file: int, mode: int, journal: Journal, digests: DigestTable) -> None:
        """Give `part`, open as `file`, its name. Whole or not at all, also across a power cut."""
        if self.in_place:
            os.fsync(file)
            return
        *folders, last = self._parts
        here = open_folder(self._folder, folders)
        try:
            self._set_access(file, mode, here)
            if self._guard is not None:
                self._guard.note(file)
            os.fsync(file)
            with self._held_for(file, digests):
                # For a sender that does not get FINISHED and comes back. The note is written before the
                # rename, so that it is there if the process ends right after the rename. If the process ends
                # before, the note is of a file that was not published: `open_published` compares the content
                # and finds that out.
                with suppress(OSError):
                    journal.copy(self._done)
                give_name(part, last, here)
            os.fsync(here)
        finally:
            os.close(here)

    @contextmanager
    def _held_for(self, file: int, digests: DigestTable) -> Iterator[None]:
        """While what lies there may be replaced, and nobody else replaces it. DwcpError `precondition`."""
        while self._guard is not None:
            there = self._guard.check(os.fstat(file).st_size, digests)
            with PLACING:
                if self._guard.is_still(there):
                    yield
                    return
        yield

    def _set_access(self, file: int, mode: int, here: int) -> None:
        before, name = None, self._parts[-1]
        with suppress(FileNotFoundError):
            before = os.stat(name, dir_fd=here, follow_symlinks=False)
            self._check(stat.S_IFMT(before.st_mode), write_devices=False)
            self.keep_owner(file)
        give_access(file, before, mode & ~process_umask(), here, name)

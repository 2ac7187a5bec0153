"""Unpack a bundle into the served directory: write and sync all its files first, then rename each into place.

The rules for replacing existing files are the same as for single files; see `target_file`.
"""

from __future__ import annotations

import errno
import mmap
import os
import shutil
import stat
from collections.abc import Callable
from pathlib import Path
from typing import Final

from dwcp_runtime.encoding.block_digest import DIGEST_BYTES, digest
from dwcp_runtime.encoding.digest_table import DigestTable
from dwcp_runtime.encoding.file_blocks import file_root, read_into
from dwcp_runtime.transport import bundle, extended_attributes, removal, spelling
from dwcp_runtime.transport.bundle import BundleFlags, ContentMode, Entry, substitute_name
from dwcp_runtime.transport.path_confinement import PathRefusedError, Place, check_keeps_backup
from dwcp_runtime.transport.receive.access import is_permitted, requested_mode, set_mode, set_owner_and_mode
from dwcp_runtime.transport.receive.attributes import AttributeSetter
from dwcp_runtime.transport.receive.bundle_paths import BundlePaths
from dwcp_runtime.transport.receive.directory_comparison import DirectoryComparer
from dwcp_runtime.transport.receive.file_system import (
    process_umask,
    sync_file_system,
    write_sparse,
)
from dwcp_runtime.transport.receive.journal import Journal
from dwcp_runtime.transport.receive.remover import list_names, remove_single, rename_into_place
from dwcp_runtime.transport.receive.resume import PRIVATE_MODE, OpenedStage, StageFiles, open_part
from dwcp_runtime.transport.receive.stored_names import stored_names
from dwcp_runtime.transport.receive.target_file import FILE_TYPE_NAMES, TargetFile
from dwcp_runtime.transport.wire.frames import Outcome
from dwcp_runtime.transport.wire.limits import MAX_DETAIL

Outcomes = list[tuple[int, Outcome, bytes]]

_FATAL_ERRNOS: Final = frozenset({errno.ENOSPC, errno.EDQUOT, errno.EIO, errno.EROFS})
"""Errors that fail the whole bundle rather than one entry."""

NEW: Final = "new"
INSTEAD: Final = "instead"
ATTRIBUTES: Final = "attributes"
"""The details of a CHANGED outcome: the entry was created, replaced another file type, or got new
attributes.
"""

_CREATE_FLAGS: Final = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC
_READ_FLAGS: Final = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC


class BundleTarget(TargetFile):
    """The target of a bundle, which is unpacked instead of renamed.

    Args:
        stage_dir: A private directory on the same mount, which holds the files until they are renamed.
        on_progress: Called while large files are read. An exception from it aborts the unpacking.
    """

    def __init__(
        self,
        directory: Path,
        stage_dir: Path,
        *,
        super_user: bool,
        on_progress: Callable[[int], None] = lambda done: None,
    ) -> None:
        self.path = directory
        self.is_device = self.in_place = False
        self.outcomes: Outcomes = []
        self._on_progress = on_progress
        self._stage_dir = stage_dir
        self._paths = BundlePaths(directory)
        self._attributes = AttributeSetter(super_user=super_user)
        self._comparer = DirectoryComparer(directory, self._paths, self._attributes)
        self._mask = ~process_umask()
        self._head = BundleFlags(0)
        self._archive = self._is_extended = False
        self._dry = False
        self._directories: list[tuple[int, Entry]] = []
        self._stage_dir_fd = -1
        """The descriptor of the stage directory, which is open during unpacking."""
        self._staged: list[tuple[int, Place]] = []
        """The index and destination of each entry that is waiting to be renamed into place."""
        self._directories_to_replace: dict[int, os.stat_result] = {}
        """The empty directories that entries will replace, by entry index."""
        self._absent_directories: dict[bytes, bool] = {}
        """Directories that were not created, by name. The value is True if only the dry run prevented
        that.
        """
        self._lookups: dict[bytes, dict[int, Place]] = {}
        """For each directory, the names to look up in it by entry index."""
        self._reported_changes: set[int] = set()
        self._changed = False

    def check_mount(self, stage_dir: Path) -> None:
        """Do nothing: each file's directory is checked when the file is unpacked."""

    def check_access(self, file: int, mode: int) -> None:
        """Do nothing: each file has its own owner and mode."""

    def part_mode(self, mode: int, journal: Path) -> int:
        return PRIVATE_MODE

    def open(self, stage: StageFiles) -> OpenedStage:
        """Open the partial file.

        A repeated bundle is unpacked again, which is cheap for files that already exist.
        """
        return open_part(stage)

    def publish(self, part: Path, file: int, mode: int, journal: Journal, digests: DigestTable) -> None:
        # The mapping is not closed here, because the traceback of an error would still refer to parts of it.
        self.unpack(memoryview(mmap.mmap(file, 0, access=mmap.ACCESS_READ)))
        part.unlink()

    def unpack(self, data: memoryview) -> None:
        """Unpack the bundle and fill `outcomes`. Call this only once.

        Raises:
            OSError: The disk is full or has failed.
            DwcpError: `malformed` if the bundle is invalid.
        """
        self._head, entries = bundle.read(data)
        self._archive = BundleFlags.ARCHIVE in self._head
        self._is_extended = BundleFlags.EXTENDED in self._head
        self._dry = self._paths.is_read_only = BundleFlags.DRY_RUN in self._head
        shutil.rmtree(self._stage_dir, ignore_errors=True)
        self._stage_dir.mkdir(mode=0o700)
        self._stage_dir_fd = os.open(self._stage_dir, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            for index, (entry, content) in enumerate(entries):
                self._try_entry(index, self._unpack_entry, entry, content)
            for lookups in self._lookups.values():
                self._look_up(lookups)
            if self._staged:
                sync_file_system(self._stage_dir)
            for index, parts in self._staged:
                self._try_entry(index, self._rename_into_place, parts)
            if self._archive:
                # Do this last, from the innermost directory outward: adding an entry changes a directory's
                # timestamp.
                for index, entry in reversed(self._directories):
                    self._try_entry(index, self._update_directory_attributes, entry)
            if self._changed:
                sync_file_system(self.path)
            elif not self._dry:
                # The sender relies on the existing files, which another bundle may have renamed into place
                # just now. The file system's journal is ordered, so syncing one more change makes all earlier
                # ones durable.
                if is_permitted(os.utime, self._stage_dir_fd):
                    os.fsync(self._stage_dir_fd)
                else:
                    sync_file_system(self.path)
        finally:
            self._paths.close()
            os.close(self._stage_dir_fd)
            shutil.rmtree(self._stage_dir, ignore_errors=True)

    def _try_entry(self, index: int, work: Callable[..., None], *arguments: object) -> None:
        """Run `work` for one entry, and record a failure as that entry's outcome unless it is fatal."""
        try:
            work(index, *arguments)
        except OSError as error:
            if error.errno in _FATAL_ERRNOS:
                raise
            self._add_outcome(index, Outcome.REFUSED, (error.strerror or str(error)).lower())
        except (PathRefusedError, ValueError, OverflowError) as error:
            # Python itself rejects a symlink target that contains a NUL byte, and a timestamp that is out of
            # range.
            self._add_outcome(index, Outcome.REFUSED, str(error))

    def _unpack_entry(self, index: int, entry: Entry, content: memoryview) -> None:
        if self._dry and spelling.is_lookup(entry):
            directory = entry.name.rpartition(b"/")[0]
            self._lookups.setdefault(directory, {})[index] = self._paths.resolve(entry.name)
            return
        if self._absent_directories and self._handle_absent_parent(index, entry):
            return
        if not entry.is_directory:
            self._unpack_non_directory(index, entry, content)
        elif entry.content in (ContentMode.QUERY, ContentMode.INLINE):
            self._make_directory(index, entry)
            self._directories.append((index, entry))
        elif (result := self._comparer.compare(entry)) is not None:
            self._add_outcome(index, *result)

    def _look_up(self, lookups: dict[int, Place]) -> None:
        """Report the entry that each of these names refers to. They are all in one directory."""
        try:
            parent = self._paths.parent(next(iter(lookups.values())))
            stored = stored_names(parent, [parts[-1] for parts in lookups.values()], self._stage_dir)
        except (FileNotFoundError, NotADirectoryError):
            stored = {}
        except (OSError, PathRefusedError):
            stored = dict.fromkeys(parts[-1] for parts in lookups.values())
        for index, parts in lookups.items():
            if parts[-1] not in stored:
                self._add_outcome(index, Outcome.CHANGED, NEW)
            elif (name := stored[parts[-1]]) is None:
                self._add_outcome(index, Outcome.SAME_SIZE, spelling.UNIDENTIFIED)
            else:
                self._add_outcome(index, Outcome.SAME_SIZE, spelling.name_digest(name))

    def _rename_into_place(self, index: int, parts: Place) -> None:
        check_keeps_backup(self.path, parts)
        if index in self._directories_to_replace:
            remove_single(self._paths, parts, self._directories_to_replace[index])
        rename_into_place(str(index), parts[-1], self._paths.parent(parts), source_dir_fd=self._stage_dir_fd)

    def _update_directory_attributes(self, index: int, entry: Entry) -> None:
        self._update_attributes(index, self._paths.resolve(entry.name), entry)

    def _add_outcome(self, index: int, outcome: Outcome, detail: str | bytes = b"") -> None:
        encoded = detail if isinstance(detail, bytes) else detail.encode("utf-8", "replace")[:MAX_DETAIL]
        self.outcomes.append((index, outcome, encoded))

    def _record_change(self, index: int, change: str) -> None:
        """Record that an entry was changed, or would be in a dry run."""
        self._changed = True
        if BundleFlags.REPORT_CHANGES in self._head and index not in self._reported_changes:
            self._reported_changes.add(index)
            self._add_outcome(index, Outcome.CHANGED, change)

    def _apply_attributes(self, index: int, file: int | str, entry: Entry, *, is_new: bool = False) -> None:
        problems = self._attributes.apply(file, entry, extended=self._is_extended, is_new=is_new)
        if problems:
            self._add_outcome(index, Outcome.REFUSED, "; ".join(problems))

    def _report_lost_attributes(self, index: int, entry: Entry) -> None:
        if lost := self._attributes.loss_warning(entry):
            self._add_outcome(index, Outcome.REFUSED, lost)

    def _make_directory(self, index: int, entry: Entry) -> None:
        parts = self._paths.resolve(entry.name)
        existing = self._paths.lstat(parts)
        is_link = existing is not None and stat.S_ISLNK(existing.st_mode)
        follows = is_link and entry.content is ContentMode.QUERY and not entry.keeps_links
        if existing is not None and not stat.S_ISDIR(existing.st_mode) and not follows:
            # Otherwise the directory's entries would replace the files that the symlink points to.
            replaces_link = is_link and entry.content is ContentMode.INLINE and not entry.keeps_links
            may_replace = (entry.replaces or replaces_link) and not self._is_behind_symlink(entry, parts)
            reason = removal.replacement_refusal(existing.st_mode, entry.mode, may_replace=may_replace)
            self._absent_directories[entry.name] = reason is None
            if reason is not None:
                raise PathRefusedError(reason)
            self._record_change(index, INSTEAD)
            if self._dry:
                return
            del self._absent_directories[entry.name]
            remove_single(self._paths, parts, existing)
            existing = None
        if existing is None:
            self._record_change(index, NEW)
            if self._dry:
                return
            # The directory's own mode may not allow adding entries. For an archive, it is set at the end.
            os.mkdir(parts[-1], entry.mode & 0o777 | 0o700, dir_fd=self._paths.parent(parts))
            return
        if stat.S_ISLNK(existing.st_mode):
            parts = self._paths.follow_links(parts)
            existing = self._paths.lstat(parts)
        if existing is None or not stat.S_ISDIR(existing.st_mode):
            raise PathRefusedError(removal.NOT_A_DIRECTORY)
        if self._archive and parts and existing.st_mode & 0o700 != 0o700 and not self._dry:
            with self._paths.pin(parts) as file:
                set_mode(f"/proc/self/fd/{file}", stat.S_IMODE(existing.st_mode) | 0o700)
            self._changed = True

    def _unpack_non_directory(self, index: int, entry: Entry, content: memoryview) -> None:
        parts = self._paths.resolve(entry.name)
        existing = self._paths.lstat(parts)
        if existing is not None and stat.S_ISLNK(existing.st_mode) and not self._archive:
            # As for a single file, follow a symlink that stays within the served directory.
            parts = self._paths.follow_links(parts)
            existing = self._paths.lstat(parts)
        elif existing is not None and stat.S_ISDIR(existing.st_mode):
            may_replace = entry.replaces and not self._is_behind_symlink(entry, parts)
            members = list_names(self._paths, parts) if may_replace else ()
            if reason := removal.replacement_refusal(
                existing.st_mode, entry.mode, may_replace=may_replace, inside=members
            ):
                raise PathRefusedError(reason)
            self._record_change(index, INSTEAD)
            if entry.content is ContentMode.QUERY and entry.size >= bundle.LARGE_BYTES and not self._dry:
                # The file will arrive as a separate transfer, which would fail on the directory.
                remove_single(self._paths, parts, existing)
            else:
                self._directories_to_replace[index] = existing
            existing = None
        if existing is not None and not (self._archive and stat.S_ISLNK(existing.st_mode)):
            _check_file_type(existing, entry)
        if not entry.is_file:
            if existing is None or not self._has_special(index, parts, existing, entry):
                self._record_change(index, NEW)
                if not self._dry:
                    self._stage(index, parts, self._make_special(index, entry), entry, existing)
        elif entry.content is ContentMode.LINKED:
            self._link(index, entry, parts)
        elif (
            entry.link
            and self._paths.lstat(other := self._paths.resolve(_transferred_name(entry))) is not None
        ):
            os.rename(other[-1], self._staged_path(index), src_dir_fd=self._paths.parent(other))
            self._stage(index, parts, self._staged_path(index), entry, existing)
        elif entry.content is ContentMode.INLINE:
            file = self._create_file(index, entry, existing)
            try:
                if BundleFlags.PREALLOCATE in self._head and len(content):
                    os.posix_fallocate(file, 0, len(content))
                write_sparse(file, content, 0)
                if len(content) and not content[-1]:
                    os.ftruncate(file, len(content))
                self._stage(index, parts, file, entry, existing)
            finally:
                os.close(file)
        else:
            self._compare(index, entry, parts, existing)

    def _create_file(self, index: int, entry: Entry, replaced: os.stat_result | None) -> int:
        if self._archive:
            return self._attributes.create_file(str(index), self._stage_dir_fd, entry)
        # Use the final mode, in case the file system refuses to change it. The stage directory is private.
        mode = requested_mode(replaced, entry.mode & self._mask)
        return os.open(str(index), _CREATE_FLAGS, mode, dir_fd=self._stage_dir_fd)

    def _link(self, index: int, entry: Entry, parts: Place) -> None:
        """Hard-link an existing file if it still matches the entry.

        It may have been replaced since it was sent.
        """
        link_source, new = self._paths.resolve(entry.link), self._staged_path(index)
        try:
            os.link(link_source[-1], new, src_dir_fd=self._paths.parent(link_source), follow_symlinks=False)
        except OSError as error:
            if error.errno in _FATAL_ERRNOS:
                raise
            # The file is gone or has too many links, or the file system does not support hard links.
            self._add_outcome(index, Outcome.MISSING)
            return
        existing = os.lstat(new)
        if (
            stat.S_ISREG(existing.st_mode)
            and existing.st_size == entry.size
            and self._attributes_match(new, existing, entry)
        ):
            self._staged.append((index, parts))
            self._changed = True
        else:
            self._add_outcome(index, Outcome.MISSING)

    def _attributes_match(self, path: str, existing: os.stat_result, entry: Entry) -> bool:
        """Return whether an existing file has the attributes of an entry."""
        return self._attributes.matches(existing, entry) and (
            not self._is_extended or extended_attributes.matches(path, entry.extended)
        )

    def _is_behind_symlink(self, entry: Entry, parts: Place) -> bool:
        """Return whether the path went through a symlink that an archive would not follow.

        Such a symlink leads to files that are not the sender's.
        """
        return not self._archive and os.fsencode("/".join(parts)) != entry.name

    def _handle_absent_parent(self, index: int, entry: Entry) -> bool:
        """Record the outcome of an entry whose parent directory was not created.

        Return False for any other entry.

        Raises:
            PathRefusedError: The parent directory was refused.
        """
        would_exist = self._absent_directories.get(entry.name.rpartition(b"/")[0])
        if would_exist is None:
            return False
        if entry.is_directory:
            self._absent_directories[entry.name] = would_exist
        if not would_exist:
            raise PathRefusedError("its parent directory cannot be created")
        if entry.is_file:
            self._add_outcome(index, Outcome.MISSING)
        else:
            self._record_change(index, NEW)
        return True

    def _staged_path(self, index: int) -> str:
        return f"{self._stage_dir}/{index}"

    def _stage(
        self, index: int, parts: Place, new: int | str, entry: Entry, existing: os.stat_result | None
    ) -> None:
        """Set the attributes of a new file, and queue it to be renamed into place.

        `new` is its path or, which is faster, the descriptor from `_create_file`.
        """
        if self._archive:
            self._apply_attributes(index, new, entry, is_new=isinstance(new, int))
            self._report_lost_attributes(index, entry)
        else:
            set_owner_and_mode(new, existing, entry.mode & self._mask, self._paths.parent(parts), parts[-1])
        self._staged.append((index, parts))
        self._changed = True

    def _make_special(self, index: int, entry: Entry) -> str:
        new = self._staged_path(index)
        if stat.S_ISLNK(entry.mode):
            Path(new).symlink_to(os.fsdecode(entry.link))
            return new
        if stat.S_IFMT(entry.mode) in (stat.S_IFBLK, stat.S_IFCHR) and not self._attributes.super_user:
            raise PathRefusedError("only `dwcp receive --super` creates device files")
        os.mknod(new, entry.mode & 0o177777, os.makedev(*entry.device))
        return new

    def _has_special(self, index: int, parts: Place, existing: os.stat_result, entry: Entry) -> bool:
        """Return whether the same symlink or device already exists. Update a device's attributes."""
        if stat.S_IFMT(existing.st_mode) != stat.S_IFMT(entry.mode):
            return False
        if stat.S_ISLNK(entry.mode):
            link_target = os.readlink(parts[-1], dir_fd=self._paths.parent(parts))
            return os.fsencode(link_target) == entry.link and existing.st_mtime_ns == entry.modified
        if existing.st_rdev != os.makedev(*entry.device):
            return False
        self._update_attributes(index, parts, entry)
        return True

    def _compare(self, index: int, entry: Entry, parts: Place, existing: os.stat_result | None) -> None:
        """Compare the existing file with an entry that has no content, and record the outcome."""
        if (
            existing is not None
            and stat.S_ISLNK(existing.st_mode)
            and entry.size >= bundle.LARGE_BYTES
            and not self._dry
        ):
            # The file will arrive as a separate transfer, which would follow the symlink and replace another
            # file.
            remove_single(self._paths, parts, existing)
            self._changed = True
        if existing is None or not stat.S_ISREG(existing.st_mode) or existing.st_size != entry.size:
            self._add_outcome(index, Outcome.MISSING)
        elif entry.content is ContentMode.PRESENT or (
            self._archive and existing.st_mtime_ns == entry.modified
        ):
            if self._archive:
                self._update_attributes(index, parts, entry)
                self._report_lost_attributes(index, entry)
        elif existing_digest := self._existing_digest(parts, entry):
            self._add_outcome(index, Outcome.SAME_SIZE, existing_digest)
        else:
            self._add_outcome(index, Outcome.MISSING)

    def _existing_digest(self, parts: Place, entry: Entry) -> bytes | None:
        """Return the digest of an existing file or, for a large file, the start of its root digest.

        Return None if the file has shrunk, or if it is large and the sender does not compare by content.
        """
        if entry.size >= bundle.LARGE_BYTES and entry.modified != bundle.NO_TIME:
            return None
        file = os.open(parts[-1], _READ_FLAGS, dir_fd=self._paths.parent(parts))
        try:
            if entry.size >= bundle.LARGE_BYTES:
                root = file_root(file, on_progress=self._on_progress)
                return root and root[:DIGEST_BYTES]
            content = memoryview(bytearray(entry.size))
            return digest(content) if read_into(file, 0, content) else None
        finally:
            os.close(file)

    def _update_attributes(self, index: int, parts: Place, entry: Entry) -> None:
        """Give an existing file the attributes of an entry if they differ. Symlinks are left unchanged."""
        if self._dry and self._paths.lstat(parts) is None:
            return
        with self._paths.pin(parts) as file:
            existing, path = os.fstat(file), f"/proc/self/fd/{file}"
            if stat.S_ISLNK(existing.st_mode) or self._attributes_match(path, existing, entry):
                return
            self._record_change(index, ATTRIBUTES)
            if not self._dry:
                self._apply_attributes(index, path, entry)


def _transferred_name(entry: Entry) -> bytes:
    """Return the temporary name under which a separate transfer delivered the entry's content.

    Raises:
        PathRefusedError: The entry refers to any other file.
    """
    if entry.link != substitute_name(entry.name):
        raise PathRefusedError("its content was sent under a different name")
    return entry.link


def _check_file_type(existing: os.stat_result, entry: Entry) -> None:
    file_type = stat.S_IFMT(existing.st_mode)
    if file_type == stat.S_IFDIR:
        raise PathRefusedError("a directory with that name exists")
    if file_type not in (stat.S_IFREG, stat.S_IFMT(entry.mode)):
        type_name = FILE_TYPE_NAMES.get(file_type, "a block device")
        raise PathRefusedError(f"{type_name} with that name exists, and only regular files can be replaced")

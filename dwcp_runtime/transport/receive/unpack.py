"""Puts the files of a bundle in place: all of them are written and synced first, then each gets its name.

What may be there before is the same as for single files: see `target_file`.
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
from dwcp_runtime.transport import bundle, extended_attributes, removal
from dwcp_runtime.transport.bundle import Content, Entry, Head, unsayable
from dwcp_runtime.transport.path_confinement import Place, RefusedError
from dwcp_runtime.transport.receive.attributes import Attributes
from dwcp_runtime.transport.receive.bundle_paths import Places
from dwcp_runtime.transport.receive.directory_comparison import FolderAnswers
from dwcp_runtime.transport.receive.file_system import (
    give_access,
    process_umask,
    set_mode,
    sync_file_system,
    write_around_zeros,
)
from dwcp_runtime.transport.receive.journal import Journal
from dwcp_runtime.transport.receive.remover import give_name, give_way, inside
from dwcp_runtime.transport.receive.resume import OpenedStage, StageFiles, open_part
from dwcp_runtime.transport.receive.target_file import KINDS, TargetFile
from dwcp_runtime.transport.wire.frames import Outcome
from dwcp_runtime.transport.wire.limits import MAX_DETAIL

Outcomes = list[tuple[int, Outcome, bytes]]

_FULL: Final = frozenset({errno.ENOSPC, errno.EDQUOT, errno.EIO, errno.EROFS})
"""What ends all of it, and not one entry only."""

NEW: Final = "new"
INSTEAD: Final = "instead"
ATTRIBUTES: Final = "attributes"
"""What CHANGED says: something was made, or got other attributes."""

_NEW: Final = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC
_READ: Final = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC


class BundleTarget(TargetFile):
    """A bundle gets no name: its files do. Those that have none yet lie in `stages`, its own folder on the
    same mount. What `on_progress` raises while large files are read ends it."""

    def __init__(
        self,
        folder: Path,
        stages: Path,
        *,
        super_user: bool,
        on_progress: Callable[[int], None] = lambda done: None,
    ) -> None:
        self.path = folder
        self.is_device = self.in_place = False
        self.outcomes: Outcomes = []
        self._on_progress = on_progress
        self._stages = stages
        self._places = Places(folder)
        self._attributes = Attributes(super_user=super_user)
        self._answers = FolderAnswers(folder, self._places, self._attributes)
        self._mask = ~process_umask()
        self._head = Head(0)
        self._archive = self._is_extended = False
        self._dry = False
        self._folders: list[tuple[int, Entry]] = []
        self._unnamed = -1
        """`stages`, open while files are unpacked."""
        self._staged: list[tuple[int, Place]] = []
        """Entries that have no name yet, and where they belong."""
        self._in_the_way: dict[int, os.stat_result] = {}
        """Empty folders that entries take the place of."""
        self._apart: dict[bytes, bool] = {}
        """Folders that have their names not, or not yet: whether they would be made if it were no dry run."""
        self._noted: set[int] = set()
        self._changed = False

    def check_mount(self, stages: Path) -> None:
        """Each file's folder is looked at when it is unpacked."""

    def keep_owner(self, file: int) -> None:
        """Each file has its own."""

    def open(self, stage: StageFiles) -> OpenedStage:
        """A bundle that comes again is unpacked again: files that are there cost little."""
        return open_part(stage)

    def put(self, part: Path, file: int, mode: int, journal: Journal, digests: DigestTable) -> None:
        # Not closed here: the traceback of an error still refers to parts of it.
        self.unpack(memoryview(mmap.mmap(file, 0, access=mmap.ACCESS_READ)))
        part.unlink()

    def unpack(self, data: memoryview) -> None:
        """Once. OSError if the disk is full or broken; DwcpError `malformed`."""
        self._head, entries = bundle.read(data)
        self._archive = Head.ARCHIVE in self._head
        self._is_extended = Head.EXTENDED in self._head
        self._dry = self._places.is_read_only = Head.DRY in self._head
        shutil.rmtree(self._stages, ignore_errors=True)
        self._stages.mkdir(mode=0o700)
        self._unnamed = os.open(self._stages, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            for index, (entry, content) in enumerate(entries):
                self._try(index, self._take, entry, content)
            if self._staged:
                sync_file_system(self._stages)
            for index, place in self._staged:
                self._try(index, self._give_name, place)
            if self._archive:
                # From the inside out: what is put into a folder changes its time.
                for index, entry in reversed(self._folders):
                    self._try(index, self._correct_folder, entry)
            if self._changed:
                sync_file_system(self.path)
            elif not self._dry:
                # The sender counts on what is there, and another bundle may have named that just now. The
                # journal of a disk keeps the order: with the last change all before it are safe.
                os.utime(self._unnamed)
                os.fsync(self._unnamed)
        finally:
            self._places.close()
            os.close(self._unnamed)
            shutil.rmtree(self._stages, ignore_errors=True)

    def _try(self, index: int, work: Callable[..., None], *given: object) -> None:
        """What goes wrong in the work is told of one entry."""
        try:
            work(index, *given)
        except OSError as error:
            if error.errno in _FULL:
                raise
            self._tell(index, Outcome.REFUSED, (error.strerror or str(error)).lower())
        except (RefusedError, ValueError, OverflowError) as error:
            # Python itself refuses a link with a zero in it, or a time out of range.
            self._tell(index, Outcome.REFUSED, str(error))

    def _take(self, index: int, entry: Entry, content: memoryview) -> None:
        if self._apart and self._is_apart(index, entry):
            return
        if not entry.is_folder:
            self._put(index, entry, content)
        elif entry.content in (Content.ASKED, Content.HERE):
            self._make_folder(index, entry)
            self._folders.append((index, entry))
        elif (answer := self._answers.answer(entry)) is not None:
            self._tell(index, *answer)

    def _give_name(self, index: int, place: Place) -> None:
        if index in self._in_the_way:
            give_way(self._places, place, self._in_the_way[index])
        give_name(str(index), place[-1], self._places.parent(place), of=self._unnamed)

    def _correct_folder(self, index: int, entry: Entry) -> None:
        self._correct(index, self._places.find(entry.name), entry)

    def _tell(self, index: int, outcome: Outcome, detail: str | bytes = b"") -> None:
        said = detail if isinstance(detail, bytes) else detail.encode("utf-8", "replace")[:MAX_DETAIL]
        self.outcomes.append((index, outcome, said))

    def _note(self, index: int, what: str) -> None:
        """Something is changed for an entry, or would be."""
        self._changed = True
        if Head.TELLS in self._head and index not in self._noted:
            self._noted.add(index)
            self._tell(index, Outcome.CHANGED, what)

    def _apply(self, index: int, file: int | str, entry: Entry, *, is_new: bool = False) -> None:
        lost = self._attributes.apply(file, entry, extended=self._is_extended, is_new=is_new)
        if lost:
            names = ", ".join(lost)
            self._tell(index, Outcome.REFUSED, f"stored without {names}: see `dwcp receive --super`")

    def _tell_lost(self, index: int, entry: Entry) -> None:
        if lost := self._attributes.lost(entry):
            self._tell(index, Outcome.REFUSED, lost)

    def _make_folder(self, index: int, entry: Entry) -> None:
        place = self._places.find(entry.name)
        there = self._places.lstat(place)
        is_link = there is not None and stat.S_ISLNK(there.st_mode)
        follows = is_link and entry.content is Content.ASKED and not entry.keeps_links
        if there is not None and not stat.S_ISDIR(there.st_mode) and not follows:
            # Else what is in the folder would replace what is where the link leads.
            replaces_link = is_link and entry.content is Content.HERE and not entry.keeps_links
            may = (entry.replaces or replaces_link) and not self._is_elsewhere(entry, place)
            why = removal.refusal(there.st_mode, entry.mode, may_replace=may)
            self._apart[entry.name] = why is None
            if why is not None:
                raise RefusedError(why)
            self._note(index, INSTEAD)
            if self._dry:
                return
            del self._apart[entry.name]
            give_way(self._places, place, there)
            there = None
        if there is None:
            self._note(index, NEW)
            if self._dry:
                return
            # Its own permissions may forbid to put anything into it; an archive's are set at the end.
            os.mkdir(place[-1], entry.mode & 0o777 | 0o700, dir_fd=self._places.parent(place))
            return
        if stat.S_ISLNK(there.st_mode):
            place = self._places.real(place)
            there = self._places.lstat(place)
        if there is None or not stat.S_ISDIR(there.st_mode):
            raise RefusedError("the name exists and is not a directory")
        if self._archive and place and there.st_mode & 0o700 != 0o700 and not self._dry:
            with self._places.held(place) as file:
                set_mode(f"/proc/self/fd/{file}", stat.S_IMODE(there.st_mode) | 0o700)
            self._changed = True

    def _put(self, index: int, entry: Entry, content: memoryview) -> None:
        place = self._places.find(entry.name)
        there = self._places.lstat(place)
        if there is not None and stat.S_ISLNK(there.st_mode) and not self._archive:
            # As for a single file: a link that stays in the folder is followed.
            place = self._places.real(place)
            there = self._places.lstat(place)
        elif there is not None and stat.S_ISDIR(there.st_mode):
            may = entry.replaces and not self._is_elsewhere(entry, place)
            members = inside(self._places, place) if may else ()
            if why := removal.refusal(there.st_mode, entry.mode, may_replace=may, inside=members):
                raise RefusedError(why)
            self._note(index, INSTEAD)
            if entry.content is Content.ASKED and entry.size >= bundle.LARGE_BYTES and not self._dry:
                # It comes as a transfer of its own, which would find the folder.
                give_way(self._places, place, there)
            else:
                self._in_the_way[index] = there
            there = None
        if there is not None and not (self._archive and stat.S_ISLNK(there.st_mode)):
            _check_kind(there, entry)
        if not entry.is_file:
            if there is None or not self._has(index, place, there, entry):
                self._note(index, NEW)
                if not self._dry:
                    self._stage(index, place, self._make_special(index, entry), entry, there)
        elif entry.content is Content.LINKED:
            self._link(index, entry, place)
        elif entry.link and self._places.lstat(other := self._places.find(_arrived_as(entry))) is not None:
            os.rename(other[-1], self._new(index), src_dir_fd=self._places.parent(other))
            self._stage(index, place, self._new(index), entry, there)
        elif entry.content is Content.HERE:
            file = self._make(index, entry)
            try:
                if Head.PREALLOCATE in self._head and len(content):
                    os.posix_fallocate(file, 0, len(content))
                write_around_zeros(file, content, 0)
                if len(content) and not content[-1]:
                    os.ftruncate(file, len(content))
                self._stage(index, place, file, entry, there)
            finally:
                os.close(file)
        else:
            self._compare(index, entry, place, there)

    def _make(self, index: int, entry: Entry) -> int:
        if self._archive:
            return self._attributes.make(str(index), self._unnamed, entry)
        return os.open(str(index), _NEW, 0o600, dir_fd=self._unnamed)

    def _link(self, index: int, entry: Entry, place: Place) -> None:
        """Give a file another name, if it is as the sender has it: by now it may be somebody else's."""
        first, new = self._places.find(entry.link), self._new(index)
        try:
            os.link(first[-1], new, src_dir_fd=self._places.parent(first), follow_symlinks=False)
        except OSError as error:
            if error.errno in _FULL:
                raise
            # It has gone, has too many names, or the file system knows no links.
            self._tell(index, Outcome.LACKING)
            return
        there = os.lstat(new)
        if stat.S_ISREG(there.st_mode) and there.st_size == entry.size and self._is_as(new, there, entry):
            self._staged.append((index, place))
            self._changed = True
        else:
            self._tell(index, Outcome.LACKING)

    def _is_as(self, path: str, there: os.stat_result, entry: Entry) -> bool:
        """Whether what is there has the attributes of an entry."""
        return self._attributes.are(there, entry) and (
            not self._is_extended or extended_attributes.are(path, entry.extended)
        )

    def _is_elsewhere(self, entry: Entry, place: Place) -> bool:
        """Whether a link leads there that no archive would follow: what is there isn't the sender's."""
        return not self._archive and os.fsencode("/".join(place)) != entry.name

    def _is_apart(self, index: int, entry: Entry) -> bool:
        """Whether its folder has no name here, and all is said of it. Raises RefusedError."""
        would_be = self._apart.get(entry.name.rpartition(b"/")[0])
        if would_be is None:
            return False
        if entry.is_folder:
            self._apart[entry.name] = would_be
        if not would_be:
            raise RefusedError("its parent directory cannot be created")
        if entry.is_file:
            self._tell(index, Outcome.LACKING)
        else:
            self._note(index, NEW)
        return True

    def _new(self, index: int) -> str:
        return f"{self._stages}/{index}"

    def _stage(
        self, index: int, place: Place, new: int | str, entry: Entry, there: os.stat_result | None
    ) -> None:
        """Give what was made its attributes, and remember to give it its name. `new` is its path or, which is
        quicker, the descriptor that `_make` gave."""
        if self._archive:
            self._apply(index, new, entry, is_new=isinstance(new, int))
            self._tell_lost(index, entry)
        else:
            give_access(new, there, entry.mode & self._mask, self._places.parent(place), place[-1])
        self._staged.append((index, place))
        self._changed = True

    def _make_special(self, index: int, entry: Entry) -> str:
        new = self._new(index)
        if stat.S_ISLNK(entry.mode):
            Path(new).symlink_to(os.fsdecode(entry.link))
            return new
        if stat.S_IFMT(entry.mode) in (stat.S_IFBLK, stat.S_IFCHR) and not self._attributes.super_user:
            raise RefusedError("only `dwcp receive --super` creates device files")
        os.mknod(new, entry.mode & 0o177777, os.makedev(*entry.device))
        return new

    def _has(self, index: int, place: Place, there: os.stat_result, entry: Entry) -> bool:
        """Whether such a link or device is there. A device then gets its attributes."""
        if stat.S_IFMT(there.st_mode) != stat.S_IFMT(entry.mode):
            return False
        if stat.S_ISLNK(entry.mode):
            leads = os.readlink(place[-1], dir_fd=self._places.parent(place))
            return os.fsencode(leads) == entry.link and there.st_mtime_ns == entry.modified
        if there.st_rdev != os.makedev(*entry.device):
            return False
        self._correct(index, place, entry)
        return True

    def _compare(self, index: int, entry: Entry, place: Place, there: os.stat_result | None) -> None:
        """Say what is there of a file whose content did not come."""
        if (
            there is not None
            and stat.S_ISLNK(there.st_mode)
            and entry.size >= bundle.LARGE_BYTES
            and not self._dry
        ):
            # The file comes as a transfer of its own, which would follow the link and replace another file.
            give_way(self._places, place, there)
            self._changed = True
        if there is None or not stat.S_ISREG(there.st_mode) or there.st_size != entry.size:
            self._tell(index, Outcome.LACKING)
        elif entry.content is Content.THERE or (self._archive and there.st_mtime_ns == entry.modified):
            if self._archive:
                self._correct(index, place, entry)
                self._tell_lost(index, entry)
        elif known := self._known(place, entry):
            self._tell(index, Outcome.SAME_SIZE, known)
        else:
            self._tell(index, Outcome.LACKING)

    def _known(self, place: Place, entry: Entry) -> bytes | None:
        """The digest of a file that is there; of a large one the begin of its root, if the sender means to
        compare that. None if it is shorter by now."""
        if entry.size >= bundle.LARGE_BYTES and entry.modified != bundle.NO_TIME:
            return None
        file = os.open(place[-1], _READ, dir_fd=self._places.parent(place))
        try:
            if entry.size >= bundle.LARGE_BYTES:
                root = file_root(file, on_progress=self._on_progress)
                return root and root[:DIGEST_BYTES]
            content = memoryview(bytearray(entry.size))
            return digest(content) if read_into(file, 0, content) else None
        finally:
            os.close(file)

    def _correct(self, index: int, place: Place, entry: Entry) -> None:
        """Give what is there the attributes of an entry, if it has others. A link keeps its own."""
        if self._dry and self._places.lstat(place) is None:
            return
        with self._places.held(place) as file:
            there, path = os.fstat(file), f"/proc/self/fd/{file}"
            if stat.S_ISLNK(there.st_mode) or self._is_as(path, there, entry):
                return
            self._note(index, ATTRIBUTES)
            if not self._dry:
                self._apply(index, path, entry)


def _arrived_as(entry: Entry) -> bytes:
    """The name under which a transfer has brought its content. RefusedError for that of any other file."""
    if entry.link != unsayable(entry.name):
        raise RefusedError("its content was sent under a different name")
    return entry.link


def _check_kind(there: os.stat_result, entry: Entry) -> None:
    kind = stat.S_IFMT(there.st_mode)
    if kind == stat.S_IFDIR:
        raise RefusedError("a directory with that name exists")
    if kind not in (stat.S_IFREG, stat.S_IFMT(entry.mode)):
        found = KINDS.get(kind, "a block device")
        raise RefusedError(f"{found} with that name exists, and only regular files can be replaced")

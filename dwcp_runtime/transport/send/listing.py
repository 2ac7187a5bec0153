"""What lies under the paths of a command, and the names that it gets at the receiver. There may be millions
of files, so it comes in portions."""

from __future__ import annotations

import os
import stat
import unicodedata
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple

from dwcp_runtime.transport import directory_digest, extended_attributes, owners
from dwcp_runtime.transport.bundle import LARGE_BYTES, Content, Entry
from dwcp_runtime.transport.directory_digest import MOST_MEMBERS, Member
from dwcp_runtime.transport.path_confinement import RefusedError, lead
from dwcp_runtime.transport.send.filters import Filters
from dwcp_runtime.transport.wire.limits import file_time

PORTION: Final = 8192
"""Files from which on a portion ends: a folder is never cut."""


class Source(NamedTuple):
    """A path, and the name at the receiver, empty for its folder itself."""

    path: str
    name: str
    own: str
    """Its name for filters."""

    @classmethod
    def typed(cls, path: str, name: str) -> Source:
        """As with rsync: patterns see the last name of what was typed, and nothing of `PATH/`."""
        own = path.rpartition("/")[2]
        return cls(path, name, "" if own in (".", "..") else own)

    def inner(self, name: str) -> Source | None:
        """What has this name at the receiver. None where that isn't below it."""
        if self.name and f"{name}/".startswith(f"{self.name}/"):
            rest = name[len(self.name) + 1 :]
        elif self.name:
            return None
        else:
            rest = name
        if not rest:
            return self
        return Source(f"{self.path.rstrip('/')}/{rest}", name, f"{self.own}/{rest}".lstrip("/"))


@dataclass(kw_only=True, slots=True, eq=False)
class Folder:
    """A folder that is sent, and what is known of it at the receiver."""

    path: str
    name: str
    """At the receiver. Empty for the receiver's folder itself."""
    outer: Folder | None = None
    """The one that it is in. None for one that was typed."""
    status: os.stat_result
    below: str
    """What its members' names have before them for filters."""
    extended: bytes = b""
    members: list[Member] = field(default_factory=list)
    digest: bytes = b""
    """Of `members`, in an archive."""
    is_read: bool = True
    is_alike: bool = False
    """Whether some file systems take another folder's name for that of this one, or of one around it."""
    is_same: bool = False
    """Whether it is there with all that is in it."""
    is_absent: bool = False
    is_made: bool = False
    """Whether the receiver has made it for this transfer."""
    different: Collection[int] | None = None
    """Places of members that are others there. None where any may be."""
    found: Found | None = None
    """What is asked about the folder itself, once it is."""


class Found(NamedTuple):
    """A file, folder or link of this machine."""

    path: str
    entry: Entry
    folder: Folder | None = None
    """The one that it is in, or for a folder itself. None for a file that was typed."""
    linked: bytes = b""
    """Under which name the same file came before, if it has several."""

    def sent_as(self, entry: Entry) -> Found:
        """The same with another entry."""
        return Found(self.path, entry, self.folder, self.linked)

    def around(self) -> list[Found]:
        """Of the folders that it is in, what was asked. The outermost is the first."""
        outer = self.folder.outer if self.folder and self.entry.is_folder else self.folder
        return [each.found for each in reversed([*_chain(outer)]) if each.found]


@dataclass(frozen=True, kw_only=True, slots=True)
class Left:
    """What isn't at the receiver as it should be, and why."""

    path: str
    reason: str


@dataclass(kw_only=True, slots=True)
class Portion:
    """So much of a listing as is worked on at a time."""

    typed: list[Found] = field(default_factory=list)
    """What is no folder, and in none."""
    folders: list[Folder] = field(default_factory=list)
    """Each before those that are in it."""
    ended: list[Folder] = field(default_factory=list)
    """Those of this portion and of earlier ones of which no more will come."""
    _count: int = 0

    def add(self, folder: Folder) -> None:
        self.folders.append(folder)
        self._count += len(folder.members) + 1

    def join(self, following: Portion) -> None:
        self.typed += following.typed
        self.ended += following.ended
        for folder in following.folders:
            self.add(folder)

    @property
    def is_full(self) -> bool:
        return self._count >= PORTION


CAPABILITIES: Final = "capabilities"
ACLS: Final = "access control lists"
OTHERS: Final = "extended attributes"
LINKS: Final = "hard links"

_KINDS: Final = {
    "security.capability": CAPABILITIES,
    "system.posix_acl_access": ACLS,
    "system.posix_acl_default": ACLS,
}


def kinds_of(extended: bytes) -> set[str]:
    """What an older receiver doesn't take of a file, folder or link."""
    return {_KINDS.get(name, OTHERS) for name, _ in extended_attributes.unpack(extended)}


_NO_FILE: Final = "not a regular file, a directory, or a symlink to either"
_CIRCLE: Final = "the symlink points to one of its parent directories"


class _Owners(NamedTuple):
    user_name: bytes
    group_name: bytes
    label: bytes


@dataclass(kw_only=True)
class Listing:
    """Looks through paths. An `archive` has links and devices as they are; else links are followed, and only
    files and folders count. What `filters` leave out isn't there."""

    archive: bool
    filters: Filters = field(default_factory=Filters)
    within: Path | None = None
    """The folder that is served: links are followed where they lead to what may be reached in it."""
    left: list[Left] = field(default_factory=list)
    left_behind: Counter[str] = field(default_factory=Counter)
    """What an archive doesn't carry: for each kind of it, how many files, folders and links have it."""
    files: int = 0
    size: int = 0
    is_empty: bool = True
    _owners: dict[tuple[int, int], _Owners] = field(default_factory=dict)
    _first_names: dict[tuple[int, int], str] = field(default_factory=dict)
    """Of the files of an archive that have several, by device and inode."""

    def portions(self, sources: Iterable[Source]) -> Iterator[Portion]:
        """What lies under paths."""
        portion = Portion()
        for source in sources:
            folder = self._begin(source, portion)
            around: list[tuple[Folder, Iterator[Folder]]] = []
            while folder is not None or around:
                if folder is not None:
                    around.append((folder, iter(self._look_into(folder))))
                    portion.add(folder)
                    if portion.is_full:
                        yield portion
                        portion = Portion()
                folder = next(around[-1][1], None)
                if folder is None:
                    portion.ended.append(around.pop()[0])
        yield portion

    def _begin(self, source: Source, portion: Portion) -> Folder | None:
        """The folder that was typed; all else goes into the portion."""
        path, name, own = source
        try:
            # A Path would lose the slash by which a link to a folder means the folder.
            status = os.stat(path, follow_symlinks=not self.archive)  # noqa: PTH116
            is_folder = stat.S_ISDIR(status.st_mode)
            if own and self.filters.excludes(own, is_folder=is_folder):
                return None
            extended = extended_attributes.read(path) if self.archive else b""
            if is_folder:
                self.is_empty = False
                below = f"{own}/" if own else ""
                return Folder(path=path, name=name, status=status, below=below, extended=extended)
            if not (self.archive or stat.S_ISREG(status.st_mode) or stat.S_ISBLK(status.st_mode)):
                self.left.append(Left(path=path, reason=_NO_FILE))
                return None
            entry = self._entry(path, name, status, extended)
        except OSError as error:
            self._leave(path, error)
            return None
        self.is_empty = False
        self.files += entry.is_file
        self.size += entry.size
        portion.typed.append(Found(path=path, entry=entry))
        return None

    def _look_into(self, folder: Folder) -> list[Folder]:
        """Find its members. Those that are folders."""
        leaves_out = self._leaves_out(folder.below)
        try:
            if self.archive:
                folder.members, folder.digest = directory_digest.of_folder(
                    folder.path, self._label, leaves_out=leaves_out, unreadable=self._leave
                )
            else:
                folder.members = list(self._followed(folder, leaves_out))
        except OSError as error:
            self._leave(folder.path, error)
            folder.is_read = False
            return []
        # Comprehensions: there may be millions of files.
        sizes = [status.st_size for _, status, _ in folder.members if stat.S_ISREG(status.st_mode)]
        self.files += len(sizes)
        self.size += sum(sizes)
        if self.archive:
            for name, status, _ in [each for each in folder.members if each[1].st_nlink > 1]:
                if stat.S_ISREG(status.st_mode):
                    first = f"{folder.name}/{name}" if folder.name else name
                    self._first_names.setdefault((status.st_dev, status.st_ino), first)
        if len(sizes) == len(folder.members):
            return []
        base, there = folder.path.rstrip("/"), f"{folder.name}/" if folder.name else ""
        inner = [
            Folder(
                path=f"{base}/{name}",
                name=there + name,
                outer=folder,
                status=status,
                below=f"{folder.below}{name}/",
                extended=extended,
                is_alike=folder.is_alike,
            )
            for name, status, extended in folder.members
            if stat.S_ISDIR(status.st_mode)
        ]
        for group in names_alike(os.fsencode(each.name) for each in inner):
            for place in group:
                inner[place].is_alike = True
        return inner

    def _followed(self, folder: Folder, leaves_out: Callable[[str, bool], bool] | None) -> Iterator[Member]:
        """What is in a folder where links are followed."""
        around = {(each.status.st_dev, each.status.st_ino) for each in _chain(folder)}
        with os.scandir(folder.path) as found:
            listed = sorted(found, key=lambda member: member.name)
        for member in listed:
            try:
                if self.within is not None and member.is_symlink() and not lead(self.within, [member.path]):
                    raise RefusedError(_CIRCLE)
                status = member.stat()
                is_folder = stat.S_ISDIR(status.st_mode)
                if leaves_out is not None and leaves_out(member.name, is_folder):
                    continue
                if is_folder and (status.st_dev, status.st_ino) in around:
                    raise RefusedError(_CIRCLE)
                if not is_folder and not stat.S_ISREG(status.st_mode):
                    raise RefusedError(_NO_FILE)
                yield member.name, status, b""
            except OSError as error:
                self._leave(member.path, error)
            except RefusedError as error:
                self.left.append(Left(path=member.path, reason=str(error)))

    def leave_extended(self, portion: Portion) -> None:
        """Note that the receiver takes no extended attributes."""
        for each in portion.typed:
            self.left_behind.update(kinds_of(each.entry.extended))
        for folder in portion.folders:
            if folder.outer is None:
                self.left_behind.update(kinds_of(folder.extended))
            for _, _, extended in folder.members:
                self.left_behind.update(kinds_of(extended))

    def expand(self, portion: Portion) -> list[Found]:
        """Each folder, before what is in it: what may be another one there, and large files in any case."""
        found = list(portion.typed)
        for folder in portion.folders:
            some = () if folder.is_same else folder.different
            files = [
                each
                for position, each in enumerate(folder.members)
                if (some is None or position in some or each[1].st_size >= LARGE_BYTES)
                and not stat.S_ISDIR(each[1].st_mode)
            ]
            outer = folder.outer
            if folder.name and (files or not folder.is_same or (outer and not outer.is_same)):
                entry = self._entry(folder.path, folder.name, folder.status, folder.extended)
                if outer is not None:
                    # A link that has the name of the outermost folder is the receiver's own, and followed.
                    may = self._may_go(folder.below.removesuffix("/"), is_folder=False)
                    content = Content.HERE if self.archive else entry.content
                    entry = entry._replace(content=content).replacing(may=may)
                folder.found = Found(path=folder.path, entry=entry, folder=folder)
                found.append(folder.found)
            base, below = folder.path.rstrip("/"), f"{folder.name}/" if folder.name else ""
            for name, status, extended in files:
                path = f"{base}/{name}"
                try:
                    may = self._may_go(folder.below + name, is_folder=True)
                    entry = self._entry(path, below + name, status, extended).replacing(may=may)
                except OSError as error:
                    self._leave(path, error)
                    continue
                first = self._first_names.get((status.st_dev, status.st_ino)) if status.st_nlink > 1 else None
                linked = os.fsencode(first) if first is not None and first != below + name else b""
                found.append(Found(path, entry, folder, linked))
        return found

    def compared(self, folder: Folder) -> Found:
        """What asks whether all that is in a folder is there."""
        entry = self._entry(folder.path, folder.name, folder.status, folder.extended)
        # What lies behind a link that it replaces is not what it has.
        entry = entry if folder.outer is None else entry.replacing()
        return Found(path=folder.path, entry=entry._replace(link=folder.digest, content=Content.THERE))

    def compared_by_member(self, folder: Folder) -> list[Entry]:
        """What asks which members of a folder are there. None where it has others by now."""
        try:
            members, digests = directory_digest.of_members(
                folder.path, self._label, leaves_out=self._leaves_out(folder.below)
            )
        except OSError:
            return []
        if [name for name, _, _ in members] != [name for name, _, _ in folder.members]:
            return []
        entry = self._entry(folder.path, folder.name, folder.status)
        return [
            entry._replace(content=Content.MEMBERS, link=b"".join(digests[first : first + MOST_MEMBERS]))
            for first in range(0, len(digests), MOST_MEMBERS)
        ]

    def _leaves_out(self, below: str) -> Callable[[str, bool], bool] | None:
        """What the filters leave out of a folder, whose members have `below` before their names for them."""
        if not self.filters.rules:
            return None
        excludes = self.filters.excludes
        return lambda name, is_folder: excludes(f"{below}{name}", is_folder=is_folder)

    def _label(self, user: int, group: int) -> bytes:
        return self._called(user, group).label

    def _called(self, user: int, group: int) -> _Owners:
        if known := self._owners.get((user, group)):
            return known
        user_name, group_name = owners.name_of(user, is_user=True), owners.name_of(group, is_user=False)
        label = directory_digest.label(user, user_name, group, group_name)
        return self._owners.setdefault((user, group), _Owners(user_name, group_name, label))

    def _may_go(self, own: str, *, is_folder: bool) -> bool:
        """Whether what the receiver may have under a name is not what the filters leave out."""
        return not self.filters.rules or not self.filters.excludes(own, is_folder=is_folder)

    def _leave(self, path: str, error: OSError) -> None:
        self.left.append(Left(path=path, reason=(error.strerror or str(error)).lower()))

    def _entry(self, path: str, name: str, status: os.stat_result, extended: bytes = b"") -> Entry:
        if stat.S_ISBLK(status.st_mode) and not self.archive:
            # Its content, as for a single PATH.
            return Entry(os.fsencode(name), stat.S_IFREG | 0o600, size=_size_of_device(path))
        if not self.archive:
            size = status.st_size if stat.S_ISREG(status.st_mode) else 0
            return Entry(os.fsencode(name), status.st_mode, size=size)
        called = self._called(status.st_uid, status.st_gid)
        return Entry(
            os.fsencode(name),
            status.st_mode,
            size=status.st_size if stat.S_ISREG(status.st_mode) else 0,
            modified=file_time(status.st_mtime_ns),
            user=status.st_uid,
            group=status.st_gid,
            user_name=called.user_name,
            group_name=called.group_name,
            device=(os.major(status.st_rdev), os.minor(status.st_rdev)) if status.st_rdev else (0, 0),
            link=os.fsencode(os.readlink(path)) if stat.S_ISLNK(status.st_mode) else b"",  # noqa: PTH115 - a Path would write it otherwise
            extended=extended,
        )


def _size_of_device(path: str) -> int:
    device = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
    try:
        return os.lseek(device, 0, os.SEEK_END)
    finally:
        os.close(device)


def _chain(folder: Folder | None) -> Iterator[Folder]:
    """A folder and those that it is in."""
    while folder is not None:
        yield folder
        folder = folder.outer


def is_here(name: str, sources: Iterable[Source], filters: Filters) -> bool:
    """Whether any of the sources has what would be called so at the receiver, or may have it."""
    return any(
        source.name.startswith(f"{name}/")
        or (
            (inner := source.inner(name)) is not None
            # Nobody knows what would be in something that is gone.
            and (_has(inner, filters) or not os.path.lexists(source.path))
        )
        for source in sources
    )


def _has(source: Source, filters: Filters) -> bool:
    try:
        status = os.lstat(source.path)
    except (FileNotFoundError, NotADirectoryError):
        return False
    except OSError:
        return True
    return not source.own or not filters.excludes(source.own, is_folder=stat.S_ISDIR(status.st_mode))


def names_alike(names: Iterable[bytes]) -> list[list[int]]:
    """Groups of two or more names that some file systems take for one, by their places: they differ only by
    case or by how an accent is written."""
    folded = [name.lower() if name.isascii() else _folded(name) for name in names]
    if len(set(folded)) == len(folded):
        return []
    groups: dict[bytes, list[int]] = defaultdict(list)
    for place, name in enumerate(folded):
        groups[name].append(place)
    return [group for group in groups.values() if len(group) > 1]


def _folded(name: bytes) -> bytes:
    text = unicodedata.normalize("NFD", os.fsdecode(name)).casefold()
    return os.fsencode(unicodedata.normalize("NFC", text))

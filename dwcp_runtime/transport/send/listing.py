"""List the files under a command's source paths, and determine their names at the receiver.

There may be millions of files, so the listing is produced in batches.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple

from dwcp_runtime.transport import directory_digest, extended_attributes, owners
from dwcp_runtime.transport.bundle import LARGE_BYTES, ContentMode, Entry
from dwcp_runtime.transport.directory_digest import MAX_MEMBERS_PER_QUERY, Member
from dwcp_runtime.transport.path_confinement import SYMLINK_LOOP, Boundary, PathRefusedError
from dwcp_runtime.transport.removal import IGNORED_IN_EMPTY_SOURCE
from dwcp_runtime.transport.send.filters import Filters
from dwcp_runtime.transport.spelling import colliding_names
from dwcp_runtime.transport.wire.limits import clamp_file_time

BATCH_ENTRIES: Final = 8192
"""A batch ends once it has at least this many entries. A directory is never split between batches."""


class SourcePath(NamedTuple):
    """A local path and its name at the receiver. An empty name means the receiver's top-level directory."""

    path: str
    name: str
    filter_path: str
    """The path that the filter patterns are matched against."""

    @classmethod
    def from_argument(cls, path: str, name: str) -> SourcePath:
        """Build a source from a command-line path.

        As in rsync, patterns see its last component, or nothing for `PATH/`.
        """
        filter_path = path.rpartition("/")[2]
        return cls(path, name, "" if filter_path in (".", "..") else filter_path)

    def descendant(self, name: str) -> SourcePath | None:
        """Return the source that is stored as `name` at the receiver, or None if it is outside this one."""
        if self.name and f"{name}/".startswith(f"{self.name}/"):
            rest = name[len(self.name) + 1 :]
        elif self.name:
            return None
        else:
            rest = name
        if not rest:
            return self
        return SourcePath(f"{self.path.rstrip('/')}/{rest}", name, f"{self.filter_path}/{rest}".lstrip("/"))


@dataclass(kw_only=True, slots=True, eq=False)
class LocalDirectory:
    """A directory to send, and what is known about its state at the receiver."""

    path: str
    name: str
    """The name at the receiver. Empty for the receiver's top-level directory."""
    parent: LocalDirectory | None = None
    """None for a directory that was given on the command line."""
    status: os.stat_result
    filter_prefix: str
    """The prefix that is added to member names before they are matched against the filter patterns."""
    extended: bytes = b""
    members: list[Member] = field(default_factory=list)
    digest: bytes = b""
    """The digest of `members`, in archive mode."""
    is_readable: bool = True
    may_collide: bool = False
    """Whether its name, or an ancestor's, could collide with another directory's on some file systems."""
    is_unchanged: bool = False
    """Whether the receiver has this directory with all its members."""
    is_absent: bool = False
    is_created: bool = False
    """Whether the receiver created the directory during this transfer."""
    changed_members: Collection[int] | None = None
    """Indices of the members that differ at the receiver. None if any of them may differ."""
    local_entry: LocalEntry | None = None
    """The entry for the directory itself, once it has been expanded for a query."""


class LocalEntry(NamedTuple):
    """A local file, directory or link."""

    path: str
    entry: Entry
    directory: LocalDirectory | None = None
    """The containing directory or, for a directory, the directory itself. None for a file given on the
    command line.
    """
    hard_link_to: bytes = b""
    """For a file with several hard links, the name under which it was first listed."""

    def with_entry(self, entry: Entry) -> LocalEntry:
        """Return a copy with a different `entry`."""
        return LocalEntry(self.path, entry, self.directory, self.hard_link_to)

    def ancestors(self) -> list[LocalEntry]:
        """Return the entries of the ancestor directories that have been expanded, outermost first."""
        parent = self.directory.parent if self.directory and self.entry.is_directory else self.directory
        return [each.local_entry for each in reversed([*_self_and_ancestors(parent)]) if each.local_entry]


@dataclass(frozen=True, kw_only=True, slots=True)
class SkippedEntry:
    """A path that was not transferred as requested, and the reason."""

    path: str
    reason: str


@dataclass(kw_only=True, slots=True)
class Batch:
    """The part of a listing that is processed at one time."""

    top_level: list[LocalEntry] = field(default_factory=list)
    """Source paths that are not directories."""
    directories: list[LocalDirectory] = field(default_factory=list)
    """Parents come before their subdirectories."""
    completed: list[LocalDirectory] = field(default_factory=list)
    """Directories from this or earlier batches whose contents have now been listed completely."""
    _count: int = 0

    def add(self, directory: LocalDirectory) -> None:
        self.directories.append(directory)
        self._count += len(directory.members) + 1

    def merge(self, following: Batch) -> None:
        self.top_level += following.top_level
        self.completed += following.completed
        for directory in following.directories:
            self.add(directory)

    @property
    def is_full(self) -> bool:
        return self._count >= BATCH_ENTRIES


_UNSUPPORTED_TYPE: Final = "not a regular file, a directory, or a symlink to either"


class _Owners(NamedTuple):
    user_name: bytes
    group_name: bytes
    label: bytes


@dataclass(kw_only=True)
class Listing:
    """Walks the source paths, omitting what `filters` exclude.

    In `archive` mode, symlinks and devices are listed as they are. Otherwise symlinks are followed, and only
    files and directories are listed.
    """

    archive: bool
    filters: Filters = field(default_factory=Filters)
    boundary: Boundary | None = None
    """Symlinks in a directory are followed only if their targets are within this boundary."""
    skipped: list[SkippedEntry] = field(default_factory=list)
    files: int = 0
    size: int = 0
    is_empty: bool = True
    empty_sources: list[SourcePath] = field(default_factory=list)
    """The source directories in which no file was found at any depth, as in an unmounted volume."""
    _top_directories: list[LocalDirectory] = field(default_factory=list)
    _owners: dict[tuple[int, int], _Owners] = field(default_factory=dict)
    _first_names: dict[tuple[int, int], str] = field(default_factory=dict)
    """In archive mode, the first name of each file with several hard links, by device and inode."""

    def batches(self, sources: Iterable[SourcePath]) -> Iterator[Batch]:
        """Walk the sources depth-first, and yield the listing in batches."""
        batch = Batch()
        for source in sources:
            directory = self._list_source(source, batch)
            is_empty = directory is not None
            stack: list[tuple[LocalDirectory, Iterator[LocalDirectory]]] = []
            while directory is not None or stack:
                if directory is not None:
                    stack.append((directory, iter(self._read_directory(directory))))
                    is_empty = is_empty and not _has_user_files(directory)
                    batch.add(directory)
                    if batch.is_full:
                        yield batch
                        batch = Batch()
                directory = next(stack[-1][1], None)
                if directory is None:
                    batch.completed.append(stack.pop()[0])
            if is_empty:
                self.empty_sources.append(source)
        yield batch

    def _list_source(self, source: SourcePath, batch: Batch) -> LocalDirectory | None:
        """Return the directory that `source` names.

        If it is not a directory, add it to `batch` and return None.
        """
        path, name, filter_path = source
        try:
            # `Path` would drop the trailing slash that makes a symlink to a directory mean the directory
            # itself.
            status = os.stat(path, follow_symlinks=not self.archive)  # noqa: PTH116
            is_directory = stat.S_ISDIR(status.st_mode)
            if filter_path and self.filters.excludes(filter_path, is_directory=is_directory):
                return None
            extended = extended_attributes.read(path) if self.archive else b""
            if is_directory:
                self.is_empty = False
                filter_prefix = f"{filter_path}/" if filter_path else ""
                directory = LocalDirectory(
                    path=path, name=name, status=status, filter_prefix=filter_prefix, extended=extended
                )
                self._top_directories.append(directory)
                return directory
            if not (self.archive or stat.S_ISREG(status.st_mode) or stat.S_ISBLK(status.st_mode)):
                self.skipped.append(SkippedEntry(path=path, reason=_UNSUPPORTED_TYPE))
                return None
            entry = self._entry(path, name, status, extended)
        except OSError as error:
            self._skip(path, error)
            return None
        self.is_empty = False
        self.files += entry.is_file
        self.size += entry.size
        batch.top_level.append(LocalEntry(path=path, entry=entry))
        return None

    def _read_directory(self, directory: LocalDirectory) -> list[LocalDirectory]:
        """Read a directory's members, and return its subdirectories."""
        is_excluded = self._exclusion_check(directory.filter_prefix)
        try:
            if self.archive:
                directory.members, directory.digest = directory_digest.digest_directory(
                    directory.path, self._label, is_excluded=is_excluded, on_unreadable=self._skip
                )
            else:
                directory.members = list(self._members_following_symlinks(directory, is_excluded))
        except OSError as error:
            self._skip(directory.path, error)
            directory.is_readable = False
            return []
        # Use comprehensions for speed, because there may be millions of files.
        sizes = [status.st_size for _, status, _ in directory.members if stat.S_ISREG(status.st_mode)]
        self.files += len(sizes)
        self.size += sum(sizes)
        if self.archive:
            for name, status, _ in [each for each in directory.members if each[1].st_nlink > 1]:
                if stat.S_ISREG(status.st_mode):
                    first = f"{directory.name}/{name}" if directory.name else name
                    self._first_names.setdefault((status.st_dev, status.st_ino), first)
        if len(sizes) == len(directory.members):
            return []
        base, name_prefix = directory.path.rstrip("/"), f"{directory.name}/" if directory.name else ""
        subdirectories = [
            LocalDirectory(
                path=f"{base}/{name}",
                name=name_prefix + name,
                parent=directory,
                status=status,
                filter_prefix=f"{directory.filter_prefix}{name}/",
                extended=extended,
                may_collide=directory.may_collide,
            )
            for name, status, extended in directory.members
            if stat.S_ISDIR(status.st_mode)
        ]
        for group in colliding_names(os.fsencode(each.name) for each in subdirectories):
            for index in group:
                subdirectories[index].may_collide = True
        return subdirectories

    def _members_following_symlinks(
        self, directory: LocalDirectory, is_excluded: Callable[[str, bool], bool] | None
    ) -> Iterator[Member]:
        """Yield a directory's members, following symlinks."""
        ancestors = {(each.status.st_dev, each.status.st_ino) for each in _self_and_ancestors(directory)}
        with os.scandir(directory.path) as scan:
            listed = sorted(scan, key=lambda member: member.name)
        for member in listed:
            try:
                if is_excluded is not None and is_excluded(member.name, member.is_dir()):  # os.DirEntry
                    continue
                if self.boundary is not None and member.is_symlink():  # os.DirEntry
                    self.boundary.check(os.path.realpath(member.path))
                status = member.stat()
                is_directory = stat.S_ISDIR(status.st_mode)
                if is_directory and (status.st_dev, status.st_ino) in ancestors:
                    raise PathRefusedError(SYMLINK_LOOP)
                if not is_directory and not stat.S_ISREG(status.st_mode):
                    raise PathRefusedError(_UNSUPPORTED_TYPE)
                yield member.name, status, b""
            except OSError as error:
                self._skip(member.path, error)
            except PathRefusedError as error:
                self.skipped.append(SkippedEntry(path=member.path, reason=str(error)))

    def expand(self, batch: Batch) -> list[LocalEntry]:
        """Return the entries that may differ at the receiver, plus all large files.

        Directories precede their members.
        """
        entries = list(batch.top_level)
        for directory in batch.directories:
            changed = () if directory.is_unchanged else directory.changed_members
            files = [
                each
                for position, each in enumerate(directory.members)
                if (changed is None or position in changed or each[1].st_size >= LARGE_BYTES)
                and not stat.S_ISDIR(each[1].st_mode)
            ]
            parent = directory.parent
            if directory.name and (
                files or not directory.is_unchanged or (parent and not parent.is_unchanged)
            ):
                entry = self._entry(directory.path, directory.name, directory.status, directory.extended)
                if parent is not None:
                    # Only subdirectories may replace a symlink. One in place of the top directory belongs to
                    # the receiver and is followed.
                    allowed = self._may_replace(directory.filter_prefix.removesuffix("/"), is_directory=False)
                    content = ContentMode.INLINE if self.archive else entry.content
                    entry = entry._replace(content=content).replacing(allowed=allowed)
                directory.local_entry = LocalEntry(path=directory.path, entry=entry, directory=directory)
                entries.append(directory.local_entry)
            base, name_prefix = directory.path.rstrip("/"), f"{directory.name}/" if directory.name else ""
            for name, status, extended in files:
                path = f"{base}/{name}"
                try:
                    allowed = self._may_replace(directory.filter_prefix + name, is_directory=True)
                    entry = self._entry(path, name_prefix + name, status, extended).replacing(allowed=allowed)
                except OSError as error:
                    self._skip(path, error)
                    continue
                first = self._first_names.get((status.st_dev, status.st_ino)) if status.st_nlink > 1 else None
                hard_link_to = (
                    os.fsencode(first) if first is not None and first != name_prefix + name else b""
                )
                entries.append(LocalEntry(path, entry, directory, hard_link_to))
        return entries

    def directory_query(self, directory: LocalDirectory) -> LocalEntry:
        """Return the entry that queries whether the receiver has all members of a directory."""
        entry = self._entry(directory.path, directory.name, directory.status, directory.extended)
        # If the directory replaces a symlink, the contents of the symlink's target must not count as present.
        entry = entry if directory.parent is None else entry.replacing()
        return LocalEntry(
            path=directory.path, entry=entry._replace(link=directory.digest, content=ContentMode.PRESENT)
        )

    def member_queries(self, directory: LocalDirectory) -> list[Entry]:
        """Return the entries that query which members of a directory the receiver has.

        The list is empty if the directory's members have changed since it was listed.
        """
        try:
            members, digests = directory_digest.digest_members(
                directory.path, self._label, is_excluded=self._exclusion_check(directory.filter_prefix)
            )
        except OSError:
            return []
        if [name for name, _, _ in members] != [name for name, _, _ in directory.members]:
            return []
        entry = self._entry(directory.path, directory.name, directory.status)
        return [
            entry._replace(
                content=ContentMode.MEMBERS, link=b"".join(digests[first : first + MAX_MEMBERS_PER_QUERY])
            )
            for first in range(0, len(digests), MAX_MEMBERS_PER_QUERY)
        ]

    def _exclusion_check(self, filter_prefix: str) -> Callable[[str, bool], bool] | None:
        """Return a predicate for the excluded members of the directory with this prefix.

        The result is None if there are no rules.
        """
        if not self.filters.rules:
            return None
        excludes = self.filters.excludes
        return lambda name, is_directory: excludes(f"{filter_prefix}{name}", is_directory=is_directory)

    def _label(self, user: int, group: int) -> bytes:
        return self._owner_names(user, group).label

    def _owner_names(self, user: int, group: int) -> _Owners:
        if cached := self._owners.get((user, group)):
            return cached
        user_name, group_name = owners.name_of(user, is_user=True), owners.name_of(group, is_user=False)
        label = directory_digest.owner_label(user, user_name, group, group_name)
        return self._owners.setdefault((user, group), _Owners(user_name, group_name, label))

    def _may_replace(self, filter_path: str, *, is_directory: bool) -> bool:
        """Return whether an entry of this name and type may be replaced, as no pattern excludes it."""
        return not self.filters.rules or not self.filters.excludes(filter_path, is_directory=is_directory)

    def was_deleted(self, path: str) -> bool:
        """Return whether a member of a source directory was deleted after it was listed. This call blocks.

        If the source directory itself was removed or unmounted, its members count as unreadable instead.
        """
        return _is_missing(path) and any(
            path.startswith(f"{top.path.rstrip('/')}/") and _is_still_there(top)
            for top in self._top_directories
        )

    def _skip(self, path: str, error: OSError) -> None:
        if self.was_deleted(path):
            return
        self.skipped.append(SkippedEntry(path=path, reason=(error.strerror or str(error)).lower()))

    def _entry(self, path: str, name: str, status: os.stat_result, extended: bytes = b"") -> Entry:
        if stat.S_ISBLK(status.st_mode) and not self.archive:
            # Send the device's content, as when it is the only PATH.
            return Entry(os.fsencode(name), stat.S_IFREG | 0o600, size=_size_of_device(path))
        if not self.archive:
            size = status.st_size if stat.S_ISREG(status.st_mode) else 0
            return Entry(os.fsencode(name), status.st_mode, size=size)
        owner_names = self._owner_names(status.st_uid, status.st_gid)
        return Entry(
            os.fsencode(name),
            status.st_mode,
            size=status.st_size if stat.S_ISREG(status.st_mode) else 0,
            modified=clamp_file_time(status.st_mtime_ns),
            user=status.st_uid,
            group=status.st_gid,
            user_name=owner_names.user_name,
            group_name=owner_names.group_name,
            device=(os.major(status.st_rdev), os.minor(status.st_rdev)) if status.st_rdev else (0, 0),
            link=os.fsencode(os.readlink(path)) if stat.S_ISLNK(status.st_mode) else b"",  # noqa: PTH115 - Path would normalize it
            extended=extended,
        )


def _has_user_files(directory: LocalDirectory) -> bool:
    """Return whether a directory has a member that shows that its source is not empty."""
    if all(stat.S_ISDIR(status.st_mode) for _, status, _ in directory.members):
        return False
    return not any(
        each.parent is not None and each.name.rpartition("/")[2] in IGNORED_IN_EMPTY_SOURCE
        for each in _self_and_ancestors(directory)
    )


def _is_missing(path: str) -> bool:
    try:
        os.lstat(path)
    except OSError as error:
        return isinstance(error, FileNotFoundError | NotADirectoryError)
    return False


def _is_still_there(directory: LocalDirectory) -> bool:
    try:
        return os.path.samestat(Path(directory.path).stat(), directory.status)
    except OSError:
        return False


def _size_of_device(path: str) -> int:
    device = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
    try:
        return os.lseek(device, 0, os.SEEK_END)
    finally:
        os.close(device)


def _self_and_ancestors(directory: LocalDirectory | None) -> Iterator[LocalDirectory]:
    """Yield a directory and then its ancestors, innermost first."""
    while directory is not None:
        yield directory
        directory = directory.parent


def exists_locally(name: str, sources: Iterable[SourcePath], filters: Filters) -> bool:
    """Return whether any source has, or may have, an entry that would be stored as `name` at the receiver."""
    return any(
        source.name.startswith(f"{name}/")
        or (
            (descendant := source.descendant(name)) is not None
            # If the source itself is missing, there is no way to know what it would contain.
            and (_exists(descendant, filters) or not os.path.lexists(source.path))
        )
        for source in sources
    )


def _exists(source: SourcePath, filters: Filters) -> bool:
    try:
        status = os.lstat(source.path)
    except (FileNotFoundError, NotADirectoryError):
        return False
    except OSError:
        return True
    # A symlink that is skipped may have been sent as a directory before.
    kinds = (False, True) if stat.S_ISLNK(status.st_mode) else (stat.S_ISDIR(status.st_mode),)
    return not source.filter_path or not all(
        filters.excludes(source.filter_path, is_directory=is_directory) for is_directory in kinds
    )

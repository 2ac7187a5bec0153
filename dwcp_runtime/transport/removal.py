"""Decide what is removed at a receiver, and what must stay and therefore blocks a new entry. No I/O.

Both sides use these rules:

- With `--delete`, the sender lists the receiver's files. The filter patterns and `--max-delete` determine
  what to remove, and exactly that is removed. This includes entries that are in the way because a file has
  become a directory, or the reverse. The listing is first translated to the sender's spelling of each name;
  see `spelling`. A source directory without files removes nothing, because it may be an unmounted volume.
  For subdirectories, see `unmounted_directories`.
- Without an explicit request, a receiver removes only single entries: a file or link where a directory is to
  be created, or an empty directory. rsync does the same without `--delete` and `--force`.

A file or symlink that was named on the command line never replaces a nonempty directory. If the directory
contains an excluded file, or deleting it would exceed `--max-delete`, the whole directory is kept.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Callable, Collection, Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import Final, NamedTuple, Protocol

from blake3 import blake3

from dwcp_runtime.transport.target_name import RECEIVER_DIR

NOT_A_DIRECTORY: Final = "the name exists and is not a directory"

IGNORED_IN_EMPTY_SOURCE: Final = frozenset({"lost+found", RECEIVER_DIR})
"""Directories that fsck and dwcp create. A source that has files only in these counts as empty."""

_KEPT: Final = "the existing entry was kept; see --delete"


def empty_source_reason(*, is_download: bool) -> str:
    """Return the message for a directory without files whose mirror was kept."""
    command = "rm -r" if is_download else "dwcp rm -r"
    return (
        "the source directory has no files, so --delete removed nothing from its mirror; check that its "
        f"volume is mounted, or empty the mirror with `{command}`"
    )


def unmounted_directories(empty: Mapping[str, float], removed: Iterable[tuple[str, int]]) -> set[str]:
    """Return the empty source directories that are older than a file that would be removed from their mirror.

    Deleting a file updates its directory's modification time, so such a directory never held that file. A
    spool that was emptied is newer than its files, whereas a bare mount point predates its volume's writes.

    Args:
        empty: The modification time of each empty directory, by its name at the receiver.
        removed: The name and modification time of each file that would be removed.
    """
    unmounted: set[str] = set()
    for name, modified in removed:
        directory = name
        while directory := directory.rpartition("/")[0]:
            if directory in empty and empty[directory] < modified:
                unmounted.add(directory)
    return unmounted


class Excluder(Protocol):
    """The part of `Filters` that removal planning needs."""

    def excludes(self, name: str, *, is_directory: bool) -> bool: ...


class RespelledPatterns:
    """Excludes an entry if a pattern matches its path in the sender's spelling or in the receiver's."""

    def __init__(self, patterns: Excluder) -> None:
        self._patterns = patterns
        self._stored: dict[str, str] = {}

    def add(self, filter_path: str, stored_name: str) -> None:
        """Record that the receiver lists the last component of `filter_path` as `stored_name`."""
        self._stored[filter_path] = stored_name

    def excludes(self, name: str, *, is_directory: bool) -> bool:
        if self._patterns.excludes(name, is_directory=is_directory):
            return True
        sent = stored = ""
        for component in name.split("/") if self._stored else ():
            sent = member_name(sent, component)
            stored = member_name(stored, self._stored.get(sent, component))
            if stored != sent and self._patterns.excludes(stored, is_directory=is_directory or sent != name):
                return True
        return False


class SentDirectory(NamedTuple):
    """A local directory that is being sent."""

    filter_prefix: str
    """The prefix that is added to member names before they are matched against the filter patterns."""
    members: dict[str, bool]
    """The names of the members that are sent, each mapped to whether it is a directory."""


class Tree(NamedTuple):
    """A file, or a directory with all its contents."""

    name: str
    digest: str | None
    """The `digest` of a directory's contents. None for anything other than a directory."""


@dataclass(frozen=True, kw_only=True)
class RemovalPlan:
    """The entries that `--delete` removes."""

    names: list[str] = field(default_factory=list)
    """Every name to remove. Directories come after their contents."""
    before: list[Tree] = field(default_factory=list)
    """Trees to remove first, because a new entry replaces them."""
    after: list[Tree] = field(default_factory=list)
    """Trees that exist only at the receiver. They are removed after everything else has arrived."""
    refused: dict[str, str] = field(default_factory=dict)
    """Names that are neither sent nor removed because an existing entry must stay, each with the reason."""

    reason: str = ""
    """Why nothing is removed even though there are entries to remove; otherwise empty."""

    def add(self, other: RemovalPlan) -> None:
        self.names.extend(other.names)
        self.before.extend(other.before)
        self.after.extend(other.after)
        self.refused.update(other.refused)

    def outside(self, directory: str) -> RemovalPlan:
        """Return this plan without the removals in `directory`. An empty name means the top directory."""
        prefix = member_name(directory, "")
        kept = [tree.name for tree in self.before if tree.name.startswith(prefix)]
        return RemovalPlan(
            names=[name for name in self.names if not name.startswith(prefix)],
            before=[tree for tree in self.before if not tree.name.startswith(prefix)],
            after=[tree for tree in self.after if not tree.name.startswith(prefix)],
            refused=self.refused | dict.fromkeys(kept, _KEPT),
        )

    def limited(self, max_count: int) -> RemovalPlan:
        """Return this plan, or an empty plan if this one would remove more than `max_count` entries."""
        if len(self.names) <= max_count:
            return self
        return RemovalPlan(
            refused=self.refused | dict.fromkeys((tree.name for tree in self.before), _KEPT),
            reason=f"{len(self.names)} files and directories would be removed, but --max-delete allows "
            f"{max_count}; nothing was removed",
        )


RemoteMembers = Mapping[str, Mapping[str, int]]
"""The receiver's listing: maps each directory to the full names of its members and their modes."""


def member_name(directory: str, basename: str) -> str:
    return f"{directory}/{basename}" if directory else basename


def only_members(listed: Sequence[Sequence[object]], queried: Collection[str]) -> list[Sequence[object]]:
    """Return a listing without the entries for `queried` names that turned out not to be directories.

    Such an entry repeats the sender's spelling, so it does not show what its parent directory lists. Parents
    must be queried before their members.
    """
    remaining = set(queried)
    members: list[Sequence[object]] = []
    for entry in reversed(listed):
        name, mode = str(entry[0]), entry[1]
        if name in remaining and stat.S_IFMT(int(str(mode))) not in (stat.S_IFDIR, stat.S_IFLNK):
            remaining.remove(name)
        else:
            members.append(entry)
    return members[::-1]


def group_by_directory(listed: Iterable[Sequence[object]]) -> dict[str, dict[str, int]]:
    """Group a receiver's listing by parent directory.

    The first entry for a name wins, because symlinks were followed for entries that were listed by their own
    name.
    """
    by_directory: dict[str, dict[str, int]] = {}
    for name, mode, *_ in listed:
        by_directory.setdefault(str(name).rpartition("/")[0], {}).setdefault(str(name), int(str(mode)))
    return by_directory


def candidates(
    sent: Mapping[str, SentDirectory], remote: RemoteMembers, shadowed: set[str], *, follows_symlinks: bool
) -> Iterator[tuple[str, int, str, bool]]:
    """Yield the name, mode and filter path of each candidate for removal, and whether it is being replaced.

    A receiver follows symlinks except in archive mode, and the sender must not remove what they point to. If
    the receiver has a symlink or any other non-directory in place of a sent directory, the name is added to
    `shadowed`.
    """
    for name in sorted(sent):
        if name in shadowed or name.rpartition("/")[0] in shadowed:
            shadowed.add(name)
            continue
        directory = sent[name]
        for member, mode in remote.get(name, {}).items():
            basename = member.rpartition("/")[2]
            becomes_directory = directory.members.get(basename)
            if becomes_directory is None:
                yield member, mode, directory.filter_prefix + basename, False
            elif becomes_directory != stat.S_ISDIR(mode):
                if becomes_directory:
                    shadowed.add(member)
                if not (follows_symlinks and stat.S_ISLNK(mode)):
                    yield member, mode, directory.filter_prefix + basename, True


def plan(
    sent: Mapping[str, SentDirectory],
    remote: RemoteMembers,
    patterns: Excluder,
    *,
    shadowed: set[str],
    follows_symlinks: bool = False,
    exists_locally: Callable[[str], bool] = lambda name: False,
    unidentified: Mapping[str, str] = MappingProxyType({}),
) -> RemovalPlan:
    """Plan the removals that mirror the directories in `sent`.

    `remote` must also list the full contents of the candidates. A name for which `exists_locally` is true is
    kept: it could not be inspected, or it comes from another source path. `unidentified` maps a directory to
    a sent name that may refer to any of its entries, so nothing is removed from it.
    """
    result = RemovalPlan()
    for name, mode, path, is_replaced in candidates(
        sent, remote, shadowed, follows_symlinks=follows_symlinks
    ):
        if not is_replaced and exists_locally(name):
            continue
        collector = _RemovalCollector(remote, patterns)
        collector.add(name, mode, path)
        if collector.names and (sent_name := unidentified.get(name.rpartition("/")[0])) is not None:
            result.refused[name] = (
                f"not removed, because the receiver cannot tell whether {sent_name} is another spelling of "
                "this name; remove the entry with `dwcp rm`"
            )
            continue
        if is_replaced and collector.excluded:
            excluded_name = collector.excluded[0]
            subject = "it" if excluded_name == name else excluded_name
            result.refused[name] = (
                f"the existing entry cannot be replaced, because a pattern excludes {subject}"
            )
            continue
        (result.before if is_replaced else result.after).extend(collector.trees())
        result.names.extend(collector.names)
    return result


class _RemovalCollector:
    """Walks one remote entry and collects the names that can be removed and those that a pattern excludes."""

    def __init__(self, remote: RemoteMembers, patterns: Excluder) -> None:
        self.names: list[str] = []
        self.excluded: list[str] = []
        self._remote = remote
        self._patterns = patterns
        self._complete_trees: list[tuple[bool, int, int]] = []
        """Trees that are removed entirely: whether each is a directory, and its start and end index in
        `names`.
        """

    def add(self, name: str, mode: int, path: str) -> None:
        is_directory = stat.S_ISDIR(mode)
        if self._patterns.excludes(path, is_directory=is_directory):
            self.excluded.append(name)
            return
        first, trees, excluded_count = len(self.names), len(self._complete_trees), len(self.excluded)
        if is_directory:
            for member, member_mode in self._remote.get(name, {}).items():
                self.add(member, member_mode, f"{path}/{member.rpartition('/')[2]}")
            if len(self.excluded) > excluded_count:
                return
        self.names.append(name)
        self._complete_trees[trees:] = [(is_directory, first, len(self.names))]

    def trees(self) -> Iterator[Tree]:
        for is_directory, first, end in self._complete_trees:
            *inside, name = self.names[first:end]
            yield Tree(name, digest(each[len(name) + 1 :] for each in inside) if is_directory else None)


def is_below(name: bytes, roots: Container[bytes]) -> bool:
    """Return whether `name` is one of `roots` or is inside one."""
    while name:
        if name in roots:
            return True
        name = name.rpartition(b"/")[0]
    return False


def digest(names: Iterable[str]) -> str:
    """Return a digest of the relative names of everything in a directory.

    It ensures that nothing else is removed.
    """
    return blake3(b"\0".join(sorted(map(os.fsencode, names)))).hexdigest(length=8)


def replacement_refusal(
    existing_mode: int, incoming_mode: int, *, may_replace: bool, inside: Sequence[str] = ()
) -> str | None:
    """Return the reason why an incoming entry cannot replace an existing one, or None if it can.

    One of the two must be a directory. `inside` lists the members of an existing directory.
    """
    if not stat.S_ISDIR(existing_mode):
        return None if may_replace else NOT_A_DIRECTORY
    if not may_replace or stat.S_ISDIR(incoming_mode):
        return "a directory with that name exists"
    if not inside:
        return None
    others = f" and {len(inside) - 1} more" if len(inside) > 1 else ""
    advice = "use --delete to remove it"
    return f"a non-empty directory with that name exists; {advice}. It contains {inside[0]!r}{others}"

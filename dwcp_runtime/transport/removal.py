"""What goes at a receiver, whatever makes it necessary, and what stays and so stands in the way. Pure.

Both ends decide by it:

- With `--delete` the sender asks what is there. Patterns and `--max-delete` decide what goes, and exactly
  that is removed: also what stands where a file has become a folder, or a folder a file.
- What nobody has named, a receiver gives up only where a single thing goes: a file or link that stands where
  a folder is to be, or an empty folder. So it is with rsync without `--delete` and `--force`.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, Protocol

from blake3 import blake3


class Excluder(Protocol):
    """See `Filters`."""

    def excludes(self, name: str, *, is_directory: bool) -> bool: ...


class SentDirectory(NamedTuple):
    """A folder that is sent."""

    filter_prefix: str
    """What its members' names have before them for patterns."""
    members: dict[str, bool]
    """Those that are sent, each with whether it is a folder."""


class Tree(NamedTuple):
    """A file, or a folder with all in it."""

    name: str
    digest: str | None
    """Of what is in it, by `digest`. None for what is no folder."""


@dataclass(frozen=True, kw_only=True)
class RemovalPlan:
    """What `--delete` removes."""

    names: list[str] = field(default_factory=list)
    """All of it: files, and folders behind what is in them."""
    before: list[Tree] = field(default_factory=list)
    """What something else is to take the place of."""
    after: list[Tree] = field(default_factory=list)
    """What only the receiver has. It goes when all else is there."""
    refused: dict[str, str] = field(default_factory=dict)
    """What can't be sent, since something there stays, and why."""

    reason: str = ""
    """Why nothing goes, although something is to."""

    def add(self, other: RemovalPlan) -> None:
        self.names.extend(other.names)
        self.before.extend(other.before)
        self.after.extend(other.after)
        self.refused.update(other.refused)

    def limited(self, max_count: int) -> RemovalPlan:
        """The same, or nothing at all where more than that would go."""
        if len(self.names) <= max_count:
            return self
        return RemovalPlan(
            refused=self.refused
            | dict.fromkeys((tree.name for tree in self.before), "the existing entry was kept; see --delete"),
            reason=f"{len(self.names)} files and directories would be removed, but --max-delete allows "
            f"{max_count}; nothing was removed",
        )


RemoteMembers = Mapping[str, Mapping[str, int]]
"""What a receiver has: for each folder what is in it by its whole name, with kind and permissions."""


def group_by_directory(listed: Iterable[Sequence[object]]) -> dict[str, dict[str, int]]:
    """Of entries as a receiver lists them. The first with a name counts: of what is listed by itself, links
    were followed."""
    by_directory: dict[str, dict[str, int]] = {}
    for name, mode, *_ in listed:
        by_directory.setdefault(str(name).rpartition("/")[0], {}).setdefault(str(name), int(str(mode)))
    return by_directory


def candidates(
    sent: Mapping[str, SentDirectory], remote: RemoteMembers, shadowed: set[str], *, follows_symlinks: bool
) -> Iterator[tuple[str, int, str, bool]]:
    """What may have to go: name, mode, name for patterns, and whether something else comes in its place.
    A receiver `follows` links unless an archive is sent; what they lead to is not the sender's to remove.
    Names of folders for which there is such a link, or anything else, are added to `elsewhere`."""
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
) -> RemovalPlan:
    """What goes where the folders in `sent` are mirrored. `there` has also all that is in the candidates.
    What `is_here` all the same stays: it couldn't be looked at, or comes from elsewhere."""
    result = RemovalPlan()
    for name, mode, path, is_replaced in candidates(
        sent, remote, shadowed, follows_symlinks=follows_symlinks
    ):
        if not is_replaced and exists_locally(name):
            continue
        collector = _RemovalCollector(remote, patterns)
        collector.add(name, mode, path)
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
    def __init__(self, remote: RemoteMembers, patterns: Excluder) -> None:
        self.names: list[str] = []
        self.excluded: list[str] = []
        self._remote = remote
        self._patterns = patterns
        self._complete_trees: list[tuple[bool, int, int]] = []
        """What goes with all in it: whether it is a folder, and where in `names` that begins and ends."""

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
    """Whether it is one of the `tops`, or lies in one."""
    while name:
        if name in roots:
            return True
        name = name.rpartition(b"/")[0]
    return False


def digest(names: Iterable[str]) -> str:
    """Of the names of all that is in a folder, relative to it: by it nothing else goes."""
    return blake3(b"\0".join(sorted(map(os.fsencode, names)))).hexdigest(length=8)


def replacement_refusal(
    existing_mode: int, incoming_mode: int, *, may_replace: bool, inside: Sequence[str] = ()
) -> str | None:
    """Why what is `there` doesn't give way to what `comes`, where one of them is a folder; both are modes.
    `inside` is what a folder has in it."""
    if not stat.S_ISDIR(existing_mode):
        return None if may_replace else "the name exists and is not a directory"
    if not may_replace or stat.S_ISDIR(incoming_mode):
        return "a directory with that name exists"
    if not inside:
        return None
    others = f" and {len(inside) - 1} more" if len(inside) > 1 else ""
    advice = "use --delete with a current version of dwcp to remove it"
    return f"a non-empty directory with that name exists; {advice}. It contains {inside[0]!r}{others}"

"""Decide which objects, grants and accounts of earlier commits the clusters may still run.

A cluster can be behind Git. Each run therefore carries a *record* of each removal forward, until
`--forget-removed` drops it. A file counts the uses of that option, so that an older commit does not bring the
dropped records back. The option spares what any version still declares, and what an override may still run.

Each kind has a policy, which reads its records and decides which earlier versions can restore them:

- `committed.py` keeps a removed object prunable, with its Application and its entry in the AppProject.
- `grant_history.py` and `kept_grants.py` keep the access that an earlier release of an app needs.
- `account_history.py` and `disabled_accounts.py` disable an account whose access has ended.

Commits are read instead of the working tree, so that an object that is generated and removed again between
two commits leaves no trace. Outside a Git repository, the files on disk stand in for the last commit.

`argocd/forgotten.txt` has comments, then the number of runs of `--forget-removed` on its own line. After a
merge conflict, the highest count applies. The records of an earlier commit are restored only if it has the
same count. Version 3.2.0 has no count, and its `.novacron/forget-removed` is ignored.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from charts_py.contract.program.user_error import UserError
from charts_py.inputs import git
from charts_py.synth.generated_version import Version, forgotten_on_disk, read_commit, read_disk


@dataclass(frozen=True, kw_only=True)
class Source:
    """A version that can have records for the next commit."""

    version: Version
    is_parent: bool
    """False for an earlier version. A revert or a merge conflict can have dropped its records."""
    is_outdated: bool = False
    """Whether a committed `--forget-removed` has dropped its records."""


@dataclass(frozen=True, kw_only=True)
class History:
    parents: Sequence[Version] = ()
    """The parents of the next commit. HEAD is last, so that it wins during a merge."""
    merge_bases: Sequence[Version] = ()
    """The merge bases with the branches that Argo CD syncs, except those that are also parents."""
    grandparent: Version | None = None
    """The first parent of HEAD."""
    forgets: bool = False
    """Whether the next commit is the result of `--forget-removed`."""

    @property
    def count(self) -> int:
        """The number of committed uses of `--forget-removed`."""
        return max((parent.forgotten or 0 for parent in self.parents), default=0)

    def sources(self) -> Iterator[Source]:
        """Yield the versions, oldest first. `--forget-removed` looks back only as far as the branches."""
        for version in filter(None, (*self.merge_bases, None if self.forgets else self.grandparent)):
            yield Source(version=version, is_parent=False, is_outdated=version.forgotten != self.count)
        for version in self.parents:
            yield Source(version=version, is_parent=True, is_outdated=(version.forgotten or 0) != self.count)


@dataclass(frozen=True, kw_only=True)
class Entry:
    """A grant or an account in one version."""

    source: Source
    region: str
    """`ENVIRONMENT/REGION`."""
    key: Hashable
    """Its identity in the region."""
    is_declared: bool
    """False for the record of its removal."""


def unforgotten[E: Entry](entries: Iterable[E], *, forgets: bool, is_held: Callable[[E], bool]) -> list[E]:
    """Return the last entry of each grant or account that the next commit must declare or record.

    `is_held` returns whether a record outlasts `--forget-removed`, for example because of an override.
    """
    latest: dict[Hashable, E] = {}
    needed = set()
    for entry in entries:
        key = entry.region, entry.key
        latest[key] = entry
        is_forgotten = forgets or entry.source.is_outdated
        if entry.is_declared or not is_forgotten or is_held(entry):
            needed.add(key)
    return [entry for key, entry in latest.items() if key in needed]


def read_history(root: Path, branches: Collection[str], *, forget_removed: bool) -> History:
    """Read the last commit, its parent, and its merge base with the `branches` that Argo CD syncs."""
    history = _read_versions(root, branches)

    # Until `--forget-removed` is committed or discarded, its count is in the working tree.
    has_count = any(parent.forgotten is not None for parent in history.parents)
    is_pending = has_count and forgotten_on_disk(root) == history.count + 1
    return replace(history, forgets=bool(history.parents) and (forget_removed or is_pending))


def _read_versions(root: Path, branches: Collection[str]) -> History:
    try:
        parents = git.existing_commits(root, ["HEAD", "MERGE_HEAD"])
    except UserError:  # Git cannot read a repository here.
        return History(parents=[read_disk(root)])
    if not parents:
        return History()

    merge_bases = {git.newest_merged_commit(root, git.merged_refs(root, branch)) for branch in branches}
    grandparents = git.existing_commits(root, ["HEAD^"])
    return History(
        parents=[read_commit(root, commit) for commit in reversed(parents)],
        merge_bases=[read_commit(root, each) for each in sorted(filter(None, merge_bases - {*parents}))],
        grandparent=read_commit(root, grandparents[0]) if grandparents else None,
    )

"""Read from Git how the manifests of one layer have changed in one region."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from charts_py.contract.program.user_error import UserError
from charts_py.hub.commits import COMMIT
from charts_py.inputs.git import existing_commits, git_output, run_git

FETCH_ADVICE: Final = "run `git pull`, or `git fetch --unshallow` in a shallow clone"

_MAX_RELEASES: Final = 50
_REVERTS: Final = re.compile(rf"This reverts commit ({COMMIT.pattern})")


@dataclass(frozen=True, kw_only=True)
class Commit:
    id: str
    date: str
    subject: str

    def __str__(self) -> str:
        return f"{self.id[:8]} ({self.subject}, {self.date})"


@dataclass(frozen=True, kw_only=True)
class Release:
    """A commit of the branch that has changed the layer's manifests."""

    commit: str
    content: str


@dataclass(frozen=True, kw_only=True)
class LayerHistory:
    """Results are cached, because `status --wait` asks the same questions at every poll."""

    root: Path
    directory: str
    """The directory that the region's Application syncs, relative to `root`."""
    _trees: dict[str, str] = field(default_factory=dict, compare=False)
    _releases: dict[str, list[Release]] = field(default_factory=dict, compare=False)
    _ancestry: dict[str, bool] = field(default_factory=dict, compare=False)

    @property
    def log_command(self) -> str:
        return f"git log --first-parent --oneline -- {self.directory}"

    def has_commit(self, commit: str) -> bool:
        return self.has_layer(commit) or bool(existing_commits(self.root, [commit]))

    def has_layer(self, commit: str) -> bool:
        return bool(self._tree(commit))

    def require_commit(self, commit: str) -> None:
        if not COMMIT.fullmatch(commit) or not self.has_commit(commit):
            raise UserError(f"this clone lacks commit {commit}; {FETCH_ADVICE}")

    def content(self, commit: str) -> str:
        """Return an ID that is equal for commits with the same manifests, or "" if there are none."""
        self.require_commit(commit)
        return self._tree(commit)

    def has_same_manifests(self, commit: str, other: str) -> bool:
        return self._tree(commit) == self._tree(other)

    def is_ancestor(self, commit: str, descendant: str) -> bool:
        span = f"{commit}..{descendant}"
        if span not in self._ancestry:
            result = run_git(self.root, "merge-base", "--is-ancestor", commit, descendant)
            self._ancestry[span] = result.returncode == 0
        return self._ancestry[span]

    def releases(self, tip: str = "HEAD") -> list[Release]:
        """Return the last releases up to `tip`, oldest first."""
        if tip not in self._releases:
            options = ("--first-parent", "--reverse", f"--max-count={_MAX_RELEASES}")
            commits = git_output(self.root, "rev-list", *options, tip, "--", self.directory).split()
            self.load(commits)
            self._releases[tip] = [Release(commit=each, content=self._tree(each)) for each in commits]
        return self._releases[tip]

    def later_revert(self, commit: str) -> str:
        """Return a later commit in which `git revert` has undone a change that `commit` has, or ""."""
        options = ("-z", "--no-show-signature", "--format=%H %B", f"{commit}..HEAD")
        for entry in git_output(self.root, "log", *options, "--", self.directory).split("\0"):
            if any(self.is_ancestor(reverted, commit) for reverted in _REVERTS.findall(entry)):
                return entry.split()[0]
        return ""

    def has_changed_since(self, commit: str) -> bool:
        """Return whether a later commit has changed the manifests, even if it has since been reverted."""
        return bool(git_output(self.root, "rev-list", "-1", f"{commit}..HEAD", "--", self.directory))

    def describe(self, commit: str) -> Commit:
        output = git_output(self.root, "log", "-1", "--no-show-signature", "--format=%cI %s", commit, "--")
        date, _, subject = output.rstrip("\n").partition(" ")
        return Commit(id=commit, date=date, subject="".join(filter(str.isprintable, subject)))

    def last_change(self, commit: str) -> Commit:
        """Return the commit that introduced the manifests of `commit`, which can be another team's."""
        output = git_output(self.root, "rev-list", "-1", "--first-parent", commit, "--", self.directory)
        return self.describe(output.strip() or commit)

    def load(self, commits: Sequence[str]) -> None:
        """Look up commits with one process. A missing one is not cached, because Git can fetch it."""
        unknown = [commit for commit in commits if commit not in self._trees]
        if not unknown:
            return
        request = "".join(f"{commit}:./{self.directory}\n" for commit in unknown)
        output = run_git(self.root, "cat-file", "--batch-check=%(objectname)", stdin=request.encode()).stdout
        for commit, line in zip(unknown, output.decode().splitlines(), strict=False):
            if COMMIT.fullmatch(line):
                self._trees[commit] = line

    def _tree(self, commit: str) -> str:
        self.load([commit])
        return self._trees.get(commit, "")

"""Read from Git how the manifests of one layer have changed in one region."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from charts_py.contract.program.user_error import UserError
from charts_py.hub.commits import COMMIT
from charts_py.inputs.git import existing_commits, git_output, run_git


@dataclass(frozen=True, kw_only=True)
class Commit:
    id: str
    date: str
    subject: str

    def __str__(self) -> str:
        return f"{self.id[:8]} ({self.subject}, {self.date})"


@dataclass(frozen=True, kw_only=True)
class LayerHistory:
    root: Path
    directory: str
    """The directory that the region's Application syncs, relative to `root`."""

    def content(self, commit: str) -> str:
        """Return an ID that is equal for commits with the same manifests, or "" if there are none."""
        if not COMMIT.fullmatch(commit) or not existing_commits(self.root, [commit]):
            raise UserError(
                f"this clone lacks commit {commit}; run `git pull`, or `git fetch --unshallow` in a shallow "
                "clone"
            )
        return self._tree(commit)

    def has_same_manifests(self, commit: str, other: str) -> bool:
        return self._tree(commit) == self._tree(other)

    def is_ancestor(self, commit: str, descendant: str) -> bool:
        return run_git(self.root, "merge-base", "--is-ancestor", commit, descendant).returncode == 0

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

    def _tree(self, revision: str) -> str:
        result = run_git(self.root, "rev-parse", "--verify", "--quiet", f"{revision}:./{self.directory}")
        return result.stdout.decode().strip()

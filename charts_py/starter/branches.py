"""Find the Git branch that a fleet's Argo CD and CI pipeline follow, without contacting the remote."""

from __future__ import annotations

import re
import shutil
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from charts_py.contract.accessors import mapping, text
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.fleet.raw_file import read_raw_fleet_file
from charts_py.fleet.shared_file import environment_files
from charts_py.inputs.git import find_git_root, run_git

DEFAULT_BRANCH: Final = ArgoCd().revision

_USUAL_BRANCHES: Final = (DEFAULT_BRANCH, "master", "trunk")
_LOCAL: Final = "refs/heads/"
_REMOTE: Final = "refs/remotes/origin/"


@dataclass(frozen=True, kw_only=True)
class Refs:
    """The branches and tags of a clone."""

    current: str = DEFAULT_BRANCH
    """The checked-out branch, which may have no commit yet. It is empty if HEAD is detached."""
    remote_default: str = ""
    remote: tuple[str, ...] = ()
    local: tuple[str, ...] = ()
    tags: tuple[str, ...] = ()

    @property
    def default_branch(self) -> str:
        """The branch that receives merges. The current one may be a feature branch, so it is tried last."""
        if self.remote_default in self.remote:
            return self.remote_default
        for branches in (self.remote, self.local):
            if usual := [name for name in _USUAL_BRANCHES if name in branches]:
                return self.current if self.current in usual else usual[0]
        if len(self.remote) == 1:
            return self.remote[0]
        if len(self.local) == 1:
            return self.local[0]
        return self.current or DEFAULT_BRANCH


def read_refs(root: Path) -> Refs:
    """Read the repository that contains `root`, which need not exist yet."""
    git_root = find_git_root(root)
    if git_root is None or shutil.which("git") is None:
        return Refs()

    def names(prefix: str, *command: str) -> tuple[str, ...]:
        lines = run_git(git_root, *command).stdout.decode(errors="replace").splitlines()
        return tuple(line.removeprefix(prefix) for line in lines if line != f"{prefix}HEAD")

    def listed(prefix: str) -> tuple[str, ...]:
        return names(prefix, "for-each-ref", "--format=%(refname)", prefix)

    return Refs(
        current="".join(names(_LOCAL, "symbolic-ref", "HEAD")),
        remote_default="".join(names(_REMOTE, "symbolic-ref", f"{_REMOTE}HEAD")),
        remote=listed(_REMOTE),
        local=listed(_LOCAL),
        tags=listed("refs/tags/"),
    )


def synced_branches(root: Path) -> list[str]:
    """Return the branches that CI checks after each push."""
    return recorded_branches(root) or [read_refs(root).default_branch]


def recorded_branches(root: Path) -> list[str]:
    """Return each `argocd.revision` that is a branch, also from a fleet file that is invalid otherwise."""
    refs = read_refs(root)
    branches = set()
    for path in environment_files(root / "fleet"):
        file = read_raw_fleet_file(path)
        argocd = mapping(file.root.value, "argocd") if file else {}
        revision = text(argocd, "revision") or DEFAULT_BRANCH
        is_branch = revision not in refs.tags and not re.fullmatch(
            r"HEAD|[0-9a-f]{7,}|refs/tags/.*", revision
        )
        if text(argocd, "repoURL") and is_branch:
            branches.add(revision.removeprefix(_LOCAL))
    return sorted(branches)

"""Where a fleet lies in its Git repository, which is where Argo CD looks for its manifests."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from charts_py.contract.settings.delivery import REPOSITORY_ROOT
from charts_py.contract.settings.environment import Environment


def find_git_root(directory: Path) -> Path | None:
    """The top of the Git repository that holds `folder`, None outside of any. Git itself isn't needed."""
    resolved = directory.resolve()
    # In a worktree or a submodule `.git` is a file.
    return next((each for each in (resolved, *resolved.parents) if (each / ".git").exists()), None)


def path_in_git_repository(root: Path) -> str:
    """`root` from the top of its Git repository, `.` for the top itself and outside of Git."""
    git_root = find_git_root(root)
    return REPOSITORY_ROOT if git_root is None else root.resolve().relative_to(git_root).as_posix()


def with_default_argocd_folder(
    environments: Sequence[Environment], directory: str
) -> tuple[Environment, ...]:
    """The environments, those that name no folder with this one."""
    return tuple(
        environment
        if environment.argocd.folder is not None
        else replace(environment, argocd=replace(environment.argocd, folder=directory))
        for environment in environments
    )

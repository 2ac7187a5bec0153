"""Where a fleet lies in its Git repository, which is where Argo CD looks for its manifests."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from charts_py.contract.settings.delivery import TOP
from charts_py.contract.settings.environment import Environment


def git_top(folder: Path) -> Path | None:
    """The top of the Git repository that holds `folder`, None outside of any. Git itself isn't needed."""
    here = folder.resolve()
    # In a worktree or a submodule `.git` is a file.
    return next((each for each in (here, *here.parents) if (each / ".git").exists()), None)


def git_folder(root: Path) -> str:
    """`root` from the top of its Git repository, `.` for the top itself and outside of Git."""
    top = git_top(root)
    return TOP if top is None else root.resolve().relative_to(top).as_posix()


def with_folder(environments: Sequence[Environment], folder: str) -> tuple[Environment, ...]:
    """The environments, those that name no folder with this one."""
    return tuple(
        environment
        if environment.argocd.folder is not None
        else replace(environment, argocd=replace(environment.argocd, folder=folder))
        for environment in environments
    )

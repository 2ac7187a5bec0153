"""List and read the files of a repository, at a commit or in the working tree. Nothing is written."""

from __future__ import annotations

import os
import posixpath
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from charts_py.contract import path_checks
from charts_py.contract.program.user_error import UserError
from charts_py.fleet.manifest_file import SUFFIXES
from charts_py.inputs.git import find_git_root, git_paths, run_git
from charts_py.renderers.tree import Tree, commit_tree, working_tree


def is_below(path: str, directory: str) -> bool:
    """Return whether `path` is `directory` or is inside it. The root directory is `.`."""
    return directory in (".", path) or path.startswith(f"{directory}/")


def parent_of(path: str) -> str:
    return posixpath.dirname(path) or "."


def ancestors(path: str) -> Iterator[str]:
    """Yield the directories that contain a path, from its parent to the root."""
    while path not in (".", "/"):
        path = parent_of(path)
        yield path


@dataclass(frozen=True, kw_only=True)
class Snapshot:
    """The files of one version of a repository. All paths are relative to `root`."""

    root: Path
    directory: str
    """The directory of the manifests."""
    has_git: bool = True
    commit: str = ""
    """Empty for the working tree."""

    @classmethod
    def of_working_tree(cls, directory: Path) -> Snapshot:
        """Find the repository of a directory, which may have been deleted.

        Outside Git, the current directory counts as the root if it contains the directory.
        """
        directory = directory.resolve()
        if root := find_git_root(directory):
            return cls(root=root, directory=directory.relative_to(root).as_posix())
        existing = next(path for path in (directory, *directory.parents) if path_checks.is_dir(path))
        root = Path.cwd() if directory.is_relative_to(Path.cwd()) else existing
        return cls(root=root, directory=directory.relative_to(root).as_posix(), has_git=False)

    @cached_property
    def tree(self) -> Tree:
        """Every file that Git does not ignore. A directory that Git ignores as a whole is included too."""
        if self.commit:
            return commit_tree(self.root, self.commit)
        return working_tree(self.root, self._ignored_paths)

    @cached_property
    def paths(self) -> frozenset[str]:
        """The files in which to look for manifests. Outside Git, only those in the directory count."""
        return self.tree.paths if self.has_git else self._ignored_paths

    @cached_property
    def _ignored_paths(self) -> frozenset[str]:
        if self.commit:
            return frozenset()
        if self.has_git:
            options = ("--cached", "--others", "--exclude-standard", "--", f":(literal){self.directory}")
            if any(path.endswith(SUFFIXES) for path in git_paths(self.root, "ls-files", *options)):
                return frozenset()
        return frozenset(self._walk())

    @cached_property
    def directories(self) -> frozenset[str]:
        """The directories of a checkout. Argo CD checks out submodules, so each of them is a directory."""
        directories = set(self.tree.submodules)
        for parent in set(map(posixpath.dirname, self.paths)):
            directories.add(parent)
            directories.update(ancestors(parent))
        return frozenset(directories - {"", "."})

    def remote_urls(self) -> list[str]:
        if not self.has_git:
            return []
        output = run_git(self.root, "config", "--get-regexp", r"^remote\..*\.url$").stdout
        return [line.partition(" ")[2] for line in os.fsdecode(output).splitlines()]

    def changed_paths(self, commit: str) -> list[str]:
        """Return the files in which the working tree differs from a commit."""
        # The option overrides `ignore = all` in .gitmodules, which would hide a submodule's new commit.
        options = ("--name-only", "--no-renames", "--ignore-submodules=dirty")
        changed = git_paths(self.root, "diff", *options, commit, "--")
        untracked = git_paths(self.root, "ls-files", "--others", "--exclude-standard")
        return sorted({*changed, *untracked})

    def _walk(self) -> list[str]:
        def fail(error: OSError) -> None:
            if not isinstance(error, FileNotFoundError):
                raise UserError(f"{error.filename}: cannot list the directory: {error.strerror}")

        paths = []
        for parent, subdirectories, names in os.walk(self.root / self.directory, onerror=fail):
            subdirectories[:] = [name for name in subdirectories if not name.startswith(".")]
            paths += [Path(parent, name).relative_to(self.root).as_posix() for name in names]
        return paths

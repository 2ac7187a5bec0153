"""List and read the files of a repository, at a commit or in the working tree. Nothing is written."""

from __future__ import annotations

import os
import posixpath
import re
import shutil
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from charts_py.contract.program.user_error import UserError
from charts_py.fleet.manifest_file import SUFFIXES
from charts_py.inputs.git import git_output, read_at_commit, read_file, run_git


def is_below(path: str, directory: str) -> bool:
    """Return whether `path` is `directory` or is inside it. The root directory is `.`."""
    return directory in (".", path) or path.startswith(f"{directory}/")


def ancestors(path: str) -> Iterator[str]:
    """Yield the directories that contain a path, from its parent to the root."""
    while path not in (".", "/"):
        path = posixpath.dirname(path) or "."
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
        existing = next(path for path in (directory, *directory.parents) if path.is_dir())
        if shutil.which("git"):
            result = run_git(existing, "rev-parse", "--show-toplevel")
            if result.returncode == 0:
                root = Path(os.fsdecode(result.stdout.removesuffix(b"\n"))).resolve()
                return cls(root=root, directory=directory.relative_to(root).as_posix())
        root = Path.cwd() if directory.is_relative_to(Path.cwd()) else existing
        return cls(root=root, directory=directory.relative_to(root).as_posix(), has_git=False)

    @cached_property
    def paths(self) -> frozenset[str]:
        """Every file that Git does not ignore. A directory that Git ignores as a whole is listed too."""
        return self._git_files | self._ignored_paths

    @cached_property
    def _git_files(self) -> frozenset[str]:
        if self.commit:
            return frozenset(self._git_paths("ls-tree", "-r", "--name-only", "-z", self.commit))
        if not self.has_git:
            return frozenset()
        listed = self._git_paths("ls-files", "--cached", "--others", "--exclude-standard", "-z")
        return frozenset(path for path in listed if os.path.lexists(f"{self.root}/{path}"))

    @cached_property
    def _ignored_paths(self) -> frozenset[str]:
        if self.commit or any(
            is_below(path, self.directory) and path.endswith(SUFFIXES) for path in self._git_files
        ):
            return frozenset()
        return frozenset(self._walk())

    @cached_property
    def directories(self) -> frozenset[str]:
        directories: set[str] = set()
        for path in self.paths:
            directories.update(ancestors(path))
        return frozenset(directories - {"."})

    def read(self, paths: Sequence[str]) -> dict[str, bytes]:
        """Return the content of each path that is a file. Like Argo CD, follow symlinks only in the root."""
        if self.commit:
            contents = read_at_commit(self.root, self.commit, paths, follow_symlinks=True)
        else:
            contents = [self._read_file(path) for path in paths]
        return {path: content for path, content in zip(paths, contents, strict=True) if content is not None}

    def search(self, pattern: str) -> set[str]:
        """Return the files, other than documentation, that match an extended regular expression."""
        matches = set()
        if self.has_git:
            options = ("--no-color", "-I", "-l", "-z", "-E", "-e", pattern)
            result = run_git(self.root, "grep", *options, self.commit or "--untracked", "--", ":!*.md")
            if result.returncode not in (0, 1):  # Git exits with status 1 if nothing matches.
                reason = result.stderr.decode(errors="replace").strip()
                raise UserError(f"git cannot search the repository: {reason}; check it for very large files")
            output = result.stdout
            matches = {
                name.removeprefix(f"{self.commit}:") for name in os.fsdecode(output).split("\0") if name
            }
        expression = re.compile(pattern.encode(), re.MULTILINE)
        return matches | {
            path for path in self._ignored_paths if expression.search(self._read_file(path) or b"")
        }

    def remote_urls(self) -> list[str]:
        if not self.has_git:
            return []
        output = run_git(self.root, "config", "--get-regexp", r"^remote\..*\.url$").stdout
        return [line.partition(" ")[2] for line in os.fsdecode(output).splitlines()]

    def changed_paths(self, commit: str) -> list[str]:
        """Return the files in which the working tree differs from a commit."""
        changed = self._git_paths("diff", "--name-only", "--no-renames", "-z", commit, "--")
        untracked = self._git_paths("ls-files", "--others", "--exclude-standard", "-z")
        return sorted({*changed, *untracked})

    def _git_paths(self, *args: str) -> list[str]:
        return [path for path in git_output(self.root, *args).split("\0") if path]

    def _walk(self) -> list[str]:
        def fail(error: OSError) -> None:
            if not isinstance(error, FileNotFoundError):
                raise UserError(f"{error.filename}: cannot list the directory: {error.strerror}")

        paths = []
        for parent, subdirectories, names in os.walk(self.root / self.directory, onerror=fail):
            subdirectories[:] = [name for name in subdirectories if not name.startswith(".")]
            paths += [Path(parent, name).relative_to(self.root).as_posix() for name in names]
        return paths

    def _read_file(self, path: str) -> bytes | None:
        file = Path(os.path.realpath(self.root / path))
        return read_file(file) if file.is_relative_to(self.root) else None

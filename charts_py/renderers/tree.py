"""The files of a commit, a working tree or an archive, with symbolic links that stay inside it."""

from __future__ import annotations

import io
import os
import posixpath
import stat
import tarfile
import zipfile
import zlib
from bisect import bisect_left
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from functools import cache, cached_property
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from charts_py.contract.grouping import group_by
from charts_py.inputs.git import git_output, git_paths, read_at_commit, read_file
from charts_py.inputs.text import MAX_FILE_BYTES
from charts_py.renderers.errors import BrokenSourceError, NotFetchedError, NotRenderedError

MAX_BYTES: Final = 200 * 2**20
"""The limit for one download, and for the files of one source."""
_MAX_FILES: Final = 50_000
_MAX_LINKS: Final = 40
"""Linux follows this many symbolic links in one path."""
DAMAGED_ARCHIVE_ERRORS: Final = (tarfile.TarError, zipfile.BadZipFile, zlib.error, EOFError, OSError)
_SUBMODULE: Final = "160000"


class Tree:
    """A read-only set of files. Paths are normalized and relative to its root. Threads can share a tree."""

    def __init__(
        self,
        paths: Iterable[str],
        read: Callable[[str], bytes | None],
        links: Iterable[str] = (),
        submodules: Iterable[str] = (),
    ) -> None:
        self.paths = frozenset(
            path for path in paths if posixpath.normpath(path) == path and not is_outside(path)
        )
        self._read = read
        self._links = frozenset(links)
        self.submodules = frozenset(submodules)

    def follow(self, path: str) -> tuple[str, list[str]]:
        """Return the real path, which can be outside the tree, and the symbolic links that lead to it."""
        path = posixpath.normpath(path)
        if not self._links or is_outside(path):
            return path, []
        real, pending, links = ".", path.split("/"), []
        while pending and not is_outside(real):
            parent, real = real, posixpath.normpath(posixpath.join(real, pending.pop(0)))
            if real in self._links:
                links.append(real)
                target = os.fsdecode(self._read(real) or b"")
                if target.startswith("/") or len(links) > _MAX_LINKS:
                    return "/", links
                real, pending = parent, target.split("/") + pending
        return real, links

    def resolve(self, path: str) -> str:
        return self.follow(path)[0]

    def dependencies(self, path: str) -> list[str]:
        """Return the paths that decide a file's content: its real path, its links and its submodule."""
        real, links = self.follow(path)
        return [real, *links, *(each for each in self.submodules if real.startswith(f"{each}/"))]

    def require_inside(self, path: str) -> str:
        """Return the real path. Refuse a path whose content is not in the tree."""
        real = self.resolve(path)
        if is_outside(real):
            raise NotRenderedError(
                f"{path} is outside the repository, or its symbolic links form a loop.",
                "Refer only to files in the repository.",
            )
        if any(f"{real}/".startswith(f"{submodule}/") for submodule in self.submodules):
            raise NotRenderedError(
                f"{path} is in a Git submodule.", "Refer to the submodule's repository by its URL."
            )
        return real

    def is_missing(self, path: str) -> bool:
        """Return whether it is certain that Argo CD finds no file at a path."""
        try:
            return self.require_inside(path) not in self.paths
        except NotRenderedError:
            return False

    def outside_links(self) -> list[str]:
        """Return the symbolic links that leave the tree. With one of them, Argo CD renders no source."""
        links = []
        for link in sorted(self._links):
            target = os.fsdecode(self._read(link) or b"")
            if is_outside(posixpath.normpath(posixpath.join(posixpath.dirname(link), target))):
                links.append(link)
        return links

    def with_files(self, files: Mapping[str, bytes]) -> Tree:
        """Return a tree in which some files are added or have another content."""

        def read(path: str) -> bytes | None:
            return files[path] if path in files else self._read(path)

        return Tree(self.paths.union(files), read, self._links.difference(files), self.submodules)

    def is_link(self, path: str) -> bool:
        parent, name = posixpath.split(path)
        return posixpath.normpath(posixpath.join(self.resolve(parent), name)) in self._links

    def is_file(self, path: str) -> bool:
        return self.resolve(path) in self.paths

    def content(self, path: str) -> bytes | None:
        """Return the content of a file, or None if the path is not a file in the tree."""
        real = self.resolve(path)
        return self._read(real) if real in self.paths else None

    def read(self, path: str) -> bytes | None:
        """Return the content of a file, and refuse one that is over the size limit."""
        content = self.content(path)
        check_size(len(content or b""), path, MAX_FILE_BYTES)
        return content

    def paths_below(self, directory: str) -> list[str]:
        """Return the paths below a real directory, without following symbolic links."""
        if directory == ".":
            return self._sorted_paths
        start = bisect_left(self._sorted_paths, f"{directory}/")
        end = bisect_left(self._sorted_paths, f"{directory}0")  # "0" follows "/" in ASCII
        return self._sorted_paths[start:end]

    def walk(self, directory: str) -> list[str]:
        """Return the paths of the files in a directory and in the directories that it links to."""
        files: list[str] = []
        pending, count = [posixpath.normpath(directory)], 0
        while pending:
            parent = pending.pop()
            real = self.resolve(parent)
            for path in self.paths_below(real):
                alias = posixpath.normpath(f"{parent}/{path.removeprefix(f'{real}/')}")
                is_directory = path in self._links and self.paths_below(self.resolve(path))
                (pending if is_directory else files).append(alias)
                count += 1
            if count > _MAX_FILES:
                raise NotRenderedError(
                    f"{directory} contains more than {_MAX_FILES} files.",
                    "Move the source to a subdirectory.",
                )
        return sorted(files)

    def read_directory(self, directory: str) -> dict[str, bytes]:
        """Return the content of each file that `walk` finds, by its path inside the directory."""
        files, size = {}, 0
        for path in self.walk(directory):
            content = self.read(self.require_inside(path))
            if content is not None:
                files[path.removeprefix(f"{directory}/")] = content
                size = check_size(size + len(content), directory)
        return files

    @cached_property
    def _sorted_paths(self) -> list[str]:
        return sorted(self.paths)


def is_outside(path: str) -> bool:
    """Return whether a normalized path leaves the root."""
    return f"{path}/".startswith(("/", "../"))


def check_size(size: int, name: str, limit: int = MAX_BYTES) -> int:
    if size > limit:
        raise NotRenderedError(f"{name} is larger than {limit // 2**20} MiB.", "Review it manually.")
    return size


def commit_tree(root: Path, commit: str) -> Tree:
    """Return the files of a commit. Git provides only those that differ from the working tree."""
    modes = {}
    for entry in git_paths(root, "ls-tree", "-r", commit):
        attributes, _, path = entry.partition("\t")
        modes[path] = attributes.split()[0]
    changed = set(git_paths(root, "diff", "--name-only", "--no-renames", commit, "--"))
    batches = group_by(changed, lambda path: path.partition("/")[0])

    @cache
    def read_batch(top: str) -> dict[str, bytes | None]:
        return dict(zip(batches[top], read_at_commit(root, commit, batches[top]), strict=True))

    def read(path: str) -> bytes | None:
        return read_batch(path.partition("/")[0])[path] if path in changed else read_file(f"{root}/{path}")

    links = [path for path, mode in modes.items() if stat.S_ISLNK(int(mode, 8))]
    return Tree(modes, read, links, [path for path, mode in modes.items() if mode == _SUBMODULE])


def working_tree(root: Path, ignored_paths: Iterable[str] = ()) -> Tree:
    """Return the files that a commit of the working tree would contain. Outside Git, return all files."""
    if path_checks.exists(root / ".git"):
        listed = git_paths(root, "ls-files", "--cached", "--others", "--exclude-standard")
    else:
        listed = []
        for parent, directories, files in path_checks.walk(root):
            directory = Path(parent).relative_to(root).as_posix()
            linked = [name for name in directories if path_checks.is_symlink(Path(parent, name))]
            listed += [f"{directory}/{name}".removeprefix("./") for name in (*linked, *files)]
    modes = {}
    for path in (*listed, *ignored_paths):
        with suppress(FileNotFoundError, NotADirectoryError):  # The file was deleted.
            modes[path.rstrip("/")] = os.lstat(f"{root}/{path}").st_mode
    links = [path for path, mode in modes.items() if stat.S_ISLNK(mode)]
    # A listed directory is a submodule, or else a former file.
    submodules = [
        path
        for path, mode in modes.items()
        if stat.S_ISDIR(mode) and git_output(root, "ls-files", "--stage", "--", path).startswith(_SUBMODULE)
    ]
    return Tree(modes, lambda path: read_file(f"{root}/{path}"), links, submodules)


def referenced_tree(directory: Path, paths: Collection[str]) -> tuple[Path, Tree]:
    """Return a tree of these absolute paths and their symbolic links, whether or not Git tracks them.

    Its root, which is returned too, is the closest directory that contains `directory` and all the files.
    """
    targets = {}
    for path in map(Path, paths):
        for link in filter(os.path.islink, (path, *path.parents)):
            parent = os.path.realpath(link.parent)
            targets[str(Path(parent, link.name))] = os.path.relpath(os.path.realpath(link), parent)
    real_paths = {os.path.realpath(path) for path in paths}
    root = os.path.commonpath([directory, *(Path(each).parent for each in (*real_paths, *targets))])
    files = [os.path.relpath(path, root) for path in real_paths if path_checks.is_file(Path(path))]
    links = {os.path.relpath(link, root): os.fsencode(target) for link, target in targets.items()}
    return Path(root), Tree(
        [*files, *links], lambda path: links.get(path) or read_file(f"{root}/{path}"), links
    )


def zip_tree(archive: zipfile.ZipFile) -> Tree:
    """Return the files of an archive that `git archive` wrote."""
    members = [member for member in archive.infolist() if not member.is_dir()]
    links = [member.filename for member in members if stat.S_ISLNK(member.external_attr >> 16)]

    def read(path: str) -> bytes:
        check_size(archive.getinfo(path).file_size, path, MAX_FILE_BYTES)
        try:
            return archive.read(path)
        except DAMAGED_ARCHIVE_ERRORS as error:
            raise NotFetchedError(f"The cached copy of {path} is damaged.") from error

    # Git has no empty directories, so each one in the archive is a submodule.
    names = [name.rstrip("/") for name in archive.namelist()]
    files = {member.filename for member in members}
    submodules = set(names) - files - set(map(posixpath.dirname, names))
    return Tree(files | submodules, lambda path: read(path) if path in files else None, links, submodules)


def unpack_chart(archive: bytes, name: str) -> dict[str, bytes]:
    """Return the regular files of a packaged chart, by their paths inside the chart."""
    files, size = {}, 0
    try:
        with tarfile.open(fileobj=io.BytesIO(archive), mode="r:gz") as tar:
            for member in tar:
                size = check_size(size + member.size + tarfile.BLOCKSIZE, name)
                path = posixpath.normpath(member.name.replace("\\", "/").partition("/")[2])
                content = tar.extractfile(member) if member.isfile() else None
                if content and not is_outside(path):
                    files[path] = content.read()
    except DAMAGED_ARCHIVE_ERRORS as error:
        raise BrokenSourceError(f"{name} is not a packaged chart: {error}.", "Replace it.") from error
    return files


def write_files(directory: Path, files: Mapping[str, bytes]) -> None:
    for path, content in files.items():
        (directory / path).parent.mkdir(parents=True, exist_ok=True)
        (directory / path).write_bytes(content)

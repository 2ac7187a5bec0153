"""Write the generated manifests to disk, replacing each file atomically.

An output directory is a region's directory under `generated/`, or `argocd/`. The new contents of all output
directories are first written to temporary files next to their targets, and are renamed into place only if all
of those writes succeed. A full disk or a read-only directory therefore fails before the first visible change.

Each output directory is committed in this order: the index of a new directory, the files, the deletions, and
the replacement or removal of an existing index. Every generated file is thus recognized at all times, and the
next run completes a run that was killed at any point.

Files are not fsynced. After `kill -9` the kernel still writes them, but after a power failure some may be
empty or outdated. The next run compares all contents and rewrites those files.
"""

from __future__ import annotations

import contextlib
import errno
import os
import stat
from collections.abc import Collection, Generator, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from charts_py.contract.program.user_error import UserError
from charts_py.contract.program.workers import parallel_map
from charts_py.output.index import INDEX_NAME, is_index
from charts_py.output.ownership import has_header, is_generated
from charts_py.output.write_plan import OutputDirState, WritePlan, listed_files, plan_output_dir

FILE_MODE = 0o644
DIRECTORY_MODE = 0o755
_MAX_HEADER_BYTES = 200

_ADVICE = {
    errno.ENOSPC: "free some disk space",
    errno.EDQUOT: "free some of your quota",
    errno.EFBIG: "raise the file size limit (`ulimit -f`)",
    errno.EACCES: "make the directory writable",
    errno.EPERM: "make the directory writable",
    errno.EROFS: "remount the file system read-write",
}


def plan_writes(
    root: Path, output_dir: str, desired: Mapping[str, bytes], replaceable: Collection[str] = ()
) -> WritePlan:
    """Return the plan that makes `output_dir` contain `desired`. Errors are those of the two calls."""
    return plan_output_dir(read_output_dir(root, output_dir, desired), desired, replaceable)


def plan_all_writes(
    root: Path,
    output_dirs: Mapping[str, Mapping[str, bytes]],
    replaceable: Mapping[str, Collection[str]],
    *,
    processes: int,
) -> Generator[WritePlan]:
    """Yield the result of `plan_writes` for each output directory and its desired content, in order."""

    def plan_without_content(output_dir: str) -> WritePlan:
        """Omit the manifests, which the caller has and a worker therefore need not send."""
        desired = output_dirs[output_dir]
        plan = plan_writes(root, output_dir, desired, replaceable.get(output_dir, ()))
        return _with_content(replace(plan, desired={}), dict.fromkeys(desired, b""))

    with contextlib.closing(
        parallel_map(plan_without_content, list(output_dirs), processes=processes)
    ) as plans:
        for plan in plans:
            desired = output_dirs[plan.output_dir]
            yield _with_content(replace(plan, desired=desired), desired)


def _with_content(plan: WritePlan, contents: Mapping[str, bytes]) -> WritePlan:
    return replace(
        plan,
        create={path: contents.get(path, content) for path, content in plan.create.items()},
        update={path: contents.get(path, content) for path, content in plan.update.items()},
    )


def apply_plans(root: Path, plans: Sequence[WritePlan]) -> None:
    """Execute `plans`, which must have just been computed under the run lock. `root` must exist.

    Raises:
        UserError: A file system operation failed. Nothing has changed, unless the failure occurred while
            staged files were being committed. In that case, the next run completes the work.
    """
    pending = [plan for plan in plans if not plan.is_noop]
    staged: list[_StagedOutputDir] = []
    try:
        for plan in pending:
            staged.append(staged_dir := _StagedOutputDir(root, plan))
            with _as_user_error("no manifests were written"):
                staged_dir.stage()
        for staged_dir in staged:
            with _as_user_error("only some manifests were written, and the next run writes the rest"):
                staged_dir.commit()
    finally:
        for staged_dir in reversed(staged):
            staged_dir.discard()


class _StagedOutputDir:
    """The two-phase write of one output directory: stage temporary files, then commit or discard them."""

    def __init__(self, root: Path, plan: WritePlan) -> None:
        self._plan = plan
        self._root = root
        self._directory = root / plan.output_dir
        self._index = self._directory / INDEX_NAME
        self._stale = {f"{self._directory}/{path}" for path in plan.temporary}
        self._renames: list[tuple[str, str]] = []
        """Paths are strings here, because creating a `Path` takes as long as writing a small file."""
        self._last_rename: list[tuple[str, str]] = []
        self._known_dirs = {str(root)}
        self._created_dirs: list[Path] = []

    def stage(self) -> None:
        """Write every file to a temporary file next to its target. No existing manifest changes."""
        plan = self._plan
        # Write the index first: after a crash, a new output directory is recognized by its top-level files.
        if plan.final_index is not None and plan.current_index is None:
            self._write(self._renames, INDEX_NAME, plan.final_index)
        for path, content in (*plan.create.items(), *plan.update.items()):
            self._write(self._renames, path, content)
        if plan.final_index is not None and plan.current_index not in (None, plan.final_index):
            self._write(self._last_rename, INDEX_NAME, plan.final_index)

    def commit(self) -> None:
        """Rename and delete files in this order: new index, manifests, deletions, existing index."""
        plan = self._plan
        for temporary, target in self._renames:
            os.replace(temporary, target)  # noqa: PTH105 - the paths are strings, for speed
        for path in (*plan.delete, *(path for path in plan.temporary if "/" in path)):
            (self._directory / path).unlink(missing_ok=True)
        for path in plan.empty_dirs:
            _remove_if_empty(self._directory / path)
        for temporary, target in self._last_rename:
            os.replace(temporary, target)  # noqa: PTH105 - the paths are strings, for speed
        # Top-level temporary files mark the directory as generated, so delete them after all other leftovers.
        for stale in self._stale:
            Path(stale).unlink(missing_ok=True)
        if plan.final_index is None:
            self._index.unlink(missing_ok=True)
            directory = self._directory
            while directory != self._root and _remove_if_empty(directory):
                directory = directory.parent
        for completed in (self._renames, self._last_rename, self._created_dirs):
            completed.clear()

    def discard(self) -> None:
        """Remove staged files that were not committed. The next run cleans up after any error."""
        for temporary, _ in (*self._renames, *self._last_rename):
            with contextlib.suppress(OSError):
                Path(temporary).unlink()
        for directory in reversed(self._created_dirs):
            with contextlib.suppress(OSError):
                directory.rmdir()

    def _write(self, renames: list[tuple[str, str]], path: str, content: bytes) -> None:
        target = f"{self._directory}/{path}"
        directory = target.rpartition("/")[0]
        temporary = f"{directory}/{TEMPORARY_PREFIX}{len(self._renames)}"
        try:
            self._create_directory(directory)
            if_exists = os.O_TRUNC if temporary in self._stale else os.O_EXCL
            descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | if_exists, FILE_MODE)
            try:
                renames.append((temporary, target))
                os.fchmod(descriptor, FILE_MODE)
                while content:
                    content = content[os.write(descriptor, content) :]
            finally:
                os.close(descriptor)
        except OSError as error:
            error.filename = target
            raise

    def _create_directory(self, name: str) -> None:
        if name in self._known_dirs:
            return
        directory = Path(name)
        self._create_directory(str(directory.parent))
        try:
            directory.mkdir()
        except FileExistsError:
            pass
        else:
            self._created_dirs.append(directory)
            directory.chmod(DIRECTORY_MODE)
        self._known_dirs.add(name)


def _remove_if_empty(directory: Path) -> bool:
    try:
        directory.rmdir()
    except FileNotFoundError:
        return True
    except OSError as error:
        if error.errno in (errno.ENOTEMPTY, errno.EEXIST):
            return False
        raise
    return True


@contextlib.contextmanager
def _as_user_error(outcome: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        advice = _ADVICE.get(error.errno or 0, "fix this")
        location = f"{error.filename}: " if error.filename else ""
        raise UserError(
            f"{location}{error.strerror}; {outcome}; {advice} and run the command again"
        ) from error


TEMPORARY_PREFIX = ".novacron-tmp-"
"""The name prefix of files that are being written. The next run removes any that a killed run left behind."""


def read_output_dir(root: Path, output_dir: str, desired: Collection[str] = ()) -> OutputDirState:
    """Scan an output directory, which need not exist, without following symbolic links.

    `output_dir` is relative to `root`, such as `generated/production/us-east-1`. Only the files that are in
    `desired` or in an index, or that have NovaCron's header, are read completely.

    Raises:
        UserError: The directory or one of its parents is a symbolic link or a file, or cannot be read.
    """
    files: dict[str, os.stat_result] = {}
    directories: list[str] = []
    special_files: dict[str, str] = {}
    temporary: list[str] = []
    base = str(root / output_dir)
    pending = [""] if _directory_exists(root, output_dir) else []
    try:
        while pending:
            directory = pending.pop()
            directories.append(directory)
            with os.scandir(f"{base}/{directory}" if directory else base) as entries:
                for entry in entries:
                    path = f"{directory}/{entry.name}" if directory else entry.name
                    if entry.is_dir(follow_symlinks=False):
                        pending.append(path)
                    elif not entry.is_file(follow_symlinks=False):
                        special_files[path] = "a symbolic link" if entry.is_symlink() else "a special file"
                    elif entry.name.startswith(TEMPORARY_PREFIX):
                        temporary.append(path)
                    else:
                        files[path] = entry.stat(follow_symlinks=False)
    except OSError as error:
        raise UserError(f"{error.filename}: cannot be read: {error.strerror}") from error
    with _as_user_error("no manifests were written"):
        index = Path(base, INDEX_NAME).read_bytes() if files.pop(INDEX_NAME, None) is not None else None
        chart_indexes = {
            path: _read(f"{base}/{path}", files[path].st_size) for path in files if is_index(path)
        }
        relevant = {*desired, *chart_indexes, *listed_files(output_dir, index, chart_indexes)}
        contents: dict[str, bytes | None] = {}
        for path, status in files.items():
            read = _read_expected_file if path in relevant else _read_other_file
            contents[path] = read(f"{base}/{path}", status)
    return OutputDirState(
        output_dir=output_dir,
        contents=contents,
        index=index,
        directories=frozenset(directories),
        special_files=special_files,
        temporary=tuple(temporary),
    )


def _read_expected_file(path: str, status: os.stat_result) -> bytes | None:
    content = _read(path, status.st_size)
    # Treat an executable file as changed, because Git would show its mode as a change.
    if status.st_mode & 0o111 and is_generated(content):
        return None
    return content


def _read_other_file(path: str, status: os.stat_result) -> bytes:
    """Read only the first line of a user's file, which may be large or unreadable."""
    try:
        with Path(path).open("rb") as file:
            first_line = file.readline(_MAX_HEADER_BYTES)
        return _read(path, status.st_size) if has_header(first_line) else first_line
    except OSError:
        return b""


def _read(path: str, expected_size: int) -> bytes:
    """Read a file, usually with three system calls. `Path.read_bytes` needs twice as many."""
    descriptor = os.open(path, os.O_RDONLY | getattr(os, "O_BINARY", 0))
    try:
        content = os.read(descriptor, expected_size + 1)
        if len(content) == expected_size:
            return content
        return content + b"".join(iter(lambda: os.read(descriptor, 1 << 16), b""))
    finally:
        os.close(descriptor)


def find_output_dirs(root: Path, directory: str) -> tuple[str, ...]:
    """Return the sorted output directories that earlier runs, even killed ones, created in `directory`.

    For `generated/production`, these are the regions of that environment, including removed regions.
    """
    if not _directory_exists(root, directory):
        return ()
    output_dirs = []
    try:
        with os.scandir(root / directory) as entries:
            for entry in entries:
                if entry.is_dir(follow_symlinks=False) and _is_output_dir(entry.path):
                    output_dirs.append(f"{directory}/{entry.name}")
    except OSError as error:
        raise UserError(f"{error.filename}: cannot be read: {error.strerror}") from error
    return tuple(sorted(output_dirs))


def _is_output_dir(directory: str) -> bool:
    # The first file in a new output directory is its temporary index. A run that is killed before it writes
    # the first file, or after it deletes the last one, leaves only empty directories.
    with os.scandir(directory) as entries:
        names = [entry.name for entry in entries]
    is_generated = any(name == INDEX_NAME or name.startswith(TEMPORARY_PREFIX) for name in names)
    return is_generated or not any(files for _, _, files in os.walk(directory))


def _directory_exists(root: Path, output_dir: str) -> bool:
    """Return whether the directory exists. Raise UserError if it or a parent is not a real directory."""
    path = str(root)
    for part in ("", *output_dir.split("/")):
        path = f"{path}/{part}" if part else path
        try:
            # The root itself may be a symbolic link, because the user chose that location.
            mode = (os.lstat if part else os.stat)(path).st_mode
        except FileNotFoundError:
            return False
        except OSError as error:
            raise UserError(f"{path}: cannot be read: {error.strerror}") from error
        if not stat.S_ISDIR(mode):
            file_type = "a symbolic link" if stat.S_ISLNK(mode) else "a file"
            raise UserError(
                f"{path}: is {file_type}, but the generated manifests need a directory here. "
                "Rename it and run the command again."
            )
    return True

"""Carrying out plans: each file is old or new at any moment, and a refusal leaves the tree as it was.

All new contents are first written beside their targets under temporary names, for all units; only when that
has worked are they renamed into place. A full disk or a read-only folder therefore shows before the first
visible change. Per unit the order is: index of old and new files, files, deletions, final index. So every
file of ours is listed at every moment, and a run killed anywhere is finished by the next one.

The run doesn't wait until the disk has written the files. After `kill -9` the kernel still writes them; after
a power cut some may be empty or old. The next run compares all contents, and writes such files again.
"""

from __future__ import annotations

import contextlib
import errno
import os
import stat
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path

from charts_py.contract.program.user_error import UserError
from charts_py.tree.write_plan import INDEX_NAME, Plan, UnitState, plan_unit

FILE_MODE = 0o644
FOLDER_MODE = 0o755

_ADVICE = {
    errno.ENOSPC: "free some disk space",
    errno.EDQUOT: "free some of your quota",
    errno.EFBIG: "raise the file size limit (`ulimit -f`)",
    errno.EACCES: "make the directory writable",
    errno.EPERM: "make the directory writable",
    errno.EROFS: "remount the file system read-write",
}


def plan(root: Path, unit: str, desired: Mapping[str, bytes]) -> Plan:
    """The plan that makes `unit` hold `desired` (path in the unit -> content). Reads only.

    Raises UserError: see `read_unit` and `plan_unit`.
    """
    return plan_unit(read_unit(root, unit, desired), desired)


def apply(root: Path, plans: Sequence[Plan]) -> None:
    """Carry out `plans`, made just before and under the run lock; `root` must exist.

    Raises UserError if the file system refuses something. The tree is then as before, unless it refused to
    rename a finished file: then the next run does the rest.
    """
    work = [each for each in plans if not each.is_noop]
    staged: list[_StagedUnit] = []
    try:
        for each in work:
            staged.append(unit := _StagedUnit(root, each))
            with _explained("no manifests were written"):
                unit.stage()
        for unit in staged:
            with _explained("only some manifests were written, and the next run writes the rest"):
                unit.commit()
    finally:
        for unit in reversed(staged):
            unit.discard()


class _StagedUnit:
    def __init__(self, root: Path, plan: Plan) -> None:
        self._plan = plan
        self._root = root
        self._folder = root / plan.unit
        self._index = self._folder / INDEX_NAME
        self._stale = {self._folder / path for path in plan.temporary}
        self._renames: list[tuple[Path, Path]] = []
        self._last_rename: list[tuple[Path, Path]] = []
        self._known_folders = {root}
        self._folders: dict[str, Path] = {}
        """Those that files were written into, by their path in the unit."""
        self._made_folders: list[Path] = []

    def stage(self) -> None:
        """Write everything beside its target; nothing published changes."""
        plan = self._plan
        index = plan.index_now
        # A new unit is found again by what lies in its top folder, so the index is its first file there.
        if plan.index_meanwhile is not None:
            self._write(self._renames, INDEX_NAME, plan.index_meanwhile)
            index = plan.index_meanwhile
        for path, content in (*plan.create.items(), *plan.update.items()):
            self._write(self._renames, path, content)
        if plan.index_after is not None and plan.index_after != index:
            self._write(self._last_rename, INDEX_NAME, plan.index_after)

    def commit(self) -> None:
        """Rename and delete: index of old and new, files, deletions, final index."""
        plan = self._plan
        for temporary, target in self._renames:
            temporary.replace(target)
        for path in (*plan.delete, *(path for path in plan.temporary if "/" in path)):
            (self._folder / path).unlink(missing_ok=True)
        for path in plan.empty_folders:
            _remove_if_empty(self._folder / path)
        for temporary, target in self._last_rename:
            temporary.replace(target)
        # In the top folder these mark the unit as ours, so they go after everything else that is left over.
        for stale in self._stale:
            stale.unlink(missing_ok=True)
        if plan.index_after is None:
            self._vanish()
        for done in (self._renames, self._last_rename, self._made_folders):
            done.clear()

    def discard(self) -> None:
        """Remove what was staged and not committed. Never raises: the next run would remove it as well."""
        for temporary, _ in (*self._renames, *self._last_rename):
            with contextlib.suppress(OSError):
                temporary.unlink()
        for folder in reversed(self._made_folders):
            with contextlib.suppress(OSError):
                folder.rmdir()

    def _vanish(self) -> None:
        self._index.unlink(missing_ok=True)
        folder = self._folder
        while folder != self._root and _remove_if_empty(folder):
            folder = folder.parent

    def _write(self, renames: list[tuple[Path, Path]], path: str, content: bytes) -> None:
        parent, _, name = path.rpartition("/")
        folder = self._folders.get(parent) or self._folders.setdefault(parent, self._folder / parent)
        target = folder / name
        try:
            self._make_folder(folder)
            temporary = folder / f"{TEMPORARY_PREFIX}{len(self._renames)}"
            with temporary.open("wb" if temporary in self._stale else "xb") as file:
                renames.append((temporary, target))
                os.fchmod(file.fileno(), FILE_MODE)
                file.write(content)
        except OSError as error:
            error.filename = str(target)
            raise

    def _make_folder(self, folder: Path) -> None:
        if folder in self._known_folders:
            return
        self._make_folder(folder.parent)
        try:
            folder.mkdir()
        except FileExistsError:
            pass
        else:
            self._made_folders.append(folder)
            folder.chmod(FOLDER_MODE)
        self._known_folders.add(folder)


def _remove_if_empty(folder: Path) -> bool:
    try:
        folder.rmdir()
    except FileNotFoundError:
        return True
    except OSError as error:
        if error.errno in (errno.ENOTEMPTY, errno.EEXIST):
            return False
        raise
    return True


@contextlib.contextmanager
def _explained(outcome: str) -> Iterator[None]:
    """Turn an OSError into a UserError that says `outcome` and what to do."""
    try:
        yield
    except OSError as error:
        advice = _ADVICE.get(error.errno or 0, "fix this")
        where = f"{error.filename}: " if error.filename else ""
        raise UserError(f"{where}{error.strerror}; {outcome}; {advice} and run the command again") from error


TEMPORARY_PREFIX = ".novacron-tmp-"
"""Begins the names of files that are being written. A killed run may leave some; the next run removes
them."""


def read_unit(root: Path, unit: str, desired: Collection[str] = ()) -> UnitState:
    """`unit` (a path under `root`, as `generated/production/us-east-1`) as it is on disk, if it is there.

    It has the contents of the files that are `desired` or listed by the index. No link is followed.

    Raises UserError when the unit or a folder above it is a link or a file, or cannot be read.
    """
    files: dict[str, int] = {}
    folders: list[str] = []
    others: dict[str, str] = {}
    temporary: list[str] = []
    base = root / unit
    pending = [""] if _is_folder(root, unit) else []
    try:
        while pending:
            folder = pending.pop()
            folders.append(folder)
            with os.scandir(f"{base}/{folder}" if folder else base) as entries:
                for entry in entries:
                    path = f"{folder}/{entry.name}" if folder else entry.name
                    if entry.is_dir(follow_symlinks=False):
                        pending.append(path)
                    elif not entry.is_file(follow_symlinks=False):
                        others[path] = "a symbolic link" if entry.is_symlink() else "a special file"
                    elif entry.name.startswith(TEMPORARY_PREFIX):
                        temporary.append(path)
                    else:
                        files[path] = entry.stat(follow_symlinks=False).st_mode
    except OSError as error:
        raise UserError(f"{error.filename}: cannot be read: {error.strerror}") from error
    with _explained("no manifests were written"):
        index = (base / INDEX_NAME).read_bytes() if files.pop(INDEX_NAME, None) is not None else None
        wanted = {*desired, *(index or b"").decode(errors="replace").splitlines()}
        # Git would show an executable file as a change.
        contents = {
            path: _read(f"{base}/{path}") if path in wanted and not mode & 0o111 else None
            for path, mode in files.items()
        }
    return UnitState(
        unit=unit,
        contents=contents,
        index=index,
        folders=frozenset(folders),
        others=others,
        temporary=tuple(temporary),
    )


def _read(path: str) -> bytes:
    """Read a file with three or four system calls. `Path.read_bytes` needs twice as many."""
    descriptor = os.open(path, os.O_RDONLY | getattr(os, "O_BINARY", 0))
    try:
        return b"".join(iter(lambda: os.read(descriptor, 1 << 16), b""))
    finally:
        os.close(descriptor)


def find_units(root: Path, folder: str) -> tuple[str, ...]:
    """The units that an earlier run, finished or killed, made directly under `folder`, sorted.

    With `generated/production` for `folder` these are the regions of production, removed ones included.
    """
    if not _is_folder(root, folder):
        return ()
    found = []
    try:
        with os.scandir(root / folder) as entries:
            for entry in entries:
                if entry.is_dir(follow_symlinks=False) and _is_unit(entry.path):
                    found.append(f"{folder}/{entry.name}")
    except OSError as error:
        raise UserError(f"{error.filename}: cannot be read: {error.strerror}") from error
    return tuple(sorted(found))


def _is_unit(folder: str) -> bool:
    # A new unit's first file is the temporary form of its index; a run killed before the first or after the
    # last file leaves folders that hold nothing.
    with os.scandir(folder) as entries:
        names = [entry.name for entry in entries]
    ours = any(name == INDEX_NAME or name.startswith(TEMPORARY_PREFIX) for name in names)
    return ours or not any(files for _, _, files in os.walk(folder))


def _is_folder(root: Path, unit: str) -> bool:
    """Whether the unit exists. Raises UserError unless it and everything between is a real folder."""
    path = str(root)
    for part in ("", *unit.split("/")):
        path = f"{path}/{part}" if part else path
        try:
            # The root itself may be a link: that is the user's choice of a place.
            mode = (os.lstat if part else os.stat)(path).st_mode
        except FileNotFoundError:
            return False
        except OSError as error:
            raise UserError(f"{path}: cannot be read: {error.strerror}") from error
        if not stat.S_ISDIR(mode):
            what = "a symbolic link" if stat.S_ISLNK(mode) else "a file"
            raise UserError(
                f"{path}: is {what}, but the generated manifests need a directory here. Rename it and run "
                "the command again."
            )
    return True

"""The one folder that an agent sends from: whoever may start transfers must not read the rest of the machine
through it."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from http import HTTPStatus
from itertools import islice
from pathlib import Path
from typing import Any, Final, Self

from dwcp_runtime.node_agent.transfer_request import TransferRequest
from dwcp_runtime.process.http_error import HttpError, not_found
from dwcp_runtime.transport import path_confinement
from dwcp_runtime.transport.file_version import tag
from dwcp_runtime.transport.path_confinement import Place, RefusedError
from dwcp_runtime.transport.receive.replace_guard import Source, source
from dwcp_runtime.transport.target_name import RECEIVER_FOLDER
from dwcp_runtime.vms.recovery_points.store_layout import POINTS

MOST_LISTED: Final = 1000

_OWN: Final = frozenset({f"{RECEIVER_FOLDER}/", f"{POINTS}/"})
"""Folders whose files are no images."""


@dataclass(frozen=True, kw_only=True)
class StoredFile:
    name: str
    """Its path in the folder: the name under which it was sent."""
    size: int
    modified: float
    """In seconds since 1970."""
    tag: str
    """Another one as soon as its content changes."""
    source: Source | None
    """Where it was copied from, if it is as it arrived."""

    @classmethod
    def of(cls, name: str, path: Path, found: os.stat_result) -> Self:
        return cls(
            name=name, size=found.st_size, modified=found.st_mtime, tag=tag(found), source=source(path)
        )

    def as_json(self) -> dict[str, Any]:
        source = self.source and {"peer": self.source.peer, **asdict(self.source.version)}
        return {**asdict(self), "source": source}


@dataclass(frozen=True, kw_only=True)
class DataFolder:
    """The folder whose files may be sent, and that received files go to."""

    root: Path

    def placed(self, wanted: TransferRequest) -> TransferRequest:
        """The request with real paths in place of what was written. Relative ones begin at the folder.

        Raises HttpError for what is no regular file in it, and for the receiver's own files. Symbolic
        links are followed first and judged by where they lead, so that a link cannot lead out. Whoever may
        write to the folder while a transfer starts could still exchange a file: the folder's own permissions
        are the limit of that.
        """
        baseline = self._file("baseline", wanted.baseline) if wanted.baseline is not None else None
        return replace(wanted, path=self._file("path", wanted.path), baseline=baseline)

    def files(self, after: str, prefix: str = "") -> list[StoredFile]:
        """The first of the whole files whose names come after this one and begin with `prefix`, by name.
        Links are left out."""
        return list(islice(self._files_after(after, prefix), MOST_LISTED))

    def file(self, name: str) -> StoredFile:
        path = self.stored(name)
        try:
            return StoredFile.of(name, path, path.lstat())
        except OSError:
            # It went meanwhile.
            raise self._not_found(f"name: {name!r} does not exist") from None

    def stored(self, name: str) -> Path:
        """Where a file lies that `files` lists. Raises HttpError for all else."""
        if Path(name).parts[:1] == (POINTS,):
            raise not_found(
                f"name: {name!r} is part of a VM's recovery point",
                "access recovery points by the name of their VM",
            )
        path = self._file("name", Path(name), HTTPStatus.NOT_FOUND)
        if path != self.root.resolve() / name:
            # Else somebody who removes a link would lose what it leads to.
            raise self._not_found(f"name: {name!r} resolves through a symlink")
        return path

    def place(self, target: Path) -> Place | None:
        """Where a file goes whose path in the folder is `target`. None where nobody may put one."""
        root = self.root.resolve()
        try:
            place = (*path_confinement.lead(root, target.parent.relative_to(self.root).parts), target.name)
        except RefusedError:
            return None
        return None if path_confinement.is_own(root, place) else place

    def _not_found(self, error: str) -> HttpError:
        return not_found(error, f"a regular file in {self.root}")

    def _files_after(self, after: str, prefix: str) -> Iterator[StoredFile]:
        for name in self._names_after(after, prefix):
            # It may go meanwhile, and a name that is no Unicode text can't be told.
            with suppress(OSError, UnicodeEncodeError):
                name.encode()
                path = self.root / name
                found = path.lstat()
                if stat.S_ISREG(found.st_mode):
                    yield StoredFile.of(name, path, found)

    def _names_after(self, after: str, prefix: str) -> Iterator[str]:
        """In order, so that a page of many costs little: only the folders that it is from are read."""
        folders = [iter(self._entries("", after, prefix))]
        while folders:
            name = next(folders[-1], None)
            if name is None:
                folders.pop()
            elif name.endswith("/"):
                folders.append(iter(self._entries(name, after, prefix)))
            else:
                yield name

    def _entries(self, folder: str, after: str, prefix: str) -> list[str]:
        """What is in a folder, comes after a name and begins with `prefix`, or has something that does. A
        folder ends in `/`, and so stands where the names of its files do."""
        try:
            with os.scandir(self.root / folder) as found:
                names = [
                    f"{folder}{each.name}/" if each.is_dir(follow_symlinks=False) else folder + each.name
                    for each in found
                ]
        except OSError:
            return []
        return sorted(
            name
            for name in names
            if name not in _OWN
            and (name > after or (name.endswith("/") and after.startswith(name)))
            and (name.startswith(prefix) or (name.endswith("/") and prefix.startswith(name)))
        )

    def _file(self, key: str, path: Path, status: HTTPStatus = HTTPStatus.BAD_REQUEST) -> Path:
        allowed = f"a regular file in {self.root}"
        try:
            root = self.root.resolve(strict=True)
            found = (root / path).resolve(strict=True)
            if not path_confinement.lead(root, found.parts):
                raise RefusedError
            mode = found.stat().st_mode
        except RefusedError:
            raise HttpError(status, f"{key}: {str(path)!r} is not allowed", allowed) from None
        except (OSError, RuntimeError, ValueError):
            # The same words for everything outside, there or not: the answer must not map the file system.
            outside = ".." in path.parts or (path.is_absolute() and not path.is_relative_to(self.root))
            words = "is not allowed" if outside else "does not exist or cannot be read"
            raise HttpError(status, f"{key}: {str(path)!r} {words}", allowed) from None
        if not stat.S_ISREG(mode):
            raise HttpError(status, f"{key}: {str(path)!r} is not a regular file", allowed)
        return found

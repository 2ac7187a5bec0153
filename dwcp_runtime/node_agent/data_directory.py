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
from dwcp_runtime.transport.path_confinement import PathRefusedError, Place
from dwcp_runtime.transport.receive.replace_guard import Provenance, read_provenance
from dwcp_runtime.transport.target_name import RECEIVER_DIR
from dwcp_runtime.vms.recovery_points.store_layout import POINTS_DIR

MAX_LISTED_FILES: Final = 1000

_RESERVED_DIRS: Final = frozenset({f"{RECEIVER_DIR}/", f"{POINTS_DIR}/"})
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
    source: Provenance | None
    """Where it was copied from, if it is as it arrived."""

    @classmethod
    def from_stat(cls, name: str, path: Path, status: os.stat_result) -> Self:
        return cls(
            name=name,
            size=status.st_size,
            modified=status.st_mtime,
            tag=tag(status),
            source=read_provenance(path),
        )

    def as_json(self) -> dict[str, Any]:
        source = self.source and {"peer": self.source.peer, **asdict(self.source.version)}
        return {**asdict(self), "source": source}


@dataclass(frozen=True, kw_only=True)
class DataDirectory:
    """The folder whose files may be sent, and that received files go to."""

    root: Path

    def resolve_request(self, request: TransferRequest) -> TransferRequest:
        """The request with real paths in place of what was written. Relative ones begin at the folder.

        Raises HttpError for what is no regular file in it, and for the receiver's own files. Symbolic
        links are followed first and judged by where they lead, so that a link cannot lead out. Whoever may
        write to the folder while a transfer starts could still exchange a file: the folder's own permissions
        are the limit of that.
        """
        baseline = self._resolve_file("baseline", request.baseline) if request.baseline is not None else None
        return replace(request, path=self._resolve_file("path", request.path), baseline=baseline)

    def files(self, after: str, prefix: str = "") -> list[StoredFile]:
        """The first of the whole files whose names come after this one and begin with `prefix`, by name.
        Links are left out."""
        return list(islice(self._files_after(after, prefix), MAX_LISTED_FILES))

    def file(self, name: str) -> StoredFile:
        path = self.listed_path(name)
        try:
            return StoredFile.from_stat(name, path, path.lstat())
        except OSError:
            # It went meanwhile.
            raise self._not_found(f"name: {name!r} does not exist") from None

    def listed_path(self, name: str) -> Path:
        """Where a file lies that `files` lists. Raises HttpError for all else."""
        if Path(name).parts[:1] == (POINTS_DIR,):
            raise not_found(
                f"name: {name!r} is part of a VM's recovery point",
                "access recovery points by the name of their VM",
            )
        path = self._resolve_file("name", Path(name), HTTPStatus.NOT_FOUND)
        if path != self.root.resolve() / name:
            # Else somebody who removes a link would lose what it leads to.
            raise self._not_found(f"name: {name!r} resolves through a symlink")
        return path

    def destination(self, target: Path) -> Place | None:
        """Where a file goes whose path in the folder is `target`. None where nobody may put one."""
        root = self.root.resolve()
        try:
            parts = (
                *path_confinement.resolve_within(root, target.parent.relative_to(self.root).parts),
                target.name,
            )
        except PathRefusedError:
            return None
        return None if path_confinement.is_reserved(root, parts) else parts

    def _not_found(self, error: str) -> HttpError:
        return not_found(error, f"a regular file in {self.root}")

    def _files_after(self, after: str, prefix: str) -> Iterator[StoredFile]:
        for name in self._names_after(after, prefix):
            # It may go meanwhile, and a name that is no Unicode text can't be told.
            with suppress(OSError, UnicodeEncodeError):
                name.encode()
                path = self.root / name
                status = path.lstat()
                if stat.S_ISREG(status.st_mode):
                    yield StoredFile.from_stat(name, path, status)

    def _names_after(self, after: str, prefix: str) -> Iterator[str]:
        """In order, so that a page of many costs little: only the folders that it is from are read."""
        stack = [iter(self._entries("", after, prefix))]
        while stack:
            name = next(stack[-1], None)
            if name is None:
                stack.pop()
            elif name.endswith("/"):
                stack.append(iter(self._entries(name, after, prefix)))
            else:
                yield name

    def _entries(self, directory: str, after: str, prefix: str) -> list[str]:
        """What is in a folder, comes after a name and begins with `prefix`, or has something that does. A
        folder ends in `/`, and so stands where the names of its files do."""
        try:
            with os.scandir(self.root / directory) as entries:
                names = [
                    f"{directory}{entry.name}/"
                    if entry.is_dir(follow_symlinks=False)
                    else directory + entry.name
                    for entry in entries
                ]
        except OSError:
            return []
        return sorted(
            name
            for name in names
            if name not in _RESERVED_DIRS
            and (name > after or (name.endswith("/") and after.startswith(name)))
            and (name.startswith(prefix) or (name.endswith("/") and prefix.startswith(name)))
        )

    def _resolve_file(self, key: str, path: Path, status: HTTPStatus = HTTPStatus.BAD_REQUEST) -> Path:
        allowed = f"a regular file in {self.root}"
        try:
            root = self.root.resolve(strict=True)
            resolved = (root / path).resolve(strict=True)
            if not path_confinement.resolve_within(root, resolved.parts):
                raise PathRefusedError
            mode = resolved.stat().st_mode
        except PathRefusedError:
            raise HttpError(status, f"{key}: {str(path)!r} is not allowed", allowed) from None
        except (OSError, RuntimeError, ValueError):
            # The same words for everything outside, there or not: the answer must not map the file system.
            outside = ".." in path.parts or (path.is_absolute() and not path.is_relative_to(self.root))
            problem = "is not allowed" if outside else "does not exist or cannot be read"
            raise HttpError(status, f"{key}: {str(path)!r} {problem}", allowed) from None
        if not stat.S_ISREG(mode):
            raise HttpError(status, f"{key}: {str(path)!r} is not a regular file", allowed)
        return resolved

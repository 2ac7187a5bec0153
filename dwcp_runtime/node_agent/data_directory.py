"""List the agent's data directory and confine request paths to it.

A client that may start transfers must not be able to read any other file on the host.
"""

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
from dwcp_runtime.vms.recovery_points.store_layout import POINTS_DIR

MAX_LISTED_FILES: Final = 1000


@dataclass(frozen=True, kw_only=True)
class StoredFile:
    name: str
    """The path relative to the data directory, which is the name that the file was sent under."""
    size: int
    modified: float
    """A Unix timestamp."""
    tag: str
    """A version tag that changes whenever the content does."""
    source: Provenance | None
    """The origin of a received file, if it has not been modified since it arrived."""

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
    """The directory that files are sent from and received into."""

    root: Path

    def resolve_request(self, request: TransferRequest) -> TransferRequest:
        """Return the request with its paths resolved. Relative paths start at the data directory.

        Symlinks are resolved before the check, so they cannot lead outside. A user with write access to the
        directory could still swap a file while a transfer starts; only the directory's permissions prevent
        that.

        Raises:
            HttpError: A path is not a regular file in the directory, or is one of the receiver's internal
                files.
        """
        baseline = self._resolve_file("baseline", request.baseline) if request.baseline is not None else None
        return replace(request, path=self._resolve_file("path", request.path), baseline=baseline)

    def files(self, after: str, prefix: str = "") -> list[StoredFile]:
        """Return one page of the complete files whose names sort after `after` and start with `prefix`.

        The files are sorted by name. Symlinks are skipped.
        """
        return list(islice(self._files_after(after, prefix), MAX_LISTED_FILES))

    def file(self, name: str) -> StoredFile:
        path = self.listed_path(name)
        try:
            return StoredFile.from_stat(name, path, path.lstat())
        except OSError:
            # The file was deleted in the meantime.
            raise self._not_found(f"name: {name!r} does not exist") from None

    def is_in_recovery_points(self, name: str) -> bool:
        """Return whether a name starts with any spelling of the directory for recovery points."""
        parts = Path(name).parts
        return bool(parts) and path_confinement.reserved_name(self.root, parts[0]) == POINTS_DIR

    def listed_path(self, name: str) -> Path:
        """Return the path of a file that `files` would list. Raises HttpError for any other name."""
        if self.is_in_recovery_points(name):
            raise not_found(
                f"name: {name!r} is part of a VM's recovery point",
                "access recovery points by the name of their VM",
            )
        path = self._resolve_file("name", Path(name), HTTPStatus.NOT_FOUND)
        if path != self.root.resolve() / name:
            # Otherwise, a request to delete a symlink would delete its target.
            raise self._not_found(f"name: {name!r} resolves through a symlink")
        return path

    def destination(self, target: Path) -> Place | None:
        """Return the resolved path components for a new file at `target`, or None if it is not allowed."""
        root = self.root.resolve()
        try:
            parts = (
                *path_confinement.resolve_within(root, target.parent.relative_to(self.root).parts),
                target.name,
            )
            path_confinement.check_keeps_backup(root, parts)
        except PathRefusedError:
            return None
        return None if path_confinement.is_reserved(root, parts) else parts

    def _not_found(self, error: str) -> HttpError:
        return not_found(error, f"a regular file in {self.root}")

    def _files_after(self, after: str, prefix: str) -> Iterator[StoredFile]:
        for name in self._names_after(after, prefix):
            # The file may be deleted in the meantime, and a name that is not valid Unicode cannot be returned
            # as JSON.
            with suppress(OSError, UnicodeEncodeError):
                name.encode()
                path = self.root / name
                status = path.lstat()
                if stat.S_ISREG(status.st_mode):
                    yield StoredFile.from_stat(name, path, status)

    def _names_after(self, after: str, prefix: str) -> Iterator[str]:
        """Yield names lazily in sorted order, so that one page reads only its files' directories."""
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
        """Return a directory's sorted entries that match `after` and `prefix`, or that may contain a match.

        Directory names end with `/`, so that they sort where their files do.
        """
        try:
            with os.scandir(self.root / directory) as entries:
                names = [
                    f"{directory}{entry.name}/"
                    if entry.is_dir(follow_symlinks=False)  # os.DirEntry
                    else directory + entry.name
                    for entry in entries
                    if directory or path_confinement.reserved_name(self.root, entry.name) is None
                ]
        except OSError:
            return []
        return sorted(
            name
            for name in names
            if (name > after or (name.endswith("/") and after.startswith(name)))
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
            # Use the same message for every outside path, whether or not it exists, so that clients cannot
            # map the file system.
            outside = ".." in path.parts or (path.is_absolute() and not path.is_relative_to(self.root))
            problem = "is not allowed" if outside else "does not exist or cannot be read"
            raise HttpError(status, f"{key}: {str(path)!r} {problem}", allowed) from None
        if not stat.S_ISREG(mode):
            raise HttpError(status, f"{key}: {str(path)!r} is not a regular file", allowed)
        return resolved

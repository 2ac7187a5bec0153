"""Resolve the names in a bundle to paths that cannot escape the served directory."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from charts_py.contract import path_checks
from dwcp_runtime.transport import path_confinement
from dwcp_runtime.transport.path_confinement import PathRefusedError, Place
from dwcp_runtime.transport.receive.file_system import mount_id, open_directory
from dwcp_runtime.transport.target_name import RECEIVER_DIR, RECOVERY_POINTS_DIR


class BundlePaths:
    """Resolves and opens paths below the served directory.

    The most recent parent directory stays open until `close`, because the entries of a directory are
    consecutive.
    """

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._mount = mount_id(directory)
        self._open_parent: tuple[Place, int] | None = None
        self.is_read_only = False
        """If set, a missing directory raises `FileNotFoundError` instead of being created."""

    def resolve(self, name: bytes) -> Place:
        """Return the path components for a name. Only the last one can be a symlink.

        Symlinks to directories are followed if they stay within the served directory.

        Raises:
            PathRefusedError: The name is invalid, reserved or leads outside.
        """
        parts = tuple(os.fsdecode(name).split("/"))
        if "" in parts or "." in parts or ".." in parts or b"\0" in name:
            raise PathRefusedError("the destination name is not valid")
        if len(parts) > 1 and self._open_parent is not None and self._open_parent[0] == parts[:-1]:
            return parts
        self._check_top_name(parts[0])
        resolved = (*self.follow_links(parts[:-1]), parts[-1])
        if len(resolved) == 1 and resolved != parts:
            self._check_top_name(resolved[0])
        if (
            len(resolved) == 1
            and not self._is_link(resolved)
            and path_confinement.is_reserved(self._directory, resolved)
        ):
            raise PathRefusedError("the name is an alias for the receiver's internal files")
        return resolved

    def _check_top_name(self, name: str) -> None:
        reserved = path_confinement.reserved_name(self._directory, name)
        if reserved == RECEIVER_DIR:
            raise PathRefusedError(f"{RECEIVER_DIR} is reserved for the receiver")
        if reserved == RECOVERY_POINTS_DIR:
            raise PathRefusedError(
                f"{RECOVERY_POINTS_DIR} is reserved for VM recovery points sent by `dwcp protect`"
            )

    def follow_links(self, parts: Place) -> Place:
        """Resolve all symlinks in `parts`. Raise `PathRefusedError` if that leads to a forbidden path."""
        return path_confinement.resolve_within(self._directory, parts)

    def _is_link(self, parts: Place) -> bool:
        return path_checks.is_symlink(self._directory.joinpath(*parts))

    def parent(self, parts: Place) -> int:
        """Return a descriptor of the parent directory, creating it if needed.

        It is valid until another parent is requested.

        Raises:
            PathRefusedError: The directory is on another mount.
            OSError: The directory cannot be opened or created.
        """
        parent = parts[:-1]
        if self._open_parent is None or self._open_parent[0] != parent:
            self.close()
            self._open_parent = parent, open_directory(self._directory, parent, create=not self.is_read_only)
            if mount_id(self._open_parent[1]) != self._mount:
                self.close()
                raise PathRefusedError(
                    "its directory is on a separate mount; start a receiver for that mount"
                )
        return self._open_parent[1]

    def lstat(self, parts: Place) -> os.stat_result | None:
        if not parts:
            return self._directory.lstat()
        try:
            return os.stat(parts[-1], dir_fd=self.parent(parts), follow_symlinks=False)
        except FileNotFoundError:
            return None

    @contextmanager
    def pin(self, parts: Place) -> Iterator[int]:
        """Yield an O_PATH descriptor, for use through /proc.

        It refers to the same file even if the name changes.
        """
        flags = os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC
        file = os.open(parts[-1], flags, dir_fd=self.parent(parts))
        try:
            yield file
        finally:
            os.close(file)

    def close(self) -> None:
        if self._open_parent is not None:
            os.close(self._open_parent[1])
        self._open_parent = None

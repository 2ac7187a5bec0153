"""Where the names of a bundle lead below the folder that is served, and never out of it."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from dwcp_runtime.transport import path_confinement
from dwcp_runtime.transport.path_confinement import Place, RefusedError
from dwcp_runtime.transport.receive.file_system import mount_id, open_folder
from dwcp_runtime.transport.target_name import POINTS, RECEIVER_FOLDER


class Places:
    """One folder is open at a time, until `close`: entries of one folder follow each other."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._mount = mount_id(folder)
        self._open: tuple[Place, int] | None = None
        self.is_read_only = False
        """Whether a folder that is missing stays so: asking for it is then a FileNotFoundError."""

    def find(self, name: bytes) -> Place:
        """The place of a name, links to folders followed that stay in the folder: only the last part may be
        one. Raises RefusedError."""
        parts = tuple(os.fsdecode(name).split("/"))
        if "" in parts or "." in parts or ".." in parts or b"\0" in name:
            raise RefusedError("the destination name is not valid")
        if parts[0] == RECEIVER_FOLDER:
            raise RefusedError(f"{RECEIVER_FOLDER} is reserved for the receiver")
        if parts[0] == POINTS:
            raise RefusedError(f"{POINTS} is reserved for VM recovery points sent by `dwcp protect`")
        if len(parts) > 1 and self._open is not None and self._open[0] == parts[:-1]:
            return parts
        place = (*self.real(parts[:-1]), parts[-1])
        if len(place) == 1 and not self._is_link(place) and path_confinement.is_own(self._folder, place):
            raise RefusedError("the name is an alias for the receiver's internal files")
        return place

    def real(self, parts: Place) -> Place:
        """The same without links. Raises RefusedError."""
        return path_confinement.lead(self._folder, parts)

    def _is_link(self, place: Place) -> bool:
        return self._folder.joinpath(*place).is_symlink()

    def parent(self, place: Place) -> int:
        """The folder that a place lies in, made if it is missing, and open until the next one is asked for.
        RefusedError, OSError."""
        folder = place[:-1]
        if self._open is None or self._open[0] != folder:
            self.close()
            self._open = folder, open_folder(self._folder, folder, make=not self.is_read_only)
            if mount_id(self._open[1]) != self._mount:
                self.close()
                raise RefusedError("its directory is on a separate mount; start a receiver for that mount")
        return self._open[1]

    def lstat(self, place: Place) -> os.stat_result | None:
        if not place:
            return self._folder.lstat()
        try:
            return os.stat(place[-1], dir_fd=self.parent(place), follow_symlinks=False)
        except FileNotFoundError:
            return None

    @contextmanager
    def held(self, place: Place) -> Iterator[int]:
        """A descriptor of what is there, whatever its name means by then; good for a path in /proc only."""
        flags = os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC
        file = os.open(place[-1], flags, dir_fd=self.parent(place))
        try:
            yield file
        finally:
            os.close(file)

    def close(self) -> None:
        if self._open is not None:
            os.close(self._open[1])
        self._open = None

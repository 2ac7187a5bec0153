"""Notice that the volume of a receiver's directory was unmounted, so that no data lands below the mount."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from charts_py.contract import path_checks
from dwcp_runtime.transport.receive.file_system import mount_id
from dwcp_runtime.transport.target_name import RECEIVER_DIR
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode


class VolumeIdentity:
    """The volume on which `directory` is now or, if it does not exist yet, when it is first checked.

    Nothing is stored, so a receiver that starts on a restored or replaced volume accepts it.
    """

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._mount: tuple[int, int] | None = None
        self._inodes: tuple[int, int] | None = None
        with suppress(OSError):
            if path_checks.is_dir(directory):
                self.check()

    def check(self) -> None:
        """Raise DwcpError if the directory is on another volume now. Blocks, and may raise OSError."""
        existing = next(
            path for path in (self._directory, *self._directory.parents) if path_checks.exists(path)
        )
        mount, inodes = (mount_id(existing), existing.stat().st_dev), self._read_inodes()
        # A volume that was mounted again, as an automounter does, has a new mount ID but the same inodes.
        is_remounted = inodes is not None and inodes == self._inodes
        if self._mount not in (None, mount) and not is_remounted:
            raise DwcpError(
                ErrorCode.IO,
                f"the receiver's directory {self._directory} is no longer on the volume that it was on at "
                "startup. Mount that volume again, or restart the receiver to use the new one",
            )
        self._mount, self._inodes = mount, inodes

    def _read_inodes(self) -> tuple[int, int] | None:
        try:
            return self._directory.stat().st_ino, (self._directory / RECEIVER_DIR).stat().st_ino
        except FileNotFoundError:
            return None

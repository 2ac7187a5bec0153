"""Ensures that a VM that is shut off gets one final recovery point, and no more until its disks change.

`.final-HASH` in the state directory is JSON with the VM's `uuid`, the `version` of its disks and definition,
which is null while it runs, and the name of the final `point`. Without the file, `--all` skips the VM until
it runs. Without `point`, which 3.2.0 omits, the recovery point is sent once more.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

import msgspec

from charts_py.contract import path_checks
from dwcp_runtime.process.synced_file import write_synced
from dwcp_runtime.vms.errors import FinalPointCurrentError, NoPointDueError
from dwcp_runtime.vms.protect.state_directory import companion_file, migration_state_file, moved_marker


@dataclass(frozen=True, kw_only=True)
class _LastSync:
    uuid: str | None
    version: str | None
    """Identifies the state of the shut-off VM that the receiver has. None if the VM was running."""
    point: str = ""
    """The name of that final recovery point. Earlier releases did not record it."""


class FinalPoint:
    """Tracks whether a final recovery point is due, for one VM and one receiver.

    Args:
        digests: The digest file of that VM and receiver.
        force: Create a recovery point even if the VM is unchanged.
    """

    def __init__(self, digests: Path, *, force: bool = False) -> None:
        self._directory = digests.parent
        self._path = companion_file(digests, "final")
        self._force = force

    def was_replicated(self, uuid: str) -> bool:
        last = self._read()
        return last is not None and last.uuid == uuid

    def record_running(self, uuid: str | None) -> None:
        self._write(_LastSync(uuid=uuid, version=None))
        if uuid is not None:
            moved_marker(self._directory, uuid).unlink(missing_ok=True)

    def record_migrated(self, uuid: str) -> None:
        """libvirt forgets why a VM is shut off when it restarts, so the migration is recorded here."""
        moved_marker(self._directory, uuid).touch()

    def check_not_migrated(self, uuid: str) -> None:
        """Disks that a migration left behind must not replace the recovery points of the running VM."""
        if path_checks.exists(migration_state_file(self._directory, uuid)):
            raise NoPointDueError("the VM is not running, and `dwcp move` is migrating it")
        if path_checks.exists(moved_marker(self._directory, uuid)):
            raise NoPointDueError("the VM is not running here, because it has migrated to another host")

    @contextmanager
    def once(self, uuid: str | None, version: str) -> Iterator[None]:
        """Wrap the sync of a shut-off VM. Raises NoPointDueError if such a sync has succeeded before."""
        last = self._read()
        if last is not None and (last.uuid, last.version) == (uuid, version) and not self._force:
            raise FinalPointCurrentError(uuid, last.point)
        yield
        self._write(_LastSync(uuid=uuid, version=version))

    def record_point(self, point: str) -> None:
        """Record the name of the recovery point that has just arrived, if it is a final one."""
        last = self._read()
        if last is not None and last.version is not None:
            self._write(replace(last, point=point))

    def record_lost(self, uuid: str | None) -> None:
        self._write(_LastSync(uuid=uuid, version=None))

    def _read(self) -> _LastSync | None:
        try:
            return msgspec.json.decode(self._path.read_bytes(), type=_LastSync)
        except (OSError, ValueError):
            return None

    def _write(self, last: _LastSync) -> None:
        if self._read() != last:
            write_synced(self._path, msgspec.json.encode(last))

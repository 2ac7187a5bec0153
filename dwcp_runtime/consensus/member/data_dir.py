"""Manage a member's data directory, which holds etcd's files and the agent's record of the disk.

Every write is synced to disk before the call returns. The directory contains:

- `disk.json`: the disk's unique ID (`instance`), and the cluster and member that its data belongs to.
- `etcd/`: etcd's data.
- `etcd.pid`: the ID of the etcd process that uses the data.
- `grpc.sock`: etcd's gRPC socket, if TLS is enabled.
- `trusted.crt`: the CAs that the member trusts. See `trust`.
- `agent.lock`: locked by the one agent that uses the directory.
- `snapshots/`: verified snapshots.
- `set-aside/`: data that must not be reused automatically, with its `disk.json`. The newest data of each
  cluster is kept.

Each snapshot `NAME.db` has its metadata in `NAME.json`. A recovery also considers `set-aside/` as a source.
`recover.json` is the plan of a recovery in progress, and removing it cancels that recovery.
"""

from __future__ import annotations

import contextlib
import fcntl
import secrets
import shutil
import time
from dataclasses import replace
from pathlib import Path
from typing import IO, Any, Final

import msgspec

from charts_py.contract import path_checks
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.consensus.decisions.bootstrap import Disk, DiskState
from dwcp_runtime.consensus.etcd import files
from dwcp_runtime.process.synced_file import sync_directory, write_synced

ETCD: Final = "etcd"
SNAPSHOTS: Final = "snapshots"
_STATE_FILE: Final = "disk.json"
_RUNS_FILE: Final = "member/runs"
"""A counter of etcd's starts and exits. It is in etcd's directory, so it is copied or moved with the log."""
_SET_ASIDE_DIR: Final = "set-aside"
_LOCK_FILE: Final = "agent.lock"


class DataDirError(UserError):
    """The data directory cannot be used. The message gives the path and the remedy."""


class DataDir:
    """One member's data directory. Methods raise DataDirError if its files cannot be used."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self._lock: IO[str] | None = None

    @property
    def etcd(self) -> Path:
        return self.root / ETCD

    @property
    def trusted(self) -> Path:
        """The bundle of CAs that the member trusts, if TLS is enabled."""
        return self.root / "trusted.crt"

    @property
    def snapshots(self) -> Path:
        return self.root / SNAPSHOTS

    @property
    def pid_file(self) -> Path:
        return self.root / "etcd.pid"

    @property
    def grpc(self) -> Path:
        """The socket on which etcd serves gRPC if TLS is enabled. Its file mode keeps other users out."""
        return self.root / "grpc.sock"

    def open(self) -> None:
        """Create the directory if necessary, and lock it against other agents."""
        try:
            self.root.mkdir(parents=True, exist_ok=True)
            # Keep the file open, because closing it releases the lock.
            lock = (self.root / _LOCK_FILE).open("a+")
        except OSError as error:
            raise DataDirError(f"{self.root} is not writable: {_describe_error(error)}") from error
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            lock.close()
            raise DataDirError(
                f"{self.root} is in use by another agent; each member needs its own data directory"
            ) from error
        self._lock = lock

    def close(self) -> None:
        if self._lock is not None:
            self._lock.close()
            self._lock = None

    def state(self) -> DiskState:
        path = self.root / _STATE_FILE
        try:
            return _read_state(path)
        except (OSError, ValueError) as error:
            raise DataDirError(
                f"{path} cannot be read ({_describe_error(error)}), so the agent cannot tell which member "
                f"owns this data. Move {self.root} away, and the member will rejoin with an empty data "
                "directory"
            ) from error

    def write(self, state: DiskState) -> None:
        """Write the disk state atomically."""
        try:
            write_synced(self.root / _STATE_FILE, _encode_state(state))
        except OSError as error:
            raise DataDirError(
                f"{self.root / _STATE_FILE} cannot be written: {_describe_error(error)}"
            ) from error

    def update(self, **changes: Any) -> DiskState:
        """Apply changes to the disk state and return it. Nothing is written if it is unchanged."""
        before = self.state()
        after = replace(before, **changes)
        if after != before:
            self.write(after)
        return after

    def disk(self) -> Disk:
        return inspect_disk(self.state(), self.etcd)

    def has_log(self) -> bool:
        return files.has_log(self.etcd)

    def list_set_aside(self) -> tuple[tuple[Path, DiskState], ...]:
        """Return the path and the recorded disk state of all data that was set aside."""
        entries = []
        for directory in sorted((self.root / _SET_ASIDE_DIR).glob("*")):
            try:
                entries.append((directory, _read_state(directory / _STATE_FILE)))
            except (OSError, ValueError):
                entries.append((directory, DiskState()))
        return tuple(entries)

    def resolve_source(self, source: Path) -> Path:
        """Return the local path of a recovery plan's `source`: a set-aside directory or etcd's directory."""
        return self.root / _SET_ASIDE_DIR / source.name if source.parent.name == _SET_ASIDE_DIR else self.etcd

    def count_run(self) -> None:
        """Increment the run counter. Call this before etcd starts and after it exits.

        The copy of the counter next to the log later shows whether the log was replaced with an older one.
        Nothing is counted if there is no log or the disk is full.
        """
        if not self.has_log():
            return
        try:
            runs = max(self.state().runs, _read_runs(self.etcd) or 0) + 1
            # Write the log's copy first, so that a crash between the two writes leaves it ahead rather than
            # behind.
            write_synced(self.etcd / _RUNS_FILE, str(runs).encode())
            self.update(runs=runs)
        except (OSError, DataDirError):
            return

    def assign_disk_id(self) -> str:
        """Assign a unique ID to an empty disk and return it."""
        instance = secrets.token_hex(16)
        self.update(instance=instance)
        return instance

    def remove_unused_log(self) -> None:
        """Remove etcd's write-ahead log if nothing was ever written to it. The disk keeps its ID."""
        segment = files.unused_log(self.etcd)
        if segment is None:
            return
        try:
            segment.unlink()
            sync_directory(segment.parent)
        except OSError as error:
            raise DataDirError(f"{segment} cannot be removed: {_describe_error(error)}") from error

    def set_aside(self) -> Path | None:
        """Move etcd's data aside and reset the disk state.

        Return the data's new path, or None if there was none.
        """
        destination: Path | None = None
        try:
            if path_checks.exists(self.etcd):
                directory = self.root / _SET_ASIDE_DIR
                # If etcd exited before it created a log, its files must not displace older set-aside data.
                mark = self.state().mark
                for old, old_state in self.list_set_aside() if self.has_log() else ():
                    if None in (mark, old_state.mark) or mark == old_state.mark:
                        shutil.rmtree(old)
                directory.mkdir(exist_ok=True)
                destination = directory / time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
                # The data can still be moved without this file, although a recovery will know less about it.
                with contextlib.suppress(OSError, DataDirError):
                    write_synced(self.etcd / _STATE_FILE, _encode_state(self.state()))
                self.etcd.rename(destination)
                sync_directory(self.root)
        except OSError as error:
            raise DataDirError(f"{self.etcd} cannot be moved away: {_describe_error(error)}") from error
        self.write(DiskState())
        return destination


def inspect_disk(state: DiskState, etcd: Path) -> Disk:
    """Combine the recorded `state` with what the files in the directory `etcd` contain."""
    log = files.log_owner(etcd)
    return Disk(
        **vars(state),
        has_data=files.has_log(etcd),
        log_unused=files.unused_log(etcd) is not None,
        log_cluster_id=log.cluster_id if log is not None else None,
        log_member_id=log.member_id if log is not None else None,
        database_members=files.known_members(etcd),
        log_runs=_read_runs(etcd),
    )


def _read_runs(etcd: Path) -> int | None:
    try:
        return int((etcd / _RUNS_FILE).read_bytes())
    except (OSError, ValueError):
        return None


def _encode_state(state: DiskState) -> bytes:
    return msgspec.json.format(msgspec.json.encode(state), indent=1)


def _read_state(path: Path) -> DiskState:
    try:
        return msgspec.json.decode(path.read_bytes(), type=DiskState)
    except FileNotFoundError:
        return DiskState()


def _describe_error(error: BaseException) -> str:
    return getattr(error, "strerror", None) or str(error) or type(error).__name__

"""The data folder of a member: what the agent writes down about the disk, beside etcd's own files.

What is written is on the disk when a call returns.

| | |
|---|---|
| `disk.json` | the disk's name (its instance), and which group and member its data is of |
| `etcd/` | etcd's own data |
| `etcd.pid` | the etcd process that uses it |
| `grpc.sock` | where that takes gRPC, with TLS |
| `trusted.crt` | the authorities that the member trusts: see `trust` |
| `agent.lock` | held by the one agent that works here |
| `snapshots/` | verified snapshots |
| `set-aside/` | data that must not come back by itself, with its `disk.json`; of each group the newest is
kept |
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

from charts_py.contract.program.user_error import UserError
from dwcp_runtime.consensus.decisions.bootstrap import Disk, DiskState
from dwcp_runtime.consensus.etcd import files
from dwcp_runtime.process.synced_file import sync_directory, write_synced

ETCD: Final = "etcd"
SNAPSHOTS: Final = "snapshots"
_STATE_FILE: Final = "disk.json"
_RUNS_FILE: Final = "member/runs"
"""In etcd's folder, so that it goes wherever the log goes."""
_SET_ASIDE_DIR: Final = "set-aside"
_LOCK_FILE: Final = "agent.lock"


class DataDirError(UserError):
    """A folder that can't be used. The text says which and what to do."""


class DataDir:
    """One member's folder. Raises DataDirError where its files can't be used."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self._lock: IO[str] | None = None

    @property
    def etcd(self) -> Path:
        return self.root / ETCD

    @property
    def trusted(self) -> Path:
        """The authorities that the member trusts, with TLS."""
        return self.root / "trusted.crt"

    @property
    def snapshots(self) -> Path:
        return self.root / SNAPSHOTS

    @property
    def pid_file(self) -> Path:
        return self.root / "etcd.pid"

    @property
    def grpc(self) -> Path:
        """Where etcd takes gRPC of the own user, with TLS. A socket is closed to others by its mode."""
        return self.root / "grpc.sock"

    def open(self) -> None:
        try:
            self.root.mkdir(parents=True, exist_ok=True)
            # Kept open: the lock lives as long as the file is.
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
                f"{path} cannot be read ({_describe_error(error)}), so the agent cannot tell which member owns this "
                f"data. Move {self.root} away, and the member will rejoin with an empty data directory"
            ) from error

    def write(self, state: DiskState) -> None:
        """Write it down, whole or not at all."""
        try:
            write_synced(self.root / _STATE_FILE, _encode_state(state))
        except OSError as error:
            raise DataDirError(
                f"{self.root / _STATE_FILE} cannot be written: {_describe_error(error)}"
            ) from error

    def update(self, **changes: Any) -> DiskState:
        """Write down what changed; nothing is written if nothing did."""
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
        """What was set aside: where it lies, and what was written down of that disk."""
        entries = []
        for directory in sorted((self.root / _SET_ASIDE_DIR).glob("*")):
            try:
                entries.append((directory, _read_state(directory / _STATE_FILE)))
            except (OSError, ValueError):
                entries.append((directory, DiskState()))
        return tuple(entries)

    def resolve_source(self, source: Path) -> Path:
        """Where the data lies now that a plan calls `source`: in its place, or set aside."""
        return self.root / _SET_ASIDE_DIR / source.name if source.parent.name == _SET_ASIDE_DIR else self.etcd

    def count_run(self) -> None:
        """Call it before etcd starts and after it has ended: the count beside the log tells later whether
        this is still the log that the disk had. Nothing is counted without a log, nor on a full disk."""
        if not self.has_log():
            return
        try:
            runs = max(self.state().runs, _read_runs(self.etcd) or 0) + 1
            # First here: after a crash in between the log is ahead, and not behind.
            write_synced(self.etcd / _RUNS_FILE, str(runs).encode())
            self.update(runs=runs)
        except (OSError, DataDirError):
            return

    def assign_disk_id(self) -> str:
        """Give an empty disk a name that no other has."""
        instance = secrets.token_hex(16)
        self.update(instance=instance)
        return instance

    def set_aside(self) -> Path | None:
        """Move etcd's data away and forget everything about it. Returns where it went, if there was any."""
        destination: Path | None = None
        try:
            if self.etcd.exists():
                directory = self.root / _SET_ASIDE_DIR
                # An etcd that ended before it had a log has left nothing worth the place of older data.
                mark = self.state().mark
                for old, old_state in self.list_set_aside() if self.has_log() else ():
                    if None in (mark, old_state.mark) or mark == old_state.mark:
                        shutil.rmtree(old)
                directory.mkdir(exist_ok=True)
                destination = directory / time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
                # Without it the data can still be moved, and a recovery knows less of it.
                with contextlib.suppress(OSError, DataDirError):
                    write_synced(self.etcd / _STATE_FILE, _encode_state(self.state()))
                self.etcd.rename(destination)
                sync_directory(self.root)
        except OSError as error:
            raise DataDirError(f"{self.etcd} cannot be moved away: {_describe_error(error)}") from error
        self.write(DiskState())
        return destination


def inspect_disk(state: DiskState, etcd: Path) -> Disk:
    """What is known of the data in a folder of etcd's, of which `state` was written down."""
    log = files.log_owner(etcd)
    return Disk(
        **vars(state),
        has_data=files.has_log(etcd),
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

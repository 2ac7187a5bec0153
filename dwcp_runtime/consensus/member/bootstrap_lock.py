"""The grant to found a group, as a file outside of every member's data: made once, never made again.

In a cluster it is a Lease instead: see `lease_grant`.
"""

from __future__ import annotations

import fcntl
import os
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

import msgspec

from dwcp_runtime.consensus.decisions.bootstrap import Grant, GrantState
from dwcp_runtime.process.synced_file import sync_directory, write_synced


class GrantError(Exception):
    """The grant can't be taken or written. The text says why."""


class GrantStore(Protocol):
    """Where the grant is kept."""

    async def read(self) -> Grant:
        """What is known of it; never raises."""

    async def take(self, instance: str) -> None:
        """Create it for `instance`, which becomes the mark of the group. Nothing happens if somebody has it.
        Raises GrantError."""

    async def record(self, *, holder: str, epoch: int, mark: str | None = None) -> None:
        """Write that the group with this mark is founded and of `epoch`; creates the grant if it is gone.
        None: the mark stays. Raises GrantError, also for what `refusal` refuses; then nothing is written."""


class NoGrant:
    """Nobody has said where the grant is: this member founds nothing. That its group was made anew it learns
    only from members of the new one. Until one answers, a majority of the old members without a grant is a
    group again."""

    async def read(self) -> Grant:
        return Grant(state=GrantState.UNUSED)

    async def take(self, instance: str) -> None:
        raise GrantError("--founding-grant is not set")

    async def record(self, *, holder: str, epoch: int, mark: str | None = None) -> None:
        """See GrantStore."""


@dataclass(frozen=True, kw_only=True)
class _GrantFile:
    """What the file says."""

    holder: str
    epoch: int
    founded: bool
    mark: str | None = None
    """Versions without marks write none, and take none over when they write it anew."""


class FileGrant:
    """The grant as a file, for groups that are started by hand."""

    def __init__(self, path: Path) -> None:
        self._path = path

    async def read(self) -> Grant:
        try:
            stored = msgspec.json.decode(self._path.read_bytes(), type=_GrantFile)
            return Grant(state=GrantState.GIVEN, **vars(stored))
        except FileNotFoundError:
            return Grant(state=GrantState.ABSENT)
        except (OSError, ValueError) as error:
            return Grant(state=GrantState.UNKNOWN, problem=f"{self._path} cannot be read: {error}")

    async def take(self, instance: str) -> None:
        content = msgspec.json.encode(_GrantFile(holder=instance, epoch=1, founded=False, mark=instance))
        # A link never replaces a file that is there, and readers never see half of the content.
        temporary = self._path.with_name(f".{self._path.name}.{instance}")
        try:
            self._path.parent.mkdir(parents=True, exist_ok=True)
            write_synced(temporary, content)
            try:
                os.link(temporary, self._path)
            except FileExistsError:
                return
            finally:
                temporary.unlink()
            sync_directory(self._path.parent)
        except OSError as error:
            raise GrantError(f"{self._path} cannot be created: {error.strerror}") from error

    async def record(self, *, holder: str, epoch: int, mark: str | None = None) -> None:
        try:
            with self._path.with_name(f".{self._path.name}.lock").open("a") as lock:
                # Two hosts that raise it at once must not both believe that they did.
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                current = await self.read()
                reason = update_refusal(current, holder=holder, epoch=epoch, mark=mark)
                if reason is not None:
                    raise GrantError(f"{self._path} was not updated: {reason}")
                new = _GrantFile(holder=holder, epoch=epoch, founded=True, mark=mark or current.mark)
                write_synced(self._path, msgspec.json.encode(new))
        except BlockingIOError as error:
            raise GrantError(f"{self._path} is being written by another agent; try again") from error
        except OSError as error:
            raise GrantError(f"{self._path} cannot be written: {error.strerror or error}") from error


def update_refusal(current: Grant, *, holder: str, epoch: int, mark: str | None) -> str | None:
    """Why the grant must not be changed to these; None if it may. An epoch never falls, and keeps its holder:
    another one of the same epoch has founded a group with it. That of a founded group stays that group's."""
    if current.state is GrantState.UNKNOWN:
        return f"{current.problem}. Repair it, or move it away so that the running cluster recreates it"
    if current.founded and mark is not None and current.mark not in (None, mark):
        return (
            f"it belongs to cluster {current.mark}, but this is cluster {mark}; each cluster needs its own "
            "bootstrap grant"
        )
    if current.state is not GrantState.GIVEN or current.epoch < epoch:
        return None
    if current.epoch == epoch and current.holder == holder:
        return None
    return (
        f"it is already at epoch {current.epoch} and held by {current.holder}, so it cannot be set to epoch "
        f"{epoch} for {holder}"
    )

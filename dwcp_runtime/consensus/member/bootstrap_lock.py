"""Store the bootstrap grant: a one-time lock that lets exactly one disk bootstrap the cluster.

The grant is kept outside every member's data directory, so that it survives the loss of a disk. This module
defines the interface and stores the grant in a file (`--founding-grant`). In Kubernetes it is a Lease
instead: see `lease_grant`.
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
    """The grant cannot be created or updated. The message gives the reason."""


class GrantStore(Protocol):
    """The storage for a bootstrap grant."""

    async def read(self) -> Grant:
        """Return the grant's current state. Never raises."""

    async def take(self, instance: str) -> None:
        """Create the grant for `instance`, which becomes the cluster's mark. Do nothing if it already exists.

        Raises:
            GrantError: The grant cannot be created.
        """

    async def record(self, *, holder: str, epoch: int, mark: str | None = None) -> None:
        """Record that the cluster is bootstrapped and at `epoch`, creating the grant if it is missing.

        If `mark` is None, the stored mark is kept.

        Raises:
            GrantError: The write failed, or `update_refusal` rejected it. Nothing was written.
        """


class NoGrant:
    """Used if no grant is configured. Such a member never bootstraps a cluster.

    It learns of a recovery only from members of the new cluster. Until one of them responds, a majority of
    old members without a grant can form the old cluster again.
    """

    async def read(self) -> Grant:
        return Grant(state=GrantState.UNUSED)

    async def take(self, instance: str) -> None:
        raise GrantError("--founding-grant is not set")

    async def record(self, *, holder: str, epoch: int, mark: str | None = None) -> None:
        """Do nothing, because there is no grant to update."""


@dataclass(frozen=True, kw_only=True)
class _GrantFile:
    """The JSON content of the grant file."""

    holder: str
    epoch: int
    founded: bool
    mark: str | None = None
    """Older agents do not write a mark, and drop it when they rewrite the file."""


class FileGrant:
    """Stores the grant in a file, for manually started clusters."""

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
        # A hard link never replaces an existing file, and readers never see partial content.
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
                # If two hosts raise the epoch at the same time, only one may succeed.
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
    """Return why the grant must not be updated to these values, or None if it may.

    The epoch never decreases. Each epoch keeps its holder, who has already created a cluster with it. Once a
    cluster is bootstrapped, the grant stays with that cluster's mark.
    """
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

"""A lease that is kept alive for as long as its holder runs."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Mapping
from contextlib import suppress
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final, Self

from charts_py.contract.access import http_paths
from dwcp_runtime.consensus_client.entries import ABSENT
from dwcp_runtime.consensus_client.errors import (
    ConflictError,
    ConsensusError,
    HistoryLostError,
    LeaseEndedError,
    UnknownOutcomeError,
)
from dwcp_runtime.consensus_client.member_pool import Members
from dwcp_runtime.consensus_client.wire import decoded

if TYPE_CHECKING:
    from dwcp_runtime.consensus_client.client import ConsensusClient

KEEPS_EACH: Final = 3
"""How often it is kept within its time. So one request may fail."""

AGAIN_SECONDS: Final = 0.1
"""Until a lock is asked for again of which nobody knows whether it was taken."""

_clock = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)
"""It goes on while the machine sleeps, and so do the group's clocks."""


def now() -> float:
    """Seconds of a clock that nobody sets."""
    return time.clock_gettime(_clock)


class Lease:
    """A lease that is renewed in the background. Its keys are deleted when it expires or is revoked.

    Create one with `ConsensusClient.lease`. Use it as an async context manager, or call `end`.

    A process that is paused for longer than the TTL loses the lease without noticing in time. To protect a
    resource outside etcd, send it the fencing token that `take` returns with every request.
    """

    def __init__(
        self, group: ConsensusClient, members: Members, given: Mapping[str, Any], begun: float
    ) -> None:
        self.id: str = given["lease"]
        self.seconds: int = given["seconds"]
        """The granted TTL: the lease expires this many seconds after its last renewal."""
        self.lost = asyncio.Event()
        """Set when the lease has been revoked, or may have expired because no member confirmed a renewal in
        time."""
        self._group = group
        self._members = members
        self._target = f"{http_paths.CONSENSUS_LEASES}/{self.id}"
        self._until = begun + self.seconds
        self._made_by = given["group"]
        """A group that was made anew has another id."""
        self._taken: dict[str, int] = {}
        """The tokens that were given, by key."""
        self._turns: dict[str, asyncio.Lock] = {}
        self._unsure: set[str] = set()
        """Keys that may have been made for somebody who never heard of it."""
        self._keeping = asyncio.get_running_loop().create_task(self._keep())

    @property
    def held(self) -> bool:
        """True if the lease cannot have expired yet. Check it immediately before work that depends on the
        lease."""
        return not self.lost.is_set() and now() < self._until

    async def take(self, key: str, value: bytes, *, wait: bool = False) -> int:
        """Acquire a lock, or win a leader election, by creating a key that is attached to this lease.

        The lock is not reentrant: each call counts as a separate holder, even with the same lease. Delete the
        key to release the lock.

        Args:
            key: The key that represents the lock.
            value: The value to store, such as the holder's name.
            wait: If the key exists, wait until it is deleted instead of raising `ConflictError`.

        Returns:
            The revision of the key, which is the fencing token.

        Raises:
            ConflictError: Another holder has the lock, and `wait` is false.
            LeaseEndedError: This lease was revoked or may have expired.
        """
        while True:
            try:
                # One at a time, so that what is found made with this lease can be told from what others made.
                async with self._turns.setdefault(key, asyncio.Lock()):
                    self._taken[key] = revision = await self._made(key, value)
                    return revision
            except ConflictError as taken:
                if not wait:
                    raise
                await self._gone(key, taken.at)

    async def _made(self, key: str, value: bytes) -> int:
        """Make the key now. Raises ConflictError if somebody has it."""
        if key in self._taken and await self._group.get(key) is None:
            del self._taken[key]
        unsure = key in self._unsure
        self._unsure.add(key)
        while True:
            try:
                revision = await self._group.put(key, value, if_revision=ABSENT, lease=self)
            except UnknownOutcomeError:
                # Tried again, it is made at most once more, and only while this lease is there.
                unsure = True
                await asyncio.sleep(AGAIN_SECONDS)
                continue
            except ConsensusError as error:
                own = None
                if isinstance(error, ConflictError) and unsure and key not in self._taken:
                    own = await self._revision_of(key)
                if own is None:
                    if not unsure:
                        self._unsure.discard(key)
                    raise
                revision = own
            self._unsure.discard(key)
            return revision

    async def end(self) -> None:
        """Revoke the lease and delete its keys immediately.

        Raises:
            ConsensusError: The request failed. The keys are then deleted when the lease expires.
        """
        self._keeping.cancel()
        self.lost.set()
        await self._members.ask("DELETE", self._target)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        with suppress(ConsensusError):
            await self.end()

    def check_held(self) -> None:
        """Raise `LeaseEndedError` unless `held` is true."""
        if not self.held:
            self.lost.set()
            raise LeaseEndedError(f"lease {self.id[:4]}... was revoked or may have expired")

    async def _keep(self) -> None:
        try:
            while True:
                await asyncio.sleep(min(self.seconds / KEEPS_EACH, max(0.0, self._until - now())))
                begun = now()
                if begun >= self._until:
                    return
                answer = await self._members.ask(
                    "PUT",
                    self._target,
                    seconds=self._until - begun,
                    each_seconds=self.seconds / KEEPS_EACH,
                )
                kept = answer.fields()
                if kept["group"] != self._made_by and not await self._has_all():
                    return
                self._made_by = kept["group"]
                self._until = begun + kept["seconds"]
        except ConsensusError:
            return
        finally:
            self.lost.set()

    async def _has_all(self) -> bool:
        """Whether what was taken is still there. A group that was made anew of a backup may have the lease
        without it."""
        return all([await self._revision_of(key) == revision for key, revision in self._taken.items()])

    async def _revision_of(self, key: str) -> int | None:
        """At which the key was made with this lease; None: it is none of its keys."""
        try:
            answer = await self._members.ask("GET", self._target)
        except LeaseEndedError:
            self.lost.set()
            raise
        found = await self._group.get(key) if key in map(decoded, answer.fields()["keys"]) else None
        return None if found is None else found.revision

    async def _gone(self, key: str, revision: int) -> None:
        """Wait until the key is deleted. Raises LeaseEndedError if this lease ends before."""
        deleted = asyncio.ensure_future(self._deleted(key, revision))
        lost = asyncio.ensure_future(self.lost.wait())
        try:
            await asyncio.wait({deleted, lost}, return_when=asyncio.FIRST_COMPLETED)
            self.check_held()
            await deleted
        finally:
            deleted.cancel()
            lost.cancel()

    async def _deleted(self, key: str, revision: int) -> None:
        with suppress(HistoryLostError):
            async for changes in self._group.watch(key, after=revision):
                if key in changes.deleted:
                    return

"""A lease that is renewed in the background while its holder runs, and locks that are based on it."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Mapping
from contextlib import suppress
from types import TracebackType
from typing import Any, Final, Self

import msgspec

from charts_py.contract.access import http_paths
from dwcp_runtime.consensus_client.claim import RETRY_SECONDS, Claim, KeyValueStore
from dwcp_runtime.consensus_client.errors import (
    ConflictError,
    ConsensusError,
    HistoryLostError,
    LeaseEndedError,
    NotDoneError,
    UnknownOutcomeError,
)
from dwcp_runtime.consensus_client.member_pool import READ_STALL_SECONDS, MemberPool
from dwcp_runtime.consensus_client.wire import decode_key

RENEWALS_PER_TTL: Final = 3
"""Renewing this often allows one renewal to fail."""

_clock = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)
"""This clock keeps running while the computer is suspended, as the cluster's clocks do."""


def now() -> float:
    """Return the time of a monotonic clock, in seconds."""
    return time.clock_gettime(_clock)


async def grant(members: MemberPool, seconds: int) -> dict[str, Any]:
    """Create a lease, and return the fields of the response."""
    # If a response is lost, the unused lease expires by itself.
    body = msgspec.json.encode({"seconds": seconds})
    return (await members.request("POST", http_paths.CONSENSUS_LEASES, body, repeatable=True)).fields()


class Lease:
    """A lease that is renewed in the background. Its keys are deleted when it expires or is revoked.

    Create one with `ConsensusClient.lease`. Use it as an async context manager, or call `end`.

    A process that is paused for longer than the TTL loses the lease without noticing in time. To protect a
    resource outside etcd, send it the fencing token that `take` returns with every request.
    """

    def __init__(
        self, group: KeyValueStore, members: MemberPool, given: Mapping[str, Any], begun: float
    ) -> None:
        self.id: str = given["lease"]
        self.seconds: int = given["seconds"]
        """The granted TTL: the lease expires this many seconds after its last renewal."""
        self.lost = asyncio.Event()
        """Set when the lease has been revoked, or may have expired because no member confirmed a renewal in
        time."""
        self._client = group
        self._members = members
        self._target = f"{http_paths.CONSENSUS_LEASES}/{self.id}"
        self._expires_at = begun + self.seconds
        self._cluster_id = given["group"]
        """Changes when the cluster is recovered or bootstrapped again."""
        self._tokens: dict[str, int] = {}
        """The fencing tokens that were returned, by key."""
        self._key_locks: dict[str, asyncio.Lock] = {}
        self._claims: set[Claim] = set()
        """The attempts to acquire a lock that are in progress or are being withdrawn."""
        self._withdrawals: dict[str, asyncio.Task[None]] = {}
        """The tasks that undo failed or cancelled attempts, by key."""
        self._renew_task = asyncio.get_running_loop().create_task(self._renew())

    @property
    def held(self) -> bool:
        """True until the lease may have expired, or is known to be revoked.

        Stop work that depends on the lease when this is false. True does not prove that a lock is still
        yours: if etcd revokes the lease early, the client learns of it only at the next renewal. Only the
        fencing token excludes a second holder.
        """
        return not self.lost.is_set() and now() < self._expires_at

    async def take(self, key: str, value: bytes, *, wait: bool = False) -> int:
        """Acquire a lock, or win a leader election, by creating a key that is attached to this lease.

        The lock is not reentrant: each call counts as a separate holder, even with the same lease. To release
        the lock, call `delete(key, if_revision=token)` or end the lease.

        A delayed request cannot recreate a released lock. To ensure that, the key is written twice, and the
        second revision is the token. If the call fails or is cancelled, a key that it has created is deleted
        in the background.

        Args:
            key: The key that represents the lock.
            value: The value to store, such as the holder's name.
            wait: If the key exists, wait until it is deleted instead of raising `ConflictError`.

        Returns:
            The revision of the key, which is the fencing token.

        Raises:
            ConflictError: Another holder has the lock, and `wait` is false.
            LeaseEndedError: This lease was revoked or may have expired.
            NotDoneError: The cluster is unavailable or full.
        """
        while True:
            try:
                # Serialize the calls, so that each one finds the previous attempt withdrawn.
                async with self._key_locks.setdefault(key, asyncio.Lock()):
                    self._tokens[key] = revision = await self._create_key(key, value)
                    return revision
            except ConflictError as conflict:
                if not wait:
                    raise
                await self._wait_for_release(key, conflict.at)

    async def _create_key(self, key: str, value: bytes) -> int:
        """Create the key and return its revision. Raises ConflictError if another holder has it."""
        if (withdrawal := self._withdrawals.get(key)) is not None:
            await asyncio.wait({withdrawal})
        while True:
            claim = await self._new_claim(key)
            try:
                token = await claim.acquire(value)
            except BaseException:
                # A cancelled caller cannot wait for this, and another one need not.
                self._withdrawals[key] = asyncio.create_task(self._withdraw(key, claim))
                raise
            self._claims.discard(claim)
            if token is not None:
                return token
            await asyncio.sleep(RETRY_SECONDS)

    async def _new_claim(self, key: str) -> Claim:
        self.check_held()
        try:
            # With the same TTL, a process that dies in an attempt blocks the lock no longer than a holder.
            granted = await grant(self._members, self.seconds)
        except UnknownOutcomeError as error:
            raise NotDoneError(f"the lock {key!r} was not acquired: {error}") from error
        claim = Claim(self._client, self._members, id=granted["lease"], key=key, holder=self)
        self._claims.add(claim)
        return claim

    async def _withdraw(self, key: str, claim: Claim) -> None:
        await claim.withdraw()
        del self._withdrawals[key]
        # A lost lease interrupts the withdrawal, which `end` then completes.
        if self.held:
            self._claims.discard(claim)

    async def end(self) -> None:
        """Revoke the lease and delete its keys immediately.

        Raises:
            ConsensusError: The request failed. The keys are then deleted when the lease expires.
        """
        self._renew_task.cancel()
        self.lost.set()
        for withdrawal in self._withdrawals.values():
            withdrawal.cancel()
        await self._members.request("DELETE", self._target)
        while self._claims:
            await self._claims.pop().revoke()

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

    async def _renew(self) -> None:
        interval = self.seconds / RENEWALS_PER_TTL
        try:
            while True:
                # The TTL counts from the request, so the next renewal is due sooner after a slow one.
                due_at = self._expires_at - self.seconds + interval
                await asyncio.sleep(max(0.0, due_at - now()))
                requested_at = now()
                if requested_at >= self._expires_at:
                    return
                response = await self._members.request(
                    "PUT",
                    self._target,
                    timeout=self._expires_at - requested_at,
                    member_timeout=min(interval, READ_STALL_SECONDS),
                )
                renewal = response.fields()
                if renewal["group"] != self._cluster_id and not await self._still_holds_locks():
                    return
                self._cluster_id = renewal["group"]
                self._expires_at = requested_at + renewal["seconds"]
        except ConsensusError:
            return
        finally:
            self.lost.set()

    async def _still_holds_locks(self) -> bool:
        """Return whether all acquired locks still exist.

        A restored cluster may have the lease without them.
        """
        return all([await self._revision_of(key) == revision for key, revision in self._tokens.items()])

    async def _revision_of(self, key: str) -> int | None:
        """Return the key's revision if it is attached to this lease, and otherwise None."""
        try:
            response = await self._members.request("GET", self._target)
        except LeaseEndedError:
            self.lost.set()
            raise
        entry = await self._client.get(key) if key in map(decode_key, response.fields()["keys"]) else None
        return None if entry is None else entry.revision

    async def _wait_for_release(self, key: str, revision: int) -> None:
        """Wait until the key is deleted. Raises LeaseEndedError if this lease is lost first."""
        deleted = asyncio.ensure_future(self._watch_for_deletion(key, revision))
        lost = asyncio.ensure_future(self.lost.wait())
        try:
            await asyncio.wait({deleted, lost}, return_when=asyncio.FIRST_COMPLETED)
            self.check_held()
            await deleted
        finally:
            deleted.cancel()
            lost.cancel()

    async def _watch_for_deletion(self, key: str, revision: int) -> None:
        with suppress(HistoryLostError):
            async for changes in self._client.watch(key, after=revision):
                if key in changes.deleted:
                    return

"""One attempt to acquire a lock, made so that none of its requests can take effect after it has ended.

A member that stalls applies a request when it resumes, long after the client has given up. A put on the
condition that the key is absent would then recreate a lock that was released in the meantime. An attempt
therefore uses only conditions that cannot become true again:

1. It creates the key with a temporary lease, the *claim*. This put fails once the claim is revoked.
2. It attaches the key to the holder's lease, on the condition that the key is still at the first revision.
3. It revokes the claim. That deletes the key, unless step 2 has taken effect.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from typing import Final, Protocol

from charts_py.contract.access import http_paths
from dwcp_runtime.consensus_client.entries import (
    ABSENT,
    AttachedLease,
    Changes,
    Committed,
    Delete,
    Entry,
    Put,
    Write,
)
from dwcp_runtime.consensus_client.errors import (
    ConflictError,
    ConsensusError,
    LeaseEndedError,
    NotDoneError,
    UnknownOutcomeError,
)
from dwcp_runtime.consensus_client.member_pool import MemberPool
from dwcp_runtime.consensus_client.wire import decode_key, encode_key

RETRY_SECONDS: Final = 0.1
"""The delay before a lock request is repeated."""


class KeyValueStore(Protocol):
    """The part of a `ConsensusClient` that a lock needs."""

    async def get(self, key: str) -> Entry | None: ...

    async def commit(self, writes: Sequence[Write], if_revisions: Mapping[str, int]) -> Committed: ...

    def watch(self, prefix: str, /, *, after: int) -> AsyncIterator[Changes]: ...


class Claim:
    """An attempt to acquire `key` for the lease `holder`. `id` is a new lease that nothing renews."""

    def __init__(
        self, client: KeyValueStore, members: MemberPool, *, id: str, key: str, holder: AttachedLease
    ) -> None:
        self.id = id
        self._client = client
        self._members = members
        self._key = key
        self._holder = holder
        self._created: int | None = None
        """The revision at which this claim is known to have created the key."""

    def check_held(self) -> None:
        self._holder.check_held()

    async def acquire(self, value: bytes) -> int | None:
        """Return the fencing token, or None if the attempt left nothing behind and can be repeated.

        Call `withdraw` if this is cancelled or raises an error.

        Raises:
            ConflictError: The key exists.
        """
        token = None
        # LeaseEndedError means that the claim has expired. If the holder has, the next step reports it.
        with suppress(UnknownOutcomeError, LeaseEndedError):
            self._created = await self._put(value, lease=self, if_revision=ABSENT)
        if self._created is not None:
            with suppress(UnknownOutcomeError, ConflictError):
                token = await self._put(value, lease=self._holder, if_revision=self._created)
        await self._until_definite(self.revoke)
        return token or await self._until_definite(self._surviving_revision)

    async def withdraw(self) -> None:
        """Undo the attempt, whichever step it has reached. Give up when the holder's lease is lost."""
        with suppress(ConsensusError):
            await self._until_definite(self.revoke)
            await self._until_definite(self._release)

    async def revoke(self) -> None:
        await self._members.request("DELETE", f"{http_paths.CONSENSUS_LEASES}/{self.id}")

    async def _put(self, value: bytes, *, lease: AttachedLease, if_revision: int) -> int:
        return (await self._client.commit([Put(self._key, value, lease)], {self._key: if_revision})).revision

    async def _release(self) -> None:
        if (revision := await self._surviving_revision()) is not None:
            await self._client.commit([Delete(self._key)], {self._key: revision})

    async def _surviving_revision(self) -> int | None:
        """Return the revision of the key that this claim created, if it has outlived the revoked claim."""
        if self._created is None:
            return None
        # Only a listing shows when a key was created. A key is the first one with its own prefix.
        target = f"{http_paths.CONSENSUS_KEYS}?limit=1&prefix={encode_key(self._key)}"
        for entry in (await self._members.request("GET", target)).fields()["keys"]:
            if decode_key(entry["key"]) == self._key and entry["created"] == self._created:
                return int(entry["revision"])
        return None

    async def _until_definite[T](self, step: Callable[[], Awaitable[T]]) -> T:
        """Repeat a step until it has a result. Raises LeaseEndedError if the holder's lease is lost first."""
        while True:
            self.check_held()
            with suppress(NotDoneError, UnknownOutcomeError):
                return await step()
            await asyncio.sleep(RETRY_SECONDS)

"""Orders and schedules in the region's consensus, as clients give them, look at them and end them."""

from __future__ import annotations

import hashlib
from collections.abc import AsyncIterator, Iterable, Iterator
from contextlib import asynccontextmanager, suppress
from datetime import datetime
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import Final, TypeVar

from msgspec.structs import replace

from charts_py.contract.access import http_paths
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.api.http.bodies import from_json, to_json
from dwcp_runtime.api.http.problem import StoreAwayError
from dwcp_runtime.api.replication.job_state import KeptReplication, digest
from dwcp_runtime.api.replication.schedules import KeptSchedule
from dwcp_runtime.consensus_client import (
    ABSENT,
    ConflictError,
    ConsensusClient,
    ConsensusError,
    Entry,
    NotDoneError,
    Put,
    UnknownOutcomeError,
)
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.http_error import HttpError, conflict
from dwcp_runtime.process.options import Address

PREFIX: Final = "api/"
"""Of every key of the API: new regions give its certificate the right to these."""

OPEN: Final = f"{PREFIX}orders/open/"
ENDED: Final = f"{PREFIX}orders/ended/"
_TARGETS: Final = f"{PREFIX}orders/targets/"
"""Which open order copies to a place."""
_ONCE: Final = f"{PREFIX}orders/once/"
"""Which order an `Idempotency-Key` made."""
SCHEDULES: Final = f"{PREFIX}schedules/"

REQUEST_SECONDS: Final = 4.0
"""How long one request may take, with all that is tried again. The mesh gives a client's 10 s in all."""

_MOST_TRIES: Final = 5
"""Of a change that others come before."""

_T = TypeVar("_T")


class ReplicationStore:
    """Belongs to one event loop. Close it. `tls`: the folder with the API's certificate; where there is none,
    as in a mesh, members are asked over plain HTTP. What clients ask for raises HttpError where consensus
    is away."""

    def __init__(
        self, place: Address, *, tls: Path, clocks: Clocks, seconds: float = REQUEST_SECONDS
    ) -> None:
        self._place = place
        self._tls = tls
        self._clocks = clocks
        self._seconds = seconds
        self._client: ConsensusClient | None = None

    def client(self) -> ConsensusClient:
        """Raises NotDoneError while the certificate isn't there yet."""
        if self._client is None:
            tls = self._tls if self._tls.is_dir() else None
            scheme = "http" if tls is None else "https"
            try:
                self._client = ConsensusClient(
                    [f"{scheme}://{self._place}"],
                    tls=tls,
                    seconds=self._seconds,
                    heard=partial(self._clocks.hear, "consensus"),
                )
            except UserError as error:
                raise NotDoneError(str(error)) from None
        return self._client

    async def close(self) -> None:
        if self._client is not None:
            await self._client.close()

    async def now(self) -> datetime:
        """The time of an order. Whoever does it may have another clock than this server."""
        if self._clocks.now() is None:
            async with _asking():
                await self.client().get(OPEN)
        return self._clocks.moment()

    async def repeated(self, once: str, said: str) -> KeptReplication | None:
        """The order that was given with this key before. Raises HttpError if its digest is not `said`."""
        async with _asking():
            found = await self.client().get(once)
            if found is None:
                return None
            made = from_json(found.value, dict[str, str])
            if made["digest"] != said:
                raise HttpError(
                    HTTPStatus.UNPROCESSABLE_ENTITY,
                    "Idempotency-Key: this key was already used for a different request",
                    "a new key for each new request",
                )
            return await self.get(made["id"])

    async def place(self, kept: KeptReplication) -> KeptReplication:
        """Keep an order: from then on it is done. Returns the one that was kept with its `once` before, if
        there is one. Raises HttpError if one for the same place is open."""
        writes = opening(kept)
        if kept.once is not None:
            made = {"id": kept.id, "digest": digest(kept.order, kept.replaces)}
            writes.append(Put(kept.once, to_json(made)))
        async with _asking(perhaps_done=True):
            try:
                await self._commit(writes, OPEN + kept.id)
            except ConflictError as error:
                if kept.once is not None and error.revisions.get(kept.once):
                    before = await self.repeated(kept.once, digest(kept.order, kept.replaces))
                    if before is None:
                        raise _not_now("the original job has just expired") from None
                    return before
                first = await self.client().get(target(kept))
                path = http_paths.API_REPLICATIONS + ("" if first is None else f"/{first.value.decode()}")
                raise conflict(
                    f"{kept.target[1]!r} is already being replicated to {kept.target[0]}",
                    f"another name, or GET {path}",
                ) from None
        return kept

    async def get(self, id: str) -> KeptReplication | None:
        """One order, open or ended."""
        async with _asking():
            client = self.client()
            # An open one may end between the two looks, and an ended one never opens again.
            found = await client.get(OPEN + id) or await client.get(ENDED + id)
            return None if found is None else from_json(found.value, KeptReplication)

    async def all(self) -> list[KeptReplication]:
        """In the order in which they were given."""
        async with _asking():
            # Open ones first: one that ends meanwhile is then there twice, and not missing.
            found = [*await self.client().list(OPEN), *await self.client().list(ENDED)]
        known = {kept.id: kept for kept, _ in readable(found, KeptReplication)}
        return sorted(known.values(), key=lambda kept: kept.ordered)

    async def cancel(self, id: str) -> KeptReplication | None:
        """Ask for the end of an order; None: there is none with this id."""
        async with _asking():
            for _ in range(_MOST_TRIES):
                found = await self.client().get(OPEN + id)
                if found is None:
                    return await self.get(id)
                kept = replace(from_json(found.value, KeptReplication), cancelled=True)
                with suppress(ConflictError):
                    await self.client().put(OPEN + id, to_json(kept), if_revision=found.revision)
                    return kept
        raise _not_now("the job is being modified concurrently")

    async def _commit(self, writes: list[Put], own: str) -> None:
        """Several times where nobody knows whether it was done: its own key tells."""
        absent = {write.key: ABSENT for write in writes}
        for tries in range(_MOST_TRIES):
            try:
                await self.client().commit(writes, absent)
            except UnknownOutcomeError:
                if tries == _MOST_TRIES - 1:
                    raise
            except ConflictError as error:
                if error.revisions.get(own):
                    return
                raise
            else:
                return

    async def add_schedule(self, kept: KeptSchedule) -> None:
        """Raises HttpError if there is one for the same place."""
        async with _asking(perhaps_done=True):
            try:
                await self.client().put(SCHEDULES + kept.id, to_json(kept), if_revision=ABSENT)
            except ConflictError:
                path = f"{http_paths.API_SCHEDULES}/{kept.id}"
                words = "a schedule for this destination already exists"
                raise conflict(words, f"another name, or DELETE {path} first") from None

    async def schedules(self) -> list[KeptSchedule]:
        """By the time of their next run."""
        async with _asking():
            found = readable(await self.client().list(SCHEDULES), KeptSchedule)
            return sorted((kept for kept, _ in found), key=lambda kept: kept.next)

    async def schedule(self, id: str) -> KeptSchedule | None:
        async with _asking():
            found = await self.client().get(SCHEDULES + id)
            return None if found is None else from_json(found.value, KeptSchedule)

    async def end_schedule(self, id: str) -> bool:
        """Whether it was there."""
        async with _asking(perhaps_done=True):
            return await self.client().delete(SCHEDULES + id)


def readable(entries: Iterable[Entry], of: type[_T]) -> Iterator[tuple[_T, Entry]]:
    """What a listing has. An entry that a later version has written otherwise is left to its servers."""
    for entry in entries:
        with suppress(ValueError):
            yield from_json(entry.value, of), entry


def opening(kept: KeptReplication) -> list[Put]:
    """What keeps a new order, if none of these keys is there."""
    return [Put(OPEN + kept.id, to_json(kept)), Put(target(kept), kept.id.encode())]


def target(kept: KeptReplication) -> str:
    """The key that only one open order for the same place can have."""
    return _TARGETS + _hashed(*kept.target)


def once(by: str, key: str) -> str:
    """The key that keeps an `Idempotency-Key` of somebody."""
    return _ONCE + _hashed(by, key)


def schedule_id(region: str, name: str) -> str:
    """One for each place that is copied to."""
    return _hashed(region, name)[:16]


def _hashed(*words: str) -> str:
    """Words of any length and kind as a part of a key."""
    return hashlib.sha256(to_json(words)).hexdigest()


@asynccontextmanager
async def _asking(*, perhaps_done: bool = False) -> AsyncIterator[None]:
    """Tells clients that consensus doesn't answer."""
    try:
        yield
    except ConsensusError as error:
        unknown = perhaps_done and isinstance(error, UnknownOutcomeError)
        raise _not_now(str(error), perhaps_done=unknown) from None


def _not_now(why: str, *, perhaps_done: bool = False) -> StoreAwayError:
    first = (
        f"a retry after you check GET {http_paths.API_REPLICATIONS}, because the request may have succeeded"
    )
    return StoreAwayError(
        HTTPStatus.SERVICE_UNAVAILABLE,
        f"the region's consensus cluster cannot store replication jobs right now: {why}",
        first if perhaps_done else "a retry",
        headers={"Retry-After": "5"},
    )

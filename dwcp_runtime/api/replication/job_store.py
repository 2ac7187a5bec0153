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
from dwcp_runtime.api.http.problem import StoreUnavailableError
from dwcp_runtime.api.replication.job_state import JobRecord, request_digest
from dwcp_runtime.api.replication.schedules import ScheduleRecord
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

KEY_PREFIX: Final = "api/"
"""Of every key of the API: new regions give its certificate the right to these."""

OPEN_PREFIX: Final = f"{KEY_PREFIX}orders/open/"
ENDED_PREFIX: Final = f"{KEY_PREFIX}orders/ended/"
_TARGETS_PREFIX: Final = f"{KEY_PREFIX}orders/targets/"
"""Which open order copies to a place."""
_IDEMPOTENCY_PREFIX: Final = f"{KEY_PREFIX}orders/once/"
"""Which order an `Idempotency-Key` made."""
SCHEDULES_PREFIX: Final = f"{KEY_PREFIX}schedules/"

REQUEST_TIMEOUT_SECONDS: Final = 4.0
"""How long one request may take, with all that is tried again. The mesh gives a client's 10 s in all."""

_MAX_WRITE_ATTEMPTS: Final = 5
"""Of a change that others come before."""

_T = TypeVar("_T")


class JobStore:
    """Belongs to one event loop. Close it. `tls`: the folder with the API's certificate; where there is none,
    as in a mesh, members are asked over plain HTTP. What clients ask for raises HttpError where consensus
    is away."""

    def __init__(
        self, address: Address, *, tls: Path, clocks: Clocks, timeout_seconds: float = REQUEST_TIMEOUT_SECONDS
    ) -> None:
        self._address = address
        self._tls = tls
        self._clocks = clocks
        self._timeout_seconds = timeout_seconds
        self._client: ConsensusClient | None = None

    def client(self) -> ConsensusClient:
        """Raises NotDoneError while the certificate isn't there yet."""
        if self._client is None:
            tls = self._tls if self._tls.is_dir() else None
            scheme = "http" if tls is None else "https"
            try:
                self._client = ConsensusClient(
                    [f"{scheme}://{self._address}"],
                    tls=tls,
                    seconds=self._timeout_seconds,
                    heard=partial(self._clocks.observe, "consensus"),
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
            async with _translate_errors():
                await self.client().get(OPEN_PREFIX)
        return self._clocks.now_datetime()

    async def find_duplicate(self, etcd_key: str, expected_digest: str) -> JobRecord | None:
        """The order that was given with this key before. Raises HttpError if its digest is not `said`."""
        async with _translate_errors():
            entry = await self.client().get(etcd_key)
            if entry is None:
                return None
            saved = from_json(entry.value, dict[str, str])
            if saved["digest"] != expected_digest:
                raise HttpError(
                    HTTPStatus.UNPROCESSABLE_ENTITY,
                    "Idempotency-Key: this key was already used for a different request",
                    "a new key for each new request",
                )
            return await self.get(saved["id"])

    async def create(self, job: JobRecord) -> JobRecord:
        """Keep an order: from then on it is done. Returns the one that was kept with its `once` before, if
        there is one. Raises HttpError if one for the same place is open."""
        writes = creation_writes(job)
        if job.once is not None:
            saved = {"id": job.id, "digest": request_digest(job.order, job.replaces)}
            writes.append(Put(job.once, to_json(saved)))
        async with _translate_errors(may_have_succeeded=True):
            try:
                await self._create_keys(writes, OPEN_PREFIX + job.id)
            except ConflictError as error:
                if job.once is not None and error.revisions.get(job.once):
                    duplicate = await self.find_duplicate(job.once, request_digest(job.order, job.replaces))
                    if duplicate is None:
                        raise _unavailable("the original job has just expired") from None
                    return duplicate
                holder = await self.client().get(target_key(job))
                path = http_paths.API_REPLICATIONS + ("" if holder is None else f"/{holder.value.decode()}")
                raise conflict(
                    f"{job.target[1]!r} is already being replicated to {job.target[0]}",
                    f"another name, or GET {path}",
                ) from None
        return job

    async def get(self, id: str) -> JobRecord | None:
        """One order, open or ended."""
        async with _translate_errors():
            client = self.client()
            # An open one may end between the two looks, and an ended one never opens again.
            entry = await client.get(OPEN_PREFIX + id) or await client.get(ENDED_PREFIX + id)
            return None if entry is None else from_json(entry.value, JobRecord)

    async def list_jobs(self) -> list[JobRecord]:
        """In the order in which they were given."""
        async with _translate_errors():
            # Open ones first: one that ends meanwhile is then there twice, and not missing.
            entries = [*await self.client().list(OPEN_PREFIX), *await self.client().list(ENDED_PREFIX)]
        jobs = {job.id: job for job, _ in decode_entries(entries, JobRecord)}
        return sorted(jobs.values(), key=lambda job: job.ordered)

    async def cancel(self, id: str) -> JobRecord | None:
        """Ask for the end of an order; None: there is none with this id."""
        async with _translate_errors():
            for _ in range(_MAX_WRITE_ATTEMPTS):
                entry = await self.client().get(OPEN_PREFIX + id)
                if entry is None:
                    return await self.get(id)
                job = replace(from_json(entry.value, JobRecord), cancelled=True)
                with suppress(ConflictError):
                    await self.client().put(OPEN_PREFIX + id, to_json(job), if_revision=entry.revision)
                    return job
        raise _unavailable("the job is being modified concurrently")

    async def _create_keys(self, writes: list[Put], job_key: str) -> None:
        """Several times where nobody knows whether it was done: its own key tells."""
        absent = {write.key: ABSENT for write in writes}
        for attempt in range(_MAX_WRITE_ATTEMPTS):
            try:
                await self.client().commit(writes, absent)
            except UnknownOutcomeError:
                if attempt == _MAX_WRITE_ATTEMPTS - 1:
                    raise
            except ConflictError as error:
                if error.revisions.get(job_key):
                    return
                raise
            else:
                return

    async def add_schedule(self, schedule: ScheduleRecord) -> None:
        """Raises HttpError if there is one for the same place."""
        async with _translate_errors(may_have_succeeded=True):
            try:
                await self.client().put(SCHEDULES_PREFIX + schedule.id, to_json(schedule), if_revision=ABSENT)
            except ConflictError:
                path = f"{http_paths.API_SCHEDULES}/{schedule.id}"
                message = "a schedule for this destination already exists"
                raise conflict(message, f"another name, or DELETE {path} first") from None

    async def list_schedules(self) -> list[ScheduleRecord]:
        """By the time of their next run."""
        async with _translate_errors():
            decoded = decode_entries(await self.client().list(SCHEDULES_PREFIX), ScheduleRecord)
            return sorted((schedule for schedule, _ in decoded), key=lambda schedule: schedule.next)

    async def get_schedule(self, id: str) -> ScheduleRecord | None:
        async with _translate_errors():
            entry = await self.client().get(SCHEDULES_PREFIX + id)
            return None if entry is None else from_json(entry.value, ScheduleRecord)

    async def delete_schedule(self, id: str) -> bool:
        """Whether it was there."""
        async with _translate_errors(may_have_succeeded=True):
            return await self.client().delete(SCHEDULES_PREFIX + id)


def decode_entries(entries: Iterable[Entry], model: type[_T]) -> Iterator[tuple[_T, Entry]]:
    """What a listing has. An entry that a later version has written otherwise is left to its servers."""
    for entry in entries:
        with suppress(ValueError):
            yield from_json(entry.value, model), entry


def creation_writes(job: JobRecord) -> list[Put]:
    """What keeps a new order, if none of these keys is there."""
    return [Put(OPEN_PREFIX + job.id, to_json(job)), Put(target_key(job), job.id.encode())]


def target_key(job: JobRecord) -> str:
    """The key that only one open order for the same place can have."""
    return _TARGETS_PREFIX + _hash(*job.target)


def idempotency_etcd_key(by: str, key: str) -> str:
    """The key that keeps an `Idempotency-Key` of somebody."""
    return _IDEMPOTENCY_PREFIX + _hash(by, key)


def schedule_id(region: str, name: str) -> str:
    """One for each place that is copied to."""
    return _hash(region, name)[:16]


def _hash(*parts: str) -> str:
    """Words of any length and kind as a part of a key."""
    return hashlib.sha256(to_json(parts)).hexdigest()


@asynccontextmanager
async def _translate_errors(*, may_have_succeeded: bool = False) -> AsyncIterator[None]:
    """Tells clients that consensus doesn't answer."""
    try:
        yield
    except ConsensusError as error:
        unknown = may_have_succeeded and isinstance(error, UnknownOutcomeError)
        raise _unavailable(str(error), may_have_succeeded=unknown) from None


def _unavailable(reason: str, *, may_have_succeeded: bool = False) -> StoreUnavailableError:
    check_first = (
        f"a retry after you check GET {http_paths.API_REPLICATIONS}, because the request may have succeeded"
    )
    return StoreUnavailableError(
        HTTPStatus.SERVICE_UNAVAILABLE,
        f"the region's consensus cluster cannot store replication jobs right now: {reason}",
        check_first if may_have_succeeded else "a retry",
        headers={"Retry-After": "5"},
    )

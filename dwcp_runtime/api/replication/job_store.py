"""Create, read and cancel replication jobs and schedules in the region's consensus (etcd) cluster."""

from __future__ import annotations

import hashlib
from collections.abc import AsyncIterator, Iterable, Iterator
from contextlib import asynccontextmanager, suppress
from datetime import datetime
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from charts_py.contract import path_checks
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
    Delete,
    Entry,
    NotDoneError,
    Put,
    UnknownOutcomeError,
)
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.http_error import HttpError, conflict
from dwcp_runtime.process.options import Address

KEY_PREFIX: Final = "api/"
"""The prefix of all keys of the API. New regions grant the API's certificate access to it."""

OPEN_PREFIX: Final = f"{KEY_PREFIX}orders/open/"
ENDED_PREFIX: Final = f"{KEY_PREFIX}orders/ended/"
_TARGETS_PREFIX: Final = f"{KEY_PREFIX}orders/targets/"
"""Maps a destination to the open job that writes to it."""
_IDEMPOTENCY_PREFIX: Final = f"{KEY_PREFIX}orders/once/"
"""Maps an `Idempotency-Key` to the job that it created."""
SCHEDULES_PREFIX: Final = f"{KEY_PREFIX}schedules/"
_SCHEDULE_DELETIONS_KEY: Final = f"{KEY_PREFIX}schedule-deletions"
"""Rewritten with every deletion of a schedule. A creation depends on its revision, so that a delayed request
cannot bring a deleted schedule back.
"""

REQUEST_TIMEOUT_SECONDS: Final = 4.0
"""The timeout of one etcd request, including retries. The service mesh allows a client's request 10 s in
total.
"""

_MAX_WRITE_ATTEMPTS: Final = 5
"""The limit on attempts at a write that conflicts or has an unknown outcome."""


class JobStore:
    """The replication jobs and schedules in etcd.

    Use it on one event loop, and call `close` when you are done.

    `tls` is the directory with the API's client certificate. If it does not exist, as in a service mesh, the
    members are contacted over plain HTTP. The methods that serve API requests raise HttpError if the
    consensus cluster is unavailable.
    """

    def __init__(
        self, address: Address, *, tls: Path, clocks: Clocks, timeout_seconds: float = REQUEST_TIMEOUT_SECONDS
    ) -> None:
        self._address = address
        self._tls = tls
        self._clocks = clocks
        self._timeout_seconds = timeout_seconds
        self._client: ConsensusClient | None = None

    def client(self) -> ConsensusClient:
        """Return the consensus client, or raise NotDoneError if the certificate is not available yet."""
        if self._client is None:
            tls = self._tls if path_checks.is_dir(self._tls) else None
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
        """Return the region's time for dating a job.

        The server that runs the job may have a different clock.
        """
        if self._clocks.now() is None:
            async with _translate_errors():
                await self.client().get(OPEN_PREFIX)
        return self._clocks.now_datetime()

    async def find_duplicate(self, etcd_key: str, expected_digest: str) -> JobRecord | None:
        """Return the job that was already created with this idempotency key, if any.

        Raises:
            HttpError: The key was used for a different request.
        """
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
        """Store a new job, which the worker will then run.

        Returns:
            The job, or the earlier one with the same idempotency key.

        Raises:
            HttpError: Another open job has the same destination.
        """
        writes = creation_writes(job)
        if job.once is not None:
            saved = {"id": job.id, "digest": request_digest(job.order, job.replaces)}
            writes.append(Put(job.once, to_json(saved)))
        async with _translate_errors(may_have_succeeded=True):
            try:
                await self._create_keys(writes, job)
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
        """Return the open or finished job with this ID, if any."""
        async with _translate_errors():
            return await read_job(self.client(), id)

    async def list_jobs(self) -> list[JobRecord]:
        """Return all jobs in order of creation."""
        async with _translate_errors():
            # List open jobs first, so that a job that finishes in between appears twice instead of not at
            # all.
            entries = [*await self.client().list(OPEN_PREFIX), *await self.client().list(ENDED_PREFIX)]
        jobs = {job.id: job for job, _ in decode_entries(entries, JobRecord)}
        return sorted(jobs.values(), key=lambda job: job.ordered)

    async def cancel(self, id: str) -> JobRecord | None:
        """Request the cancellation of a job. Return the job, or None if it does not exist."""
        async with _translate_errors(may_have_succeeded=True):
            for _ in range(_MAX_WRITE_ATTEMPTS):
                entry = await self.client().get(OPEN_PREFIX + id)
                if entry is None:
                    return await self.get(id)
                job = replace(from_json(entry.value, JobRecord), cancelled=True)
                with suppress(ConflictError):
                    await self.client().put(OPEN_PREFIX + id, to_json(job), if_revision=entry.revision)
                    return job
        raise _unavailable("the job is being modified concurrently")

    async def _create_keys(self, writes: list[Put], job: JobRecord) -> None:
        """Create a job's keys atomically, and retry if the outcome is unknown.

        A conflict on the open or the finished job shows that an earlier attempt succeeded.
        """
        job_keys = {OPEN_PREFIX + job.id, ENDED_PREFIX + job.id}
        # The written keys are absent again once the job has finished. Without the condition on the finished
        # job, a delayed attempt would run it a second time.
        absent = dict.fromkeys([*(write.key for write in writes), ENDED_PREFIX + job.id], ABSENT)
        for attempt in range(_MAX_WRITE_ATTEMPTS):
            try:
                await self.client().commit(writes, absent)
            except UnknownOutcomeError:
                if attempt == _MAX_WRITE_ATTEMPTS - 1:
                    raise
            except ConsensusError as error:
                conflicts = error.revisions.keys() if isinstance(error, ConflictError) else set[str]()
                if conflicts & job_keys:
                    return
                if attempt == 0 or job.once in conflicts:
                    raise
                # Even a busy destination may be free by the time that the earlier attempt arrives.
                raise UnknownOutcomeError(f"an attempt was not confirmed, and then {error}") from error
            else:
                return

    async def add_schedule(self, schedule: ScheduleRecord) -> None:
        """Store a new schedule, or raise HttpError if its destination already has one."""
        key = SCHEDULES_PREFIX + schedule.id
        async with _translate_errors(may_have_succeeded=True):
            for _ in range(_MAX_WRITE_ATTEMPTS):
                deletions = await self.client().get(_SCHEDULE_DELETIONS_KEY)
                revisions = {
                    key: ABSENT,
                    _SCHEDULE_DELETIONS_KEY: ABSENT if deletions is None else deletions.revision,
                }
                try:
                    await self.client().commit([Put(key, to_json(schedule))], revisions)
                except ConflictError as error:
                    if key in error.revisions:
                        path = f"{http_paths.API_SCHEDULES}/{schedule.id}"
                        message = "a schedule for this destination already exists"
                        raise conflict(message, f"another name, or DELETE {path} first") from None
                else:
                    return
        raise _unavailable("other schedules are being deleted concurrently")

    async def list_schedules(self) -> list[ScheduleRecord]:
        """Return all schedules, sorted by the time of their next run."""
        async with _translate_errors():
            decoded = decode_entries(await self.client().list(SCHEDULES_PREFIX), ScheduleRecord)
            return sorted((schedule for schedule, _ in decoded), key=lambda schedule: schedule.next)

    async def get_schedule(self, id: str) -> ScheduleRecord | None:
        async with _translate_errors():
            entry = await self.client().get(SCHEDULES_PREFIX + id)
            return None if entry is None else from_json(entry.value, ScheduleRecord)

    async def delete_schedule(self, id: str) -> bool:
        """Delete a schedule, and return True if it existed."""
        key = SCHEDULES_PREFIX + id
        async with _translate_errors(may_have_succeeded=True):
            for _ in range(_MAX_WRITE_ATTEMPTS):
                entry = await self.client().get(key)
                if entry is None:
                    return False
                # With the condition, a delayed request cannot delete a later schedule for this destination.
                with suppress(ConflictError):
                    writes = (Delete(key), Put(_SCHEDULE_DELETIONS_KEY, b""))
                    await self.client().commit(writes, {key: entry.revision})
                    return True
        raise _unavailable("the schedule is being modified concurrently")


async def read_job(client: ConsensusClient, id: str) -> JobRecord | None:
    """Return the open or finished job with this ID, if any."""
    # Read in this order: a job can finish between the two reads, but a finished job never reopens.
    entry = await client.get(OPEN_PREFIX + id) or await client.get(ENDED_PREFIX + id)
    return None if entry is None else from_json(entry.value, JobRecord)


def decode_entries[T](entries: Iterable[Entry], model: type[T]) -> Iterator[tuple[T, Entry]]:
    """Yield each decodable value with its entry.

    Entries in a later version's format are left to its servers.
    """
    for entry in entries:
        with suppress(ValueError):
            yield from_json(entry.value, model), entry


def creation_writes(job: JobRecord) -> list[Put]:
    """Return the writes that create a job. Commit them only if none of their keys exists."""
    return [Put(OPEN_PREFIX + job.id, to_json(job)), Put(target_key(job), job.id.encode())]


def target_key(job: JobRecord) -> str:
    """Return the key that reserves the job's destination while the job is open."""
    return _TARGETS_PREFIX + _hash(*job.target)


def idempotency_etcd_key(by: str, key: str) -> str:
    """Return the etcd key that records the `Idempotency-Key` of the caller `by`."""
    return _IDEMPOTENCY_PREFIX + _hash(by, key)


def schedule_id(region: str, name: str) -> str:
    """Derive a schedule's ID from its destination, so that each destination has at most one schedule."""
    return _hash(region, name)[:16]


def _hash(*parts: str) -> str:
    """Hash arbitrary strings into a fixed-length key segment."""
    return hashlib.sha256(to_json(parts)).hexdigest()


@asynccontextmanager
async def _translate_errors(*, may_have_succeeded: bool = False) -> AsyncIterator[None]:
    """Turn consensus errors into 503 responses."""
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

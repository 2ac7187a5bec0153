"""The `/v1/replications` and `/v1/schedules` routes.

A replication job copies a disk image between this region and another, and a schedule creates such jobs at an
interval. Both are saved in the consensus cluster. The replica store performs the transfers and reports their
progress.
"""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine, Iterable
from http import HTTPStatus
from secrets import token_hex
from types import NoneType
from typing import Annotated, Any, Final

from aiohttp import web
from msgspec import Meta, Struct
from msgspec.structs import replace

from charts_py.contract.access import http_paths
from dwcp_runtime.api.auth.guard import CALLER
from dwcp_runtime.api.http.bodies import TEXT, Representations, json_response
from dwcp_runtime.api.http.routes import NO_CONTENT, ResponseSpec, Routes
from dwcp_runtime.api.models import text_format
from dwcp_runtime.api.models.images import (
    Replication,
    ReplicationRequest,
    Replications,
    StoredTransfers,
    transfer_request,
)
from dwcp_runtime.api.replica_store import ReplicaStoreClient
from dwcp_runtime.api.replication import job_state, job_store, schedules
from dwcp_runtime.api.replication.job_state import DEFAULT_JOB_TIMEOUT, JobRecord, job_id_of, request_digest
from dwcp_runtime.api.replication.job_store import JobStore, schedule_id
from dwcp_runtime.api.replication.schedules import Schedule, ScheduleRecord, ScheduleRequest, Schedules
from dwcp_runtime.process import logs, traces
from dwcp_runtime.process.http_client import child_path
from dwcp_runtime.process.http_error import HttpError, bad_request, not_found
from dwcp_runtime.process.trace_definitions import PARENT_HEADER
from dwcp_runtime.transport.file_version import ANYTHING, NOTHING, TAG

PROGRESS_TIMEOUT_SECONDS: Final = 2.0
"""How long to wait for the replica store's view of a job, which can be described without it."""

_JOB_PATH: Final = http_paths.API_REPLICATIONS + "/{id}"
_SCHEDULE_PATH: Final = http_paths.API_SCHEDULES + "/{id}"

_log = logs.logger("api")


class Guards(Struct, frozen=True, kw_only=True, rename="kebab"):
    """The idempotency and precondition headers of `POST /v1/replications`."""

    idempotency_key: Annotated[str, Meta(max_length=255)] | None = None
    if_none_match: str | None = None
    if_match: str | None = None

    @property
    def replaces(self) -> str | None:
        """The precondition on the destination image, or None if the client set none.

        Raises:
            HttpError: The headers are invalid or contradict each other.
        """
        if self.if_none_match is None and self.if_match is None:
            return None
        if self.if_match is None and str(self.if_none_match).strip() == "*":
            return NOTHING
        if self.if_none_match is None:
            tag = str(self.if_match).strip()
            if tag == "*":
                return ANYTHING
            if tag[:1] == tag[-1:] == '"' and TAG.fullmatch(tag[1:-1]):
                return tag[1:-1]
        raise bad_request(
            "invalid value or combination of If-None-Match and If-Match",
            'one of If-None-Match: *, If-Match: *, or If-Match: "TAG" with the tag of the destination image',
        )


def add_routes(routes: Routes, store: ReplicaStoreClient, jobs: JobStore) -> None:
    _add_replication_routes(routes, store, jobs)
    _add_schedule_routes(routes, store, jobs)


def _add_replication_routes(routes: Routes, store: ReplicaStoreClient, jobs: JobStore) -> None:
    @routes.add("GET", http_paths.API_REPLICATIONS, ResponseSpec(model=Replications, media_types=(TEXT,)))
    async def replications(request: web.BaseRequest) -> web.Response:
        """List active and recent replication jobs. Both outgoing and incoming jobs are included."""
        (_, stored), records_or_error = await asyncio.gather(
            store.request("GET", http_paths.DWCP_TRANSFERS, StoredTransfers),
            _result_or_error(jobs.list_jobs()),
        )
        records, error = (
            ([], str(records_or_error))
            if isinstance(records_or_error, HttpError)
            else (records_or_error, None)
        )
        listing = Replications(replications=_merge(records, stored.transfers), error=error)
        return Representations(listing, text_format.format_replications(listing)).negotiate(request)

    @routes.add(
        "POST",
        http_paths.API_REPLICATIONS,
        {HTTPStatus.CREATED: ResponseSpec(model=Replication)},
        headers=Guards,
        body=ReplicationRequest,
    )
    async def replicate(request: web.BaseRequest, headers: Guards, body: ReplicationRequest) -> web.Response:
        """Replicate a disk image to another region.

        The response is sent as soon as the job is stored, and `Location` is the job's URL. Requests with the
        same `Idempotency-Key` create only one job. `If-None-Match: *` and `If-Match` are checked against the
        destination image at the moment when it would be replaced.
        """
        replaces, by, key = headers.replaces, request[CALLER].name, headers.idempotency_key
        etcd_key = None if key is None else job_store.idempotency_etcd_key(by, key)
        job = (
            None if etcd_key is None else await jobs.find_duplicate(etcd_key, request_digest(body, replaces))
        )
        if job is None:
            path = child_path(http_paths.DWCP_TRANSFERS, "check")
            await store.request(
                "PUT", path, NoneType, query={"check": ""}, json_body=transfer_request(body, replaces)
            )
            now = await jobs.now()
            if body.until is not None and body.until <= now:
                message = f"until: this time is in the past; the region's time is {now:%Y-%m-%dT%H:%M:%SZ}"
                raise bad_request(message, "a time in the future")
            until = body.until or now + DEFAULT_JOB_TIMEOUT
            new_job = JobRecord(
                id=token_hex(8),
                order=body,
                by=by,
                ordered=now,
                until=until,
                replaces=replaces,
                once=etcd_key,
                trace=traces.headers().get(PARENT_HEADER),
            )
            job = await jobs.create(new_job)
            logs.event(_log, "replication-ordered", id=job.id, image=body.image, region=body.region, by=by)
        location = child_path(http_paths.API_REPLICATIONS, job.id)
        return json_response(job_state.to_response(job.initial), HTTPStatus.CREATED, {"Location": location})

    @routes.add("GET", _JOB_PATH, ResponseSpec(model=Replication))
    async def replication(_request: web.BaseRequest, id: str) -> web.Response:
        """Get the progress or result of a replication job."""
        job = await _result_or_error(jobs.get(job_id_of(id)))
        if isinstance(job, JobRecord):
            return json_response(job_state.to_response(job, await _latest_attempt(store, job)))
        return json_response(*await _request_untracked_transfer(store, "GET", id, job))

    @routes.add(
        "DELETE",
        _JOB_PATH,
        {
            HTTPStatus.ACCEPTED: ResponseSpec(model=Replication),
            HTTPStatus.OK: ResponseSpec(model=Replication, description="The job had already finished"),
        },
    )
    async def cancel_replication(request: web.BaseRequest, id: str) -> web.Response:
        """Cancel an outgoing replication job. The destination region discards the partial image."""
        job = await _result_or_error(jobs.cancel(job_id_of(id)))
        if isinstance(job, JobRecord):
            status = int(HTTPStatus.ACCEPTED if job.ended is None else HTTPStatus.OK)
            result = job_state.to_response(job, await _latest_attempt(store, job))
        else:
            result, status = await _request_untracked_transfer(store, "DELETE", id, job)
        logs.event(_log, "replication-cancel-asked", id=id, by=request[CALLER].name)
        return json_response(result, status)


def _add_schedule_routes(routes: Routes, store: ReplicaStoreClient, jobs: JobStore) -> None:
    @routes.add("GET", http_paths.API_SCHEDULES, ResponseSpec(model=Schedules))
    async def list_schedules(_request: web.BaseRequest) -> web.Response:
        """List the replication schedules. Each one includes its next and its latest run."""
        jobs_by_id = {each.id: each for each in await jobs.list_jobs()}
        listed = (
            schedules.schedule_response(stored, jobs_by_id.get(stored.last or ""))
            for stored in await jobs.list_schedules()
        )
        return json_response(Schedules(schedules=tuple(listed)))

    @routes.add(
        "POST",
        http_paths.API_SCHEDULES,
        {HTTPStatus.CREATED: ResponseSpec(model=Schedule)},
        body=ScheduleRequest,
    )
    async def schedule(request: web.BaseRequest, body: ScheduleRequest) -> web.Response:
        """Create a replication schedule. The first run starts immediately."""
        by = request[CALLER].name
        path = child_path(http_paths.DWCP_TRANSFERS, "check")
        trial_request = transfer_request(schedules.job_request(body, body.keep))
        await store.request("PUT", path, NoneType, query={"check": ""}, json_body=trial_request)
        id = schedule_id(body.region, body.name or body.image)
        stored = ScheduleRecord(id=id, wish=body, by=by, next=await jobs.now())
        await jobs.add_schedule(stored)
        logs.event(_log, "schedule-made", id=stored.id, image=body.image, region=body.region, by=by)
        headers = {"Location": child_path(http_paths.API_SCHEDULES, stored.id)}
        return json_response(schedules.schedule_response(stored, None), HTTPStatus.CREATED, headers)

    @routes.add("GET", _SCHEDULE_PATH, ResponseSpec(model=Schedule))
    async def one_schedule(_request: web.BaseRequest, id: str) -> web.Response:
        """Get a replication schedule.

        It includes the time of the next run and the result of the latest one.
        """
        stored = await jobs.get_schedule(id)
        if stored is None:
            raise _schedule_not_found(id)
        last = None if stored.last is None else await jobs.get(stored.last)
        return json_response(schedules.schedule_response(stored, last))

    @routes.add("DELETE", _SCHEDULE_PATH, NO_CONTENT)
    async def end_schedule(request: web.BaseRequest, id: str) -> web.Response:
        """Delete a replication schedule. A run in progress continues, and existing replicas are kept."""
        if not await jobs.delete_schedule(id):
            raise _schedule_not_found(id)
        logs.event(_log, "schedule-ended", id=id, by=request[CALLER].name)
        return web.Response(status=HTTPStatus.NO_CONTENT)


def _schedule_not_found(id: str) -> HttpError:
    return not_found(
        f"schedule {id[:64]!r} not found", f"a schedule listed by GET {http_paths.API_SCHEDULES}"
    )


async def _request_untracked_transfer(
    store: ReplicaStoreClient, method: str, id: str, lookup_error: HttpError | None
) -> tuple[Replication, int]:
    """Send a request to the replica store for a transfer that has no job in this API.

    `lookup_error` is set if the job lookup failed. It then takes precedence over the replica store's error,
    because the job may exist.
    """
    try:
        status, transfer = await store.request(method, child_path(http_paths.DWCP_TRANSFERS, id), Replication)
    except HttpError as error:
        raise (lookup_error or error) from None
    return transfer, status


async def _latest_attempt(store: ReplicaStoreClient, job: JobRecord) -> Replication | None:
    """Return the replica store's view of the job's running attempt, or None if it is not available."""
    if job.ended is not None or not job.trying:
        return None
    path = child_path(http_paths.DWCP_TRANSFERS, job.transfer_id)
    try:
        async with asyncio.timeout(PROGRESS_TIMEOUT_SECONDS):
            _, attempt = await store.request("GET", path, Replication)
    except (HttpError, TimeoutError):
        return None
    return attempt


async def _result_or_error[T](coroutine: Coroutine[Any, Any, T]) -> T | HttpError:
    try:
        return await coroutine
    except HttpError as error:
        return error


def _merge(jobs: Iterable[JobRecord], transfers: Iterable[Replication]) -> tuple[Replication, ...]:
    """Return the jobs with the progress of their transfers, followed by the transfers that have no job."""
    by_id = {each.id: each for each in transfers}
    tracked = {job.id: job_state.to_response(job, by_id.get(job.transfer_id)) for job in jobs}
    untracked = [
        replace(each, id=job_id_of(id)) for id, each in by_id.items() if job_id_of(id) not in tracked
    ]
    return (*tracked.values(), *untracked)

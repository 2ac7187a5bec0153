"""Run the stored replication jobs and schedules.

One API server of the region is elected to do this, and its successor resumes where it stopped. Each attempt
is recorded in etcd before it is sent to the replica store, under an ID that the store starts only once. A new
leader can therefore repeat the request safely. A former leader that was paused does no harm, because every
write is conditional on its fencing token.

Up to 16 jobs run at a time for each destination region.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from http import HTTPStatus
from secrets import token_hex
from typing import Final

from charts_py.contract.access import http_paths
from dwcp_runtime.api.http.bodies import to_json
from dwcp_runtime.api.models.images import Replication, StoredTransfers, transfer_request
from dwcp_runtime.api.replica_store import ReplicaStoreClient
from dwcp_runtime.api.replication import job_state, schedules
from dwcp_runtime.api.replication.job_state import JobRecord, StoreAction, advance_job
from dwcp_runtime.api.replication.job_store import (
    ENDED_PREFIX,
    KEY_PREFIX,
    OPEN_PREFIX,
    SCHEDULES_PREFIX,
    JobStore,
    creation_writes,
    decode_entries,
    read_job,
    target_key,
)
from dwcp_runtime.api.replication.schedules import ScheduleRecord
from dwcp_runtime.consensus_client import ABSENT, ConflictError, ConsensusError, Delete, Lease, Put
from dwcp_runtime.process import logs, traces
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.http_client import child_path
from dwcp_runtime.process.http_error import HttpError

LEADER_KEY: Final = f"{KEY_PREFIX}orders/leader"

POLL_INTERVAL_SECONDS: Final = 1.0
"""The interval between passes over the open jobs."""

CLEANUP_INTERVAL_SECONDS: Final = 30.0
"""The interval between passes that also cover finished jobs."""

FINISHED_JOB_RETENTION: Final = timedelta(days=1)
"""How long a finished job is retained."""

_log = logs.logger("orders")


class ReplicationWorker:
    """Competes for leadership and, while it leads, advances all jobs.

    Args:
        clocks: The clock tracker that `job_store` and `store` feed with their responses.
        name: Identifies this server in the leader key.
        report_failing: Called with the number of failing jobs.
    """

    def __init__(
        self,
        job_store: JobStore,
        store: ReplicaStoreClient,
        clocks: Clocks,
        *,
        name: str,
        report_failing: Callable[[int], None] = lambda _: None,
        poll_seconds: float = POLL_INTERVAL_SECONDS,
    ) -> None:
        self._report_failing = report_failing
        self._job_store = job_store
        self._store = store
        self._name = name
        self._poll_seconds = poll_seconds
        self._next_cleanup = 0.0
        self._clocks = clocks
        self._clock_problems: list[str] = []

    async def run(self) -> None:
        while True:
            try:
                async with await self._job_store.client().lease() as lease:
                    await self._lead(lease, await lease.take(LEADER_KEY, self._name.encode(), wait=True))
            except ConsensusError as error:
                logs.event(_log, "orders-wait", level=logging.DEBUG, error=str(error))
            except Exception as error:
                # One unreadable job must not stop the server.
                logs.fault(_log, "orders-fault", error)
            finally:
                self._report_failing(0)
            await asyncio.sleep(self._poll_seconds)

    async def _lead(self, lease: Lease, token: int) -> None:
        logs.event(_log, "orders-taken-up", token=token)
        while lease.held:
            try:
                await self.start_scheduled_jobs(token)
                await self.advance(token)
                if time.monotonic() >= self._next_cleanup:
                    await self.clean_up(token)
                    self._next_cleanup = time.monotonic() + CLEANUP_INTERVAL_SECONDS
            except ConflictError as error:
                if error.revisions.get(LEADER_KEY) not in (None, token):
                    return
            await asyncio.sleep(self._poll_seconds)

    async def start_scheduled_jobs(self, token: int) -> None:
        """Create a job for each schedule that is due.

        Raises:
            ConsensusError: etcd is unavailable, or this worker is no longer the leader.
        """
        entries = list(decode_entries(await self._job_store.client().list(SCHEDULES_PREFIX), ScheduleRecord))
        if not entries or (now := await self._now()) is None:
            return
        for schedule, entry in entries:
            if not schedules.is_due(schedule, now):
                continue
            if schedule.next > now:
                fields = {"id": schedule.id, "next": schedule.next.isoformat()}
                logs.event(_log, "schedule-dated-wrong", level=logging.WARNING, **fields)
            try:
                last = await read_job(self._job_store.client(), schedule.last) if schedule.last else None
            except ValueError:
                # A job in a later version's format is left to its servers.
                continue
            updated, job = schedules.start_run(schedule, now, token_hex(8), last)
            writes = creation_writes(job)
            revisions = {
                **{write.key: ABSENT for write in writes},
                entry.key: entry.revision,
                LEADER_KEY: token,
            }
            try:
                await self._job_store.client().commit([*writes, Put(entry.key, to_json(updated))], revisions)
            except ConflictError as error:
                if LEADER_KEY in error.revisions:
                    raise
                # The previous run or a manually created job is still writing to this destination.

    async def advance(self, token: int) -> None:
        """Take the next step for each open job.

        Raises:
            ConsensusError: etcd is unavailable, or a write conflicted.
        """
        listing = await self._job_store.client().list(OPEN_PREFIX)
        if not listing.entries:
            return
        if (now := await self._now()) is None:
            return
        jobs = {job.id: (job, entry.revision) for job, entry in decode_entries(listing, JobRecord)}
        for job, revision in list(jobs.values()):
            if (corrected := job_state.correct_clock_skew(job, now)) != job:
                jobs[job.id] = corrected, await self._write(corrected, revision, token)
        for job in job_state.due_attempts([job for job, _ in jobs.values()], now):
            revision = await self._write(job, jobs[job.id][1], token)
            jobs[job.id] = job, revision
        try:
            _, stored = await self._store.request("GET", http_paths.DWCP_TRANSFERS, StoredTransfers)
        except HttpError:
            # The replica store's transfers continue on their own. Jobs without an attempt can still finish.
            attempts: dict[str, Replication] | None = None
        else:
            attempts = {each.id: each for each in stored.transfers}
        for job, revision in jobs.values():
            if not job.trying:
                changed = advance_job(job, None, now)
            elif attempts is not None:
                changed = await self._drive_attempt(job, attempts.get(job.transfer_id), now)
            else:
                continue
            if changed != job:
                await self._write(changed, revision, token)

    async def _now(self) -> datetime | None:
        """Return the region's time, or None while the clocks disagree and none prevails.

        Without a time, no job is started or timed out.
        """
        if self._clocks.now() is None:
            with suppress(HttpError):
                await self._store.request("GET", http_paths.DWCP_TRANSFERS, StoredTransfers)
        problems = self._clocks.problems()
        if problems != self._clock_problems:
            self._clock_problems = problems
            for message in problems:
                logs.event(_log, "clock-wrong", level=logging.WARNING, error=message)
        now = self._clocks.now()
        return None if now is None else datetime.fromtimestamp(now, UTC)

    async def _drive_attempt(self, job: JobRecord, attempt: Replication | None, now: datetime) -> JobRecord:
        path = child_path(http_paths.DWCP_TRANSFERS, job.transfer_id)
        try:
            match job_state.next_action(job, attempt):
                case StoreAction.START:
                    request = transfer_request(job.order, job.replaces)
                    with traces.span("order", parent=job.trace):
                        _, attempt = await self._store.request("PUT", path, Replication, json_body=request)
                case StoreAction.CANCEL:
                    _, attempt = await self._store.request("DELETE", path, Replication)
        except HttpError as error:
            if error.status == HTTPStatus.BAD_REQUEST:
                return job_state.reject_job(job, str(error), now)
            # The replica store is full, unavailable or busy with the same destination. Retry on the next
            # pass.
            return job
        return advance_job(job, attempt, now)

    async def _write(self, job: JobRecord, revision: int, token: int) -> int:
        """Store the job if it is unchanged in etcd and this worker still leads. Return the new revision."""
        key = OPEN_PREFIX + job.id
        body = to_json(job)
        if job.ended is None:
            writes: list[Put | Delete] = [Put(key, body)]
        else:
            writes = [Delete(key), Delete(target_key(job)), Put(ENDED_PREFIX + job.id, body)]
            state, region = job.ended.state, job.order.region
            logs.event(_log, "order-ended", id=job.id, state=state, region=region, error=job.ended.error)
        return (await self._job_store.client().commit(writes, {key: revision, LEADER_KEY: token})).revision

    async def clean_up(self, token: int) -> None:
        """Report the number of failing jobs, and delete finished jobs after their retention period.

        Raises:
            ConsensusError: etcd is unavailable, or a write conflicted.
        """
        client = self._job_store.client()
        ended = list(decode_entries(await client.list(ENDED_PREFIX), JobRecord))
        open_jobs = [record for record, _ in decode_entries(await client.list(OPEN_PREFIX), JobRecord)]
        self._report_failing(len(job_state.failing_jobs([*(record for record, _ in ended), *open_jobs])))
        now = self._clocks.now_datetime()
        latest_scheduled = {
            record.last for record, _ in decode_entries(await client.list(SCHEDULES_PREFIX), ScheduleRecord)
        }
        for record, entry in ended:
            if record.id in latest_scheduled:
                continue
            if (
                record.ended is not None
                and record.ended.ended
                and abs(now - record.ended.ended) > FINISHED_JOB_RETENTION
            ):
                keys = [entry.key, *([] if record.once is None else [record.once])]
                revisions = {entry.key: entry.revision, LEADER_KEY: token}
                await client.commit([Delete(key) for key in keys], revisions)

"""An order to copy an image, as consensus keeps it, and what is done for it next. Pure."""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime, timedelta
from enum import Enum
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from dwcp_runtime.api.http.bodies import to_json
from dwcp_runtime.api.models.images import Order, Replication
from dwcp_runtime.process.clocks import MAX_SKEW_SECONDS
from dwcp_runtime.transport.wire.errors import RETRYABLE_CODES

FINAL_STATES: Final = frozenset({"done", "failed", "cancelled"})
DEFAULT_JOB_TIMEOUT: Final = timedelta(days=1)
"""How long an order is tried when it says nothing."""

RETRY_DELAY: Final = timedelta(seconds=10)
"""After a try that failed. The store itself tries for a minute."""

MAX_ATTEMPTS_PER_REGION: Final = 16
"""Copies to one region at a time: one that is away keeps no place of the others."""

_SHUTDOWN_CODE: Final = "shutdown"
"""The code of a transfer that the store's next process goes on with."""

_RETRYABLE_CODES: Final = frozenset(code.label for code in RETRYABLE_CODES)


class JobRecord(Struct, frozen=True, kw_only=True):
    id: str
    order: Order
    by: str
    """The name of the token that ordered."""
    ordered: datetime
    until: datetime
    """No try begins after it."""
    replaces: str | None = None
    """What the copy may take the place of, if the client said that."""
    once: str | None = None
    """The key that keeps its `Idempotency-Key`."""
    schedule: str | None = None
    trace: str | None = None
    tries: int = 0
    trying: bool = False
    """Whether the store may have the newest try."""
    again: datetime | None = None
    """No try begins before it."""
    cancelled: bool = False
    error: str | None = None
    code: str | None = None
    ended: Replication | None = None

    @property
    def initial(self) -> JobRecord:
        """As it was when it was given."""
        return JobRecord(id=self.id, order=self.order, by=self.by, ordered=self.ordered, until=self.until)

    @property
    def transfer_id(self) -> str:
        """The id of the newest try at the store."""
        return f"{self.id}-{self.tries}"

    @property
    def target(self) -> tuple[str, str]:
        """Region and name of the copy."""
        return self.order.region, self.order.name or self.order.image


def request_digest(request: Order, replaces: str | None) -> str:
    """Tells whether two orders say the same."""
    return hashlib.sha256(to_json(request) + (replaces or "").encode()).hexdigest()


def job_id_of(id: str) -> str:
    """The order that the store's transfer belongs to; its own id for one that was not ordered here."""
    return id.partition("-")[0]


def to_response(job: JobRecord, attempt: Replication | None = None) -> Replication:
    """The copy as clients see it. `newest` is what the store tells of its newest try."""
    response = job.ended or _open_job_response(job, attempt)
    if job.ended is None and response.state in FINAL_STATES:
        # It is over when the place is free for the next order.
        return replace(response, state="running", error=None, code=None, ended=None)
    return response


def _open_job_response(job: JobRecord, attempt: Replication | None) -> Replication:
    region, name = job.target
    if attempt is None or not job.trying:
        attempt = Replication(
            id=job.id,
            name=name,
            region=region,
            direction="out",
            state="connecting",
            error=job.error,
            code=job.code,
        )
    return replace(
        attempt,
        id=job.id,
        region=region,
        state="connecting" if _will_continue(job, attempt) else attempt.state,
        image=job.order.image,
        baseline=job.order.baseline,
        ordered=job.ordered,
        until=job.until,
    )


def _will_continue(job: JobRecord, attempt: Replication) -> bool:
    """Whether the order is open though its try has ended."""
    if attempt.code == _SHUTDOWN_CODE:
        return True
    return attempt.state == "failed" and attempt.code in _RETRYABLE_CODES and not job.cancelled


def correct_clock_skew(job: JobRecord, now: datetime) -> JobRecord:
    """The order as if it were given now, where a clock that was ahead has dated it."""
    ahead = job.ordered - now
    if ahead <= timedelta(seconds=MAX_SKEW_SECONDS):
        return job
    return replace(job, ordered=now, until=job.order.until or job.until - ahead, again=None)


class StoreAction(Enum):
    START = "start the latest attempt, which may already exist"
    CANCEL = "cancel the latest attempt, which may never have started"


def due_attempts(jobs: Iterable[JobRecord], now: datetime) -> Iterator[JobRecord]:
    """The orders whose next try begins now, as they are to be written before: the oldest first."""
    jobs = sorted(jobs, key=lambda job: job.ordered)
    running = Counter(job.order.region for job in jobs if job.trying)
    for job in jobs:
        not_due = now >= job.until or (job.again is not None and now < job.again)
        if job.trying or job.cancelled or not_due or running[job.order.region] >= MAX_ATTEMPTS_PER_REGION:
            continue
        running[job.order.region] += 1
        yield replace(job, tries=job.tries + 1, trying=True, again=None)


def next_action(job: JobRecord, attempt: Replication | None) -> StoreAction | None:
    """What the store is asked for an order that it may have."""
    if attempt is not None and attempt.state in FINAL_STATES:
        return None
    if job.cancelled:
        return StoreAction.CANCEL
    return StoreAction.START if attempt is None else None


def advance_job(job: JobRecord, attempt: Replication | None, now: datetime) -> JobRecord:
    """The order as it is to be written after what the store said, or the same one. `ended` is set when
    nothing more is done for it."""
    if not job.trying:
        if job.cancelled:
            return _finish(job, "cancelled", "cancelled", "cancelled", now)
        if now >= job.until:
            reason = job.error or "the transfer could not start"
            message = f"{reason}; the deadline passed at {job.until.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}"
            return _finish(job, "failed", message, "deadline", now)
        return job
    if attempt is None or attempt.state not in FINAL_STATES or attempt.code == _SHUTDOWN_CODE:
        return job
    if _will_continue(job, attempt):
        return replace(job, trying=False, again=now + RETRY_DELAY, error=attempt.error, code=attempt.code)
    return replace(job, ended=replace(_open_job_response(job, attempt), ended=now))


def reject_job(job: JobRecord, error: str, now: datetime) -> JobRecord:
    """The order after the store has said that it can't be done."""
    return _finish(job, "failed", error, "refused", now)


def _finish(job: JobRecord, state: str, error: str, code: str, now: datetime) -> JobRecord:
    last = to_response(replace(job, trying=False))
    return replace(job, ended=replace(last, state=state, error=error, code=code, ended=now))


def failing_jobs(jobs: Iterable[JobRecord]) -> list[JobRecord]:
    """Those whose last try failed, the newest of each place or schedule: what was ordered again since doesn't
    count."""
    latest = {job.schedule or job.target: job for job in sorted(jobs, key=lambda job: job.ordered)}
    return [
        job
        for job in latest.values()
        if (job.error is not None if job.ended is None else job.ended.state == "failed")
    ]


def describe_failures(jobs: Iterable[JobRecord]) -> Iterator[str]:
    """A sentence for each region that copies don't reach."""
    by_region: dict[str, list[str]] = {}
    for job in failing_jobs(jobs):
        error = to_response(job).error or "unknown reason"
        by_region.setdefault(job.order.region, []).append(error)
    for region, errors in sorted(by_region.items()):
        subject = (
            "1 replication job is failing"
            if len(errors) == 1
            else f"{len(errors)} replication jobs are failing"
        )
        yield f"{subject} for destination {region}: {errors[-1]}"

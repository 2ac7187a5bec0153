"""Replication schedules: the models of `/v1/schedules`, the record in etcd and the job for each run. No I/O.

The names and docstrings of the first three classes are published in the OpenAPI document.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Annotated

from msgspec import Meta, Struct
from msgspec.structs import replace

from dwcp_runtime.api.models.images import Replication, ReplicationRequest
from dwcp_runtime.api.replication.job_state import JobRecord, to_response
from dwcp_runtime.process.clocks import MAX_SKEW_SECONDS
from dwcp_runtime.process.json_time import Time
from dwcp_runtime.transport.wire.errors import ErrorCode


class ScheduleRequest(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A request to replicate a disk image to another region on a schedule."""

    image: Annotated[str, Meta(min_length=1)]
    """The name of an image in this region."""
    region: str
    """The destination region."""
    every: Annotated[int, Meta(ge=60, le=366 * 86400)]
    """The interval between runs in seconds. The first run starts immediately."""
    name: str | None = None
    """The image's name in the destination region. Defaults to `image`."""
    keep: Annotated[int, Meta(ge=1, le=1000)] = 1
    """The number of replicas to keep. If it is more than 1, they are named `NAME.1`, `NAME.2` and so on, and
    each run replaces the oldest."""


class Schedule(Struct, frozen=True, kw_only=True):
    """A schedule that replicates a disk image to another region."""

    id: str
    image: str
    region: str
    """The destination region."""
    name: str
    """The image's name in the destination region."""
    every: int
    """The interval between runs in seconds."""
    keep: int
    """The number of replicas to keep."""
    runs: int
    """The number of runs that have started."""
    next: Time
    """When the next run starts."""
    last: Replication | None
    """The latest run, with `error` set if it failed. Null before the first run."""


class Schedules(Struct, frozen=True, kw_only=True):
    """All schedules of the region, sorted by the time of their next run."""

    schedules: tuple[Schedule, ...]


class ScheduleRecord(Struct, frozen=True, kw_only=True):
    """A schedule as stored in etcd. The field names are part of the stored format."""

    id: str
    wish: ScheduleRequest
    by: str
    next: Time
    runs: int = 0
    last: str | None = None


def job_request(spec: ScheduleRequest, number: int) -> ReplicationRequest:
    """Return the request that writes the replica with this number, from 1 to `keep`."""
    name = spec.name or spec.image
    replica = f"{name}.{number}" if spec.keep > 1 else name
    return ReplicationRequest(image=spec.image, region=spec.region, name=replica)


def _oldest_replica(keep: int, last: JobRecord | None) -> int:
    """Return the number of the replica that the run after `last` replaces."""
    if keep == 1 or last is None:
        return 1
    _, name = last.target
    number = int(name.rpartition(".")[2])
    result = to_response(last)
    # An image that was modified at the destination is no replica, and would fail every later run too.
    if result.state == "done" or result.code == ErrorCode.PRECONDITION.label:
        return number % keep + 1
    return number


def is_due(record: ScheduleRecord, now: datetime) -> bool:
    """Return True if a run should start now.

    A run that is more than one interval away was dated by a wrong clock, and is also due.
    """
    return not now < record.next <= now + timedelta(seconds=record.wish.every + MAX_SKEW_SECONDS)


def start_run(
    record: ScheduleRecord, now: datetime, id: str, last: JobRecord | None
) -> tuple[ScheduleRecord, JobRecord]:
    """Start a run now, and return the updated schedule and the new job. `last` is the previous run's job.

    The job's deadline is the start of the next run, which supersedes it.
    """
    interval = timedelta(seconds=record.wish.every)
    # Skip the runs that were missed.
    next_run = record.next + interval * ((now - record.next) // interval + 1)
    job = JobRecord(
        id=id,
        order=job_request(record.wish, _oldest_replica(record.wish.keep, last)),
        by=record.by,
        ordered=now,
        until=next_run,
        schedule=record.id,
    )
    return replace(record, next=next_run, runs=record.runs + 1, last=id), job


def schedule_response(record: ScheduleRecord, last: JobRecord | None) -> Schedule:
    spec = record.wish
    return Schedule(
        id=record.id,
        image=spec.image,
        region=spec.region,
        name=spec.name or spec.image,
        every=spec.every,
        keep=spec.keep,
        runs=record.runs,
        next=record.next,
        last=None if last is None else to_response(last),
    )

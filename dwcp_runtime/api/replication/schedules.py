"""Images that are copied again and again: what `/v1/schedules` takes and answers, what consensus keeps, and
the orders that follow. Pure. OpenAPI's schema is made of the first classes and their texts."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Annotated

from msgspec import Meta, Struct
from msgspec.structs import replace

from dwcp_runtime.api.http.bodies import Time
from dwcp_runtime.api.models.images import Order, Replication
from dwcp_runtime.api.replication.job_state import KeptReplication, replication
from dwcp_runtime.process.clocks import DIFFER_SECONDS


class Wish(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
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


class KeptSchedule(Struct, frozen=True, kw_only=True):
    id: str
    wish: Wish
    by: str
    next: Time
    runs: int = 0
    last: str | None = None


def order(wish: Wish, run: int) -> Order:
    """What run number `run`, from 0, copies where."""
    name = wish.name or wish.image
    slot = f"{name}.{run % wish.keep + 1}" if wish.keep > 1 else name
    return Order(image=wish.image, region=wish.region, name=slot)


def due(kept: KeptSchedule, now: datetime) -> bool:
    """Whether a run begins now. One that is further away than the next was dated by a wrong clock."""
    return not now < kept.next <= now + timedelta(seconds=kept.wish.every + DIFFER_SECONDS)


def run(kept: KeptSchedule, now: datetime, id: str) -> tuple[KeptSchedule, KeptReplication]:
    """The schedule after a run that begins now, and its order `id`. One that is not done when the next begins
    is given up: it would copy what is older."""
    every = timedelta(seconds=kept.wish.every)
    # Those that nobody could begin in time are left out.
    following = kept.next + every * ((now - kept.next) // every + 1)
    begun = KeptReplication(
        id=id, order=order(kept.wish, kept.runs), by=kept.by, ordered=now, until=following, schedule=kept.id
    )
    return replace(kept, next=following, runs=kept.runs + 1, last=id), begun


def schedule(kept: KeptSchedule, last: KeptReplication | None) -> Schedule:
    wish = kept.wish
    return Schedule(
        id=kept.id,
        image=wish.image,
        region=wish.region,
        name=wish.name or wish.image,
        every=wish.every,
        keep=wish.keep,
        runs=kept.runs,
        next=kept.next,
        last=None if last is None else replication(last),
    )

"""`/v1/replications`: copies of images between this region and others, which the store sends and receives.
`/v1/schedules`: those that are made again and again."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine, Iterable
from http import HTTPStatus
from secrets import token_hex
from types import NoneType
from typing import Annotated, Any, Final, TypeVar

from aiohttp import web
from msgspec import Meta, Struct
from msgspec.structs import replace

from charts_py.contract.access import http_paths
from dwcp_runtime.api.auth.guard import CALLER
from dwcp_runtime.api.http.bodies import TEXT, Forms, as_json
from dwcp_runtime.api.http.routes import GONE, Answer, Routes
from dwcp_runtime.api.models import text_format
from dwcp_runtime.api.models.images import Order, Replication, Replications, StoredTransfers, for_the_store
from dwcp_runtime.api.replica_store import Store, below
from dwcp_runtime.api.replication import job_state, job_store, schedules
from dwcp_runtime.api.replication.job_state import LASTS, KeptReplication, digest, of_transfer
from dwcp_runtime.api.replication.job_store import ReplicationStore, schedule_id
from dwcp_runtime.api.replication.schedules import KeptSchedule, Schedule, Schedules, Wish
from dwcp_runtime.process import logs, traces
from dwcp_runtime.process.http_error import HttpError, bad_request, not_found
from dwcp_runtime.transport.file_version import ANYTHING, NOTHING, TAG

_ONE: Final = http_paths.API_REPLICATIONS + "/{id}"
_SCHEDULE: Final = http_paths.API_SCHEDULES + "/{id}"

_T = TypeVar("_T")
_log = logs.logger("api")


class Guards(Struct, frozen=True, kw_only=True, rename="kebab"):
    idempotency_key: Annotated[str, Meta(max_length=255)] | None = None
    if_none_match: str | None = None
    if_match: str | None = None

    @property
    def replaces(self) -> str | None:
        """What a copy may take the place of, if the client says that. Raises HttpError."""
        if self.if_none_match is None and self.if_match is None:
            return None
        if self.if_match is None and str(self.if_none_match).strip() == "*":
            return NOTHING
        if self.if_none_match is None:
            wanted = str(self.if_match).strip()
            if wanted == "*":
                return ANYTHING
            if wanted[:1] == wanted[-1:] == '"' and TAG.fullmatch(wanted[1:-1]):
                return wanted[1:-1]
        raise bad_request(
            "invalid value or combination of If-None-Match and If-Match",
            'one of If-None-Match: *, If-Match: *, or If-Match: "TAG" with the tag of the destination image',
        )


def add(routes: Routes, store: Store, orders: ReplicationStore) -> None:
    _add_replications(routes, store, orders)
    _add_schedules(routes, store, orders)


def _add_replications(routes: Routes, store: Store, orders: ReplicationStore) -> None:
    @routes.add("GET", http_paths.API_REPLICATIONS, Answer(of=Replications, kinds=(TEXT,)))
    async def replications(request: web.BaseRequest) -> web.Response:
        """List active and recent replication jobs. Both outgoing and incoming jobs are included."""
        (_, told), kept = await asyncio.gather(
            store.ask("GET", http_paths.DWCP_TRANSFERS, StoredTransfers), _unless_away(orders.all())
        )
        known, error = ([], str(kept)) if isinstance(kept, HttpError) else (kept, None)
        found = Replications(replications=_merged(known, told.transfers), error=error)
        return Forms(found, text_format.replications(found)).wanted(request)

    @routes.add(
        "POST",
        http_paths.API_REPLICATIONS,
        {HTTPStatus.CREATED: Answer(of=Replication)},
        headers=Guards,
        body=Order,
    )
    async def replicate(request: web.BaseRequest, headers: Guards, body: Order) -> web.Response:
        """Replicate a disk image to another region. The response is sent as soon as the job is stored, and
        `Location` is the job's URL. Requests with the same `Idempotency-Key` create only one job.
        `If-None-Match: *` and `If-Match` are checked against the destination image at the moment when it
        would be replaced."""
        replaces, by, key = headers.replaces, request[CALLER].name, headers.idempotency_key
        once = None if key is None else job_store.once(by, key)
        kept = None if once is None else await orders.repeated(once, digest(body, replaces))
        if kept is None:
            path = below(http_paths.DWCP_TRANSFERS, "check")
            await store.ask("PUT", path, NoneType, query={"check": ""}, sent=for_the_store(body, replaces))
            now = await orders.now()
            if body.until is not None and body.until <= now:
                words = f"until: this time is in the past; the region's time is {now:%Y-%m-%dT%H:%M:%SZ}"
                raise bad_request(words, "a time in the future")
            until = body.until or now + LASTS
            new = KeptReplication(
                id=token_hex(8),
                order=body,
                by=by,
                ordered=now,
                until=until,
                replaces=replaces,
                once=once,
                trace=traces.headers().get(traces.PARENT),
            )
            kept = await orders.place(new)
            logs.event(_log, "replication-ordered", id=kept.id, image=body.image, region=body.region, by=by)
        location = below(http_paths.API_REPLICATIONS, kept.id)
        return as_json(job_state.replication(kept.first), HTTPStatus.CREATED, {"Location": location})

    @routes.add("GET", _ONE, Answer(of=Replication))
    async def replication(_request: web.BaseRequest, id: str) -> web.Response:
        """Get the progress or result of a replication job."""
        kept = await _unless_away(orders.get(of_transfer(id)))
        if isinstance(kept, KeptReplication):
            return as_json(job_state.replication(kept, await _newest_try(store, kept)))
        return as_json(*await _not_ordered(store, "GET", id, kept))

    @routes.add(
        "DELETE",
        _ONE,
        {
            HTTPStatus.ACCEPTED: Answer(of=Replication),
            HTTPStatus.OK: Answer(of=Replication, words="The job had already finished"),
        },
    )
    async def cancel_replication(request: web.BaseRequest, id: str) -> web.Response:
        """Cancel an outgoing replication job. The destination region discards the partial image."""
        kept = await _unless_away(orders.cancel(of_transfer(id)))
        if isinstance(kept, KeptReplication):
            status = int(HTTPStatus.ACCEPTED if kept.ended is None else HTTPStatus.OK)
            found = job_state.replication(kept, await _newest_try(store, kept))
        else:
            found, status = await _not_ordered(store, "DELETE", id, kept)
        logs.event(_log, "replication-cancel-asked", id=id, by=request[CALLER].name)
        return as_json(found, status)


def _add_schedules(routes: Routes, store: Store, orders: ReplicationStore) -> None:
    @routes.add("GET", http_paths.API_SCHEDULES, Answer(of=Schedules))
    async def list_schedules(_request: web.BaseRequest) -> web.Response:
        """List the replication schedules. Each one includes its next and its latest run."""
        known = {each.id: each for each in await orders.all()}
        found = (schedules.schedule(kept, known.get(kept.last or "")) for kept in await orders.schedules())
        return as_json(Schedules(schedules=tuple(found)))

    @routes.add("POST", http_paths.API_SCHEDULES, {HTTPStatus.CREATED: Answer(of=Schedule)}, body=Wish)
    async def schedule(request: web.BaseRequest, body: Wish) -> web.Response:
        """Create a replication schedule. The first run starts immediately."""
        by = request[CALLER].name
        path = below(http_paths.DWCP_TRANSFERS, "check")
        first = for_the_store(schedules.order(body, body.keep - 1))
        await store.ask("PUT", path, NoneType, query={"check": ""}, sent=first)
        id = schedule_id(body.region, body.name or body.image)
        kept = KeptSchedule(id=id, wish=body, by=by, next=await orders.now())
        await orders.add_schedule(kept)
        logs.event(_log, "schedule-made", id=kept.id, image=body.image, region=body.region, by=by)
        headers = {"Location": below(http_paths.API_SCHEDULES, kept.id)}
        return as_json(schedules.schedule(kept, None), HTTPStatus.CREATED, headers)

    @routes.add("GET", _SCHEDULE, Answer(of=Schedule))
    async def one_schedule(_request: web.BaseRequest, id: str) -> web.Response:
        """Get a replication schedule. It includes the time of the next run and the result of the latest
        one."""
        kept = await orders.schedule(id)
        if kept is None:
            raise _no_schedule(id)
        last = None if kept.last is None else await orders.get(kept.last)
        return as_json(schedules.schedule(kept, last))

    @routes.add("DELETE", _SCHEDULE, GONE)
    async def end_schedule(request: web.BaseRequest, id: str) -> web.Response:
        """Delete a replication schedule. A run in progress continues, and existing replicas are kept."""
        if not await orders.end_schedule(id):
            raise _no_schedule(id)
        logs.event(_log, "schedule-ended", id=id, by=request[CALLER].name)
        return web.Response(status=HTTPStatus.NO_CONTENT)


def _no_schedule(id: str) -> HttpError:
    return not_found(
        f"schedule {id[:64]!r} not found", f"a schedule listed by GET {http_paths.API_SCHEDULES}"
    )


async def _not_ordered(store: Store, method: str, id: str, away: HttpError | None) -> tuple[Replication, int]:
    """Ask the store for a copy that was ordered elsewhere. `away`: why nobody knows whether it was."""
    try:
        status, found = await store.ask(method, below(http_paths.DWCP_TRANSFERS, id), Replication)
    except HttpError as error:
        raise (away or error) from None
    return found, status


async def _newest_try(store: Store, kept: KeptReplication) -> Replication | None:
    """What the store tells of it, if it can."""
    if kept.ended is not None or not kept.trying:
        return None
    found = await _unless_away(store.ask("GET", below(http_paths.DWCP_TRANSFERS, kept.transfer), Replication))
    return None if isinstance(found, HttpError) else found[1]


async def _unless_away(asked: Coroutine[Any, Any, _T]) -> _T | HttpError:
    try:
        return await asked
    except HttpError as error:
        return error


def _merged(orders: Iterable[KeptReplication], told: Iterable[Replication]) -> tuple[Replication, ...]:
    """The orders with what the store tells of them, then what else it sends and receives."""
    by_id = {each.id: each for each in told}
    own = {kept.id: job_state.replication(kept, by_id.get(kept.transfer)) for kept in orders}
    rest = [replace(each, id=of_transfer(id)) for id, each in by_id.items() if of_transfer(id) not in own]
    return (*own.values(), *rest)

"""The routes of the agent's ports, and the handlers for the member and its group.

A new one is a path in `http_paths`, a line in `application`, and a handler, whose docstring `make synth`
writes into docs/reference/consensus-api.md.
It is for those with a certificate unless `guard.OPEN` has its path, and for all
of those unless its handler asks `caller(request)` whether it may. Every request ends in bounded time, and
everything that is held for clients is bounded.
"""

from __future__ import annotations

import asyncio
import logging
import ssl
from collections.abc import Awaitable, Callable
from functools import partial
from http import HTTPStatus
from typing import Final

from aiohttp import web
from msgspec import Struct

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from dwcp_runtime.consensus.api import metrics, request_parsing, responses, watch
from dwcp_runtime.consensus.api.access_control import Guard
from dwcp_runtime.consensus.api.keys import KeyHandlers
from dwcp_runtime.consensus.api.leases import LeaseHandlers
from dwcp_runtime.consensus.api.request_context import RefusedError, Requests, ServedAgent
from dwcp_runtime.consensus.api.responses import answer
from dwcp_runtime.consensus.api.transactions import MOST_BODY_BYTES, MOST_VALUE_BYTES
from dwcp_runtime.consensus.api.watch import WatchHandler
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.status import health
from dwcp_runtime.consensus_client.status import GroupStatus, SnapshotStatus, as_json
from dwcp_runtime.process import logs, traced_requests
from dwcp_runtime.process.http_error import HttpError, of_aiohttp
from dwcp_runtime.process.http_port import MOST_STRANGERS, HttpPort
from dwcp_runtime.process.metrics import CONTENT_TYPE, AppCollector, exposition, registry

BODY_SECONDS: Final = 10.0
"""How long the body of a request may take to arrive."""

SNAPSHOT_SECONDS: Final = 300.0
"""How long a request waits for its snapshot, which goes on after that."""

CLOSE_SECONDS: Final = 2.0
"""How long requests may still take when the agent ends."""

MOST_HOSTS: Final = 64
"""Ways to spell the member's own name that are remembered."""

_Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]
_log = logs.logger("api")


class PortError(OSError):
    """A port of the agent can't be had."""


class _Wanted(Struct):
    voters: int


class HttpApi:
    """Belongs to one event loop."""

    def __init__(
        self,
        agent: ServedAgent,
        *,
        guard: Guard | None = None,
        body_seconds: float = BODY_SECONDS,
        write_seconds: float = watch.WRITE_SECONDS,
        quiet_seconds: float = watch.QUIET_SECONDS,
    ) -> None:
        self._agent = agent
        self._guard = guard or Guard()
        self._own_hosts: set[str] = set()
        self._commits = metrics.commit_durations()
        self._ports: list[HttpPort] = []
        self._requests = Requests(agent, self._guard, body_seconds=body_seconds)
        self._keys = KeyHandlers(self._requests, self._commits.observe)
        self._watches = WatchHandler(self._requests, write_seconds=write_seconds, quiet_seconds=quiet_seconds)

    async def open(
        self,
        host: str | None,
        port: int,
        metrics_port: int,
        contexts: Callable[[], ssl.SSLContext] | None = None,
    ) -> tuple[int, int]:
        """Listen on `host` (None: every address); port 0 is any free one. Returns the ports. Raises PortError
        if one of them can't be had; then neither is open.

        `contexts` gives the TLS context for the next connection to the API; without it there is no TLS.
        """
        # Those without a certificate can do no more than ask how the group is.
        strangers = MOST_STRANGERS if self._guard.certificates else None
        api = partial(HttpPort.open, self.application(), contexts=contexts, strangers=strangers)
        figures = partial(HttpPort.open, self.metrics_application())
        try:
            for opened, number in ((api, port), (figures, metrics_port)):
                self._ports.append(await opened(host, number, close_seconds=CLOSE_SECONDS))
        except OSError as error:
            await self.close()
            raise PortError(str(error)) from error
        served, scraped = self._ports
        return served.number, scraped.number

    async def close(self) -> None:
        """End watches, which say where to go on, answer what is under way, and close the ports."""
        self._watches.close()
        self._keys.close()
        while self._ports:
            await self._ports.pop(0).close()

    def application(self) -> web.Application:
        """Of the API's port, with JSON for whatever goes wrong."""
        _, live, ready = ports.HEALTH_PATHS[names.CONSENSUS]
        # Any bytes: a dot would not match line feeds. An empty key matches, too, and is refused later.
        key, lease = http_paths.CONSENSUS_KEYS + r"/{key:[\s\S]*}", http_paths.CONSENSUS_LEASES + "/{lease}"
        keys, leases = self._keys, LeaseHandlers(self._requests)
        app = web.Application(
            client_max_size=MOST_BODY_BYTES,
            middlewares=[*traced_requests.middlewares(), _refusals_as_json, self._guarded],
        )
        app.add_routes(
            [
                web.get(key, keys.get),
                web.put(key, keys.put),
                web.delete(key, keys.delete),
                web.get(http_paths.CONSENSUS_KEYS, keys.list),
                web.delete(http_paths.CONSENSUS_KEYS, keys.delete_prefix),
                web.post(http_paths.CONSENSUS_TRANSACTIONS, keys.commit),
                web.post(http_paths.CONSENSUS_LEASES, leases.grant),
                web.put(lease, leases.keep),
                web.get(lease, leases.get),
                web.delete(lease, leases.end),
                web.get(http_paths.CONSENSUS_WATCH, self._watches.watch, allow_head=False),
                web.get(live, self._live),
                web.get(ready, self._ready),
                web.get(http_paths.CONSENSUS_HEALTH, self._health),
                web.get(http_paths.CONSENSUS_STATUS, self._status),
                web.get(http_paths.CONSENSUS_MEMBERS, self._members),
                web.post(http_paths.CONSENSUS_MEMBERS, self._want_voters),
                web.get(http_paths.CONSENSUS_SNAPSHOTS, self._last_snapshot),
                web.post(http_paths.CONSENSUS_SNAPSHOTS, self._take_snapshot),
            ]
        )
        return app

    def metrics_application(self) -> web.Application:
        collector = AppCollector(names.CONSENSUS, lambda: metrics.figures(self._agent.status()))
        found = registry(collector, self._commits)

        async def scrape(_request: web.Request) -> web.Response:
            return web.Response(body=exposition(found), headers={"Content-Type": CONTENT_TYPE})

        app = web.Application(middlewares=[_refusals_as_json, self._guarded])
        app.add_routes([web.get(http_paths.METRICS, scrape)])
        return app

    @web.middleware
    async def _guarded(self, request: web.Request, handler: _Handler) -> web.StreamResponse:
        certified = (
            request.transport is not None and request.transport.get_extra_info("ssl_object") is not None
        )
        resource = request.match_info.route.resource
        if not certified:
            host = request.headers.get("Host")
            # A client names the same one each time, and to look at it takes a tenth of a request.
            known = host in self._own_hosts
            self._guard.check(
                host=None if known else host, path=None if resource is None else resource.canonical
            )
            if host is not None and len(self._own_hosts) < MOST_HOSTS:
                self._own_hosts.add(host)
        # A browser on a machine that reaches this port sends the header Origin for requests of a web page.
        if resource is not None and request.method not in ("GET", "HEAD") and "Origin" in request.headers:
            raise HttpError(
                HTTPStatus.FORBIDDEN,
                "write requests from web pages are not allowed",
                allowed="requests without an Origin header",
            )
        return await handler(request)

    async def _live(self, _request: web.Request) -> web.Response:
        """Liveness probe: returns 200 while the process is running."""
        return answer({"status": "ok"})

    async def _ready(self, _request: web.Request) -> web.Response:
        """Readiness probe: returns 200 while this member serves reads. Returns 503 with the reason if there
        is no quorum, the leader does not respond to this member, or the member is a learner or retired. The
        `TakesWrites` condition shows whether writes are accepted."""
        status = self._agent.status()
        return _judged(status, good=health.ready(status), name="ready")

    async def _health(self, _request: web.Request) -> web.Response:
        """Returns 200 while this member, voter or learner, is in a cluster that has a quorum, and 503
        otherwise."""
        status = self._agent.status()
        return _judged(status, good=health.healthy(status), name="healthy")

    async def _status(self, _request: web.Request) -> web.Response:
        """Returns the members, leader, lag, quorum, Raft timeouts, round-trip times, last snapshot, and
        anything that the agent is waiting for."""
        status = self._agent.status()
        conditions = [as_json(each) for each in health.conditions(status)]
        return answer({**as_json(status), "conditions": conditions})

    async def _members(self, _request: web.Request) -> web.Response:
        """Returns the members, the desired number of voters, and anything that blocks a membership change."""
        fields = as_json(self._agent.status())
        return answer(
            {key: fields[key] for key in ("members", "leader", "quorum", "wanted_voters", "waiting_for")}
        )

    async def _want_voters(self, request: web.Request) -> web.Response:
        """Sets the desired number of voters, such as `{"voters": 5}`. Returns 202, or 422 with the reason if
        the number is invalid."""
        self._requests.caller(request).check_everything()
        wanted = request_parsing.body(
            await self._requests.body(request, 1024),
            _Wanted,
            "the request body does not specify a valid number of voters",
            allowed='{"voters": 5}',
        )
        with self._requests.asking(writes=True):
            try:
                await self._agent.want_voters(wanted.voters)
            except RefusedError as error:
                raise HttpError(HTTPStatus.UNPROCESSABLE_ENTITY, str(error), allowed=error.allowed) from None
        logs.event(_log, "desired-voters-set", voters=wanted.voters, remote=request.remote)
        return answer({"wanted_voters": wanted.voters}, status=HTTPStatus.ACCEPTED)

    async def _last_snapshot(self, _request: web.Request) -> web.Response:
        """Describes the last verified snapshot."""
        last = self._agent.status().last_snapshot
        return answer({"last_snapshot": None if last is None else as_json(last)})

    async def _take_snapshot(self, request: web.Request) -> web.Response:
        """Takes a snapshot and returns 201 once it is verified."""
        self._requests.caller(request).check_everything()
        # Other requests may wait for the same snapshot, so it goes on when this one no longer waits.
        taking = asyncio.create_task(self._agent.snapshot())
        taking.add_done_callback(_log_failed_snapshot)
        done, _ = await asyncio.wait({taking}, timeout=SNAPSHOT_SECONDS)
        if not done:
            raise HttpError(
                HTTPStatus.GATEWAY_TIMEOUT,
                f"the snapshot is still in progress after {SNAPSHOT_SECONDS:g} s",
                allowed=f"check the result later with GET {http_paths.CONSENSUS_SNAPSHOTS}",
            )
        try:
            taken = taking.result()
        except RefusedError as error:
            raise HttpError(HTTPStatus.CONFLICT, str(error), allowed=error.allowed) from None
        except (EtcdError, OSError) as error:
            raise HttpError(
                HTTPStatus.SERVICE_UNAVAILABLE, f"the snapshot failed: {error}", allowed="retry the request"
            ) from None
        return answer(as_json(taken), status=HTTPStatus.CREATED)


def _judged(status: GroupStatus, *, good: bool, name: str) -> web.Response:
    fields = {
        name: good,
        "name": status.name,
        "phase": status.phase.value,
        "role": status.role.value,
        "leader": status.leader,
        "conditions": [as_json(each) for each in health.conditions(status)],
    }
    return answer(fields, status=HTTPStatus.OK if good else HTTPStatus.SERVICE_UNAVAILABLE)


def _log_failed_snapshot(taking: asyncio.Task[SnapshotStatus]) -> None:
    # Nobody may wait for the result any more. Then asyncio would log the error as one that nobody has read.
    error = None if taking.cancelled() else taking.exception()
    if error is not None:
        logs.event(_log, "snapshot-failed", level=logging.WARNING, error=str(error))


@web.middleware
async def _refusals_as_json(request: web.Request, handler: _Handler) -> web.StreamResponse:
    try:
        return await handler(request)
    except HttpError as error:
        refusal = error
    except web.HTTPException as error:
        refusal = of_aiohttp(
            error, request, most_bytes=MOST_VALUE_BYTES, manual="docs/reference/consensus-api.md"
        )
    except ConnectionError:
        # The client has gone: nobody reads this answer.
        return web.Response(status=HTTPStatus.BAD_REQUEST)
    except Exception as error:
        refusal = responses.fault(error, request.method, request.path)
    return answer(refusal.fields, status=refusal.status, headers=refusal.headers)

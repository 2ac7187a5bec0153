"""The consensus agent's HTTP servers, their routes, and the handlers for health, members and snapshots.

To add a route, add its path to `http_paths`, a line to `application`, and a handler. `make synth` copies the
handler's docstring to docs/reference/consensus-api.md.

A route is denied until it is listed in `access_control.ROUTE_PERMISSIONS`. Every request ends in bounded
time, and all resources that are held for clients are bounded.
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
from dwcp_runtime.consensus.api.access_control import AccessControl, RoutePermission, route_permission
from dwcp_runtime.consensus.api.keys import KeyHandlers
from dwcp_runtime.consensus.api.leases import LeaseHandlers
from dwcp_runtime.consensus.api.request_context import ApiBackend, RequestContext, RequestRejectedError
from dwcp_runtime.consensus.api.responses import json_response
from dwcp_runtime.consensus.api.transactions import MAX_VALUE_BYTES
from dwcp_runtime.consensus.api.watch import WatchHandler
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.status import health
from dwcp_runtime.consensus_client.status import ClusterStatus, SnapshotStatus, as_json
from dwcp_runtime.consensus_client.wire import MAX_BODY_BYTES
from dwcp_runtime.process import logs, traced_requests
from dwcp_runtime.process.http_error import HttpError, from_aiohttp
from dwcp_runtime.process.http_port import MAX_UNAUTHENTICATED, HttpPort
from dwcp_runtime.process.metrics import CONTENT_TYPE, AppCollector, exposition, registry

BODY_TIMEOUT_SECONDS: Final = 10.0
"""How long a request body may take to arrive."""

SNAPSHOT_TIMEOUT_SECONDS: Final = 300.0
"""How long a request waits for its snapshot. The snapshot continues after the timeout."""

SHUTDOWN_GRACE_SECONDS: Final = 2.0
"""How long requests in progress may continue when the agent shuts down."""

MAX_CACHED_HOSTS: Final = 64
"""How many accepted `Host` header values are cached."""

_Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]
_log = logs.logger("api")


class PortError(OSError):
    """The agent cannot listen on one of its ports."""


class _VotersRequest(Struct):
    voters: int


class HttpApi:
    """Serves the API port and the metrics port. Use it from one event loop."""

    def __init__(
        self,
        agent: ApiBackend,
        *,
        access: AccessControl | None = None,
        body_seconds: float = BODY_TIMEOUT_SECONDS,
        write_seconds: float = watch.WRITE_TIMEOUT_SECONDS,
        quiet_seconds: float = watch.HEARTBEAT_INTERVAL_SECONDS,
    ) -> None:
        self._agent = agent
        self._access = access or AccessControl()
        self._accepted_hosts: set[str] = set()
        self._commits = metrics.commit_histogram()
        self._ports: list[HttpPort] = []
        self._context = RequestContext(agent, self._access, body_timeout=body_seconds)
        self._keys = KeyHandlers(self._context, self._commits.observe)
        self._watches = WatchHandler(self._context, write_seconds=write_seconds, quiet_seconds=quiet_seconds)

    async def open(
        self,
        host: str | None,
        port: int,
        metrics_port: int,
        contexts: Callable[[], ssl.SSLContext] | None = None,
    ) -> tuple[int, int]:
        """Start listening, and return the numbers of the API port and the metrics port.

        Args:
            host: The address to listen on, or None for all addresses.
            port: The API port, or 0 for any free port.
            metrics_port: The metrics port, or 0 for any free port.
            contexts: Returns the TLS context for the next API connection. None disables TLS.

        Raises:
            PortError: One of the ports cannot be opened. Neither is left open.
        """
        # Clients without a certificate can only query health and status, unless a sidecar forwards them.
        only_probes = self._access.require_certificates and not self._access.trusts_sidecar
        max_unauthenticated = MAX_UNAUTHENTICATED if only_probes else None
        open_api = partial(
            HttpPort.open, self.application(), contexts=contexts, max_unauthenticated=max_unauthenticated
        )
        open_metrics = partial(HttpPort.open, self.metrics_application())
        try:
            for open_port, number in ((open_api, port), (open_metrics, metrics_port)):
                self._ports.append(await open_port(host, number, close_seconds=SHUTDOWN_GRACE_SECONDS))
        except OSError as error:
            await self.close()
            raise PortError(str(error)) from error
        api_listener, metrics_listener = self._ports
        return api_listener.number, metrics_listener.number

    async def close(self) -> None:
        """End the watches with their resume revisions, finish pending requests, and close the ports."""
        self._watches.close()
        self._keys.close()
        while self._ports:
            await self._ports.pop(0).close()

    def application(self) -> web.Application:
        """Return the application for the API port, which reports every error as JSON."""
        _, live, ready = ports.HEALTH_PATHS[names.CONSENSUS]
        # Match any bytes; a dot would not match newlines. An empty key also matches, and is rejected later.
        key, lease = http_paths.CONSENSUS_KEYS + r"/{key:[\s\S]*}", http_paths.CONSENSUS_LEASES + "/{lease}"
        keys, leases = self._keys, LeaseHandlers(self._context)
        app = web.Application(
            client_max_size=MAX_BODY_BYTES,
            middlewares=[*traced_requests.middlewares(), _errors_as_json, self._check_access],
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
                web.put(lease, leases.renew),
                web.get(lease, leases.get),
                web.delete(lease, leases.revoke),
                web.get(http_paths.CONSENSUS_WATCH, self._watches.watch, allow_head=False),
                web.get(live, self._live),
                web.get(ready, self._ready),
                web.get(http_paths.CONSENSUS_HEALTH, self._health),
                web.get(http_paths.CONSENSUS_STATUS, self._status),
                web.get(http_paths.CONSENSUS_MEMBERS, self._members),
                web.post(http_paths.CONSENSUS_MEMBERS, self._set_voters),
                web.get(http_paths.CONSENSUS_SNAPSHOTS, self._last_snapshot),
                web.post(http_paths.CONSENSUS_SNAPSHOTS, self._take_snapshot),
            ]
        )
        return app

    def metrics_application(self) -> web.Application:
        collector = AppCollector(names.CONSENSUS, lambda: metrics.from_status(self._agent.status()))
        metrics_registry = registry(collector, self._commits)

        async def scrape(_request: web.Request) -> web.Response:
            return web.Response(body=exposition(metrics_registry), headers={"Content-Type": CONTENT_TYPE})

        app = web.Application(middlewares=[_errors_as_json, self._check_access])
        app.add_routes([web.get(http_paths.METRICS, scrape)])
        return app

    @web.middleware
    async def _check_access(self, request: web.Request, handler: _Handler) -> web.StreamResponse:
        has_tls = request.transport is not None and request.transport.get_extra_info("ssl_object") is not None
        resource = request.match_info.route.resource
        # Without a matching route, the handler only responds with 404 or 405.
        permission = None if resource is None else route_permission(request.method, resource.canonical)
        if not has_tls:
            host = request.headers.get("Host")
            # A client always sends the same value, and checking it takes a tenth of the time of a request.
            if host is not None and host not in self._accepted_hosts:
                self._access.check_host(host)
                if len(self._accepted_hosts) < MAX_CACHED_HOSTS:
                    self._accepted_hosts.add(host)
            if permission not in (None, RoutePermission.PUBLIC):
                self._context.caller(request)  # Rejects a client that lacks a required identity.
        # Browsers add an Origin header to requests from web pages, which must not be able to write.
        if resource is not None and request.method not in ("GET", "HEAD") and "Origin" in request.headers:
            raise HttpError(
                HTTPStatus.FORBIDDEN,
                "write requests from web pages are not allowed",
                allowed="requests without an Origin header",
            )
        if permission is RoutePermission.FULL_ACCESS:
            self._context.caller(request).require_full_access()
        return await handler(request)

    async def _live(self, _request: web.Request) -> web.Response:
        """Liveness probe: returns 200 while the process is running."""
        return json_response({"status": "ok"})

    async def _ready(self, _request: web.Request) -> web.Response:
        """Readiness probe: returns 200 while this member serves reads.

        Returns 503 with the reason if there is no quorum, the leader does not respond to this member, or the
        member is a learner or retired. The `TakesWrites` condition shows whether writes are accepted.
        """
        status = self._agent.status()
        return _probe_response(status, passed=health.is_ready(status), name="ready")

    async def _health(self, _request: web.Request) -> web.Response:
        """Returns 200 while this member, voter or learner, is in a cluster with a quorum, otherwise 503."""
        status = self._agent.status()
        return _probe_response(status, passed=health.is_healthy(status), name="healthy")

    async def _status(self, _request: web.Request) -> web.Response:
        """Returns the status of the cluster.

        It includes the members, leader, lag, quorum, Raft timeouts, round-trip times, last snapshot, and
        anything that the agent is waiting for.
        """
        status = self._agent.status()
        conditions = [as_json(each) for each in health.conditions(status)]
        return json_response({**as_json(status), "conditions": conditions})

    async def _members(self, _request: web.Request) -> web.Response:
        """Returns the members, the desired number of voters, and anything that blocks a membership change."""
        fields = as_json(self._agent.status())
        return json_response(
            {key: fields[key] for key in ("members", "leader", "quorum", "wanted_voters", "waiting_for")}
        )

    async def _set_voters(self, request: web.Request) -> web.Response:
        """Sets the desired number of voters, such as `{"voters": 5}`.

        Returns 202, or 422 with the reason if the number is invalid.
        """
        body = request_parsing.parse_body(
            await self._context.read_body(request, 1024),
            _VotersRequest,
            "the request body does not specify a valid number of voters",
            allowed='{"voters": 5}',
        )
        with self._context.etcd_request(writes=True):
            try:
                await self._agent.set_desired_voters(body.voters)
            except RequestRejectedError as error:
                raise HttpError(HTTPStatus.UNPROCESSABLE_ENTITY, str(error), allowed=error.allowed) from None
        logs.event(_log, "desired-voters-set", voters=body.voters, remote=request.remote)
        return json_response({"wanted_voters": body.voters}, status=HTTPStatus.ACCEPTED)

    async def _last_snapshot(self, _request: web.Request) -> web.Response:
        """Describes the last verified snapshot."""
        last = self._agent.status().last_snapshot
        return json_response({"last_snapshot": None if last is None else as_json(last)})

    async def _take_snapshot(self, request: web.Request) -> web.Response:
        """Takes a snapshot and returns 201 once it is verified."""
        # Other requests may be waiting for the same snapshot, so it continues if this one times out.
        snapshot_task = asyncio.create_task(self._agent.snapshot())
        snapshot_task.add_done_callback(_log_failed_snapshot)
        done, _ = await asyncio.wait({snapshot_task}, timeout=SNAPSHOT_TIMEOUT_SECONDS)
        if not done:
            raise HttpError(
                HTTPStatus.GATEWAY_TIMEOUT,
                f"the snapshot is still in progress after {SNAPSHOT_TIMEOUT_SECONDS:g} s",
                allowed=f"check the result later with GET {http_paths.CONSENSUS_SNAPSHOTS}",
            )
        try:
            snapshot = snapshot_task.result()
        except RequestRejectedError as error:
            raise HttpError(HTTPStatus.CONFLICT, str(error), allowed=error.allowed) from None
        except (EtcdError, OSError) as error:
            raise HttpError(
                HTTPStatus.SERVICE_UNAVAILABLE, f"the snapshot failed: {error}", allowed="retry the request"
            ) from None
        return json_response(as_json(snapshot), status=HTTPStatus.CREATED)


def _probe_response(status: ClusterStatus, *, passed: bool, name: str) -> web.Response:
    fields = {
        name: passed,
        "name": status.name,
        "phase": status.phase.value,
        "role": status.role.value,
        "leader": status.leader,
        "conditions": [as_json(each) for each in health.conditions(status)],
    }
    return json_response(fields, status=HTTPStatus.OK if passed else HTTPStatus.SERVICE_UNAVAILABLE)


def _log_failed_snapshot(snapshot_task: asyncio.Task[SnapshotStatus]) -> None:
    # If no request is still waiting, asyncio would log "Task exception was never retrieved".
    error = None if snapshot_task.cancelled() else snapshot_task.exception()
    if error is not None:
        logs.event(_log, "snapshot-failed", level=logging.WARNING, error=str(error))


@web.middleware
async def _errors_as_json(request: web.Request, handler: _Handler) -> web.StreamResponse:
    try:
        return await handler(request)
    except HttpError as error:
        http_error = error
    except web.HTTPException as error:
        http_error = from_aiohttp(
            error, request, max_bytes=MAX_VALUE_BYTES, documentation="docs/reference/consensus-api.md"
        )
    except ConnectionError:
        # The client has disconnected, so this response is never read.
        return web.Response(status=HTTPStatus.BAD_REQUEST)
    except Exception as error:
        http_error = responses.internal_error(error, request.method, request.path)
    return json_response(http_error.fields, status=http_error.status, headers=http_error.headers)

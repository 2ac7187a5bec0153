"""The entry point of the API server: start the worker processes and wire up each of them.

Every worker serves both the API port and the Prometheus metrics port.
"""

from __future__ import annotations

import asyncio
import gc
import math
import os
import platform
import signal
import socket
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from aiohttp import web
from prometheus_client import CollectorRegistry

from charts_py.contract import names
from charts_py.contract.access import http_paths
from charts_py.contract.processes import commands, shutdown_timing
from charts_py.contract.program.exit_code import INTERNAL_ERROR
from charts_py.contract.settings.workloads import SignOn
from dwcp_runtime.api.application import build_routes
from dwcp_runtime.api.auth.guard import Guard
from dwcp_runtime.api.auth.refused_requests import RefusalLog, RefusedRequest
from dwcp_runtime.api.auth.token_directory import TokenDirectory
from dwcp_runtime.api.http.connection import MAX_CONNECTIONS, Server
from dwcp_runtime.api.region.status_cache import RegionStatusCache
from dwcp_runtime.api.region.status_collector import ComponentAddresses, StatusCollector
from dwcp_runtime.api.replica_store import ReplicaStoreClient
from dwcp_runtime.api.replication.job_store import JobStore
from dwcp_runtime.api.replication.replication_worker import ReplicationWorker
from dwcp_runtime.api.serving.middleware import Middleware
from dwcp_runtime.api.serving.processes import BACKLOG, ExitReason, ProcessSupervisor, raise_file_limit
from dwcp_runtime.api.serving.send_queues import wait_until_sent
from dwcp_runtime.api.serving.shared_metrics import ProcessMetrics, SharedMetrics
from dwcp_runtime.process import logs, metrics, traces
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.event_loop import EventLoop

UPKEEP_INTERVAL_SECONDS: Final = 1.0
"""The interval between heartbeats, token reloads and flushes of the refusal log."""

_log = logs.logger("api")


@dataclass(frozen=True, kw_only=True)
class ServerOptions:
    region: str
    environment: str
    places: ComponentAddresses = field(default_factory=ComponentAddresses)
    store_token: Path = Path(commands.AGENT_TOKEN_MOUNT, names.DWCP_TOKEN_KEY)
    tls: Path = Path(commands.TLS_MOUNT)
    """The directory with the API's client certificate for the consensus cluster. If it does not exist, the
    cluster is contacted over plain HTTP.
    """
    tokens: Path | None = None
    sign_on: SignOn | None = None
    processes: int = 1
    leave_seconds: int = shutdown_timing.API_LAME_DUCK_SECONDS
    """How long the server keeps accepting connections after SIGTERM."""
    drain_seconds: int = shutdown_timing.API_DRAIN_SECONDS


def run(
    options: ServerOptions, *, api_sockets: list[socket.socket], metrics_socket: socket.socket
) -> ExitReason:
    """Serve until a signal arrives. Each worker has one of `api_sockets`, and all share `metrics_socket`."""
    shared_metrics = SharedMetrics(options.processes)
    # Containers often start with a limit of 1024. The extra 1000 are for requests to the region's components.
    raise_file_limit(MAX_CONNECTIONS + 1000)

    def run_worker(number: int) -> int:
        try:
            with asyncio.Runner(loop_factory=EventLoop) as runner:
                runner.run(
                    serve(
                        options,
                        api_socket=api_sockets[number],
                        metrics_socket=metrics_socket,
                        shared_metrics=shared_metrics,
                        number=number,
                    )
                )
        except Exception as error:
            logs.fault(_log, "fault", error)
            return INTERNAL_ERROR
        return 0

    logs.event(_log, "serving", port=api_sockets[0].getsockname()[1], processes=options.processes)
    # The workers share the memory pages loaded so far, as long as the garbage collector does not write to
    # them.
    gc.freeze()
    return ProcessSupervisor(
        run_worker,
        count=options.processes,
        last_heartbeat=lambda number: shared_metrics.for_process(number).last_heartbeat,
        drain_seconds=options.drain_seconds,
    ).supervise()


async def serve(
    options: ServerOptions,
    *,
    api_socket: socket.socket,
    metrics_socket: socket.socket,
    shared_metrics: SharedMetrics,
    number: int,
) -> None:
    """Run one worker process until a signal arrives and its requests have drained."""
    traces.start(names.API)
    process_metrics = shared_metrics.for_process(number)
    tokens = TokenDirectory(options.tokens)
    collector = StatusCollector(options.places)
    clocks = Clocks(f"the API server {platform.node()}")
    store = ReplicaStoreClient(options.places.store, token_file=options.store_token, clocks=clocks)
    job_store = JobStore(options.places.consensus, tls=options.tls, clocks=clocks)
    worker = ReplicationWorker(
        job_store, store, clocks, name=platform.node(), report_failing=process_metrics.set_failing_jobs
    )
    refusals = RefusalLog()

    def on_refused(request: RefusedRequest) -> None:
        process_metrics.record_refusal(request.reason)
        refusals.add(request, time.monotonic())

    status_cache = RegionStatusCache(
        collector.collect,
        job_store.list_jobs,
        region=options.region,
        environment=options.environment,
        clocks=clocks,
    )
    sign_on = options.sign_on
    routes = build_routes(
        status_cache.get, store, job_store, region_name=options.region, sso_enabled=sign_on is not None
    )
    guard = Guard(
        lambda: tokens.records,
        on_refused,
        now=clocks.now_datetime,
        store_token=options.store_token,
        sign_on=sign_on,
    )
    shutdown = ShutdownEvent()
    shutdown.install_signal_handlers()
    metrics_server = await _start_metrics_server(metrics.registry(shared_metrics, tokens), metrics_socket)
    coroutines = [_upkeep(process_metrics, tokens, refusals, shutdown)]
    # One process per pod competes to run the replication jobs. A region without a replica store has none.
    if number == 0 and options.places.store is not None:
        coroutines.append(worker.run())
    tasks = [asyncio.create_task(coroutine) for coroutine in coroutines]
    try:
        await serve_until_shutdown(
            shutdown, Middleware(routes, guard, process_metrics, shutdown.is_set), api_socket, options
        )
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)
        for client in (job_store, collector, store):
            await client.close()
        refusals.flush(math.inf)
        await metrics_server.cleanup()
        await asyncio.to_thread(traces.stop)


class ShutdownEvent(asyncio.Event):
    """Set when the process should shut down."""

    immediate = False
    """True after SIGINT: a user at a terminal is waiting, and no load balancer needs time to react."""

    def install_signal_handlers(self) -> None:
        """Start the shutdown on the first signal. The parent process handles a second one."""
        for signum in (signal.SIGINT, signal.SIGTERM):
            asyncio.get_running_loop().add_signal_handler(signum, self._on_signal, signum)

    def _on_signal(self, signum: int) -> None:
        self.immediate = signum == signal.SIGINT
        self.set()


async def serve_until_shutdown(
    shutdown: ShutdownEvent, middleware: Middleware, api_socket: socket.socket, options: ServerOptions
) -> None:
    """Serve until `shutdown` is set, keep accepting for `leave_seconds`, and then drain the open requests."""
    server = Server(middleware.handle)
    port = api_socket.getsockname()[1]
    listener = await asyncio.get_running_loop().create_server(server, sock=api_socket, backlog=BACKLOG)
    try:
        await shutdown.wait()
        await asyncio.sleep(0 if shutdown.immediate else options.leave_seconds)
    finally:
        listener.close()
        server.pre_shutdown()
        drain_seconds = max(1, options.drain_seconds - options.leave_seconds)
        deadline = time.monotonic() + drain_seconds
        await server.shutdown(drain_seconds)
    # A server that leaves no time for load balancers is not in a pod.
    if options.leave_seconds and not shutdown.immediate:
        await wait_until_sent(port, deadline - time.monotonic())


async def _start_metrics_server(registry: CollectorRegistry, metrics_socket: socket.socket) -> web.AppRunner:
    async def scrape(_request: web.Request) -> web.Response:
        return web.Response(
            body=metrics.exposition(registry),
            headers={"Content-Type": metrics.CONTENT_TYPE, "Server": commands.RUNTIME},
        )

    app = web.Application()
    app.add_routes([web.get(http_paths.METRICS, scrape)])
    runner = web.AppRunner(app, access_log=None, shutdown_timeout=1.0)
    await runner.setup()
    await web.SockSite(runner, metrics_socket).start()
    return runner


async def _upkeep(
    process_metrics: ProcessMetrics, tokens: TokenDirectory, refusals: RefusalLog, shutdown: asyncio.Event
) -> None:
    parent = os.getppid()
    while True:
        process_metrics.heartbeat(time.monotonic())
        await asyncio.to_thread(tokens.refresh)
        refusals.flush(time.monotonic())
        if os.getppid() != parent:
            # The parent was killed, so nothing else would ever stop this process.
            shutdown.set()
        await asyncio.sleep(UPKEEP_INTERVAL_SECONDS)

"""The whole server: its processes, and in each the port for clients and that for Prometheus."""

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

import uvloop
from aiohttp import web
from prometheus_client import CollectorRegistry

from charts_py.contract import names
from charts_py.contract.access import http_paths
from charts_py.contract.processes import commands, shutdown_timing
from charts_py.contract.program.exit_code import FAULT
from charts_py.contract.settings.workloads import SignOn
from dwcp_runtime.api.application import application
from dwcp_runtime.api.auth.guard import Guard
from dwcp_runtime.api.auth.refused_requests import Refused, RefusedRequests
from dwcp_runtime.api.auth.token_directory import TokenFolder
from dwcp_runtime.api.http.connection import MOST_CONNECTIONS, Server
from dwcp_runtime.api.region.status_cache import RegionAnswer
from dwcp_runtime.api.region.status_collector import Asker, Places
from dwcp_runtime.api.replica_store import Store
from dwcp_runtime.api.replication.job_store import ReplicationStore
from dwcp_runtime.api.replication.replication_worker import ReplicationWorker
from dwcp_runtime.api.serving.middleware import Front
from dwcp_runtime.api.serving.processes import BACKLOG, Ending, Processes, allow_files
from dwcp_runtime.api.serving.shared_metrics import Board, Counts
from dwcp_runtime.process import logs, metrics, traces
from dwcp_runtime.process.clocks import Clocks

UPKEEP_SECONDS: Final = 1.0
"""Between two looks at the tokens and at refused requests, and two signs of life."""

_log = logs.logger("api")


@dataclass(frozen=True, kw_only=True)
class ServerOptions:
    region: str
    environment: str
    places: Places = field(default_factory=Places)
    store_token: Path = Path(commands.AGENT_TOKEN_MOUNT, names.DWCP_TOKEN_KEY)
    tls: Path = Path(commands.TLS_MOUNT)
    """The folder with the certificate by which consensus knows the API. Without the folder it is asked over
    plain HTTP."""
    tokens: Path | None = None
    sign_on: SignOn | None = None
    processes: int = 1
    leave_seconds: int = shutdown_timing.API_LEAVE_SECONDS
    """How long the server goes on accepting after SIGTERM."""
    drain_seconds: int = shutdown_timing.API_DRAIN_SECONDS


def run(options: ServerOptions, *, http: list[socket.socket], scraped: socket.socket) -> Ending:
    """Serve until a signal. There is one socket in `http` for each process; all of them share `scraped`."""
    board = Board(options.processes)
    # Containers often begin with 1024. The rest is for what is asked of the region's parts.
    allow_files(MOST_CONNECTIONS + 1000)

    def process(number: int) -> int:
        try:
            with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
                runner.run(serve(options, http=http[number], scraped=scraped, board=board, number=number))
        except Exception as error:
            logs.fault(_log, "fault", error)
            return FAULT
        return 0

    logs.event(_log, "serving", port=http[0].getsockname()[1], processes=options.processes)
    # What is loaded by now is shared by all processes as long as the collector doesn't write into it.
    gc.freeze()
    return Processes(
        process,
        count=options.processes,
        alive=lambda number: board.part(number).last_alive,
        drain_seconds=options.drain_seconds,
    ).supervise()


async def serve(
    options: ServerOptions, *, http: socket.socket, scraped: socket.socket, board: Board, number: int
) -> None:
    """One process: serve until a signal, and then to the end of the drain."""
    traces.start(names.API)
    counts = board.part(number)
    tokens = TokenFolder(options.tokens)
    asker = Asker(options.places)
    clocks = Clocks(f"the API server {platform.node()}")
    store = Store(options.places.store, token=options.store_token, clocks=clocks)
    orders = ReplicationStore(options.places.consensus, tls=options.tls, clocks=clocks)
    worker = ReplicationWorker(orders, store, clocks, name=platform.node(), failing=counts.failing)
    refusals = RefusedRequests()

    def refused(request: Refused) -> None:
        counts.refused(request.reason)
        refusals.add(request, time.monotonic())

    region = RegionAnswer(
        asker.ask, orders.all, region=options.region, environment=options.environment, clocks=clocks
    )
    sign_on = options.sign_on
    routes = application(region.get, store, orders, name=options.region, signs_on=sign_on is not None)
    guard = Guard(
        lambda: tokens.known, refused, now=clocks.moment, store_token=options.store_token, sign_on=sign_on
    )
    leaving = Leaving()
    leaving.listen_to_signals()
    scrapes = await _scrapes(metrics.registry(board, tokens), scraped)
    works = [_upkeep(counts, tokens, refusals, leaving)]
    # One process of each pod waits for its turn. A region without a store has no orders.
    if number == 0 and options.places.store is not None:
        works.append(worker.run())
    tasks = [asyncio.create_task(work) for work in works]
    try:
        await answer_until(leaving, Front(routes, guard, counts, leaving.is_set), http, options)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)
        for each in (orders, asker, store):
            await each.close()
        refusals.flush(math.inf)
        await scrapes.cleanup()
        await asyncio.to_thread(traces.stop)


class Leaving(asyncio.Event):
    """Set when the process is to end."""

    at_once = False
    """Somebody at a terminal waits, and no balancer."""

    def listen_to_signals(self) -> None:
        """The first signal begins the end. What a second one means is decided by the parent process."""
        for each in (signal.SIGINT, signal.SIGTERM):
            asyncio.get_running_loop().add_signal_handler(each, self._hear, each)

    def _hear(self, sig: int) -> None:
        self.at_once = sig == signal.SIGINT
        self.set()


async def answer_until(leaving: Leaving, front: Front, http: socket.socket, options: ServerOptions) -> None:
    """Go on accepting for a while then, and end when all is answered that was accepted."""
    server = Server(front.answer)
    listening = await asyncio.get_running_loop().create_server(server, sock=http, backlog=BACKLOG)
    try:
        await leaving.wait()
        await asyncio.sleep(0 if leaving.at_once else options.leave_seconds)
    finally:
        listening.close()
        server.pre_shutdown()
        await server.shutdown(max(1, options.drain_seconds - options.leave_seconds))


async def _scrapes(registry: CollectorRegistry, scraped: socket.socket) -> web.AppRunner:
    async def scrape(_request: web.Request) -> web.Response:
        return web.Response(
            body=metrics.exposition(registry),
            headers={"Content-Type": metrics.CONTENT_TYPE, "Server": commands.RUNTIME},
        )

    app = web.Application()
    app.add_routes([web.get(http_paths.METRICS, scrape)])
    runner = web.AppRunner(app, access_log=None, shutdown_timeout=1.0)
    await runner.setup()
    await web.SockSite(runner, scraped).start()
    return runner


async def _upkeep(
    counts: Counts, tokens: TokenFolder, refusals: RefusedRequests, leaving: asyncio.Event
) -> None:
    parent = os.getppid()
    while True:
        counts.alive(time.monotonic())
        await asyncio.to_thread(tokens.refresh)
        refusals.flush(time.monotonic())
        if os.getppid() != parent:
            # The parent process was killed. Nobody else would ever end this one.
            leaving.set()
        await asyncio.sleep(UPKEEP_SECONDS)

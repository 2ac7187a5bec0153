"""One of several equal processes: it serves health and metrics, and works while it leads."""

from __future__ import annotations

import asyncio
import signal
from abc import ABC, abstractmethod
from collections import Counter
from dataclasses import dataclass
from typing import Any, Final

from aiohttp import web

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from charts_py.contract.processes import metrics as contract
from dwcp_runtime.operator.kube.client import KubeClient
from dwcp_runtime.operator.kube.lease import LeaderElector
from dwcp_runtime.process import logs, metrics
from dwcp_runtime.process.api_server import ApiServer
from dwcp_runtime.process.http_port import HttpPort
from dwcp_runtime.process.metrics import AppCollector, MetricSamples

SHUTDOWN_TIMEOUT_SECONDS: Final = 1.0

_log = logs.logger("operator")


@dataclass(frozen=True, kw_only=True)
class ManagerOptions:
    server: ApiServer
    pod: str
    """The own name, by which the Lease knows the leader."""
    host: str | None = None
    """Where health and metrics are served; None: on every address."""
    health_port: int = ports.OPERATOR_HEALTH.number
    metrics_port: int = ports.OPERATOR_METRICS.number


class Manager(ABC):
    """A replica from its start to its end. about: what its log says that it works for."""

    def __init__(
        self, kube: KubeClient, options: ManagerOptions, *, scope: str, lease: str = names.OPERATOR
    ) -> None:
        self._kube = kube
        self._manager_options = options
        self._scope = scope
        self._elector = LeaderElector(kube, identity=options.pod, lease=lease)
        self.runs: Counter[tuple[str, str]] = Counter()
        """Of works, by name and outcome."""
        self._registry = metrics.registry(AppCollector(names.OPERATOR, self.metric_values))
        self._listeners: list[HttpPort] = []
        self._stop = asyncio.Event()

    def metric_values(self) -> MetricSamples:
        return {
            contract.OPERATOR_RUNS: list(self.runs.items()),
            contract.OPERATOR_LEADS: [((), float(self.leading))],
            contract.OPERATOR_WRITES: [((kind,), count) for kind, count in self._kube.writes.items()],
            **self._leader_metric_values(),
        }

    async def run(self) -> None:
        """Serve until a signal to end. Raises OSError if a port is in use."""
        loop = asyncio.get_running_loop()
        for signal_number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(signal_number, self.stop)
        try:
            options = self._manager_options
            _, live, ready = ports.HEALTH_PATHS[names.OPERATOR]
            await self._serve(options.health_port, dict.fromkeys((live, ready), _handle_health))
            await self._serve(options.metrics_port, {http_paths.METRICS: self._scrape})
            logs.event(_log, "serving", pod=options.pod, region=self._scope, server=options.server.url)
            election = asyncio.create_task(self._elector.run(self._lead))
            stopped = asyncio.create_task(self._stop.wait())
            await asyncio.wait({election, stopped}, return_when=asyncio.FIRST_COMPLETED)
            for task in (election, stopped):
                task.cancel()
            await asyncio.gather(election, stopped, return_exceptions=True)
            if not election.cancelled() and (error := election.exception()) is not None:
                raise error
            logs.event(_log, "ended")
        finally:
            for listener in self._listeners:
                await listener.close()
            await self._close()
            await self._kube.close()

    @property
    def leading(self) -> bool:
        return self._elector.leading

    def stop(self) -> None:
        """End, and let another replica lead."""
        self._stop.set()

    async def _serve(self, port: int, handlers: dict[str, Any]) -> None:
        application = web.Application()
        application.add_routes([web.get(path, handler) for path, handler in handlers.items()])
        listener = await HttpPort.open(
            application, self._manager_options.host, port, close_seconds=SHUTDOWN_TIMEOUT_SECONDS
        )
        self._listeners.append(listener)

    async def _scrape(self, _request: web.Request) -> web.Response:
        body = metrics.exposition(self._registry)
        return web.Response(body=body, headers={"Content-Type": metrics.CONTENT_TYPE})

    @abstractmethod
    async def _lead(self) -> None:
        """Work until cancelled."""

    def _leader_metric_values(self) -> MetricSamples:
        """What is known only while leading."""
        return {}

    async def _close(self) -> None:  # noqa: B027 - not every replica holds anything
        """Let go of what the replica holds beside the API server."""


async def _handle_health(_request: web.Request) -> web.Response:
    """A replica that doesn't lead is as healthy as the one that does, and so is one whose API server is away:
    a restart would help neither."""
    return web.json_response({"status": "ok"})

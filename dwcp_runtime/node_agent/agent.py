"""The node agent's lifecycle: startup, configuration reloads, periodic probes and graceful shutdown.

`Agent` connects the configuration, certificates, DWCP port, transfer engine, admin port and signal handlers.
"""

from __future__ import annotations

import asyncio
import logging
import signal
import time
from collections import Counter
from collections.abc import Callable, Coroutine
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path
from typing import Any, Final

from charts_py.contract import names, path_checks
from charts_py.contract.processes import metrics as contract
from charts_py.contract.settings.dwcp import AgentConfig, Recovery
from dwcp_runtime.node_agent.admin import AdminServer, Phase
from dwcp_runtime.node_agent.admin_access import AccessPolicy, read_token
from dwcp_runtime.node_agent.config import ConfigError, load_config
from dwcp_runtime.node_agent.data_directory import DataDirectory
from dwcp_runtime.node_agent.dwcp_port import HostCertificates, open_port
from dwcp_runtime.node_agent.links import PathMtu, Reachability, describe_links, path_mtu, probe_peer
from dwcp_runtime.node_agent.located_yaml import ConfigValueError
from dwcp_runtime.node_agent.metrics import drill_samples, recovery_point_samples, transfer_samples
from dwcp_runtime.node_agent.peers import Peers
from dwcp_runtime.node_agent.recovery_point_watcher import REFRESH_INTERVAL_SECONDS, RecoveryPointWatcher
from dwcp_runtime.node_agent.reload import RELOAD_INTERVAL_SECONDS, Reloader
from dwcp_runtime.node_agent.request_store import RequestStore
from dwcp_runtime.node_agent.transfer_engine import TransferEngine, TransferNotAcceptedError
from dwcp_runtime.node_agent.transfer_request import parse_request
from dwcp_runtime.node_agent.transfer_stats import TransferStats
from dwcp_runtime.node_agent.transfers import DuplicateTransferError, TransferManager
from dwcp_runtime.process import fqdn, logs
from dwcp_runtime.process.http_error import HttpError
from dwcp_runtime.process.metrics import AppCollector, MetricSamples, registry
from dwcp_runtime.process.options import Address
from dwcp_runtime.process.tls_check import expires_at
from dwcp_runtime.process.tls_context import CA_BUNDLE, TlsDirectory, TlsFilesError
from dwcp_runtime.transport.connection.listen import Listener
from dwcp_runtime.vms.integrity.scrub import Scrubber, ScrubPolicy
from dwcp_runtime.vms.recovery_points import backup_scope

TICK_INTERVAL_SECONDS: Final = 1.0

RESUME_INTERVAL_SECONDS: Final = 60.0

MTU_PROBE_INTERVAL_SECONDS: Final = 60.0

PEER_PROBE_INTERVAL_SECONDS: Final = 15.0

VOLUME_PROBE_INTERVAL_SECONDS: Final = 5.0

INTERRUPT_TIMEOUT_SECONDS: Final = 2.0
"""Time that interrupted transfers get to stop after the grace period."""

RELOAD_TARGETS: Final = ("config", "certificates", "token")
"""The inputs whose reload can fail. They are the label values of the reload failure metric."""

_log = logs.logger("agent")


class ShutdownOutcome(StrEnum):
    """How the agent shut down.

    All transfers finished (DRAINED), the grace period expired (CUT), or a second signal arrived (DROPPED).
    """

    DRAINED = "drained"
    CUT = "cut"
    """Transfers were still running when the grace period expired. They resume later from where they
    stopped.
    """
    DROPPED = "dropped"


@dataclass(frozen=True, kw_only=True)
class AgentOptions:
    """The agent's addresses and file paths. Region-wide settings are in its configuration file instead."""

    config: Path
    listen: Address
    admin: Address
    admin_names: tuple[str, ...] = ()
    """Public host names that clients use for the admin port."""
    tls: Path | None
    """The certificate directory, or None to disable TLS."""
    data: Path
    store: str | None = None
    """`host:port` of the region's replica store, or None if this agent stores what it receives."""
    token_file: Path | None = None
    hosts: Path | None = None
    """The directory with the certificates of enrolled hypervisor hosts, or None if this agent has none."""
    grace: float
    """Seconds that running transfers get to finish after a shutdown signal."""


class Agent:
    """Runs one agent from startup to shutdown on a single event loop.

    `config` must already be validated. `clock` is a monotonic clock in seconds.

    Raises:
        UserError: The certificates or the token file are unusable.
    """

    def __init__(
        self,
        options: AgentOptions,
        config: AgentConfig,
        make_engine: Callable[..., TransferEngine] = TransferEngine,
        *,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self.options = options
        self.config = config
        self.peers = Peers.from_config(config)
        self.paths: dict[str, PathMtu] = {}
        self.reachability: dict[str, Reachability] = {}
        self._clock = clock
        self._tls = (
            TlsDirectory(options.tls, warn=self._report_bad_certificates) if options.tls is not None else None
        )
        self._token = read_token(options.token_file) if options.token_file is not None else None
        self._contexts = self._tls.contexts if self._tls is not None else None
        self.engine = make_engine(config, options.data, self._contexts)
        if options.hosts is not None:
            self.engine.incoming.on_renewal = HostCertificates(options.hosts).serve
        self._request_store = RequestStore(options.data)
        self.transfers = TransferManager(self.engine, self._request_store)
        self.point_watcher = RecoveryPointWatcher(options.data)
        self.scrubber = Scrubber(options.data, ScrubPolicy.from_settings(config.scrub))
        self.stats = TransferStats(regions=_region_by_alias(self.peers))
        self.dwcp_port: Listener | None = None
        host_names = {names.NAMESPACE, *options.admin_names}
        fqdn.add_in_background(host_names)
        self.admin = AdminServer(
            self.transfers,
            registry(AppCollector(names.DWCP, self._metric_samples)),
            options.data,
            peers=lambda: self.peers,
            access=lambda: AccessPolicy(token=self._token, host_network=self.config.networking.host_network),
            links=lambda: describe_links(
                self.peers, self.paths, self.reachability, self.stats, self.config.networking.mtu
            ),
            names=host_names,
            recovery=self._recovery,
            volume_silence=lambda: self.engine.incoming.volume_monitor.silent_seconds,
        )
        self._drain_started = 0.0
        self._shutdown: asyncio.Future[ShutdownOutcome] = asyncio.get_running_loop().create_future()
        self._tasks: set[asyncio.Task[None]] = set()
        self._reloading = asyncio.Lock()
        self._reload_failures: Counter[str] = Counter()
        on_failure = self._count_failure
        self._reloaders: list[Reloader[Any]] = [
            Reloader("config", options.config, self._read_config, self._apply_config, on_failure)
        ]
        if options.token_file is not None:
            self._reloaders.append(
                Reloader("token", options.token_file, read_token, self._apply_token, on_failure)
            )

    async def run(self, *, signals: bool = True) -> ShutdownOutcome:
        """Serve until shutdown is complete. If `signals` is true, handle SIGTERM, SIGINT and SIGHUP.

        Raises:
            DwcpError: A port cannot be bound (code `io`).
        """
        try:
            # Open the admin port first, so that it answers probes while the rest starts.
            await self.admin.open(self.options.admin.host, self.options.admin.port)
            self.dwcp_port = await open_port(
                self.options.listen,
                contexts=self._contexts,
                peers=lambda: self.peers,
                incoming=self.engine.incoming,
                store=self.options.store,
            )
            if signals:
                self._install_signal_handlers()
            for interval, work in (
                (TICK_INTERVAL_SECONDS, self.tick),
                (RELOAD_INTERVAL_SECONDS, self.reload),
                (MTU_PROBE_INTERVAL_SECONDS, self.probe_paths),
                (PEER_PROBE_INTERVAL_SECONDS, self.probe_peers),
                (VOLUME_PROBE_INTERVAL_SECONDS, self.probe_volume),
                (RESUME_INTERVAL_SECONDS, self.resume_saved_requests),
                (REFRESH_INTERVAL_SECONDS, self.point_watcher.refresh),
            ):
                self._spawn(_run_periodically(interval, work))
            self.scrubber.start()
            self.admin.phase = Phase.SERVING
            logs.event(
                _log,
                "serving",
                region=self.config.region,
                environment=self.config.environment,
                port=self.dwcp_port.port,
                admin_port=self.admin.port,
                tls=self.options.tls is not None,
                peers=sorted(self.peers.by_region),
                data=str(self.options.data),
            )
            if not path_checks.is_dir(self.options.data):
                # Keep running: probes and metrics are still useful, and the volume may be mounted later.
                logs.event(
                    _log,
                    "data-directory-missing",
                    level=logging.ERROR,
                    data=str(self.options.data),
                    consequence="the agent has nothing to send until it receives a file; mount a volume "
                    "there or set --data",
                )
            elif self.options.store is None:
                backup_scope.protect(self.options.data)
            outcome = await self._shutdown
            if outcome is not ShutdownOutcome.DRAINED:
                interrupted = await self.transfers.interrupt(
                    timeout=INTERRUPT_TIMEOUT_SECONDS if outcome is ShutdownOutcome.CUT else 0.0
                )
                logs.event(_log, "transfers-interrupted", level=logging.WARNING, outgoing=interrupted)
            logs.event(_log, "ended", outcome=outcome.value)
            return outcome
        finally:
            await self._close()

    def stop(self) -> None:
        """Handle a shutdown signal.

        The first one starts draining, and the second one stops the agent at once.
        """
        if self.admin.phase is Phase.DRAINING:
            self._finish(ShutdownOutcome.DROPPED)
            return
        self.admin.phase = Phase.DRAINING
        self._drain_started = self._clock()
        self.transfers.drain()
        logs.event(_log, "draining", running=self.transfers.running, grace=self.options.grace)
        self._spawn(self._finish_when_idle())

    async def tick(self) -> None:
        """Update the transfer statistics, and stop draining if the grace period has expired."""
        self._observe()
        if self.admin.phase is Phase.DRAINING and self._clock() - self._drain_started >= self.options.grace:
            self._finish(ShutdownOutcome.CUT)

    async def _finish_when_idle(self) -> None:
        await self.transfers.wait_idle()
        self._finish(ShutdownOutcome.DRAINED)

    def _finish(self, outcome: ShutdownOutcome) -> None:
        if not self._shutdown.done():
            self._shutdown.set_result(outcome)

    async def reload(self, *, force: bool = False) -> None:
        """Reload the configuration, token and certificates if they changed.

        `force` rereads the first two regardless.
        """
        async with self._reloading:
            for reloader in self._reloaders:
                await reloader.refresh(force=force)
        if self._tls is not None:
            # This reloads changed certificate files, so bad ones are reported before a client connects.
            self._tls.contexts()

    async def probe_paths(self) -> None:
        """Look up the path MTU to each peer, and log changes."""
        peers = self.peers
        results = await asyncio.gather(*(path_mtu(peer.endpoint) for peer in peers.by_region.values()))
        for region, path in zip(peers.by_region, results, strict=True):
            before, self.paths[region] = self.paths.get(region), path
            if path == before:
                continue
            configured = self.config.networking.mtu
            narrow = path.narrower_than(configured)
            logs.event(
                _log,
                "path-mtu",
                level=logging.WARNING if narrow or path.mtu is None else logging.INFO,
                peer=region,
                endpoint=path.endpoint,
                path_mtu=path.mtu,
                configured_mtu=configured,
                reason=path.reason,
            )
        for region in self.paths.keys() - peers.by_region.keys():
            del self.paths[region]

    async def probe_peers(self) -> None:
        """Check whether each peer is reachable.

        If the region has a replica store, only that agent does this.
        """
        if self.options.store is not None:
            return
        peers, contexts = self.peers, self._contexts() if self._contexts is not None else None
        results = await asyncio.gather(
            *(
                probe_peer(peer.endpoint, contexts, peers.expected_names(peer.endpoint, region))
                for region, peer in peers.by_region.items()
            )
        )
        self.reachability = dict(zip(peers.by_region, results, strict=True))

    async def probe_volume(self) -> None:
        """Check that the data volume responds, even if nothing is being received."""
        self.engine.incoming.volume_monitor.start_probe()

    async def resume_saved_requests(self) -> None:
        """Resume the transfers that an earlier agent left unfinished in this data directory."""
        if self.admin.phase is not Phase.SERVING:
            return
        for key, body in (await asyncio.to_thread(self._request_store.claim_orphaned)).items():
            if await asyncio.to_thread(self._request_store.load_outcome, key) is not None:
                self._request_store.delete(key)
                continue
            try:
                request = await asyncio.to_thread(
                    DataDirectory(root=self.options.data).resolve_request, parse_request(body, self.peers)
                )
                self.transfers.start(request, key=key)
            except DuplicateTransferError:
                self._request_store.delete(key)
            except (HttpError, TransferNotAcceptedError) as error:
                # The file, the peer or a free slot may be available at the next attempt.
                self._request_store.release(key)
                logs.event(_log, "transfer-waiting", level=logging.WARNING, id=key, error=str(error))

    def _observe(self) -> None:
        self.stats.observe(self._clock(), [(entry.id, entry.progress) for entry in self.transfers.entries()])

    def _recovery(self) -> Recovery:
        return self.config.recovery or Recovery()

    def _metric_samples(self) -> MetricSamples:
        """Return the current samples of all of the agent's metrics."""
        self._observe()
        expiry = self._certificate_expiry()
        return {
            **transfer_samples(self.stats),
            **recovery_point_samples(self.point_watcher.vm_metrics, self.scrubber.policy.interval),
            # All agents of a region share the settings, but only one of them has recovery points.
            **drill_samples(
                self.point_watcher.drill, self._recovery() if self.point_watcher.vm_metrics else Recovery()
            ),
            contract.PATH_MTU: [
                ((peer,), path.mtu) for peer, path in self.paths.items() if path.mtu is not None
            ],
            contract.CONFIGURED_MTU: [((), self.config.networking.mtu)],
            contract.RELOAD_FAILURES: [
                ((target,), self._reload_failures[target]) for target in RELOAD_TARGETS
            ],
            contract.DROPPED_CONNECTIONS: [
                ((), self.dwcp_port.rejected_count if self.dwcp_port is not None else 0)
            ],
            contract.DRAINING: [((), float(self.admin.phase is Phase.DRAINING))],
            contract.AGENT_CERTIFICATE_EXPIRY: [] if expiry is None else [((), expiry)],
        }

    def _read_config(self, path: Path) -> AgentConfig:
        config = load_config(path)
        if (config.environment, config.region) != (self.config.environment, self.config.region):
            message = (
                f"the file is for {config.environment}/{config.region}, but this agent runs in "
                f"{self.config.environment}/{self.config.region}; restart the agent to change its "
                "environment or region"
            )
            raise ConfigError(path, ConfigValueError(message))
        return config

    def _apply_config(self, config: AgentConfig) -> None:
        before, self.config, self.peers = self.peers, config, Peers.from_config(config)
        self.stats.regions = _region_by_alias(self.peers)
        self.engine.configure(config)
        if self.dwcp_port is not None and (removed := self.dwcp_port.disconnect_removed()):
            logs.event(_log, "removed-peers-disconnected", level=logging.WARNING, names=sorted(removed))
        self.scrubber.policy = ScrubPolicy.from_settings(config.scrub)
        self._spawn(self.probe_paths())
        self._spawn(self.probe_peers())
        logs.event(
            _log,
            "configured",
            peers_added=sorted(self.peers.by_region.keys() - before.by_region.keys()),
            peers_removed=sorted(before.by_region.keys() - self.peers.by_region.keys()),
        )

    def _apply_token(self, token: str) -> None:
        self._token = token

    def _report_bad_certificates(self, error: TlsFilesError) -> None:
        self._count_failure("certificates")
        logs.event(_log, "reload-refused", level=logging.ERROR, what="certificates", error=str(error))

    def _certificate_expiry(self) -> float | None:
        directory = self.options.tls
        try:
            return None if directory is None else expires_at(directory, (directory / CA_BUNDLE).read_bytes())
        except OSError:
            return None

    def _count_failure(self, target: str) -> None:
        self._reload_failures[target] += 1

    def _install_signal_handlers(self) -> None:
        loop = asyncio.get_running_loop()
        for signal_number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(signal_number, self.stop)
        loop.add_signal_handler(signal.SIGHUP, lambda: self._spawn(self.reload(force=True)))

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.get_running_loop().create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _close(self) -> None:
        for task in list(self._tasks):
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        self.scrubber.close()
        if self.dwcp_port is not None:
            await self.dwcp_port.close()
        await self.transfers.interrupt(timeout=0.0)
        self.engine.incoming.close()
        await self.admin.close()


async def _run_periodically(interval: float, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
    while True:
        try:
            await work()
        except Exception as error:
            # One failure must not stop the loop.
            logs.fault(_log, "background-fault", error)
        await asyncio.sleep(interval)


def _region_by_alias(peers: Peers) -> dict[str, str]:
    """Map each name of a transfer's peer (region, endpoint or certificate name) to the region."""
    return {
        **{region: region for region in peers.by_region},
        **{peer.endpoint: region for region, peer in peers.by_region.items()},
        **peers.names,
    }

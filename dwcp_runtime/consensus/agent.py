"""The agent's main loop: start etcd, reconcile while it runs, and restart it when it exits.

The agent also serves the HTTP API and takes snapshots. It changes the cluster only while its member is the
leader.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import signal
import time
from collections.abc import Callable, Coroutine
from dataclasses import replace
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.program import memory
from dwcp_runtime.consensus.agent_state import AgentState
from dwcp_runtime.consensus.api.access_control import AccessControl, PermissionPolicy
from dwcp_runtime.consensus.api.request_context import RequestRejectedError
from dwcp_runtime.consensus.api.routes import HttpApi
from dwcp_runtime.consensus.cluster_recorder import ClusterRecorder
from dwcp_runtime.consensus.decisions.bootstrap import DiskState
from dwcp_runtime.consensus.decisions.membership import voter_count_refusal
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.etcd.formats import cluster_keys
from dwcp_runtime.consensus.etcd.peer_client import PeerClient
from dwcp_runtime.consensus.etcd.process import EtcdProcess
from dwcp_runtime.consensus.etcd.tools import ignored_variables
from dwcp_runtime.consensus.execute import transfer_leadership
from dwcp_runtime.consensus.measurements import Measurements
from dwcp_runtime.consensus.member import private_files
from dwcp_runtime.consensus.member.data_dir import DataDirError
from dwcp_runtime.consensus.member.local_member import LocalMember
from dwcp_runtime.consensus.member.options import ALL_INTERFACES, MemberOptions
from dwcp_runtime.consensus.member.snapshots import SnapshotError, SnapshotManager
from dwcp_runtime.consensus.member.startup import NotReady, StartConfig, Startup
from dwcp_runtime.consensus.member.stored_data import StoredDataMonitor
from dwcp_runtime.consensus.observe import Observer
from dwcp_runtime.consensus.pause_guard import killed_if_frozen
from dwcp_runtime.consensus.peer_monitor import PeerMonitor
from dwcp_runtime.consensus.reconcile import Reconciler
from dwcp_runtime.consensus.recovery.pending_recovery import RecoveryError
from dwcp_runtime.consensus.recovery.recover import Recovery
from dwcp_runtime.consensus.status import cluster_status, health
from dwcp_runtime.consensus.status.cluster_status import ClusterOnDisk
from dwcp_runtime.consensus_client.status import ClusterStatus, Phase, SnapshotStatus, Timestamp
from dwcp_runtime.process import fqdn, logs

RECONCILE_INTERVAL_SECONDS: Final = 1.0
"""Delay between the end of one reconciliation and the start of the next."""

START_RETRY_SECONDS: Final = 2.0
"""Delay between attempts to start etcd while a precondition is not met."""

MIN_UPTIME_SECONDS: Final = 10.0
"""If etcd exits sooner than this after starting, it is restarted with exponential backoff."""

MAX_BACKOFF_SECONDS: Final = 15.0

_log = logs.logger("consensus")


class Agent:
    """Supervises one etcd member. Raises UserError if the agent cannot start."""

    def __init__(self, options: MemberOptions, *, clock: Callable[[], float] = time.monotonic) -> None:
        self.member = member = LocalMember(options)
        self.etcd = member.etcd
        self._clock = clock
        self._stop, self._kill = asyncio.Event(), asyncio.Event()
        self._state = AgentState(local_status=ClusterStatus(name=member.name, phase=Phase.STARTING))
        self._startup = Startup(member)
        self._recovery = Recovery(member)
        self._data_monitor = StoredDataMonitor(member.data, member.name, clock=clock)
        self._measurements = Measurements(options.peers, member.etcd)
        self._peer_monitor = PeerMonitor(
            PeerClient(member.client_context, member.tools.version), options.local_peer_url, clock=clock
        )
        self.snapshots = SnapshotManager(
            member.data.snapshots, etcd=member.etcd, etcdutl=member.tools.etcdutl
        )
        self._snapshot_task: asyncio.Task[None] | None = None
        self._snapshot_problem = ""
        """The error of the last scheduled snapshot, or empty if a snapshot has succeeded since."""
        self._observer = Observer(
            options.local_url,
            options.peers,
            contexts=member.client_context,
            clock=clock,
            store_bytes=options.store_bytes,
        )
        self._recorder = ClusterRecorder(member, clock=clock)
        self._reconciler = Reconciler(
            member=member,
            state=self._state,
            observer=self._observer,
            recorder=self._recorder,
            snapshot=self._start_snapshot,
            snapshot_age=lambda: self.snapshots.age,
            clock=clock,
        )
        self._allowed_hosts = {
            options.me.host,
            names.CONSENSUS_HEADLESS,
            names.NAMESPACE,
            *options.allowed_hosts,
        }
        tls = member.trust is not None
        guard = AccessControl(
            require_certificates=tls and not options.plain_keys,
            permissions=_key_permissions(member),
            trusts_sidecar=options.mesh_rights,
            names=self._allowed_hosts,
        )
        self._http = HttpApi(self, access=guard)

    async def run(self, *, signals: bool = True) -> bool:
        """Serve until a termination signal arrives and etcd has exited.

        Returns:
            True after a graceful shutdown, or False if a second signal killed etcd.
        """
        member, options = self.member, self.member.options
        member.data.open()
        private_files.restrict_to_owner(member.data.root)
        self.snapshots.read(self._disk_state().mark)
        fqdn.add_in_background(self._allowed_hosts)
        background = (
            asyncio.create_task(self._measurements.run(self._state)),
            asyncio.create_task(self._peer_monitor.run(self._state)),
        )
        try:
            host = None if options.listen == ALL_INTERFACES else options.me.host
            contexts = member.server_context if member.trust is not None else None
            await self._http.open(host, options.me.http_port, options.me.metrics_port, contexts)
            for signum in (signal.SIGTERM, signal.SIGINT) if signals else ():
                asyncio.get_running_loop().add_signal_handler(signum, self.stop)
            logs.event(
                _log,
                "serving",
                name=member.name,
                etcd=self._etcd_version,
                tls=member.trust is not None,
                data=str(options.data),
                http_port=options.me.http_port,
            )
            if variables := ignored_variables():
                reason = "the agent sets all etcd options itself"
                logs.event(_log, "variables-ignored", variables=", ".join(variables), why=reason)
            await self._run_etcd()
            graceful = not self._kill.is_set()
            logs.event(_log, "ended", outcome="stopped" if graceful else "dropped")
            return graceful
        finally:
            for task in background:
                task.cancel()
            await asyncio.gather(*background, return_exceptions=True)
            await self._close()

    def stop(self) -> None:
        """Handle a termination signal. The first transfers leadership and stops etcd; the second kills it."""
        if self._stop.is_set():
            self._kill.set()
        self._stop.set()

    def status(self) -> ClusterStatus:
        status, trust, kills = self._state.status(self._disk_state()), self.member.trust, memory.oom_kills()
        conditions = (
            *health.maintenance_conditions(kills=kills or 0, snapshot_problem=self._snapshot_problem),
            *health.foreign_cluster_conditions(self.member.finder.foreign_addresses),
        )
        waiting, expires_at = status.waiting_for, None
        if trust is not None:
            expires_at = Timestamp(trust.expires_at) if trust.expires_at is not None else None
            if trust.problem is not None:
                tls_dir = self.member.options.tls
                waiting = (
                    f"other members will reject the certificate in {tls_dir}: {trust.problem}",
                    *waiting,
                )
        stored = self._data_monitor.latest
        return replace(
            status,
            log_end=stored.log_end_status if stored is not None else None,
            last_snapshot=self.snapshots.newest,
            etcd_version=self._etcd_version,
            certificate_end=expires_at,
            memory_kills=kills,
            conditions=(*status.conditions, *conditions),
            waiting_for=waiting,
        )

    def _disk_state(self) -> DiskState:
        """Return the recorded disk state, or an empty state if it cannot be read.

        The error is reported in `waiting_for`, and a running member continues to serve.
        """
        try:
            return self.member.data.state()
        except DataDirError:
            return DiskState()

    @property
    def _etcd_version(self) -> str:
        return ".".join(map(str, self.member.tools.version))

    async def set_desired_voters(self, voters: int) -> None:
        refusal = voter_count_refusal(voters)
        if refusal is not None:
            raise RequestRejectedError(refusal, allowed="1, 3, 5, 7, 9, 11")
        await self.etcd.put(cluster_keys.VOTERS, str(voters).encode())

    async def snapshot(self) -> SnapshotStatus:
        observation = self._state.observation
        if observation is None:
            raise RequestRejectedError(
                f"the member is not running: {'; '.join(self._state.waiting) or self._state.phase.value}",
                allowed="request the snapshot from a running voter",
            )
        if observation.status.learner:
            raise RequestRejectedError(
                "this member is a learner, and only voters take snapshots",
                allowed="request the snapshot from a voter",
            )
        try:
            disk = self.member.data.state()
            snapshot = await self.snapshots.take(
                member=self.member.name, epoch=disk.epoch or 1, mark=disk.mark
            )
        except SnapshotError as error:
            raise RequestRejectedError(str(error), allowed="retry the request") from error
        self._snapshot_problem = ""
        logs.event(
            _log, "snapshot", file=snapshot.name, revision=snapshot.revision, bytes=snapshot.size_bytes
        )
        return snapshot

    async def _start_snapshot(self) -> None:
        self._snapshot_task = asyncio.create_task(self._snapshot_in_background())

    async def _snapshot_in_background(self) -> None:
        try:
            await self.snapshot()
        except (EtcdError, RequestRejectedError, OSError) as error:
            self._snapshot_problem = str(error)
            logs.event(_log, "snapshot-failed", level=logging.WARNING, error=str(error))

    async def _run_etcd(self) -> None:
        """Start, supervise and restart etcd until the agent is stopped."""
        state, backoff = self._state, 0.0
        while (ready := await self._wait_until_ready()) is not None:
            started_at, kills = self._clock(), memory.oom_kills()
            try:
                process = await self._startup.start(ready)
            except OSError as error:
                await self._record_exit(ready)
                self._log_waiting(f"cannot start etcd: {error}")
                await self._sleep(START_RETRY_SECONDS)
                continue
            state.process, self._recorder.bootstrap_pending = process, ready.record_grant
            state.local_status = replace(
                state.local_status,
                timings_running=cluster_status.timings_to_status(ready.timings),
                ca_digest=self._ca_digest(),
            )
            async with killed_if_frozen(process.pid):
                planned = await self._supervise(process)
            code = await self._stop_etcd(process)
            state.record_exit()
            await self._record_exit(ready)
            if self._stop.is_set():
                return
            state.phase = Phase.STARTING
            if planned:
                backoff = 0.0
                continue
            reason = process.last_error or "no output"
            if code == -signal.SIGKILL and memory.oom_kills() != kills:
                reason = "it was OOM-killed; raise consensus.resources in the fleet file"
            state.waiting = (f"etcd exited ({code}): {reason}",)
            logs.event(_log, "etcd-exited", level=logging.WARNING, code=code, last_words=reason)
            exited_early = self._clock() - started_at < MIN_UPTIME_SECONDS
            backoff = min(MAX_BACKOFF_SECONDS, backoff * 2 or 0.5) if exited_early else 0.0
            await self._sleep(backoff)

    async def _stop_etcd(self, process: EtcdProcess) -> int:
        # With an open watch, etcd would wait seven seconds before it exits, and serve no requests meanwhile.
        with self.etcd.without_streams():
            return await process.stop()

    async def _wait_until_ready(self) -> StartConfig | None:
        """Run `Startup` steps until etcd can start. Return None if the agent is stopped first."""
        while not self._stop.is_set():
            if self.member.trust is not None:
                self.member.trust.refresh()
            step: StartConfig | NotReady
            try:
                # A recovery can take minutes, so a termination signal interrupts it. The next agent resumes
                # it.
                await self._run_until(self._stop, self._recovery.execute())
                if self._stop.is_set():
                    return None
                step = await self._startup.step()
            except RecoveryError as error:
                step = NotReady(reason=f"cannot run the recovery: {error}")
            except DataDirError as error:
                step = NotReady(reason=str(error))
            if isinstance(step, StartConfig):
                return step
            if not step.retry_now:
                self._log_waiting(step)
                # While this member waits, a recovery plan may need to know what its disk holds.
                await self._data_monitor.update(has_leader=False)
                await self._sleep(START_RETRY_SECONDS)
        return None

    async def _record_exit(self, ready: StartConfig) -> None:
        """Record that etcd exited, retrying while the disk is full. Otherwise the disk would get a new ID."""
        while True:
            try:
                self._startup.record_exit(ready)
                return
            except DataDirError as error:
                if self._stop.is_set():
                    return
                self._log_waiting(str(error))
                await self._sleep(START_RETRY_SECONDS)

    async def _supervise(self, process: EtcdProcess) -> bool:
        """Reconcile while etcd runs. Return True if etcd must be stopped, or False if it exited by itself."""
        exited = asyncio.create_task(process.wait())
        stopped = asyncio.create_task(self._stop.wait())
        try:
            while process.running and not self._stop.is_set():
                if await self._run_until_any({exited, stopped}, self._reconcile_once()):
                    return True
                await asyncio.wait(
                    {exited, stopped}, timeout=RECONCILE_INTERVAL_SECONDS, return_when=asyncio.FIRST_COMPLETED
                )
            if self._stop.is_set():
                self._state.phase = Phase.STOPPING
                await self._run_until(self._kill, transfer_leadership(self._state.view, self.etcd))
                await self._run_until(self._kill, self._stop_etcd(process))
                if self._kill.is_set():
                    await process.stop(seconds=0.0)
            return self._stop.is_set()
        finally:
            for task in (exited, stopped):
                task.cancel()
            await asyncio.gather(exited, stopped, return_exceptions=True)

    async def _run_until_any(self, events: set[asyncio.Task[Any]], work: Coroutine[Any, Any, object]) -> bool:
        """Return whether `work` returned True. If one of `events` finishes first, cancel it and return False.

        A reconciliation can take two minutes while a database is defragmented. If it is cancelled, the next
        one continues from the resulting state.
        """
        task = asyncio.create_task(work)
        try:
            await asyncio.wait({task, *events}, return_when=asyncio.FIRST_COMPLETED)
            return task.done() and bool(task.result())
        finally:
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)

    async def _run_until(self, event: asyncio.Event, work: Coroutine[Any, Any, object]) -> None:
        """Run `work`, and cancel it if `event` is set first."""
        event_task = asyncio.create_task(event.wait())
        try:
            await self._run_until_any({event_task}, work)
        finally:
            event_task.cancel()

    async def _reconcile_once(self) -> bool:
        """Reconcile once. Return True if etcd must be restarted, or stopped for a recovery."""
        trust, state = self.member.trust, self._state
        if trust is not None and trust.refresh():
            return True
        state.local_status = replace(
            state.local_status,
            ca_file_digest=self._ca_digest(),
            restart_due=trust is not None and trust.accepts_too_many,
            round_trips=self._measurements.round_trips.medians,
            commit_seconds=self._measurements.fsync_latency.seconds,
        )
        try:
            restart = await self._reconciler.reconcile()
            observation = state.observation
            await self._data_monitor.update(
                has_leader=observation is not None and bool(observation.status.leader)
            )
            state.on_disk = await self._cluster_on_disk() if observation is None else None
        except Exception as error:
            # A bug in the agent must not take down a healthy member.
            logs.fault(_log, "reconcile-fault", error)
            restart = False
        return restart or await self._recovery.is_due()

    async def _cluster_on_disk(self) -> ClusterOnDisk | None:
        """Return the membership stored on disk, or None until etcd has been unresponsive for a while."""
        stored = self._data_monitor.latest
        if stored is None or stored.store is None or stored.foreign is not None:
            return None
        disk, members = self.member.data.state(), stored.store.members
        others = (each.name for each in members if each.id != disk.member_id)
        reports = await self._observer.reports(others, disk.cluster_id)
        return cluster_status.cluster_from_disk(
            members, me=disk.member_id, cluster_id=disk.cluster_id, reports=reports
        )

    def _log_waiting(self, step: NotReady | str) -> None:
        step = NotReady(reason=step) if isinstance(step, str) else step
        if self._state.record_waiting(step):
            logs.event(_log, "waiting", phase=self._state.phase.value, why=step.reason)

    def _ca_digest(self) -> str | None:
        trust = self.member.trust
        return (trust.digest or self._state.local_status.ca_digest) if trust is not None else None

    async def _sleep(self, seconds: float) -> None:
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(self._stop.wait(), seconds)

    async def _close(self) -> None:
        if self._state.process is not None:
            await self._state.process.stop()
        await self._http.close()
        await self.snapshots.close()
        await self._observer.close()
        await self.member.close()


def _key_permissions(member: LocalMember) -> PermissionPolicy | None:
    if member.trust is None or member.options.plain_keys:
        return None
    return PermissionPolicy(
        configured=member.options.permissions,
        members=member.trust.members,
        me=member.options.holder,
    )

"""The agent of one member: keeps its etcd running, and changes the group while its member leads."""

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
from dwcp_runtime.consensus.agent_state import AgentState
from dwcp_runtime.consensus.api.access_control import Guard, Rights
from dwcp_runtime.consensus.api.request_context import RefusedError
from dwcp_runtime.consensus.api.routes import HttpApi
from dwcp_runtime.consensus.cluster_recorder import GroupRecord
from dwcp_runtime.consensus.decisions.bootstrap import DiskState
from dwcp_runtime.consensus.decisions.membership import wanted_voters_refusal
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.etcd.formats import cluster_keys
from dwcp_runtime.consensus.etcd.process import EtcdProcess
from dwcp_runtime.consensus.etcd.tools import ignored
from dwcp_runtime.consensus.execute import hand_over
from dwcp_runtime.consensus.measurements import Measurements
from dwcp_runtime.consensus.member import private_files
from dwcp_runtime.consensus.member.data_dir import DataDirError
from dwcp_runtime.consensus.member.enrolled_hosts import HostsFile
from dwcp_runtime.consensus.member.local_member import OwnMember
from dwcp_runtime.consensus.member.options import EVERYWHERE, MemberOptions
from dwcp_runtime.consensus.member.snapshots import SnapshotError, Snapshots
from dwcp_runtime.consensus.member.startup import NotYet, Ready, Startup
from dwcp_runtime.consensus.member.stored_data import DataWatch
from dwcp_runtime.consensus.observe import Observer
from dwcp_runtime.consensus.reconcile import Reconciler
from dwcp_runtime.consensus.recovery.pending_recovery import RecoveryError
from dwcp_runtime.consensus.recovery.recover import Recovery
from dwcp_runtime.consensus.status import cluster_status, health
from dwcp_runtime.consensus.status.cluster_status import GroupOnDisk
from dwcp_runtime.consensus_client.status import GroupStatus, Moment, Phase, SnapshotStatus
from dwcp_runtime.process import fqdn, logs, memory

RECONCILE_SECONDS: Final = 1.0
"""Between the end of one reconciliation and the next one."""

RETRY_SECONDS: Final = 2.0
"""Between two attempts to start etcd, while something is missing."""

QUICK_END_SECONDS: Final = 10.0
"""An etcd that ends earlier after its start is started again only after a pause, which doubles each time."""

LONGEST_PAUSE_SECONDS: Final = 15.0

_log = logs.logger("consensus")


class Agent:
    """One agent from its start to its end. Raises UserError at its start."""

    def __init__(self, options: MemberOptions, *, clock: Callable[[], float] = time.monotonic) -> None:
        self.own = own = OwnMember(options)
        self.etcd = own.etcd
        self._clock = clock
        self._stop, self._drop = asyncio.Event(), asyncio.Event()
        self._state = AgentState(own=GroupStatus(name=own.name, phase=Phase.STARTING))
        self._startup = Startup(own)
        self._recovery = Recovery(own)
        self._data_watch = DataWatch(own.data, own.name, clock=clock)
        self._measurements = Measurements(options.peers, own.etcd)
        self.snapshots = Snapshots(own.data.snapshots, etcd=own.etcd, etcdutl=own.tools.etcdutl)
        self._snapshotting: asyncio.Task[None] | None = None
        self._snapshot_problem = ""
        """Why the last one that was due has failed."""
        self._observer = Observer(
            options.own_url, options.peers, contexts=own.context, clock=clock, store_bytes=options.store_bytes
        )
        self._record = GroupRecord(own, clock=clock)
        self._reconciler = Reconciler(
            own=own,
            state=self._state,
            observer=self._observer,
            record=self._record,
            snapshot=self._begin_snapshot,
            snapshot_age=lambda: self.snapshots.age,
            clock=clock,
        )
        self._names = {options.me.host, names.CONSENSUS_HEADLESS, names.NAMESPACE, *options.allowed_hosts}
        tls = own.trust is not None
        guard = Guard(certificates=tls and not options.plain_keys, rights=_rights(own), names=self._names)
        self._http = HttpApi(self, guard=guard)

    async def run(self, *, signals: bool = True) -> bool:
        """Serve until there was a signal to end and etcd has ended; whether that was in good order. A second
        signal kills etcd."""
        own, options = self.own, self.own.options
        own.data.open()
        private_files.close_to_others(own.data.root)
        self.snapshots.read(self._disk().mark)
        fqdn.learn(self._names)
        measuring = asyncio.create_task(self._measurements.run(self._state))
        try:
            host = None if options.listen == EVERYWHERE else options.me.host
            contexts = own.server_context if own.trust is not None else None
            await self._http.open(host, options.me.http_port, options.me.metrics_port, contexts)
            for number in (signal.SIGTERM, signal.SIGINT) if signals else ():
                asyncio.get_running_loop().add_signal_handler(number, self.stop)
            logs.event(
                _log,
                "serving",
                name=own.name,
                etcd=self._etcd_version,
                tls=own.trust is not None,
                data=str(options.data),
                http_port=options.me.http_port,
            )
            if variables := ignored():
                why = "the agent sets all etcd options itself"
                logs.event(_log, "variables-ignored", variables=", ".join(variables), why=why)
            await self._live()
            in_order = not self._drop.is_set()
            logs.event(_log, "ended", outcome="stopped" if in_order else "dropped")
            return in_order
        finally:
            measuring.cancel()
            await asyncio.gather(measuring, return_exceptions=True)
            await self._close()

    def stop(self) -> None:
        """For each signal to end: the first hands leadership over and stops etcd, the second kills it."""
        if self._stop.is_set():
            self._drop.set()
        self._stop.set()

    def status(self) -> GroupStatus:
        status, trust, kills = self._state.status(self._disk()), self.own.trust, memory.kills()
        told = (
            *health.upkeep(kills=kills or 0, snapshot_problem=self._snapshot_problem),
            *health.neighbours(self.own.finder.strangers),
        )
        waiting, end = status.waiting_for, None
        if trust is not None:
            end = Moment(trust.ends) if trust.ends is not None else None
            if trust.problem is not None:
                folder = self.own.options.tls
                waiting = (
                    f"other members will reject the certificate in {folder}: {trust.problem}",
                    *waiting,
                )
        found = self._data_watch.found
        return replace(
            status,
            log_end=found.told if found is not None else None,
            last_snapshot=self.snapshots.newest,
            etcd_version=self._etcd_version,
            certificate_end=end,
            memory_kills=kills,
            conditions=(*status.conditions, *told),
            waiting_for=waiting,
        )

    def _disk(self) -> DiskState:
        """What is written down of the disk. Where that can't be read, `waiting_for` says so, and a member
        that runs goes on serving."""
        try:
            return self.own.data.state()
        except DataDirError:
            return DiskState()

    @property
    def _etcd_version(self) -> str:
        return ".".join(map(str, self.own.tools.version))

    async def want_voters(self, voters: int) -> None:
        refusal = wanted_voters_refusal(voters)
        if refusal is not None:
            raise RefusedError(refusal, allowed="1, 3, 5, 7, 9, 11")
        await self.etcd.put(cluster_keys.VOTERS, str(voters).encode())

    async def snapshot(self) -> SnapshotStatus:
        observation = self._state.observation
        if observation is None:
            raise RefusedError(
                f"the member is not running: {'; '.join(self._state.waiting) or self._state.phase.value}",
                allowed="request the snapshot from a running voter",
            )
        if observation.status.learner:
            raise RefusedError(
                "this member is a learner, and only voters take snapshots",
                allowed="request the snapshot from a voter",
            )
        try:
            disk = self.own.data.state()
            taken = await self.snapshots.take(member=self.own.name, epoch=disk.epoch or 1, mark=disk.mark)
        except SnapshotError as error:
            raise RefusedError(str(error), allowed="retry the request") from error
        self._snapshot_problem = ""
        logs.event(_log, "snapshot", file=taken.name, revision=taken.revision, bytes=taken.size_bytes)
        return taken

    async def _begin_snapshot(self) -> None:
        self._snapshotting = asyncio.create_task(self._snapshot_in_background())

    async def _snapshot_in_background(self) -> None:
        try:
            await self.snapshot()
        except (EtcdError, RefusedError, OSError) as error:
            self._snapshot_problem = str(error)
            logs.event(_log, "snapshot-failed", level=logging.WARNING, error=str(error))

    async def _live(self) -> None:
        """Start etcd, attend to it, and start it again, until the agent is to stop."""
        state, pause = self._state, 0.0
        while (ready := await self._until_ready()) is not None:
            begun, kills = self._clock(), memory.kills()
            try:
                process = await self._startup.start(ready)
            except OSError as error:
                await self._note_end(ready)
                self._log_waiting(f"cannot start etcd: {error}")
                await self._sleep(RETRY_SECONDS)
                continue
            state.process, self._record.founding = process, ready.record
            state.own = replace(
                state.own, timings_running=cluster_status.timing(ready.timings), ca_digest=self._ca_digest()
            )
            planned = await self._attend(process)
            code = await process.stop()
            state.ended()
            await self._note_end(ready)
            if self._stop.is_set():
                return
            state.phase = Phase.STARTING
            if planned:
                pause = 0.0
                continue
            why = process.last_words or "no output"
            if code == -signal.SIGKILL and memory.kills() != kills:
                why = "it was OOM-killed; raise consensus.resources in the fleet file"
            state.waiting = (f"etcd exited ({code}): {why}",)
            logs.event(_log, "etcd-exited", level=logging.WARNING, code=code, last_words=why)
            quick = self._clock() - begun < QUICK_END_SECONDS
            pause = min(LONGEST_PAUSE_SECONDS, pause * 2 or 0.5) if quick else 0.0
            await self._sleep(pause)

    async def _until_ready(self) -> Ready | None:
        """Go through the steps of `Startup` until etcd can be started; None when the agent is to stop."""
        while not self._stop.is_set():
            if self.own.trust is not None:
                self.own.trust.renew()
            step: Ready | NotYet
            try:
                # It may take minutes, and a signal to end cuts it short. The next agent goes on with it.
                await self._until(self._stop, self._recovery.carry_out())
                if self._stop.is_set():
                    return None
                step = await self._startup.step()
            except RecoveryError as error:
                step = NotYet(why=f"cannot run the recovery: {error}")
            except DataDirError as error:
                step = NotYet(why=str(error))
            if isinstance(step, Ready):
                return step
            if not step.again:
                self._log_waiting(step)
                # Meanwhile the others may have to know what lies here.
                await self._data_watch.update(led=False)
                await self._sleep(RETRY_SECONDS)
        return None

    async def _note_end(self, ready: Ready) -> None:
        """Wait until the disk, which may be full, has taken it: else it would be given another name."""
        while True:
            try:
                self._startup.ended(ready)
                return
            except DataDirError as error:
                if self._stop.is_set():
                    return
                self._log_waiting(str(error))
                await self._sleep(RETRY_SECONDS)

    async def _attend(self, process: EtcdProcess) -> bool:
        """Reconcile while etcd runs. True: etcd is to be stopped; False: it ended by itself."""
        ended = asyncio.create_task(process.wait())
        stopped = asyncio.create_task(self._stop.wait())
        try:
            while process.running and not self._stop.is_set():
                if await self._unless({ended, stopped}, self._turn()):
                    return True
                await asyncio.wait(
                    {ended, stopped}, timeout=RECONCILE_SECONDS, return_when=asyncio.FIRST_COMPLETED
                )
            if self._stop.is_set():
                self._state.phase = Phase.STOPPING
                await self._until(self._drop, hand_over(self._state.view, self.etcd))
                await self._until(self._drop, process.stop())
                if self._drop.is_set():
                    await process.stop(seconds=0.0)
            return self._stop.is_set()
        finally:
            for task in (ended, stopped):
                task.cancel()
            await asyncio.gather(ended, stopped, return_exceptions=True)

    async def _unless(self, events: set[asyncio.Task[Any]], work: Coroutine[Any, Any, object]) -> bool:
        """Whether `work` gave True; False if one of `events` comes first, and `work` is cancelled then. A
        reconciliation may take two minutes, while a store is defragmented. The next one goes on from
        there."""
        task = asyncio.create_task(work)
        try:
            await asyncio.wait({task, *events}, return_when=asyncio.FIRST_COMPLETED)
            return task.done() and bool(task.result())
        finally:
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)

    async def _until(self, event: asyncio.Event, work: Coroutine[Any, Any, object]) -> None:
        """Do `work` unless `event` is set before it is done."""
        over = asyncio.create_task(event.wait())
        try:
            await self._unless({over}, work)
        finally:
            over.cancel()

    async def _turn(self) -> bool:
        """Reconcile once. True if etcd is to be restarted, or stopped for a recovery."""
        trust, state = self.own.trust, self._state
        if trust is not None and trust.renew():
            return True
        state.own = replace(
            state.own,
            ca_file_digest=self._ca_digest(),
            restart_due=trust is not None and trust.lets_in_too_many,
            round_trips=self._measurements.round_trips.medians,
            commit_seconds=self._measurements.disk_time.seconds,
        )
        try:
            again = await self._reconciler.reconcile()
            seen = state.observation
            await self._data_watch.update(led=seen is not None and bool(seen.status.leader))
            state.on_disk = await self._group_on_disk() if seen is None else None
        except Exception as error:
            # A fault of the agent must not end a healthy member.
            logs.fault(_log, "reconcile-fault", error)
            again = False
        return again or await self._recovery.due()

    async def _group_on_disk(self) -> GroupOnDisk | None:
        """The group of an etcd that answers nobody; None before it has been silent for a while."""
        found = self._data_watch.found
        if found is None or found.store is None or found.foreign is not None:
            return None
        disk, members = self.own.data.state(), found.store.members
        others = (each.name for each in members if each.id != disk.member_id)
        reports = await self._observer.reports(others, disk.cluster_id)
        return cluster_status.group_of(
            members, me=disk.member_id, cluster_id=disk.cluster_id, reports=reports
        )

    def _log_waiting(self, step: NotYet | str) -> None:
        step = NotYet(why=step) if isinstance(step, str) else step
        if self._state.wait(step):
            logs.event(_log, "waiting", phase=self._state.phase.value, why=step.why)

    def _ca_digest(self) -> str | None:
        trust = self.own.trust
        return (trust.digest or self._state.own.ca_digest) if trust is not None else None

    async def _sleep(self, seconds: float) -> None:
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(self._stop.wait(), seconds)

    async def _close(self) -> None:
        if self._state.process is not None:
            await self._state.process.stop()
        await self._http.close()
        await self.snapshots.close()
        await self._observer.close()
        await self.own.close()


def _rights(own: OwnMember) -> Rights | None:
    if own.trust is None:
        return None
    hosts = own.options.hosts
    return Rights(
        given=own.options.rights,
        members=own.trust.members,
        me=own.options.holder,
        hosts=HostsFile(hosts).names if hosts is not None else frozenset,
    )

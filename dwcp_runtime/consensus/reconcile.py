"""Run one reconciliation while etcd runs: observe the cluster, decide, and perform at most one action."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass
from typing import Any, Final

from dwcp_runtime.consensus.agent_state import AgentState
from dwcp_runtime.consensus.cluster_recorder import ClusterRecorder
from dwcp_runtime.consensus.decisions.policy import decide
from dwcp_runtime.consensus.decisions.timing import DEFAULT_TIMINGS, timings_for_restart
from dwcp_runtime.consensus.decisions.view import Action, AddLearner, Decision, Memory, Timings, View
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import EtcdError, NoResponseError
from dwcp_runtime.consensus.etcd.formats import cluster_keys
from dwcp_runtime.consensus.etcd.formats.messages import EtcdStatus
from dwcp_runtime.consensus.execute import check_view, execute
from dwcp_runtime.consensus.member.data_dir import DataDirError
from dwcp_runtime.consensus.member.local_member import LocalMember
from dwcp_runtime.consensus.observe import Observation, Observer
from dwcp_runtime.consensus.status import cluster_status
from dwcp_runtime.process import logs

OBSERVE_INTERVAL_SECONDS: Final = 1.0
"""The interval between observations while an action or a check is running."""


_log = logs.logger("consensus")


@dataclass(frozen=True, kw_only=True)
class Reconciler:
    """Reconciles the cluster on behalf of one agent."""

    member: LocalMember
    state: AgentState
    observer: Observer
    recorder: ClusterRecorder
    snapshot: Callable[[], Awaitable[None]]
    """Starts a snapshot in the background."""
    snapshot_age: Callable[[], float | None] = lambda: None
    """Returns the value for `View.snapshot_age`."""
    decide: Callable[[View, Memory], Decision] = decide
    clock: Callable[[], float] = time.monotonic

    async def reconcile(self) -> bool:
        """Reconcile once, and return True if etcd must be restarted.

        Errors are reported in `state.waiting`, and the next call retries.
        """
        state = self.state
        observation = await self._observe()
        if observation is None:
            return self._is_hung() or await self._outdated_without_etcd()
        try:
            write_errors = await self._record(observation)
            if observation.view is None:
                state.waiting = (
                    "this member is a learner; it will be promoted when it has caught up and the number of "
                    "voters can stay odd",
                )
                # A learner keeps reporting a leader that has died, so its report does not prove a quorum.
                return await self._should_restart(observation) or await self._is_outdated(has_leader=False)
            decision = self.decide(observation.view, state.memory)
            state.memory, state.waiting = decision.memory, (*decision.reasons, *write_errors)
            if write_errors and isinstance(decision.action, AddLearner):
                # A new member takes its epoch from the cluster, where it has not been written yet.
                return False
            if decision.action is not None and not await self._execute_if_current(
                decision.action, observation.view
            ):
                return False
            return await self._should_restart(observation) or await self._is_outdated(
                has_leader=bool(observation.status.leader)
            )
        except (EtcdError, DataDirError, OSError) as error:
            state.waiting = (str(error),)
            logs.event(_log, "action-failed", level=logging.WARNING, error=str(error))
            return False

    async def _observe(self) -> Observation | None:
        try:
            observation = await self.observer.observe(
                self.state.local_status, snapshot_age=self.snapshot_age()
            )
            self._check_identity(observation.status)
        except EtcdError as error:
            self.state.record_failure(str(error))
            return None
        self.state.record_observation(observation)
        return observation

    def _check_identity(self, status: EtcdStatus) -> None:
        """Raise NoResponseError if a different member responds at the local address.

        The agent must neither record that member's identity nor make decisions for its cluster.
        """
        try:
            disk = self.member.data.state()
        except DataDirError:
            return
        expected, actual = (disk.cluster_id, disk.member_id), (status.cluster_id, status.member_id)
        if None not in expected and expected != actual:
            raise NoResponseError(
                f"{self.member.etcd.url} is member {actual[1]:x} of cluster {actual[0]:x}, but this disk "
                f"belongs to member {expected[1]:x} of cluster {expected[0]:x}; stop the other etcd that is "
                "using this address"
            )

    def _is_hung(self) -> bool:
        """Record that the local etcd did not respond, and return whether it must be restarted."""
        state, now = self.state, self.clock()
        state.hang_detector = state.hang_detector.after_failure(
            now, state.process.activity if state.process else None
        )
        reason = state.hang_detector.hang_reason(now)
        if reason is None:
            return False
        state.waiting = (f"restarting the local etcd because {reason}",)
        logs.event(_log, "etcd-hangs", level=logging.WARNING, why=reason)
        return True

    async def _is_outdated(self, *, has_leader: bool) -> bool:
        """Return whether the cluster was recovered without this member.

        The check waits for silent peers and the Kubernetes API, and an election can end meanwhile.
        """
        return await self._run_while_observing(self.recorder.is_outdated(has_leader=has_leader))

    async def _outdated_without_etcd(self) -> bool:
        """Return whether the cluster was recovered without this member while its etcd is unresponsive.

        An etcd that was started without a quorum does not respond to any client.
        """
        try:
            return await self.recorder.is_outdated(has_leader=False)
        except DataDirError as error:
            self.state.waiting = (*self.state.waiting, str(error))
            return False

    async def _record(self, observation: Observation) -> tuple[str, ...]:
        """Persist the cluster's identity, and return a message if etcd rejected the write.

        The reconciliation continues in that case, because a full cluster rejects every write until space is
        freed.
        """
        try:
            await self.recorder.write(observation, self._running_timings())
        except EtcdError as error:
            logs.event(_log, "record-refused", level=logging.WARNING, error=str(error))
            return (f"cannot write the cluster's metadata to etcd: {error}",)
        return ()

    def _running_timings(self) -> Timings:
        """Return the timings that the local etcd is running with."""
        return cluster_status.timings_from_status(self.state.local_status.timings_running) or DEFAULT_TIMINGS

    async def _execute_if_current(self, action: Action, view: View) -> bool:
        """Perform the action that was decided for `view`.

        Return False instead if the cluster has changed since.
        """
        stale = await check_view(view, self.member.etcd) if view.leading else None
        if stale is not None:
            logs.event(_log, "action-dropped", action=str(action), why=stale)
            self.state.waiting = (*self.state.waiting, f"re-evaluating because {stale}")
            return False
        logs.event(_log, "action", action=str(action))

        def client_for(member_id: int) -> EtcdClient | None:
            target = view.member(member_id)
            return self.observer.member(target.name) if target is not None else None

        await self._run_while_observing(
            execute(action, self.member.etcd, member=client_for, snapshot=self.snapshot)
        )
        return True

    async def _run_while_observing[ResultT](self, work: Coroutine[Any, Any, ResultT]) -> ResultT:
        """Run `work` while continuing to observe the cluster.

        An action can take two minutes, and the latest observation determines whether clients are served.
        """
        task = asyncio.create_task(work)
        try:
            while not (await asyncio.wait({task}, timeout=OBSERVE_INTERVAL_SECONDS))[0]:
                await self._observe()
            return task.result()
        finally:
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)

    async def _should_restart(self, observation: Observation) -> bool:
        """Return whether this member must restart now to apply new timings or a new CA."""
        local_status, name = self.state.local_status, self.member.name
        timings = timings_for_restart(
            name=name,
            restarting=observation.shared.restarting,
            desired=observation.shared.desired_timings,
            view=observation.view,
            running=self._running_timings(),
            trust_current=local_status.ca_digest == local_status.ca_file_digest
            and not local_status.restart_due,
        )
        if timings is None:
            return False
        if not observation.status.learner:
            # Confirm the permission with a quorum. A learner cannot do that, but the quorum does not depend
            # on it.
            allowed = (await self.member.etcd.range(cluster_keys.RESTARTING)).kvs
            if not allowed or allowed[0].value != name.encode():
                return False
        self.member.data.update(timings=timings)
        logs.event(_log, "restarting", **timings._asdict())
        return True

"""Inspect the regions that rollouts wait for in the background, so that no region can hold up `status`."""

from __future__ import annotations

import time
from collections.abc import Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from charts_py.contract import labels
from charts_py.contract.argocd.application import IN_CLUSTER
from charts_py.contract.finding import Finding
from charts_py.contract.program.user_error import UserError
from charts_py.contract.settings.environment import Environment
from charts_py.hub.application import LiveApplication, RolloutBlocker
from charts_py.hub.diagnosis.notices import can_have_notice, read_notices
from charts_py.hub.diagnosis.read import diagnose, inspected_resources, undiagnosed
from charts_py.hub.diagnosis.result import Diagnosis
from charts_py.hub.progress import Rollout
from charts_py.hub.remedies import find_remedy
from charts_py.kubectl import REQUEST_TIMEOUT_SECONDS, ApiResponse, Kubectl, MissingContextError, Proxy

REFRESH_SECONDS: Final = 10
"""Listing a namespace costs more than polling the hub, so `--wait` does it less often."""

_COMMAND_SECONDS: Final = 2.0
_MIN_WAIT_SECONDS: Final = 0.7
_MAX_WAIT_SECONDS: Final = 5.0

_MAX_INSPECTIONS: Final = 256
"""High enough that the Applications of a hanging region do not make those of other regions queue."""


@dataclass(kw_only=True)
class _Inspection:
    application: LiveApplication
    context: str
    previous: Diagnosis | None
    """The result that is shown while this inspection runs."""
    latest: Diagnosis | None = None
    started: float = field(default_factory=time.monotonic)
    task: Future[None] = field(init=False)

    def run(self, connection: Proxy) -> None:
        for diagnosis in diagnose(self.application, self.context, partial(self._get, connection)):
            self.latest = diagnosis

    def _get(self, connection: Proxy, path: str) -> ApiResponse:
        try:
            return connection.send("GET", path)
        except MissingContextError:
            raise UserError(
                f"the kubeconfig has no context {self.context}; add it, or set the region's `context` in the "
                "fleet file"
            ) from None

    @property
    def age(self) -> float:
        return time.monotonic() - self.started

    def result(self, *, is_final: bool) -> Diagnosis | None:
        if self.task.done():
            self.task.result()  # Failed requests are part of the diagnosis, so an exception is a defect.
            return self.latest
        if self.age < REQUEST_TIMEOUT_SECONDS and (self.previous or not is_final):
            return self.previous
        error = f"context {self.context} did not respond in time"
        if self.age < REQUEST_TIMEOUT_SECONDS:
            error += "; --wait keeps trying until its timeout"
        return self.latest or undiagnosed(self.application, self.context, error)


class Inspector:
    """Adds a diagnosis to each obstacle that is inside a region. The caller must close it."""

    def __init__(self, hub: Kubectl, fleet: Sequence[Environment]) -> None:
        self._hub = hub
        self._fleet = fleet
        self._pool = ThreadPoolExecutor(_MAX_INSPECTIONS)
        self._connections: dict[str, Proxy] = {}
        self._inspections: dict[str, _Inspection] = {}

    def poll(self, rollouts: Sequence[Rollout]) -> list[Rollout]:
        """Start the inspections that are due, and return the rollouts with the results so far."""
        inspections = {}
        for application in filter(None, map(_blocking_region, rollouts)):
            if context := context_of(application, self._fleet, self._hub.context):
                inspections[application.name] = self._inspect(application, context)
        self._inspections = inspections
        return [self._with_result(rollout, is_final=False) for rollout in rollouts]

    def finish(self, rollouts: Sequence[Rollout], deadline: float) -> list[Rollout]:
        """Wait for the last poll's inspections, at most until the `time.monotonic` value `deadline`."""
        tasks = [each.task for each in self._inspections.values()]
        wait(tasks, timeout=max(0, deadline - time.monotonic()))
        return [self._with_result(rollout, is_final=True) for rollout in rollouts]

    def notices(self, rollouts: Sequence[Rollout], deadline: float) -> list[Finding]:
        """Return what the healthy regions report about themselves, such as unbalanced zones."""
        contexts = {}
        for rollout in rollouts:
            for application in filter(can_have_notice, rollout.regions):
                if context := context_of(application, self._fleet, self._hub.context):
                    contexts[application] = context
        return read_notices(self._hub.program, contexts, deadline)

    def close(self) -> None:
        for connection in self._connections.values():
            connection.abort()
        self._pool.shutdown(cancel_futures=True)
        for connection in self._connections.values():
            connection.close()

    def _inspect(self, application: LiveApplication, context: str) -> _Inspection:
        last = self._inspections.get(application.name)
        if last and last.application.compared != application.compared:
            last = None  # The causes of one commit must not be blamed on the next.
        if last and (last.age < REFRESH_SECONDS or not last.task.done()):
            return last

        if context not in self._connections:
            self._connections[context] = Proxy(self._hub.program, context)
        inspection = _Inspection(
            application=application, context=context, previous=last.latest if last else None
        )
        inspection.task = self._pool.submit(inspection.run, self._connections[context])
        return inspection

    def _with_result(self, rollout: Rollout, *, is_final: bool) -> Rollout:
        obstacle = rollout.obstacle
        if obstacle is None:
            return rollout
        if obstacle.application not in self._inspections:
            return replace(rollout, obstacle=replace(obstacle, advice=self._remedy(rollout, obstacle)))
        diagnosis = self._inspections[obstacle.application].result(is_final=is_final)
        return replace(rollout, obstacle=replace(obstacle, diagnosis=diagnosis))

    def _remedy(self, rollout: Rollout, obstacle: RolloutBlocker) -> str | None:
        for application in (rollout.parent, *rollout.regions):
            if application and application.name == obstacle.application:
                context = context_of(application, self._fleet, self._hub.context)
                return find_remedy(
                    application, obstacle.reason, hub_context=self._hub.context, context=context
                )
        return None


def inspection_deadline(*, started: float, now: float, login_seconds: float) -> float:
    """Return when to stop waiting for regions, so that `status` takes less than three seconds.

    If connecting to the hub was slow, as with a cloud provider's login plugin, the regions get more time.
    """
    allowance = min(max(_MIN_WAIT_SECONDS, 3 * login_seconds), _MAX_WAIT_SECONDS)
    return max(started + _COMMAND_SECONDS, now + allowance)


def context_of(application: LiveApplication, fleet: Sequence[Environment], hub_context: str) -> str | None:
    """Return the context of an Application's cluster, which is unknown for Karmada and for other fleets."""
    if application.destination == IN_CLUSTER:
        return hub_context
    path = f"{application.label(labels.ENVIRONMENT)}/{application.region}"
    for environment in fleet:
        for region in environment.regions:
            if region.path == path and region.cluster_of(application.label(labels.PART)) == region.cluster:
                return region.kube_context
    return None


def _blocking_region(rollout: Rollout) -> LiveApplication | None:
    if rollout.obstacle is None:
        return None
    for region in rollout.regions:
        if region.name == rollout.obstacle.application and region.awaits_objects:
            return region if inspected_resources(region) else None
    return None

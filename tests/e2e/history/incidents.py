"""Check random histories in which two teams use overrides, and a region autoscales or is lost in a soak."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import text
from tests.e2e.history import faults
from tests.e2e.history.deployment import Deployment
from tests.e2e.history.incident_commits import (
    LONG_SOAK_SECONDS,
    OVERRIDES,
    Action,
    Step,
    first_fleet,
    incident_history,
    web_of,
)
from tests.e2e.history.model import SEPARATE, Fault, Pace
from tests.e2e.history.scenario import format_counts, outcome_counts
from tests.e2e.history.sources import ENVIRONMENT, Setup
from tests.e2e.history.team_fleets import THREE
from tests.e2e.history.testbed import SIMULATED, Testbed, open_testbed
from tests.e2e.region_scenario import Suite
from tests.harness import argo
from tests.harness.kubectl import Object
from tests.harness.report import Report, check_equal

_TEAMS: Final = Setup(runtime=False, features=(SEPARATE,))
SETUPS: Final = (
    replace(_TEAMS, regions=THREE, soak="3s"),
    _TEAMS,
    replace(_TEAMS, regions=THREE, soak="3s", wave_sizes=(2,)),
    replace(_TEAMS, mode="per-cluster"),
)
"""Consecutive seeds use these in turn."""

_OVERRIDE_SECONDS: Final = 60
_CALM_SECONDS: Final = 0.6 * LONG_SOAK_SECONDS
"""The time between two scaling steps. A soak that starts again after each step would never end."""
_MAX_SCALING_STEPS: Final = 8


def setup_of(seed: int) -> Setup:
    return replace(SETUPS[seed % len(SETUPS)], webhook=seed % 3 == 0)


def run_incidents(suite: Suite, report: Report) -> None:
    report.simulated.update(SIMULATED)
    report.simulated["Autoscaling during a soak"] = "the test writes the scale subresource, as an HPA does"
    with open_testbed(suite, "incidents", *map(setup_of, suite.seeds)) as testbed:
        for seed in suite.seeds:
            _run_seed(testbed, report, seed)


def _run_seed(testbed: Testbed, report: Report, seed: int) -> None:
    setup = setup_of(seed)
    deploy = partial(testbed.deploy, first_fleet(setup), setup)
    deployment = report.step_with_result(f"incidents {seed}: Argo CD syncs the first commit", deploy)
    if deployment is None:
        return

    run = _Run(deployment)
    for number, step in enumerate(incident_history(seed, setup, testbed.suite.commits), start=1):
        if not report.step(
            f"incidents {seed}.{number}, {step.pace}: {step.request}", partial(run.take, step)
        ):
            break
        run.counts.update(["commits", *(name for name, _ in step.request.operations)])

    report.step(f"incidents {seed}: no override and no soak took too long", run.check_delays)
    report.log(f"incidents {seed}: seconds from merge to override, by commit: {run.override_seconds}")
    report.log(f"incidents {seed}: {format_counts(run.counts + outcome_counts(deployment))}")


@dataclass
class _Run:
    """One history. Delays are reported at its end, because they do not invalidate the later steps."""

    deployment: Deployment
    counts: Counter[str] = field(default_factory=Counter)
    override_seconds: dict[int, int] = field(default_factory=dict)
    _delays: list[str] = field(default_factory=list)

    def take(self, step: Step) -> None:
        deployment = self.deployment
        with ExitStack() as stack:
            if step.during_outage:
                stack.enter_context(
                    faults.outage(deployment.clusters, Fault.UNREACHABLE, step.fleet.clusters[0])
                )
            deployment.merge(replace(step.request, pace=Pace.UNSEEN))
            deployment.administrator.apply_root_files()
            if step.action in OVERRIDES:
                self._time_override(step)
            elif step.action == Action.BAD_RELEASE:
                self._wait_for_arrival(step)
            elif step.action == Action.AUTOSCALING:
                self._autoscale(step)
            elif step.action == Action.UNREACHABLE:
                self._cut_off(step)
        deployment.proceed(step.pace)

    def check_delays(self) -> None:
        check_equal("delays", [], self._delays)

    def _time_override(self, step: Step) -> None:
        seconds = round(self.deployment.wait_for_override(step.target))
        self.override_seconds[self.deployment.newest_commit] = seconds
        # Argo CD sees a commit at the first poll after its cache of the branch has expired.
        if seconds > _OVERRIDE_SECONDS + 2 * self.deployment.clusters.poll_seconds:
            self._delays.append(f"{step.request}: took {seconds} s")

    def _cut_off(self, step: Step) -> None:
        """Make the first region unreachable from within its soak until well after the end of that soak."""
        clusters, invariants = self.deployment.clusters, self.deployment.invariants
        self._wait_for_soak(step)
        with faults.outage(clusters, Fault.UNREACHABLE, step.region.cluster):
            invariants.unreachable.add(step.region.cluster)
            self._watch(LONG_SOAK_SECONDS + 2 * clusters.poll_seconds)
            invariants.unreachable.clear()

    def _autoscale(self, step: Step) -> None:
        """Keep adding replicas in the first region until the next wave gets the release."""
        clusters, web = self.deployment.clusters, web_of(step.fleet, step.owner)
        plane = clusters.planes[step.region.cluster]
        scale = f"/apis/apps/v1/namespaces/{web.namespace}/deployments/{web.name}/scale"

        def is_progressing() -> bool:
            return text(self._application(step), "status", "health", "status") == "Progressing"

        self._wait_for_soak(step)
        for _ in range(_MAX_SCALING_STEPS):
            # A simulated pod would otherwise be ready before Argo CD has seen it start.
            with faults.cordoned(clusters, step.region.cluster):
                plane.request(scale, {"spec": {"replicas": plane.request(scale)["spec"]["replicas"] + 1}})
                self.deployment.wait_until("Argo CD sees the new replica start", is_progressing)
            self.counts["scaling steps during a soak"] += 1
            if self._watch(_CALM_SECONDS, until=partial(self.deployment.has, step.later_regions[0], web)):
                return
        self._delays.append(f"{step.request}: the soak outlasted {_MAX_SCALING_STEPS} scaling steps")

    def _wait_for_arrival(self, step: Step) -> None:
        has_release = partial(self.deployment.has, step.region, web_of(step.fleet, step.owner))
        self.deployment.wait_until(f"{step.region.name} has the release", has_release)

    def _wait_for_soak(self, step: Step) -> None:
        """Wait until Argo CD reports the release as healthy in the first region, which starts the soak."""
        self._wait_for_arrival(step)
        revision = self.deployment.repository.commits[-1]
        self.deployment.wait_until(
            f"{step.region.name} starts its soak", lambda: argo.is_settled(self._application(step), revision)
        )

    def _application(self, step: Step) -> Object:
        name = names.region_application(ENVIRONMENT, step.region.name, step.target.layer)
        return self.deployment.clusters.applications()[name]

    def _watch(self, seconds: float, until: Callable[[], bool] = lambda: False) -> bool:
        """Run the continuous checks for at most this long, and return whether `until` was met."""
        deadline = time.monotonic() + seconds
        self.deployment.wait_until(f"{seconds} s have passed", lambda: until() or time.monotonic() > deadline)
        return until()

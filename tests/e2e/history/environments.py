"""Check random histories of three ordered environments with approvals and freezes, and a busy repository.

The seeds run one after another on one fleet. Each ends with every region at the newest commit.
"""

from __future__ import annotations

import json
import os
import shlex
import subprocess
import time
from collections.abc import Callable, Collection, Iterable
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from typing import Any, Final
from unittest.mock import patch

import yaml

from charts_py.contract import names
from charts_py.contract.accessors import text
from tests.e2e.history.clusters import SIMULATED, Clusters, start_clusters
from tests.e2e.history.environment_commits import (
    AFTER,
    CLUSTERS,
    FIRST_COMMIT,
    NEEDS_APPROVAL,
    STAGING,
    TEAMS,
    Commit,
    Place,
    Step,
    environment_history,
    next_version,
    places,
)
from tests.e2e.history.environment_invariants import EnvironmentInvariants, namespace_of
from tests.e2e.history.scenario import format_counts
from tests.e2e.history.sources import Setup
from tests.e2e.history.syncing import shorten_backoff
from tests.e2e.history.team_fleets import THREE
from tests.e2e.history.watch import Recorder
from tests.e2e.region_scenario import Suite
from tests.e2e.rollout_records import publish_record_schema
from tests.fakes.ordered_fleet import OrderedFleet
from tests.fakes.team_fleet import deployment, namespace
from tests.harness import argo
from tests.harness.report import CheckError, Report
from tests.harness.toolchain import BINARIES
from tests.harness.wait import wait_until
from tests.in_process_cli import novacron, novacron_output

_NAME: Final = "environment-histories"
_FREEZE: Final = {"name": "always", "start": "2020-01-01 00:00", "end": "2099-01-01 00:00", "timeZone": "UTC"}
_ROLLOUT_SECONDS: Final = 120
_OVERRIDE_SECONDS: Final = 60
_STATUS_SECONDS: Final = 4
"""How often an approver runs `status` for a denied rollout."""
_BUSY_SOAK_SECONDS: Final = 20
_BUSY_MERGE_SECONDS: Final = 6
"""The time between two merges of a busy repository. A soak that each of them restarted would never end."""
_SUPERSEDED: Final = ("nothing was approved", "no change of")
"""What `approve` says if Argo CD has seen another commit since `status`."""


def run_environment_histories(suite: Suite, report: Report) -> None:
    report.simulated.update(SIMULATED)
    report.simulated["Backoff of a denied rollout"] = "shortened to 2 seconds, except in the busy repository"
    with suite.supervisor.scope(), ExitStack() as stack:
        start = partial(_start, suite, stack)
        run = report.step_with_result(f"{_NAME}: the first commit passes all environments", start)
        if run is None:
            return
        if all(_run_seed(run, report, seed, suite.commits) for seed in suite.seeds):
            busy = f"{_NAME}: production gets a release while another team merges throughout the soak"
            if merges := report.step_with_result(busy, run.release_in_busy_repository):
                report.log(f"{_NAME}: {merges} merges between the arrivals in staging and in production")
        report.log(f"{_NAME}: {format_counts(run.invariants.counts)}")


def _start(suite: Suite, stack: ExitStack) -> _Run:
    run = _Run(start_clusters(suite, _NAME, [Setup(runtime=False, regions=THREE)], stack))
    run.merge(FIRST_COMMIT)
    for path in ("argocd/install", "argocd/novacron-app.yaml"):
        run.clusters.hub.kubectl(
            "apply", "--server-side", "--field-manager=novacron", "-f", run.fleet.root / path
        )
    publish_record_schema(run.clusters.hub.kubectl)
    run.finish_rollouts()
    return run


def _run_seed(run: _Run, report: Report, seed: int, length: int) -> bool:
    """Run a history until its first failure. Every third seed has a Git webhook."""
    if seed % 3 == 0:
        run.clusters.install_webhook()
    else:
        run.clusters.remove_webhook()
    for number, step in enumerate(environment_history(seed, length, run.invariants.commits), start=1):
        if not report.step(f"{_NAME} {seed}.{number}, {step.description}", partial(run.take, step)):
            return False
    return report.step(
        f"{_NAME} {seed}: once nothing holds it, every region gets the last commit", run.unblock
    )


def write_commit(fleet: OrderedFleet, commit: Commit, hashes: list[str]) -> None:
    """Write the sources of a commit, and run `novacron synth`. `hashes` are those of the earlier commits."""
    for environment, clusters in CLUSTERS.items():
        layers: dict[str, Any] = {}
        for place, number in commit.overrides.items():
            if place.environment == environment:
                layer = layers.setdefault(f"app/{place.team}", {"overrides": {}})
                layer["overrides"][place.cluster] = hashes[number]
        settings = {
            "after": AFTER.get(environment),
            "approval": environment == NEEDS_APPROVAL,
            "soak": environment == STAGING and f"{commit.soak_seconds}s",
            "freezes": environment == commit.frozen and [_FREEZE],
            "layers": layers,
        }
        argocd: dict[str, Any] = {key: each for key, each in settings.items() if each}
        fleet.set_environment(environment, clusters, shares_clusters=True, **argocd)

        for name, team in commit.teams.items():
            own = namespace_of(name, environment)
            web = deployment(own, tag=team.tag(environment), schedulable=not team.is_broken)
            path = f"fleet/manifests/{environment}/{name}/objects.yaml"
            fleet.write(path, yaml.safe_dump_all([namespace(own), web]))
    novacron_output(fleet, "synth")


class _Run:
    """A fleet that Argo CD syncs, with the people who merge and approve its changes."""

    def __init__(self, clusters: Clusters) -> None:
        self.clusters = clusters
        self.fleet = OrderedFleet.create(clusters.git.work, url=clusters.git.url)
        self.invariants = EnvironmentInvariants()
        self._recorder = Recorder(clusters.region_planes)
        self._hashes: list[str] = []
        self._shortens_backoff = True

    @property
    def _head(self) -> Commit:
        return self.invariants.commits[-1]

    def merge(self, commit: Commit) -> None:
        write_commit(self.fleet, commit, self._hashes)
        self._check_events()
        self.invariants.commits.append(commit)
        self._hashes.append(self.clusters.git.push("change"))

    def take(self, step: Step) -> None:
        self.merge(step.commit)
        end = time.monotonic() + step.pause_seconds
        has_overrides = partial(self._all_run_head, step.commit.overrides)
        self._wait("each override has arrived", has_overrides, approved_teams=(), seconds=_OVERRIDE_SECONDS)
        self._wait("the pause has ended", lambda: time.monotonic() >= end, approved_teams=step.approved_teams)

    def unblock(self) -> None:
        self.merge(self._head.unblocked())
        self.finish_rollouts()

    def finish_rollouts(self) -> None:
        """Approve every change, until each region runs the newest commit."""
        is_finished = partial(self._all_run_head, self._head.places())
        self._wait("every region runs the newest commit", is_finished, approved_teams=self._head.teams)

    def release_in_busy_repository(self) -> int:
        """Return how often another team has merged while the release went from staging to production."""
        team, other = TEAMS
        commits = self.invariants.commits
        self._shortens_backoff = False
        self.merge(
            replace(self._head, soak_seconds=_BUSY_SOAK_SECONDS).with_release(team, next_version(commits))
        )
        merged_at, merges = time.monotonic(), 0

        def has_arrived() -> bool:
            nonlocal merged_at, merges
            if time.monotonic() > merged_at + _BUSY_MERGE_SECONDS:
                merged_at = time.monotonic()
                is_in_staging = self._all_run_head(places(team, STAGING))
                merges += is_in_staging and not any(map(self._runs_head, places(team, NEEDS_APPROVAL)))
                self.merge(self._head.with_release(other, next_version(commits)))
            return self._all_run_head(places(team, NEEDS_APPROVAL))

        approvals = self.invariants.counts["approvals"]
        self._wait("production runs the release", has_arrived, approved_teams=[team])
        if self.invariants.counts["approvals"] != approvals + 1:
            raise CheckError("the release did not need exactly one approval")
        if merges < 2:
            raise CheckError(f"the other team merged only {merges} times during the soak")
        return merges

    def _runs_head(self, place: Place) -> bool:
        live = self.invariants.live.get(place)
        tag = self.invariants.assigned_tag(self._head, place)
        return live is not None and live.is_healthy and live.tag == tag

    def _all_run_head(self, selected: Iterable[Place]) -> bool:
        return all(map(self._runs_head, selected))

    def _wait(
        self,
        description: str,
        probe: Callable[[], bool],
        *,
        approved_teams: Collection[str],
        seconds: int = _ROLLOUT_SECONDS,
    ) -> None:
        """Wait for a state while the invariants are checked, and the changes of these teams are approved."""
        next_look = dict.fromkeys(approved_teams, 0.0)

        def checked_probe() -> bool:
            applications = self.clusters.applications()
            for application in applications.values() if self._shortens_backoff else ():
                shorten_backoff(self.clusters.hub, application)
            for team in approved_teams:
                rollout = applications.get(names.rollout_application(NEEDS_APPROVAL, f"app/{team}"), {})
                is_denied = "denied" in text(rollout, "status", "operationState", "message")
                if is_denied and time.monotonic() > next_look[team]:
                    self._approve(team)
                    next_look[team] = time.monotonic() + _STATUS_SECONDS
            self._check_events()
            return probe()

        def details() -> str:
            running = [f"{place}: {each}" for place, each in sorted(self.invariants.live.items())]
            applications = [argo.describe(app, name) for name, app in self.clusters.applications().items()]
            return "\n".join([str(self._head), *running, *applications])

        wait_until(description, checked_probe, seconds=seconds, details=details, interval=1)

    def _approve(self, team: str) -> None:
        """Approve the change that `status` shows, if there is one."""
        status = self._novacron("status", "--json", f"--environment={NEEDS_APPROVAL}", f"--layer=app/{team}")
        if status.returncode:
            raise CheckError(f"status failed: {status.stdout}{status.stderr}")
        change = next(
            filter(None, (each["approval"] for each in json.loads(status.stdout)["rollouts"])), None
        )
        if change is None or change["approved"]:
            return

        # Judge the earlier events first, so that an approval cannot excuse a change that preceded it.
        self._check_events()
        result = self._novacron(*shlex.split(change["command"])[1:])
        if result.returncode == 0:
            self.invariants.record_approval(
                team, self.invariants.commits[self._hashes.index(change["commit"])]
            )
            self.invariants.counts["approvals"] += 1
        elif not any(message in result.stderr for message in _SUPERSEDED):
            raise CheckError(f"{change['command']} failed: {result.stderr}")

    def _novacron(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        path = f"{BINARIES}{os.pathsep}{os.environ['PATH']}"
        with patch.dict(os.environ, {**self.clusters.hub.kubectl.environment, "PATH": path}):
            return novacron(self.fleet, *arguments)

    def _check_events(self) -> None:
        if violations := list(self.invariants.violations(self._recorder.take_events())):
            raise CheckError("\n".join([*violations, *map(str, self.invariants.commits)]))

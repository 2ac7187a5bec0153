"""Follow the runbook "A release is bad" while another team's release soaks.

Nobody refreshes an Application or terminates a sync, and the retries take their real time.
"""

from __future__ import annotations

import re
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import text
from tests.e2e.history import faults
from tests.e2e.history.clusters import Clusters
from tests.e2e.history.model import EAST, NORTH, WEST, Fault, Region
from tests.e2e.history.sources import ENVIRONMENT, Setup
from tests.e2e.history.team_fleets import HUB, THREE, deploy
from tests.e2e.history.testbed import Testbed
from tests.fakes.bad_release import FLEET, VOLUME, Runbook
from tests.harness import argo
from tests.harness.kubectl import Object
from tests.harness.report import CheckError, check_contains, check_equal
from tests.harness.wait import wait_until

_GOOD, _BAD, _FIXED = 0, 1, 2
_PROMISED_SECONDS: Final = 60


class _Incident:
    """The steps of the incident, in order."""

    def __init__(self, clusters: Clusters) -> None:
        self._clusters = clusters
        argocd = clusters.argocd
        environment = {
            **clusters.hub.kubectl.environment,
            "ARGOCD_OPTS": f"--server {argocd.server} --plaintext",
            "ARGOCD_CONFIG_DIR": argocd.environment["HOME"],
        }
        self._runbook = Runbook(git=clusters.git, environment=environment)
        self._good_commit = clusters.git.head
        self._bad_commit = ""
        # The releases that must not change. Every wait checks them.
        self._held = {("billing", WEST): _GOOD, ("billing", NORTH): _GOOD, ("shop", NORTH): _GOOD}

    def release_both_teams(self) -> None:
        self._bad_commit = self._runbook.release("shop", _BAD, VOLUME)
        self._wait("west has the bad release", lambda: self._release("shop", WEST) == _BAD)

        # The soak starts only now, so that it can outlast the incident.
        self._runbook.set_soak("1h")
        self._runbook.release("billing", _BAD)
        self._wait("billing soaks in east", lambda: self._is_soaking("billing"))

    def roll_back(self) -> None:
        check_contains(self._good_commit[:8], self._runbook.run("--previous"))
        check_contains("data-deleted", self._runbook.deploy())
        self._wait_for_override("rollback", WEST, _GOOD)

    def confirm_deletion(self) -> None:
        self._wait(
            "west asks for a confirmation", lambda: "pruning confirmation" in _message(self._shop(WEST))
        )
        check_contains(f"west: the override {self._good_commit[:8]}", self._runbook.run("git pull"))
        check_equal("the volume exists before the confirmation", True, self._has_volume(WEST))

        self._runbook.run("confirm-deletion")
        self._wait("west is healthy", lambda: argo.is_settled(self._shop(WEST), self._good_commit))
        check_equal("the volume exists after the confirmation", False, self._has_volume(WEST))
        check_contains("nothing to change", self._runbook.run("--previous"))

    def revert(self) -> None:
        self._runbook.run("git revert", BAD=self._bad_commit)
        self._runbook.deploy()
        self._wait(
            "east asks for a confirmation", lambda: "pruning confirmation" in _message(self._shop(EAST))
        )
        self._runbook.run("confirm-deletion", EAST)

        self._wait(
            "the rollout ends", lambda: argo.is_settled(self._rollout("shop"), self._clusters.git.head)
        )
        target = text(self._shop(NORTH), "spec", "source", "targetRevision")
        check_equal("the commit of north", self._good_commit, target)

    def send_urgent_fix(self) -> None:
        fix = self._runbook.release("shop", _FIXED)
        check_contains(self._good_commit[:8], self._runbook.run("--current", NORTH))
        self._runbook.run("--commit $FIX", NORTH, FIX=fix)
        self._runbook.deploy()
        self._wait_for_override("urgent fix", NORTH, _FIXED)

    def rejoin(self) -> None:
        for region in (WEST, NORTH):
            self._runbook.run("--remove", region)
        self._runbook.deploy()
        self._wait("west waits for the soak of east", lambda: self._is_soaking("shop"))

        # This stands for the hour that passes.
        self._held = {("shop", NORTH): _FIXED}
        self._runbook.set_soak("1s")
        head = self._runbook.push("Shorten the soak")
        self._wait("north has rejoined", lambda: argo.is_settled(self._shop(NORTH), head), seconds=300)
        self._runbook.run("--wait")
        check_equal("the shop's releases", [_FIXED] * 3, [self._release("shop", each) for each in THREE])

    def release_failed_fix(self) -> None:
        """The caller keeps the new pods of the first region from starting."""
        del self._held["shop", NORTH]
        for number in (_BAD, _FIXED):
            self._bad_commit = self._runbook.release("shop", number)
            self._wait(f"release {number} waits for its pods", lambda: self._waits_for_pods(EAST))

        output = self._runbook.run("--previous", EAST)
        check_contains(f"east is overridden with commit {self._good_commit[:8]}", output)
        check_contains("it was healthy in this region", output)
        check_contains("because it did not become healthy", output)

    def merge_rollback_too_late(self) -> None:
        self._wait("north has the release", lambda: argo.is_settled(self._shop(NORTH), self._bad_commit), 300)
        self._runbook.deploy()
        self._wait("east is healthy", lambda: argo.is_settled(self._shop(EAST), self._good_commit))
        output = self._runbook.shell("! novacron status --wait --timeout 10 --layer app/shop")
        check_contains(f"it is held at release {self._bad_commit[:8]}, which was rolled back in east", output)

    def roll_back_held_regions(self) -> None:
        (command,) = re.findall("there too, run: (.*)", self._runbook.run("git pull"))
        # No later region vouches for north, so its reason must come from the events.
        check_contains("it was healthy in this region until", self._runbook.shell(command))
        self._runbook.deploy()
        self._runbook.run("--wait")
        check_equal("the shop's releases", [_GOOD] * 3, [self._release("shop", each) for each in THREE])

    def _waits_for_pods(self, region: Region) -> bool:
        status = self._shop(region)["status"]
        is_synced = status["history"][-1]["revision"] == self._bad_commit
        return bool(is_synced and status["health"]["status"] == "Progressing")

    def _wait_for_override(self, purpose: str, region: Region, release: int) -> None:
        head = self._clusters.git.head

        def is_seen() -> bool:
            applications = self._clusters.applications().values()
            return any(text(each, "status", "sync", "revision") == head for each in applications)

        self._held.pop(("shop", region), None)
        self._wait("Argo CD has seen the commit", is_seen)
        seen_at = time.monotonic()
        self._wait(
            f"{region.name} has the {purpose}",
            lambda: self._release("shop", region) == release,
            seconds=_PROMISED_SECONDS,
        )
        print(f"The {purpose} arrived {time.monotonic() - seen_at:.0f} s after Argo CD saw it.", flush=True)
        self._held["shop", region] = release

    def _wait(self, description: str, probe: Callable[[], bool], seconds: float = 180) -> None:
        def checked_probe() -> bool:
            result = probe()
            for (team, region), release in self._held.items():
                if self._release(team, region) != release:
                    raise CheckError(f"{team} has left release {release} in {region.name}\n{self._details()}")
            return result

        wait_until(description, checked_probe, seconds=seconds, details=self._details, interval=1)

    def _details(self) -> str:
        return "\n".join(argo.describe(app, name) for name, app in self._clusters.applications().items())

    def _release(self, team: str, region: Region) -> int:
        """Return the release that a cluster has, which is the minor version of the team's image."""
        plane = self._clusters.planes[region.cluster]
        workload = plane.request(f"/apis/apps/v1/namespaces/{team}/deployments/web")
        return int(workload["spec"]["template"]["spec"]["containers"][0]["image"].split(".")[-2])

    def _has_volume(self, region: Region) -> bool:
        claims = self._clusters.planes[region.cluster].request(
            "/api/v1/namespaces/shop/persistentvolumeclaims"
        )
        return any("deletionTimestamp" not in claim["metadata"] for claim in claims["items"])

    def _is_soaking(self, team: str) -> bool:
        rollout = self._rollout(team)
        return argo.operation_revision(rollout) == self._clusters.git.head and "soaks until" in _message(
            rollout
        )

    def _shop(self, region: Region) -> Object:
        return self._clusters.applications()[names.region_application(ENVIRONMENT, region.name, "app/shop")]

    def _rollout(self, team: str) -> Object:
        return self._clusters.applications()[names.rollout_application(ENVIRONMENT, f"app/{team}")]


def _message(application: Object) -> str:
    return text(application, "status", "operationState", "message")


def _bad_release(testbed: Testbed, setup: Setup = HUB) -> None:
    """the runbook rolls back one region past an unreachable one, fixes another, and moves nothing else"""
    clusters = deploy(testbed, FLEET, setup).clusters
    incident = _Incident(clusters)

    # The pods of the bad release cannot start in the second region.
    with faults.cordoned(clusters, WEST.cluster):
        incident.release_both_teams()
        with faults.outage(clusters, Fault.UNREACHABLE, EAST.cluster):
            incident.roll_back()
    incident.confirm_deletion()
    incident.revert()
    incident.send_urgent_fix()
    incident.rejoin()


def _failed_fix(testbed: Testbed) -> None:
    """a rollback skips a release that was never ready, and status names the regions that it holds too late"""
    clusters = deploy(testbed, FLEET).clusters
    incident = _Incident(clusters)
    with faults.cordoned(clusters, EAST.cluster):
        incident.release_failed_fix()
    incident.merge_rollback_too_late()
    incident.roll_back_held_regions()


CASES: Final[dict[str, Callable[[Testbed], None]]] = {
    "bad-release": _bad_release,
    "failed-fix": _failed_fix,
    "bad-release-on-kubernetes-1.35": partial(_bad_release, setup=replace(HUB, hub_kubernetes="1.35")),
}

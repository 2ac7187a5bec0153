"""Follow the section "The Git server is down" of the runbook "A release is bad", with its way back."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import mapping, text
from tests.e2e.history.clusters import Clusters
from tests.e2e.history.model import EAST, Fleet
from tests.e2e.history.sources import ENVIRONMENT
from tests.e2e.history.team_fleets import deploy, team_fleet
from tests.e2e.history.testbed import Testbed
from tests.fakes.bad_release import Runbook
from tests.harness import argo
from tests.harness.control_plane import ControlPlane
from tests.harness.kubectl import Object
from tests.harness.report import check_equal
from tests.harness.wait import wait_until

_TEAMS: Final = team_fleet(["billing", "shop"])
_ONE_APPLICATION: Final = replace(team_fleet(["shop"], regions=(EAST,)), features=frozenset())
_GOOD_IMAGE: Final = "registry.example.com/web:1.0.0"


def _git_outage(testbed: Testbed, fleet: Fleet = _TEAMS, layer: str = "app/shop") -> None:
    """a manual rollback outlasts an outage of Git, and Argo CD then takes over without the bad release"""
    clusters = deploy(testbed, fleet).clusters
    region = fleet.regions[-1]
    plane = clusters.planes[region.cluster]
    runbook = _runbook(clusters, plane)
    good = clusters.git.head
    context = plane.kubectl("config", "current-context").strip()
    follow = partial(runbook.run, region=region, LAYER=layer, GOOD=good[:8], CLUSTER=context)

    def application() -> Object:
        return clusters.applications()[names.region_application(ENVIRONMENT, region.name, layer)]

    def statuses() -> set[str]:
        return {text(each, "status", "sync", "status") for each in clusters.applications().values()}

    def details() -> str:
        return "\n".join(argo.describe(app, name) for name, app in clusters.applications().items())

    def wait(description: str, probe: Callable[[], bool]) -> None:
        def checked_probe() -> bool:
            check_equal(f"the shop's image until {description}", _GOOD_IMAGE, _image(plane, "shop"))
            return probe()

        wait_until(description, checked_probe, seconds=180, details=details, interval=1)

    bad = runbook.release("shop", 1)
    wait_until(
        "every Application has the bad commit",
        lambda: all(argo.is_settled(each, bad) for each in clusters.applications().values()),
        seconds=180,
        details=details,
    )

    with _without_git(clusters):
        # Argo CD hides repository errors for three minutes, so no status shows the outage yet.
        follow('"enabled": false')
        (file,) = follow("git diff").split()
        follow("git show", FILE=file)
        if fleet is _TEAMS:
            plane.kubectl("set", "image", "--namespace=billing", "deployment/web", "main=drifted:1")
            wait("billing has self-healed", lambda: _image(plane, "billing") == _GOOD_IMAGE)

    wait("Argo CD has Git again", lambda: "Unknown" not in statuses())
    # Every parent syncs this commit, and must leave the pause in place.
    later = runbook.push("Merge an unrelated change")
    wait("the region has compared it", lambda: text(application(), "status", "sync", "revision") == later)
    deadline = time.monotonic() + 2 * clusters.poll_seconds
    wait("two polls have passed", lambda: time.monotonic() > deadline)

    follow("--commit $GOOD")
    runbook.deploy()
    follow('"enabled": null')
    wait("the override is in effect", lambda: argo.is_settled(application(), good))
    automated = mapping(application(), "spec", "syncPolicy", "automated")
    check_equal("the auto-sync policy", {"prune": True, "selfHeal": True}, automated)
    annotations = mapping(_web(plane, "shop"), "metadata", "annotations")
    check_equal("Argo CD tracks the Deployment", True, labels.TRACKING_ID in annotations)


def _runbook(clusters: Clusters, region: ControlPlane) -> Runbook:
    kubeconfigs = [plane.kubectl.environment["KUBECONFIG"] for plane in (clusters.hub, region)]
    environment = {
        **clusters.hub.kubectl.environment,
        "KUBECONFIG": os.pathsep.join(kubeconfigs),
        "ARGOCD_OPTS": f"--server {clusters.argocd.server} --plaintext",
        "ARGOCD_CONFIG_DIR": clusters.argocd.environment["HOME"],
    }
    return Runbook(git=clusters.git, environment=environment)


@contextmanager
def _without_git(clusters: Clusters) -> Iterator[None]:
    hidden = clusters.git.bare.rename(clusters.git.bare.with_name("unreachable"))
    try:
        yield
    finally:
        hidden.rename(clusters.git.bare)


def _web(plane: ControlPlane, team: str) -> Object:
    return plane.request(f"/apis/apps/v1/namespaces/{team}/deployments/web")


def _image(plane: ControlPlane, team: str) -> str:
    return text(_web(plane, team)["spec"]["template"]["spec"]["containers"][0], "image")


CASES: Final[dict[str, Callable[[Testbed], None]]] = {
    "git-outage": _git_outage,
    "git-outage-with-application-set": partial(_git_outage, fleet=_ONE_APPLICATION, layer="core"),
}

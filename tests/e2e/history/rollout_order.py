"""Fixed histories with releases that fail late, a soak, and regions that share a wave."""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import replace
from typing import Final

from charts_py.contract.accessors import text
from tests.e2e.history import faults
from tests.e2e.history.deployment import Deployment
from tests.e2e.history.model import EAST, NORTH, WEST, Fault
from tests.e2e.history.team_fleets import (
    THREE,
    check_held,
    deploy,
    first_application,
    push,
    team_fleet,
    wait_for_denial,
    wait_for_release,
    web,
)
from tests.e2e.history.testbed import Testbed
from tests.harness import argo
from tests.harness.report import CheckError, check_equal

_SOAK_SECONDS: Final = 25
_SCALING_SECONDS: Final = 16
"""The time between scale-ups. It is shorter than the soak, but has room for its final part and a retry."""
_MAX_REPLICAS: Final = 6


def _late_failure(testbed: Testbed) -> None:
    """the third region waits while a release that has passed the first region is down there"""
    deployment = deploy(testbed, team_fleet(["shop"], 0, THREE))
    deployment.shortens_backoff = True
    release = web("shop", 1)
    with ExitStack() as failure:
        # This keeps the rollout in the second wave until the release has failed in the first.
        with faults.cordoned(deployment.clusters, WEST.cluster):
            push(deployment, team_fleet(["shop"], 1, THREE))
            deployment.wait_until("the second region starts", lambda: deployment.has(WEST, release))
            failure.enter_context(faults.pods_down(deployment.clusters, EAST.cluster, "shop"))
        wait_for_release(deployment, WEST, release)
        check_held(deployment, NORTH, release)
    deployment.sync()


def _shared_wave(testbed: Testbed) -> None:
    """regions in one wave do not wait for each other, and the next wave waits for all of them"""
    fleet = team_fleet(["shop"], 0, THREE)
    deployment = deploy(testbed, fleet)
    deployment.shortens_backoff = True
    release = web("shop", 1)
    with faults.outage(deployment.clusters, Fault.DENIAL, EAST.cluster, "shop"):
        push(deployment, replace(fleet, wave_sizes=(2,)).with_items(release))
        wait_for_release(deployment, WEST, release)
        check_held(deployment, NORTH, release)
    deployment.sync()


def _soak(testbed: Testbed) -> None:
    """an unrelated commit does not restart a soak, a failure does, and a shorter soak ends it"""
    fleet = team_fleet(["shop"])
    deployment = deploy(testbed, fleet)
    deployment.shortens_backoff = True
    release = web("shop", 1)
    soaking = replace(fleet, soak="1h").with_items(release)
    push(deployment, soaking)
    end = wait_for_denial(deployment, "shop", r"soaks until \S+Z")
    push(deployment, soaking)
    check_equal("the end of the soak", end, wait_for_denial(deployment, "shop", r"soaks until \S+Z"))

    with faults.pods_down(deployment.clusters, EAST.cluster, "shop"):
        _wait_for_first_region(deployment, "health", "Progressing")
    _wait_for_first_region(deployment, "health", "Healthy")
    push(deployment, soaking)
    later_end = wait_for_denial(deployment, "shop", r"soaks until \S+Z")
    check_equal(f"{later_end!r} is later than {end!r}", True, later_end > end)
    check_equal("the second region has the release", False, deployment.has(WEST, release))

    push(deployment, replace(soaking, soak="1s"))
    deployment.sync()


def _unreachable_soak(testbed: Testbed) -> None:
    """a region that becomes unreachable during its soak holds the release until it is back"""
    deployment = _start_soak(testbed)
    with faults.outage(deployment.clusters, Fault.UNREACHABLE, EAST.cluster):
        _check_held_for(deployment, _SOAK_SECONDS + 15)
        _wait_for_first_region(deployment, "sync", "Unknown")
    deployment.sync()


def _autoscaled_soak(testbed: Testbed) -> None:
    """a crash holds a release beyond the longest soak, and continual autoscaling does not"""
    deployment = _start_soak(testbed)
    with faults.pods_down(deployment.clusters, EAST.cluster, "shop"):
        _check_held_for(deployment, 2 * _SOAK_SECONDS + 5)

    scale = "/apis/apps/v1/namespaces/shop/deployments/web/scale"
    for count in range(2, _MAX_REPLICAS + 1):
        # A simulated pod would otherwise be Ready before Argo CD notices it.
        with faults.cordoned(deployment.clusters, EAST.cluster):
            deployment.clusters.planes[EAST.cluster].request(scale, {"spec": {"replicas": count}})
            _wait_for_first_region(deployment, "health", "Progressing")
        if _spreads_within(deployment, _SCALING_SECONDS):
            break
    deployment.wait_until(
        "the release has spread between two scale-ups",
        lambda: deployment.has(WEST, web("shop", 1)),
        seconds=2,
    )
    deployment.sync()


def _start_soak(testbed: Testbed) -> Deployment:
    fleet = team_fleet(["shop"])
    deployment = deploy(testbed, fleet)
    deployment.shortens_backoff = True
    push(deployment, replace(fleet, soak=f"{_SOAK_SECONDS}s").with_items(web("shop", 1)))
    wait_for_denial(deployment, "shop", "soaks until")
    return deployment


def _spreads_within(deployment: Deployment, seconds: int) -> bool:
    """Return whether the second region gets the release of `_start_soak` in this time."""
    release = web("shop", 1)
    deadline = time.monotonic() + seconds
    deployment.wait_until(
        f"the release has spread, or {seconds} seconds have passed",
        lambda: deployment.has(WEST, release) or time.monotonic() > deadline,
    )
    return deployment.has(WEST, release)


def _check_held_for(deployment: Deployment, seconds: int) -> None:
    if _spreads_within(deployment, seconds):
        states = [argo.describe(each, name) for name, each in deployment.clusters.applications().items()]
        raise CheckError("\n".join(["the second region got the release", *states]))


def _wait_for_first_region(deployment: Deployment, aspect: str, status: str) -> None:
    def has_status() -> bool:
        application = deployment.clusters.applications()[first_application("shop")]
        return text(application, "status", aspect, "status") == status

    deployment.wait_until(f"the {aspect} status of the first region is {status}", has_status)


WITH_THREE_REGIONS: Final[dict[str, Callable[[Testbed], None]]] = {
    "late-failure": _late_failure,
    "shared-wave": _shared_wave,
}
CASES: Final[dict[str, Callable[[Testbed], None]]] = {
    **WITH_THREE_REGIONS,
    "soak": _soak,
    "unreachable-soak": _unreachable_soak,
    "autoscaled-soak": _autoscaled_soak,
}

"""Fixed histories that roll a region back in each layout of the Applications."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final

from tests.e2e.history.model import EAST, Fleet, Target
from tests.e2e.history.sources import Setup
from tests.e2e.history.team_fleets import HUB, check_held, deploy, push, team_fleet, team_item, web
from tests.e2e.history.testbed import Testbed
from tests.harness.report import CheckError

_PROMISED_SECONDS: Final = 60
_ONE_REGION: Final = team_fleet(["shop"], regions=(EAST,))
_TWO_REGIONS: Final = team_fleet(["shop"])


def _roll_back(testbed: Testbed, *, fleet: Fleet, setup: Setup = HUB) -> None:
    """an override undoes an unhealthy release within a minute, and holds the fix until its removal"""
    deployment = deploy(testbed, fleet, setup)
    layer, good = fleet.layer_of(web("shop").owner), deployment.newest_commit
    never_ready = replace(web("shop", 1), broken=True)
    bad = fleet.with_items(never_ready, team_item("shop", "ConfigMap", "added"))
    push(deployment, bad)
    deployment.wait_until("the first region has the release", partial(deployment.has, EAST, never_ready))

    push(deployment, bad.with_override(layer, EAST, good))
    seconds = deployment.wait_for_override(Target(layer, EAST))
    if seconds > _PROMISED_SECONDS + deployment.clusters.poll_seconds:
        raise CheckError(f"the override took {seconds:.0f} seconds, including one poll of Git")

    fixed = bad.with_items(web("shop", 2))
    push(deployment, fixed.with_override(layer, EAST, good))
    check_held(deployment, fleet.regions[-1], web("shop", 2))

    push(deployment, fixed)
    deployment.sync()


CASES: Final[dict[str, Callable[[Testbed], None]]] = {
    "override-waiting-rollout": partial(_roll_back, fleet=_TWO_REGIONS),
    "override-single-region": partial(_roll_back, fleet=replace(_ONE_REGION, features=frozenset())),
    "override-per-cluster": partial(_roll_back, fleet=_ONE_REGION, setup=replace(HUB, mode="per-cluster")),
    "override-no-policies": partial(_roll_back, fleet=_TWO_REGIONS, setup=replace(HUB, managed_hub=True)),
}

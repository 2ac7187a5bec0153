"""Check that random histories delete nothing without consent, and end as Git and `novacron diff` say."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import Final

from tests.e2e.history.commits import history
from tests.e2e.history.deployment import Deployment
from tests.e2e.history.model import EAST, NORTH, SEPARATE, WEST
from tests.e2e.history.sources import ACCESS, ADD_ON, FEDERATION, HEALTH_CHECK, LARGER_API, MONITORING, Setup
from tests.e2e.history.testbed import SIMULATED, Testbed, open_testbed
from tests.e2e.region_scenario import Suite
from tests.harness.report import Report, check_equal

SETUPS: Final = (
    Setup(toggles=(MONITORING, ADD_ON, ACCESS, LARGER_API)),
    Setup(runtime=False, changes_regions=True, features=(SEPARATE,)),
    Setup(runtime=False, mode="per-cluster", toggles=(SEPARATE,)),
    Setup(features=(FEDERATION, SEPARATE), toggles=(FEDERATION, MONITORING, LARGER_API)),
    Setup(
        runtime=False, changes_regions=True, regions=(EAST, WEST), features=(SEPARATE,), toggles=(SEPARATE,)
    ),
    Setup(runtime=False, toggles=(SEPARATE,)),
    Setup(runtime=False, changes_regions=True, regions=(EAST, WEST)),
    Setup(runtime=False, features=(SEPARATE,)),
    Setup(runtime=False, changes_regions=True, regions=(EAST, WEST), not_installed=HEALTH_CHECK),
    Setup(runtime=False, regions=(EAST, WEST, NORTH), wave_sizes=(1,), soak="3s"),
    Setup(runtime=False, regions=(EAST, WEST, NORTH), wave_sizes=(2,), not_installed=HEALTH_CHECK),
)
"""Consecutive seeds use these in turn."""

DEFAULT_SEEDS: Final = (0, 1)


def setup_of(seed: int) -> Setup:
    """Return the setup of a seed. Every third seed has a Git webhook, and the others rely on polling."""
    return replace(SETUPS[seed % len(SETUPS)], webhook=seed % 3 == 0)


def run_history(suite: Suite, report: Report) -> None:
    report.simulated.update(SIMULATED)
    totals = Counter[str]()
    reusable = [seed for seed in suite.seeds if not setup_of(seed).runtime]
    groups = [[seed] for seed in suite.seeds if seed not in reusable]
    for seeds in filter(None, [*groups, reusable]):
        with open_testbed(suite, f"history-{seeds[0]}", *map(setup_of, seeds)) as testbed:
            for seed in seeds:
                counts = _run_seed(testbed, report, seed)
                report.log(f"history {seed}: {format_counts(counts)}")
                totals += counts
    report.log(f"all histories: {format_counts(totals)}")


def _run_seed(testbed: Testbed, report: Report, seed: int) -> Counter[str]:
    """Run a history until its first failure, and count what its successful steps did."""
    counts = Counter[str]()
    first, *requests = history(seed, setup_of(seed), testbed.suite.commits)
    deploy = partial(testbed.deploy, first.fleet, setup_of(seed))
    deployment = report.step_with_result(f"history {seed}: Argo CD syncs the first commit", deploy)
    if deployment is None:
        return counts
    earlier_refreshes = deployment.clusters.webhook_refreshes()
    for number, request in enumerate(requests, start=1):
        if not report.step(
            f"history {seed}.{number}, {request.pace}: {request}", partial(deployment.merge, request)
        ):
            break
        counts.update(f"operation: {name}" for name, _ in request.operations)
        counts.update(["commits", f"commits {request.pace}"])
        counts["commits with several regions"] += len(request.fleet.regions) > 1

    has_webhook = setup_of(seed).webhook
    was_notified = deployment.clusters.webhook_refreshes() > earlier_refreshes
    report.step(
        f"history {seed}: Argo CD found the commits by {'webhook' if has_webhook else 'polling alone'}",
        partial(check_equal, "a webhook has reached an Application", has_webhook, was_notified),
    )

    counts.update(outcome_counts(deployment))
    return counts


def outcome_counts(deployment: Deployment) -> Counter[str]:
    counts = Counter[str]()
    counts["changes checked in a later region"] = deployment.invariants.promotions
    counts.update({f"objects {effect}": count for effect, count in deployment.effects.items()})
    counts["objects with data deleted with consent"] = len(deployment.ledger.lost)
    counts["delete hooks run with consent"] = len(deployment.ledger.hook_runs)
    counts["syncs terminated"] = deployment.administrator.terminations
    return counts


def format_counts(counts: Mapping[str, int]) -> str:
    return ", ".join(f"{name} {count}" for name, count in sorted(counts.items()))

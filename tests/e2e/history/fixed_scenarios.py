"""Run the fixed histories. `Deployment` checks each of them like a random history."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from functools import partial
from typing import Final

from tests.e2e.history import (
    bad_release,
    existing_hubs,
    failed_releases,
    git_outage,
    override_layouts,
    procedures,
    removals,
    rollout_order,
)
from tests.e2e.history.team_fleets import BOTH, HUB, THREE
from tests.e2e.history.testbed import SIMULATED, open_testbed
from tests.e2e.region_scenario import Suite
from tests.harness import argo
from tests.harness.report import Report

CASES: Final = (
    removals.CASES
    | failed_releases.CASES
    | procedures.CASES
    | rollout_order.CASES
    | existing_hubs.CASES
    | bad_release.CASES
    | git_outage.CASES
    | override_layouts.CASES
)
"""The histories by `--case` value."""

_MAIN_CASES: Final = (
    "rejected-release",
    "fix-of-stuck-release",
    "wiped-health-check",
    "late-failure",
    "soak",
    "unreachable-soak",
    "other-app-of-apps",
)


def run_removals(suite: Suite, report: Report) -> None:
    _run_cases(suite, report, "removals", removals.CASES)


def run_failed_releases(suite: Suite, report: Report) -> None:
    _run_cases(suite, report, "failed-releases", failed_releases.CASES)


def run_procedures(suite: Suite, report: Report) -> None:
    _run_cases(suite, report, "procedures", procedures.CASES)


def run_rollout_order(suite: Suite, report: Report) -> None:
    _run_cases(suite, report, "rollout-order", rollout_order.CASES)


def run_overrides(suite: Suite, report: Report) -> None:
    _run_cases(suite, report, "overrides", bad_release.CASES | git_outage.CASES)


def run_existing_hubs(suite: Suite, report: Report) -> None:
    _run_cases(suite, report, "existing-hubs", existing_hubs.CASES)


def run_override_layouts(suite: Suite, report: Report) -> None:
    _run_cases(suite, report, "override-layouts", override_layouts.CASES)


def run_oldest_argocd(suite: Suite, report: Report) -> None:
    crds = argo.source_directory(argo.OLDEST, suite.toolchain.go) / "manifests/crds"
    _run_cases(replace(suite, argocd=argo.OLDEST, mirror=crds), report, "oldest-argocd", _MAIN_CASES)


def _run_cases(suite: Suite, report: Report, scenario: str, default_cases: Collection[str]) -> None:
    report.simulated.update(SIMULATED)
    names = suite.cases or default_cases
    regions = THREE if (rollout_order.WITH_THREE_REGIONS | bad_release.CASES).keys() & names else BOTH
    with open_testbed(suite, scenario, replace(HUB, regions=regions)) as testbed:
        for name in names:
            case = CASES[name]
            report.step(f"{name}: {getattr(case, 'func', case).__doc__}", partial(case, testbed))

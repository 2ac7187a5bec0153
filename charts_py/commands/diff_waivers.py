"""Apply the waivers of the fleet files to the risks that `novacron diff` finds."""

from __future__ import annotations

import datetime
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from charts_py.causes.verdicts import Sources
from charts_py.contract import labels
from charts_py.contract.accessors import text
from charts_py.contract.finding import Finding
from charts_py.contract.repository import ARGOCD
from charts_py.contract.waivers import find_waiver, utc_today
from charts_py.fleet.raw_file import read_waiver
from charts_py.review.model import Verdict
from charts_py.review.waivers import waive_risks

Waivers = Mapping[str, Sequence[Mapping[str, Any]]]
"""The waivers of each environment, as written in its fleet file."""


def apply_waivers(verdict: Verdict, waivers: Waivers, today: datetime.date) -> Verdict:
    """Apply the waivers that every environment of the verdict has."""
    if not verdict.risks:
        return verdict

    # A removed environment has no fleet file, so the remaining ones accept the risks of its removal.
    environments = sorted((_affected_environments(verdict) & waivers.keys()) or waivers.keys())
    verdict = replace(verdict, waiver_files=tuple(f"fleet/{name}.yaml" for name in environments))

    waiver_lists = []
    for environment in environments:
        waiver_lists.append([read_waiver(fields) for fields in waivers.get(environment, ())])
    return waive_risks(verdict, waiver_lists, today)


def waive_fleet_risk(risk: Finding, environment: str, waivers: Waivers, today: datetime.date) -> Finding:
    """Apply the waivers to a risk that has no object. A waiver names the fleet file instead."""
    candidates = map(read_waiver, waivers.get(environment, ()))
    waiver = find_waiver(candidates, risk.rule, f"fleet/{environment}.yaml", today=today)
    return risk.waived(waiver.expires, waiver.reason) if waiver else risk


def waive_fleet_risks(risks: Mapping[str, Sequence[Finding]], sources: Sources) -> list[Finding]:
    """Apply `waive_fleet_risk` to the risks of each environment."""
    waived = []
    for environment, own_risks in risks.items():
        for risk in own_risks:
            waived.append(waive_fleet_risk(risk, environment, sources.waivers(), utc_today()))
    return waived


def _affected_environments(verdict: Verdict) -> set[str]:
    """Return the environments of a verdict, or none for an Argo CD object that all environments share."""
    environments = {cluster.partition("/")[0] for cluster in verdict.clusters}
    if ARGOCD not in environments:
        return environments
    environment = text(verdict.new or verdict.old, "metadata", "labels", labels.ENVIRONMENT)
    return {environment} if environment else set()

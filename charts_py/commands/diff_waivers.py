"""Apply the waivers of the fleet files to the risks that `novacron diff` finds."""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from charts_py.contract import labels
from charts_py.contract.accessors import text
from charts_py.contract.repository import ARGOCD
from charts_py.review.model import Risk, Verdict

Waivers = Mapping[str, Sequence[Mapping[str, Any]]]
"""The waivers of each environment, as written in its fleet file."""


def apply_waivers(verdict: Verdict, waivers: Waivers, today: datetime.date) -> Verdict:
    """Return the verdict with each waived risk downgraded to a notice that gives the waiver's reason.

    A risk counts as waived only if every affected environment waives it.
    """
    if not verdict.risks:
        return verdict
    environments = _affected_environments(verdict) or waivers.keys()
    risks = []
    for risk in verdict.risks:
        matches = [_find_waiver(risk, verdict, waivers.get(name, ()), today) for name in environments]
        active = [each for each in matches if each is not None]
        if len(active) == len(matches) > 0:
            earliest = min(active, key=lambda each: str(each["expires"]))
            risk = risk.waived(earliest["expires"], earliest["reason"])
        risks.append(risk)
    return replace(verdict, risks=tuple(sorted(risks, key=lambda each: -each.severity)))


def _affected_environments(verdict: Verdict) -> set[str]:
    """Return the environments of a verdict, or none for an Argo CD object that all environments share."""
    environments = {cluster.partition("/")[0] for cluster in verdict.clusters}
    if ARGOCD not in environments:
        return environments
    environment = text(verdict.new or verdict.old, "metadata", "labels", labels.ENVIRONMENT)
    return {environment} if environment else set()


def _find_waiver(
    risk: Risk, verdict: Verdict, waivers: Iterable[Mapping[str, Any]], today: datetime.date
) -> Mapping[str, Any] | None:
    key = (risk.rule.id, str(verdict.object))
    for waiver in waivers:
        if (waiver["rule"], waiver["object"]) == key and today.isoformat() <= str(waiver["expires"]):
            return waiver
    return None

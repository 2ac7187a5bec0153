"""Apply the waivers of the fleet files to the risks that `novacron diff` finds."""

from __future__ import annotations

import datetime
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import chain

from charts_py.causes.verdicts import Sources
from charts_py.contract import labels
from charts_py.contract.accessors import text
from charts_py.contract.repository import ARGOCD
from charts_py.contract.settings.waiver import Waiver
from charts_py.contract.waivers import utc_today
from charts_py.review.model import Report, Verdict
from charts_py.review.waivers import waive_file_risk, waive_risks

Waivers = Mapping[str, Sequence[Waiver]]
"""The waivers of each environment."""


def with_waivers(report: Report, sources: Sources) -> Report:
    """A report without risks reads no fleet file."""
    if not report.risks and not any(verdict.risks for verdict in report.verdicts):
        return report
    waivers, today = sources.waivers(), utc_today()
    return replace(
        report,
        verdicts=[apply_waivers(verdict, waivers, today) for verdict in report.verdicts],
        risks=[
            waive_file_risk(risk, _waivers_for(risk.location.file, waivers), today) for risk in report.risks
        ],
    )


def apply_waivers(verdict: Verdict, waivers: Waivers, today: datetime.date) -> Verdict:
    """Apply the waivers that every environment of the verdict has."""
    if not verdict.risks:
        return verdict

    # A removed environment has no fleet file, so the remaining ones accept the risks of its removal.
    environments = sorted((_affected_environments(verdict) & waivers.keys()) or waivers.keys())
    verdict = replace(verdict, waiver_files=tuple(f"fleet/{name}.yaml" for name in environments))

    return waive_risks(verdict, [waivers[name] for name in environments], today)


def _waivers_for(file: str, waivers: Waivers) -> Iterable[Waiver]:
    """A fleet file accepts only its own risks. Any environment can accept those of another file."""
    if match := re.fullmatch(r"fleet/([^/]+)\.yaml", file):
        return waivers.get(match[1], ())
    return chain.from_iterable(waivers.values())


def _affected_environments(verdict: Verdict) -> set[str]:
    """Return the environments of a verdict, or none for an Argo CD object that all environments share."""
    environments = {cluster.partition("/")[0] for cluster in verdict.clusters}
    if ARGOCD not in environments:
        return environments
    environment = text(verdict.new or verdict.old, "metadata", "labels", labels.ENVIRONMENT)
    return {environment} if environment else set()

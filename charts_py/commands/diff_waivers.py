"""Apply the waivers of the fleet files to the risks that `novacron diff` finds."""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from charts_py.contract.risks import Severity
from charts_py.review.model import Risk, Verdict
from charts_py.review.review import ordered

Waivers = Mapping[str, Sequence[Mapping[str, Any]]]
"""Of each environment, as its fleet file has them."""


def accepted(verdicts: Iterable[Verdict], waivers: Waivers, today: datetime.date) -> list[Verdict]:
    """The same verdicts. A risk that every environment concerned accepts is a note, with the reason."""
    return ordered(_accepted(verdict, waivers, today) for verdict in verdicts)


def _accepted(verdict: Verdict, waivers: Waivers, today: datetime.date) -> Verdict:
    concerned = {cluster.partition("/")[0] for cluster in verdict.clusters}
    risks = []
    for risk in verdict.risks:
        found = [_waiver(risk, verdict, waivers.get(name, ()), today) for name in concerned]
        holding = [each for each in found if each is not None]
        if len(holding) == len(found) > 0:
            first = min(holding, key=lambda each: str(each["expires"]))
            words = f"accepted until {first['expires']}: {first['reason']}"
            risk = replace(risk, milder=Severity.NOTICE, fix=words)
        risks.append(risk)
    return replace(verdict, risks=tuple(sorted(risks, key=lambda each: -each.severity)))


def _waiver(
    risk: Risk, verdict: Verdict, waivers: Iterable[Mapping[str, Any]], today: datetime.date
) -> Mapping[str, Any] | None:
    wanted = (risk.rule.id, str(verdict.object))
    return next(
        (
            each
            for each in waivers
            if (each["rule"], each["object"]) == wanted and today.isoformat() <= str(each["expires"])
        ),
        None,
    )

"""Apply waivers to the risks of a change. No I/O."""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import chain

from charts_py.contract.finding import Finding
from charts_py.contract.settings.waiver import Waiver
from charts_py.contract.waivers import find_waiver
from charts_py.review.model import Verdict


def waive_risks(verdict: Verdict, waiver_lists: Sequence[Sequence[Waiver]], today: datetime.date) -> Verdict:
    """Return the verdict with each waived risk downgraded to a notice that gives the waiver's reason.

    A risk counts as waived only if every list waives it. A fleet has one list per affected environment.
    """
    risks = []
    for risk in verdict.risks:
        matches = []
        for waivers in waiver_lists:
            if waiver := find_waiver(waivers, risk.rule, str(verdict.object), today=today):
                matches.append(waiver)

        if matches and len(matches) == len(waiver_lists):
            earliest = min(matches, key=lambda match: match.expires)
            risk = risk.waived(earliest.expires, earliest.reason)
        elif expired := _expired(chain.from_iterable(waiver_lists), risk, verdict, today):
            risk = replace(risk, problem=f"{risk.problem} (its waiver expired on {expired.expires})")
        risks.append(risk)

    risks.sort(key=lambda risk: risk.severity, reverse=True)
    return replace(verdict, risks=tuple(risks))


def waive_file_risk(risk: Finding, waivers: Iterable[Waiver], today: datetime.date) -> Finding:
    """Apply the waivers to a risk that has no object. A waiver names the file of its cause instead."""
    waiver = risk.cause and find_waiver(waivers, risk.rule, risk.cause.file, today=today)
    return risk.waived(waiver.expires, waiver.reason) if waiver else risk


def _expired(
    waivers: Iterable[Waiver], risk: Finding, verdict: Verdict, today: datetime.date
) -> Waiver | None:
    matching = (each for each in waivers if each.matches(risk.rule, str(verdict.object)))
    return next((each for each in matching if each.is_expired(today)), None)

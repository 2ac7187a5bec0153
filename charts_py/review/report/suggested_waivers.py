"""Write the waivers that accept a report's dangers, so that the author of a change can paste them."""

from __future__ import annotations

import datetime
import json
from typing import Final, NamedTuple

from charts_py.contract.finding import Severity
from charts_py.contract.grouping import group_by
from charts_py.review.model import Report

_VALIDITY: Final = datetime.timedelta(days=14)
"""Long enough for a review. Until it expires, a waiver also accepts the same danger in later changes."""


class SuggestedWaivers(NamedTuple):
    """Lines of YAML, and the files that each need all of them."""

    files: list[str]
    lines: list[str]


class _Danger(NamedTuple):
    rule: str
    object: str


def suggested_waivers(report: Report) -> list[SuggestedWaivers]:
    """Return the waivers for all dangers of single objects. Each file occurs in at most one entry."""
    dangers_by_file = _dangers_by_file(report)
    files_by_dangers = group_by(sorted(dangers_by_file), lambda file: frozenset(dangers_by_file[file]))
    expires = datetime.datetime.now(tz=datetime.UTC).date() + _VALIDITY

    suggestions = []
    for dangers, files in files_by_dangers.items():
        lines = ["waivers:"]
        for danger in sorted(dangers):
            lines += [
                f"  - rule: {danger.rule}",
                f"    object: {json.dumps(danger.object)}",
                "    reason: this change is intended",
                f'    expires: "{expires}"',
            ]
        suggestions.append(SuggestedWaivers(files, lines))
    return suggestions


def _dangers_by_file(report: Report) -> dict[str, set[_Danger]]:
    dangers: dict[str, set[_Danger]] = {}
    for verdict in report.verdicts:
        for risk in verdict.risks:
            if risk.severity is not Severity.DANGER:
                continue
            for file in verdict.waiver_files:
                dangers.setdefault(file, set()).add(_Danger(risk.rule, str(verdict.object)))
    return dangers

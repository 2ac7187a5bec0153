"""Apply the settings file to a report, and show a change to that file. No I/O."""

from __future__ import annotations

from dataclasses import replace

from charts_py.argocd_repository.settings import FILE, Settings
from charts_py.contract.finding import Finding
from charts_py.contract.risks import RiskRule
from charts_py.contract.settings.waiver import Waiver
from charts_py.contract.text_encoding import decode
from charts_py.contract.waivers import find_waiver, utc_today, waive_file_risk
from charts_py.review.model import NotEvaluated, OtherFile, Report
from charts_py.review.unified_diff import text_diff


def apply(report: Report, settings: Settings) -> Report:
    """Turn each waived risk, and each waived change that was not evaluated, into a notice with the reason."""
    not_evaluated = []
    notices = []
    for entry in report.not_evaluated:
        waiver = waiver_of_entry(entry, settings)
        if waiver is None:
            not_evaluated.append(entry)
        else:
            risk = Finding(RiskRule.NOT_EVALUATED, f"the change to {waiver.object} was not evaluated", "")
            notices.append(risk.waived(waiver.expires, waiver.reason))
    risks = [waive_file_risk(risk, settings.waivers, utc_today()) for risk in report.risks]
    risks += dict.fromkeys(notices)
    return replace(report, not_evaluated=not_evaluated, risks=risks)


def waiver_of_entry(
    entry: NotEvaluated, settings: Settings, rule: RiskRule = RiskRule.NOT_EVALUATED
) -> Waiver | None:
    names = filter(None, (entry.file, entry.application))
    return find_waiver(settings.waivers, rule, *names, today=utc_today())


def with_settings_change(report: Report, old_content: bytes | None, new_content: bytes | None) -> Report:
    if old_content == new_content:
        return report
    risk = Finding(
        RiskRule.REVIEW_SETTINGS_CHANGED,
        f"{FILE} changes, which decides what this review reads and accepts",
        "check its diff. New waivers and clusters apply at once, and other settings apply after the merge",
    )
    diff = text_diff(*(decode(content or b"", "replace") for content in (old_content, new_content)))
    other_files = [
        OtherFile(path=FILE, diff=diff),
        *(file for file in report.other_files if file.path != FILE),
    ]
    return replace(report, risks=[*report.risks, risk], other_files=other_files)

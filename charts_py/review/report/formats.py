"""Render the report as JSON and HTML, and provide the wording that all output formats share."""

from __future__ import annotations

import json
import shlex
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, NamedTuple

from charts_py.contract.finding import Cause, Finding, Severity
from charts_py.contract.grouping import group_by
from charts_py.contract.program.wording import pluralize
from charts_py.contract.repository import REVIEW_SETTINGS
from charts_py.contract.risks import RiskRule
from charts_py.review.model import (
    ChangedFile,
    Effect,
    FileState,
    OtherFile,
    Report,
    Verdict,
)
from charts_py.review.timing import statements

SETTINGS_ADVICE: Final = (
    f"If these settings are true of your repository, merge them into {REVIEW_SETTINGS} first:"
)
_TEMPLATE: Final = Path(__file__).with_name("page.html")


def summary(report: Report) -> str:
    """Return one line with the number of objects for each effect, and of unevaluated files."""
    clauses = []
    if any(risk.rule is RiskRule.OBJECT_REFUSED for risk in report.risks):
        clauses.append("the change breaks a source")
    if report.verdicts or not (clauses or report.not_evaluated):
        clauses.append(_object_totals(report))
    if report.not_evaluated:
        files = pluralize(len({entry.file for entry in report.not_evaluated}), "file")
        consequence = "" if clauses else ", so the effects of this change are unknown"
        clauses.append(f"{files} not evaluated{consequence}")
    return "; ".join(clauses)


def _file_totals(report: Report) -> str:
    """Say why a report has no objects."""
    severities = {risk.severity for risk in report.risks if risk.rule is RiskRule.NOT_EVALUATED}
    if Severity.WARNING in severities:
        return "the change repairs a source, whose objects are not compared"
    if severities:
        return "a waived change was not evaluated, so its effects are unknown"
    if not report.other_files:
        return "the generated manifests are unchanged" if report.risks else "nothing changes in the clusters"
    if not report.files:
        return f"{pluralize(len(report.other_files), 'file')} changed, but no manifest of an object did"

    counts = Counter(map(_file_outcome, report.files))
    outcomes = ", ".join(f"{count} {outcome}" for outcome, count in counts.most_common())
    return f"{pluralize(len(report.files), 'file')} changed: {outcomes}"


def _file_outcome(file: ChangedFile) -> str:
    if file.is_unsynced_manifest:
        return "that no Application syncs"
    if file.state is not FileState.EVALUATED:
        return file.state
    if file.is_template:
        return "with the same output for the known values and capabilities"
    return "without an effect on any object"


def _object_totals(report: Report) -> str:
    if not report.verdicts:
        return _file_totals(report)

    effects = Counter[str]()
    for verdict in report.verdicts:
        effects[verdict.effect.value] += len(verdict.clusters)
    counts = {effect: f"{count} {effect}" for effect, count in effects.items()}
    restarts = sum(len(verdict.clusters) for verdict in report.verdicts if verdict.controller_restarts)
    if restarts:
        counts[Effect.PATCHED] += f" ({restarts} then restarted by a controller)"
    listed = ", ".join(counts.values())
    dangers = sum(len(verdict.clusters) for verdict in report.verdicts if verdict.severity == Severity.DANGER)
    return f"{pluralize(effects.total(), 'object')}: {listed}" + (f"; {dangers} dangerous" if dangers else "")


class UnevaluatedGroup(NamedTuple):
    """The files and Applications that were not evaluated for one reason."""

    files: list[str]
    applications: list[str]
    reason: str
    remedy: str


def unevaluated_groups(report: Report) -> Iterator[UnevaluatedGroup]:
    # A long list is truncated, and most of its entries are usually remote charts.
    faults_first = sorted(report.not_evaluated, key=lambda entry: entry.needs_fetch)
    groups = group_by(faults_first, lambda entry: (entry.reason, entry.remedy))
    for (reason, remedy), entries in groups.items():
        files = sorted({entry.file for entry in entries})
        applications = sorted({entry.application for entry in entries if entry.application})
        yield UnevaluatedGroup(files, applications, reason, remedy)


def listed_other_files(report: Report) -> list[OtherFile]:
    """Leave out the manifests that are not compared. Their objects may change, and a note names them."""
    in_notes = {
        file.path for file in report.files if file.is_manifest and file.state is not FileState.EVALUATED
    }
    return [file for file in report.other_files if file.path not in in_notes]


def git_command(report: Report) -> str:
    """Return the Git command that shows the raw diff of every changed file."""
    return f"git diff {report.base[:12]} -- {shlex.join(report.directories)}"


def to_json(report: Report) -> dict[str, Any]:
    """Return the output of `--json`."""
    return {
        "summary": summary(report),
        "when": statements(report.timings),
        "timings": [timing.to_json() for timing in report.timings],
        "notes": list(report.notes),
        "not_evaluated": [
            {"file": each.file, "application": each.application, "reason": each.reason, "remedy": each.remedy}
            for each in report.not_evaluated
        ],
        "risks": [_risk_to_json(risk) for risk in report.risks],
        "verdicts": [_verdict_to_json(verdict) for verdict in report.verdicts],
        "suggested_waivers": [
            {"files": [each.path], "yaml": "\n".join(each.lines)} for each in report.suggested_waivers
        ],
        "files": [
            {"path": file.path, "state": file.state.value, "reason": file.reason} for file in report.files
        ],
        "suggested_settings": report.suggested_settings,
        "other_files": [
            {"path": file.path, "diff": "\n".join(map(str, file.diff))} for file in report.other_files
        ],
    }


def _verdict_to_json(verdict: Verdict) -> dict[str, Any]:
    return {
        "object": str(verdict.object),
        "clusters": list(verdict.clusters),
        "places": list(verdict.argocd_clusters),
        "argocd_clusters": list(verdict.argocd_clusters),
        "moves": verdict.moves,
        "kept_by_override": verdict.kept_by_override,
        "effect": verdict.effect.value,
        "detail": verdict.detail,
        "words": verdict.detail,
        "changes": [
            {"path": each.path, "old": each.old, "new": each.new, "op": each.op, "pointer": each.pointer}
            for each in verdict.changes
        ],
        "manifest": None if verdict.old and verdict.new else verdict.new or verdict.old,
        "diff": "\n".join(map(str, verdict.diff)),
        "risks": [_risk_to_json(risk) for risk in verdict.risks],
        "cause": next(map(str, verdict.causes), None),
        "causes": list(map(str, verdict.causes)),
        "cause_lines": [
            {"file": each.file, "line": each.line}
            for each in verdict.causes
            if isinstance(each, Cause) and each.line
        ],
    }


def _risk_to_json(risk: Finding) -> dict[str, str]:
    return {
        "rule": risk.rule,
        "severity": risk.severity.name.lower(),
        "consequence": risk.problem,
        "fix": risk.fix,
    }


def to_html(report: Report) -> str:
    """Render an HTML page with search and filters.

    Values are embedded as JSON and cannot close the script element.
    """
    text = json.dumps(to_json(report), ensure_ascii=True).replace("<", "\\u003c")
    return _TEMPLATE.read_text(encoding="utf-8").replace("DATA", text, 1)

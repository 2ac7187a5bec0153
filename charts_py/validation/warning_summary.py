"""Format the findings that are only warnings: one by one, or counted by rule. No I/O."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final

from charts_py.contract.finding import Finding, called_from

_MAX_RULES: Final = 3

SILENCING_HINT: Final = (
    "to silence a rule or make it an error, set checks.rules.RULE to ignore or error in the fleet file; "
    "checks.style does the same for all style rules, and checks.charts.CHART holds both for one chart"
)


def warning_lines(findings: Iterable[Finding]) -> list[str]:
    """Return one line for each distinct finding, however many regions have it, followed by a hint."""
    lines = [_with_regions(line, group) for line, group in _distinct(findings).items()]
    return [*lines, SILENCING_HINT] if lines else []


def summary_lines(findings: Sequence[Finding]) -> list[str]:
    """Return at most one line: the only finding, or else the counts of the most frequent rules."""
    distinct = _distinct(findings)
    if len(distinct) <= 1:
        return [_with_regions(line, group) for line, group in distinct.items()]

    by_rule = Counter(group[0].rule for group in distinct.values())
    counts = ", ".join(f"{rule} ({count})" for rule, count in by_rule.most_common(_MAX_RULES))
    if len(by_rule) > _MAX_RULES:
        counts += " and others"

    patches = [finding.cause for finding in findings if finding.cause and finding.cause.patch]
    if patches:
        first = min(patches)
        counts += f". Check the patch at {first.file}:{first.line}"
    return [f"{len(distinct)} findings: {counts}. To list them, run: novacron synth --all-warnings"]


def count_distinct(findings: Iterable[Finding]) -> int:
    return len(_distinct(findings))


def _with_regions(line: str, group: Sequence[Finding]) -> str:
    others = f" and {len(group) - 1} more" if len(group) > 1 else ""
    return f"{line} ({group[0].cluster}{others})"


def _distinct(findings: Iterable[Finding]) -> dict[str, list[Finding]]:
    by_line: dict[str, list[Finding]] = {}
    for finding in sorted(findings, key=lambda finding: (finding.cause is None, finding.cause, finding)):
        location = f"{finding.cause.file}:{finding.cause.line}: " if finding.cause else ""
        field = f" at {finding.field}" if finding.field else ""
        line = f"{location}{finding.rule}: {finding.object}{field}: {finding.message}"
        if finding.cause:
            line += called_from(finding.cause.callers)
        by_line.setdefault(line, []).append(finding)
    return by_line

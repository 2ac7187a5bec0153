"""Format the findings that are only warnings: one by one, or counted by rule. No I/O."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final

from charts_py.contract.finding import Cause, Finding, called_from
from charts_py.contract.grouping import group_by

_MAX_RULES: Final = 3

SILENCING_HINT: Final = (
    "to silence a rule or make it an error, set checks.rules.RULE to ignore or error in the fleet file; "
    "checks.style does the same for all style rules, and checks.charts.CHART holds both for one chart"
)


def distinct(findings: Iterable[Finding]) -> list[list[Finding]]:
    """Group the findings that differ only in their region, in the order of their lines."""
    ordered = sorted(findings, key=lambda finding: (finding.cause is None, finding.cause, finding))
    return list(group_by(ordered, _text).values())


def finding_line(group: Sequence[Finding]) -> str:
    others = f" and {len(group) - 1} more" if len(group) > 1 else ""
    return f"{_text(group[0])} ({group[0].cluster}{others})"


def summary_line(findings: Sequence[Finding]) -> str:
    """Return the only finding, or else the counts of the most frequent rules."""
    groups = distinct(findings)
    if len(groups) == 1:
        return finding_line(groups[0])

    by_rule = Counter(group[0].rule for group in groups)
    counts = ", ".join(f"{rule} ({count})" for rule, count in by_rule.most_common(_MAX_RULES))
    if len(by_rule) > _MAX_RULES:
        counts += " and others"

    patches = [finding.cause for finding in findings if finding.cause and finding.cause.patch]
    if patches:
        first = min(patches)
        counts += f". Check the patch at {first.file}:{first.line}"
    return f"{len(groups)} findings: {counts}. To list them, run: novacron synth --all-warnings"


def _text(finding: Finding) -> str:
    cause = finding.location
    location = f"{Cause(file=cause.file, line=cause.line)}: " if finding.cause else ""
    field = f" at {finding.field}" if finding.field else ""
    return f"{location}{finding.rule}: {finding.object}{field}: {finding.message}{called_from(cause.callers)}"

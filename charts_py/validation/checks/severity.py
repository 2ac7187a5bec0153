"""Decide which findings block a run. For NovaCron's own objects, all but advice do."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from typing import Final

from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import ObjectId
from charts_py.contract.settings.checks import CHECKS, Checks
from charts_py.validation.checks.registry import INVALID_SETTING, RULES_BY_ID
from charts_py.validation.checks.rule import RuleSeverity, unknown_rule_message

_ADVICE: Final = frozenset(rule.id for rule in RULES_BY_ID.values() if rule.severity is RuleSeverity.ADVICE)
_CONFIGURABLE: Final = sorted(
    rule.id for rule in RULES_BY_ID.values() if rule.severity is not RuleSeverity.ERROR
)
"""The rule IDs that `checks.rules` accepts."""


def default_level(rule: str) -> Severity:
    """Return the severity of a finding about a user's object if the fleet file does not set `checks`."""
    return _level(rule, Checks())


def assign_severity(
    findings: Iterable[Finding], checks: Checks, user_objects: Collection[ObjectId]
) -> list[Finding]:
    """Return `findings` with their severity set. Ignored ones are kept, so that waivers still match them."""
    rated = []
    for finding in findings:
        if finding.object in user_objects or finding.rule in _ADVICE:
            finding = replace(finding, severity=_level(finding.rule, checks.of_chart(finding.chart)))
        rated.append(finding)
    return rated


def _level(rule: str, checks: Checks) -> Severity:
    return RULES_BY_ID[rule].level(checks)


def invalid_settings(cluster: str, checks: Checks) -> Iterator[Finding]:
    """Yield a finding for each key of `checks.rules` that would have no effect."""
    keys = set(checks.rules)
    for chart in checks.charts.values():
        keys.update(chart.rules)
    for rule in sorted(keys):
        if rule in _CONFIGURABLE:
            continue
        if rule in RULES_BY_ID:
            message = (
                f"the severity of {rule} cannot be changed. Remove it from checks.rules, and fix the object "
                "or add a waiver for it."
            )
        else:
            message = unknown_rule_message(rule, _CONFIGURABLE)
        item = ObjectId(group="", kind="Rule", namespace="", name=rule)
        yield Finding(INVALID_SETTING, message, cluster=cluster, object=item, field=CHECKS)

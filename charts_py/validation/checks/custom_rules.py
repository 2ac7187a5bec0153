"""The rules that a user's app adds with `RegionApp.add_rule`. No I/O."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from typing import Final, get_args

import msgspec

from charts_py.contract.accessors import identify
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.schema.patterns import RULE_ID
from charts_py.contract.schema.setting import matches
from charts_py.contract.settings.checks import Level

PREFIX: Final = "org-"
"""No built-in rule or risk starts with this, so a later release cannot take the ID of a user's rule."""


@dataclass(frozen=True)
class Violation:
    """What one of your rules reports about an object. See `RegionApp.add_rule`."""

    manifest: Manifest
    """One of the objects that the rule received."""
    message: str
    """The problem and how to fix it."""
    _: KW_ONLY
    field: str = ""
    """A path such as `spec.template.spec.containers[0].image`. The finding names the line that sets it."""


@dataclass(frozen=True, kw_only=True)
class CustomRule:
    id: str
    function: Callable[[list[Manifest], Region], Iterable[Violation]]
    severity: Level

    def __post_init__(self) -> None:
        if not (self.id.startswith(PREFIX) and matches(RULE_ID, self.id)):
            raise ValueError(
                f"invalid rule ID {self.id!r}: expected {PREFIX} followed by lowercase letters, digits and "
                f"hyphens, for example {PREFIX}required-labels"
            )
        if self.severity not in get_args(Level):
            raise ValueError(f"invalid severity {self.severity!r}: expected error, warning or ignore")


def custom_findings(
    rules: Iterable[CustomRule], region: Region, objects: Sequence[Manifest], charts: Mapping[ObjectId, str]
) -> list[Finding]:
    """Run the rules on the final objects of a region. `charts` has the values for `Finding.chart`."""
    findings = []
    for rule in rules:
        for violation in _violations(rule, region, objects):
            identity = ObjectId.of(violation.manifest)
            chart = charts.get(identity, "")
            finding = Finding(
                rule=rule.id,
                cluster=region.path,
                object=identity,
                field=violation.field,
                problem=violation.message,
                severity=Severity(region.checks.of_chart(chart).rules.get(rule.id, rule.severity)),
                chart=chart,
            )
            findings.append(finding)
    return findings


def _violations(rule: CustomRule, region: Region, objects: Sequence[Manifest]) -> Iterator[Violation]:
    # Regions share their dictionaries, so a rule that changed one would change what other rules see.
    copies = msgspec.json.decode(msgspec.json.encode(objects))
    results: object = rule.function(copies, region)

    expected = f"the rule {rule.id} must yield Violation(manifest, message) for the objects that it receives"
    if not isinstance(results, Iterable):
        raise TypeError(f"{expected}, but it returned {type(results).__name__}")
    for result in results:
        if not isinstance(result, Violation):
            raise TypeError(f"{expected}, but it yielded {type(result).__name__}")
        has_text = isinstance(result.message, str) and isinstance(result.field, str)
        if not has_text or identify(result.manifest) is None:
            raise TypeError(f"{expected}. Pass the whole object, and strings for the message and the field")
        yield result

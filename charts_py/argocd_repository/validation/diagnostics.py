"""The results of `novacron validate`, and the merging of repeated findings."""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Final, NamedTuple

from charts_py.contract.finding import Finding, Severity
from charts_py.contract.grouping import group_by
from charts_py.validation.schemas.check import RULE

_PAIRWISE_RULES: Final = ("backup-minutes-collide",)
"""These rules have a finding with its own message for each pair of objects."""


class Repeated(NamedTuple):
    """A finding with all clusters and other objects that have it."""

    finding: Finding
    clusters: list[str]
    other_objects: list[str]


@dataclass(frozen=True, kw_only=True)
class Validation:
    """The result of validating a directory."""

    findings: Sequence[Finding]
    objects: int
    clusters: Sequence[str]
    notes: Sequence[str]

    @cached_property
    def merged(self) -> list[Repeated]:
        """The findings in the order of their lines. A repeated finding occurs once."""
        merged = []
        ordered = sorted(self.findings, key=lambda finding: (finding.location, finding.rule))
        for group in group_by(ordered, _repetition_key).values():
            clusters = {finding.cluster for finding in group} - {""}
            other_objects = {finding.subject for finding in group} - {group[0].subject}
            merged.append(Repeated(group[0], sorted(clusters), sorted(other_objects)))
        return merged


def _repetition_key(finding: Finding) -> Hashable:
    """Return a value that is equal for repeated findings. Each line that has an error keeps its finding."""
    if finding.rule in _PAIRWISE_RULES:
        return finding.rule
    if finding.severity is Severity.WARNING and finding.subject and finding.rule != RULE:
        return finding.rule, finding.message
    return finding.rule, finding.message, finding.location, finding.location.path

"""The results of `novacron validate`, and the merging of repeated findings."""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from dataclasses import dataclass, replace
from typing import Final

from charts_py.contract.finding import Cause
from charts_py.contract.grouping import group_by
from charts_py.contract.program.wording import pluralize
from charts_py.contract.settings.checks import Level
from charts_py.validation.schemas.check import RULE

_PAIRWISE_RULES: Final = ("backup-minutes-collide",)
"""These rules have a finding with its own message for each pair of objects."""


@dataclass(frozen=True, kw_only=True)
class Diagnostic:
    """A finding at a position in a file, for all clusters that have it."""

    cause: Cause
    rule: str
    severity: Level
    message: str
    object: str = ""
    """Empty if the finding concerns a file."""
    clusters: tuple[str, ...] = ()
    other_objects: tuple[str, ...] = ()
    """The other objects that have the same finding."""


@dataclass(frozen=True, kw_only=True)
class Validation:
    """The result of validating a directory."""

    diagnostics: Sequence[Diagnostic]
    objects: int
    clusters: Sequence[str]
    notes: Sequence[str]


def merge_repeated(diagnostics: Sequence[Diagnostic]) -> list[Diagnostic]:
    """Report a repeated finding once, with all of its clusters and objects."""
    merged = []
    ordered = sorted(diagnostics, key=lambda diagnostic: (diagnostic.cause, diagnostic.rule))
    for first, *others in group_by(ordered, _repetition_key).values():
        clusters = set(first.clusters).union(*(other.clusters for other in others))
        other_objects = tuple(sorted({other.object for other in others} - {first.object}))
        message = first.message
        if other_objects:
            message += f" This also applies to {pluralize(len(other_objects), 'other object')}."
        merged.append(
            replace(first, message=message, clusters=tuple(sorted(clusters)), other_objects=other_objects)
        )
    return merged


def _repetition_key(diagnostic: Diagnostic) -> Hashable:
    """Return a value that is equal for repeated findings. Each line that has an error keeps its finding."""
    if diagnostic.rule in _PAIRWISE_RULES:
        return diagnostic.rule
    if diagnostic.severity == "warning" and diagnostic.object and diagnostic.rule != RULE:
        return diagnostic.rule, diagnostic.message
    return diagnostic.rule, diagnostic.message, diagnostic.cause, diagnostic.cause.path

"""Separate the regions of a verdict that an override affects from the other regions. No I/O."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from typing import TypeVar

from charts_py.contract.grouping import group_by
from charts_py.contract.risks import RiskRule
from charts_py.review.fleet.overrides.commits import Transition
from charts_py.review.fleet.overrides.messages import kept_detail
from charts_py.review.model import Effect, Risk, Verdict

_Key = TypeVar("_Key")


def split_by_file(verdict: Verdict, key: Callable[[str], _Key]) -> dict[_Key, Verdict]:
    """Return one verdict for each group of regions whose files have the same key."""
    groups = group_by(range(len(verdict.files)), lambda index: key(verdict.files[index]))
    parts = {}
    for value, indexes in groups.items():
        parts[value] = replace(
            verdict,
            clusters=tuple(verdict.clusters[index] for index in indexes),
            argocd_clusters=tuple(verdict.argocd_clusters[index] for index in indexes),
            files=tuple(verdict.files[index] for index in indexes),
        )
    return parts


def with_override_advice(verdict: Verdict) -> Verdict:
    """Replace the advice to sync `Prune=false` first, which a region at a fixed commit cannot follow."""
    risks = []
    for risk in verdict.risks:
        if risk.rule is RiskRule.DATA_DELETED and verdict.effect is Effect.PRUNED:
            fix = "back up the data first, or give the region a commit that still has this object"
            risks.append(replace(risk, fix=fix))
        else:
            risks.append(risk)
    return replace(verdict, risks=tuple(risks))


def kept_verdicts(verdicts: Iterable[Verdict], kept: Mapping[str, Transition]) -> Iterator[Verdict]:
    """Given the verdicts for the change in Git, yield those of the `kept` files as not applied."""
    details = {path: kept_detail(transition) for path, transition in kept.items()}
    for verdict in verdicts:
        for detail, part in split_by_file(verdict, details.get).items():
            if detail is not None:
                risks = tuple(_later_risks(part))
                yield replace(
                    part, effect=Effect.NOT_APPLIED, detail=detail, risks=risks, kept_by_override=True
                )


def _later_risks(verdict: Verdict) -> Iterator[Risk]:
    """Keep each severity, so that the author of a change answers for its danger."""
    risks = list(verdict.risks)
    if verdict.effect is Effect.REFUSED:
        risks.insert(0, Risk(RiskRule.OBJECT_REFUSED, "the API server refuses the update", verdict.detail))
    for risk in risks:
        yield replace(risk, consequence=f"after the override is removed, {risk.consequence}")

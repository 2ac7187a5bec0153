"""Adjust verdicts for the regions that an override affects. No I/O.

One verdict covers every region in which an object changes in the same way. An override affects only some of
those regions, so they need a verdict of their own.
`docs/concepts/glossary.md` defines override and held, and `__init__.py` defines kept and transition.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from charts_py.contract.finding import Finding
from charts_py.contract.grouping import group_by
from charts_py.contract.risks import RiskRule
from charts_py.review.fleet.overrides.commits import Transition
from charts_py.review.fleet.overrides.messages import kept_detail
from charts_py.review.model import AFTER_OVERRIDE, Effect, Verdict


def split_by_file[Key](verdict: Verdict, key: Callable[[str], Key]) -> dict[Key, Verdict]:
    """Return one verdict for each group of regions whose files have the same key."""
    indexes_by_key = group_by(range(len(verdict.files)), lambda index: key(verdict.files[index]))
    return {value: _for_regions(verdict, indexes) for value, indexes in indexes_by_key.items()}


def _for_regions(verdict: Verdict, indexes: Sequence[int]) -> Verdict:
    """Select regions by position. The three fields are parallel, with one entry for each region."""
    return replace(
        verdict,
        clusters=tuple(verdict.clusters[index] for index in indexes),
        argocd_clusters=tuple(verdict.argocd_clusters[index] for index in indexes),
        files=tuple(verdict.files[index] for index in indexes),
    )


def with_override_advice(verdict: Verdict) -> Verdict:
    """Replace the advice to sync `Prune=false` first: an override's commit cannot get that annotation."""
    if verdict.effect is not Effect.PRUNED:
        return verdict
    fix = "back up the data first, or give the region a commit that still has this object"
    risks = (replace(risk, fix=fix) if risk.rule is RiskRule.DATA_DELETED else risk for risk in verdict.risks)
    return replace(verdict, risks=tuple(risks))


def kept_verdicts(verdicts: Iterable[Verdict], kept: Mapping[str, Transition]) -> Iterator[Verdict]:
    """Yield a "not applied" verdict for each kept change, and nothing for the other changes.

    Args:
        verdicts: The verdicts for the change in Git, as if no region were overridden or held.
        kept: For the path of each file with a kept change, the transition of its Application.
    """
    # The detail names the override, so the regions that wait for the same override share a verdict.
    detail_by_path = {path: kept_detail(transition) for path, transition in kept.items()}
    for verdict in verdicts:
        for detail, regional_verdict in split_by_file(verdict, detail_by_path.get).items():
            if detail is not None:
                yield _as_kept(regional_verdict, detail)


def _as_kept(verdict: Verdict, detail: str) -> Verdict:
    risks = tuple(_risks_after_override(verdict))
    return replace(
        verdict,
        effect=Effect.NOT_APPLIED,
        detail=detail,
        controller_restarts=False,
        risks=risks,
        kept_by_override=True,
    )


def _risks_after_override(verdict: Verdict) -> Iterator[Finding]:
    """Yield the risks of a kept change at their full severity, so that its author has to resolve them."""
    risks = list(verdict.risks)
    if verdict.effect is Effect.REFUSED:
        # "Not applied" replaces this effect, so only a risk can still report the refusal.
        risks.insert(0, Finding(RiskRule.OBJECT_REFUSED, "the API server refuses the update", verdict.detail))
    for risk in risks:
        yield replace(risk, problem=f"{AFTER_OVERRIDE}{risk.problem}")

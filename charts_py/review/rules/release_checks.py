"""Risks of changing the checks of the API's canary or blue-green release."""

from __future__ import annotations

from collections.abc import Iterator

from charts_py.contract import names
from charts_py.contract.accessors import mappings, text
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import metrics
from charts_py.contract.risks import RiskRule
from charts_py.review.model import ObjectReview
from charts_py.review.rule_registry import on_apply


@on_apply
def release_checks_changed(review: ObjectReview) -> Iterator[Finding]:
    """The queries are too long to compare by eye."""
    if not (
        review.updated and review.is_a("AnalysisTemplate.argoproj.io") and review.object.name == names.API
    ):
        return

    old, new = _requires_metrics(review.old), _requires_metrics(review.new)
    if new and not old:
        yield Finding(
            RiskRule.RELEASE_CHECKS_CHANGED,
            "a check whose metrics Prometheus lacks rolls the release back, including this one",
            "make sure that Prometheus scrapes the API and its gateway; see docs/guides/canary-releases.md",
        )
    elif old and not new:
        yield Finding(
            RiskRule.RELEASE_CHECKS_CHANGED,
            "a release can pass although Prometheus lacks the metrics of its checks",
            "verify each release yourself",
        )


def _requires_metrics(template: Manifest | None) -> bool:
    queries = (
        text(each, "provider", "prometheus", "query") for each in mappings(template, "spec", "metrics")
    )
    return any(f"count({metrics.HTTP_REQUESTS.name}{{" in query for query in queries)

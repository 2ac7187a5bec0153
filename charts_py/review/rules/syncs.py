"""Risks that a sync does not start, or skips an object."""

from __future__ import annotations

from collections.abc import Iterator

from charts_py.contract.argocd import objects as argo
from charts_py.contract.argocd.exclusions import exclusion
from charts_py.contract.finding import Finding
from charts_py.contract.risks import RiskRule
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import Effect, ObjectReview
from charts_py.review.rule_registry import on_apply


@on_apply
def kind_ignored_by_argocd(review: ObjectReview) -> Iterator[Finding]:
    if not review.applied_manually and (excluded := exclusion(review.object)):
        yield Finding(RiskRule.KIND_IGNORED, *excluded)


@on_apply
def hook_change_starts_no_sync(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    is_sync_hook = argo.is_hook(review.new) and argo.sync_phases(review.new)
    if is_sync_hook and review.application and review.application not in cluster.index(_out_of_sync):
        yield Finding(
            RiskRule.SYNC_NOT_STARTED,
            "this change starts no sync, because Argo CD does not compare hooks, so the hook does not run",
            "run argocd app sync, or change another object of the Application too",
        )


def _out_of_sync(cluster: ClusterChange) -> set[str]:
    """Return the Applications in which the change makes an object OutOfSync."""
    applications = set()
    for review in cluster.all_changed():
        is_compared = any(side and not argo.is_hook(side) for side in (review.old, review.new))
        stays_in_sync = cluster.effect(review.object) in (Effect.LEFT, Effect.NOT_APPLIED, Effect.UNCHANGED)
        if is_compared and not stays_in_sync:
            applications.add(review.application)
    return applications

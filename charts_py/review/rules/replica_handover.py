"""The risk of removing `spec.replicas` from a running workload."""

from __future__ import annotations

from collections.abc import Iterator

from charts_py.contract.finding import Finding, Severity
from charts_py.contract.risks import RiskRule
from charts_py.contract.workload_kinds import REPLICATED
from charts_py.review.model import ObjectReview
from charts_py.review.rule_registry import on_apply


@on_apply
def replicas_reset_to_one(review: ObjectReview) -> Iterator[Finding]:
    """Kubernetes resets a field to its default when its last owner stops applying it.

    An autoscaler that the same change adds does not help, because it owns the field only after it has scaled.
    """
    if not (review.updated and review.is_a(*REPLICATED)):
        return
    old, new = review.old_and_new("spec.replicas")
    if new is not None or not isinstance(old, int) or old <= 1:
        return

    if review.client_side_apply:
        remedy = "remove replicas with `kubectl apply edit-last-applied`"
    else:
        remedy = "apply only spec.replicas with `kubectl apply --server-side --field-manager=handover`"
    yield Finding(
        RiskRule.REPLICAS_RESET,
        f"without spec.replicas, it drops from {old} pods to 1 until an autoscaler reacts",
        f"in each cluster, {remedy} before you merge, and then waive this risk; see "
        '"Replace replicas with an autoscaler" in the Argo CD guide',
        # If the Application ignores the field, an autoscaler may already own it.
        severity=Severity.WARNING if review.sync_note and review.sync_note.skips else Severity.DANGER,
    )

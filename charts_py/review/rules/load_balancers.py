"""Risks of updating a Service whose load balancer reads some settings only when it is created."""

from __future__ import annotations

from collections.abc import Iterator

from charts_py.contract.clouds import LOAD_BALANCER_GUIDE
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.risks import RiskRule
from charts_py.review.entry_points import EntryPointChange, entry_point_changes, is_dwcp_gateway
from charts_py.review.model import ObjectReview
from charts_py.review.rule_registry import on_apply


@on_apply
def load_balancer_changed(review: ObjectReview) -> Iterator[Finding]:
    old_annotations, new_annotations = review.old_and_new("metadata.annotations")
    if not review.updated or (review.changes_only_metadata and old_annotations == new_annotations):
        return

    for change in entry_point_changes(review):
        existed, exists = change.old.type == "LoadBalancer", change.new.type == "LoadBalancer"
        if existed and exists:
            yield from _replacement_risks(review, change)
        elif exists and change.old.type:
            yield from _late_creation_risks(review, change)
        elif existed and is_dwcp_gateway(review):
            consequence = "the region loses its load balancer, and a later one gets another address"
            yield Finding(RiskRule.ROUTE_REMOVED, consequence, "make sure that no region or host sends to it")


def _late_creation_risks(review: ObjectReview, change: EntryPointChange) -> Iterator[Finding]:
    if change.new.load_balancer_class or not change.new.needs_aws_class:
        return

    consequence = (
        f"AWS assigns a load balancer class only to new Services, so this one{change.where} goes to the "
        "legacy controller, which creates a public load balancer or none"
    )
    setting = "loadBalancerClass (for the Istio add-on, serviceMesh.loadBalancerClass: auto)"
    if is_dwcp_gateway(review):
        setting = "network.dwcpBalancerClass: auto for this region"
    severity = Severity.DANGER if is_dwcp_gateway(review) or change.new.is_internal else Severity.WARNING
    fix = f"in the same commit, set {setting}"
    yield Finding(RiskRule.SETTING_NOT_APPLIED, consequence, fix, severity=severity)


def _replacement_risks(review: ObjectReview, change: EntryPointChange) -> Iterator[Finding]:
    _, old, new = change
    fix = f"keep the old value, or follow {LOAD_BALANCER_GUIDE}#replace-a-load-balancer"

    # For a Service's own manifest, `updates.py` predicts the refusal.
    if old.load_balancer_class != new.load_balancer_class and not review.is_a("Service"):
        consequence = f"Kubernetes refuses to change the class of an existing load balancer{change.where}"
        yield Finding(RiskRule.SETTING_NOT_APPLIED, consequence, fix)

    leaves_aws_default = old.is_internal is None and new.is_internal is False
    if bool(old.is_internal) != bool(new.is_internal) or leaves_aws_default:
        consequence = f"another scheme replaces the load balancer{change.where} and its address"
        if new.needs_aws_class and not new.load_balancer_class:
            consequence += ", unless the legacy AWS controller serves it, which keeps the old scheme"
        severity = Severity.DANGER if is_dwcp_gateway(review) else Severity.WARNING
        yield Finding(RiskRule.LOAD_BALANCER_REPLACED, consequence, fix, severity=severity)

"""Risks of an object that is removed from Git but stays in the cluster."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from charts_py.contract.accessors import sequence, value_at
from charts_py.contract.argocd import objects as argo
from charts_py.contract.deletion_protection import holds_data
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.risks import RiskRule
from charts_py.review.entry_points import EXTERNAL_SERVICE_TYPES
from charts_py.review.model import (
    APPLICATIONS,
    BINDINGS,
    EXTERNAL_SECRET,
    POSTGRESQL,
    ROLES,
    SECRET_STORES,
    ObjectReview,
)
from charts_py.review.rule_registry import on_leave
from charts_py.review.rules import access, hosts, removal

_RUNNING_KINDS: Final = (
    *removal.KINDS_WITH_PODS,
    *(POSTGRESQL, "NodePool.karpenter.sh", "Schedule.velero.io", "ScheduledBackup.postgresql.cnpg.io"),
    *APPLICATIONS,
)
_DELETE: Final = "delete it manually when you no longer need it"


@on_leave
def workload_left_running(review: ObjectReview) -> Iterator[Finding]:
    is_finished_hook = review.is_a("Pod") and argo.is_hook(review.old)
    if review.is_a(*_RUNNING_KINDS) and not is_finished_hook and not _is_deleted_after_sync(review):
        moved = f" while the region runs in {review.other_cluster}" if review.other_cluster else ""
        fix = _DELETE
        if review.is_a(*APPLICATIONS):
            fix += "; with a resources finalizer, that also deletes everything that it deployed"
        elif holds_data(review.old or {}):
            fix += "; that also deletes its data"
        yield Finding(RiskRule.LEFT_RUNNING, f"it keeps running{moved}, and receives no updates", fix)


@on_leave
def access_left_in_force(review: ObjectReview) -> Iterator[Finding]:
    if _is_deleted_after_sync(review):
        return
    if review.is_a(*BINDINGS) and sequence(review.old, "subjects"):
        yield _binding_risk(review)
    consequence = _other_grant(review)
    if consequence:
        yield Finding(RiskRule.ACCESS_LEFT, consequence, _DELETE, severity=Severity.WARNING)


def _binding_risk(review: ObjectReview) -> Finding:
    """Rate a failed revocation as a danger. The ordinary bindings of a removed region share a warning."""
    role, subjects = value_at(review.old, "roleRef", "name"), access.subjects(review.old)
    if review.no_longer_synced and not access.is_broad_grant(role, subjects):
        consequence = "its subjects keep their permissions in the cluster"
        return Finding(RiskRule.ACCESS_LEFT, consequence, _DELETE, severity=Severity.WARNING)
    consequence = f"the role {role} stays granted to {access.format_subjects(subjects)}"
    return Finding(RiskRule.ACCESS_LEFT, consequence, "delete the binding manually to revoke the role")


def _other_grant(review: ObjectReview) -> str:
    is_external = review.is_a("Service") and (
        value_at(review.old, "spec", "type") in EXTERNAL_SERVICE_TYPES
        or value_at(review.old, "spec", "externalIPs")
    )
    if is_external or hosts.served_hosts(review, review.old):
        return "clients outside the cluster can still connect through it"
    if review.is_a("NetworkPolicy.networking.k8s.io"):
        allows = sequence(review.old, "spec", "ingress") or sequence(review.old, "spec", "egress")
        return "it still allows its traffic" if allows else ""
    if review.is_a("AuthorizationPolicy.security.istio.io"):
        is_allow = value_at(review.old, "spec", "action") in (None, "ALLOW")
        return "it still allows its traffic" if is_allow and sequence(review.old, "spec", "rules") else ""
    if review.is_a(*SECRET_STORES):
        return "the cluster can still read secrets through it"
    if review.is_a("Secret", EXTERNAL_SECRET):
        return "its credentials stay in the cluster"
    if review.is_a(*ROLES) and not review.no_longer_synced:
        return "any binding to this role still grants its permissions"
    if review.is_a("AppProject.argoproj.io"):
        return "Applications can still deploy through this project"
    return ""


def _is_deleted_after_sync(review: ObjectReview) -> bool:
    """Return whether the object is a hook that Argo CD deleted when it last succeeded."""
    policies = argo.annotation_values(review.old, "argocd.argoproj.io/hook-delete-policy")
    policies |= argo.annotation_values(review.old, "helm.sh/hook-delete-policy")
    return argo.is_hook(review.old) and bool(policies & {"HookSucceeded", "hook-succeeded"})

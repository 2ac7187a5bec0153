"""Risks to a region as a whole: its cluster, its etcd members and its replicated VMs."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.accessors import integer, mapping, sequence, value_at
from charts_py.contract.finding import Finding
from charts_py.contract.risks import RiskRule
from charts_py.contract.schema.quantity import is_smaller
from charts_py.review.model import REGION, ObjectReview
from charts_py.review.rule_registry import on_apply, on_leave, on_prune
lazy from charts_py.contract.settings.dwcp import quorum

_HALF_PERCENT: Final = 50


@on_leave
def data_left_behind(review: ObjectReview) -> Iterator[Finding]:
    if review.other_cluster and review.has_volumes:
        yield Finding(
            RiskRule.DATA_LEFT_BEHIND,
            f"its volumes stay in cluster {review.argocd_cluster}, and the region starts without them in "
            f"{review.other_cluster}",
            f"keep the region's cluster set to {review.argocd_cluster}, "
            "or restore a backup in the new cluster; see "
            "docs/guides/manage-regions.md#move-a-region-to-another-cluster",
        )


@on_apply
def region_gets_other_volumes(review: ObjectReview) -> Iterator[Finding]:
    if not review.has_volumes:
        return
    if review.old is None and review.other_cluster:
        yield Finding(
            RiskRule.REGION_BEGINS_EMPTY,
            f"its volumes are new and empty, and the data stays in cluster {review.other_cluster}",
            "restore a backup in the new cluster; see novacron restore run",
        )
    if review.previous_region:
        yield Finding(
            RiskRule.DATA_OF_ANOTHER_REGION,
            f"its volumes in cluster {review.argocd_cluster} hold the data of {review.previous_region}, "
            f"and {review.cluster} would use them",
            "set each region's cluster back to its previous value",
        )


@on_apply
@on_prune
def vms_no_longer_replicated(review: ObjectReview) -> Iterator[Finding]:
    if not review.is_a(REGION):
        return
    new_selections = [_selection(each) for each in sequence(review.new, "spec", "vms")]
    for namespace, labels in map(_selection, sequence(review.old, "spec", "vms")):
        if not any(
            new_namespace == namespace and new_labels <= labels
            for new_namespace, new_labels in new_selections
        ):
            label_text = f" with {' and '.join(sorted(labels))}" if labels else ""
            yield Finding(
                RiskRule.VMS_UNPROTECTED,
                f"the VMs in namespace {namespace}{label_text} are no longer replicated to another region",
                "keep their entry in vms, or replicate them in another way",
            )


def _selection(entry: Any) -> tuple[Any, set[str]]:
    labels = mapping(entry, "select", "labels")
    return value_at(entry, "select", "namespace"), {f"{key}={value}" for key, value in labels.items()}


@on_apply
def etcd_fault_tolerance_reduced(review: ObjectReview) -> Iterator[Finding]:
    old, new = (integer(side, "spec", "dwcp", "acp", "nodes", default=0) for side in (review.old, review.new))
    if review.is_a(REGION) and 0 < new < old:
        yield Finding(
            RiskRule.FEWER_VOTERS,
            f"etcd shrinks from {old} to {new} members, so the number of member failures that it tolerates "
            f"drops from {old - quorum(old)} to {new - quorum(new)}",
            "make sure that all members are healthy before you merge",
        )
    if review.is_a("PodDisruptionBudget.policy") and review.updated:
        yield from _quorum(review)


@on_apply
def etcd_quota_lowered(review: ObjectReview) -> Iterator[Finding]:
    if not review.is_a(REGION):
        return
    old, new = review.old_and_new("spec.consensus.storeLimit")
    if is_smaller(new, old):
        yield Finding(
            RiskRule.CAPACITY_REDUCED,
            f"etcd's quota drops from {old} to {new}; if its database is already larger, etcd rejects writes",
            "check the size of the database first",
        )


@on_prune
def etcd_or_its_budget_deleted(review: ObjectReview) -> Iterator[Finding]:
    if review.is_a("StatefulSet.apps") and review.object.name == names.CONSENSUS:
        consequence = "every lock, lease and key of the region becomes unavailable"
        yield Finding(RiskRule.CONSENSUS_REMOVED, consequence, "take an etcd snapshot first")
    if review.is_a("PodDisruptionBudget.policy"):
        yield from _quorum(review)


def _quorum(review: ObjectReview) -> Iterator[Finding]:
    minimum = str(value_at(review.new, "spec", "minAvailable"))
    is_majority = minimum.endswith("%") and minimum[:-1].isdecimal() and int(minimum[:-1]) > _HALF_PERCENT
    if review.object.name == names.CONSENSUS and not is_majority:
        yield Finding(
            RiskRule.QUORUM_UNPROTECTED,
            "a node drain can evict enough etcd members to lose quorum",
            f"keep minAvailable above {_HALF_PERCENT}%, which is a quorum for any number of members",
        )

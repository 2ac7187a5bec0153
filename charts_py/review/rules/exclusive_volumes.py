"""The risk that a rolling update stalls, because the old pod holds a volume that the new pod needs."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from charts_py.contract.accessors import integer, mapping, string_set, text, value_at
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.risks import RiskRule
from charts_py.contract.workload_kinds import ROLLOUT, SURGING
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import ObjectReview
from charts_py.review.pod_references import CLAIM, references_to
from charts_py.review.rule_registry import on_apply
from charts_py.review.storage_classes import class_of
from charts_py.validation.checks.pods import pod_template

_NEVER_ATTACHED: Final = re.compile(r"local|hostpath|no-provisioner|topolvm|nfs")
"""Volumes of these classes or provisioners either draw all pods to their node, or work on any node."""
_DEPLOYMENT_FIX: Final = (
    "set maxSurge: 0 and maxUnavailable: 100%, which stops the old pods first and causes downtime"
)
"""Server-side apply refuses a switch to Recreate, because the stored defaults conflict with it."""
_ROLLOUT_FIX: Final = "use a ReadWriteMany volume, because a Rollout runs both versions at once"


@on_apply
def rolling_update_waits_for_volume(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if not review.is_a(*SURGING):
        return
    for identity in sorted(_claims_used_twice(review.new) - _claims_used_twice(review.old)):
        claim = cluster.get(identity)
        modes = string_set(claim, "spec", "accessModes")
        if modes == {"ReadWriteOncePod"}:
            outcome = "so the update stalls"
        elif modes == {"ReadWriteOnce"} and _is_attached(claim, cluster) and not _is_pinned(review.new):
            outcome = "so the update stalls if the new pod lands on another node"
        else:
            continue
        yield Finding(
            RiskRule.ROLLOUT_WAITS_FOR_VOLUME,
            f"a rolling update starts a new pod while the old one holds the {min(modes)} PVC "
            f"{identity.name}, {outcome}",
            _ROLLOUT_FIX if review.is_a(ROLLOUT) else _DEPLOYMENT_FIX,
        )


def _claims_used_twice(workload: Manifest | None) -> set[ObjectId]:
    """Return the PVCs that an old and a new pod must mount at the same time during an update."""
    pod = pod_template(ObjectId.of(workload), workload) if workload else None
    if pod is None or not pod.spec.get("volumes") or _can_stop_all_pods(workload):
        return set()
    return {reference.target for reference in references_to(CLAIM, pod)}


def _can_stop_all_pods(workload: Manifest | None) -> bool:
    strategy = mapping(workload, "spec", "strategy")
    rolling = mapping(strategy, "rollingUpdate") or mapping(strategy, "canary")
    if strategy.get("type") == "Recreate" or rolling.get("maxUnavailable") == "100%":
        return True
    unavailable = integer(rolling, "maxUnavailable", default=0)
    if rolling.get("maxSurge") in (0, "0%"):
        unavailable = max(unavailable, 1)
    return unavailable >= integer(workload, "spec", "replicas", default=1)


def _is_attached(claim: Manifest | None, cluster: ClusterChange) -> bool:
    provisioner = text(class_of(claim, cluster), "provisioner")
    return not _NEVER_ATTACHED.search(provisioner or text(claim, "spec", "storageClassName"))


def _is_pinned(workload: Manifest | None) -> bool:
    """Return whether the pods are kept on one node, where they can share a ReadWriteOnce volume."""
    pod = mapping(workload, "spec", "template", "spec")
    return bool(
        pod.get("nodeName")
        or value_at(pod, "nodeSelector", "kubernetes.io/hostname")
        or value_at(pod, "affinity", "podAffinity", "requiredDuringSchedulingIgnoredDuringExecution")
    )

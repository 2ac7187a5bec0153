"""The risk that a rolling update stalls, because the old pod holds a volume that the new pod needs."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from charts_py.contract.accessors import integer, mapping, string_set, text, value_at
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.risks import RiskRule
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import ObjectReview
from charts_py.review.pod_references import CLAIM, references_to
from charts_py.review.rule_registry import on_apply
from charts_py.review.storage_classes import class_of
from charts_py.validation.checks.pods import pod_template

_NEVER_ATTACHED: Final = re.compile(r"local|hostpath|no-provisioner|topolvm|nfs")
"""Volumes of these classes or provisioners either draw all pods to their node, or work on any node."""


@on_apply
def rolling_update_waits_for_volume(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if not review.is_a("Deployment.apps"):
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
            # Server-side apply refuses a switch to Recreate, because the stored defaults conflict with it.
            "set maxSurge: 0 and maxUnavailable: 100%, which stops the old pods first and causes downtime",
        )


def _claims_used_twice(deployment: Manifest | None) -> set[ObjectId]:
    """Return the PVCs that an old and a new pod must mount at the same time during an update."""
    pod = pod_template(ObjectId.of(deployment), deployment) if deployment else None
    if pod is None or not pod.spec.get("volumes") or _can_stop_all_pods(deployment):
        return set()
    return {reference.target for reference in references_to(CLAIM, pod)}


def _can_stop_all_pods(deployment: Manifest | None) -> bool:
    strategy = mapping(deployment, "spec", "strategy")
    rolling = mapping(strategy, "rollingUpdate")
    if strategy.get("type") == "Recreate" or rolling.get("maxUnavailable") == "100%":
        return True
    unavailable = integer(rolling, "maxUnavailable", default=0)
    if rolling.get("maxSurge") in (0, "0%"):
        unavailable = max(unavailable, 1)
    return unavailable >= integer(deployment, "spec", "replicas", default=1)


def _is_attached(claim: Manifest | None, cluster: ClusterChange) -> bool:
    provisioner = text(class_of(claim, cluster), "provisioner")
    return not _NEVER_ATTACHED.search(provisioner or text(claim, "spec", "storageClassName"))


def _is_pinned(deployment: Manifest | None) -> bool:
    """Return whether the pods are kept on one node, where they can share a ReadWriteOnce volume."""
    pod = mapping(deployment, "spec", "template", "spec")
    return bool(
        pod.get("nodeName")
        or value_at(pod, "nodeSelector", "kubernetes.io/hostname")
        or value_at(pod, "affinity", "podAffinity", "requiredDuringSchedulingIgnoredDuringExecution")
    )

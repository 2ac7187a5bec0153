"""Who adds and removes the cluster's nodes, and which of them consensus may get."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.clouds import KARPENTER_SPOT
from charts_py.contract.manifest import ObjectId
from charts_py.tree.checks.accessors import mapping, mappings, text, texts
from charts_py.tree.checks.cluster_view import ClusterView
from charts_py.tree.checks.pods import PodTemplate
from charts_py.tree.checks.rule import Problem, rule
from charts_py.tree.checks.rules.consensus import is_consensus

POOL: Final = "NodePool.karpenter.sh"
REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"


@rule("node-autoscalers-fight")
def node_autoscalers_fight(view: ClusterView) -> Iterator[Problem]:
    """No cluster runs both the Cluster Autoscaler and Karpenter, or two Cluster Autoscalers."""
    found = [pod.owner for pod in view.pods if any(_scales_nodes(each.spec) for each in pod.containers)]
    others: list[ObjectId] = [identity for identity, _ in view.of(POOL)][:1] + found[1:]
    for other in others if found else ():
        message = (
            f"{found[0]} also scales the cluster's nodes, so the two autoscalers would conflict. Remove "
            "one of them."
        )
        yield other, "", message


def _scales_nodes(container: Mapping[str, Any]) -> bool:
    image = text(container, "image").partition("@")[0].rpartition("/")[2]
    return image.partition(":")[0] == names.NODE_AUTOSCALER


@rule("consensus-on-spot-nodes")
def consensus_on_spot_nodes(view: ClusterView) -> Iterator[Problem]:
    """No consensus member can be scheduled on a Karpenter spot node."""
    for pod in view.pods:
        if not is_consensus(pod) or _refuses_spot(pod):
            continue
        for identity, manifest in view.of(POOL):
            node = mapping(manifest, "spec", "template", "spec")
            if _may_be_spot(node) and not _is_kept_off(pod, node):
                message = (
                    "the pool can provision spot nodes, which can be reclaimed with two minutes' notice, "
                    f"and {pod.owner} can be scheduled on them. Add `nodes` to the region's settings, or "
                    "taint these nodes."
                )
                yield identity, "spec.template.spec.taints", message


def _may_be_spot(node: Mapping[str, Any]) -> bool:
    """Whether a pool's nodes may be spot: those that say nothing may."""
    for requirement in mappings(node, "requirements"):
        if text(requirement, "key") == KARPENTER_SPOT.key and requirement.get("operator") == "In":
            return KARPENTER_SPOT.value in texts(requirement, "values")
    return True


def _refuses_spot(pod: PodTemplate) -> bool:
    terms = mappings(pod.spec, "affinity", "nodeAffinity", REQUIRED, "nodeSelectorTerms")
    return bool(terms) and all(
        any(
            text(each, "key") == KARPENTER_SPOT.key
            and each.get("operator") == "NotIn"
            and KARPENTER_SPOT.value in texts(each, "values")
            for each in mappings(term, "matchExpressions")
        )
        for term in terms
    )


def _is_kept_off(pod: PodTemplate, node: Mapping[str, Any]) -> bool:
    """Whether a taint of the nodes keeps the pod away. A toleration of the same key is taken to fit."""
    tolerated = [text(each, "key") for each in mappings(pod.spec, "tolerations")]
    return "" not in tolerated and any(
        text(taint, "effect") in ("NoSchedule", "NoExecute") and text(taint, "key") not in tolerated
        for taint in mappings(node, "taints")
    )

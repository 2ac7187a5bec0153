"""Rules for node autoscalers, and for the nodes on which consensus members may be scheduled."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping, mappings, number, text, texts
from charts_py.contract.clouds import KARPENTER_SPOT
from charts_py.contract.finding import Finding
from charts_py.contract.image_reference import Image
from charts_py.contract.manifest import ObjectId
from charts_py.contract.scheduling import allows_label, node_terms, untolerated_taint
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rule import RuleSeverity, rule, violation
from charts_py.validation.checks.rules.consensus import is_consensus

NODE_POOL: Final = "NodePool.karpenter.sh"
_GROUP_MAXIMUM: Final = re.compile(r"--nodes=\d+:(\d+):")


@rule("node-autoscalers-fight", RuleSeverity.ERROR)
def node_autoscalers_fight(view: ClusterView) -> Iterator[Finding]:
    """No cluster runs both the Cluster Autoscaler and Karpenter, or two Cluster Autoscalers."""
    scalers = [
        pod.owner for pod in view.pods if any(_is_cluster_autoscaler(each.spec) for each in pod.containers)
    ]
    others: list[ObjectId] = [identity for identity, _ in view.of_kinds(NODE_POOL)][:1] + scalers[1:]
    for other in others if scalers else ():
        problem = f"{scalers[0]} also scales the cluster's nodes, so the two autoscalers would conflict"
        yield violation(other, "", problem, "remove one of them")


def _is_cluster_autoscaler(container: Mapping[str, Any]) -> bool:
    return Image.parse(text(container, "image")).program == names.NODE_AUTOSCALER


@rule("more-nodes-than-planned", RuleSeverity.ADVICE)
def more_nodes_than_planned(view: ClusterView) -> Iterator[Finding]:
    """The node autoscaler cannot add more nodes than the region's quota has agents for."""
    max_nodes = sum(number(pool, "spec", "limits", "nodes") or 0 for _, pool in view.of_kinds(NODE_POOL))
    for _, container in view.containers():
        if _is_cluster_autoscaler(container.spec):
            arguments = " ".join(texts(container.spec, "args"))
            max_nodes += sum(map(int, _GROUP_MAXIMUM.findall(arguments)))
    for identity, region in view.of_kinds(f"NovaCronRegion.{names.API_GROUP}"):
        planned = number(region, "spec", "agent", "maxNodes")
        if planned is not None and max_nodes > planned:
            problem = f"the node groups can grow to {max_nodes} nodes, but the region is sized for {planned}"
            fix = "lower their limits, or raise agent.maxNodes"
            yield violation(identity, "spec.agent.maxNodes", problem, fix)


@rule("consensus-on-spot-nodes", RuleSeverity.ERROR)
def consensus_on_spot_nodes(view: ClusterView) -> Iterator[Finding]:
    """No consensus member can be scheduled on a Karpenter spot node."""
    key, spot = KARPENTER_SPOT.key, KARPENTER_SPOT.value
    for pod in filter(is_consensus, view.pods):
        if mapping(pod.spec, "nodeSelector").get(key, spot) != spot:
            continue
        terms = node_terms(pod.spec)
        if terms and not any(allows_label(mappings(term, "matchExpressions"), key, spot) for term in terms):
            continue
        for identity, manifest in view.of_kinds(NODE_POOL):
            node = mapping(manifest, "spec", "template", "spec")
            may_be_spot = allows_label(mappings(node, "requirements"), key, spot)
            if may_be_spot and not untolerated_taint(pod.spec, mappings(node, "taints")):
                problem = (
                    "the pool can provision spot nodes, which can be reclaimed with two minutes' notice, and "
                    f"{pod.owner} can be scheduled on them"
                )
                fix = "set provider for the region, or taint these nodes"
                yield violation(identity, "spec.template.spec.taints", problem, fix)

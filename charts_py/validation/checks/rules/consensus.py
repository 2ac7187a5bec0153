"""Rules that protect the etcd quorum: floor(n/2) + 1 of n voters must agree (Raft, section 5.1)."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping, number, value_at, walk
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import ObjectId
from charts_py.contract.settings.dwcp import CONSENSUS_SIZES, quorum
from charts_py.contract.workload_kinds import scale_target, target_field
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.pods import PodTemplate
from charts_py.validation.checks.rule import RuleSeverity, rule, violation
from charts_py.validation.checks.rules.scaling import AUTOSCALERS, REGION

SIZES: Final = ", ".join(str(size) for size in CONSENSUS_SIZES)


def _acp_settings(view: ClusterView) -> Iterator[tuple[ObjectId, str, Any]]:
    return view.fields(f"NovaCronCluster.{names.API_GROUP} {REGION}", "spec.dwcp.acp spec.regions[].acp")


def is_consensus(pod: PodTemplate) -> bool:
    return (pod.owner.group, pod.owner.kind, pod.owner.name) == ("apps", "StatefulSet", names.CONSENSUS)


@rule("consensus-count-invalid", RuleSeverity.ERROR)
def consensus_count_invalid(view: ClusterView) -> Iterator[Finding]:
    """The number of consensus voters is odd and from 1 to 11."""
    for identity, field, settings in _acp_settings(view):
        nodes = value_at(settings, "nodes")
        if nodes is not None and (nodes not in CONSENSUS_SIZES or isinstance(nodes, bool)):
            problem = f"{nodes} is not a valid number of voters"
            fix = (
                f"use one of {SIZES}; an even number tolerates no more failures than the odd number below it"
            )
            yield violation(identity, f"{field}.nodes", problem, fix)


@rule("quorum-size-wrong", RuleSeverity.ERROR)
def quorum_size_wrong(view: ClusterView) -> Iterator[Finding]:
    """If quorumSize is set, it equals floor(nodes / 2) + 1."""
    for identity, field, settings in _acp_settings(view):
        nodes, size = value_at(settings, "nodes"), value_at(settings, "quorumSize")
        if isinstance(nodes, int) and size is not None and size != quorum(nodes):
            problem = f"the quorum of {nodes} nodes is {quorum(nodes)}, not {size}"
            yield violation(identity, f"{field}.quorumSize", problem, "remove or correct quorumSize")


def voter_count(view: ClusterView) -> int | None:
    """Return the desired number of voters from the cluster's NovaCronRegion, or None if it is not set."""
    counts = (number(nodes) for _, _, nodes in view.fields(REGION, "spec.dwcp.acp.nodes"))
    return next((nodes for nodes in counts if nodes is not None), None)


@rule("consensus-count-unknown", RuleSeverity.ERROR)
def consensus_count_unknown(view: ClusterView) -> Iterator[Finding]:
    """Every cluster with a consensus StatefulSet has a NovaCronRegion that sets the number of voters."""
    for pod in filter(is_consensus, view.pods):
        if voter_count(view) is None:
            problem = "no NovaCronRegion in this cluster sets spec.dwcp.acp.nodes, so the quorum is unknown"
            fix = f"add the region's NovaCronRegion and set the field to one of {SIZES}"
            yield violation(pod.owner, "metadata.name", problem, fix)


@rule("consensus-pdb-missing", RuleSeverity.ERROR)
def consensus_pdb_missing(view: ClusterView) -> Iterator[Finding]:
    """Every consensus StatefulSet with more than one voter has a PodDisruptionBudget."""
    budgets = list(_consensus_pdb_limits(view))
    if budgets or (voter_count(view) or 0) < 2:
        return
    for pod in filter(is_consensus, view.pods):
        problem = "no PodDisruptionBudget selects the voters, so a node drain could break the quorum"
        yield violation(pod.owner, "spec.selector", problem, "add a PodDisruptionBudget")


@rule("pdb-below-quorum", RuleSeverity.ERROR)
def pdb_below_quorum(view: ClusterView) -> Iterator[Finding]:
    """No PodDisruptionBudget allows evictions that would take the etcd cluster below its quorum."""
    total = voter_count(view)
    if total is None:
        return
    for identity, field, value in _consensus_pdb_limits(view):
        count = _pod_count(value, total)
        if count is None:
            yield violation(identity, field, f"{value!r} is neither a count nor a percentage.")
            continue
        healthy = total - count if field.endswith("maxUnavailable") else count
        if healthy < quorum(total):
            problem = (
                f"{value} allows evictions down to {max(healthy, 0)} of {total} voters, but the quorum is "
                f"{quorum(total)}"
            )
            fix = (
                f"set maxUnavailable to at most {total - quorum(total)}, or minAvailable to at least "
                f"{quorum(total)}"
            )
            yield violation(identity, field, problem, fix)


def _consensus_pdb_limits(view: ClusterView) -> Iterator[tuple[ObjectId, str, object]]:
    for identity, manifest in view.of_kinds("PodDisruptionBudget.policy"):
        pods = view.matching_pods(mapping(manifest, "spec", "selector"), [identity.namespace])
        if any(is_consensus(pod) for pod in pods):
            for field, value in walk(manifest, "spec.maxUnavailable|minAvailable"):
                if value is not None:
                    yield identity, field, value


def _pod_count(value: object, total: int) -> int | None:
    """Convert a count or percentage to a number of pods, rounding up as the disruption controller does."""
    if isinstance(value, int):
        return value
    percentage = re.fullmatch(r"(\d{1,3})%", value) if isinstance(value, str) else None
    return math.ceil(total * int(percentage[1]) / 100) if percentage else None


@rule("hpa-on-consensus", RuleSeverity.ERROR)
def hpa_on_consensus(view: ClusterView) -> Iterator[Finding]:
    """No autoscaler scales or resizes the consensus pods.

    Changing the replica count does not change Raft membership.
    """
    for identity, manifest in view.of_kinds(AUTOSCALERS):
        target = scale_target(identity, manifest)
        passive = value_at(manifest, "spec", "updatePolicy", "updateMode") == "Off"
        if target.kind == "StatefulSet" and target.name == names.CONSENSUS and not passive:
            problem = (
                f"the operator manages the members of {target}. An autoscaler would choose even replica "
                "counts and delete pods that are still voters"
            )
            fix = "remove the autoscaler and set dwcp.acp.nodes instead"
            yield violation(identity, target_field(identity), problem, fix)

"""Rules for autoscalers and their targets, and for fields and pods that must have only one owner."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from charts_py.contract import names, selectors
from charts_py.contract.accessors import mapping, mappings, text, value_at, walk
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId, object_id, qualified_kind
from charts_py.contract.third_party import minor_number
from charts_py.contract.workload_kinds import (
    AUTOSCALER_KINDS,
    HPA,
    LONG_RUNNING,
    REPLICATED,
    VPA,
    autoscaler_kind,
    scale_target,
    target_field,
    template_owner,
)
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rule import RuleSeverity, rule, violation

HORIZONTAL: Final = " ".join(AUTOSCALER_KINDS)
AUTOSCALERS: Final = f"{HORIZONTAL} {VPA}"
REGION: Final = f"NovaCronRegion.{names.API_GROUP}"

CUSTOM_METRICS: Final = "v1beta1.custom.metrics.k8s.io"
"""The APIService that serves the metrics that pods export."""


def scaled_template(view: ClusterView, autoscaler: ObjectId, manifest: Manifest) -> ObjectId:
    """Return the object with the template of the pods that an autoscaler scales."""
    target = scale_target(autoscaler, manifest)
    return template_owner(target, view.by_id.get(target))


@rule("scale-target-missing", RuleSeverity.REFERENCE)
def scale_target_missing(view: ClusterView) -> Iterator[Finding]:
    """Every autoscaler targets a workload that exists in its namespace."""
    for identity, manifest in view.of_kinds(AUTOSCALERS):
        if any(text(metric, "type") == "Pods" for metric in mappings(manifest, "spec", "metrics")):
            # Mark the APIService as referenced, for external-unused. A user's autoscaler need not declare it.
            view.exists(object_id("APIService.apiregistration.k8s.io", "", CUSTOM_METRICS))
        target = scale_target(identity, manifest)
        kind = qualified_kind(target)
        yield from view.check_reference(identity, target_field(identity), kind, target.namespace, target.name)


@rule("scale-container-missing", RuleSeverity.REFERENCE)
def scale_container_missing(view: ClusterView) -> Iterator[Finding]:
    """Every container that an autoscaler names is one of its target's containers."""
    for identity, manifest in view.of_kinds(AUTOSCALERS):
        pod = view.template_of(scaled_template(view, identity, manifest))
        if pod is None:
            continue
        for field, name in walk(manifest, _CONTAINER_NAME_PATHS):
            if text(name) not in ("", "*"):
                yield from pod.check_container(identity, field, name)


_CONTAINER_NAME_PATHS: Final = (
    "spec.metrics[].containerResource.container spec.resourcePolicy.containerPolicies[].containerName"
)
ACTIVE_VPA_MODES: Final = frozenset(["Auto", "Recreate", "Initial", "InPlaceOrRecreate", "InPlace"])
"""The update modes in which a VPA sets the requests of pods. "Off" only makes recommendations."""


@rule("replicas-owned-elsewhere", RuleSeverity.STYLE)
def replicas_owned_elsewhere(view: ClusterView) -> Iterator[Finding]:
    """No workload sets spec.replicas if an autoscaler or the operator manages its replica count."""
    owners: dict[ObjectId, str] = {}
    for autoscaler, manifest in view.of_kinds(HORIZONTAL):
        target = scale_target(autoscaler, manifest)
        owners |= {scaled_template(view, autoscaler, manifest): str(target), target: str(autoscaler)}
    for identity, manifest in view.of_kinds(" ".join(REPLICATED)):
        if identity.kind == "StatefulSet" and identity.name == names.CONSENSUS:
            owners[identity] = "the operator, from dwcp.acp.nodes"
        if identity in owners and value_at(manifest, "spec", "replicas") is not None:
            problem = (
                f"the replica count is set by {owners[identity]}, and Argo CD would reset it on every sync"
            )
            fix = (
                "remove the field. If the workload already runs, that alone scales it to one pod: first "
                'follow "Replace replicas with an autoscaler" in the Argo CD guide'
            )
            yield violation(identity, "spec.replicas", problem, fix)


@rule("scale-target-shared", RuleSeverity.STYLE)
def scale_target_shared(view: ClusterView) -> Iterator[Finding]:
    """No workload has two horizontal autoscalers, or two VPAs."""
    for kinds in (HORIZONTAL, VPA):
        first: dict[ObjectId, ObjectId] = {}
        for identity, manifest in view.of_kinds(kinds):
            target = scale_target(identity, manifest)
            other = first.setdefault(target, identity)
            if other != identity:
                problem = f"{target} is already scaled by {other}, so the two autoscalers would conflict"
                yield violation(
                    identity, target_field(identity), problem, "remove one of them", rejected=[str(target)]
                )


@rule("vpa-beside-hpa", RuleSeverity.STYLE)
def vpa_beside_hpa(view: ClusterView) -> Iterator[Finding]:
    """No VPA changes the resource requests of a workload that an HPA or a ScaledObject scales."""
    scaled = {scale_target(identity, manifest): identity for identity, manifest in view.of_kinds(HORIZONTAL)}
    for identity, manifest in view.of_kinds(VPA):
        mode = text(manifest, "spec", "updatePolicy", "updateMode") or "Auto"
        target = scale_target(identity, manifest)
        if target in scaled and mode in ACTIVE_VPA_MODES:
            problem = (
                f'mode "{mode}" changes the resource requests that {scaled[target]} uses to scale {target}'
            )
            fix = 'use "Off", which only makes recommendations'
            yield violation(identity, "spec.updatePolicy.updateMode", problem, fix)


@rule("workload-selectors-overlap", RuleSeverity.STYLE)
def workload_selectors_overlap(view: ClusterView) -> Iterator[Finding]:
    """No workload's selector matches the pods of another workload, as their controllers could conflict."""
    for identity, manifest in view.of_kinds(" ".join(LONG_RUNNING)):
        selector = mapping(manifest, "spec", "selector")
        if selectors.is_empty(selector):
            continue
        for pod in view.matching_pods(selector, [identity.namespace]):
            if pod.owner not in (identity, template_owner(identity, manifest)):
                problem = f"{selectors.render(selector)} also selects the pods of {pod.owner}"
                fix = (
                    "give each workload a unique label value. A selector is immutable, so an existing "
                    "workload must be replaced"
                )
                yield violation(identity, "spec.selector", problem, fix)


@rule("pdb-overlap", RuleSeverity.STYLE)
def pdb_overlap(view: ClusterView) -> Iterator[Finding]:
    """No pod is selected by two PodDisruptionBudgets, because the eviction API never evicts such a pod."""
    budgets: dict[ObjectId, list[ObjectId]] = {}
    for identity, manifest in view.of_kinds("PodDisruptionBudget.policy"):
        for pod in view.matching_pods(mapping(manifest, "spec", "selector"), [identity.namespace]):
            budgets.setdefault(pod.owner, []).append(identity)
    for pod in view.pods:
        owners = list(dict.fromkeys(budgets.get(pod.owner, ())))
        for identity in owners[1:]:
            problem = (
                f"the pods of {pod.owner} are also covered by {owners[0]}. A pod with two budgets cannot be "
                "evicted, which blocks node drains"
            )
            yield violation(
                identity, "spec.selector", problem, "remove one budget", rejected=[str(pod.owner)]
            )


@rule("hpa-bounds-invalid", RuleSeverity.ERROR, refused=True)
def hpa_bounds_invalid(view: ClusterView) -> Iterator[Finding]:
    """No autoscaler's minimum exceeds its maximum. An HPA's is at least 1, unless it can scale to zero."""
    for identity, manifest in view.of_kinds(HORIZONTAL):
        kind = autoscaler_kind(manifest)
        minimum, maximum = kind.minimum.field, kind.maximum.field
        low, high = kind.minimum.of(manifest), value_at(manifest, "spec", maximum)
        lowest = 0 if _can_scale_to_zero(view, manifest) else kind.minimum.default
        if isinstance(high, int) and not lowest <= low <= high:
            problem = f"{minimum} {low} and {maximum} {high} are not a valid range"
            fix = f"set {minimum} to at least {lowest} and at most {maximum}"
            yield violation(identity, f"spec.{minimum}", problem, fix, rejected=[str(high)])


def _can_scale_to_zero(view: ClusterView, autoscaler: Manifest) -> bool:
    """Kubernetes allows it by default since 1.37, for a metric that exists without pods."""
    types = {text(metric, "type") for metric in mappings(autoscaler, "spec", "metrics")}
    return minor_number(view.kubernetes) >= 37 and bool(types & {"Object", "External"})


API_BOUNDS: Final = range(3, 101)
"""The allowed replica counts for an API with a public host."""


@rule("api-replicas-out-of-range", RuleSeverity.STYLE)
def api_replicas_out_of_range(view: ClusterView) -> Iterator[Finding]:
    """Project policy: the API runs 3 to 100 pods.

    It may run 1 to 100 if it has no public host or the region has a single consensus voter.
    """
    for identity, manifest in view.of_kinds(HPA):
        if identity.name != names.API_HPA:
            continue
        low, high = value_at(manifest, "spec", "minReplicas"), value_at(manifest, "spec", "maxReplicas")
        gateways = view.of_kinds("Gateway.networking.istio.io")
        is_public = any(gateway.namespace == names.NAMESPACE for gateway, _ in gateways)
        voters = [count for _, _, count in view.fields(REGION, "spec.dwcp.acp.nodes")]
        has_single_voter = bool(voters) and all(count == 1 for count in voters)
        minimum = API_BOUNDS.start if is_public and not has_single_voter else 1
        for field, value in (("minReplicas", 1 if low is None else low), ("maxReplicas", high)):
            if not isinstance(value, int) or minimum <= value < API_BOUNDS.stop:
                continue
            reason = (
                "an API with a public host must stay available when a node or a zone fails"
                if value < minimum
                else "the rest of the region is not sized for more API pods"
            )
            problem = f"{value} is outside the range {minimum} to {API_BOUNDS.stop - 1}: {reason}"
            yield violation(identity, f"spec.{field}", problem, f"set api.{field} to a value in that range")

"""Rules that check Services, PodDisruptionBudgets, NetworkPolicies and Ingresses against their pods."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from charts_py.contract import labels, selectors
from charts_py.contract.accessors import entries, mapping, mappings, number, text, value_at, walk
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import ObjectId, object_id
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.pods import PodTemplate, format_ports
from charts_py.validation.checks.rule import RuleSeverity, rule, suggest, violation

NETWORK_POLICY: Final = "NetworkPolicy.networking.k8s.io"
SIDECAR_PORTS: Final = range(15000, 15100)
"""Ports that the Istio sidecar opens. No manifest declares them, because the sidecar is injected later."""


def service_selector(service: Mapping[str, Any]) -> selectors.Selector:
    """Return a Service's selector, which is empty if its endpoints are managed manually."""
    return selectors.from_labels(mapping(service, "spec", "selector"))


@rule("service-selects-nothing", RuleSeverity.REFERENCE)
def service_selects_nothing(view: ClusterView) -> Iterator[Finding]:
    """Every Service with a selector matches pods in its namespace."""
    for identity, manifest in view.of_kinds("Service"):
        selector = service_selector(manifest)
        if not selectors.is_empty(selector) and not view.selects(selector, [identity.namespace]):
            yield _no_match(view, identity, "spec.selector", selector)


@rule("service-target-port-missing", RuleSeverity.REFERENCE)
def service_target_port_missing(view: ClusterView) -> Iterator[Finding]:
    """Every target port of a Service is declared by each workload that the Service selects."""
    for identity, manifest in view.of_kinds("Service"):
        selector = service_selector(manifest)
        if selectors.is_empty(selector):
            continue
        pods = view.matching_pods(selector, [identity.namespace])
        for field, port in entries(manifest, "spec.ports[]"):
            target = port.get("targetPort", port.get("port"))
            protocol = text(port, "protocol") or "TCP"
            if not isinstance(target, int):
                target = str(target)
            lacking = [pod for pod in pods if not pod.has_port(target, protocol)]
            if not view.in_fleet and len(lacking) < len(pods):
                continue  # Charts often give a Job the labels of the pods that serve the port.

            for pod in lacking:
                problem = f"{pod.owner} declares no {protocol} port {target}; it declares {pod.port_list()}"
                fix = "use the name of a declared container port"
                finding = violation(identity, f"{field}.targetPort", problem, fix, target=pod.owner)
                declared = tuple(str(port_number) for _, port_number, _ in pod.ports)
                yield replace(finding, missing=str(target), candidates=declared)


@rule("pdb-selects-nothing", RuleSeverity.REFERENCE)
def pdb_selects_nothing(view: ClusterView) -> Iterator[Finding]:
    """Every PodDisruptionBudget matches pods in its namespace."""
    for identity, manifest in view.of_kinds("PodDisruptionBudget.policy"):
        selector = mapping(manifest, "spec", "selector")
        if selectors.is_empty(selector) or not view.selects(selector, [identity.namespace]):
            yield _no_match(view, identity, "spec.selector", selector)


@rule("network-policy-selects-nothing", RuleSeverity.REFERENCE)
def network_policy_selects_nothing(view: ClusterView) -> Iterator[Finding]:
    """Every NetworkPolicy matches pods.

    A policy is exempt if it selects its whole namespace or has the annotation novacron.io/selects-nothing.
    """
    for identity, manifest in view.of_kinds(NETWORK_POLICY):
        selector = mapping(manifest, "spec", "podSelector")
        if selectors.is_empty(selector) or _may_select_nothing(manifest):
            continue
        if not view.selects(selector, [identity.namespace]):
            finding = _no_match(view, identity, "spec.podSelector", selector)
            fix = (
                f"{finding.fix}. If the policy is meant to select nothing, give the reason in the annotation "
                f"{labels.SELECTS_NOTHING}"
            )
            yield replace(finding, fix=fix)


@rule("network-policy-peer-selects-nothing", RuleSeverity.REFERENCE)
def network_policy_peer_selects_nothing(view: ClusterView) -> Iterator[Finding]:
    """Every peer of a NetworkPolicy is an IP block or matches existing pods and namespaces."""
    for identity, manifest in view.of_kinds(NETWORK_POLICY):
        if _may_select_nothing(manifest):
            continue
        for field, value in walk(manifest, "spec.ingress[].from[] spec.egress[].to[]"):
            peer = mapping(value)
            if "ipBlock" in peer:
                continue
            namespaces = _peer_namespaces(view, identity, peer)
            selector = mapping(peer, "podSelector")
            if not namespaces:
                summary = selectors.render(mapping(peer, "namespaceSelector"))
                addition = view.fleet_advice(", and list any that are created elsewhere under `existing`")
                problem = f"no namespace matches {summary}"
                fix = f"select namespaces by the label {labels.NAMESPACE_NAME}{addition}"
                yield violation(identity, f"{field}.namespaceSelector", problem, fix, missing=summary)
            elif not selectors.is_empty(selector) and not view.selects(selector, namespaces):
                query = selectors.render(selector)
                problem = f"no pod in {', '.join(namespaces)} matches {query}"
                fix = selector_advice(view)
                yield violation(identity, f"{field}.podSelector", problem, fix, missing=query)


@rule("network-policy-port-missing", RuleSeverity.REFERENCE)
def network_policy_port_missing(view: ClusterView) -> Iterator[Finding]:
    """Every port that a NetworkPolicy allows is declared by the destination pods."""
    for identity, manifest in view.of_kinds(NETWORK_POLICY):
        selector = mapping(manifest, "spec", "podSelector")
        for field, rule_ in walk(manifest, "spec.ingress[]"):
            if not view.external_pods(selector, [identity.namespace]):
                selected = view.matching_pods(selector, [identity.namespace])
                yield from _undeclared_ports(identity, field, rule_, selected)
        for field, rule_ in walk(manifest, "spec.egress[]"):
            peers = mappings(rule_, "to")
            if not peers or any("ipBlock" in peer for peer in peers):
                continue
            receivers: list[PodTemplate] = []
            has_external = False
            for peer in peers:
                namespaces = _peer_namespaces(view, identity, peer)
                receivers += view.matching_pods(mapping(peer, "podSelector"), namespaces)
                has_external |= bool(view.external_pods(mapping(peer, "podSelector"), namespaces))
            if not has_external:
                yield from _undeclared_ports(identity, field, rule_, receivers)


@rule("ingress-backend-missing", RuleSeverity.REFERENCE)
def ingress_backend_missing(view: ClusterView) -> Iterator[Finding]:
    """Every Ingress points to an existing Service port, and its TLS Secrets exist."""
    ingress = "Ingress.networking.k8s.io"
    backends = "spec.defaultBackend.service spec.rules[].http.paths[].backend.service"
    for identity, field, service in view.fields(ingress, backends):
        if name := text(service, "name"):
            port = value_at(service, "port", "name") or value_at(service, "port", "number")
            yield from check_service_port(view, identity, field, (identity.namespace, name), port)
    for identity, field, secret in view.texts(ingress, "spec.tls[].secretName"):
        annotations = mapping(view.by_id[identity], "metadata", "annotations")
        if secret and not any("cert-manager.io" in key for key in annotations):
            yield from view.check_reference(identity, field, "Secret", identity.namespace, secret)


def check_service_port(
    view: ClusterView, owner: ObjectId, field: str, service: tuple[str, str], port: object
) -> Iterator[Finding]:
    """Yield a finding unless the Service with this namespace and name exists and has the port, if any."""
    manifest = view.get("Service", *service)
    if manifest is None or port is None:
        yield from view.check_reference(owner, field, "Service", *service)
        return
    ports = [(text(entry, "name"), number(entry, "port")) for entry in mappings(manifest, "spec", "ports")]
    if not any(port in pair for pair in ports):
        problem = f"Service {'/'.join(service)} has no port {port}; it has {format_ports(ports)}"
        target, known = object_id("Service", *service), [each for pair in ports for each in pair if each]
        fix = "use one of these"
        yield violation(owner, field, problem, fix, target=target, missing=port, candidates=known)


def _no_match(view: ClusterView, owner: ObjectId, field: str, selector: selectors.Selector) -> Finding:
    pods = view.pods_in(owner.namespace)
    apps = sorted({f"{labels.APP}={pod.labels[labels.APP]}" for pod in pods if labels.APP in pod.labels})
    query = selectors.render(selector)
    problem = f"no pod in {owner.namespace} matches {query}{suggest(query, apps)}"
    return violation(owner, field, problem, selector_advice(view), missing=query, candidates=apps)


def selector_advice(view: ClusterView) -> str:
    return f"correct the selector{view.fleet_advice(', or list the workload under `existing`')}"


def _may_select_nothing(manifest: Mapping[str, Any]) -> bool:
    return bool(text(manifest, "metadata", "annotations", labels.SELECTS_NOTHING).strip())


def _peer_namespaces(view: ClusterView, policy: ObjectId, peer: Mapping[str, Any]) -> list[str]:
    if "namespaceSelector" not in peer:
        return [policy.namespace]
    return view.namespaces_matching(mapping(peer, "namespaceSelector"))


def _undeclared_ports(
    policy: ObjectId, field: str, entry: Mapping[str, Any], receivers: Sequence[PodTemplate]
) -> Iterator[Finding]:
    if not receivers:
        return
    for port_field, port in entries(entry, "ports[]", field):
        allowed = port.get("port")
        protocol = text(port, "protocol") or "TCP"
        if allowed is None:
            continue
        last = number(port, "endPort") or allowed
        if isinstance(allowed, int) and isinstance(last, int):
            sidecar = allowed in SIDECAR_PORTS and last in SIDECAR_PORTS
            is_declared = any(
                allowed <= declared <= last and port_protocol == protocol
                for pod in receivers
                for _, declared, port_protocol in pod.ports
            )
        else:
            sidecar = False
            is_declared = all(pod.has_port(str(allowed), protocol) for pod in receivers)
        if not is_declared and not sidecar:
            pod_ports = "; ".join(f"{pod.owner}: {pod.port_list()}" for pod in receivers)
            problem = (
                f"the destination pods declare no {protocol} port {allowed}; the declared ports are "
                f"{pod_ports}"
            )
            fix = "allow only ports that the pods listen on"
            yield violation(policy, f"{port_field}.port", problem, fix, missing=allowed)

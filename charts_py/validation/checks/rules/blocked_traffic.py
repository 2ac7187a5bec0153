"""Rules for traffic that the default-deny policies of NovaCron's namespaces block."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from charts_py.contract import labels, names, selectors
from charts_py.contract.access import ports
from charts_py.contract.accessors import mapping, mappings, number, text
from charts_py.contract.finding import Finding
from charts_py.contract.labels import INJECT
from charts_py.contract.manifest import Manifest
from charts_py.resources.network.policies import DEFAULT_DENY
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rule import RuleSeverity, rule, violation
from charts_py.validation.checks.rules.network import NETWORK_POLICY

_DEFAULT_DENY_NAMESPACES: Final = (names.NAMESPACE, names.SYSTEM_NAMESPACE, names.DRILL_NAMESPACE)
_EXTERNAL_SERVICE_TYPES: Final = ("LoadBalancer", "NodePort")


@rule("network-policy-missing", RuleSeverity.ADVICE)
def network_policy_missing(view: ClusterView) -> Iterator[Finding]:
    """Every pod in NovaCron's namespaces is selected by a NetworkPolicy other than the default deny."""
    denying = set()
    others: selectors.Index[bool] = selectors.Index()
    for identity, policy in view.of_kinds(NETWORK_POLICY):
        if identity.namespace not in _DEFAULT_DENY_NAMESPACES:
            continue
        if identity.name == DEFAULT_DENY and not mappings(policy, "spec", "egress"):
            denying.add(identity.namespace)
        else:
            others.add(identity.namespace, mapping(policy, "spec", "podSelector"), True)
    for pod in view.pods:
        # A placeholder pod only reserves capacity.
        is_placeholder = text(pod.spec, "priorityClassName") == names.SPARE_ROOM
        if pod.namespace not in denying or is_placeholder:
            continue
        if not any(others.matching(pod.namespace, pod.labels)):
            problem = (
                f"no NetworkPolicy selects its pods, and namespace {pod.namespace} denies all traffic by "
                "default, including DNS"
            )
            yield violation(pod.owner, "", problem, "add a NetworkPolicy for them, or use another namespace")


@rule("api-clients-blocked", RuleSeverity.ADVICE)
def api_clients_blocked(view: ClusterView) -> Iterator[Finding]:
    """If a LoadBalancer or NodePort Service exposes the API, a NetworkPolicy allows its clients."""
    exposing = []
    for identity, service in view.of_kinds("Service"):
        selects_api = text(service, "spec", "selector", labels.APP) == names.API
        is_external = text(service, "spec", "type") in _EXTERNAL_SERVICE_TYPES
        if identity.namespace == names.NAMESPACE and selects_api and is_external:
            exposing.append(identity)
    if not exposing:
        return
    # In a federation, the API's pods are not among the cluster's manifests.
    pods = view.matching_pods(labels.match_labels(names.API), [names.NAMESPACE])
    pod_labels = pods[0].labels if pods else labels.selector(names.API)
    policies = [
        policy
        for identity, policy in view.of_kinds(NETWORK_POLICY)
        if identity.namespace == names.NAMESPACE and isolates(policy, pod_labels)
    ]
    if not policies or any(map(_allows_external_clients, policies)):
        return
    fix = (
        "Set api.host so that clients connect through the Istio gateway"
        if pod_labels.get(INJECT) == "true"
        else "Set network.apiCIDRs to the networks of the clients or the load balancer"
    )
    for identity in exposing:
        yield violation(
            identity, "spec.type", f"network policies block API clients from outside the cluster. {fix}."
        )


def isolates(policy: Manifest, pod_labels: Mapping[str, str]) -> bool:
    selector = mapping(policy, "spec", "podSelector")
    return selectors.restricts(policy, "Ingress") and selectors.matches(selector, pod_labels)


def _allows_external_clients(policy: Manifest) -> bool:
    for entry in mappings(policy, "spec", "ingress"):
        peers, allowed_ports = mappings(entry, "from"), mappings(entry, "ports")
        is_external = not peers or any("ipBlock" in peer for peer in peers)
        if is_external and (
            not allowed_ports or any(includes_port(each, ports.API_HTTP) for each in allowed_ports)
        ):
            return True
    return False


def includes_port(entry: Mapping[str, Any], port: ports.Port) -> bool:
    """Return whether an entry in the `ports` of a NetworkPolicy's rule covers `port`."""
    if (text(entry, "protocol") or "TCP") != port.protocol:
        return False
    first = number(entry, "port")
    if first is None:
        return entry.get("port") in (None, port.name)
    return first <= port.number <= (number(entry, "endPort") or first)

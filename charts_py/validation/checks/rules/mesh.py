"""Rules that check Istio objects against the Services, Gateways, subsets and pods that they refer to."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any, Final

from charts_py.contract import names, selectors
from charts_py.contract.accessors import entries, mapping, mappings, number, string_map, text, texts, walk
from charts_py.contract.exposure import exposure_of
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId, object_id
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.listeners import host_matches, hosts_overlap
from charts_py.validation.checks.route_backends import (
    ISTIO_GATEWAY,
    MESH,
    VIRTUAL_SERVICE,
    delegates,
    istio_gateways,
)
from charts_py.validation.checks.rule import RuleSeverity, rule, suggest, violation
from charts_py.validation.checks.rules.network import check_service_port, selector_advice

DESTINATION_RULE: Final = "DestinationRule.networking.istio.io"
PEER_AUTHENTICATION: Final = "PeerAuthentication.security.istio.io"
AUTHORIZATION_POLICY: Final = "AuthorizationPolicy.security.istio.io"
WORKLOAD_SELECTOR_PATHS: Final = {
    PEER_AUTHENTICATION: "spec.selector.matchLabels",
    "RequestAuthentication.security.istio.io": "spec.selector.matchLabels",
    AUTHORIZATION_POLICY: "spec.selector.matchLabels",
    "Telemetry.telemetry.istio.io": "spec.selector.matchLabels",
    "WasmPlugin.extensions.istio.io": "spec.selector.matchLabels",
    ISTIO_GATEWAY: "spec.selector",
    "Sidecar.networking.istio.io": "spec.workloadSelector.labels",
    "EnvoyFilter.networking.istio.io": "spec.workloadSelector.labels",
    DESTINATION_RULE: "spec.workloadSelector.matchLabels",
    "ServiceEntry.networking.istio.io": "spec.workloadSelector.labels",
}
"""The path of the pod labels that each kind selects."""


def _workload_selectors(
    view: ClusterView, *kinds: str
) -> Iterator[tuple[ObjectId, str, selectors.Selector, list[str] | None]]:
    """Yield the owner, field, selector and namespaces (None for all) of each workload selector."""
    for kind in kinds:
        for identity, field, value in view.fields(kind, WORKLOAD_SELECTOR_PATHS[kind]):
            if match_labels := string_map(value):
                # A Gateway, and any object in the root namespace, selects workloads in all namespaces.
                everywhere = kind == ISTIO_GATEWAY or identity.namespace == names.ISTIO_NAMESPACE
                namespaces = None if everywhere else [identity.namespace]
                yield identity, field, selectors.from_labels(match_labels), namespaces


@rule("mesh-policy-selects-nothing", RuleSeverity.REFERENCE)
def mesh_policy_selects_nothing(view: ClusterView) -> Iterator[Finding]:
    """Every workload selector of an Istio object matches pods in its namespace.

    For a Gateway or an object in the root namespace, the pods may be in any namespace.
    """
    for identity, field, selector, namespaces in _workload_selectors(view, *WORKLOAD_SELECTOR_PATHS):
        if not view.selects(selector, namespaces):
            scope = "any namespace" if namespaces is None else ", ".join(namespaces)
            query = selectors.render(selector)
            problem = f"no pod in {scope} matches {query}"
            yield violation(identity, field, problem, selector_advice(view), missing=query)


@rule("mesh-policy-port-missing", RuleSeverity.REFERENCE)
def mesh_policy_port_missing(view: ClusterView) -> Iterator[Finding]:
    """Every port that a PeerAuthentication or AuthorizationPolicy names is declared by the selected pods."""
    for identity, _, selector, namespaces in _workload_selectors(
        view, PEER_AUTHENTICATION, AUTHORIZATION_POLICY
    ):
        pods = view.matching_pods(selector, namespaces)
        if not pods or view.external_pods(selector, namespaces):
            continue
        for field, port in _policy_ports(view.by_id[identity]):
            if not any(pod.has_port(port) for pod in pods):
                declared = "; ".join(f"{pod.owner}: {pod.port_list()}" for pod in pods)
                problem = f"no selected pod declares port {port}; the declared ports are {declared}"
                fix = "use a container port here, not a Service port"
                yield violation(identity, field, problem, fix, missing=port)


def _policy_ports(manifest: Manifest) -> Iterator[tuple[str, int]]:
    ports = [(f"spec.portLevelMtls.{port}", port) for port in mapping(manifest, "spec", "portLevelMtls")]
    for field, port in (*ports, *walk(manifest, "spec.rules[].to[].operation.ports|notPorts[]")):
        if str(port).isdecimal():
            yield field, int(port)


@rule("mesh-principal-missing", RuleSeverity.REFERENCE)
def mesh_principal_missing(view: ClusterView) -> Iterator[Finding]:
    """Every principal, service account and namespace that an AuthorizationPolicy names exists."""
    source = "spec.rules[].from[].source"
    accounts: list[tuple[ObjectId, str, str, str]] = []
    for policy, field, principal in view.texts(AUTHORIZATION_POLICY, f"{source}.principals|notPrincipals[]"):
        parts = principal.split("/")
        if len(parts) == 5 and parts[1] == "ns" and parts[3] == "sa":
            accounts.append((policy, field, parts[2], parts[4]))
        elif "*" not in principal:
            problem = f"{principal!r} is not a valid principal"
            fix = "use the format <trust domain>/ns/<namespace>/sa/<service account>"
            yield violation(policy, field, problem, fix)
    for policy, field, account in view.texts(
        AUTHORIZATION_POLICY, f"{source}.serviceAccounts|notServiceAccounts[]"
    ):
        namespace, _, name = account.rpartition("/")
        accounts.append((policy, field, namespace or policy.namespace, name))
    for policy, field, namespace in view.texts(AUTHORIZATION_POLICY, f"{source}.namespaces|notNamespaces[]"):
        accounts.append((policy, field, namespace, "*"))
    for policy, field, namespace, name in accounts:
        if "*" in namespace:
            continue
        findings = list(view.check_reference(policy, field, "Namespace", "", namespace))
        yield from findings
        if not findings and "*" not in name:
            yield from view.check_reference(policy, field, "ServiceAccount", namespace, name)


@rule("gateway-secret-missing", RuleSeverity.REFERENCE)
def gateway_secret_missing(view: ClusterView) -> Iterator[Finding]:
    """Every TLS Secret of an Istio Gateway exists in the namespace of the gateway's pods."""
    for identity, manifest in view.of_kinds(ISTIO_GATEWAY):
        selector = selectors.from_labels(string_map(manifest, "spec", "selector"))
        pod_namespaces = {pod.namespace for pod in view.matching_pods(selector)}
        pod_namespaces |= {item.namespace for item in view.external_pods(selector) if item.labels}
        default_namespaces = sorted(pod_namespaces or {identity.namespace})
        for field, credential in walk(manifest, "spec.servers[].tls.credentialName"):
            secret_namespace, _, name = text(credential).rpartition("://")[2].rpartition("/")
            for namespace in ([secret_namespace] if secret_namespace else default_namespaces) if name else ():
                for finding in view.check_reference(identity, field, "Secret", namespace, name):
                    fix = f"{finding.fix}. The gateway reads the Secret from the namespace of its pods"
                    yield replace(finding, fix=fix)


@rule("virtual-service-gateway-missing", RuleSeverity.REFERENCE)
def virtual_service_gateway_missing(view: ClusterView) -> Iterator[Finding]:
    """Every Gateway that a VirtualService names exists."""
    for identity, manifest in view.of_kinds(VIRTUAL_SERVICE):
        for field, gateway in istio_gateways(identity, manifest).items():
            yield from view.check_reference(identity, field, ISTIO_GATEWAY, gateway.namespace, gateway.name)


@rule("virtual-service-host-unserved", RuleSeverity.REFERENCE)
def virtual_service_host_unserved(view: ClusterView) -> Iterator[Finding]:
    """Every host of a VirtualService is served by one of its Gateways, or is a Service of the mesh."""
    for identity, field, host in view.texts(VIRTUAL_SERVICE, "spec.hosts[]"):
        manifest = view.by_id[identity]
        gateways = istio_gateways(identity, manifest).values()
        bound = texts(manifest, "spec", "gateways")
        in_mesh = resolve_host(view, host, identity.namespace) is not None
        if not in_mesh and (not bound or bound == [MESH]):
            yield _unresolved_host(view, identity, field, host)
        # The hosts of an external Gateway are unknown.
        defined = [view.by_id[gateway] for gateway in gateways if gateway in view.by_id]
        served = sorted({each for gateway in defined for each in _hosts_for(gateway, identity.namespace)})
        if in_mesh or not gateways or len(defined) < len(gateways):
            continue
        if not any(hosts_overlap(each, host) for each in served):
            listing = ", ".join(f"{gateway.namespace}/{gateway.name}" for gateway in gateways)
            problem = (
                f"Gateway {listing} serves {', '.join(served) or 'no host'} for this namespace, not {host}"
            )
            fix = "add the host to a gateway or remove it here"
            yield violation(identity, field, problem, fix, missing=host, candidates=served)


def _hosts_for(gateway: Manifest, namespace: str) -> Iterator[str]:
    """Yield the hosts for the VirtualServices of a namespace. A Gateway can write `NAMESPACE/HOST`."""
    for _, entry in walk(gateway, "spec.servers[].hosts[]"):
        allowed, _, host = text(entry).rpartition("/")
        if allowed == ".":
            allowed = text(gateway, "metadata", "namespace")
        if not namespace or allowed in ("", "*", namespace):
            yield host


def _destinations(view: ClusterView) -> Iterator[tuple[ObjectId, str, Any]]:
    """Yield the owner, field and value of each destination to which requests are routed or mirrored."""
    routes = "spec.http|tls|tcp[]"
    paths = f"{routes}.route[].destination {routes}.mirror {routes}.mirrors[].destination"
    for owner, field, destination in view.fields(VIRTUAL_SERVICE, paths):
        if destination or not field.endswith(".mirror"):
            yield owner, field, destination


@rule("virtual-service-destination-missing", RuleSeverity.REFERENCE)
def virtual_service_destination_missing(view: ClusterView) -> Iterator[Finding]:
    """Every Service, ServiceEntry or delegate to which a VirtualService routes exists."""
    for owner, manifest in view.of_kinds(VIRTUAL_SERVICE):
        if exposure_of(manifest) is not None:
            continue  # A claim of `expose` outlasts its route, for a rollback.
        for field, delegate in delegates(owner, manifest).items():
            yield from view.check_reference(owner, field, VIRTUAL_SERVICE, delegate.namespace, delegate.name)
    for owner, field, destination in _destinations(view):
        host = text(destination, "host")
        if resolve_host(view, host, owner.namespace) is None:
            yield _unresolved_host(view, owner, f"{field}.host", host)


@rule("virtual-service-port-missing", RuleSeverity.REFERENCE)
def virtual_service_port_missing(view: ClusterView) -> Iterator[Finding]:
    """Every destination port of a VirtualService exists on its Service.

    The port is specified if the Service has several ports.
    """
    for owner, field, destination in _destinations(view):
        service = _service_of(view, text(destination, "host"), owner.namespace)
        if service is None:
            continue
        port = number(destination, "port", "number")
        if port is None and len(mappings(view.get("Service", *service), "spec", "ports")) > 1:
            problem = f"Service {'/'.join(service)} has several ports"
            yield violation(owner, f"{field}.port", problem, "select one with port.number")
        else:
            yield from check_service_port(view, owner, f"{field}.port", service, port)


@rule("virtual-service-subset-missing", RuleSeverity.REFERENCE)
def virtual_service_subset_missing(view: ClusterView) -> Iterator[Finding]:
    """Every subset that a VirtualService names is defined by a DestinationRule for the same host."""
    defined: dict[tuple[str, str], list[str]] = {}
    for identity, manifest in view.of_kinds(DESTINATION_RULE):
        if service := _service_of(view, text(manifest, "spec", "host"), identity.namespace):
            subsets = [text(name) for _, name in walk(manifest, "spec.subsets[].name")]
            defined.setdefault(service, []).extend(subsets)
    for owner, field, destination in _destinations(view):
        host, subset = text(destination, "host"), text(destination, "subset")
        service = _service_of(view, host, owner.namespace)
        if subset and service and subset not in (known := defined.get(service, [])):
            problem = (
                f"no DestinationRule for {host} defines subset {subset!r}{suggest(subset, known)}, so "
                "requests would fail with status 503"
            )
            fix = "define the subset or correct the name"
            yield violation(owner, f"{field}.subset", problem, fix, missing=subset, candidates=known)


@rule("destination-rule-host-missing", RuleSeverity.REFERENCE)
def destination_rule_host_missing(view: ClusterView) -> Iterator[Finding]:
    """Every DestinationRule is for a Service or ServiceEntry that exists."""
    for identity, manifest in view.of_kinds(DESTINATION_RULE):
        host = text(manifest, "spec", "host")
        if resolve_host(view, host, identity.namespace) is None:
            yield _unresolved_host(view, identity, "spec.host", host)


@rule("destination-rule-subset-selects-nothing", RuleSeverity.REFERENCE)
def destination_rule_subset_selects_nothing(view: ClusterView) -> Iterator[Finding]:
    """Every subset of a DestinationRule selects pods of its Service."""
    for identity, manifest in view.of_kinds(DESTINATION_RULE):
        service = _service_of(view, text(manifest, "spec", "host"), identity.namespace)
        spec = mapping(view.get("Service", *service), "spec") if service else {}
        if service is None or spec.get("selector") is None:
            continue
        for field, subset in entries(manifest, "spec.subsets[]"):
            selector = selectors.from_labels({**mapping(spec, "selector"), **mapping(subset, "labels")})
            if not view.selects(selector, [service[0]]):
                problem = f"no pod of the Service matches {selectors.render(selector)}"
                fix = "correct the subset's labels"
                yield violation(identity, f"{field}.labels", problem, fix, missing=selectors.render(selector))


@rule("destination-rule-failover-without-outlier-detection", RuleSeverity.STYLE)
def destination_rule_failover_without_outlier_detection(view: ClusterView) -> Iterator[Finding]:
    """Every traffic policy with locality failover sets outlierDetection.

    Without it, Istio never fails over.
    """
    for identity, manifest in view.of_kinds(DESTINATION_RULE):
        policy = mapping(manifest, "spec", "trafficPolicy")
        locality = mapping(policy, "loadBalancer", "localityLbSetting")
        if locality and locality.get("enabled") is not False and "outlierDetection" not in policy:
            problem = (
                "locality failover needs outlierDetection, because Istio otherwise never marks an endpoint "
                "as unhealthy"
            )
            fix = "add spec.trafficPolicy.outlierDetection"
            yield violation(identity, "spec.trafficPolicy.loadBalancer.localityLbSetting", problem, fix)


CLUSTER_DOMAIN: Final = "svc.cluster.local"


@dataclass(frozen=True, kw_only=True)
class ResolvedHost:
    """The target of a host name. `service` is (namespace, name), or None for a ServiceEntry or wildcard."""

    service: tuple[str, str] | None


def resolve_host(view: ClusterView, host: str, namespace: str) -> ResolvedHost | None:
    """Resolve `host` as written in an object in `namespace`. Return None if nothing in the cluster matches.

    Istio expands a short name with the object's namespace, and uses a name that contains a dot as is.
    """
    exact_hosts, wildcards = view.derived(_service_entry_hosts)
    if host in exact_hosts or any(host_matches(pattern, host) for pattern in wildcards):
        return ResolvedHost(service=None)
    if "." not in host:
        service = (namespace, host)
    elif host.endswith(f".{CLUSTER_DOMAIN}"):
        name, _, host_namespace = host.removesuffix(f".{CLUSTER_DOMAIN}").rpartition(".")
        if "*" in (name, host_namespace):
            namespace_exists = host_namespace in ("", "*") or view.exists(
                object_id("Namespace", "", host_namespace)
            )
            return ResolvedHost(service=None) if namespace_exists else None
        service = (host_namespace, name)
    else:
        return None
    return ResolvedHost(service=service) if view.exists(object_id("Service", *service)) else None


def _service_of(view: ClusterView, host: str, namespace: str) -> tuple[str, str] | None:
    resolved = resolve_host(view, host, namespace)
    return None if resolved is None else resolved.service


def _service_entry_hosts(view: ClusterView) -> tuple[set[str], set[str]]:
    """Return all hosts of the ServiceEntries, and those among them that are wildcards."""
    hosts = {host for _, _, host in view.texts("ServiceEntry.networking.istio.io", "spec.hosts[]")}
    return hosts, {host for host in hosts if host.startswith("*")}


def _unresolved_host(view: ClusterView, owner: ObjectId, field: str, host: str) -> Finding:
    if "." in host and not host.endswith(CLUSTER_DOMAIN):
        problem = f"host {host} does not match a Service, because Istio only expands names without dots"
        fix = f"use <service>.<namespace>.{CLUSTER_DOMAIN}, or declare a ServiceEntry for the host"
    else:
        problem = (
            f"host {host} (resolved from namespace {owner.namespace}) matches no Service or ServiceEntry in "
            "this cluster"
        )
        fix = f"correct the host{view.fleet_advice(', or list the Service under `existing`')}"
    return violation(owner, field, problem, fix, missing=host)

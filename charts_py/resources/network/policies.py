"""Generate NetworkPolicies that deny all traffic except the flows declared in `charts_py.contract`.

Each flow is allowed at both ends: as egress at its source and as ingress at its target.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any, Final
from urllib.parse import urlsplit

from charts_py.contract import labels, names
from charts_py.contract.access.flows import FLOWS, ExternalPeer, Flow, Workload, region_workloads
from charts_py.contract.access.ports import DNS_TCP, DNS_UDP, Port, url_port
from charts_py.contract.external import ExternalObject
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources import additions
from charts_py.resources.dwcp import host_network, peers
from charts_py.resources.monitoring import traces
from charts_py.resources.objects import manifest
from charts_py.resources.postgresql import archive as postgresql_archive

DEFAULT_DENY: Final = "default-deny"

_DNS_PODS: Final = {
    "namespaceSelector": {"matchLabels": {labels.NAMESPACE_NAME: names.DNS_NAMESPACE}},
    "podSelector": {
        "matchExpressions": [{"key": "k8s-app", "operator": "In", "values": ["kube-dns", "node-local-dns"]}]
    },
}
"""Selects the cluster DNS, and the node-local DNS cache, to whose pod Cilium redirects queries."""

CLIENT_DNS: Final = Flow("cluster", "dns", (DNS_UDP, DNS_TCP), "name resolution")
"""The DNS queries of a pod that is not one of the region's workloads."""

_POLICY_TYPES: Final = ("Ingress", "Egress")

network_policy: Final = partial(manifest, "networking.k8s.io/v1", "NetworkPolicy", component="security")

Peer = dict[str, Any]
Rule = dict[str, Any]


def manifests(region: Region) -> list[Manifest]:
    """Return a default deny for each NovaCron namespace, one policy for each workload, and one for Jaeger."""
    flows = region_flows(region)
    namespaces = [names.NAMESPACE, names.SYSTEM_NAMESPACE]
    if region.drill is not None:
        namespaces.append(names.DRILL_NAMESPACE)
    deny = {"podSelector": {}, "policyTypes": list(_POLICY_TYPES)}
    return [
        *(network_policy(DEFAULT_DENY, namespace=namespace, spec=deny) for namespace in namespaces),
        *(_policy(region, workload, flows) for workload in region_workloads(region)),
        *_jaeger_policy(region, flows),
    ]


def region_flows(region: Region) -> list[Flow]:
    """Return the flows that apply to this region, given its mesh, workloads, peers and monitoring."""
    workloads = frozenset(region_workloads(region))
    return [flow for flow in FLOWS if _flow_applies(region, flow, workloads)]


def externals(region: Region) -> tuple[ExternalObject, ...]:
    """Return the third-party namespaces and workloads that the policies select."""
    used = {end for flow in region_flows(region) for end in (flow.source, flow.target)}
    if not traces.runs_jaeger(region):
        used.discard("traces")
    if region.network.dns_anywhere:
        used.discard("dns")
    pods = [pod for end, pod in sorted(_third_party_pods(region).items()) if end in used]
    not_required = (names.DNS_NAMESPACE, region.monitoring.namespace)
    namespaces = {namespace: owner for namespace, _, owner, _ in pods if namespace not in not_required}
    return (
        *(ExternalObject.create("Namespace", namespace, owner) for namespace, owner in namespaces.items()),
        *(
            ExternalObject.create("Deployment.apps", name, owner, namespace=namespace, labels=pod_labels)
            for namespace, name, owner, pod_labels in pods
        ),
    )


def _flow_applies(region: Region, flow: Flow, workloads: Collection[Workload]) -> bool:
    if flow.when != "always" and (flow.when == "mesh") != region.service_mesh.enabled:
        return False
    ends = (flow.source, flow.target)
    if any(isinstance(end, Workload) and end not in workloads for end in ends):
        return False
    if "prometheus" in ends and not region.monitoring.prometheus:
        return False
    if "traces" in ends and region.traces is None:
        return False
    if "object-stores" in ends and not postgresql_archive.store_ports(region):
        return False
    if flow.source == "peer-regions":
        return bool(region.senders)
    return flow.target != "peer-regions" or bool(region.peers)


def _third_party_pods(region: Region) -> dict[ExternalPeer, tuple[str, str, str, dict[str, str]]]:
    """Return the namespace, usual name, owner and pod labels of each third-party workload."""
    gateway = region.service_mesh.gateway
    return {
        "dns": (names.DNS_NAMESPACE, "coredns", "the cluster", {"k8s-app": "kube-dns"}),
        "istiod": (names.ISTIO_NAMESPACE, "istiod", "Istio", {"app": "istiod"}),
        "ingress-gateway": (names.ISTIO_NAMESPACE, f"istio-{gateway}", "Istio", {"istio": gateway}),
        "prometheus": (
            region.monitoring.namespace,
            names.PROMETHEUS_SERVICE,
            "the monitoring stack",
            {"app.kubernetes.io/name": names.PROMETHEUS_APP},
        ),
        "traces": (
            region.monitoring.namespace,
            names.TRACES_SERVICE,
            "the OpenTelemetry operator",
            # The operator also copies the collector's other labels to its pods, but it may change those.
            {"app.kubernetes.io/instance": f"{region.monitoring.namespace}.{names.TRACES}"},
        ),
        "redis-operator": (
            names.REDIS_OPERATOR_NAMESPACE,
            "redis-operator",
            "the Opstree Redis operator",
            {"name": "redis-operator"},
        ),
        "cloudnative-pg": (
            names.POSTGRESQL_OPERATOR_NAMESPACE,
            "cnpg-controller-manager",
            "CloudNativePG and its Barman Cloud plugin",
            {"app.kubernetes.io/name": "cloudnative-pg"},
        ),
    }


def _policy(region: Region, workload: Workload, flows: list[Flow]) -> Manifest:
    spec: dict[str, Any] = {
        "podSelector": labels.match_labels(workload.app),
        "policyTypes": list(_POLICY_TYPES),
    }
    ingress = _ingress(region, workload, flows)
    outgoing = [flow for flow in flows if flow.source == workload]
    egress = egress_rules(region, outgoing)
    if any(_leaves_cluster(region, flow) for flow in outgoing):
        egress += _proxy_egress_rules(additions.environment(region, workload.app))
    if ingress:
        spec["ingress"] = _merged(ingress, "from")
    if egress:
        spec["egress"] = _merged(egress, "to")
    explanation = host_network.explanation_annotation(region) if workload.app == names.DWCP else None
    app = workload.app
    return network_policy(app, app=app, namespace=workload.namespace, annotations=explanation, spec=spec)


def egress_rules(region: Region, flows: Iterable[Flow]) -> list[Rule]:
    return _merged([rule for flow in flows for rule in _rules(region, flow, flow.target, "to")], "to")


def _ingress(region: Region, target: Workload | ExternalPeer, flows: list[Flow]) -> list[Rule]:
    return [
        rule for flow in flows if flow.target == target for rule in _rules(region, flow, flow.source, "from")
    ]


def _leaves_cluster(region: Region, flow: Flow) -> bool:
    """Return whether the flow is HTTP to a server outside the cluster, which may go through a proxy.

    The fleet file sets the proxy in environment variables. NovaCron's programs do not use it to call each
    other or the API server.
    """
    return flow.target == "object-stores" or (flow.target == "traces" and not traces.runs_jaeger(region))


_PROXY_VARIABLES: Final = frozenset({"HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY"})
"""These names are matched case-insensitively, because libraries read both spellings."""


def _proxy_egress_rules(environment: Mapping[str, str]) -> Iterator[Rule]:
    """Yield the egress rules that let a pod with these environment variables reach its proxies."""
    proxy_urls = (value for name, value in environment.items() if name.upper() in _PROXY_VARIABLES)
    for host, port in sorted({proxy for value in proxy_urls for proxy in _parse_proxy(value)}):
        targets = _ip_blocks(peers.host_cidrs(host))
        if host.endswith((".svc", ".svc.cluster.local")):
            # Some network plugins do not match pods by IP address.
            targets.append({"namespaceSelector": {}})
        yield traffic_rule(targets, [port], "to")


def _parse_proxy(value: str) -> Iterator[tuple[str, int]]:
    """Yield the host and port of a proxy URL. An invalid URL yields nothing, and is left to the programs."""
    try:
        url = urlsplit(value if "://" in value else f"http://{value}")
        port = url_port(url)
    except ValueError:
        return
    if url.hostname:
        yield url.hostname, port


def client_ingress_policy(workloads: Sequence[Workload], port: Port, label: str) -> Manifest:
    """Return a policy that opens `port` of `workloads` to user pods with `label` in any namespace.

    The policy is named after the first workload. All other access comes from the declared flows.
    """
    first, apps = workloads[0], [workload.app for workload in workloads]
    clients = {"namespaceSelector": {}, "podSelector": {"matchLabels": {label: "true"}}}
    spec = {
        "podSelector": {"matchExpressions": [{"key": labels.APP, "operator": "In", "values": apps}]},
        "policyTypes": ["Ingress"],
        "ingress": [traffic_rule([clients], [port], "from")],
    }
    annotations = {
        labels.SELECTS_NOTHING: "the clients are user pods, which are not in the generated manifests"
    }
    name = f"{first.app}-clients"
    return network_policy(name, app=first.app, namespace=first.namespace, annotations=annotations, spec=spec)


def _jaeger_policy(region: Region, flows: list[Flow]) -> list[Manifest]:
    """Return the policy that allows ingress to Jaeger only from the workloads that send it spans.

    Jaeger's web UI shows file names to anyone who can open it. Users reach it with `kubectl port-forward`,
    which policies do not affect. Nothing else in that namespace belongs to NovaCron.
    """
    if not traces.runs_jaeger(region):
        return []
    spec = {
        "podSelector": {"matchLabels": _third_party_pods(region)["traces"][3]},
        "policyTypes": ["Ingress"],
        "ingress": _ingress(region, "traces", flows),
    }
    return [network_policy(names.TRACES, app=names.TRACES, namespace=region.monitoring.namespace, spec=spec)]


def _rules(region: Region, flow: Flow, other: Workload | ExternalPeer, direction: str) -> Iterator[Rule]:
    if other == "peer-regions" and direction == "to":
        yield from _peer_egress_rules(region)
    elif other == "peer-regions":
        yield traffic_rule(_ip_blocks(peers.sender_cidrs(region) or peers.ANYWHERE), flow.ports, direction)
    elif other == "traces" and not traces.runs_jaeger(region):
        yield traffic_rule(_ip_blocks(peers.ANYWHERE), [traces.endpoint_port(region)], direction)
    elif other == "object-stores":
        yield traffic_rule(_ip_blocks(peers.ANYWHERE), postgresql_archive.store_ports(region), direction)
        if identity := postgresql_archive.identity(region):
            for endpoint in identity.method.endpoints:
                yield traffic_rule(_ip_blocks([endpoint.cidr]), [endpoint.port], direction)
    elif other == "dns" and region.network.dns_anywhere:
        # In Cilium, only a rule without peers matches the node itself. Even 0.0.0.0/0 does not.
        yield {"ports": traffic_rule([], flow.ports, direction)["ports"]}
    else:
        yield traffic_rule(_peers(region, other), flow.ports, direction)


def traffic_rule(rule_peers: list[Peer], ports: Iterable[Port | int], direction: str) -> Rule:
    """Return one rule. Each port is a declared `Port`, or the number of a third-party TCP port."""
    numbers = (("TCP", each) if isinstance(each, int) else (each.protocol, each.number) for each in ports)
    return {
        direction: rule_peers,
        "ports": [{"protocol": protocol, "port": number} for protocol, number in numbers],
    }


def _peer_egress_rules(region: Region) -> Iterator[Rule]:
    """Yield one egress rule for each port on which peer gateways listen. Each peer chooses its own port."""
    by_port: dict[int, set[str]] = {}
    for peer in region.peers:
        by_port.setdefault(peers.gateway_port(peer), set()).update(peers.gateway_cidrs(peer))
    for number, networks in sorted(by_port.items()):
        everywhere = networks.issuperset(peers.ANYWHERE)
        yield traffic_rule(_ip_blocks(peers.ANYWHERE if everywhere else sorted(networks)), [number], "to")


def _peers(region: Region, other: Workload | ExternalPeer) -> list[Peer]:
    if isinstance(other, Workload):
        if other.app == names.DWCP and region.dwcp.networking.host_network:
            return _ip_blocks(peers.ANYWHERE)
        return [pod_peer(other.namespace, labels.selector(other.app))]
    if other == "cluster":
        return [{"namespaceSelector": {}}, *_ip_blocks(region.network.api_cidrs)]
    if other == "kube-api":
        return _ip_blocks(region.network.kube_api_cidrs)
    namespace, _, _, pod_labels = _third_party_pods(region)[other]
    if other == "dns":
        return [_DNS_PODS, *_ip_blocks(region.network.dns_cidrs)]
    return [pod_peer(namespace, pod_labels)]


def pod_peer(namespace: str, pod_labels: dict[str, str]) -> Peer:
    """Return one peer with both selectors. Two peers would match these pods or any pod in the namespace."""
    return {
        "namespaceSelector": {"matchLabels": {labels.NAMESPACE_NAME: namespace}},
        "podSelector": {"matchLabels": pod_labels},
    }


def _ip_blocks(cidrs: Iterable[str]) -> list[Peer]:
    return [{"ipBlock": {"cidr": cidr}} for cidr in cidrs]


def _merged(rules: list[Rule], direction: str) -> list[Rule]:
    """Merge rules that have the same peers, in the order of their first appearance."""
    merged: list[Rule] = []
    for rule in rules:
        same = next((each for each in merged if each.get(direction) == rule.get(direction)), None)
        if same is None:
            merged.append(rule)
        else:
            same["ports"] += [port for port in rule["ports"] if port not in same["ports"]]
    return merged

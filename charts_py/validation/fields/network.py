"""The constraints of Services, Ingresses and NetworkPolicies."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from charts_py.contract.accessors import entries, number, text, texts
from charts_py.validation.fields.formats import (
    ABSOLUTE_PATH,
    CIDR,
    DNS_LABEL,
    IP,
    LABEL_KEY,
    LABEL_VALUE,
    NAME,
    PORT,
    PORT_NAME,
    is_dns_name,
    is_ip,
    one_of,
    or_empty,
    parse_network,
    port_or_name,
    text_format,
)
from charts_py.validation.fields.shared import SELECTOR
from charts_py.validation.fields.table import (
    Fields,
    Invalid,
    Refusal,
    Section,
    conflict,
    is_set,
    keys,
    not_empty,
    only_if,
    required,
    required_if,
    values,
)


def _ports_match_type(spec: Section) -> Iterator[Invalid]:
    kind = text(spec, "type") or "ClusterIP"
    if not spec.get("ports") and kind != "ExternalName" and spec.get("clusterIP") != "None":
        yield Invalid("ports", "a Service with a cluster IP needs a port", "add one, or set clusterIP: None")
    if kind != "ClusterIP":
        return

    refusal = Refusal(
        "a ClusterIP Service cannot have it", "remove it, or use the type NodePort or LoadBalancer"
    )
    for field, port in entries(spec, "ports[]"):
        if port.get("nodePort"):
            yield Invalid(f"{field}.nodePort", *refusal)
    if spec.get("externalTrafficPolicy") and not spec.get("externalIPs"):
        yield Invalid("externalTrafficPolicy", *refusal)


def _cluster_ip(value: object) -> Refusal | None:
    return None if value in ("", "None") else IP(value)


SERVICE_SPEC: Final = Fields(
    _ports_match_type,
    conflict("type", "LoadBalancer", "clusterIP", "None"),
    conflict("type", "NodePort", "clusterIP", "None"),
    only_if(
        "type",
        ("LoadBalancer",),
        "loadBalancerSourceRanges",
        "loadBalancerClass",
        "allocateLoadBalancerNodePorts",
    ),
    only_if("type", (None, "ClusterIP", "NodePort", "LoadBalancer"), "clusterIP", "ipFamilies"),
    required_if("type", ("ExternalName",), "externalName"),
    clusterIP=_cluster_ip,
    clusterIPs=_cluster_ip,
    externalIPs=IP,
    healthCheckNodePort=or_empty(PORT),
    ipFamilies=one_of("IPv4", "IPv6"),
    loadBalancerClass=LABEL_KEY,
    loadBalancerSourceRanges=CIDR,
    ports=Fields(appProtocol=LABEL_KEY, targetPort=or_empty(PORT_NAME)),
    selector=Fields(keys(LABEL_KEY), values(LABEL_VALUE)),
    trafficDistribution=one_of("PreferClose", "PreferSameZone", "PreferSameNode"),
)


def _ingress_has_backend(spec: Section) -> Iterator[Invalid]:
    if not spec.get("rules") and not is_set(spec, "defaultBackend"):
        yield Invalid("rules", "an Ingress needs rules or a defaultBackend", "add one of them")


def _host_is_not_an_ip(rule: Section) -> Iterator[Invalid]:
    if is_ip(text(rule, "host")):
        yield Invalid("host", "it must not be an IP address", "use a DNS name, or remove the field")


_HOST: Final = text_format(
    "host",
    "use a lower-case DNS name without a scheme or port, which may start with `*.`",
    lambda host: is_dns_name(host.removeprefix("*.")),
)
_BACKEND: Final = Fields(
    service=Fields(
        required("port"), name=DNS_LABEL, port=Fields(number=or_empty(PORT), name=or_empty(PORT_NAME))
    )
)
_PATH: Final = Fields(
    required_if("pathType", ("Exact", "Prefix"), "path"), path=or_empty(ABSOLUTE_PATH), backend=_BACKEND
)
INGRESS_SPEC: Final = Fields(
    _ingress_has_backend,
    defaultBackend=_BACKEND,
    ingressClassName=NAME,
    rules=Fields(_host_is_not_an_ip, host=or_empty(_HOST), http=Fields(not_empty("paths"), paths=_PATH)),
    tls=Fields(hosts=_HOST, secretName=or_empty(NAME)),
)


def _peer_has_one_form(peer: Section) -> Iterator[Invalid]:
    has_selector = is_set(peer, "podSelector") or is_set(peer, "namespaceSelector")
    if has_selector == is_set(peer, "ipBlock"):
        yield Invalid("", "a peer needs either selectors or an ipBlock", "write one list entry for each")


def _exceptions_are_inside(block: Section) -> Iterator[Invalid]:
    outer = parse_network(text(block, "cidr"))
    for inner in map(parse_network, texts(block, "except")):
        if outer and inner and (inner.network_address not in outer or inner.prefixlen <= outer.prefixlen):
            yield Invalid("except", f"{inner} is not a smaller part of {outer}", "remove it")


def _range_has_start(entry: Section) -> Iterator[Invalid]:
    start, end = number(entry, "port"), number(entry, "endPort")
    if end is not None and (start is None or end < start):
        yield Invalid("endPort", "it needs a numeric port that is not larger", "correct the range")


_PEER: Final = Fields(
    _peer_has_one_form,
    podSelector=SELECTOR,
    namespaceSelector=SELECTOR,
    ipBlock=Fields(_exceptions_are_inside, **{"cidr": CIDR, "except": CIDR}),
)
_POLICY_RULE: Final = Fields(
    ports=Fields(_range_has_start, not_empty("protocol"), port=port_or_name, endPort=PORT),
    **{"from": _PEER, "to": _PEER},
)
NETWORK_POLICY_SPEC: Final = Fields(podSelector=SELECTOR, ingress=_POLICY_RULE, egress=_POLICY_RULE)

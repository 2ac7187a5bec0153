"""Risks of exposing a service, of opening or closing network paths, and of weakening TLS."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from charts_py.contract.manifest import Manifest
from charts_py.contract.risks import RiskRule, Severity
from charts_py.review.fields import at, items, labelled, mapping, number, texts
from charts_py.review.model import REDIS, Reviewed, Risk

_ANYWHERE: Final = frozenset({"0.0.0.0/0", "::/0"})
_EXTERNAL: Final = ("LoadBalancer", "NodePort")
_INTERNAL: Final = {
    "service.beta.kubernetes.io/aws-load-balancer-scheme": "internal",
    "service.beta.kubernetes.io/aws-load-balancer-internal": "true",
    "service.beta.kubernetes.io/azure-load-balancer-internal": "true",
    "networking.gke.io/load-balancer-type": "Internal",
}
"""The annotations that keep a cloud load balancer off the internet."""
_GATEWAY: Final = "Gateway.networking.istio.io"
_INGRESS: Final = "Ingress.networking.k8s.io"
_VIRTUAL_SERVICE: Final = "VirtualService.networking.istio.io"
_CLIENT_ERROR: Final = 400


def services(review: Reviewed) -> Iterator[Risk]:
    # Operators create Services from a `type` or `serviceType` that is nested in their custom resources.
    before, after = (
        {
            (path, kind)
            for path, fields in side.items()
            for kind in _EXTERNAL
            if kind in (fields.get("type"), fields.get("serviceType"))
        }
        for side in review.configurations
    )
    for _, kind in sorted(after - before):
        consequence = f"a Service of type {kind} is reachable from outside the cluster"
        yield Risk(
            RiskRule.SERVICE_EXPOSED,
            consequence,
            "restrict the clients, for example with loadBalancerSourceRanges",
        )
    if not review.is_a("Service"):
        return
    if texts(review.new, "spec.externalIPs") - texts(review.old, "spec.externalIPs"):
        consequence = "the Service receives the traffic for new external IP addresses"
        yield Risk(RiskRule.SERVICE_EXPOSED, consequence, "make sure that the addresses are yours")
    if not review.updated:
        return
    if _is_restricted(review.old) and not _is_restricted(review.new) and (after or not before):
        yield Risk(RiskRule.SERVICE_OPEN_TO_ALL, "every address can connect", "keep loadBalancerSourceRanges")
    if after and _is_internal(review.old) and not _is_internal(review.new):
        consequence = "the internal load balancer becomes internet-facing"
        yield Risk(RiskRule.SERVICE_OPEN_TO_ALL, consequence, "keep the annotation that makes it internal")
    old, new = review.both("spec.selector")
    if old != new:
        consequence = "the selector changes, and the Service has no endpoints until matching pods are ready"
        yield Risk(RiskRule.ROUTE_REMOVED, consequence, "label the pods first")
    had, has = (
        {str(at(each, "port")) for each in items(side, "spec.ports")} for side in (review.old, review.new)
    )
    if had - has:
        consequence = f"the Service no longer listens on port {', '.join(sorted(had - has))}"
        yield Risk(RiskRule.ROUTE_REMOVED, consequence, "move the clients first")


def _is_restricted(service: Manifest | None) -> bool:
    ranges = texts(service, "spec.loadBalancerSourceRanges")
    return bool(ranges) and not ranges & _ANYWHERE


def _is_internal(service: Manifest | None) -> bool:
    annotations = mapping(service, "metadata.annotations")
    return any(annotations.get(name) == value for name, value in _INTERNAL.items())


def hosts(review: Reviewed) -> Iterator[Risk]:
    before, after = (_hosts(review, side) for side in (review.old, review.new))
    is_stock = review.built_in and review.old is None  # the fleet file names these hosts explicitly
    if after - before and not is_stock and not review.is_a("DNSEndpoint.externaldns.k8s.io"):
        consequence = f"it accepts requests from outside the cluster for {', '.join(sorted(after - before))}"
        yield Risk(
            RiskRule.SERVICE_EXPOSED, consequence, "make sure that the backend authenticates its clients"
        )
    if before - after:
        consequence = f"it no longer serves {', '.join(sorted(before - after))}"
        yield Risk(RiskRule.ROUTE_REMOVED, consequence, "move the clients first")


def _hosts(review: Reviewed, side: Manifest | None) -> set[str]:
    """The host names that an object serves to clients outside the cluster."""
    if review.is_a(_INGRESS):
        named = {str(at(rule, "host") or "*") for rule in items(side, "spec.rules")}
        return named | ({"*"} if at(side, "spec.defaultBackend") else set())
    if review.is_a(_GATEWAY):
        return {host for server in items(side, "spec.servers") for host in texts(server, "hosts")}
    if review.is_a(_VIRTUAL_SERVICE) and texts(side, "spec.gateways") - {"mesh"}:
        return texts(side, "spec.hosts")
    if review.is_a("HTTPRoute.gateway.networking.k8s.io"):
        return texts(side, "spec.hostnames")
    if review.is_a("DNSEndpoint.externaldns.k8s.io"):
        return {str(at(each, "dnsName")) for each in items(side, "spec.endpoints")}
    return set()


def policies(review: Reviewed) -> Iterator[Risk]:
    if not review.is_a("NetworkPolicy.networking.k8s.io") or (review.built_in and review.old is None):
        return
    for direction, peers in (("ingress", "from"), ("egress", "to")):
        before, after = (_open_ports(side, direction, peers) for side in (review.old, review.new))
        if after - before and "all" not in before:
            ports = ", ".join(sorted(after - before))
            consequence = f"it allows {direction} {peers} every address on these ports: {ports}"
            yield Risk(RiskRule.POLICY_OPEN_TO_ALL, consequence, "list the networks or pods that need access")
    if review.old is None:
        if not at(review.new, "spec.podSelector") and not any(
            items(review.new, f"spec.{each}") for each in ("ingress", "egress")
        ):
            yield _DENIED
        return
    if lost := _directions(review.old) - _directions(review.new):
        consequence = f"it no longer restricts {' or '.join(sorted(lost)).lower()} traffic"
        yield Risk(RiskRule.POLICY_REMOVED, consequence, "keep policyTypes")
    yield from _reselected(review, "spec.podSelector")


_DENIED: Final = Risk(
    RiskRule.TRAFFIC_DENIED,
    "every pod of the namespace loses the traffic that no other policy allows",
    "make sure that other policies allow the traffic that those pods need",
)


def _reselected(review: Reviewed, path: str) -> Iterator[Risk]:
    old, new = review.both(path)
    if review.updated and new and old != new:
        consequence = "the policy no longer applies to pods that only its old selector matched"
        yield Risk(RiskRule.POLICY_REMOVED, consequence, "check which pods match", milder=Severity.WARNING)


def _open_ports(policy: Manifest | None, direction: str, peers: str) -> set[str]:
    """The ports that a policy opens to every address. A rule without peers matches all of them."""
    return {
        str(at(port, "port") or "all")
        for rule in items(policy, f"spec.{direction}")
        if not items(rule, peers)
        or any(str(at(each, "ipBlock.cidr")) in _ANYWHERE for each in items(rule, peers))
        for port in items(rule, "ports") or [{}]
    }


def _directions(policy: Manifest | None) -> set[str]:
    return texts(policy, "spec.policyTypes") or {
        "Ingress",
        *(["Egress"] if at(policy, "spec.egress") else []),
    }


def authorization(review: Reviewed) -> Iterator[Risk]:
    if review.is_a("Sidecar.networking.istio.io"):
        old, new = review.both("spec.outboundTrafficPolicy.mode")
        if old == "REGISTRY_ONLY" != new:
            yield Risk(
                RiskRule.POLICY_OPEN_TO_ALL, "its workloads can reach every host", "keep REGISTRY_ONLY"
            )
    if not review.is_a("AuthorizationPolicy.security.istio.io") or (review.built_in and review.old is None):
        return
    old, new = (value or "ALLOW" for value in review.both("spec.action"))
    before, after = (items(side, "spec.rules") for side in (review.old, review.new))
    if new == "ALLOW" and any(
        not (at(rule, "from") or at(rule, "when")) and rule not in before for rule in after
    ):
        consequence = "a rule allows requests from every source"
        yield Risk(
            RiskRule.POLICY_OPEN_TO_ALL, consequence, "list the principals or namespaces that need access"
        )
    if (
        review.updated
        and old in ("DENY", "CUSTOM")
        and (new != old or any(rule not in after for rule in before))
    ):
        consequence = f"a {old} rule is removed or changed, so requests that it blocked may pass"
        yield Risk(RiskRule.POLICY_REMOVED, consequence, "check which requests the new rules match")
    if review.old is None and new == "ALLOW" and not after and not at(review.new, "spec.selector"):
        yield _DENIED
    yield from _reselected(review, "spec.selector")


def tls(review: Reviewed) -> Iterator[Risk]:
    if review.is_a("PeerAuthentication.security.istio.io"):
        before, after = (
            {path for path, fields in side.items() if fields.get("mode") in ("PERMISSIVE", "DISABLE")}
            for side in review.configurations
        )
        old, new = review.both("spec.mtls.mode")
        if (after - before and not (review.built_in and review.old is None)) or old == "STRICT" != new:
            yield Risk(
                RiskRule.MTLS_OPTIONAL, "its workloads accept plaintext connections", "use mode STRICT"
            )
    if review.built_in and review.old is None:
        return
    before, after = map(_unverified, review.configurations)
    for path in sorted(after - before):
        yield Risk(RiskRule.TLS_WEAKENED, f"{path} turns off TLS or its verification", "keep TLS turned on")
    for path in ("spec.TLS",) if review.is_a(REDIS) else ("spec.tls",) if review.is_a(_INGRESS) else ():
        old, new = review.both(path)
        if old and not new:
            yield Risk(RiskRule.TLS_WEAKENED, "clients connect without TLS", f"keep {path}")
    if review.is_a(_GATEWAY) and review.updated and _plaintext(review.new) and not _plaintext(review.old):
        yield Risk(
            RiskRule.TLS_WEAKENED, "the gateway serves requests without TLS", "use HTTPS or httpsRedirect"
        )


def _unverified(configuration: Mapping[str, Mapping[str, Any]]) -> set[str]:
    found = set()
    for path, fields in configuration.items():
        found |= {
            f"{path}.{key}"
            for key in ("insecureSkipVerify", "insecureSkipTLSVerify")
            if fields.get(key) in (True, "true")
        }
        if path.endswith(".tls") and fields.get("mode") == "DISABLE":
            found.add(f"{path}.mode")
    return found


def _plaintext(gateway: Manifest | None) -> bool:
    return any(not at(server, "tls") for server in items(gateway, "spec.servers"))


def routes(review: Reviewed) -> Iterator[Risk]:
    """Istio uses the first route that matches."""
    if not review.is_a(_VIRTUAL_SERVICE):
        return
    before, after = (_reachable(side) for side in (review.old, review.new))
    was_shadowed = items(review.old, "spec.http")[len(before) :]
    for name, route in list(labelled(items(review.new, "spec.http")))[len(after) :]:
        if route not in was_shadowed:
            yield Risk(
                RiskRule.ROUTE_SHADOWED,
                f"route {name} never matches because a catch-all route comes before it"
                + (", so the requests that it blocks now pass" * _blocks(route)),
                "move the catch-all route to the end",
                milder=None if _blocks(route) else Severity.WARNING,
            )
    blocked = [at(route, "match") for route in items(review.new, "spec.http") if _blocks(route)]
    for name, route in labelled(before):
        if _blocks(route) and at(route, "match") not in blocked:
            consequence = f"route {name} no longer blocks the same requests"
            yield Risk(RiskRule.ROUTE_SHADOWED, consequence, "make sure that those requests may pass")


def _reachable(service: Manifest | None) -> list[Any]:
    """The HTTP routes up to and including the first one that matches every request."""
    found = items(service, "spec.http")
    for index, route in enumerate(found):
        if any(each in ({}, {"uri": {"prefix": "/"}}) for each in items(route, "match") or [{}]):
            return found[: index + 1]
    return found


def _blocks(route: Any) -> bool:
    return number(route, "directResponse.status", 0) >= _CLIENT_ERROR

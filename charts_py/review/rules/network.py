"""Risks of opening or closing network paths, and of weakening TLS."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final, NamedTuple

from charts_py.contract.accessors import integer, named_entries, sequence, value_at
from charts_py.contract.exposure import exposure_of
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest
from charts_py.contract.risks import RiskRule
from charts_py.contract.selectors import restricts
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.connections.other_policies import unless_isolated_otherwise
from charts_py.review.model import NETWORK_POLICY, REDIS, ObjectReview
from charts_py.review.rule_registry import on_apply
from charts_py.validation.checks.route_backends import INGRESS, ISTIO_GATEWAY, VIRTUAL_SERVICE

_ANYWHERE: Final = frozenset({"0.0.0.0/0", "::/0"})
AUTHORIZATION_POLICY: Final = "AuthorizationPolicy.security.istio.io"
_CLIENT_ERROR: Final = 400
_TLS_FIELDS: Final = {REDIS: "spec.TLS", INGRESS: "spec.tls"}


@on_apply
def service_selector_or_port_changed(review: ObjectReview) -> Iterator[Finding]:
    if not (review.is_a("Service") and review.updated):
        return
    old, new = review.old_and_new("spec.selector")
    if old != new:
        consequence = "the selector changes, and the Service has no endpoints until matching pods are ready"
        yield Finding(RiskRule.ROUTE_REMOVED, consequence, "label the pods first")
    old_ports, new_ports = _ports(review.old), _ports(review.new)
    if old_ports - new_ports:
        consequence = f"the Service no longer listens on port {', '.join(sorted(old_ports - new_ports))}"
        yield Finding(RiskRule.ROUTE_REMOVED, consequence, "move the clients first")


def _ports(service: Manifest | None) -> set[str]:
    return {str(value_at(port, "port")) for port in sequence(service, "spec", "ports")}


@on_apply
def network_policy_opened_or_closed(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if not review.is_a(NETWORK_POLICY) or _is_new_built_in(review):
        return
    for direction, peers in (("ingress", "from"), ("egress", "to")):
        before, after = (_open_ports(side, direction, peers) for side in (review.old, review.new))
        if after - before and "all" not in before:
            ports = ", ".join(sorted(after - before))
            consequence = f"it allows {direction} {peers} every address on these ports: {ports}"
            yield Finding(
                RiskRule.POLICY_OPEN_TO_ALL, consequence, "list the networks or pods that need access"
            )
    if review.old is None:
        if not value_at(review.new, "spec", "podSelector") and not any(
            sequence(review.new, "spec", each) for each in ("ingress", "egress")
        ):
            yield _DENY_ALL_RISK
        return
    lost = directions(review.old) - directions(review.new)
    if lost:
        consequence = f"it no longer restricts {' or '.join(sorted(lost)).lower()} traffic"
        risk = Finding(RiskRule.POLICY_REMOVED, consequence, "keep policyTypes")
        yield unless_isolated_otherwise(risk, review.object.namespace, cluster)
    yield from _selector_risks(review, "spec.podSelector")


_DENY_ALL_RISK: Final = Finding(
    RiskRule.TRAFFIC_DENIED,
    "every pod of the namespace loses the traffic that no other policy allows",
    "make sure that other policies allow the traffic that those pods need",
)


def _is_new_built_in(review: ObjectReview) -> bool:
    """Return whether NovaCron adds the object, in which case the fleet file asks for its settings."""
    return review.built_in and review.old is None


def _selector_risks(review: ObjectReview, path: str) -> Iterator[Finding]:
    old, new = review.old_and_new(path)
    if review.updated and new and old != new:
        consequence = "the policy no longer applies to pods that only its old selector matched"
        yield Finding(
            RiskRule.POLICY_REMOVED, consequence, "check which pods match", severity=Severity.WARNING
        )


def _open_ports(policy: Manifest | None, direction: str, peers: str) -> set[str]:
    """Return the ports that a policy opens to every address. A rule without peers matches all addresses."""
    return {
        str(value_at(port, "port") or "all")
        for rule in sequence(policy, "spec", direction)
        if not sequence(rule, peers)
        or any(str(value_at(each, "ipBlock", "cidr")) in _ANYWHERE for each in sequence(rule, peers))
        for port in sequence(rule, "ports") or [{}]
    }


def directions(policy: Manifest | None) -> set[str]:
    return {direction for direction in ("Ingress", "Egress") if restricts(policy or {}, direction)}


@on_apply
def mesh_policy_opened_or_closed(review: ObjectReview) -> Iterator[Finding]:
    if review.is_a("Sidecar.networking.istio.io"):
        yield from _outbound_traffic_risks(review)
    elif review.is_a(AUTHORIZATION_POLICY) and not _is_new_built_in(review):
        yield from _authorization_risks(review)
        yield from _selector_risks(review, "spec.selector")


def _outbound_traffic_risks(review: ObjectReview) -> Iterator[Finding]:
    old, new = review.old_and_new("spec.outboundTrafficPolicy.mode")
    if old == "REGISTRY_ONLY" and new != old:
        yield Finding(RiskRule.POLICY_OPEN_TO_ALL, "its workloads can reach every host", "keep REGISTRY_ONLY")


class _Authorization(NamedTuple):
    """One version of an AuthorizationPolicy."""

    action: str
    rules: list[Any]
    has_selector: bool

    @classmethod
    def of(cls, policy: Manifest | None) -> _Authorization:
        return cls(
            action=value_at(policy, "spec", "action") or "ALLOW",
            rules=sequence(policy, "spec", "rules"),
            has_selector=bool(value_at(policy, "spec", "selector")),
        )

    def rules_that_allow_everyone(self) -> list[Any]:
        if self.action != "ALLOW":
            return []
        return [rule for rule in self.rules if not value_at(rule, "from") and not value_at(rule, "when")]

    def includes(self, other: _Authorization) -> bool:
        return self.action == other.action and all(rule in self.rules for rule in other.rules)

    def denies_whole_namespace(self) -> bool:
        """An ALLOW policy without rules matches no request, so Istio denies all of them."""
        return self.action == "ALLOW" and not self.rules and not self.has_selector


def _authorization_risks(review: ObjectReview) -> Iterator[Finding]:
    old = _Authorization.of(review.old)
    new = _Authorization.of(review.new)

    if any(rule not in old.rules for rule in new.rules_that_allow_everyone()):
        fix = "list the principals or namespaces that need access"
        yield Finding(RiskRule.POLICY_OPEN_TO_ALL, "a rule allows requests from every source", fix)

    if review.updated and old.action in ("DENY", "CUSTOM") and not new.includes(old):
        consequence = f"a {old.action} rule is removed or changed, so requests that it blocked may pass"
        yield Finding(RiskRule.POLICY_REMOVED, consequence, "check which requests the new rules match")

    if review.old is None and new.denies_whole_namespace():
        yield _DENY_ALL_RISK


@on_apply
def tls_weakened(review: ObjectReview) -> Iterator[Finding]:
    if _is_new_built_in(review):
        return

    if review.is_a("PeerAuthentication.security.istio.io") and _makes_mtls_optional(review):
        fix = "use mode STRICT once all of their clients are in the mesh"
        yield Finding(RiskRule.MTLS_OPTIONAL, "its workloads accept plaintext connections", fix)

    before, after = map(_insecure_tls_paths, review.changed_configurations)
    for path in sorted(after - before):
        yield Finding(
            RiskRule.TLS_WEAKENED, f"{path} turns off TLS or its verification", "keep TLS turned on"
        )

    for kind, path in _TLS_FIELDS.items():
        if review.is_a(kind) and review.turns_off(path):
            yield Finding(RiskRule.TLS_WEAKENED, "clients connect without TLS", f"keep {path}")

    if review.is_a(ISTIO_GATEWAY) and _starts_serving_plaintext(review):
        fix = "use HTTPS or httpsRedirect"
        yield Finding(RiskRule.TLS_WEAKENED, "the gateway serves requests without TLS", fix)


def _makes_mtls_optional(review: ObjectReview) -> bool:
    old_mode, new_mode = review.old_and_new("spec.mtls.mode")
    if old_mode == "STRICT" and new_mode != old_mode:
        return True

    # Each port can override the mode.
    before, after = map(_optional_mtls_paths, review.changed_configurations)
    return bool(after - before)


def _optional_mtls_paths(configuration: Mapping[str, Mapping[str, Any]]) -> set[str]:
    return {path for path, fields in configuration.items() if fields.get("mode") in ("PERMISSIVE", "DISABLE")}


def _insecure_tls_paths(configuration: Mapping[str, Mapping[str, Any]]) -> set[str]:
    paths = set()
    for path, fields in configuration.items():
        paths |= {
            f"{path}.{key}"
            for key in ("insecureSkipVerify", "insecureSkipTLSVerify")
            if fields.get(key) in (True, "true")
        }
        if path.endswith(".tls") and fields.get("mode") == "DISABLE":
            paths.add(f"{path}.mode")
    return paths


def _starts_serving_plaintext(review: ObjectReview) -> bool:
    return review.updated and _serves_plaintext(review.new) and not _serves_plaintext(review.old)


def _serves_plaintext(gateway: Manifest | None) -> bool:
    return any(not value_at(server, "tls") for server in sequence(gateway, "spec", "servers"))


@on_apply
def route_shadowed(review: ObjectReview) -> Iterator[Finding]:
    """Detect shadowed routes and changed blocking routes. Istio uses the first route that matches."""
    # The second route of a claim applies while the delegate of the first one is missing.
    if not review.is_a(VIRTUAL_SERVICE) or exposure_of(review.new) is not None:
        return
    before, after = (_reachable_routes(side) for side in (review.old, review.new))
    was_shadowed = sequence(review.old, "spec", "http")[len(before) :]
    for name, route in list(named_entries(sequence(review.new, "spec", "http")))[len(after) :]:
        if route not in was_shadowed:
            yield Finding(
                RiskRule.ROUTE_SHADOWED,
                f"route {name} never matches because a catch-all route comes before it"
                + (", so the requests that it blocks now pass" * _blocks_requests(route)),
                "move the catch-all route to the end",
                severity=Severity.DANGER if _blocks_requests(route) else Severity.WARNING,
            )
    blocked = [
        value_at(route, "match") for route in sequence(review.new, "spec", "http") if _blocks_requests(route)
    ]
    for name, route in named_entries(before):
        if _blocks_requests(route) and value_at(route, "match") not in blocked:
            consequence = f"route {name} no longer blocks the same requests"
            yield Finding(RiskRule.ROUTE_SHADOWED, consequence, "make sure that those requests may pass")


def _reachable_routes(service: Manifest | None) -> list[Any]:
    """Return the HTTP routes up to and including the first one that matches every request."""
    http_routes = sequence(service, "spec", "http")
    for index, route in enumerate(http_routes):
        if any(each in ({}, {"uri": {"prefix": "/"}}) for each in sequence(route, "match") or [{}]):
            return http_routes[: index + 1]
    return http_routes


def _blocks_requests(route: Any) -> bool:
    return integer(route, "directResponse", "status", default=0) >= _CLIENT_ERROR

"""The risk of `Mesh.expose`, which one object reports for all others. See `contract/exposure.py`."""

from __future__ import annotations

from collections.abc import Iterator

from charts_py.contract.accessors import mapping, text
from charts_py.contract.exposure import (
    WHOLE_HOST,
    Exposure,
    exposure_of,
    fallback_of,
    host_name,
    is_claim_part,
    is_fallback,
    is_host_part,
    is_route_part,
    route_name,
)
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.risks import RiskRule
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import POLICY_BINDING, ObjectReview
from charts_py.review.rule_registry import on_apply
from charts_py.review.rules.exposure import AUTHENTICATE_ADVICE, is_expected
from charts_py.validation.checks.route_backends import VIRTUAL_SERVICE, backends
lazy from charts_py.resources.mesh import host_policy


@on_apply
def service_published(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    """The route reports the risk, because a kept claim lets a route expose a Service on its own."""
    if not review.is_a(VIRTUAL_SERVICE):
        return
    if is_route_part(review.object):
        exposure = cluster.index(_exposures_by_route).get(review.object)
        services = _new_services(review)
    elif (exposure := exposure_of(review.new)) and exposure != exposure_of(review.old):
        if any(
            each.object == exposure.route and _new_services(each) for each in cluster.changed(VIRTUAL_SERVICE)
        ):
            return
        services = _services(cluster.get(exposure.route))
    else:
        return
    if exposure is not None and services:
        yield _exposed(exposure, services, review, cluster)


@on_apply
def service_published_by_fallback(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    """Report only what the route does not, as when an override of the team withholds a new claim's route."""
    if not review.is_a(VIRTUAL_SERVICE):
        return
    if is_fallback(review.object):
        claims = [each for each in cluster.remaining(VIRTUAL_SERVICE) if fallback_of(each) == review.object]
        services = _new_services(review)
    elif review.new and (fallback := fallback_of(review.new)) and fallback != fallback_of(review.old):
        claims, services = [review.new], _services(cluster.get(fallback))
    else:
        return
    for exposure in filter(None, map(exposure_of, claims)):
        if further := services - _services(cluster.get(exposure.route)):
            yield _exposed(exposure, further, review, cluster)


def _exposed(exposure: Exposure, services: set[str], review: ObjectReview, cluster: ClusterChange) -> Finding:
    consequence = f"{exposure} exposes {', '.join(sorted(services))} to clients outside the cluster"
    for other in cluster.index(_exposures_by_route).values():
        is_divided = (other.host, other.path) == (exposure.host, WHOLE_HOST)
        if is_divided and other.namespace != exposure.namespace:
            consequence += f", and takes that path from the namespace {other.namespace}"
    severity = Severity.WARNING if is_expected(review) else Severity.DANGER
    return Finding(RiskRule.SERVICE_EXPOSED, consequence, AUTHENTICATE_ADVICE, severity=severity)


def _exposures_by_route(cluster: ClusterChange) -> dict[ObjectId, Exposure]:
    return {each.route: each for each in map(exposure_of, cluster.remaining(VIRTUAL_SERVICE)) if each}


def _new_services(review: ObjectReview) -> set[str]:
    return _services(review.new) - _services(review.old)


def _services(route: Manifest | None) -> set[str]:
    if route is None:
        return set()
    return {f"port {each.port} of {each.service}" for _, each in backends(ObjectId.of(route), route)}


def ends_with_route(review: ObjectReview, cluster: ClusterChange) -> bool:
    """Return whether a deleted object only supports a route that no longer exists."""
    if is_fallback(review.object):
        return True  # It is a copy, and its route reports the removal.
    if is_claim_part(review.object) or (is_route_part(review.object) and not review.is_a(VIRTUAL_SERVICE)):
        return route_name(review.object) not in cluster.index(_remaining_route_names)
    if not is_host_part(review.object):
        return False
    # Each claim of a host reports its own route.
    claims = cluster.index(_exposures_by_route).values()
    return all(host_name(each.host) != review.object.name for each in claims)


def _remaining_route_names(cluster: ClusterChange) -> set[str]:
    identities = map(ObjectId.of, cluster.remaining(VIRTUAL_SERVICE))
    return {identity.name for identity in identities if is_route_part(identity)}


def protects_no_host(review: ObjectReview, cluster: ClusterChange) -> bool:
    """Return whether the policy for public hosts, or a binding of it, ends with the Gateways that it read."""
    if not review.built_in:
        return False
    bindings = [
        each
        for each in cluster.previous(POLICY_BINDING)
        if text(each, "spec", "policyName") == host_policy.NAME
    ]
    if review.is_a(POLICY_BINDING):
        bindings = [each for each in bindings if ObjectId.of(each) == review.object]
    elif review.object.name != host_policy.NAME:
        return False
    gateways = list(cluster.remaining("Gateway.networking.istio.io"))
    return bool(bindings) and not any(
        _reads(binding, gateway) for binding in bindings for gateway in gateways
    )


def _reads(binding: Manifest, gateway: Manifest) -> bool:
    reference = mapping(binding, "spec", "paramRef")
    required, actual = mapping(reference, "selector", "matchLabels"), mapping(gateway, "metadata", "labels")
    return reference.get("namespace") == ObjectId.of(gateway).namespace and required.items() <= actual.items()

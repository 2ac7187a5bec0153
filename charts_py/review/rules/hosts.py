"""Risks of starting or stopping to serve a host name to clients outside the cluster."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import sequence, string_set, text, value_at
from charts_py.contract.exposure import is_platform_half
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest
from charts_py.contract.risks import RiskRule
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import APPLICATION, ObjectReview
from charts_py.review.rule_registry import on_apply
from charts_py.review.rules.exposure import AUTHENTICATE_ADVICE, is_expected, is_private
from charts_py.validation.checks.route_backends import (
    GATEWAY_ROUTES,
    HTTP_PROXY,
    INGRESS,
    ISTIO_GATEWAY,
    VIRTUAL_SERVICE,
)

_DNS_ENDPOINT: Final = "DNSEndpoint.externaldns.k8s.io"
_POLICY: Final = "ValidatingAdmissionPolicy.admissionregistration.k8s.io"
_KINDS_WITH_HOSTS: Final = (
    INGRESS,
    ISTIO_GATEWAY,
    VIRTUAL_SERVICE,
    HTTP_PROXY,
    *GATEWAY_ROUTES,
    _DNS_ENDPOINT,
)
_DNS_OWNER: Final = ("spec", "source", "helm", "valuesObject", "txtOwnerId")


@on_apply
def served_hosts_reserved(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    """Synth rejects the fleet's own violations, but cannot see the objects that teams create elsewhere."""
    if review.adds(_POLICY, names.PUBLIC_HOSTS_POLICY) and any(cluster.previous(ISTIO_GATEWAY)):
        yield Finding(
            RiskRule.ACCESS_REVOKED,
            "teams can no longer create or change a Gateway or VirtualService that names a host of the API "
            "or of mesh.expose(), or that takes port 80 or 443 from the ingress gateway",
            "check their objects outside this fleet; see docs/guides/istio.md#give-a-service-a-public-host",
        )


@on_apply
def served_hosts_changed(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if not review.is_a(*_KINDS_WITH_HOSTS):
        return
    before, after = served_hosts(review, review.old), served_hosts(review, review.new)
    dropped, taken_over = cluster.index(_moved_hosts)
    scope = review.object.kind, review.object.namespace
    added = sorted(host for host in after - before if (scope, host) not in dropped)
    is_stock = review.built_in and review.old is None  # the fleet file names these hosts explicitly
    if added and not is_stock and not review.is_a(_DNS_ENDPOINT):
        # Another name for a backend that is already exposed admits no new clients.
        is_limited = (before and "*" not in added) or is_private(review)[1] or is_expected(review)
        yield Finding(
            RiskRule.SERVICE_EXPOSED,
            f"it accepts requests from outside the cluster for {', '.join(added)}",
            AUTHENTICATE_ADVICE,
            severity=Severity.WARNING if is_limited else Severity.DANGER,
        )
    lost = sorted(host for host in before - after if (scope, host) not in taken_over)
    if lost:
        yield Finding(
            RiskRule.ROUTE_REMOVED, f"it no longer serves {', '.join(lost)}", "move the clients first"
        )


@on_apply
def dns_owner_changed(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    """Yield a risk if a cluster's external-dns gets another owner ID, as when its region is renamed."""
    owner = value_at(review.new, *_DNS_OWNER) if review.is_a(APPLICATION) else None
    if not owner:
        return
    if review.old is not None:
        predecessors = [review.old]
    else:
        destination = value_at(review.new, "spec", "destination")
        removed = [other.old for other in cluster.changed(APPLICATION) if other.old and other.new is None]
        predecessors = [old for old in removed if value_at(old, "spec", "destination") == destination]
    previous = {str(value_at(old, *_DNS_OWNER)) for old in predecessors if value_at(old, *_DNS_OWNER)}
    if previous and str(owner) not in previous:
        yield Finding(
            RiskRule.DNS_OWNER_CHANGED,
            f"external-dns no longer updates or deletes the records that it created as {min(previous)}",
            f"set txtOwnerId to {min(previous)} in the region's addOns.externalDns.values.external-dns",
        )


_ScopedHosts = set[tuple[tuple[str, str], str]]
"""Host names, each with the kind and namespace of the object that serves it."""


def _moved_hosts(cluster: ClusterChange) -> tuple[_ScopedHosts, _ScopedHosts]:
    """Return the hosts that an object stops serving, and those that an object starts serving."""
    dropped: _ScopedHosts = set()
    added: _ScopedHosts = set()
    for review in cluster.changed(*_KINDS_WITH_HOSTS):
        scope = review.object.kind, review.object.namespace
        before, after = served_hosts(review, review.old), served_hosts(review, review.new)
        # A host that was served only to some clients is still exposed by the object that takes it over.
        if not is_private(review)[0]:
            dropped |= {(scope, host) for host in before - after}
        added |= {(scope, host) for host in after - before}
    return dropped, added


def served_hosts(review: ObjectReview, manifest: Manifest | None) -> set[str]:
    """Return the host names that a version of the object serves to clients outside the cluster."""
    names: set[str] = set()
    if manifest is not None and is_platform_half(manifest):
        return names  # It serves nothing without a route, which `claims.py` reports.
    if review.is_a(INGRESS):
        names = {str(value_at(rule, "host") or "*") for rule in sequence(manifest, "spec", "rules")}
        names |= {"*"} if value_at(manifest, "spec", "defaultBackend") else set()
    elif review.is_a(ISTIO_GATEWAY):
        for server in sequence(manifest, "spec", "servers"):
            names |= string_set(server, "hosts")
    elif review.is_a(VIRTUAL_SERVICE) and string_set(manifest, "spec", "gateways") - {"mesh"}:
        names = string_set(manifest, "spec", "hosts")
    elif review.is_a(HTTP_PROXY):
        names = {text(manifest, "spec", "virtualhost", "fqdn")} - {""}
    elif review.is_a(*GATEWAY_ROUTES):
        # A route whose parent is a Service configures the mesh, and no gateway.
        if any(value_at(parent, "kind") != "Service" for parent in sequence(manifest, "spec", "parentRefs")):
            names = string_set(manifest, "spec", "hostnames") or {"*"}
    elif review.is_a(_DNS_ENDPOINT):
        names = {str(value_at(endpoint, "dnsName")) for endpoint in sequence(manifest, "spec", "endpoints")}
    return names

"""The rule for the backends of Gateway API and Traefik routes."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from charts_py.contract.accessors import text
from charts_py.contract.finding import Finding
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rule import RuleSeverity, rule
from charts_py.validation.checks.rules.network import check_service_port

_GATEWAY_ROUTES: Final = " ".join(
    f"{protocol}Route.gateway.networking.k8s.io" for protocol in ("HTTP", "GRPC", "TCP", "TLS", "UDP")
)
_TRAEFIK_ROUTES: Final = " ".join(
    f"IngressRoute{protocol}.traefik.io IngressRoute{protocol}.traefik.containo.us"
    for protocol in ("", "TCP", "UDP")
)
_BACKENDS: Final = {
    _GATEWAY_ROUTES: "spec.rules[].backendRefs[]",
    _TRAEFIK_ROUTES: "spec.routes[].services[]",
}


@rule("route-backend-missing", RuleSeverity.ADVICE)
def route_backend_missing(view: ClusterView) -> Iterator[Finding]:
    """Every Gateway API route and Traefik IngressRoute points to an existing Service port."""
    for kinds, path in _BACKENDS.items():
        for route, field, backend in view.fields(kinds, path):
            name = text(backend, "name")
            is_service = text(backend, "kind") in ("", "Service") and not text(backend, "group")
            # In Traefik, NAME@PROVIDER is defined outside Kubernetes.
            if not name or not is_service or "@" in name:
                continue

            namespace = text(backend, "namespace") or route.namespace
            is_alias = text(view.get("Service", namespace, name), "spec", "type") == "ExternalName"
            port = None if is_alias else backend.get("port")
            yield from check_service_port(view, route, field, (namespace, name), port)

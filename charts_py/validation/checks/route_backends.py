"""Read the Services to which each kind of route sends its requests."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final, NamedTuple

from charts_py.contract.accessors import entries, mapping, text, walk
from charts_py.contract.manifest import Manifest, ObjectId, object_id, qualified_kind

GATEWAY_GROUP: Final = "gateway.networking.k8s.io"
GATEWAY_ROUTES: Final = tuple(
    f"{protocol}Route.{GATEWAY_GROUP}" for protocol in ("HTTP", "GRPC", "TCP", "TLS", "UDP")
)
LISTENER_SETS: Final = (f"ListenerSet.{GATEWAY_GROUP}", "XListenerSet.gateway.networking.x-k8s.io")
HTTP_PROXY: Final = "HTTPProxy.projectcontour.io"
INGRESS: Final = "Ingress.networking.k8s.io"
ISTIO_GATEWAY: Final = "Gateway.networking.istio.io"
MESH: Final = "mesh"
"""The reserved gateway name that means every sidecar."""
VIRTUAL_SERVICE: Final = "VirtualService.networking.istio.io"
TRAEFIK_ROUTES: Final = tuple(
    f"IngressRoute{protocol}.traefik.{domain}"
    for protocol in ("", "TCP", "UDP")
    for domain in ("io", "containo.us")
)
_PATHS: Final = {
    **dict.fromkeys(GATEWAY_ROUTES, "spec.rules[].backendRefs[]"),
    **dict.fromkeys(TRAEFIK_ROUTES, "spec.routes[].services[]"),
    HTTP_PROXY: "spec.routes[].services[] spec.tcpproxy.services[]",
    INGRESS: "spec.defaultBackend.service spec.rules[].http.paths[].backend.service",
    VIRTUAL_SERVICE: "spec.http|tls|tcp[].route[].destination",
}
ROUTE_KINDS: Final = tuple(_PATHS)


class Backend(NamedTuple):
    service: ObjectId
    port: str | int | None
    """The name or number of a port of the Service, or None for any."""


def backends(route: ObjectId, manifest: Manifest | None) -> Iterator[tuple[str, Backend]]:
    """Yield each backend that is a Service, with its field."""
    for field, entry in entries(manifest, _PATHS[qualified_kind(route)]):
        if qualified_kind(route) == VIRTUAL_SERVICE:
            # Istio expands only a name without dots.
            name, _, namespace = text(entry, "host").removesuffix(".svc.cluster.local").partition(".")
        else:
            name, namespace = text(entry, "name"), text(entry, "namespace")
        is_service = text(entry, "kind") in ("", "Service") and not text(entry, "group")
        # In Traefik, NAME@PROVIDER is defined outside Kubernetes.
        if name and is_service and "@" not in name:
            service = object_id("Service", namespace or route.namespace, name)
            yield field, Backend(service, _port(entry))


def _port(entry: Mapping[str, Any]) -> str | int | None:
    port = mapping(entry, "port").get("name") or mapping(entry, "port").get("number") or entry.get("port")
    return port if isinstance(port, str | int) else None


def parent_gateway(route: ObjectId, parent: Mapping[str, Any]) -> ObjectId | None:
    """Return the Gateway or ListenerSet of a parent reference, or None for a mesh's Service, for example."""
    kind = f"{text(parent, 'kind') or 'Gateway'}.{parent.get('group', GATEWAY_GROUP)}"
    if kind not in (f"Gateway.{GATEWAY_GROUP}", *LISTENER_SETS):
        return None
    return object_id(kind, text(parent, "namespace") or route.namespace, text(parent, "name"))


def delegates(route: ObjectId, manifest: Manifest) -> dict[str, ObjectId]:
    """Return the VirtualServices to which a VirtualService delegates routes, by their fields."""
    return {
        field: object_id(VIRTUAL_SERVICE, text(entry, "namespace") or route.namespace, text(entry, "name"))
        for field, entry in entries(manifest, "spec.http[].delegate")
        if text(entry, "name")
    }


def istio_gateways(route: ObjectId, manifest: Manifest) -> dict[str, ObjectId]:
    """Return the Gateways of a VirtualService by their fields. Other routes have none."""
    gateways = {}
    for field, entry in walk(manifest, "spec.gateways[]"):
        if qualified_kind(route) == VIRTUAL_SERVICE and isinstance(entry, str) and entry != MESH:
            namespace, _, name = entry.rpartition("/")
            gateways[field] = object_id(ISTIO_GATEWAY, namespace or route.namespace, name)
    return gateways

"""Objects of each kind that serves a host and path."""

from tests.fakes.reviewed_change import manifest

HOST = "pay.example.com"


def ingress(host=HOST, path="/", *, namespace="shop", name="public", gateway="internal"):
    backend = {"resource": {"apiGroup": "example.com", "kind": "Bucket", "name": "pages"}}
    rule = {"host": host, "http": {"paths": [{"path": path, "pathType": "Prefix", "backend": backend}]}}
    spec = {"ingressClassName": gateway, "rules": [rule]}
    return manifest("Ingress.networking.k8s.io", name, {"spec": spec}, namespace=namespace)


def http_route(host=HOST, path=None, *, namespace="shop", **parent):
    spec = {
        "parentRefs": [{"name": "internal", "namespace": "edge", **parent}],
        "hostnames": [host] if host else [],
        "rules": [{"matches": [{"path": {"value": path}}]} if path else {}],
    }
    return manifest("HTTPRoute.gateway.networking.k8s.io", "public", {"spec": spec}, namespace=namespace)


def virtual_service(host=HOST, *, namespace="shop", gateway="edge/internal", **uri):
    rule = {"directResponse": {"status": 200}} | ({"match": [{"uri": uri}]} if uri else {})
    spec = {"hosts": [host], "gateways": [gateway], "http": [rule]}
    return manifest("VirtualService.networking.istio.io", "public", {"spec": spec}, namespace=namespace)

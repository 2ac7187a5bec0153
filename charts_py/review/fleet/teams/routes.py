"""The risk of a team serving a host and path that another Application in its cluster also serves.

The rule ignores headers, methods and routes inside a mesh, and does not evaluate regular expressions.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import Final

from charts_py.contract.accessors import mappings, string_set, text, value_at
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.risks import RiskRule
from charts_py.review.region_objects import RegionObjects
from charts_py.validation.checks.route_backends import INGRESS, VIRTUAL_SERVICE

_MAX_LISTED: Final = 5
_ANY_HOST: Final = "*"


@dataclass(frozen=True, kw_only=True)
class Route:
    """A host and path that an object serves to clients outside the cluster."""

    host: str
    path: str
    gateway: str
    """The ingress class or gateway of a route for any host. For a named host, DNS selects the gateway."""
    matches_one_label: bool
    """Whether a wildcard stands for exactly one DNS label, as in an Ingress."""

    @classmethod
    def of(cls, host: str, path: str, gateway: str, *, matches_one_label: bool = False) -> Route:
        host = host.lower() or _ANY_HOST
        # Controllers write the prefix /api as /api/, /api/* or /api/.* too.
        prefix = path.removesuffix(".*").removesuffix("*").rstrip("/")
        return cls(
            host=host,
            path=prefix or "/",
            gateway=gateway if host == _ANY_HOST else "",
            matches_one_label=matches_one_label,
        )

    def overlaps(self, other: Route) -> bool:
        if (self.path, self.gateway) != (other.path, other.gateway):
            return False
        return self._serves(other.host) or other._serves(self.host)

    def _serves(self, host: str) -> bool:
        if not self.host.startswith("*."):
            return host == self.host
        domain = self.host.removeprefix("*.")
        return host.partition(".")[2] == domain if self.matches_one_label else host.endswith(f".{domain}")


def _ingress_routes(ingress: Manifest) -> Iterator[Route]:
    annotated_class = text(ingress, "metadata", "annotations", "kubernetes.io/ingress.class")
    gateway = text(ingress, "spec", "ingressClassName") or annotated_class
    rules = mappings(ingress, "spec", "rules")
    has_default_backend = bool(value_at(ingress, "spec", "defaultBackend"))
    if has_default_backend and not rules:
        yield Route.of(_ANY_HOST, "/", gateway)

    for rule in rules:
        paths = [text(entry, "path") for entry in mappings(rule, "http", "paths")]
        for path in [*paths, "/"] if has_default_backend else paths:
            yield Route.of(text(rule, "host"), path, gateway, matches_one_label=True)


def _http_routes(route: Manifest) -> Iterator[Route]:
    paths = []
    # The API server defaults both lists to one entry that matches every path.
    for rule in mappings(route, "spec", "rules") or [{}]:
        paths += [text(match, "path", "value") for match in mappings(rule, "matches") or [{}]]

    for parent in mappings(route, "spec", "parentRefs"):
        if text(parent, "kind") == "Service":
            continue
        namespace = text(parent, "namespace") or text(route, "metadata", "namespace")
        listener = f"{namespace}/{text(parent, 'name')}/{text(parent, 'sectionName')}"
        for host in string_set(route, "spec", "hostnames") or {_ANY_HOST}:
            yield from (Route.of(host, path, listener) for path in paths)


def _virtual_service_routes(service: Manifest) -> Iterator[Route]:
    paths = []
    for rule in mappings(service, "spec", "http"):
        for match in mappings(rule, "match") or [{}]:
            uri = value_at(match, "uri")
            paths.append(text(uri, "exact") or text(uri, "prefix") or text(uri, "regex"))

    for name in string_set(service, "spec", "gateways") - {"mesh"}:
        gateway = name if "/" in name else f"{text(service, 'metadata', 'namespace')}/{name}"
        for host in string_set(service, "spec", "hosts"):
            yield from (Route.of(host, path, gateway) for path in paths)


_READERS: Final = {
    INGRESS: _ingress_routes,
    "HTTPRoute.gateway.networking.k8s.io": _http_routes,
    VIRTUAL_SERVICE: _virtual_service_routes,
}
ROUTE_KINDS: Final = tuple(_READERS)


def routes_of(manifest: Manifest | None) -> set[Route]:
    if manifest is None:
        return set()
    read = _READERS.get(qualified_kind(ObjectId.of(manifest)))
    return set(read(manifest)) if read else set()


def cluster_routes(objects: RegionObjects) -> dict[ObjectId, set[Route]]:
    routes = {}
    for kind in ROUTE_KINDS:
        for manifest in objects.of_kind(kind.partition(".")[0]):
            routes[ObjectId.of(manifest)] = routes_of(manifest)
    return routes


def shared_route_risks(added: Collection[Route], others: Mapping[ObjectId, set[Route]]) -> Iterator[Finding]:
    """Yield a risk for each object of another Application that serves one of the `added` routes."""
    for identity, routes in others.items():
        shared = {route.host + route.path for route in added if any(map(route.overlaps, routes))}
        if shared:
            yield Finding(
                RiskRule.ROUTE_SHARED,
                f"{identity} of another Application also serves "
                f"{join_truncated(sorted(shared), _MAX_LISTED)}, so requests can reach the wrong team",
                "use another host or path, or remove the other route in the same change",
            )

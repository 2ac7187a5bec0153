"""A rule for VirtualServices that compete for a host.

A gateway merges the VirtualServices for a host, but a sidecar uses only one per HTTP port. It prefers one
that is exported to its namespace by name, first from that namespace and then from others, to one that is
exported everywhere. Among equals, the oldest wins, which Git does not show. See `SelectVirtualServices` in
Istio's pilot/pkg/model.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import mappings, number, texts
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId, object_id
from charts_py.resources.mesh.routes import sidecar_routes_name
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.route_backends import MESH, VIRTUAL_SERVICE
from charts_py.validation.checks.rule import RuleSeverity, rule, violation
from charts_py.validation.checks.rules.mesh import CLUSTER_DOMAIN

_BUILT_IN: Final = frozenset(
    object_id(VIRTUAL_SERVICE, names.NAMESPACE, sidecar_routes_name(service))
    for service in (names.API, names.CONSENSUS_CLIENT)
)


@dataclass(frozen=True, kw_only=True)
class _SidecarRoutes:
    owner: ObjectId
    exports: frozenset[str]
    """Two VirtualServices that share an entry have the same precedence in some namespace."""
    ports: frozenset[int | None]
    """None stands for every port."""

    def competes_with(self, other: _SidecarRoutes) -> bool:
        shares_port = None in self.ports | other.ports or bool(self.ports & other.ports)
        return self.owner != other.owner and shares_port and bool(self.exports & other.exports)


@rule("virtual-service-host-shared", RuleSeverity.ADVICE)
def virtual_service_host_shared(view: ClusterView) -> Iterator[Finding]:
    """No two VirtualServices for sidecars route the same host and HTTP port with the same precedence."""
    by_host: dict[str, list[_SidecarRoutes]] = {}
    # NovaCron's VirtualServices come first, so that the finding is about the user's.
    for identity, manifest in sorted(
        view.of_kinds(VIRTUAL_SERVICE), key=lambda each: each[0] not in _BUILT_IN
    ):
        routes = _SidecarRoutes(owner=identity, exports=_exports(identity, manifest), ports=_ports(manifest))
        if not routes.ports:
            continue
        for position, name in enumerate(texts(manifest, "spec", "hosts")):
            is_short = "." not in name and name != "*"
            host = f"{name}.{identity.namespace}.{CLUSTER_DOMAIN}" if is_short else name
            earlier = by_host.setdefault(host.lower(), [])
            if rival := next(filter(routes.competes_with, earlier), None):
                yield violation(identity, f"spec.hosts[{position}]", _message(host, routes, rival.owner))
            earlier.append(routes)


def _message(host: str, routes: _SidecarRoutes, rival: ObjectId) -> str:
    fix = "Merge the two"
    if rival in _BUILT_IN:
        fix = f"Remove this one and change {rival.name} with a patch"
    if "*" in routes.exports:
        fix += ", or list the namespaces that should use this one in its exportTo"
    return (
        f"VirtualService {rival.namespace}/{rival.name} also routes {host} for sidecars, which use only the "
        f"older of the two and ignore the other's routes, timeouts and retries. {fix}."
    )


def _exports(identity: ObjectId, manifest: Manifest) -> frozenset[str]:
    targets = texts(manifest, "spec", "exportTo") or ["*"]
    if "*" in targets:
        return frozenset({"*"})
    if "~" in targets:
        return frozenset()
    own = f"./{identity.namespace}"
    return frozenset(own if target in (".", identity.namespace) else target for target in targets)


def _ports(manifest: Manifest) -> frozenset[int | None]:
    """Return the ports for which the VirtualService has HTTP routes in sidecars."""
    if MESH not in (texts(manifest, "spec", "gateways") or [MESH]):
        return frozenset()
    ports = set()
    for route in mappings(manifest, "spec", "http"):
        for match in mappings(route, "match") or [{}]:
            if MESH in (texts(match, "gateways") or [MESH]):
                ports.add(number(match, "port") or None)
    return frozenset(ports)

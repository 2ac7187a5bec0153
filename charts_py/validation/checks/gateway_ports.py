"""Report a Gateway port that the Service of the Istio add-on lacks. This needs the fleet file."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from charts_py.contract.accessors import mappings, walk
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.resources.argocd.add_ons import installed_add_ons
from charts_py.resources.mesh import ingress
from charts_py.validation.checks.rule import Rule, RuleSeverity

RULE: Final = Rule(
    "gateway-port-missing",
    RuleSeverity.REFERENCE,
    "Every port of a Gateway for the Istio add-on's ingress gateway is a port of that gateway's Service.",
)

_DEFAULT_PORTS: Final = ({"port": 80}, {"port": 443})


def findings(region: Region, manifests: Iterable[Manifest]) -> Iterator[Finding]:
    gateways = [each for each in manifests if ingress.configures_gateway(region, each)]
    if not gateways or "istio" not in installed_add_ons(region):
        return

    ports = mappings(ingress.chart_values(region), "service", "ports") or _DEFAULT_PORTS
    # Istio also accepts the pod's port.
    known = [port.get(key) for port in ports for key in ("port", "targetPort")]
    for gateway in gateways:
        for field, number in walk(gateway, "spec.servers[].port.number"):
            if number not in known:
                problem = f"the Service {ingress.gateway_name(region)} has no port {number} for its clients"
                listed = " or ".join(str(port.get("port")) for port in ports)
                fix = f"use port {listed}, or list all ports in addOns.istio.values.gateway.service.ports"
                identity = ObjectId.of(gateway)
                yield Finding(RULE.id, problem, fix, cluster=region.path, object=identity, field=field)

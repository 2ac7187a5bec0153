"""Report a hand-written route whose Service shuts the Istio add-on's gateway out. This needs the fleet file.

A route of `expose` needs no such check, because the call adds the policies.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.resources.argocd.add_ons import installed_add_ons
from charts_py.resources.mesh import exposure_policies, ingress
from charts_py.resources.mesh.exposures import Backend, BackendError, backend_of
from charts_py.validation.checks.route_backends import backends, istio_gateways
from charts_py.validation.checks.rule import Rule, RuleSeverity
from charts_py.validation.checks.rules.public_hosts import is_platform_gateway
from charts_py.validation.network_policies import Labels, Pods, Policies, Port

RULE: Final = Rule(
    "gateway-backend-blocked",
    RuleSeverity.REFERENCE,
    "NetworkPolicies and AuthorizationPolicies let the Istio add-on's ingress gateway reach each Service "
    "behind a hand-written Gateway.",
)

_FIX: Final = f"admit the gateway's pods in {names.ISTIO_NAMESPACE}, or call app.core.mesh.expose instead"


def findings(region: Region, manifests: Sequence[Manifest]) -> Iterator[Finding]:
    gateways = {
        ObjectId.of(each)
        for each in manifests
        if ingress.configures_gateway(region, each) and not is_platform_gateway(each)
    }
    if not gateways or "istio" not in installed_add_ons(region):
        return

    by_id = {ObjectId.of(each): each for each in manifests}
    for identity, route in by_id.items():
        if gateways.isdisjoint(istio_gateways(identity, route).values()):
            continue
        for field, target in backends(identity, route):
            try:
                backend = backend_of(by_id[target.service], target.port)
            except KeyError, BackendError:
                continue  # Other rules report a missing Service or port.
            for kind in dict.fromkeys(_blocking_kinds(region, backend, manifests)):
                problem = f"{kind} block the gateway's requests to port {backend.port} of {backend.service}"
                yield Finding(RULE.id, problem, _FIX, cluster=region.path, object=identity, field=field)


def _blocking_kinds(region: Region, backend: Backend, manifests: Sequence[Manifest]) -> Iterator[str]:
    namespace = backend.service.namespace
    gateway = _pods(names.ISTIO_NAMESPACE, Labels(ingress.gateway_labels(region), is_partial=True))
    policies = Policies(each for each in manifests if each["kind"] == "NetworkPolicy")
    for served in exposure_policies.served_pods(backend, manifests):
        pods, ports = _pods(namespace, Labels(served.labels, is_partial=True)), [Port(served.port, None)]
        if policies.block(pods, "Ingress", gateway, ports) or policies.block(gateway, "Egress", pods, ports):
            yield "NetworkPolicies"
        if exposure_policies.denies_gateway(region, manifests, namespace, served):
            yield "AuthorizationPolicies"


def _pods(namespace: str, pod_labels: Labels) -> Pods:
    namespace_labels = Labels({labels.NAMESPACE_NAME: namespace}, is_partial=True)
    return Pods(namespace=namespace, namespace_labels=namespace_labels, labels=pod_labels)

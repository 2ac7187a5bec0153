"""Generate the policies that let the ingress gateway reach an exposed Service.

The first policy that selects a pod denies all of its other traffic. Each policy is therefore generated only
if another one already restricts the same pods.

An AuthorizationPolicy that already admits some of the gateway's requests is not widened.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from typing import Any, Final, Literal, NamedTuple

from charts_py.contract import labels, names, selectors
from charts_py.contract.accessors import mapping, mappings, string_map, text, texts, walk
from charts_py.contract.exposure import Exposure
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.region import Region
from charts_py.contract.workload_kinds import LONG_RUNNING, WORKLOAD_KINDS
from charts_py.resources.mesh.exposures import COMPONENT, Backend
from charts_py.resources.mesh.ingress import gateway_labels, gateway_name
from charts_py.resources.mesh.mesh import TRUST_DOMAIN
from charts_py.resources.network import policies

_SERVERS: Final = ("Pod", *LONG_RUNNING)
KINDS: Final = ("NetworkPolicy", "AuthorizationPolicy", *(kind.partition(".")[0] for kind in _SERVERS))
"""The kinds that decide which policies an exposure needs."""


class ServedPods(NamedTuple):
    labels: Mapping[str, str]
    selector: Mapping[str, str]
    port: int | None
    """The number of the Service's target port, if a manifest shows it."""


def manifests(
    region: Region, exposure: Exposure, backend: Backend, objects: Sequence[Manifest], *, ingress: bool | None
) -> list[Manifest]:
    """Return the policies of one exposure.

    Args:
        objects: The app's objects of `KINDS`, except those of exposures.
        ingress: Whether the pods get a NetworkPolicy. With None, they do if another one isolates them.
    """
    result = []
    if _is_isolated(objects, names.ISTIO_NAMESPACE, gateway_labels(region), "Egress"):
        result.append(_gateway_egress(region, exposure))

    served = list(served_pods(backend, objects))
    isolated = [each for each in served if _is_isolated(objects, exposure.namespace, each.labels, "Ingress")]
    if ingress is not None:
        isolated = served if ingress else []
    for name, selector in _selectors(exposure, backend, isolated, served):
        gateway = policies.pod_peer(names.ISTIO_NAMESPACE, {"istio": region.service_mesh.gateway})
        rule = {"from": [gateway], "ports": [{"protocol": "TCP", "port": backend.target_port}]}
        spec = {"podSelector": selector, "policyTypes": ["Ingress"], "ingress": [rule]}
        result.append(_policy("networking.k8s.io/v1", "NetworkPolicy", exposure.namespace, name, spec))

    denying = [each for each in served if denies_gateway(region, objects, exposure.namespace, each)]
    for name, selector in _selectors(exposure, backend, denying, served):
        # As for the API, the name of the gateway's ServiceAccount depends on how it was installed.
        allowed: dict[str, Any] = {"from": [{"source": {"namespaces": [names.ISTIO_NAMESPACE]}}]}
        if ports := sorted({str(each.port) for each in denying if each.port}):
            allowed["to"] = [{"operation": {"ports": ports}}]
        spec = {"selector": selector, "action": "ALLOW", "rules": [allowed]}
        result.append(_policy("security.istio.io/v1", "AuthorizationPolicy", exposure.namespace, name, spec))
    return result


def _gateway_egress(region: Region, exposure: Exposure) -> Manifest:
    """Allow the whole namespace, because this policy does not follow the labels of the team's releases."""
    namespace = {"namespaceSelector": {"matchLabels": {labels.NAMESPACE_NAME: exposure.namespace}}}
    spec = {
        "podSelector": {"matchLabels": {"istio": region.service_mesh.gateway}},
        "policyTypes": ["Egress"],
        "egress": [{"to": [namespace]}],
    }
    name = exposure.claim.name
    return policies.network_policy(name, namespace=names.ISTIO_NAMESPACE, component=COMPONENT, spec=spec)


def served_pods(backend: Backend, objects: Sequence[Manifest]) -> Iterator[ServedPods]:
    """Yield the pods of each workload behind the Service. An operator's pods are known by its selector."""
    if not backend.selector:
        return
    target = backend.target_port
    number = target if isinstance(target, int) else None

    is_known = False
    for workload in objects:
        identity = ObjectId.of(workload)
        if qualified_kind(identity) not in _SERVERS or identity.namespace != backend.service.namespace:
            continue
        template = mapping(workload, *WORKLOAD_KINDS[qualified_kind(identity)].template)
        pod_labels = string_map(template, "metadata", "labels")
        if backend.selector.items() <= pod_labels.items():
            is_known = True
            ports = [port for _, port in walk(template, "spec.containers[].ports[]")]
            named = next((port.get("containerPort") for port in ports if text(port, "name") == target), None)
            selector = {**backend.selector, **string_map(workload, "spec", "selector", "matchLabels")}
            yield ServedPods(pod_labels, selector, number or named)
    if not is_known:
        yield ServedPods(backend.selector, backend.selector, number)


def _selectors(
    exposure: Exposure, backend: Backend, restricted: Sequence[ServedPods], served: Sequence[ServedPods]
) -> Iterator[tuple[str, selectors.Selector]]:
    """Yield the name and selector of each policy. They must not select the Service's unrestricted pods."""
    if restricted and len(restricted) == len(served):
        yield exposure.route.name, selectors.from_labels(backend.selector)
        return
    for position, pods in enumerate(restricted, start=1):
        yield f"{exposure.route.name}-{position}", selectors.from_labels(pods.selector)


def _is_isolated(
    objects: Sequence[Manifest],
    namespace: str,
    pod_labels: Mapping[str, str],
    direction: Literal["Ingress", "Egress"],
) -> bool:
    return any(
        policy["kind"] == "NetworkPolicy"
        and ObjectId.of(policy).namespace == namespace
        and selectors.restricts(policy, direction)
        and selectors.matches(mapping(policy, "spec", "podSelector"), pod_labels)
        for policy in objects
    )


def denies_gateway(region: Region, objects: Sequence[Manifest], namespace: str, pods: ServedPods) -> bool:
    """Return whether ALLOW policies apply to the pods, and none of them lets any gateway request pass.

    A rule that lets some pass, such as those with a valid JWT, is a decision that a wider rule would undo.
    """
    applying = [
        policy
        for policy in objects
        if policy["kind"] == "AuthorizationPolicy"
        and ObjectId.of(policy).namespace in (namespace, names.ISTIO_NAMESPACE)
        and text(policy, "spec", "action") in ("", "ALLOW")
        and {"targetRef", "targetRefs"}.isdisjoint(mapping(policy, "spec"))
        and selectors.matches(mapping(policy, "spec", "selector"), pods.labels)
    ]
    rules = [rule for policy in applying for rule in mappings(policy, "spec", "rules")]
    return bool(applying) and not any(_may_admit_gateway(region, rule, pods.port) for rule in rules)


def _may_admit_gateway(region: Region, rule: Mapping[str, Any], port: int | None) -> bool:
    namespace, account = names.ISTIO_NAMESPACE, gateway_name(region)
    # The Helm chart and istioctl name the ServiceAccount differently.
    accounts = (account, f"{account}-service-account")
    identities = {
        "namespaces": [namespace],
        "serviceAccounts": [f"{namespace}/{each}" for each in accounts],
        "principals": [f"{TRUST_DOMAIN}/ns/{namespace}/sa/{each}" for each in accounts],
    }

    def matches_source(peer: Mapping[str, Any]) -> bool:
        return all(
            any(fnmatchcase(value, pattern) for pattern in texts(peer, "source", key) for value in values)
            for key, values in identities.items()
            if texts(peer, "source", key)
        )

    def matches_port(target: Mapping[str, Any]) -> bool:
        ports = texts(target, "operation", "ports")
        return port is None or not ports or str(port) in ports

    sources, targets = mappings(rule, "from") or [{}], mappings(rule, "to") or [{}]
    return any(map(matches_source, sources)) and any(map(matches_port, targets))


def _policy(api_version: str, kind: str, namespace: str, name: str, spec: Mapping[str, Any]) -> Manifest:
    metadata = {"name": name, "namespace": namespace}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}

"""Generate a region's Istio objects for mutual TLS, authorization and telemetry, if the mesh is enabled.

The sidecars log only responses with a code of 400 or higher.
"""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.access.flows import FLOWS, WORKLOADS, Flow, Workload
from charts_py.contract.access.ports import SIDECAR_METRICS
from charts_py.contract.accessors import mappings, texts
from charts_py.contract.labels import INJECT
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.admission import forbid_unless, match_writes, validating_policy
from charts_py.resources.backup.backup import included_namespaces
from charts_py.resources.mesh import client_identity, host_policy, proxy_timeouts
from charts_py.resources.mesh import traffic as mesh_traffic
from charts_py.resources.mesh.sidecar import bypass_ports, in_mesh
from charts_py.resources.objects import add_on
from charts_py.resources.patch import patched

TRUST_DOMAIN: Final = "cluster.local"

_object: Final = partial(add_on, component="mesh")
_policy: Final = partial(_object, "security.istio.io/v1")
NAMESPACES: Final = (names.NAMESPACE, names.SYSTEM_NAMESPACE)


def manifests(region: Region) -> list[Manifest]:
    if not region.service_mesh.enabled:
        return []
    objects = [*security_policies(region), *mesh_traffic.manifests(region), _telemetry()]
    objects += proxy_timeouts.manifests(region)
    objects += client_identity.manifests()
    objects += host_policy.manifests(region)
    if region.backup.recovering:
        objects += _injection_policy(region)
    return objects


def _injection_policy(region: Region) -> list[Manifest]:
    """Return a policy that holds back the pods that request a sidecar until Istio injects it.

    Argo CD syncs all Applications of a replaced cluster at once. A pod that precedes Istio would never get
    its sidecar, but its controller retries a pod that was denied.
    """
    is_injected = "'sidecar.istio.io/status' in object.metadata.?annotations.orValue({})"
    return validating_policy(
        names.SIDECAR_POLICY,
        component="mesh",
        annotations={labels.RECOVERING: "true"},
        namespaces=[*included_namespaces(region), names.ISTIO_NAMESPACE],
        requests=match_writes("v1", "pods", operations=["CREATE"]),
        conditions={"requests-a-sidecar": f"object.metadata.?labels[?'{INJECT}'].orValue('') == 'true'"},
        validations=[forbid_unless(is_injected, "Istio did not inject this pod's sidecar; wait for istiod")],
    )


def extend_injection_policy(namespaces: set[str], manifest: Manifest) -> Manifest:
    """Add namespaces to the binding of that policy. Any other object is returned unchanged."""
    expressions = mappings(manifest, "spec", "matchResources", "namespaceSelector", "matchExpressions")
    if manifest["kind"] != "ValidatingAdmissionPolicyBinding" or not expressions:
        return manifest
    first, *others = expressions
    values = list(dict.fromkeys([*texts(first, "values"), *sorted(namespaces)]))
    selector = {"matchExpressions": [{**first, "values": values}, *others]}
    extended: Manifest = patched(manifest, {"spec": {"matchResources": {"namespaceSelector": selector}}})
    return extended


def _telemetry() -> Manifest:
    spec = {
        "metrics": [{"providers": [{"name": "prometheus"}]}],
        # Log only errors. Logging a request costs more than serving it, and metrics count the successful
        # ones.
        "accessLogging": [
            {"providers": [{"name": "envoy"}], "filter": {"expression": "response.code >= 400"}}
        ],
    }
    return _object("telemetry.istio.io/v1", "Telemetry", names.PRODUCT, namespace=names.NAMESPACE, spec=spec)


def security_policies(region: Region) -> list[Manifest]:
    """Return STRICT mutual TLS and a default deny for each namespace, and an ALLOW policy for each workload.

    Kubelet probes need no rule: Istio rewrites them to go through its agent, which the policies do not cover.
    """
    policies: list[Manifest] = []
    for namespace in NAMESPACES:
        strict = {"mtls": {"mode": "STRICT"}}
        policies.append(_policy("PeerAuthentication", names.PRODUCT, namespace=namespace, spec=strict))
        # An ALLOW policy without rules matches nothing, so Istio denies whatever no other policy allows.
        policies.append(_policy("AuthorizationPolicy", "default-deny", namespace=namespace, spec={}))
    for workload in WORKLOADS:
        rules = [rule for flow in FLOWS if flow.target == workload for rule in _rules(region, workload, flow)]
        if rules:
            spec = {"selector": labels.match_labels(workload.app), "action": "ALLOW", "rules": rules}
            policies.append(
                _policy("AuthorizationPolicy", workload.app, namespace=workload.namespace, spec=spec)
            )
    return policies


def principal(workload: Workload) -> str:
    """Return the identity in a workload's mesh certificate."""
    return f"{TRUST_DOMAIN}/ns/{workload.namespace}/sa/{workload.app}"


def _rules(region: Region, target: Workload, flow: Flow) -> list[dict[str, Any]]:
    """Return the authorization rules for a flow, or none if the flow bypasses the target's sidecar."""
    bypassed = {port.number for port in (*bypass_ports(target.app), SIDECAR_METRICS)}
    numbers = {port.number for port in flow.ports} - bypassed
    if flow.when == "no-mesh" or not in_mesh(region, target.app) or not numbers:
        return []
    any_request = {"ports": [str(number) for number in sorted(numbers)]}
    requests = [
        {**any_request, "methods": list(request.methods), "paths": [request.path]}
        for request in flow.requests
    ]
    return [
        {
            "from": [{"source": _source(region, flow)}],
            "to": [{"operation": operation} for operation in requests or [any_request]],
        }
    ]


def _source(region: Region, flow: Flow) -> dict[str, Any]:
    if isinstance(flow.source, Workload) and in_mesh(region, flow.source.app):
        return {"principals": [principal(flow.source)]}
    if flow.source == "ingress-gateway":
        # The name of the gateway's ServiceAccount depends on how it was installed. The NetworkPolicy narrows
        # this namespace to the gateway's pods.
        return {"namespaces": [names.ISTIO_NAMESPACE]}
    raise ValueError(
        f"{flow.source} has no identity in the mesh, so its traffic to {flow.target} cannot be authorized"
    )

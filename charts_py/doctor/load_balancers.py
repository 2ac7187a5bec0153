"""Check which controller serves the gateways on AWS. That depends on their history, which Git lacks."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from charts_py.contract import clouds, names
from charts_py.contract.accessors import mapping, mappings, text
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.doctor import results
from charts_py.resources.prerequisites.prerequisites import AccessDenied, Prerequisite

_REPLACE: Final = f"follow {clouds.LOAD_BALANCER_GUIDE}#replace-a-load-balancer"


def paths(region: Region) -> list[str]:
    return [_path(namespace, name) for name, namespace in _namespace_by_gateway(region).items()]


def _path(namespace: str, name: str) -> str:
    return f"/api/v1/namespaces/{namespace}/services/{name}"


def _namespace_by_gateway(region: Region) -> dict[str, str]:
    namespaces: dict[str, str] = {}
    if region.cloud.load_balancer_class is None:
        return namespaces
    if region.network.dwcp_endpoint is not None:
        namespaces[names.DWCP_GATEWAY] = names.NAMESPACE
    if region.service_mesh.enabled:
        namespaces[f"istio-{region.service_mesh.gateway}"] = names.ISTIO_NAMESPACE
    return namespaces


def check_load_balancers(
    region: Region, manifests: Sequence[Manifest], responses: Mapping[str, object]
) -> Iterator[Prerequisite]:
    for name, namespace in _namespace_by_gateway(region).items():
        row_name = f"load balancer of {name}"
        live = responses[_path(namespace, name)]
        if isinstance(live, AccessDenied):
            yield results.denied(row_name, "Services")
        elif text(live, "spec", "type") == "LoadBalancer":
            yield _check_service(row_name, live, _desired_class(manifests, namespace, name))


def _desired_class(manifests: Sequence[Manifest], namespace: str, name: str) -> str:
    for manifest in manifests:
        identity = ObjectId.of(manifest)
        if (identity.kind, identity.namespace, identity.name) == ("Service", namespace, name):
            return text(manifest, "spec", "loadBalancerClass")
    return ""


def _check_service(row_name: str, live: object, desired_class: str) -> Prerequisite:
    live_class = text(live, "spec", "loadBalancerClass")
    annotations = mapping(live, "metadata", "annotations")
    has_address = bool(mappings(live, "status", "loadBalancer", "ingress"))

    if not live_class and not clouds.bypasses_legacy_aws_controller(annotations):
        if not has_address:
            return results.failed(row_name, "no address from the legacy AWS controller", _REPLACE)
        if annotations.get(clouds.AWS_SCHEME) == "internal":
            if clouds.is_public_under_legacy_aws_controller(annotations):
                return results.failed(row_name, "internet-facing, although it should be private", _REPLACE)
            # The legacy controller reads its own annotation only when it creates the load balancer.
            advice = f"check its scheme in AWS. If it is internet-facing, {_REPLACE}"
            return results.warning(row_name, "possibly internet-facing", advice)
        if not desired_class:
            advice = f"it ignores some annotations. During a maintenance window, {_REPLACE}"
            return results.warning(row_name, "served by the legacy AWS controller", advice)

    if desired_class and desired_class != live_class:
        advice = f"Kubernetes refuses the change to {desired_class}. Revert it, or {_REPLACE}"
        return results.failed(row_name, f"class {live_class or 'none'}", advice)
    if not has_address:
        advice = f"read the Service's events, and check that a controller serves {live_class or 'it'}"
        return results.warning(row_name, "no address yet", advice)
    return results.passed(row_name, live_class or "yes")

"""Generate the Istio objects and the certificate of `Mesh.expose`. `contract/exposure.py` explains them.

With team Applications, a Service that is already exposed gains and loses hosts and paths when `core` syncs. A
previous URL ends when the team's release has synced too. For this, the gateway's VirtualService has a second
rule, which `istioctl analyze` wrongly reports as unreachable.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.accessors import mappings, number, string_map, text
from charts_py.contract.exposure import ISTIO_GROUP, Exposure, host_name, uri_matches
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Issuer
from charts_py.contract.waves import Wave
from charts_py.resources import certificates
from charts_py.resources.mesh import traffic
from charts_py.resources.network import dns
from charts_py.resources.objects import MAY_BE_MISSING, add_on, manifest

COMPONENT: Final = "exposure"
_istio_object: Final = partial(
    add_on, f"{ISTIO_GROUP}/v1", component=COMPONENT, namespace=names.ISTIO_NAMESPACE
)


class BackendError(ValueError):
    """The gateway cannot send requests to a Service."""


@dataclass(frozen=True, kw_only=True)
class Backend:
    """One port of a team's Service."""

    service: ObjectId
    port: int
    target_port: int | str
    selector: Mapping[str, str]


def backend_of(service: Manifest, port: int | str | None) -> Backend:
    """Return the port with this number or name, or the Service's only port. Raises BackendError."""
    identity = ObjectId.of(service)
    if text(service, "spec", "type") == "ExternalName":
        raise BackendError(f"{identity} has the type ExternalName. Expose a Service that has its own pods")
    if text(service, "metadata", "labels", labels.MANAGED_BY_KEY) == labels.MANAGED_BY:
        raise BackendError(f"{identity} belongs to NovaCron. To expose the API, set api.host")

    ports = [each for each in mappings(service, "spec", "ports") if text(each, "protocol") in ("", "TCP")]
    if not ports:
        raise BackendError(f"{identity} has no TCP port. Add one")
    chosen = [each for each in ports if port is None or port in (each.get("port"), each.get("name"))]
    if len(chosen) != 1:
        problem = "several ports" if port is None else f"no TCP port {port!r}"
        choices = ", ".join(f"port={each.get('port')}" for each in ports)
        raise BackendError(f"{identity} has {problem}. Pass one of: {choices}")

    service_port = number(chosen[0], "port") or 0
    return Backend(
        service=identity,
        port=service_port,
        target_port=chosen[0].get("targetPort") or service_port,
        selector=string_map(service, "spec", "selector"),
    )


def host_manifests(region: Region, issuer: Issuer, host: str, *, publish: bool) -> list[Manifest]:
    """Return a host's Gateway, Certificate and Secret. external-dns reads the host from the Gateway."""
    name = host_name(host)
    servers = [traffic.https_server(name, [host]), traffic.redirect_server(host)]
    spec = {"selector": {"istio": region.service_mesh.gateway}, "servers": servers}
    certificate = certificates.for_gateway(
        name,
        [host],
        issuer,
        app=names.PRODUCT,
        component=COMPONENT,
        # A team's host that the issuer refuses must not stop the platform's rollout.
        annotations={labels.IGNORE_HEALTH: "true"},
    )
    annotations = None if publish else dns.IGNORE_ANNOTATIONS
    return [
        _istio_object("Gateway", name, spec=spec, annotations=annotations),
        certificate,
        _empty_secret(name),
    ]


def _empty_secret(name: str) -> Manifest:
    """Return the Secret that cert-manager fills. It is in Git so that Argo CD prunes the key with its host.

    cert-manager can only delete the Secrets of all Certificates, including those of CAs, or of none.
    The manifest has no `data`, so Argo CD neither compares nor resets the keys. It has no `type`, which is
    immutable and depends on who creates the Secret. Argo CD prunes an earlier wave later, so the Certificate
    is gone before it could recreate the Secret.
    """
    return manifest(
        "v1", "Secret", name, namespace=names.ISTIO_NAMESPACE, component=COMPONENT, wave=min(Wave)
    )


def claim(exposure: Exposure, fallback: ObjectId | None = None) -> Manifest:
    """Return the claim. Istio skips a delegate that is missing, and confines the others to the path."""
    rules = []
    for target in filter(None, (exposure.route, fallback)):
        rule: dict[str, Any] = {"delegate": {"name": target.name, "namespace": target.namespace}}
        if conditions := uri_matches(exposure.path):
            rule = {"match": conditions, **rule}
        rules.append(rule)
    spec = {"hosts": [exposure.host], "gateways": [host_name(exposure.host)], "http": rules}
    return _istio_object("VirtualService", exposure.claim.name, spec=spec)


def route(exposure: Exposure, backend: Backend) -> Manifest:
    service = f"{backend.service.name}.{backend.service.namespace}.svc.cluster.local"
    destination = {"host": service, "port": {"number": backend.port}}
    # A mesh whose default is to export nothing would hide the route from its claim.
    spec = {"exportTo": [names.ISTIO_NAMESPACE], "http": [{"route": [{"destination": destination}]}]}
    return delegate(exposure.route, spec)


def delegate(identity: ObjectId, spec: Mapping[str, Any]) -> Manifest:
    """Return a route or a fallback."""
    metadata = {"name": identity.name, "namespace": identity.namespace, "annotations": MAY_BE_MISSING}
    return {"apiVersion": f"{ISTIO_GROUP}/v1", "kind": "VirtualService", "metadata": metadata, "spec": spec}

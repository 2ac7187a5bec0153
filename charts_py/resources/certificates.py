"""Build cert-manager Certificates for workloads that use their own mutual TLS, and for the public gateway."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import timedelta
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import certificates
from charts_py.contract.access.certificates import CertificateRequest
from charts_py.contract.labels import NO_BACKUP
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Issuer
from charts_py.resources.objects import add_on, manifest

ISSUER_GROUP: Final = "cert-manager.io"

_PRIVATE_KEY: Final = {"algorithm": "ECDSA", "size": 256, "rotationPolicy": "Always"}


def for_requests(region: Region, *requests: CertificateRequest, component: str) -> list[Manifest]:
    """Return the Certificates for these requests, or none if the operator issues the certificates.

    Every renewal rotates the key. Each certificate is valid for both server and client authentication.
    """
    issuer = region.security.issuer
    if region.security.certificates != "cert-manager" or issuer is None:
        return []
    return [_certificate(request, issuer, component) for request in requests]


def for_app(region: Region, app: str, *, component: str) -> list[Manifest]:
    """Return the Certificate of `app`, or none if the operator issues the certificates."""
    return for_requests(region, certificates.workload_certificate(region, app), component=component)


def for_gateway(
    secret: str,
    hosts: Sequence[str],
    issuer: Issuer,
    *,
    component: str,
    app: str = names.API,
    annotations: Mapping[str, str] | None = None,
) -> Manifest:
    """Return the Certificate for the public hosts that the mesh gateway serves.

    It sets no duration, because public issuers choose their own. It is synced together with the gateway's
    objects, because nothing else waits for it.
    """
    spec = {
        "secretName": secret,
        "privateKey": _PRIVATE_KEY,
        "usages": ["digital signature", "server auth"],
        "dnsNames": list(hosts),
        "issuerRef": {"group": ISSUER_GROUP, "kind": issuer.kind, "name": issuer.name},
    }
    return add_on(
        "cert-manager.io/v1",
        "Certificate",
        secret,
        namespace=names.ISTIO_NAMESPACE,
        app=app,
        component=component,
        annotations=annotations,
        spec=spec,
    )


def _certificate(request: CertificateRequest, issuer: Issuer, component: str) -> Manifest:
    spec = {
        "secretName": request.secret,
        # cert-manager can reissue the Secret, and a backup would expose the key to readers of the bucket.
        "secretTemplate": {"labels": {NO_BACKUP: "true"}},
        "duration": _hours(certificates.LIFETIME),
        "renewBefore": _hours(certificates.RENEW_BEFORE),
        "privateKey": _PRIVATE_KEY,
        "usages": ["digital signature", "server auth", "client auth"],
        "dnsNames": list(request.dns_names),
        "issuerRef": {"group": ISSUER_GROUP, "kind": issuer.kind, "name": issuer.name},
    }
    return manifest(
        "cert-manager.io/v1",
        "Certificate",
        request.secret,
        namespace=request.namespace,
        app=request.app,
        component=component,
        spec=spec,
    )


def _hours(duration: timedelta) -> str:
    """Format a duration the way cert-manager stores it."""
    return f"{duration // timedelta(hours=1)}h0m0s"
